/* data_test.c - which payloads fit a schema, and the limits of checking them.
 *
 * In Avro and JSON Schema texts, and in JSON payloads, an apostrophe stands for a double quote. */
#include "schemas/data.h"

#include "test/rig/schemas.h"

#define FIELD(type) "{'type':'record','name':'p.R','fields':[{'name':'a','type':" type "}]}"
#define P2          "syntax = 'proto2'; "
#define P3          "syntax = 'proto3'; "
#define D4          "'$schema':'http://json-schema.org/draft-04/schema#',"
#define D2020       "'$schema':'https://json-schema.org/draft/2020-12/schema',"

/* `problem` is a part of the message; NULL: the payload fits. */
struct row {
    const char *schema;
    const char *payload;
    size_t size_bytes;
    const char *problem;
};

#define ROW(schema, payload, problem) {schema, payload, sizeof(payload) - 1, problem}

static const struct schemas_checker_limits roomy = {1000000, 1 << 20};
static struct mem mem;

static int set_up(void **state)
{
    memory_init(&mem, 0);
    return 0;
}

static int tear_down(void **state)
{
    return mem_used(&mem) != 0;
}

static char *quoted(const char *text)
{
    char *copy = strdup(text);
    for (char *at = copy; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    return copy;
}

static struct schemas_schema *parse(enum schemas_type type, const char *text)
{
    char *copy = quoted(text);
    struct schemas_schema *schema =
        rig_parse(&mem, (struct schemas_input){.type = type, .text = view_of_string(copy)});
    free(copy);
    return schema;
}

static enum schemas_status check(const struct schemas_schema *schema,
                                 struct view payload,
                                 struct schemas_error *error)
{
    struct schemas_checker *checker = schemas_checker_new(&mem, roomy);
    struct schemas_data data = {.schema = schema, .payload = payload, .indexes = VIEW("\0")};
    enum schemas_status status =
        checker == NULL ? SCHEMAS_NO_MEMORY : schemas_check_data(checker, &data, error);
    schemas_checker_free(checker);
    return status;
}

/* Each row also runs with too little memory, which must never change the verdict. */
static void check_rows(enum schemas_type type, const struct row *rows, size_t count)
{
    for (const struct row *row = rows; row < rows + count; row++) {
        struct schemas_schema *schema = parse(type, row->schema);
        char *json = quoted(row->payload);
        struct view payload =
            view_of(type == SCHEMAS_JSON ? json : row->payload, (uint32_t)row->size_bytes);
        struct schemas_error error = {""};
        enum schemas_status status = SCHEMAS_NO_MEMORY;
        for (uint64_t room = 1; status == SCHEMAS_NO_MEMORY; room += room / 2 + 100) {
            mem.limit_bytes = mem_used(&mem) + room;
            status = check(schema, payload, &error);
        }
        mem.limit_bytes = 0;
        if (row->problem == NULL
                ? status != SCHEMAS_OK
                : status == SCHEMAS_OK || strstr(error.message, row->problem) == NULL)
            fail_msg("row %td, %s: status %d, \"%s\"", row - rows, row->schema, status,
                     error.message);
        free(json);
        schemas_free(schema);
    }
}

static void test_avro(void **state)
{
    static const struct row rows[] = {
        ROW("'null'", "", NULL),
        ROW("'null'", "\0", "1 bytes follow"),
        ROW("'boolean'", "\1", NULL),
        ROW("'boolean'", "\2", "neither 0 nor 1"),
        ROW("'int'", "\xff\xff\xff\xff\x0f", NULL),
        ROW("'int'", "\x80\x80\x80\x80\x10", "out of range"),
        ROW("'long'", "\x80\x80\x80\x80\x10", NULL),
        ROW("'long'", "\x80", "truncated"),
        ROW("'float'", "1234", NULL),
        ROW("'double'", "1234", "truncated"),
        ROW("'bytes'", "\xff no length", NULL),
        ROW(FIELD("'bytes'"), "\x02\xff", NULL),
        ROW(FIELD("'bytes'"), "\x01", "field a: a length is negative"),
        ROW(FIELD("'string'"), "\x02\xff", "field a: a string is not UTF-8"),
        ROW(FIELD("{'type':'fixed','name':'F','size':2}"), "x", "truncated"),
        ROW("{'type':'enum','name':'E','symbols':['A','B']}", "\2", NULL),
        ROW("{'type':'enum','name':'E','symbols':['A','B']}", "\4", "no such symbol"),
        ROW("['null','int']", "\1", "no such branch"),
        ROW(FIELD("['null','p.R']"), "\2\2\0", NULL),
        ROW(FIELD("['null','p.R']"), "\2\2\4", "field a.a.a: the union"),
        ROW("{'type':'array','items':'int'}", "\2\2\3\4\2\2\0", NULL),
        ROW("{'type':'array','items':'int'}", "\3\6\2\2\0", "size of a block"),
        ROW("{'type':'array','items':'int'}", "\2\2", "truncated"),
        ROW("{'type':'map','values':'null'}", "\2\2k\0", NULL),
        ROW("{'type':'array','items':'null'}", "\xfe\xff\xff\xff\xff\xff\x7f\0", "too many steps"),
        ROW(FIELD("'p.R'"), "", "nested too deeply"),
    };
    check_rows(SCHEMAS_AVRO, rows, ARRAY_SIZE(rows));
}

static void test_protobuf(void **state)
{
    static const struct row rows[] = {
        ROW(P3 "message M { int32 a = 1; }", "", NULL),
        ROW(P3 "message M { int32 a = 1; }", "\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", NULL),
        ROW(P3 "message M { int32 a = 1; }", "\x08", "field a: the data is truncated"),
        ROW(P3 "message M { int32 a = 1; }", "\x0a\x01x", "field a: its wire type"),
        ROW(P3 "message M { fixed32 a = 1; double b = 2; }", "\x0dwxyz\x11stuvwxyz", NULL),
        ROW(P3 "message M {}", "\x0a\x01x\x13\x08\x01\x14", NULL),
        ROW(P3 "message M {}", "\x13\x1c", "wire type is invalid"),
        ROW(P3 "message M {}", "\x13", "truncated"),
        ROW(P3 "message M {}", "\0", "number 0"),
        ROW(P3 "message M { repeated sint64 a = 1; }", "\x0a\x02\1\2\x08\3", NULL),
        ROW(P3 "message M { repeated float a = 1; }", "\x0a\x03xyz", "truncated"),
        ROW(P3 "message M { oneof o { string a = 1; } }", "\x0a\x01\xff", "not UTF-8"),
        ROW(P2 "message M { optional string a = 1; }", "\x0a\x01\xff", NULL),
        ROW(P3 "enum E { Z = 0; } message M { E a = 1; }", "\x08\x07", NULL),
        ROW(P3 "message M { map<string, M> a = 1; }", "\x0a\x05\x0a\x01k\x12\0", NULL),
        ROW(P3 "message M { map<string, M> a = 1; }", "\x0a\x04\x12\x02\x08\1",
            "field a.a: its wire"),
        ROW(P2 "message M { required int32 a = 1; required M b = 2; }", "\x08\1",
            "field b: it is required"),
        ROW(P2 "message M { optional group G = 1 { required int32 a = 2; } }", "\x0b\x10\1\x0c",
            NULL),
        ROW(P2 "message M { optional M g = 1; optional int32 a = 2; }", "\x0b\x10\1\x0c", NULL),
        ROW(P3 "message M { M g = 1; int32 a = 2; }", "\x0b\x10\1\x0c", "field g: its wire"),
        ROW(P2 "message M { optional group G = 1 { required int32 a = 2; } }", "\x0b\x0c",
            "required"),
        ROW(P3
            "import 'google/protobuf/timestamp.proto'; message M { google.protobuf.Timestamp a = 1; }",
            "\x0a\x04\x08\1\x10\1", NULL),
        ROW(P3 "import public 'confluent/type/decimal.proto';", "\x08\1",
            "field value: its wire type"),
        ROW(P3 "enum E { Z = 0; }", "", "select no message"),
    };
    check_rows(SCHEMAS_PROTOBUF, rows, ARRAY_SIZE(rows));
}

static void test_json_schema(void **state)
{
    static const struct row rows[] = {
        ROW("{}", "{'a':", "invalid JSON at line 1"),
        ROW("{}", "'\xff'", "not UTF-8"),
        ROW("false", "1", "the schema allows no value"),
        ROW("{'type':'integer'}", "1.0", NULL),
        ROW("{'type':['integer','null']}", "1.5", "violates \"type\""),
        ROW("{'minLength':2,'minimum':2}", "[]", NULL),
        ROW("{'maxLength':1}", "'\\u00e9'", NULL),
        ROW("{'exclusiveMaximum':1e2}", "100", "exclusiveMaximum"),
        ROW("{" D4 "'minimum':1,'exclusiveMinimum':true}", "1", "\"minimum\""),
        ROW("{'multipleOf':0.01}", "19.99", NULL),
        ROW("{'multipleOf':0.01}", "19.999", "multipleOf"),
        ROW("{'enum':[{'a':1,'b':2}]}", "{'b':2.0,'a':1}", NULL),
        ROW("{'const':1}", "true", "const"),
        ROW("{'properties':{'a':{'items':{'pattern':'^x'}}}}", "{'a':['x','y']}",
            "a[1]: the value violates \"pattern\": \"^x\""),
        ROW("{'not':{'pattern':'(?=x)'}}", "'x'", NULL),
        ROW("{'required':['a']}", "{}", "a: the property is required"),
        ROW("{'patternProperties':{'^x':true},'additionalProperties':false}", "{'x1':1,'y':1}",
            "y: "),
        ROW("{'propertyNames':{'maxLength':1}}", "{'ab':1}",
            "ab: the value violates \"maxLength\""),
        ROW("{'dependencies':{'a':['b']}}", "{'a':1}", "b: the property is required"),
        ROW("{'items':[true],'additionalItems':false}", "[1,2]", "[1]: "),
        ROW("{'uniqueItems':true}", "[1,2,1.0]", "uniqueItems"),
        ROW("{" D2020 "'contains':{'type':'null'},'maxContains':1}", "[null,null]", "contains"),
        ROW("{'oneOf':[{'minimum':1},{'maximum':2}]}", "1", "oneOf"),
        ROW("{'anyOf':[{'minimum':1},{'maximum':2}]}", "1", NULL),
        ROW("{'if':{'minimum':1},'then':false,'else':true}", "1", "allows no value"),
        ROW("{'items':{'$ref':'#','type':'null'},'maxItems':1}", "[[[1,2]]]", "[0][0]: "),
        ROW("{" D2020 "'items':{'$ref':'#','type':'null'}}", "[[]]", "type"),
        ROW("{" D2020 "'allOf':[{'properties':{'a':true}}],'unevaluatedProperties':false}",
            "{'a':1,'b':1}", "b: "),
        ROW("{" D2020 "'prefixItems':[true],'unevaluatedItems':false}", "[1]", NULL),
        ROW("{" D2020 "'$ref':'#/$defs/a','$defs':{'a':{'$dynamicRef':'#/$defs/b'},'b':false}}",
            "1", "allows no value"),
        ROW("{" D2020 "'$id':'a:r','$ref':'a:l','$defs':{'i':{'$dynamicAnchor':'i','type':'null'},"
            "'l':{'$id':'a:l','items':{'$dynamicRef':'#i'},'$defs':{'i':{'$dynamicAnchor':'i'}}}}}",
            "[null,1]", "[1]: "),
        ROW("{'definitions':{'a':{'const':{'$id':'a:x'}},'b':{'$id':'a:x','type':'null'}},"
            "'allOf':[{'$ref':'a:x'}]}",
            "1", "type"),
        ROW("{'$id':'http://a/b/','definitions':{'a':{'$id':'http://a/x','type':'string'},"
            "'b':{'$id':'x','type':'number'}},'allOf':[{'$id':'http://a/','$ref':'x'}]}",
            "1", NULL),
        ROW("{'unknown':{'$id':'a:x','type':'null'},'allOf':[{'$ref':'a:x'}]}", "1", "type"),
        ROW("{'pattern':'^\\\\s\\\\u00e4$'}", "'\\u00a0\\u00e4'", NULL),
        ROW("{'pattern':'^\\\\S$'}", "'\\u00a0'", "pattern"),
        ROW("{'allOf':[{'$ref':'#'}]}", "1", "nested too deeply"),
        ROW("{'items':{'allOf':[{'$ref':'#'},{'$ref':'#'},{'$ref':'#'}]}}",
            "[[[[[[[[[[[[[[[[1]]]]]]]]]]]]]]]]", NULL),
        ROW("{'items':{'anyOf':[{'$ref':'#'},{'$ref':'#'},{'$ref':'#'}]},'type':'array'}",
            "[[[[[[[[[[[[[[[[1]]]]]]]]]]]]]]]]", "[0]: the value violates \"anyOf\""),
        ROW("{" D2020
            "'$dynamicAnchor':'a','items':{'allOf':[{'$dynamicRef':'#a'},{'$ref':'#'},{'$ref':'#'}]}}",
            "[[[[[[[[[[[[[[[[1]]]]]]]]]]]]]]]]", "too many steps"),
        ROW("{'pattern':'^[^\\\\S\\\\n]$'}", "'\\u00a0'", NULL),
        ROW("{'pattern':'^[_-\\\\s]+$'}", "'_- '", NULL),
        ROW("{'pattern':'^[_-\\\\s]+$'}", "'a'", "pattern"),
    };
    check_rows(SCHEMAS_JSON, rows, ARRAY_SIZE(rows));
}

static void test_large_payloads_reach_a_limit(void **state)
{
    static char bytes[200001];
    struct schemas_error error;
    struct schemas_schema *json = parse(SCHEMAS_JSON, "{}");
    struct schemas_schema *proto = parse(SCHEMAS_PROTOBUF, P3 "message M {}");
    memset(bytes, '[', sizeof(bytes));
    assert_int_equal(check(json, view_of(bytes, sizeof(bytes)), &error), SCHEMAS_TOO_LARGE);
    for (size_t i = 1; i < sizeof(bytes); i++)
        bytes[i] = i % 2 == 1 ? '0' : ',';
    bytes[sizeof(bytes) - 1] = ']';
    assert_int_equal(check(json, view_of(bytes, sizeof(bytes)), &error), SCHEMAS_TOO_LARGE);
    memset(bytes, 0x0b, sizeof(bytes)); /* Groups. */
    assert_int_equal(check(proto, view_of(bytes, sizeof(bytes)), &error), SCHEMAS_INVALID);
    assert_non_null(strstr(error.message, "100 levels"));
    schemas_free(json);
    schemas_free(proto);
}

/* `expected` is NULL if there is no name. */
static void assert_name(enum schemas_type type,
                        const char *text,
                        struct schemas_data data,
                        const char *expected)
{
    struct schemas_schema *schema = parse(type, text);
    struct schemas_checker *checker = schemas_checker_new(&mem, roomy);
    struct schemas_error error;
    struct view name = VIEW_NULL;
    data.schema = schema;
    assert_int_equal(schemas_record_name(checker, &data, &name, &error),
                     expected != NULL ? SCHEMAS_OK : SCHEMAS_INVALID);
    assert_true(expected == NULL || view_is(name, expected));
    schemas_checker_free(checker);
    schemas_free(schema);
}

static void test_record_names(void **state)
{
    const char *proto = P3 "package p; enum E { Z = 0; } message A {} "
                           "message B { map<int32, A> m = 1; message C {} message D {} }";
    const struct schemas_data none = {0};
    assert_name(SCHEMAS_AVRO, FIELD("'int'"), none, "p.R");
    assert_name(SCHEMAS_AVRO, "'int'", none, NULL);
    assert_name(SCHEMAS_JSON, "{'title':'T'}", none, "T");
    assert_name(SCHEMAS_JSON, "true", none, NULL);
    assert_name(SCHEMAS_PROTOBUF, proto, (struct schemas_data){.indexes = VIEW("\0")}, "p.A");
    assert_name(SCHEMAS_PROTOBUF, proto, (struct schemas_data){.indexes = VIEW("\2\4")}, NULL);
    assert_name(SCHEMAS_PROTOBUF, proto, (struct schemas_data){.indexes = VIEW("\4\2\2")}, "p.B.D");
    assert_name(SCHEMAS_PROTOBUF, proto,
                (struct schemas_data){.indexes = VIEW("\4\2\2"), .candidate = 1}, "p.B.C");
    assert_int_equal(schemas_index_bytes(VIEW("\4\2\2rest")), 3);
    assert_int_equal(schemas_index_bytes(VIEW("\4\2")), 0);
    assert_int_equal(schemas_index_bytes(VIEW("\2\1")), 0);
    assert_int_equal(schemas_index_bytes(VIEW("")), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_avro),         TEST(test_protobuf),
        TEST(test_json_schema),  TEST(test_large_payloads_reach_a_limit),
        TEST(test_record_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
