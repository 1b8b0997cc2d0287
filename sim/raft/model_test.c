/* model_test.c - scenarios and random seeds of a quorum.
 *
 * `model_test FIRST COUNT [--trace]` runs only those seeds, from 1, until one fails. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <setjmp.h>

#include <cmocka.h>

#include "core/raft/quorum_internal.h"
#include "sim/raft/model.h"

#define LONG_MS (20 * MODEL_TIMEOUT_MS)

static struct model *settled(struct model_options options)
{
    struct model *model = model_new(options);
    assert_true(model_settle(model));
    return model;
}

static void finish(struct model *model)
{
    memset(model->cut, 0, sizeof(model->cut));
    assert_true(model_settle(model));
    model_free(model);
}

static struct model_node *follower(struct model *model)
{
    return &model->nodes[(model_leader(model)->id + 1) % model->options.voters];
}

/* The result of adding or removing a voter, once it has ended. */
static int16_t toggle(struct model *model, int32_t id)
{
    struct model_node *leader = model_leader(model);
    struct view message;
    int16_t error = model_toggle_voter(leader, &model->nodes[id]);
    if (error != KAFKA_NONE) return error;
    assert_false(quorum_change_result(leader->quorum, &error, &message));
    model_run(model, LONG_MS);
    assert_true(quorum_change_result(leader->quorum, &error, &message));
    return error;
}

static void a_voter_cut_off_from_the_leader_does_not_unseat_it(void **state)
{
    struct model *model = settled((struct model_options){.voters = 3});
    struct model_node *leader = model_leader(model), *node = follower(model);
    int32_t epoch = quorum_epoch(leader->quorum);
    model->cut[node->id] = 1u << leader->id;
    model_run(model, LONG_MS);
    assert_false(quorum_has_leader(node->quorum, model->now_ms));
    assert_int_equal(quorum_epoch(node->quorum), epoch);
    assert_true(quorum_leads(leader->quorum));
    finish(model);
}

static void a_refusal_that_one_voter_sees_does_not_unseat_the_leader(void **state)
{
    struct model *model = settled((struct model_options){.voters = 3});
    struct model_node *leader = model_leader(model), *node = follower(model);
    int32_t epoch = quorum_epoch(leader->quorum);
    model->cut[node->id] = 1U << leader->id;
    assert_true(quorum_leader_lost(node->quorum, model_event(node)));
    model_run(model, LONG_MS);
    assert_int_equal(quorum_epoch(node->quorum), epoch);
    finish(model);
}

static void refusals_elect_a_successor_in_one_epoch(void **state)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct model *model = settled((struct model_options){.seed = seed, .voters = 3});
        struct model_node *old = model_leader(model);
        int32_t epoch = quorum_epoch(old->quorum);
        for (int32_t id = 0; id < 3; id++) { /* No timeout may end during the case. */
            struct quorum_config *config = &model->nodes[id].quorum->config;
            config->election_timeout_ms = config->fetch_timeout_ms = LONG_MS;
        }
        model_run(model, MODEL_TIMEOUT_MS);
        model_crash(old, LONG_MS);
        for (int32_t id = 0; id < 3; id++) {
            struct model_node *node = &model->nodes[id];
            if (node == old) continue;
            model_run(model, MODEL_TIMEOUT_MS); /* The second voter notices it later. */
            assert_true(quorum_leader_lost(node->quorum, model_event(node)));
        }
        model_run(model, 2 * MODEL_TIMEOUT_MS); /* Before the second voter's turn. */
        assert_non_null(model_leader(model));
        assert_int_equal(quorum_epoch(model_leader(model)->quorum), epoch + 1);
        assert_int_equal(quorum_previous_leader(model_leader(model)->quorum).id, old->id);
        finish(model);
    }
}

