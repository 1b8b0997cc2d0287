/* timing_test.c - when a whole node answers, expires a member or closes a connection, and what may
 * happen in between. Tests of real processes have only generous upper bounds on these times. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/controller/controller.h"
#include "broker/replica/replica.h"
#include "sim/scenarios/stage.h"

#define SLACK_MS 50 /* For the simulated network and disk. */
#define IDLE_MS  60000

static int64_t now_ms(const struct stage *stage)
{
    return sim_now_us(stage->world) / 1000;
}

static void assert_took(const struct stage *stage, int64_t start_ms, int64_t expected_ms)
{
    assert_in_range(now_ms(stage) - start_ms, expected_ms - SLACK_MS, expected_ms + SLACK_MS);
}

static const char *ask(struct stage *stage, const char *api, const char *json)
{
    client_caller_ask(stage->caller, api, json);
    assert_true(stage_answered(stage, 30000000));
    return client_caller_answer(stage->caller);
}

static void assert_contains(const char *response, const char *part)
{
    if (strstr(response, part) == NULL) fail_msg("no %s in %s", part, response);
}

static struct client_caller *new_caller(struct stage *stage, uint32_t index)
{
    return client_caller_new(&(struct client_seat){.world = stage->world,
                                                   .history = &stage->history,
                                                   .seed = 1,
                                                   .index = index,
                                                   .host = sim_node_host(stage->cluster.machine)});
}

/* Unlike stage_act(), it lets the caller lose its connection. Returns whether that happened. */
static bool step_may_disconnect(struct stage *stage)
{
    void *other = stage_step(stage->world, &stage->cluster, sim_now_us(stage->world) + 10000);
    if (other != NULL) client_turn(other);
    if (!history_violated(&stage->history)) return false;
    assert_contains(stage->history.violation, "connection is gone");
    stage->history.violation[0] = '\0';
    return true;
}

/* A node with the topics "a" and "b", whose group coordinator is loaded. */
static struct stage *stage_new(uint32_t shards)
{
    struct stage *stage = calloc(1, sizeof(*stage));
    struct sim_options options = {.forbid_blocking = true};
    cluster_options(&stage->cluster, &options);
    stage->cluster.shape.shards = shards;
    cluster_set(&stage->cluster, "offsets.topic.num.partitions", 1);
    cluster_set(&stage->cluster, "offsets.topic.replication.factor", 1);
    cluster_set(&stage->cluster, "group.initial.rebalance.delay.ms", 0);
    cluster_set(&stage->cluster, "connections.max.idle.ms", IDLE_MS);
    stage->world = sim_world_new(1, &options);
    cluster_init(&stage->cluster, stage->world, &stage->history);
    stage->caller = new_caller(stage, 0);
    assert_true(cluster_start(&stage->cluster));
    (void)ask(stage, "CreateTopics 7",
              "{'topics': [{'name': 'a', 'numPartitions': 1, 'replicationFactor': 1}, "
              "{'name': 'b', 'numPartitions': 1, 'replicationFactor': 1}], 'timeoutMs': 5000}");
    (void)ask(stage, "FindCoordinator 3", "{'key': 'g'}");
    stage_pass(stage, 1000);
    return stage;
}

static void stage_free(struct stage *stage)
{
    client_free(&stage->caller->client);
    sim_world_free(stage->world);
    history_free(&stage->history);
    free(stage);
}

static void an_empty_fetch_ends_after_its_max_wait(void **state)
{
    struct stage *stage = *state;
    int64_t start_ms = now_ms(stage);
    (void)ask(stage, "Fetch 11",
              "{'maxWaitMs': 700, 'minBytes': 1, 'topics': ["
              "{'topic': 'a', 'partitions': [{'partitionMaxBytes': 1000}]}, "
              "{'topic': 'b', 'partitions': [{'partitionMaxBytes': 1000}]}]}");
    assert_took(stage, start_ms, 700);
}

static void an_idle_connection_is_closed_on_time(void **state)
{
    struct stage *stage = *state;
    (void)ask(stage, "ListGroups 4", "{}");
    int64_t start_ms = now_ms(stage);
    while (!step_may_disconnect(stage))
        assert_true(now_ms(stage) - start_ms < IDLE_MS + 2000);
    assert_true(now_ms(stage) - start_ms >= IDLE_MS - SLACK_MS);
}

static void a_client_is_held_for_its_throttle_time(void **state)
{
    struct stage *stage = *state;
    const char *field = "'throttleTimeMs':";
    (void)ask(stage, "AlterClientQuotas 0",
              "{'entries': [{'entity': [{'entityType': 'client-id', 'entityName': null}], "
              "'ops': [{'key': 'producer_byte_rate', 'value': 3}]}]}");
    stage_pass(stage, 100);
    int64_t start_ms = now_ms(stage);
    const char *response = ask(stage, "Produce 9",
                               "{'acks': 1, 'topicData': [{'name': 'missing', "
                               "'partitionData': [{'index': 0, 'records': null}]}]}");
    assert_took(stage, start_ms, SLACK_MS);
    int64_t throttle_ms = strtol(strstr(response, field) + strlen(field), NULL, 10);
    assert_in_range(throttle_ms, 1000, 20000);
    (void)ask(stage, "ListGroups 4", "{}");
    assert_took(stage, start_ms, throttle_ms);
}

/* One member with a session of 6 s. */
static void join_classic_group(struct stage *stage)
{
    const char *field = "'memberId':'";
    char sync[256];
    const char *id = strstr(ask(stage, "JoinGroup 3",
                                "{'groupId': 'g', 'sessionTimeoutMs': 6000, "
                                "'rebalanceTimeoutMs': 60000, 'protocolType': 'p', "
                                "'protocols': [{'name': 'range', 'metadata': ''}]}"),
                            field) +
                     strlen(field);
    (void)snprintf(sync, sizeof(sync), "{'groupId': 'g', 'generationId': 1, 'memberId': '%.*s'}",
                   (int)strcspn(id, "'"), id);
    assert_contains(ask(stage, "SyncGroup 3", sync), "'errorCode':0");
}

