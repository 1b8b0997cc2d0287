/* single_node_test.c - failures that seeds of the single-node world have found, as scripts. */
#include "broker/replica/replica.h"
#include "sim/clients/actor.h"
#include "sim/cluster/servers.h"
#include "sim/scenarios/stage.h"

static uint32_t failing_allocation; /* Counted from the next opening of a log; 0: none. */
static uint32_t pause_ms;           /* Of the node, at that opening; 0: none. */
static bool log_opens;

static void observe(struct world *world, const struct sim_trace *event)
{
    if (strstr(event->name, "/topic-") == NULL ||
        strstr(event->name, "leader-epoch-checkpoint") == NULL)
        return;
    log_opens = true;
    if (failing_allocation != 0)
        sim_node_fail_memory(world->servers[0].base.machine, failing_allocation, false);
    if (pause_ms != 0) sim_node_pause(world->servers[0].base.machine, pause_ms);
    failing_allocation = pause_ms = 0;
}

static void run_for(struct world *world, int64_t duration_ms)
{
    world_pass(world, duration_ms * 1000);
    assert_string_equal(world->history.violation, "");
}

static bool is_serving(struct world *world, bool required)
{
    const struct process *process = world->servers[0].base.node;
    assert_false(required);
    return process != NULL && process->state == PROCESS_SERVING;
}

/* A node that is serving, without clients. Its data topic will have two partitions. */
static struct world *single_node(uint64_t seed, uint32_t shards, uint32_t disk_stall_per_million)
{
    struct world *world =
        world_new(&(struct run_options){.seed = seed,
                                        .world = RUN_SINGLE,
                                        .shards = shards,
                                        .without = "log-dirs,delete-records",
                                        .no_clients = true,
                                        .disk_stall_per_million = disk_stall_per_million});
    world->observe = observe;
    world->history.topic_count = 1;
    world->history.topics[WORLD_DATA_TOPIC] =
        (struct history_topic){.name = HISTORY_TOPIC_PREFIX, .partitions = 2};
    world_await(world, "startup", is_serving);
    return world;
}

static void add_busy_producer(struct world *world, enum actor_producer type)
{
    actor_admin_add(world);
    actor_producer_add(world, type);
    world->busy = true;
    while (world->counts[COUNT_ACKNOWLEDGED] < 50)
        run_for(world, 100);
}

static bool has_opened_a_log(struct world *world, bool required)
{
    assert_false(required);
    return log_opens;
}

/* After a crash, the recovery would open the logs before any request waits for them. */
static void restart_until_a_log_opens(struct world *world, uint32_t allocation, uint32_t pause)
{
    world_restart(world);
    log_opens = false;
    failing_allocation = allocation;
    pause_ms = pause;
    servers_start(world, &world->servers[0]);
    world_await(world, "a log opens", has_opened_a_log);
    run_for(world, 100);
}

/* Checkers excuse errors, and the node may exit, until the repair. */
static void impair(struct world *world, int64_t duration_ms)
{
    world->servers[0].impaired = true;
    world->servers[0].repair_us = sim_now_us(world->sim) + duration_ms * 1000;
    world->history.troubles++;
}

/* Any one allocation fails while a topic is created. Clients see the topic with all its partitions
 * or not at all: a batch of metadata is never applied in part. */
static void a_topic_is_created_without_memory(void **state)
{
    uint32_t created = 0;
    uint32_t noticed = 0;
    for (uint32_t nth = 1; nth <= 150; nth++) {
        struct world *world = single_node(nth, 1, 0);
        actor_admin_add(world);
        actor_catalog_add(world, 0);
        struct actor *admin = world->actors[0];
        admin->next_ms = 0;
        impair(world, 500);
        sim_node_fail_memory(world->servers[0].base.machine, nth, nth % 3 == 0);
        run_for(world, 2000);
        created += world->history.topics[WORLD_DATA_TOPIC].known;
        noticed += admin->last_error != KAFKA_NONE || admin->unanswered > 0;
        world_free(world);
    }
    assert_true(created >= 20);
    assert_true(noticed >= 5);
}

/* An allocation fails while Produce requests wait for their log to open. Each gets one response:
 * none is completed from inside its own append. */