static void a_leader_without_a_majority_resigns_and_loses_its_writes(void **state)
{
    struct model *model = settled((struct model_options){.voters = 5});
    struct model_node *leader = model_leader(model);
    int64_t applied = leader->applied;
    model->cut[leader->id] = ~0u;
    model_write(leader);
    model_run(model, MODEL_TIMEOUT_MS);
    assert_true(quorum_leads(leader->quorum));
    for (int32_t i = 0; i < model->node_count; i++)
        model->cut[i] |= 1u << leader->id;
    model_run(model, 2 * MODEL_TIMEOUT_MS);
    assert_false(quorum_leads(leader->quorum));
    model_run(model, LONG_MS);
    assert_int_equal(leader->applied, applied);
    memset(model->cut, 0, sizeof(model->cut));
    assert_true(model_settle(model));
    assert_int_equal(model->counts.truncations, 1);
    finish(model);
}

static void a_leader_hands_over_before_any_timeout(void **state)
{
    struct model *model = settled((struct model_options){.voters = 5});
    struct model_node *leader = model_leader(model);
    quorum_hand_over(leader->quorum, model_event(leader));
    assert_false(quorum_handed_over(leader->quorum));
    model_run(model, MODEL_TIMEOUT_MS * 2 / 3);
    assert_true(quorum_handed_over(leader->quorum));
    assert_true(model_leader(model) != NULL && model_leader(model) != leader);
    finish(model);
}

static void voters_without_pre_vote_elect_a_leader(void **state)
{
    struct model *model = model_new((struct model_options){.voters = 3});
    for (int32_t i = 0; i < 3; i++)
        model->nodes[i].old = true;
    finish(model);
}

static void only_the_node_with_the_wrong_cluster_id_fails(void **state)
{
    struct model *model = model_new((struct model_options){.voters = 3});
    model->nodes[1].foreign = true;
    model_run(model, LONG_MS);
    assert_non_null(strstr(quorum_failure(model->nodes[1].quorum), "cluster id"));
    assert_false(model->nodes[1].disk.has_stored);
    finish(model);
}

static void static_voters_change_only_after_the_upgrade(void **state)
{
    struct model *model = model_new((struct model_options){.voters = 3});
    model->nodes[2].wake_ms = 2 * LONG_MS;
    model_run(model, LONG_MS);
    assert_int_equal(toggle(model, 3), KAFKA_UNSUPPORTED_VERSION);
    assert_false(quorum_upgrade(model_leader(model)->quorum, false).null);
    model_run(model, 2 * LONG_MS);
    assert_true(quorum_upgrade(model_leader(model)->quorum, false).null);
    assert_true(model_settle(model));
    assert_int_equal(quorum_kraft_version(model->nodes[4].quorum), 1);
    assert_int_equal(toggle(model, 3), KAFKA_NONE);
    assert_int_equal(model_voters(&model->nodes[4]), 0xf);
    finish(model);
}

static void a_sole_voter_is_replaced(void **state)
{
    struct model *model = settled((struct model_options){.voters = 1, .dynamic = true});
    model_crash(&model->nodes[1], LONG_MS / 2);
    assert_int_equal(toggle(model, 1), KAFKA_REQUEST_TIMED_OUT);
    assert_int_equal(toggle(model, 1), KAFKA_NONE);
    assert_int_equal(toggle(model, 0), KAFKA_NONE);
    assert_int_equal(model_leader(model)->id, 1);
    assert_int_equal(toggle(model, 1), KAFKA_VOTER_NOT_FOUND);
    finish(model);
}

/* The other voter needs its vote, and has the shorter log. */
static void one_of_two_voters_completes_its_own_removal(void **state)
{
    struct model *model = settled((struct model_options){.voters = 2, .dynamic = true});
    struct model_node *leader = model_leader(model), *other = follower(model);
    model->cut[leader->id] = model->cut[other->id] = ~0u;
    assert_int_equal(toggle(model, leader->id), KAFKA_REQUEST_TIMED_OUT);
    model->cut[leader->id] = model->cut[other->id] = 0;
    model_run(model, LONG_MS);
    assert_ptr_equal(model_leader(model), other);
    finish(model);
}

