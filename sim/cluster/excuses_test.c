/* excuses_test.c - exceptions apply only to the cases that they name. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "gen/end_txn_request.h"
#include "gen/produce_response.h"
#include "io/sim/sim_flaws.h"
#include "log/log_damage.h"
#include "log/partition/partition_dir.h"
#include "sim/clients/actor.h"
#include "sim/cluster/failover.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/operator/operator_tools.h"

#define LIMIT_US 30000000

#define run_until(world, condition)                                                                \
    do {                                                                                           \
        while (!(condition)) {                                                                     \
            assert_string_equal((world)->history.violation, "");                                   \
            if (sim_now_us((world)->sim) > LIMIT_US) fail_msg("never: %s", #condition);            \
            world_tick(world);                                                                     \
        }                                                                                          \
    } while (0)

static void assert_violation(const struct world *world, const char *words)
{
    if (strstr(world->history.violation, words) == NULL)
        fail_msg("expected \"%s\", but the violation is \"%s\"", words, world->history.violation);
}

/* Three brokers without faults, the first of which is the controller. The only client creates a
 * data topic with two partitions. */
static struct world *new_cluster(const char *feature)
{
    for (uint64_t seed = 1;; seed++) {
        assert_true(seed < 200);
        struct world *world = world_new(&(struct run_options){.seed = seed,
                                                              .world = RUN_CLUSTER,
                                                              .voters = 1,
                                                              .shards = 2,
                                                              .with = feature,
                                                              .no_clients = true});
        if (world->server_count == 3 && !world->network_stalls && !world->unsynced &&
            !world->features[FEATURE_TIERED_STORAGE]) {
            for (uint32_t i = 0; i < FEATURES; i++)
                world->features[i] = feature != NULL && strcmp(features_name(i), feature) == 0;
            world->history.topic_count = 1;
            world->history.topics[WORLD_DATA_TOPIC] =
                (struct history_topic){.name = HISTORY_TOPIC_PREFIX, .partitions = 2};
            actor_admin_add(world);
            return world;
        }
        world_free(world);
    }
}

/* ---- a blocked shard ------------------------------------------------------------------------- */

static bool has_partitions(struct world *world, bool required)
{
    assert_false(required);
    if (world->partition_count == 0) return false;
    history_topic(&world->history, WORLD_DATA_TOPIC, world->partitions[0].topic_id, 2);
    return true;
}

/* Once the blocked broker has left the ISR, the checker sees it as the only eligible replica of the
 * first partition. */
static void strand_first_partition(struct world *world, const struct sim_trace *event)
{
    struct world_partition *first = &world->partitions[0];
    if (world->partition_count == 0 || (first->isr & 1U << 1) != 0) return;
    world->network_stalls = true;
    first->leader = IMAGE_NO_LEADER;
    first->elr = 1U << 1;
}

/* There is no producer, so the first partition commits nothing even when the shard runs again. */
static struct world *block_shard(bool takes_writes)
{
    struct world *world = new_cluster("blocked-shard");
    run_until(world, world->partition_count > 0 && inspect_converged(world, false));
    if (!takes_writes) sim_shard_pause(world->client_io, 3600000);
    world->observe = strand_first_partition;
    failover_phases(world, has_partitions);
    return world;
}

static void a_stranded_partition_may_wait_for_a_blocked_shard(void **state)
{
    struct world *world = block_shard(true);
    assert_violation(world, "topic-0 commits nothing after a blocked shard runs again");
    assert_true(inspect_ledger(world, 1)->end > 0);
    assert_int_equal(world->history.excuses[EXCUSE_BLOCKED_SHARD_STALL], 1);
    world_free(world);
}

static void the_other_partitions_may_not_wait_for_it(void **state)
{
    struct world *world = block_shard(false);
    assert_violation(world, "topic-1 commits nothing while a shard is blocked");
    world_free(world);
}

/* ---- an unreadable range --------------------------------------------------------------------- */

/* The first broker lists an unreadable range, although the checker knows of no damage. */
static struct world *list_unreadable_range(uint32_t server_with_disk_error)
{
    struct world *world = new_cluster(NULL);
    actor_producer_add(world, ACTOR_ACKS_ALL);
    run_until(world, world->partition_count > 0 && world->partitions[0].ledger.end > 20);
    world->storm = false;
    run_until(world, inspect_converged(world, false));
    world_pass(world, 2000000);
    world->servers[server_with_disk_error].had_disk_error = true;
    world->counts[FAULT_DISK_ERROR]++;
    struct server *server = &world->servers[0];
    struct replica *replica = operator_replica(server, world->partitions[0].topic_id, 0);
    struct disk_path path = log_path(replica->log, "00000000000000000000.log");
    assert_true(sim_flaws_add(server->base.machine, path.text, sim_flaw_of_sector(0, 1)));
    log_scrub(replica->log);
    io_wake(replica->node->io);
    run_until(world, log_damaged_range(replica->log, 0) != NULL);
    assert_true(log_damaged_range(replica->log, 0)->unreadable);
    return world;
}

