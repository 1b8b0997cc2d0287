/* serde.c - a record of Avro, Protobuf or JSON Schema, as schema validation checks it and as the
 * console and the commands decode and encode it.
 *
 * The first byte chooses a schema of serde/, or the type of one that precedes the record and ends
 * with byte 0xff. The second byte has the options.
 *
 * Checked beside the sanitizers: the output is one line of valid JSON within its limit, a refusal
 * has a reason, the decoder reads the Avro that validation accepts, whatever is encoded is valid
 * and can be decoded, and no memory is kept. */
#include "fuzz.h"

#include "base/utf8.h"
#include "schemas/avro.h"
#include "schemas/data.h"
#include "serde/record.h"
#include "sys/memory.h"

#define DECODED_MAX_BYTES (64U << 10)
#define HEADER_BYTES      6U /* A schema id, and the indexes of the first message. */
#define JSON_DEPTH_MAX    (2 * SERDE_VALUE_DEPTH_MAX)

enum { READABLE = 1, HAS_HEADER = 2, IS_JSON = 4, PREFIX_SHIFT = 3 };

static const char avro[] = {
#embed "test/fuzz/serde/all.avsc" suffix(, 0)
};
static const char json_schema[] = {
#embed "test/fuzz/serde/all.json" suffix(, 0)
};
static const char proto3[] = {
#embed "test/fuzz/serde/proto3.proto" suffix(, 0)
};
static const char proto2[] = {
#embed "test/fuzz/serde/proto2.proto" suffix(, 0)
};

/* One text, parsed for each of its two users. Either may be NULL. */
struct parsed {
    struct serde_schema *converter;
    struct schemas_schema *validator;
};

static struct mem mem;
static struct serde *serde;
static struct schemas_checker *checker; /* Of the current input. */
static struct parsed fixed[4];

static const char *no_property(void *context, const char *name)
{
    return NULL;
}

/* NUL follows the text. */
static struct parsed parse(enum schemas_type type, struct view text)
{
    struct schemas_input input = {type, SCHEMAS_EXISTING, text, NULL, 0};
    struct serde_error error = {0};
    struct schemas_error problem;
    struct parsed parsed = {.converter = serde_schema_from_input(serde, &input, &error)};
    assert(!error.unavailable);
    assert(parsed.converter != NULL || error.text[0] != '\0');
    if (schemas_parse(&mem, &input, &parsed.validator, &problem) != SCHEMAS_OK)
        assert(parsed.validator == NULL);
    return parsed;
}

static void set_up(void)
{
    struct serde_options options = {.property = no_property,
                                    .decoded_max_bytes = DECODED_MAX_BYTES};
    struct serde_error error = {0};
    memory_init(&mem, 0);
    serde = serde_new(&options, &error);
    assert(serde != NULL);
    fixed[0] = parse(SCHEMAS_AVRO, view_of_string(avro));
    fixed[1] = parse(SCHEMAS_JSON, view_of_string(json_schema));
    fixed[2] = parse(SCHEMAS_PROTOBUF, view_of_string(proto3));
    fixed[3] = parse(SCHEMAS_PROTOBUF, view_of_string(proto2));
    for (size_t i = 0; i < ARRAY_SIZE(fixed); i++)
        assert(fixed[i].converter != NULL && fixed[i].validator != NULL);
}

static enum schemas_status check(const struct schemas_data *data)
{
    struct schemas_error error;
    struct view name;
    enum schemas_status status = schemas_check_data(checker, data, &error);
    assert(status == SCHEMAS_OK || error.message[0] != '\0');
    assert(utf8_is_valid(view_of_string(error.message)));
    assert(schemas_record_name(checker, data, &name, &error) != SCHEMAS_OK || name.size > 0);
    return status;
}

/* The verdict for the first message that the indexes may mean. */
static enum schemas_status validate(const struct schemas_schema *schema, struct serde_frame frame)
{
    struct schemas_data data = {.schema = schema, .payload = frame.payload};
    if (schemas_type_of(schema) != SCHEMAS_PROTOBUF) return check(&data);
    data.indexes = frame.place == SERDE_IN_HEADER ? frame.indexes : VIEW("\0");
    if (frame.place == SERDE_IN_PREFIX) {
        uint32_t size = schemas_index_bytes(frame.payload);
        if (size == 0) return SCHEMAS_INVALID;
        data.indexes = view_of(frame.payload.data, size);
        data.payload = view_of(frame.payload.data + size, frame.payload.size - size);
    }
    for (data.candidate = schemas_candidate_count(&data); data.candidate > 1;) {
        data.candidate--;
        (void)check(&data);
    }
    data.candidate = 0;
    return check(&data);
}

static void check_output(struct view json)
{
    struct json_tree_error error;
    struct arena arena;
    assert(json.size <= DECODED_MAX_BYTES && utf8_is_valid(json));
    for (uint32_t i = 0; i < json.size; i++)
        assert(json.data[i] >= ' ' && json.data[i] != 0x7f);
    arena_init(&arena, &mem, 0);
    assert(json_tree_parse(json, JSON_TREE_STRICT, JSON_DEPTH_MAX, &arena, &error) != NULL);
    arena_free(&arena);
}

