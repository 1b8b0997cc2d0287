/* coordinator_runtime_test.c - the coordinator runtime runs a second state machine, a record
 * counter on the topic "counter", beside the group coordinator of a simulated node. */
#include <errno.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/controller/controller.h"
#include "broker/coordinator/coordinator_inside.h"
#include "broker/group/group_coordinator.h"
#include "broker/metadata/metadata.h"
#include "broker/transaction/transaction_inside.h"
#include "gen/group_metadata_key.h"
#include "gen/partition_change_record.h"
#include "sim/scenarios/stage.h"

/* ---- the state machine ----------------------------------------------------------------------- */

struct counter {
    struct mem *mem;
    uint32_t count;
    int64_t deadline_ms; /* It then counts one by itself. */
};

/* What the tests inject and observe. */
static struct {
    int load_result, apply_result;
    uint32_t machines, records_loaded;
} probe;

static void add_record(struct step *step)
{
    struct step_part part = {.bytes = VIEW("1")};
    assert_true(step_add_keyed(step, part, part));
}

static void *counter_create(struct node *node, struct coordinator_part *part)
{
    struct counter *counter = mem_get(node->mem, sizeof(*counter));
    (void)part;
    if (counter == NULL) return NULL;
    *counter = (struct counter){.mem = node->mem, .deadline_ms = INT64_MAX};
    probe.machines++;
    return counter;
}

static int counter_load(void *machine,
                        struct arena *scratch,
                        const struct coordinator_record *record)
{
    struct counter *counter = machine;
    (void)scratch;
    assert_int_equal(record->offset, counter->count++);
    probe.records_loaded++;
    return probe.load_result;
}

static int counter_marker(void *machine, int64_t producer_id, bool committed)
{
    (void)machine;
    (void)producer_id;
    (void)committed;
    return 0;
}

static int counter_apply(void *machine, const struct step *step, int64_t offset)
{
    struct counter *counter = machine;
    assert_int_equal(offset, counter->count);
    if (probe.apply_result == 0) counter->count += step->record_count;
    return probe.apply_result;
}

static int64_t counter_deadline_ms(void *machine)
{
    return ((struct counter *)machine)->deadline_ms;
}

static bool counter_tick(void *machine, struct step *step)
{
    struct counter *counter = machine;
    if (step->horizon_ms < counter->deadline_ms) return false;
    counter->deadline_ms = INT64_MAX;
    add_record(step);
    return true;
}

static bool counter_unload(void *machine)
{
    struct counter *counter = machine;
    mem_put(counter->mem, counter, sizeof(*counter));
    probe.machines--;
    return true;
}

static const struct coordinator_type counter_type = {
    .topic.name = "counter",
    .topic.partitions_setting = "transaction.state.log.num.partitions",
    .topic.replication_factor_setting = "default.replication.factor",
    .topic.segment_bytes_setting = "log.segment.bytes",
    .commit_timeout_setting = "request.timeout.ms",
    .load_buffer_setting = "transaction.state.log.load.buffer.size",
    .logger = SAY_IN_GROUP,
    .create = counter_create,
    .load = counter_load,
    .marker = counter_marker,
    .apply = counter_apply,
    .deadline_ms = counter_deadline_ms,
    .tick = counter_tick,
    .unload = counter_unload,
};

/* ---- the fixture ----------------------------------------------------------------------------- */

static void call(struct stage *stage, const char *api, const char *json)
{
    client_caller_ask(stage->caller, api, json);
    assert_true(stage_answered(stage, 10000000));
    stage_pass(stage, 1000);
}

static void auto_create(struct stage *stage)
{
    metadata_auto_create(stage->cluster.node->peers[0], VIEW("counter"), NULL);
    io_wake(stage->cluster.io);
    stage_pass(stage, 1000);
}

