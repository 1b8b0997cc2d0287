/* decode_test.c - corrupt and hostile records. test/cli/schemas has the ordinary ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "serde/schema.h"
#include "sys/memory.h"

struct fixture {
    struct mem mem;
    struct serde *serde;
    struct serde_choice choice;
    struct out json;
    struct serde_decoded decoded;
};

static const char *no_property(void *context, const char *name)
{
    return NULL;
}

static int set_up(void **state)
{
    struct fixture *f = *state = test_calloc(1, sizeof(*f));
    struct serde_options options = {.property = no_property, .decoded_max_bytes = 1 << 20};
    struct serde_error error = {0};
    memory_init(&f->mem, 0);
    out_init(&f->json, &f->mem);
    f->serde = serde_new(&options, &error);
    f->choice.prefix = SERDE_PREFIX_NO;
    return f->serde == NULL;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    out_free(&f->json);
    serde_schema_release(f->choice.schema);
    serde_free(f->serde);
    test_free(f);
    return 0;
}

static void use_schema(struct fixture *f, enum schemas_type type, const char *text)
{
    struct schemas_input input = {.type = type, .text = view_of_string(text)};
    struct serde_error error = {0};
    serde_schema_release(f->choice.schema);
    f->choice.schema = serde_schema_from_input(f->serde, &input, &error);
    assert_string_equal(error.text, "");
}

static bool decode(struct fixture *f, struct view bytes)
{
    serde_decode(f->serde, &f->choice, &(struct serde_record){.bytes = bytes}, &f->json,
                 &f->decoded);
    return f->decoded.format != NULL;
}

/* The adapter throws and catches an exception, which needs a single C++ runtime. */
static void reports_a_corrupt_protobuf_record(void **state)
{
    struct fixture *f = *state;
    use_schema(f, SCHEMAS_PROTOBUF, "syntax = \"proto3\"; message M { int32 a = 1; }");
    assert_false(decode(f, VIEW("\x08")));
    assert_string_equal(f->decoded.problem.text, "the data is not a valid M");
    assert_true(decode(f, VIEW("\x08\x07")));
    assert_true(view_is(out_so_far(&f->json), "{\"a\":7}"));
}

static uint32_t draw(uint64_t *seed, uint32_t limit)
{
    *seed = *seed * UINT64_C(6364136223846793005) + 1;
    return (uint32_t)(*seed >> 33) % limit;
}

static void put_varint(struct out *out, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        out_char(out, (char)(value | 0x80));
    out_char(out, (char)value);
}

static const char all_types[] =
    "syntax = \"proto3\"; import \"google/protobuf/wrappers.proto\"; enum E { Z = 0; A = 1; } message M {"
    "int32 a = 1; int64 b = 2; uint32 c = 3; uint64 d = 4; sint32 e = 5; sint64 f = 6; bool g = 7; E h = 8;"
    "optional int32 i = 9; repeated sint32 j = 10; oneof o { bool k = 11; M l = 12; } M m = 13; repeated M n = 14;"
    "map<int32, int64> p = 15; google.protobuf.Int32Value q = 16; string r = 17; bytes s = 18; repeated string t = 19;"
    "float u = 20; fixed32 v = 21; sfixed32 w = 22; repeated float x = 23;"
    "double y = 24; fixed64 z = 25; sfixed64 aa = 26; }";

/* Of M, in any order. A few fields are unknown, or have another wire type or an invalid value. */
static void draw_message(uint64_t *seed, struct out *out, int depth)
{
    static const uint8_t wire_types[] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2, 2, 2,
                                         2, 2, 2, 2, 2, 5, 5, 5, 5, 1, 1, 1, 0};
    static const uint64_t numbers[] = {
        0,         0,          1,          1,          1,          7,          300,
        INT32_MAX, UINT32_MAX, 1ull << 31, 1ull << 32, 1ull << 63, UINT64_MAX, 0x3fb999993dcccccd};
    static const char *const texts[] = {
        "", "", "\x08\x01", "\x08\x01\x10\x02", "\"\\\n~", "\xe2\x81\xa6", "\xff"};
    for (uint32_t count = draw(seed, 5); count > 0; count--) {
        uint32_t field = 1 + draw(seed, sizeof(wire_types));
        uint32_t type = draw(seed, 8) == 0 ? 2 : wire_types[field - 1];
        uint64_t number = numbers[draw(seed, ARRAY_SIZE(numbers))];
        struct out data;
        out_init(&data, out->mem);
        if (field >= 12 && field <= 14 && depth > 0)
            draw_message(seed, &data, depth - 1);
        else
            out_text(&data, texts[draw(seed, ARRAY_SIZE(texts))]);
        put_varint(out, field << 3 | type);
        if (type == 0 || type == 2) put_varint(out, type == 0 ? number : data.size_bytes);
        if (type == 2) out_view(out, out_so_far(&data));
        if (type == 1 || type == 5) out_bytes(out, &number, type == 1 ? 8 : 4);
        out_free(&data);
    }
}

/* With `readable`, libprotobuf parses every record. */
static void protobuf_is_printed_as_the_library_parses_it(void **state)
{
    struct fixture *f = *state;
    struct out bytes, direct;
    uint64_t seed = 1;
    int valid_count = 0;
    out_init(&bytes, &f->mem);
    out_init(&direct, &f->mem);
    use_schema(f, SCHEMAS_PROTOBUF, all_types);
    for (int i = 0; i < 10000; i++) {
        out_reset(&bytes);
        draw_message(&seed, &bytes, 2);
        f->choice.readable = false;
        bool valid = decode(f, out_so_far(&bytes));
        struct serde_error problem = f->decoded.problem;
        out_reset(&direct);
        out_view(&direct, out_so_far(&f->json));
        f->choice.readable = true;
        assert_int_equal(decode(f, out_so_far(&bytes)), valid);
        assert_string_equal(problem.text, f->decoded.problem.text);
        assert_true(view_equal(out_so_far(&direct), out_so_far(&f->json)));
        valid_count += valid && problem.text[0] == '\0';
    }
    assert_true(valid_count > 5000);
    out_free(&bytes);
    out_free(&direct);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(reports_a_corrupt_protobuf_record),
        TEST(protobuf_is_printed_as_the_library_parses_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