static void a_wiped_voter_joins_again_under_its_new_directory_id(void **state)
{
    struct model *model =
        settled((struct model_options){.voters = 3, .dynamic = true, .auto_join = true});
    struct model_node *node = follower(model);
    model_snapshot(model_leader(model));
    model_wipe(node);
    model_run(model, LONG_MS);
    assert_true(quorum_is_voter(node->quorum));
    assert_int_equal(model_voters(node), 0xf);
    assert_int_equal(model->counts.snapshots_fetched, 1);
    finish(model);
}

static void a_voter_reports_its_new_endpoint(void **state)
{
    struct model *model = settled((struct model_options){.voters = 3, .dynamic = true});
    struct model_node *node = follower(model);
    uint32_t count;
    node->port += MODEL_NODES;
    model_crash(node, 0);
    model_run(model, LONG_MS);
    assert_int_equal(quorum_voters(model->nodes[4].quorum, &count)[node->id].endpoints[0].port,
                     node->port);
    finish(model);
}

static void an_address_that_leads_to_another_node_is_never_stored(void **state)
{
    struct model *model = settled((struct model_options){.voters = 3, .dynamic = true});
    struct quorum_unreached unreached[QUORUM_VOTERS_MAX + 1];
    uint32_t count = 0;
    for (int32_t id = 0; id < 3; id++) {
        model->nodes[id].port = (uint16_t)((id + 1) % 3 + MODEL_NODES);
        model_crash(&model->nodes[id], 0);
        model_run(model, LONG_MS);
        assert_true(model_settle(model));
        assert_int_equal(quorum_unreached_voters(model_leader(model)->quorum, unreached), id + 1);
    }
    const struct quorum_voter *voters = quorum_voters(model->nodes[4].quorum, &count);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(voters[i].endpoints[0].port, voters[i].id);
    finish(model);
}

static void a_sick_leader_resigns_and_still_follows(void **state)
{
    for (enum disk_condition condition = DISK_SLOW; condition <= DISK_HUNG; condition++) {
        struct model *model = settled((struct model_options){.voters = 3});
        struct model_node *sick = model_leader(model);
        int32_t epoch = quorum_epoch(sick->quorum);
        sick->condition = condition;
        model_run(model, LONG_MS);
        assert_ptr_not_equal(model_leader(model), sick);
        assert_true(model_settle(model));
        assert_int_equal(quorum_epoch(model_leader(model)->quorum), epoch + 1);
        sick->condition = DISK_HEALTHY;
        finish(model);
    }
}

static void a_sick_voter_leaves_an_election_to_the_others(void **state)
{
    for (uint64_t seed = 0; seed < 30; seed++) {
        struct model *model = settled((struct model_options){.voters = 3, .seed = seed});
        struct model_node *sick = follower(model);
        sick->condition = DISK_FULL;
        model_crash(model_leader(model), 10 * LONG_MS);
        assert_true(model_settle(model));
        assert_ptr_not_equal(model_leader(model), sick);
        model_free(model);
    }
}

static void a_sick_leader_stays_unless_a_majority_is_better_off(void **state)
{
    for (int32_t voters = 1; voters <= 5; voters++) {
        struct model *model = settled((struct model_options){.voters = voters});
        struct model_node *leader = model_leader(model);
        int32_t epoch = quorum_epoch(leader->quorum);
        for (int32_t i = 1; i <= (voters - 1) / 2; i++)
            model->nodes[(leader->id + i) % voters].condition = DISK_FULL;
        model_run(model, MODEL_TIMEOUT_MS);
        leader->condition = DISK_FULL;
        model_run(model, LONG_MS);
        assert_int_equal(quorum_epoch(model_leader(model)->quorum), epoch);
        finish(model);
    }
}

