/* isr_history_test.c - what replica 1 learns from the changes of a partition. */
#include "core/replication/isr_history.h"

#include "test/rig/core.h"

enum { SELF = 1, NONE = IMAGE_NO_LEADER, IDS_MAX = 8, BROKER_EPOCH = 70 };

struct rig {
    struct isr_history history;
    struct image_partition *state;
};

/* `isr` and `elr` have one digit for each replica. */
static void change(struct rig *rig, int32_t epoch, int32_t leader, const char *isr, const char *elr)
{
    struct image_partition *now = calloc(1, sizeof(*now) + IDS_MAX * sizeof(int32_t));
    now->leader = leader;
    now->partition_epoch = epoch;
    for (; *isr != '\0'; isr++)
        now->ids[now->counts[IMAGE_ISR]++] = *isr - '0';
    for (; *elr != '\0'; elr++)
        now->ids[now->counts[IMAGE_ISR] + now->counts[IMAGE_ELR]++] = *elr - '0';
    isr_history_follow(&rig->history, SELF, BROKER_EPOCH + epoch, rig->state, now);
    free(rig->state);
    rig->state = now;
}

static void test_the_last_other_candidate_is_the_witness(void **state)
{
    struct rig rig = {0};
    change(&rig, 0, SELF, "123", "");
    change(&rig, 1, SELF, "13", "");
    change(&rig, 2, SELF, "1", "3");
    change(&rig, 3, NONE, "", "13");
    assert_int_equal(rig.history.witness_count, 0);
    change(&rig, 4, NONE, "", "1");
    change(&rig, 5, NONE, "", "");
    assert_true(isr_history_is_witness(&rig.history, 3));
    assert_int_equal(rig.history.witness_count, 1);
    change(&rig, 6, SELF, "1", "");
    change(&rig, 7, SELF, "12", "");
    change(&rig, 8, SELF, "1", "");
    assert_true(isr_history_is_witness(&rig.history, 2));
    assert_false(isr_history_is_witness(&rig.history, 3));
    free(rig.state);
}

static void test_the_broker_epoch_is_that_of_the_last_leadership(void **state)
{
    struct rig rig = {0};
    change(&rig, 0, SELF, "1", "");
    change(&rig, 1, NONE, "1", "");
    change(&rig, 2, SELF, "1", "");
    change(&rig, 3, NONE, "1", "");
    change(&rig, 4, NONE, "1", "");
    assert_true(rig.history.resigned && rig.history.broker_epoch == BROKER_EPOCH + 3);
    free(rig.state);
}

static void test_a_snapshot_may_hide_that_another_replica_was_in_sync(void **state)
{
    struct rig rig = {0};
    change(&rig, 0, SELF, "12", "");
    change(&rig, 1, SELF, "1", "");
    isr_history_on_disk(&rig.history, SELF, rig.state);
    change(&rig, 2, NONE, "", "1");
    assert_true(rig.history.led_alone);
    change(&rig, 6, NONE, "", "1");
    assert_false(rig.history.led_alone || rig.history.resigned);
    assert_int_equal(rig.history.witness_count, 0);
    free(rig.state);
}

/* Replica 1 is removed, and replica 2 is then the only one in the ISR. */
static bool is_verified(int32_t earlier_isr, bool adding, int32_t leader, int32_t in_sync_epoch)
{
    struct image_partition *before = calloc(1, sizeof(*before) + IDS_MAX * sizeof(int32_t));
    struct image_partition *now = calloc(1, sizeof(*now) + IDS_MAX * sizeof(int32_t));
    before->ids[before->counts[IMAGE_ISR]++] = earlier_isr;
    before->ids[1] = SELF;
    before->counts[IMAGE_ADDING] = adding;
    now->ids[now->counts[IMAGE_ISR]++] = 2;
    now->leader = leader;
    now->unclean_epoch_max = 5;
    bool verified = isr_history_removal_is_verified(before, now, SELF, in_sync_epoch);
    free(before);
    free(now);
    return verified;
}

static void test_a_removal_is_verified_only_without_an_unclean_election(void **state)
{
    assert_true(is_verified(SELF, false, 2, 5));
    assert_false(is_verified(SELF, false, 2, 4));
    assert_false(is_verified(SELF, false, NONE, 5));
    assert_true(is_verified(2, true, 2, 5));
    assert_false(is_verified(SELF, true, 2, 5));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_last_other_candidate_is_the_witness),
        cmocka_unit_test(test_the_broker_epoch_is_that_of_the_last_leadership),
        cmocka_unit_test(test_a_snapshot_may_hide_that_another_replica_was_in_sync),
        cmocka_unit_test(test_a_removal_is_verified_only_without_an_unclean_election),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