static void a_log_opens_without_memory(void **state)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct world *world = single_node(seed, 1, 0);
        add_busy_producer(world, ACTOR_IDEMPOTENT);
        for (uint32_t round = 0; round < 20; round++) {
            for (int i = 0; i < 2; i++) /* Responses are lost, so that batches are sent again. */
                (void)sim_node_reset_stream(world->servers[0].base.machine);
            impair(world, 10000);
            restart_until_a_log_opens(world, 16 + round % 10, 0);
            sim_node_heal(world->servers[0].base.machine);
        }
        world_free(world);
    }
}

/* The node pauses while a log opens for an idempotent producer's batches, and more of them arrive.
 * Those that waited are appended first; otherwise a later one is rejected as out of order. */
static void batches_keep_their_order_while_a_log_opens(void **state)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct world *world = single_node(seed, 1, 0);
        add_busy_producer(world, ACTOR_IDEMPOTENT);
        for (uint32_t round = 1; round <= 20; round++)
            restart_until_a_log_opens(world, 0, round);
        world_free(world);
    }
}

static bool has_finished(struct world *world, bool required)
{
    assert_false(required);
    return world->actors[0]->finished;
}

/* A start replays the metadata of earlier topics of one name, while the directory is the last
 * one's.
 */
static void a_recreated_topic_survives_a_crash(void **state)
{
    for (uint32_t seed = 1; seed <= 12; seed++) {
        struct world *world = single_node(seed, seed % 2 == 0 ? 3 : 1, 0);
        actor_recreator_add(world);
        while (world->counts[COUNT_TOPICS_RECREATED] < 3)
            run_for(world, 1000);
        world->storm = false;
        world_await(world, "drain", has_finished);
        servers_crash(world, &world->servers[0], SIM_CRASH_KILL);
        actor_audit_all(world);
        world_await(world, "audit", has_finished);
        assert_string_equal(world->history.violation, "");
        world_free(world);
    }
}

/* Some disk calls take up to two seconds while a client looks up offsets by time. A shutdown waits
 * for them. */
static void a_shutdown_waits_for_lookups_by_time(void **state)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world *world = single_node(seed, 1, 100000);
        actor_admin_add(world);
        actor_producer_add(world, ACTOR_ACKS_ALL);
        actor_lister_add(world);
        for (int i = 0; i < 6; i++) {
            world_await(world, "startup", is_serving);
            run_for(world, 1000);
            world_restart(world);
        }
        assert_string_equal(world->history.violation, "");
        world_free(world);
    }
}

/* A Fetch that has waited too long for the disk returns no records and no error. The consumer keeps
 * its position, and reads the records later. */
static void an_empty_fetch_skips_no_records(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct world *world = single_node(seed, 1, 0);
        struct sim_node *machine = world->servers[0].base.machine;
        world->features[FEATURE_KEYED_TOPIC] = world->features[FEATURE_COMPACTION] = true;
        world->features[FEATURE_IDLE_PARTITIONS] = false;
        actor_admin_add(world);
        keyed_plan(world);
        actor_storage_add(world);
        for (uint32_t round = 0; round < 5; round++) {
            uint64_t read = world->counts[COUNT_KEYED_READ];
            run_for(world, 3000);
            assert_true(world->counts[COUNT_KEYED_READ] > read);
            impair(world, 3 * REPLICA_WAIT_MS);
            sim_node_slow_disk(machine, 0, SIM_DISK_HANGS);
            run_for(world, 2 * REPLICA_WAIT_MS);
            sim_node_heal(machine);
        }
        world_free(world);
    }
}

static void a_shutdown_without_an_end_is_a_violation(void **state)
{
    struct world *world = single_node(7, 1, 0);
    add_busy_producer(world, ACTOR_ACKS_ALL);
    sim_node_fault(
        world->servers[0].base.machine,
        &(struct sim_fault){.kind = SIM_FAULT_STALL, .for_good = true, .stall_ms = 600000});
    run_for(world, 100);
    world_restart(world);
    assert_string_equal(world->history.violation, "I23: node1 does not stop");
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_topic_is_created_without_memory),
        cmocka_unit_test(a_log_opens_without_memory),
        cmocka_unit_test(batches_keep_their_order_while_a_log_opens),
        cmocka_unit_test(a_recreated_topic_survives_a_crash),
        cmocka_unit_test(a_shutdown_waits_for_lookups_by_time),
        cmocka_unit_test(an_empty_fetch_skips_no_records),
        cmocka_unit_test(a_shutdown_without_an_end_is_a_violation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