static void sick_voters_elect_one_leader_until_others_recover(void **state)
{
    struct model *model = model_new((struct model_options){.voters = 3});
    for (int32_t i = 0; i < 3; i++)
        model->nodes[i].condition = DISK_FULL;
    assert_true(model_settle(model));
    struct model_node *leader = model_leader(model);
    model_run(model, LONG_MS);
    assert_int_equal(model->counts.elections, 1);
    for (int32_t i = 0; i < 3; i++)
        if (i != leader->id) model->nodes[i].condition = DISK_HEALTHY;
    model_run(model, LONG_MS);
    assert_ptr_not_equal(model_leader(model), leader);
    finish(model);
}

static void a_hung_leader_resigns_although_a_voter_needs_its_snapshot(void **state)
{
    for (enum disk_condition before = DISK_HEALTHY; before <= DISK_HUNG; before++) {
        struct model *model = settled((struct model_options){.voters = 3});
        struct model_node *hung = model_leader(model), *behind = follower(model);
        behind->condition = before;
        model_run(model, LONG_MS);
        model_crash(behind, 2 * LONG_MS);
        model_write(hung);
        model_run(model, LONG_MS);
        model_snapshot(hung);
        behind->condition = DISK_HEALTHY;
        hung->condition = DISK_HUNG;
        model_run(model, 3 * LONG_MS);
        assert_ptr_not_equal(model_leader(model), hung);
        assert_true(model_settle(model));
        hung->condition = DISK_HEALTHY;
        finish(model);
    }
}

static void a_damaged_leader_leaves_the_election_to_a_sick_voter(void **state)
{
    for (enum disk_condition condition = DISK_HEALTHY; condition <= DISK_FULL; condition++) {
        struct model *model = settled((struct model_options){.voters = 2});
        struct model_node *damaged = model_leader(model);
        struct model_node *other = follower(model);
        other->condition = condition;
        quorum_resign_damaged(damaged->quorum, model_event(damaged));
        model_run(model, LONG_MS);
        assert_ptr_equal(model_leader(model), other);
        finish(model);
    }
}

static void a_damaged_leader_with_the_longest_log_is_elected_again(void **state)
{
    struct model *model = settled((struct model_options){.voters = 2});
    struct model_node *damaged = model_leader(model);
    model_write(damaged);
    quorum_resign_damaged(damaged->quorum, model_event(damaged));
    model_run(model, LONG_MS);
    assert_ptr_equal(model_leader(model), damaged);
    finish(model);
}

static void voters_that_are_all_damaged_mostly_have_a_leader(void **state)
{
    struct model *model = settled((struct model_options){.voters = 3});
    int led_ms = 0;
    for (int ms = 0; ms < LONG_MS; ms++) {
        struct model_node *leader = model_leader(model);
        if (leader != NULL) quorum_resign_damaged(leader->quorum, model_event(leader));
        led_ms += model_leader(model) != NULL;
        model_run(model, 1);
    }
    assert_in_range(led_ms, LONG_MS / 2, LONG_MS - 1);
    finish(model);
}

static void a_hung_node_follows_a_new_leader_and_its_snapshot(void **state)
{
    struct model *model = settled((struct model_options){.voters = 3});
    struct model_node *broker = &model->nodes[4];
    broker->condition = DISK_HUNG;
    model_crash(model_leader(model), 0);
    assert_true(model_settle(model));
    model->cut[broker->id] = ~0u;
    model_write(model_leader(model));
    model_run(model, LONG_MS);
    model_snapshot(model_leader(model));
    model->cut[broker->id] = 0;
    assert_true(model_settle(model));
    assert_true(broker->disk.end < model_log_start(&model_leader(model)->disk));
    broker->condition = DISK_HEALTHY;
    finish(model);
}