static void a_disk_error_explains_an_unreadable_range(void **state)
{
    struct world *world = list_unreadable_range(0);
    assert_string_equal(world->history.violation, "");
    assert_true(world->history.excuses[EXCUSE_DISK_ERROR_CORRUPT_RANGE] > 0);
    world_free(world);
}

static void a_disk_error_of_another_broker_does_not(void **state)
{
    struct world *world = list_unreadable_range(1);
    assert_violation(world, "nothing was damaged, but node1 lists offsets 0 to");
    world_free(world);
}

/* ---- a late EndTxn --------------------------------------------------------------------------- */

/* Run one event-loop iteration at a time, until the client has this request in flight. */
static void await_request(struct actor *actor, int16_t api)
{
    struct world *world = actor->world;
    while (actor->in_flight == 0 || actor->links[actor->node_id - 1].wire.waits[0].api != api) {
        struct io *io = NULL;
        enum sim_next next = sim_step(world->sim, LIMIT_US, &io);
        assert_int_equal(next, SIM_TURN);
        assert_true(world_turn(world, next, io));
        assert_string_equal(world->history.violation, "");
    }
}

/* The transactional producer of the keyed topic. It has repeated an EndTxn that got no response,
 * and has added a partition to its next transaction. */
static struct actor *producer_after_lost_end(void)
{
    struct world *world = new_cluster("keyed-transactions");
    world->features[FEATURE_KEYED_TOPIC] = true;
    keyed_plan(world);
    struct actor *producer = world->actors[world->actor_count - 2];
    actor_storage_add(world);
    run_until(world, world->counts[COUNT_KEYED_TRANSACTIONS] > 0);
    await_request(producer, API_END_TXN);
    actor_disconnect(producer);
    uint64_t ended = world->counts[COUNT_KEYED_TRANSACTIONS];
    run_until(world, world->counts[COUNT_KEYED_TRANSACTIONS] > ended);
    producer->next_ms = INT64_MAX;
    world_pass(world, 300000);
    producer->next_ms = 0;
    io_wake(world->client_io);
    await_request(producer, API_ADD_PARTITIONS_TO_TXN);
    producer->next_ms = INT64_MAX;
    run_until(world, producer->in_flight == 0);
    return producer;
}

static void finish_on_response(struct actor *actor, int16_t api, const void *response)
{
    actor->next_ms = 0;
}

static void a_late_end_explains_an_abortable_error(void **state)
{
    static const struct actor_kind kind = {
        .name = "late", .size_bytes = sizeof(struct actor), .response = finish_on_response};
    struct actor *producer = producer_after_lost_end();
    struct world *world = producer->world;
    const struct contents *contents = &keyed_partition(world, 0)->contents;
    if (contents->transaction_count == 0) contents = &keyed_partition(world, 1)->contents;
    struct actor *late = actor_new(world, &kind);
    late->finished = true;
    actor_send(late, producer->coordinators[ACTOR_TRANSACTION], API_END_TXN, 3,
               &(struct end_txn_request){.transactional_id = view_of_string(producer->name),
                                         .producer_id = contents->transactions[0].producer_id});
    io_wake(world->client_io);
    world_pass(world, 400000);
    producer->next_ms = 0;
    io_wake(world->client_io);
    run_until(world, producer->last_error == KAFKA_TRANSACTION_ABORTABLE);
    assert_string_equal(world->history.violation, "");
    assert_int_equal(world->history.excuses[EXCUSE_LATE_END_TXN], 1);
    world_free(world);
}

static void a_lost_end_that_ended_no_other_transaction_does_not(void **state)
{
    struct actor *producer = producer_after_lost_end();
    struct world *world = producer->world;
    struct produce_response_partition_produce_response result = {.error_code =
                                                                     KAFKA_TRANSACTION_ABORTABLE};
    struct produce_response_topic_produce_response topic = {.partition_responses.items = &result,
                                                            .partition_responses.count = 1};
    producer->kind->response(
        producer, API_PRODUCE,
        &(struct produce_response){.responses.items = &topic, .responses.count = 1});
    assert_violation(world, "TRANSACTION_ABORTABLE");
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stranded_partition_may_wait_for_a_blocked_shard),
        cmocka_unit_test(the_other_partitions_may_not_wait_for_it),
        cmocka_unit_test(a_disk_error_explains_an_unreadable_range),
        cmocka_unit_test(a_disk_error_of_another_broker_does_not),
        cmocka_unit_test(a_late_end_explains_an_abortable_error),
        cmocka_unit_test(a_lost_end_that_ended_no_other_transaction_does_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
