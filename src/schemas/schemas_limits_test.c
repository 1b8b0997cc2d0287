/* schemas_limits_test.c - large, deep and exponential schemas, on a thread with the promised stack.
 */
#include "test/rig/schemas.h"

#include <pthread.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__) || defined(DOHLE_SLOW_ASSERTS)
#define STACK_BYTES (4 * SCHEMAS_STACK_BYTES) /* Instrumented frames are larger. */
#else
#define STACK_BYTES SCHEMAS_STACK_BYTES
#endif

/* `head`, then `count` times `item`, then `middle`, then `count` times `close`, then `tail`. In
 * `item` and `middle`, @ is the item's index and ^ the next one. An apostrophe is a double quote.
 */
struct shape {
    enum schemas_type type;
    uint32_t count;
    const char *head, *item, *middle, *close, *tail;
    const char *words; /* Of the error, if a limit refuses it. */
};

#define DEEP    "levels deep"
#define COMPLEX "too complex"
#define DEFS    "{'$ref':'#/d/0','d':{"
#define RECORD  "{'type':'record','name':'R','fields':["

/* clang-format off */
static const struct shape shapes[] = {
    {SCHEMAS_JSON, SCHEMAS_DEPTH_MAX - 1, "", "{'not':", "{}", "}", "", NULL},
    {SCHEMAS_JSON, SCHEMAS_DEPTH_MAX, "", "{'not':", "{}", "}", "", DEEP},
    {SCHEMAS_AVRO, 500000, "", "[", "", "]", "", DEEP},
    {SCHEMAS_JSON, SCHEMAS_TEXT_BYTES_MAX - 4, "true", " ", "", "", "", NULL},
    {SCHEMAS_JSON, SCHEMAS_TEXT_BYTES_MAX - 3, "true", " ", "", "", "", "split it"},
    {SCHEMAS_JSON, 5000, "{'minimum':", "9", "", "", "}", "a number has more"},
    {SCHEMAS_JSON, 30, "{'minimum':1e", "9", "", "", "}", "exponent"},
    /* Two to the power of 200 paths. */
    {SCHEMAS_JSON, 200, DEFS, "'@':{'oneOf':[{'$ref':'#/d/^'},{'$ref':'#/d/^'}]},", "'@':{'type':'null'}", "", "}}", NULL},
    {SCHEMAS_AVRO, 200, "[", "{'type':'record','name':'R@','fields':[{'name':'a','type':'R^'},{'name':'b','type':'R^'}]},",
     "{'type':'fixed','name':'R@','size':1}", "", "]", NULL},
    /* Chains of names, which the nesting of the text does not bound. */
    {SCHEMAS_JSON, 20000, DEFS, "'@':{'$ref':'#/d/^'},", "'@':{}", "", "}}", NULL},
    {SCHEMAS_JSON, 2000, DEFS, "'@':{'properties':{'a':{'$ref':'#/d/^'}}},", "'@':{}", "", "}}", DEEP},
    {SCHEMAS_JSON, 2000, DEFS, "'@':{'items':[{'$ref':'#/d/^'}]},", "'@':{}", "", "}}", DEEP},
    {SCHEMAS_JSON, 2000, DEFS, "'@':{'dependencies':{'a':{'$ref':'#/d/^'}}},", "'@':{}", "", "}}", DEEP},
    {SCHEMAS_JSON, 2000, DEFS, "'@':{'anyOf':[{'$ref':'#/d/^'}]},", "'@':{}", "", "}}", DEEP},
    {SCHEMAS_AVRO, 2000, "[", "{'type':'record','name':'R@','fields':[{'name':'a','type':['R^']}]},",
     "{'type':'fixed','name':'R@','size':1}", "", "]", DEEP},
    {SCHEMAS_AVRO, 0, RECORD, "", "{'name':'a','type':'R','default':{}}", "", "]}", DEEP},
    {SCHEMAS_AVRO, 100, "[", "{'type':'record','name':'R@','fields':[{'name':'a','type':'R^','default':{}},{'name':'b','type':'R^','default':{}}]},",
     "{'type':'record','name':'R@','fields':[]}", "", "]", COMPLEX},
    /* Wide ones. */
    {SCHEMAS_AVRO, 15000, RECORD, "{'name':'f@','type':['null','int'],'default':null},", "{'name':'z','type':'R'}", "", "]}", NULL},
    {SCHEMAS_AVRO, 15000, "[", "{'type':'fixed','name':'F@','size':1},", "'null'", "", "]", NULL},
    {SCHEMAS_JSON, 15000, "{'oneOf':[", "{'const':@},", "{}", "", "]}", NULL},
    {SCHEMAS_JSON, 15000, "{'properties':{", "'p@':{'type':['string','null']},", "'z':{}", "", "}}", NULL},
    {SCHEMAS_JSON, 15000, "{'dependencies':{'a':[", "'p@',", "'z'", "", "]}}", COMPLEX},
    {SCHEMAS_PROTOBUF, 15000, "syntax='proto3';", "message M@{M0 m=1;}", "message M@{}", "", "", NULL},
    {SCHEMAS_PROTOBUF, SCHEMAS_PROTO_DEPTH_MAX, "", "message M{", "", "}", "", NULL},
    {SCHEMAS_PROTOBUF, 50000, "", "message M{", "", "}", "", DEEP},
    {SCHEMAS_PROTOBUF, 50000, "option a=", "{a:[", "", "]}", ";", DEEP},
    {SCHEMAS_PROTOBUF, 50000, "option (a)", ".a", "", "", "=1;", DEEP},
    {SCHEMAS_PROTOBUF, 200000, "package a", ".a", ";message M{optional google.N n=1;}", "", "", COMPLEX},
};
/* clang-format on */

