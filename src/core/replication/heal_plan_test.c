/* heal_plan_test.c - when a range is given up, and when fetched batches fit a log. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/replication/heal_plan.h"

static void only_an_operator_gives_a_range_up(void **state)
{
    (void)state;
    for (uint32_t bits = 0; bits < 4 * 100; bits++) {
        struct heal_search search = {.replica_down = (bits & 1U) != 0,
                                     .source_failed = (bits & 2U) != 0,
                                     .attempts = bits / 4};
        assert_int_equal(heal_outcome_of(&search), bits % 4 == 0 ? HEAL_NO_COPY : HEAL_RETRY);
    }
}

static void a_failing_source_delays_an_accepted_loss_but_does_not_block_it(void **state)
{
    (void)state;
    struct heal_search search = {.accepted = true, .replica_down = true};
    assert_int_equal(heal_outcome_of(&search), HEAL_GIVE_UP);
    search.source_failed = true;
    assert_int_equal(heal_outcome_of(&search), HEAL_RETRY);
    search.attempts = 100;
    assert_int_equal(heal_outcome_of(&search), HEAL_GIVE_UP);
    search.must_wait = true;
    assert_int_equal(heal_outcome_of(&search), HEAL_RETRY);
}

static void compacted_batches_fit_if_no_tombstone_can_have_expired(void **state)
{
    (void)state;
    static const struct {
        uint64_t fetched_bytes;
        int64_t age_ms;
        bool cleaned, safe;
    } cases[] = {
        {100, 900, false, true }, /* The same batches. */
        {50,  900, true,  true }, /* This log has no older value of their keys. */
        {50,  900, false, false}, /* A tombstone may be gone, and its value still here. */
        {150, 900, true,  false}, /* A value may return whose tombstone is gone here. */
        {50,  400, false, true },
        {150, 400, true,  true },
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct heal_splice splice = {.compacted = true,
                                     .cleaned = cases[i].cleaned,
                                     .had_bytes = 100,
                                     .fetched_bytes = cases[i].fetched_bytes,
                                     .age_ms = cases[i].age_ms,
                                     .delete_retention_ms = 1000};
        assert_int_equal(heal_splice_is_safe(&splice), cases[i].safe);
        splice.compacted = false;
        assert_true(heal_splice_is_safe(&splice));
    }
}

static void fewer_bytes_of_a_less_compacted_copy_may_hold_a_deleted_key(void **state)
{
    (void)state;
    struct heal_splice splice = {.compacted = true,
                                 .cleaned = true,
                                 .had_bytes = 100,
                                 .fetched_bytes = 90,
                                 .age_ms = 900,
                                 .delete_retention_ms = 1000};
    assert_true(heal_splice_is_safe(&splice));
    assert_true(heal_partial_splice_is_safe(&splice));
    splice.source_behind = true;
    assert_false(heal_partial_splice_is_safe(&splice));
    assert_false(heal_splice_is_safe(&splice));
}

static void as_many_bytes_of_a_less_compacted_copy_may_hold_a_deleted_key(void **state)
{
    (void)state;
    struct heal_splice splice = {.compacted = true,
                                 .source_behind = true,
                                 .had_bytes = 100,
                                 .fetched_bytes = 100,
                                 .age_ms = 900,
                                 .delete_retention_ms = 1000};
    assert_false(heal_splice_is_safe(&splice));
    splice.age_ms = 400;
    assert_true(heal_splice_is_safe(&splice));
}

static void a_range_is_old_if_the_clock_of_its_source_says_so(void **state)
{
    (void)state;
    struct heal_splice splice = {.compacted = true,
                                 .had_bytes = 100,
                                 .fetched_bytes = 50,
                                 .age_ms = 100,
                                 .delete_retention_ms = 1000};
    assert_true(heal_splice_is_safe(&splice));
    splice.clock_lag_ms = 1000;
    assert_false(heal_splice_is_safe(&splice));
}

static void a_transaction_that_loading_has_skipped_does_not_fit(void **state)
{
    (void)state;
    struct heal_splice splice = {.unreplayed = true, .had_bytes = 100, .fetched_bytes = 100};
    assert_true(heal_splice_is_safe(&splice));
    splice.transactional = true;
    assert_false(heal_splice_is_safe(&splice));
    splice.fetched_bytes = 50;
    assert_false(heal_partial_splice_is_safe(&splice));
    splice.unreplayed = false;
    assert_true(heal_partial_splice_is_safe(&splice));
}

static void a_cleaned_log_does_not_give_up_a_marker(void **state)
{
    (void)state;
    struct heal_splice splice = {.compacted = true,
                                 .cleaned = true,
                                 .had_bytes = 78,
                                 .age_ms = INT64_MAX,
                                 .delete_retention_ms = 1000};
    assert_true(heal_splice_is_safe(&splice));
    splice.has_markers = true;
    assert_false(heal_splice_is_safe(&splice));
}

static void more_bytes_do_not_fill_a_gap_beside_the_damage(void **state)
{
    (void)state;
    struct heal_splice splice = {.had_bytes = 100, .fetched_bytes = 200};
    assert_true(heal_splice_is_safe(&splice));
    splice.may_hide_gap = true;
    assert_false(heal_splice_is_safe(&splice));
    splice.fetched_bytes = 100;
    assert_true(heal_splice_is_safe(&splice));
}

static void an_empty_response_from_kafka_does_not_mean_no_copy(void **state)
{
    (void)state;
    struct heal_peer peer = {.damage_end = -1};
    assert_false(heal_peer_read(VIEW_EMPTY, &peer));
    assert_false(heal_response_is_conclusive(&peer, 0));
    assert_true(heal_response_is_conclusive(&peer, 61));
    static const uint8_t tags[20] = {0xa6, 0x4e, 17};
    assert_true(heal_peer_read(view_of(tags, sizeof(tags)), &peer));
    assert_true(heal_response_is_conclusive(&peer, 0));
}

static void a_peer_of_an_older_release_counts_as_not_compacted(void **state)
{
    (void)state;
    static const uint8_t current[29] = {0xa6, 0x4e, 26, [19] = 9, [28] = 7};
    static const uint8_t older[20] = {0xa6, 0x4e, 17, [19] = 9};
    struct heal_peer peer;
    assert_true(heal_peer_read(view_of(current, sizeof(current)), &peer));
    assert_int_equal(peer.cleaned_end, 7);
    assert_true(heal_peer_read(view_of(older, sizeof(older)), &peer));
    assert_int_equal(peer.cleaned_end, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_an_operator_gives_a_range_up),
        cmocka_unit_test(a_failing_source_delays_an_accepted_loss_but_does_not_block_it),
        cmocka_unit_test(compacted_batches_fit_if_no_tombstone_can_have_expired),
        cmocka_unit_test(fewer_bytes_of_a_less_compacted_copy_may_hold_a_deleted_key),
        cmocka_unit_test(as_many_bytes_of_a_less_compacted_copy_may_hold_a_deleted_key),
        cmocka_unit_test(a_range_is_old_if_the_clock_of_its_source_says_so),
        cmocka_unit_test(a_transaction_that_loading_has_skipped_does_not_fit),
        cmocka_unit_test(a_cleaned_log_does_not_give_up_a_marker),
        cmocka_unit_test(more_bytes_do_not_fill_a_gap_beside_the_damage),
        cmocka_unit_test(an_empty_response_from_kafka_does_not_mean_no_copy),
        cmocka_unit_test(a_peer_of_an_older_release_counts_as_not_compacted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