static int setup(void **state)
{
    struct stage *stage = *state = calloc(1, sizeof(*stage));
    struct sim_options options = {.forbid_blocking = true};
    memset(&probe, 0, sizeof(probe));
    cluster_options(&stage->cluster, &options);
    stage->cluster.shape.shards = 1;
    cluster_set(&stage->cluster, "offsets.topic.num.partitions", 2);
    cluster_set(&stage->cluster, "transaction.state.log.num.partitions", 3);
    stage->world = sim_world_new(7, &options);
    cluster_init(&stage->cluster, stage->world, &stage->history);
    struct client_seat seat = {.world = stage->world,
                               .history = &stage->history,
                               .seed = 7,
                               .host = sim_node_host(stage->cluster.machine)};
    stage->caller = client_caller_new(&seat);
    assert_true(cluster_start(&stage->cluster));
    assert_int_equal(coordinator_open(stage->cluster.node->peers[0], &counter_type), 0);
    call(stage, "FindCoordinator 3", "{'key': 'g'}");
    auto_create(stage);
    assert_int_equal(probe.machines, 3);
    return 0;
}

static int teardown(void **state)
{
    struct stage *stage = *state;
    assert_true(cluster_stop(&stage->cluster));
    assert_false(history_violated(&stage->history));
    assert_int_equal(probe.machines, 0);
    client_free(&stage->caller->client);
    sim_world_free(stage->world);
    history_free(&stage->history);
    free(stage);
    return 0;
}

/* The key is in partition 2 of 3. */
static enum kafka_error find(struct stage *stage, struct coordinator_part **part)
{
    return coordinator_find(coordinator_of(stage->cluster.node->peers[0], &counter_type),
                            VIEW("g1"), part);
}

static struct coordinator_part *active(struct stage *stage)
{
    struct coordinator_part *part;
    assert_int_equal(find(stage, &part), KAFKA_NONE);
    return part;
}

static struct counter *counter_of(struct stage *stage)
{
    return coordinator_machine(active(stage));
}

static enum kafka_error add(struct stage *stage, uint32_t count)
{
    struct step step;
    coordinator_step(active(stage), &step, NULL);
    while (count-- > 0)
        add_record(&step);
    io_wake(stage->cluster.io);
    return coordinator_commit(active(stage), &step);
}

/* The last record reaches the log but not the machine, which forces a reload. */
static void add_and_reload(struct stage *stage, uint32_t count)
{
    assert_int_equal(add(stage, count - 1), KAFKA_NONE);
    stage_pass(stage, 100);
    probe.apply_result = -ENOMEM;
    assert_int_equal(add(stage, 1), KAFKA_NOT_COORDINATOR);
    probe.apply_result = 0;
}

static void run_until_loading(struct stage *stage)
{
    int64_t until_us = sim_now_us(stage->world) + 1000000;
    while (probe.records_loaded == 0 && sim_now_us(stage->world) < until_us)
        stage_act(stage, until_us);
    assert_true(probe.records_loaded > 0);
}

struct response {
    struct coordinator_hold hold;
    uint32_t sent;
    enum kafka_error error;
};

static void respond(struct coordinator_hold *hold, enum kafka_error error)
{
    struct response *response = container_of(hold, struct response, hold);
    response->sent++;
    response->error = error;
}

/* ---- the tests ------------------------------------------------------------------------------- */

static void commits_and_ticks(void **state)
{
    struct stage *stage = *state;
    struct response response = {.hold.done = respond};
    counter_of(stage)->deadline_ms = io_now_us(stage->cluster.io) / 1000 + 2000;
    assert_int_equal(add(stage, 5), KAFKA_NONE);
    coordinator_hold(active(stage), &response.hold);
    assert_int_equal(response.sent, 0);
    stage_pass(stage, 1900);
    assert_int_equal(response.sent, 1);
    assert_int_equal(response.error, KAFKA_NONE);
    assert_int_equal(counter_of(stage)->count, 5);
    stage_pass(stage, 200);
    assert_int_equal(counter_of(stage)->count, 6);
    call(stage, "Heartbeat 0", "{'groupId': 'g', 'memberId': 'm'}");
    assert_string_equal(client_caller_answer(stage->caller), "{'errorCode':25}");
}

