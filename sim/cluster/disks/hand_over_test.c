/* hand_over_test.c - a leader that cannot heal its log has handed its leadership over before. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "io/sim/sim_flaws.h"
#include "log/log_damage.h"
#include "log/partition/partition_dir.h"
#include "sim/clients/actor.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/servers.h"

#define LIMIT_US 10000000

#define run_until(world, condition)                                                                \
    do {                                                                                           \
        int64_t deadline_us = sim_now_us((world)->sim) + LIMIT_US;                                 \
        while (!(condition)) {                                                                     \
            if (sim_now_us((world)->sim) > deadline_us) fail_msg("never: %s", #condition);         \
            world_tick(world);                                                                     \
            assert_string_equal((world)->history.violation, "");                                   \
        }                                                                                          \
    } while (0)

/* The first data partition, which has three replicas and some records. */
struct script {
    struct world *world;
    struct world_partition *partition;
    struct server *leader;
    struct replica *replica; /* The leader's. */
};

/* False: the seed has another shape. */
static bool try_seed(struct script *script, uint64_t seed)
{
    struct world *world = script->world = world_new(&(struct run_options){
        .seed = seed,
        .world = RUN_CLUSTER,
        .voters = 1,
        .shards = 1,
        .with = "bit-rot",
        .without = "rot-segments,rot-indexes,rot-partition-files,rot-checkpoints,rot-journal,"
                   "rot-meta-properties,rot-metadata-log,tiered-storage,reassignments,"
                   "delete-records,refetches,reload-checks"});
    if (world->replication_factor != 3 || world->first_broker == 0) return false;
    world->next_fault_us = world->absence_us = INT64_MAX;
    run_until(world, sim_now_us(world->sim) > 1500000);
    world->storm = false;
    for (uint32_t i = 0; i < world->actor_count; i++)
        run_until(world, world->actors[i]->finished);
    run_until(world, inspect_converged(world, false));
    script->partition = container_of(inspect_ledger(world, 0), struct world_partition, ledger);
    const struct image *image = world->servers[0].base.node->peers[0]->image;
    const struct image_topic *topic = image_topic_by_id(image, script->partition->topic_id);
    script->leader = &world->servers[image_partition(topic, 0)->leader - 1];
    script->replica = replica_find(script->leader->base.node->peers[0], topic->id, 0);
    return log_end_assigned(script->replica->log) > 0 && replica_min_insync(script->replica) < 3;
}

/* The leader's first batch is corrupt for good. Its pause between two hand-overs has `pause_ms`
 * left. */
static struct script damaged_leader(int64_t pause_ms)
{
    struct script script;
    for (uint64_t seed = 1; !try_seed(&script, seed); seed++) {
        assert_true(seed < 200);
        world_free(script.world);
    }
    struct sim_node *machine = script.leader->base.machine;
    struct replica *replica = script.replica;
    struct disk_path copy = log_path(replica->log, "00000000000000000000.log.tmp");
    sim_node_fault(machine, &(struct sim_fault){.kind = SIM_FAULT_ERROR,
                                                .calls = SIM_CALL_WRITE,
                                                .under = copy.text,
                                                .for_good = true,
                                                .error = -ENOMEM});
    assert_true(sim_flaws_add(machine, log_path(replica->log, "00000000000000000000.log").text,
                              sim_flaw_of_bit(BATCH_AT_CRC, 0)));
    log_scrub(replica->log);
    io_wake(replica->node->io);
    run_until(script.world, replica->damage.healing != NULL);
    replica->damage.healing->hand_over_ms = io_now_ms(replica->node->io) + pause_ms;
    return script;
}

static void a_follower_that_needs_the_range_does_not_wait_for_the_pause(void **state)
{
    struct script script = damaged_leader(3600000);
    struct world *world = script.world;
    struct server *follower = world->servers;
    while (follower == script.leader || (script.partition->isr & 1U << follower->id) == 0)
        follower++;
    struct replica *copy =
        replica_find(follower->base.node->peers[0], script.partition->topic_id, 0);
    assert_int_equal(repair_refetch(copy, CAUSE_OPERATOR), KAFKA_NONE);
    run_until(world, follower->base.node->peers[0]->replicas->repair_count > 0);
    run_until(world, (script.partition->isr & 1U << follower->id) != 0);
    world_free(world);
}

/* By then, the rounds of healing are seconds apart. */
static void the_leader_hands_over_when_the_pause_ends(void **state)
{
    struct script script = damaged_leader(7000);
    int64_t due_ms = script.replica->damage.healing->hand_over_ms;
    run_until(script.world, !replica_leads(script.replica));
    assert_in_range(io_now_ms(script.replica->node->io), due_ms, due_ms + 500);
    world_free(script.world);
}

/* Crash the follower at this position of the assignment, and wait until it has left the ISR. */
static struct server *remove_follower(const struct script *script, uint32_t position)
{
    int32_t id = image_list(replica_metadata(script->replica), IMAGE_REPLICAS).items[position];
    struct server *server = &script->world->servers[id - 1];
    assert_ptr_not_equal(server, script->leader);
    servers_crash(script->world, server, SIM_CRASH_KILL);
    server->start_us = INT64_MAX;
    run_until(script->world, (script->partition->isr & 1U << id) == 0);
    return server;
}

/* Each hand-over shrinks the ISR for a moment, so the follower's turn might never come. */
static void a_follower_that_cannot_continue_its_log_does_not_wait_for_its_turn(void **state)
{
    struct script script;
    for (uint64_t seed = 1; !try_seed(&script, seed) || replica_min_insync(script.replica) != 2;
         seed++) {
        assert_true(seed < 200);
        world_free(script.world);
    }
    struct server *follower = remove_follower(&script, 2);
    (void)remove_follower(&script, 1);
    sim_link(follower->base.machine, script.leader->base.machine, false);
    servers_start(script.world, follower);
    run_until(script.world, follower->base.node->state == PROCESS_SERVING);
    struct replica *copy =
        replica_find(follower->base.node->peers[0], script.partition->topic_id, 0);
    run_until(script.world, log_open(copy->log) == LOG_OK);
    assert_true(sim_flaws_add(follower->base.machine,
                              log_path(copy->log, "00000000000000000000.log").text,
                              sim_flaw_of_bit(BATCH_AT_CRC, 0)));
    log_suspect(copy->log, 0);
    io_wake(copy->node->io);
    run_until(script.world, log_damaged_range(copy->log, 0) != NULL);

    replacement_request(copy, CAUSE_HEALING);
    run_until(script.world, copy->replacement.wait == AWAITS_ISR);
    replacement_request(copy, CAUSE_OUTDATED);
    run_until(script.world, copy->replacement.wait != AWAITS_ISR);
    assert_true(replacement_has_begun(copy));
    world_free(script.world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_that_needs_the_range_does_not_wait_for_the_pause),
        cmocka_unit_test(the_leader_hands_over_when_the_pause_ends),
        cmocka_unit_test(a_follower_that_cannot_continue_its_log_does_not_wait_for_its_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
