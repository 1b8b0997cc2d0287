/* evidence_test.c - what each kind of evidence proves. The intact log has offsets 10 to 19. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "log/recovery/evidence.h"

static struct log_evidence intact(void)
{
    return (struct log_evidence){
        .start = 10,
        .local_start = 10,
        .first_base = 10,
        .end = 20,
        .recovery_point = 20,
        .watermark = 20,
        .checkpoint_start = -1,
        .cleaner = -1,
        .clean = true,
        .epochs_start = 10,
        .deleted_max = -1,
    };
}

static void expect_nothing(const struct log_evidence *seen)
{
    assert_int_equal(log_losses_of(seen).count, 0);
}

static void expect_first(const struct log_evidence *seen, struct log_loss expected)
{
    struct log_verdict verdict = log_losses_of(seen);
    assert_true(verdict.count > 0);
    assert_int_equal(verdict.losses[0].place, expected.place);
    assert_int_equal(verdict.losses[0].state, expected.state);
    assert_int_equal(verdict.losses[0].start, expected.start);
    assert_int_equal(verdict.losses[0].end, expected.end);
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
    seen.clean = false;
    seen.unclean = true;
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
    assert_true(log_losses_of(&seen).missing_is_current);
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
    seen.accepted = true;
    expect_first(&seen, LOSS(TAIL, ACCEPTED, 17, 20));
    seen.corrupt = true;
    seen.watermark = 25;
    expect_first(&seen, LOSS(CORRUPT_TAIL, CERTAIN, 17, 25));
}

static void every_loss_at_once_fits_the_verdict(void **state)
{
    (void)state;
    struct log_evidence seen = intact();
    seen.clean = false;
    seen.unclean = seen.epochs_invalid = seen.lacks_snapshot = seen.lacks_segments = true;
    seen.epochs_start = -1;
    assert_int_equal(log_losses_of(&seen).count, LOG_VERDICT_LOSSES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_clean_shutdown_proves_a_missing_head),
        cmocka_unit_test(the_file_of_missing_segments_counts_until_the_log_moves_on),
        cmocka_unit_test(a_short_log_has_lost_its_tail),
        cmocka_unit_test(every_loss_at_once_fits_the_verdict),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
