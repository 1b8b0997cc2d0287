/* plan_test.c - what each kind of evidence proves. The intact log has offsets 10 to 19. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "log/recovery/plan.h"

static const struct log_policy plain = {LOG_KIND_REPLICA, LOG_FACT_NO, LOG_FACT_NO, LOG_FACT_NO,
                                        false};

static struct log_evidence intact(void)
{
    return (struct log_evidence){
        .first_base = 10,
        .end = 20,
        .recovery_point = 20,
        .watermark = 20,
        .checkpoint_start = -1,
        .cleaner = -1,
        .history = LOG_AFTER_CLEAN_SHUTDOWN,
        .epochs_start = 10,
        .deleted_max = -1,
    };
}

static void expect_nothing(const struct log_evidence *seen)
{
    assert_int_equal(log_plan_of(seen, plain).loss_count, 0);
}

static void expect_first(const struct log_evidence *seen, struct log_loss expected)
{
    struct log_plan plan = log_plan_of(seen, plain);
    assert_true(plan.loss_count > 0);
    assert_int_equal(plan.losses[0].place, expected.place);
    assert_int_equal(plan.losses[0].state, expected.state);
    assert_int_equal(plan.losses[0].start, expected.start);
    assert_int_equal(plan.losses[0].end, expected.end);
}

#define LOSS(where, how, from, to)                                                                 \
    ((struct log_loss){                                                                            \
        .start = (from), .end = (to), .place = LOG_LOSS_##where, .state = LOG_LOSS_##how})

static void only_a_clean_shutdown_proves_a_missing_head(void **state)
{
    (void)state;
    struct log_evidence seen = intact();
    expect_nothing(&seen);
    seen.epochs_start = 4;
    expect_first(&seen, LOSS(HEAD, CERTAIN, 4, 10));
    seen.history = LOG_AFTER_CRASH;
    expect_first(&seen, LOSS(HEAD, SUSPECTED, 4, 10));
    seen.checkpoint_start = 6;
    expect_first(&seen, LOSS(HEAD, SUSPECTED, 6, 10));
    seen.deleted_max = 4;
    expect_nothing(&seen);
    seen.cleaner = 15; /* Compaction leaves .deleted files too. */
    expect_first(&seen, LOSS(HEAD, SUSPECTED, 6, 10));
}

static void the_file_of_missing_segments_counts_until_the_log_moves_on(void **state)
{
    (void)state;
    struct log_evidence seen = intact();
    seen.missing = (struct missing_segments){3, 10};
    expect_first(&seen, LOSS(HEAD, SUSPECTED, 3, 10));
    assert_true(log_plan_of(&seen, plain).missing_is_current);
    seen.missing.end = 8;
    expect_nothing(&seen);
    seen.missing.end = 10;
    seen.after_other_server = true;
    expect_nothing(&seen);
}

static void a_short_log_has_lost_its_tail(void **state)
{
    (void)state;
    struct log_evidence seen = intact();
    seen.has_loss_marker = true;
    expect_first(&seen, LOSS(TAIL, SUSPECTED, 20, 20));
    seen.end = 17;
    expect_first(&seen, LOSS(TAIL, CERTAIN, 17, 20));
    struct log_loss accepted =
        log_plan_of(&seen, (struct log_policy){.accepts_loss = true}).losses[0];
    assert_true(accepted.place == LOG_LOSS_TAIL && accepted.state == LOG_LOSS_ACCEPTED);
    assert_true(accepted.start == 17 && accepted.end == 20);
    seen.stop.kind = LOG_OBSTACLE_INVALID;
    seen.watermark = 25;
    expect_first(&seen, LOSS(CORRUPT_TAIL, CERTAIN, 17, 25));
}

static void every_loss_at_once_fits_the_plan(void **state)
{
    (void)state;
    struct log_evidence seen = intact();
    seen.history = LOG_AFTER_CRASH;
    seen.epochs_invalid = seen.lacks_snapshot = seen.lacks_segments = true;
    seen.epochs_start = -1;
    assert_int_equal(log_plan_of(&seen, plain).loss_count, LOG_PLAN_LOSSES);
}

/* The batch at offset 15 is invalid, above both checkpoints. */
static struct log_evidence crashed(void)
{
    struct log_evidence seen = intact();
    seen.history = LOG_AFTER_SYNCED_CRASH;
    seen.recovery_point = seen.watermark = 12;
    seen.end = 15;
    seen.stop = (struct log_obstacle){.kind = LOG_OBSTACLE_INVALID, .start = 15, .end = 16};
    return seen;
}

static void damage_without_evidence_is_a_torn_write(void **state)
{
    (void)state;
    struct log_evidence seen = crashed();
    assert_int_equal(log_plan_skip(&seen, plain, &seen.stop), -1);
    assert_int_equal(log_plan_of(&seen, plain).action, LOG_ACTION_TRUNCATE);
    expect_nothing(&seen);
    seen.history = LOG_AFTER_CRASH; /* Kafka commits and rolls before it syncs. */
    seen.watermark = seen.stop.rolled_end = 20;
    assert_int_equal(log_plan_skip(&seen, plain, &seen.stop), -1);
    assert_int_equal(log_plan_of(&seen, plain).former_end, 20);
    expect_nothing(&seen);
    seen.stop.kind = LOG_OBSTACLE_UNREADABLE;
    assert_int_equal(log_plan_of(&seen, plain).action, LOG_ACTION_OFFLINE);
}

static void damage_of_durable_records_is_skipped_or_marked_as_a_loss(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        struct log_evidence seen = crashed();
        int64_t *const proofs[] = {&seen.watermark, &seen.stop.rolled_end, &seen.stop.recorded_end};
        *proofs[i] = 16;
        assert_int_equal(log_plan_skip(&seen, plain, &seen.stop), 16);
        seen.stop.transactions = LOG_TRANSACTIONS_OPEN;
        assert_int_equal(log_plan_skip(&seen, plain, &seen.stop), -1);
        assert_true(log_plan_of(&seen, plain).marks_loss);
        expect_first(&seen, LOSS(TAIL, SUSPECTED, 15, proofs[i] == &seen.watermark ? 15 : 16));
    }
}

static void an_unknown_policy_gives_nothing_up(void **state)
{
    (void)state;
    const struct log_policy unknown = {.kind = LOG_KIND_REPLICA};
    struct log_evidence seen = crashed();
    seen.checkpoint_start = seen.epochs_start = 4;
    assert_int_equal(log_plan_of(&seen, plain).start, 10);
    assert_int_equal(log_plan_of(&seen, unknown).start, 4);
    seen.recovery_point = seen.checkpoint_start = 18;
    seen.stop.transactions = LOG_TRANSACTIONS_OPEN;
    assert_int_equal(log_plan_skip(&seen, plain, &seen.stop), 16);
    assert_int_equal(log_plan_skip(&seen, unknown, &seen.stop), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_clean_shutdown_proves_a_missing_head),
        cmocka_unit_test(the_file_of_missing_segments_counts_until_the_log_moves_on),
        cmocka_unit_test(a_short_log_has_lost_its_tail),
        cmocka_unit_test(every_loss_at_once_fits_the_plan),
        cmocka_unit_test(damage_without_evidence_is_a_torn_write),
        cmocka_unit_test(damage_of_durable_records_is_skipped_or_marked_as_a_loss),
        cmocka_unit_test(an_unknown_policy_gives_nothing_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