static void expand(struct out *out, const char *text, uint32_t index)
{
    for (; *text != '\0'; text++) {
        if (*text == '@' || *text == '^')
            out_format(out, "%u", index + (*text == '^'));
        else
            out_char(out, *text == '\'' ? '"' : *text);
    }
}

static void generate(struct out *out, const struct shape *shape)
{
    expand(out, shape->head, 0);
    for (uint32_t i = 0; i < shape->count; i++)
        expand(out, shape->item, i);
    expand(out, shape->middle, shape->count);
    for (uint32_t i = 0; i < shape->count; i++)
        expand(out, shape->close, i);
    expand(out, shape->tail, 0);
}

struct trial {
    struct mem *mem;
    struct schemas_input old, new;
    enum schemas_status status;
    struct schemas_error error;
};

/* Parses, compares and prints, up to the first failure. */
static void *run(void *context)
{
    struct trial *t = context;
    struct schemas_schema *old = NULL, *new = NULL;
    struct schemas_reasons reasons;
    struct uuid fingerprint;
    t->status = schemas_parse(t->mem, &t->old, &old, &t->error);
    if (t->status == SCHEMAS_OK) t->status = schemas_parse(t->mem, &t->new, &new, &t->error);
    if (t->status == SCHEMAS_OK) {
        t->status = schemas_check(
            &(struct schemas_change){old, new, SCHEMAS_BACKWARD, SCHEMAS_STRICT}, &reasons);
        if (t->status != SCHEMAS_OK)
            memcpy(t->error.message, reasons.items[0].message, SCHEMAS_MESSAGE_BYTES);
    }
    for (enum schemas_form form = SCHEMAS_STORED;
         t->status == SCHEMAS_OK && form <= SCHEMAS_SERIALIZED; form++)
        t->status = schemas_fingerprint(new, form, &fingerprint, &t->error);
    schemas_free(old);
    schemas_free(new);
    return NULL;
}