static void await_group_state(struct stage *stage, const char *name)
{
    for (uint32_t i = 0; strstr(ask(stage, "ListGroups 4", "{}"), name) == NULL; i++) {
        assert_true(i < 1000);
        stage_pass(stage, 10);
    }
}

static void a_silent_member_expires_after_its_session(void **state)
{
    struct stage *stage = *state;
    join_classic_group(stage);
    int64_t start_ms = now_ms(stage);
    await_group_state(stage, "Empty");
    assert_took(stage, start_ms, 6000);
}

static void a_restart_begins_a_full_session(void **state)
{
    struct stage *stage = *state;
    join_classic_group(stage);
    stage_pass(stage, 3000);
    cluster_crash(&stage->cluster, SIM_CRASH_KILL, 0);
    cluster_launch(&stage->cluster);
    while (stage->cluster.node->state != PROCESS_SERVING)
        (void)step_may_disconnect(stage);
    int64_t start_ms = now_ms(stage);
    await_group_state(stage, "Stable");
    await_group_state(stage, "Empty");
    assert_took(stage, start_ms, 6000);
}

/* The session of 45 s ends while the commit waits for the disk, on a connection that is new. */
static void a_heartbeat_behind_a_slow_commit_keeps_the_member(void **state)
{
    struct stage *stage = *state;
    const char *field = "'memberEpoch':";
    char json[256];
    const char *joined = ask(stage, "ConsumerGroupHeartbeat 1",
                             "{'groupId': 'g', 'memberId': 'm', 'rebalanceTimeoutMs': 60000, "
                             "'subscribedTopicNames': ['a'], 'topicPartitions': []}");
    long epoch = strtol(strstr(joined, field) + strlen(field), NULL, 10);
    stage_pass(stage, 43000);
    struct client_caller *first = stage->caller;
    stage->caller = new_caller(stage, 1);
    sim_node_slow_disk(stage->cluster.machine, 0, SIM_DISK_HANGS);
    (void)snprintf(json, sizeof(json),
                   "{'groupId': 'g', 'memberId': 'm', 'generationIdOrMemberEpoch': %ld, "
                   "'topics': [{'name': 'a', 'partitions': [{'committedOffset': 1}]}]}",
                   epoch);
    client_caller_ask(stage->caller, "OffsetCommit 9", json);
    stage_pass(stage, 500);
    (void)snprintf(json, sizeof(json), "{'groupId': 'g', 'memberId': 'm', 'memberEpoch': %ld}",
                   epoch);
    client_caller_ask(stage->caller, "ConsumerGroupHeartbeat 1", json);
    assert_false(stage_answered(stage, 3000000));
    sim_node_heal(stage->cluster.machine);
    stage_pass(stage, 500);
    assert_true(client_finished(&stage->caller->client));
    assert_contains(client_caller_answer(stage->caller), "'errorCode':0,");
    client_free(&first->client);
}

/* One batch removes both topics, and the nth allocation from then on fails. Returns whether the
 * first removal was undone for that. */
static bool delete_topics_without_memory(struct stage *stage, uint32_t nth)
{
    struct node *node = stage->cluster.node->peers[0];
    struct uuid id = image_topic(node->image, VIEW("a"))->id;
    int64_t end;
    bool removed = false;
    bool undone = false;
    client_caller_ask(stage->caller, "DeleteTopics 5",
                      "{'topicNames': ['a', 'b'], 'timeoutMs': 5000}");
    while (image_topic(controller_image(node, &end), VIEW("a")) != NULL)
        stage_act(stage, INT64_MAX);
    sim_node_fail_memory(stage->cluster.machine, nth, false);
    for (int64_t start_ms = now_ms(stage); now_ms(stage) < start_ms + 2000;) {
        (void)step_may_disconnect(stage);
        if (stage->cluster.node->state != PROCESS_SERVING) return false;
        const struct replica *replica = replica_find(node, id, 0);
        assert_true(replica == NULL || !removed);
        removed = replica == NULL;
        undone |= removed && node->image_undone;
    }
    assert_null(image_topic(node->image, VIEW("a")));
    return undone;
}

static void an_undone_deletion_creates_no_empty_replica(void **state)
{
    uint32_t undone = 0;
    for (uint32_t nth = 1; nth <= 40; nth++) {
        struct stage *stage = stage_new(1);
        undone += delete_topics_without_memory(stage, nth);
        stage_free(stage);
    }
    assert_true(undone > 0);
}

static int one_shard(void **state)
{
    *state = stage_new(1);
    return 0;
}

static int three_shards(void **state)
{
    *state = stage_new(3);
    return 0;
}

static int tear_down(void **state)
{
    stage_free(*state);
    return 0;
}

#define TESTS(name)                                                                                \
    cmocka_unit_test_setup_teardown(name, one_shard, tear_down),                                   \
        cmocka_unit_test_setup_teardown(name, three_shards, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TESTS(an_empty_fetch_ends_after_its_max_wait),
        TESTS(an_idle_connection_is_closed_on_time),
        TESTS(a_client_is_held_for_its_throttle_time),
        TESTS(a_silent_member_expires_after_its_session),
        TESTS(a_restart_begins_a_full_session),
        TESTS(a_heartbeat_behind_a_slow_commit_keeps_the_member),
        cmocka_unit_test(an_undone_deletion_creates_no_empty_replica),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
