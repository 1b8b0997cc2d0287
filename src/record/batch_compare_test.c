/* batch_compare_test.c - every pair of ways to compact a batch of four records. */
#include "record/batch_compare.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "record/batch_build.h"
#include "test/rig/record.h"

#define RECORDS 4
#define ALL     ((1U << RECORDS) - 1)

struct variant {
    unsigned kept;    /* A bit for each record. */
    unsigned changed; /* The records that have another value. */
    enum codec codec;
    int64_t horizon_ms; /* 0: none. */
};

static struct view build(struct test_world *world, struct sink *out, struct variant variant)
{
    struct batch_build_options options = batch_build_plain;
    struct batch_build builder;
    struct view batch = VIEW_NULL;
    options.codec = variant.codec;
    options.has_delete_horizon = variant.horizon_ms != 0;
    options.delete_horizon_ms = variant.horizon_ms;
    batch_build_begin(&builder, &world->work, out, &options);
    for (int32_t i = 0; i < RECORDS; i++) {
        struct record_input record = {
            .timestamp_ms = 1000 + i,
            .key = view_of_string("key"),
            .value = view_of_string((variant.changed >> i & 1U) != 0 ? "other" : "value"),
            .offset_delta = i,
        };
        if ((variant.kept >> i & 1U) != 0) batch_build_add_at(&builder, &record);
    }
    assert_int_equal(batch_build_finish(&builder, RECORDS - 1, &batch), RECORD_OK);
    return batch;
}

static enum batch_comparison compare(struct variant batch, struct variant copy)
{
    struct test_world world;
    struct sink first;
    struct sink second;
    test_begin(&world);
    sink_init(&first, world.work.mem, UINT16_MAX);
    sink_init(&second, world.work.mem, UINT16_MAX);
    struct view bytes = build(&world, &first, batch);
    enum batch_comparison result =
        batch_compare(world.work.mem, bytes, build(&world, &second, copy));
    sink_free(&first);
    sink_free(&second);
    test_end(&world);
    return result;
}

static void a_copy_needs_the_last_record(void **state)
{
    for (unsigned kept = 1; kept <= ALL; kept++) {
        unsigned last = 1U << (31 - __builtin_clz(kept));
        for (unsigned copied = 0; copied <= ALL; copied++) {
            struct variant batch = {.kept = kept, .codec = CODEC_GZIP, .horizon_ms = 5000};
            struct variant copy = {.kept = copied, .codec = CODEC_GZIP, .horizon_ms = 6000};
            assert_int_equal(compare(batch, copy),
                             (copied & last) != 0 ? BATCH_COPY_SAME : BATCH_COPY_UNKNOWN);
        }
    }
}

static void any_common_record_can_differ(void **state)
{
    for (unsigned kept = 1; kept <= ALL; kept++) {
        for (unsigned changed = 1; changed <= ALL; changed <<= 1) {
            struct variant batch = {.kept = kept};
            struct variant copy = {.kept = ALL, .changed = changed};
            assert_int_equal(compare(batch, copy),
                             (kept & changed) != 0 ? BATCH_COPY_OTHER : BATCH_COPY_SAME);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_needs_the_last_record),
        cmocka_unit_test(any_common_record_can_differ),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