/* Returns the first seed that fails, or 0. */
static uint64_t run_seeds(uint64_t first, uint64_t count, bool trace, struct model_counts *total)
{
    static const int32_t sizes[] = {3, 3, 3, 5, 5, 5, 1};
    uint64_t failed = 0;
    for (uint64_t seed = first; seed < first + count && failed == 0; seed++) {
        struct model *model = model_new((struct model_options){
            seed, sizes[seed % ARRAY_SIZE(sizes)], seed % 2 == 0, seed % 5 == 0, trace});
        model->counts = *total;
        model_run_faults(model);
        *total = model->counts;
        if (model->violation != NULL) failed = seed;
        model_free(model);
    }
    return failed;
}

static void random_faults_break_no_rule(void **state)
{
    struct model_counts counts = {0}, once = {0}, again = {0};
    assert_int_equal(run_seeds(1, 200, false, &counts), 0);
    assert_true(counts.truncations > 100 && counts.snapshots_fetched > 100 &&
                counts.voter_changes > 100 && counts.bypassed > 100);
    assert_int_equal(run_seeds(1, 5, false, &once) + run_seeds(1, 5, false, &again), 0);
    assert_memory_equal(&once, &again, sizeof(once));
}

static int run_command(uint64_t first, uint64_t count, bool trace)
{
    struct model_counts counts = {0};
    uint64_t failed = run_seeds(first, count, trace, &counts);
    printf(
        "%llu elections, %llu commits, %llu truncations, %llu snapshots fetched, %llu voter changes, %llu crashes\n%llu passed, %d failed\n",
        counts.elections, counts.commits, counts.truncations, counts.snapshots_fetched,
        counts.voter_changes, counts.crashes,
        (unsigned long long)(failed > 0 ? failed - first : count), failed > 0);
    return failed > 0;
}

int main(int argc, char **argv)
{
    if (argc >= 3)
        return run_command(MAX(strtoull(argv[1], NULL, 10), 1ull), strtoull(argv[2], NULL, 10),
                           argc > 3);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_voter_cut_off_from_the_leader_does_not_unseat_it),
        cmocka_unit_test(a_refusal_that_one_voter_sees_does_not_unseat_the_leader),
        cmocka_unit_test(refusals_elect_a_successor_in_one_epoch),
        cmocka_unit_test(a_leader_without_a_majority_resigns_and_loses_its_writes),
        cmocka_unit_test(a_leader_hands_over_before_any_timeout),
        cmocka_unit_test(voters_without_pre_vote_elect_a_leader),
        cmocka_unit_test(only_the_node_with_the_wrong_cluster_id_fails),
        cmocka_unit_test(static_voters_change_only_after_the_upgrade),
        cmocka_unit_test(a_sole_voter_is_replaced),
        cmocka_unit_test(one_of_two_voters_completes_its_own_removal),
        cmocka_unit_test(a_wiped_voter_joins_again_under_its_new_directory_id),
        cmocka_unit_test(a_voter_reports_its_new_endpoint),
        cmocka_unit_test(an_address_that_leads_to_another_node_is_never_stored),
        cmocka_unit_test(a_sick_leader_resigns_and_still_follows),
        cmocka_unit_test(a_sick_voter_leaves_an_election_to_the_others),
        cmocka_unit_test(a_sick_leader_stays_unless_a_majority_is_better_off),
        cmocka_unit_test(sick_voters_elect_one_leader_until_others_recover),
        cmocka_unit_test(a_hung_leader_resigns_although_a_voter_needs_its_snapshot),
        cmocka_unit_test(a_damaged_leader_leaves_the_election_to_a_sick_voter),
        cmocka_unit_test(a_damaged_leader_with_the_longest_log_is_elected_again),
        cmocka_unit_test(voters_that_are_all_damaged_mostly_have_a_leader),
        cmocka_unit_test(a_hung_node_follows_a_new_leader_and_its_snapshot),
        cmocka_unit_test(random_faults_break_no_rule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