static void expect(const struct shape *old, const struct shape *new)
{
    struct mem mem;
    struct out texts[2];
    pthread_t thread;
    pthread_attr_t attributes;
    memory_init(&mem, 0);
    for (int i = 0; i < 2; i++) {
        out_init(&texts[i], &mem);
        generate(&texts[i], i == 0 ? old : new);
    }
    struct trial t = {
        &mem,
        {.type = old->type, .text = out_so_far(&texts[0])},
        {.type = new->type, .text = out_so_far(&texts[1])},
        SCHEMAS_OK,
        {""}
    };
    assert_int_equal(pthread_attr_init(&attributes), 0);
    assert_int_equal(pthread_attr_setstacksize(&attributes, STACK_BYTES), 0);
    assert_int_equal(pthread_create(&thread, &attributes, run, &t), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(pthread_attr_destroy(&attributes), 0);
    if (new->words == NULL
            ? t.status != SCHEMAS_OK
            : t.status != SCHEMAS_TOO_LARGE || strstr(t.error.message, new->words) == NULL)
        fail_msg("%u times %s: status %d: %s", new->count, new->item, t.status, t.error.message);
    out_free(&texts[0]);
    out_free(&texts[1]);
    assert_int_equal(mem_used(&mem), 0);
}

static void test_shapes(void **state)
{
    for (size_t i = 0; i < ARRAY_SIZE(shapes); i++)
        expect(&shapes[i], &shapes[i]);
}

static void test_costly_pairs(void **state)
{
    expect(
        &(struct shape){SCHEMAS_JSON, 5000, "{'oneOf':[", "{'const':@},", "false", "", "]}", NULL},
        &(struct shape){SCHEMAS_JSON, 5000, "{'oneOf':[", "{'const':-^},", "false", "", "]}",
                        COMPLEX});
    expect(&(struct shape){SCHEMAS_JSON, 200, "{'patternProperties':{", "'(x{30}){30}@':{},",
                           "'y':{}", "", "}}", NULL},
           &(struct shape){SCHEMAS_JSON, 200, "{'properties':{", "'aaaaaaaaaaaa@':{},", "'b':{}",
                           "", "}}", COMPLEX});
    expect(&(struct shape){SCHEMAS_JSON, 14000, "{'patternProperties':{'", "(", "a", ")", "':{}}}",
                           NULL},
           &(struct shape){SCHEMAS_JSON, 0, "{'properties':{'':{}}}", "", "", "", "", NULL});
    /* A backtracking matcher would never finish. */
    expect(&(struct shape){SCHEMAS_JSON, 0, "{'patternProperties':{'^(a+)+$':{}}}", "", "", "", "",
                           NULL},
           &(struct shape){SCHEMAS_JSON, 5000, "{'properties':{'", "a", "b':{}", "", "}}", NULL});
}

static void test_references(void **state)
{
    static struct schemas_source sources[SCHEMAS_REFERENCES_MAX + 1];
    static char large[SCHEMAS_TEXT_BYTES_MAX];
    struct mem mem;
    struct schemas_schema *schema = NULL;
    struct schemas_error error;
    memory_init(&mem, 0);
    struct schemas_input input = {SCHEMAS_PROTOBUF, SCHEMAS_NEW, VIEW("import 'a';"), sources,
                                  ARRAY_SIZE(sources)};
    for (size_t i = 0; i < ARRAY_SIZE(sources); i++)
        sources[i] = (struct schemas_source){VIEW("a"), input.text}; /* It imports itself. */
    assert_int_equal(schemas_parse(&mem, &input, &schema, &error), SCHEMAS_TOO_LARGE);
    input.reference_count--;
    schemas_free(rig_parse(&mem, input));
    memset(large, ' ', sizeof(large));
    for (uint32_t i = 1; i <= 4; i++)
        sources[i] = (struct schemas_source){view_of(large, i), view_of(large, sizeof(large))};
    assert_int_equal(schemas_parse(&mem, &input, &schema, &error), SCHEMAS_TOO_LARGE);
    assert_non_null(strstr(error.message, "and its references exceed"));
}

static void test_no_memory(void **state)
{
    static const struct shape samples[] = {
        {SCHEMAS_AVRO,     300, "[",                "{'type':'fixed','name':'F@','size':1},", "'null'",       "", "]",  NULL},
        {SCHEMAS_JSON,     300, "{'oneOf':[",       "{'enum':[@]},",                          "{}",           "", "]}", NULL},
        {SCHEMAS_PROTOBUF, 300, "syntax='proto3';", "message M@{M^ m=1;}",                    "message M@{}", "", "",
         NULL                                                                                                               },
    };
    struct mem own, mem;
    struct out text;
    memory_init(&own, 0);
    out_init(&text, &own);
    for (size_t i = 0; i < ARRAY_SIZE(samples); i++) {
        out_reset(&text);
        generate(&text, &samples[i]);
        struct schemas_input input = {.type = samples[i].type, .text = out_so_far(&text)};
        struct trial t = {&mem, input, input, SCHEMAS_NO_MEMORY, {""}};
        for (uint64_t limit = 1; t.status == SCHEMAS_NO_MEMORY; limit += 20000) {
            memory_init(&mem, limit);
            run(&t);
            assert_int_equal(mem_used(&mem), 0);
        }
        assert_int_equal(t.status, SCHEMAS_OK);
    }
    out_free(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_shapes), cmocka_unit_test(test_costly_pairs),
        cmocka_unit_test(test_references), cmocka_unit_test(test_no_memory)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