static bool is_at_limit(const struct serde_error *error)
{
    return strstr(error->text, "larger than") != NULL || strstr(error->text, "too large") != NULL ||
           strstr(error->text, "too much") != NULL || strstr(error->text, "deep") != NULL;
}

static bool decode(const struct serde_choice *choice,
                   const struct serde_record *record,
                   struct out *json,
                   struct serde_decoded *out)
{
    serde_decode(serde, choice, record, json, out);
    if (out->format != NULL) check_output(out_so_far(json));
    assert(out->format != NULL || out->problem.text[0] != '\0');
    return out->format != NULL;
}

static void try_json(const struct parsed *schema, struct serde_choice choice, struct view text)
{
    struct serde_error error = {0};
    struct serde_decoded decoded;
    struct out bytes;
    struct out json;
    out_init(&bytes, &mem);
    out_init(&json, &mem);
    choice.prefix = SERDE_PREFIX_NO;
    if (serde_encode(&choice, text, &bytes, &error)) {
        struct serde_record record = {.bytes =
                                          bytes.size_bytes > 0 ? out_so_far(&bytes) : VIEW("")};
        struct serde_frame frame = {.payload = record.bytes};
        assert(decode(&choice, &record, &json, &decoded) || is_at_limit(&decoded.problem));
        if (schema->validator != NULL && choice.message == NULL)
            assert(validate(schema->validator, frame) != SCHEMAS_INVALID);
    } else {
        assert(error.text[0] != '\0');
    }
    out_free(&bytes);
    out_free(&json);
}

static void try_record(const struct parsed *schema,
                       struct serde_choice choice,
                       const struct serde_record *record)
{
    struct serde_frame frame;
    struct serde_decoded decoded;
    struct out json;
    bool is_framed = serde_frame_of(record, &frame);
    if (choice.prefix == SERDE_PREFIX_NO && frame.place == SERDE_IN_PREFIX)
        frame = (struct serde_frame){.payload = record->bytes};
    bool is_valid =
        is_framed && schema->validator != NULL && validate(schema->validator, frame) == SCHEMAS_OK;
    if (choice.schema == NULL) return;
    out_init(&json, &mem);
    if (decode(&choice, record, &json, &decoded)) {
        if (choice.schema->format == &serde_protobuf && frame.place != SERDE_UNFRAMED)
            choice.message = decoded.name;
        try_json(schema, choice, out_so_far(&json));
    } else if (is_valid && choice.schema->avro != NULL && choice.prefix == SERDE_PREFIX_NO) {
        /* Validation expects no length before a record that is only bytes. */
        assert(choice.schema->avro->kind == AVRO_BYTES || is_at_limit(&decoded.problem));
    }
    out_free(&json);
}

static void run(const struct parsed *schema, uint8_t options, struct view bytes)
{
    struct serde_choice choice = {.schema = schema->converter,
                                  .prefix = (options >> PREFIX_SHIFT) % 3,
                                  .readable = (options & READABLE) != 0};
    struct serde_record record = {.topic = VIEW("t"), .bytes = bytes};
    if ((options & HAS_HEADER) != 0 && bytes.size >= HEADER_BYTES) {
        record.header = view_of(bytes.data, HEADER_BYTES);
        record.bytes = view_of(bytes.data + HEADER_BYTES, bytes.size - HEADER_BYTES);
    }
    checker = schemas_checker_new(&mem, (struct schemas_checker_limits){20000, 1 << 20});
    assert(checker != NULL);
    if ((options & IS_JSON) == 0)
        try_record(schema, choice, &record);
    else if (choice.schema != NULL)
        try_json(schema, choice, bytes);
    schemas_checker_free(checker);
}

static void run_with_own_schema(enum schemas_type type, uint8_t options, struct view rest)
{
    struct out text;
    size_t used_bytes = mem_used(&serde->mem);
    struct view given = fuzz_until(&rest, VIEW("\xff"));
    out_init(&text, &mem);
    out_bytes(&text, given.data, given.size);
    out_char(&text, '\0');
    struct parsed schema = parse(type, view_of(out_so_far(&text).data, given.size));
    run(&schema, options, rest);
    serde_schema_release(schema.converter);
    schemas_free(schema.validator);
    out_free(&text);
    assert(mem_used(&serde->mem) == used_bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2) return 0;
    if (serde == NULL) set_up();
    size_t used_bytes = mem_used(&mem);
    size_t choice = data[0] % (ARRAY_SIZE(fixed) + 3);
    struct view rest = view_of(data + 2, (uint32_t)size - 2);
    if (choice < ARRAY_SIZE(fixed))
        run(&fixed[choice], data[1], rest);
    else
        run_with_own_schema((enum schemas_type)(choice - ARRAY_SIZE(fixed)), data[1], rest);
    assert(mem_used(&mem) == used_bytes);
    return 0;
}
