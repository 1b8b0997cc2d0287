/* batch_prepare_test.c - a work budget either stops batch_prepare() or does not affect it. */
#include "record/batch_prepare.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "record/batch_build.h"
#include "test/rig/record.h"

static const struct batch_rules default_rules = {
    .origin = BATCH_FROM_CLIENT,
    .produce_version = 9,
    .message_bytes_max = 1u << 30,
    .codec = BATCH_CODEC_PRODUCER,
    .level = COMPRESS_LEVEL_DEFAULT,
    .before_max_ms = INT64_MAX,
    .after_max_ms = INT64_MAX,
};

/* `count` records of 10,000 zero bytes, without keys. */
static struct view make_batch(struct test_world *world,
                              enum codec codec,
                              int count,
                              struct sink *out)
{
    static const uint8_t zeros[10000];
    struct record_input record = {.key = VIEW_NULL, .value = view_of(zeros, sizeof(zeros))};
    struct batch_build_options options = batch_build_plain;
    struct batch_build build;
    struct view batch;
    options.codec = codec;
    sink_init(out, &world->mem, default_rules.message_bytes_max);
    compress_work_budget(&world->work, COMPRESS_BUDGET_NONE);
    batch_build_begin(&build, &world->work, out, &options);
    for (int i = 0; i < count; i++)
        batch_build_add(&build, &record);
    assert_int_equal(batch_build_finish(&build, -1, &batch), RECORD_OK);
    return batch;
}

static void check_growing_budgets(struct test_world *world,
                                  const struct batch_rules *rules,
                                  struct view batch)
{
    struct batch_prepared want, got;
    compress_work_budget(&world->work, COMPRESS_BUDGET_NONE);
    batch_prepare(&world->work, rules, batch, &want);
    assert_int_equal(want.verdict.fault, rules->compacted ? RECORD_NULL_KEY : RECORD_OK);
    for (uint64_t budget = 2;; budget += budget / 2) {
        compress_work_budget(&world->work, budget);
        batch_prepare(&world->work, rules, batch, &got);
        if (!world->work.over_budget) break;
        assert_null(got.rebuilt);
        assert_null(got.verdict.errors);
    }
    assert_int_equal(got.verdict.fault, want.verdict.fault);
    assert_int_equal(got.verdict.error_count, want.verdict.error_count);
    assert_int_equal(got.rebuilt == NULL, want.rebuilt == NULL);
    if (got.rebuilt != NULL && want.rebuilt != NULL) {
        assert_int_equal(got.rebuilt->size_bytes, want.rebuilt->size_bytes);
        assert_memory_equal(got.rebuilt->data, want.rebuilt->data, want.rebuilt->size_bytes);
    }
    batch_prepared_free(&world->mem, &want);
    batch_prepared_free(&world->mem, &got);
}

static void a_retry_gives_the_same_result(void **state)
{
    struct test_world world;
    test_begin(&world);
    for (int from = 0; from < CODEC_COUNT; from++) {
        struct sink sink;
        struct view batch = make_batch(&world, (enum codec)from, 20, &sink);
        struct batch_rules rules = default_rules;
        for (int to = 0; to < CODEC_COUNT; to++) {
            rules.codec = (int8_t)to;
            check_growing_budgets(&world, &rules, batch);
        }
        rules.compacted = true;
        check_growing_budgets(&world, &rules, batch);
        sink_free(&sink);
    }
    test_end(&world);
}

static void only_small_batches_fit_the_inline_budget(void **state)
{
    struct test_world world;
    test_begin(&world);
    for (int codec = 0; codec < CODEC_COUNT; codec++) {
        for (int count = 2; count <= 2000; count *= 1000) {
            struct sink sink;
            struct batch_prepared prepared;
            struct view batch = make_batch(&world, (enum codec)codec, count, &sink);
            compress_work_budget(&world.work, COMPRESS_BUDGET_INLINE);
            batch_prepare(&world.work, &default_rules, batch, &prepared);
            assert_int_equal(world.work.over_budget, count > 2);
            sink_free(&sink);
        }
    }
    test_end(&world);
}

static void headers_count_against_the_budget(void **state)
{
    static const uint8_t empty_headers[1000000];
    struct record_input record = {.key = VIEW_NULL,
                                  .value = VIEW_NULL,
                                  .header_count = sizeof(empty_headers) / 2,
                                  .header_bytes = view_of(empty_headers, sizeof(empty_headers))};
    struct batch_build_options options = batch_build_plain;
    struct test_world world;
    struct batch_build build;
    struct batch_prepared prepared;
    struct sink sink;
    struct view batch;
    test_begin(&world);
    options.codec = CODEC_ZSTD;
    sink_init(&sink, &world.mem, default_rules.message_bytes_max);
    batch_build_begin(&build, &world.work, &sink, &options);
    batch_build_add(&build, &record);
    assert_int_equal(batch_build_finish(&build, -1, &batch), RECORD_OK);
    compress_work_budget(&world.work, COMPRESS_BUDGET_INLINE);
    batch_prepare(&world.work, &default_rules, batch, &prepared);
    assert_true(world.work.over_budget);
    check_growing_budgets(&world, &default_rules, batch);
    sink_free(&sink);
    test_end(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_retry_gives_the_same_result),
        cmocka_unit_test(only_small_batches_fit_the_inline_budget),
        cmocka_unit_test(headers_count_against_the_budget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