static void unencodable_record_fails_its_step(void **state)
{
    static const uint8_t name[INT16_MAX + 1];
    struct stage *stage = *state;
    struct group_metadata_key key = {.group = view_of(name, sizeof(name))};
    struct step_part part = {&wire_group_metadata_key, &key,
                             .version = wire_group_metadata_key.version_max};
    struct step step;
    coordinator_step(active(stage), &step, NULL);
    add_record(&step);
    assert_true(step_add_keyed(&step, part, (struct step_part){.bytes = VIEW_NULL}));
    assert_int_equal(coordinator_commit(active(stage), &step), KAFKA_UNKNOWN_SERVER_ERROR);
    assert_int_equal(counter_of(stage)->count, 0);
    add_and_reload(stage, 3);
    stage_pass(stage, 2000);
    assert_int_equal(counter_of(stage)->count, 3);
}

static void loads_a_large_batch_in_slices(void **state)
{
    struct stage *stage = *state;
    struct coordinator_part *part;
    add_and_reload(stage, STEP_RECORDS_MAX);
    run_until_loading(stage);
    assert_true(probe.records_loaded <= SLICE_UNITS);
    assert_int_equal(find(stage, &part), KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    stage_pass(stage, 1000);
    assert_int_equal(counter_of(stage)->count, STEP_RECORDS_MAX);
}

static void stops_while_loading(void **state)
{
    add_and_reload(*state, STEP_RECORDS_MAX);
    run_until_loading(*state);
}

static void recovers_from_shortages(void **state)
{
    static const int errors[] = {-EMFILE, -ENOMEM, -ENOSPC};
    struct stage *stage = *state;
    struct coordinator_part *part;
    for (uint32_t i = 0; i < ARRAY_SIZE(errors); i++) {
        add_and_reload(stage, 10);
        sim_node_fault(
            stage->cluster.machine,
            &(struct sim_fault){.calls = SIM_CALL_READ, .for_good = true, .error = errors[i]});
        stage_pass(stage, 3000);
        assert_int_equal(find(stage, &part), KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
        sim_node_heal(stage->cluster.machine);
        probe.load_result = -ENOMEM;
        stage_pass(stage, 3000);
        probe.load_result = 0;
        stage_pass(stage, 3000);
        assert_int_equal(counter_of(stage)->count, 10 * (i + 1));
    }
}

static void corrupt_partition_stays_unloaded_until_recreated(void **state)
{
    struct stage *stage = *state;
    struct coordinator_part *part;
    probe.load_result = -EBADMSG;
    add_and_reload(stage, 10);
    stage_pass(stage, 5000);
    assert_int_equal(probe.records_loaded, 1);
    assert_int_equal(find(stage, &part), KAFKA_NOT_COORDINATOR);
    call(stage, "DeleteTopics 4", "{'topicNames': ['counter'], 'timeoutMs': 5000}");
    auto_create(stage);
    assert_int_equal(counter_of(stage)->count, 0);
}

static void topic_is_recreated_smaller_during_a_read(void **state)
{
    struct stage *stage = *state;
    add_and_reload(stage, 10);
    sim_node_fault(stage->cluster.machine, &(struct sim_fault){.kind = SIM_FAULT_STALL,
                                                               .calls = SIM_CALL_READ,
                                                               .for_good = true,
                                                               .stall_ms = 4000});
    stage_pass(stage, 500);
    assert_false(coordinator_idle(stage->cluster.node->peers[0]));
    sim_node_heal(stage->cluster.machine);
    call(stage, "DeleteTopics 4", "{'topicNames': ['counter'], 'timeoutMs': 5000}");
    assert_int_equal(probe.machines, 0);
    call(
        stage, "CreateTopics 4",
        "{'topics': [{'name': 'counter', 'numPartitions': 1, 'replicationFactor': 1}], 'timeoutMs': 5000}");
    stage_pass(stage, 4000);
    assert_int_equal(add(stage, 1), KAFKA_NONE);
    assert_int_equal(counter_of(stage)->count, 1);
}

static void refuses_appends_below_minimum_isr(void **state)
{
    struct stage *stage = *state;
    struct node *node = stage->cluster.node->peers[0];
    int32_t replicas[] = {node->options.node_id, node->options.node_id + 1};
    struct uuid directories[2] = {0};
    struct partition_change_record change;
    struct step_record record = {
        .value = {.message = &wire_partition_change_record, .value = &change, .version = 2}
    };
    call(
        stage, "IncrementalAlterConfigs 1",
        "{'resources': [{'resourceType': 2, 'resourceName': 'counter', 'configs': [{'name': 'min.insync.replicas', 'value': '2'}]}]}");
    assert_int_equal(add(stage, 1), KAFKA_NONE); /* Capped by the replication factor. */
    wire_defaults(&wire_partition_change_record, &change);
    change.topic_id = image_topic(node->image, VIEW("counter"))->id;
    change.partition_id = 2;
    change.replicas.items = replicas;
    change.directories.items = directories;
    change.replicas.count = change.directories.count = 2;
    assert_int_equal(image_apply(node->image, &record, node->image_offset, node->image_offset),
                     IMAGE_OK);
    assert_int_equal(add(stage, 1), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(counter_of(stage)->count, 1);
    image_undo(node->image, node->image_offset);
}

static void expect_list(struct stage *stage, const char *api, enum kafka_error error)
{
    static const char field[] = "'errorCode':";
    io_wake(stage->cluster.io);
    call(stage, api, "{}");
    const char *found = strstr(client_caller_answer(stage->caller), field);
    assert_non_null(found);
    assert_int_equal(strtol(found + strlen(field), NULL, 10), error);
}

static void list_while_unloaded(struct stage *stage, const char *api, struct coordinator_part *part)
{
    const int64_t backoff_ms = 20000; /* Longer than a call. */
    expect_list(stage, api, KAFKA_NONE);
    coordinator_part_reload(part);
    shard_timer_set(part->node->shard, &part->retry_timer, io_now_ms(part->node->io) + backoff_ms);
    expect_list(stage, api, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    stage_pass(stage, backoff_ms);
    expect_list(stage, api, KAFKA_NONE);
    coordinator_part_fail(part, "a record is corrupt");
    expect_list(stage, api, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

static void list_groups_fails_on_an_unloaded_leader(void **state)
{
    struct stage *stage = *state;
    struct coordinator *groups = group_coordinator(stage->cluster.node->peers[0]);
    list_while_unloaded(stage, "ListGroups 4", coordinator_at(groups, 1));
}

static void list_transactions_fails_on_an_unloaded_leader(void **state)
{
    struct stage *stage = *state;
    struct coordinator *transactions = transaction_coordinator(stage->cluster.node->peers[0]);
    call(stage, "FindCoordinator 3", "{'key': 't', 'keyType': 1}");
    list_while_unloaded(stage, "ListTransactions 0", coordinator_at(transactions, 1));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(commits_and_ticks),
        TEST(unencodable_record_fails_its_step),
        TEST(loads_a_large_batch_in_slices),
        TEST(stops_while_loading),
        TEST(recovers_from_shortages),
        TEST(corrupt_partition_stays_unloaded_until_recreated),
        TEST(topic_is_recreated_smaller_during_a_read),
        TEST(refuses_appends_below_minimum_isr),
        TEST(list_groups_fails_on_an_unloaded_leader),
        TEST(list_transactions_fails_on_an_unloaded_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
