/* catch_up_test.c - when a gap in the leader's offsets may hide a deletion. */
#include "core/replication/catch_up.h"

#include "test/rig/core.h"

static const struct catch_up_limits limits = {.delete_retention_ms = 1000, .replica_lag_ms = 30000};

static void test_a_log_from_an_earlier_process_is_judged_by_its_age(void **state)
{
    struct catch_up catch_up = {0};
    catch_up_received(&catch_up, limits, 10, 20);
    assert_false(catch_up_is_recent(&catch_up, limits, 20));
    assert_true(catch_up_age_is_safe(limits, 499));
    assert_false(catch_up_age_is_safe(limits, 500));
    assert_false(catch_up_age_is_safe(limits, -1)); /* The clock went back. */
    assert_false(catch_up_age_is_safe((struct catch_up_limits){0}, 0));
}

static struct catch_up start_copy(int64_t now_ms)
{
    struct catch_up catch_up = {.empty = true};
    catch_up_received(&catch_up, limits, now_ms, now_ms);
    catch_up.empty = false;
    return catch_up;
}

static void test_a_slow_copy_ends(void **state)
{
    struct catch_up catch_up = start_copy(0);
    for (int64_t now_ms = 7000; now_ms < 1000000; now_ms += 7000) {
        catch_up_received(&catch_up, limits, now_ms, now_ms + 7000);
        assert_true(catch_up_is_recent(&catch_up, limits, now_ms + 7000));
    }
}

static void test_a_throttled_copy_fetches_in_time(void **state)
{
    struct catch_up catch_up = start_copy(0);
    int64_t now_ms = catch_up_fetch_by_ms(&catch_up, limits);
    catch_up_received(&catch_up, limits, now_ms, now_ms + 1000);
    assert_true(catch_up_is_recent(&catch_up, limits, now_ms + 1000));
    assert_true(catch_up_fetch_by_ms(&(struct catch_up){0}, limits) == INT64_MAX);
}

static void test_a_long_pause_ends_the_protection_for_good(void **state)
{
    struct catch_up catch_up = start_copy(0);
    catch_up_received(&catch_up, limits, 10, 15001);
    assert_false(catch_up_is_recent(&catch_up, limits, 15001));
    catch_up_received(&catch_up, limits, 15001, 15002);
    assert_false(catch_up_is_recent(&catch_up, limits, 15002));
}

static void test_a_copy_survives_a_leader_change_only_while_it_is_young(void **state)
{
    struct catch_up catch_up = start_copy(100);
    catch_up.continuous = false;
    assert_true(catch_up_is_recent(&catch_up, limits, 599));
    assert_false(catch_up_is_recent(&catch_up, limits, 600));
}

static void test_unlimited_retention_does_not_overflow(void **state)
{
    struct catch_up_limits unlimited = {.delete_retention_ms = INT64_MAX};
    assert_true(catch_up_pause_ms(unlimited) <= INT64_MAX / 2);
    assert_true(catch_up_age_is_safe(unlimited, INT64_C(1) << 50));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_log_from_an_earlier_process_is_judged_by_its_age),
        cmocka_unit_test(test_a_slow_copy_ends),
        cmocka_unit_test(test_a_throttled_copy_fetches_in_time),
        cmocka_unit_test(test_a_long_pause_ends_the_protection_for_good),
        cmocka_unit_test(test_a_copy_survives_a_leader_change_only_while_it_is_young),
        cmocka_unit_test(test_unlimited_retention_does_not_overflow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
