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

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(reports_a_corrupt_protobuf_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
