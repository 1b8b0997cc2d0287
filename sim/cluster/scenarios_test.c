/* scenarios_test.c - failures that seeds of the cluster world have found, as scripts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "broker/broker.h"
#include "sim/clients/actor.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/servers.h"

static void run_for(struct world *world, int64_t duration_ms)
{
    int64_t end_us = sim_now_us(world->sim) + duration_ms * 1000;
    while (sim_now_us(world->sim) < end_us) {
        world_tick(world);
        assert_string_equal(world->history.violation, "");
    }
}

static void converge(struct world *world)
{
    world_await(world, "convergence", inspect_converged);
    assert_string_equal(world->history.violation, "");
}

/* Brokers with some records under one controller; the clients have finished. */
static struct world *quiet_cluster(uint32_t shards)
{
    struct world *world =
        world_new(&(struct run_options){.seed = 1, .voters = 1, .shards = shards});
    run_for(world, 1000);
    world->storm = false;
    for (uint32_t i = 0; i < world->actor_count; i++)
        while (!world->actors[i]->finished)
            run_for(world, 100);
    converge(world);
    return world;
}

static void a_shard_retries_metadata_during_the_startup(void **state)
{
    struct world *world = quiet_cluster(2);
    struct server *broker = &world->servers[world->server_count - 1];
    servers_crash(world, broker, SIM_CRASH_KILL);
    servers_start(world, broker);
    while (broker->base.node->state < PROCESS_REGISTERING)
        run_for(world, 1);
    /* The second shard gets the record of the new registration when there is no memory. */
    sim_shard_pause(broker->base.ios[1], 2000);
    run_for(world, 1995);
    assert_int_equal(broker->base.node->state, PROCESS_REGISTERING);
    sim_shard_pause(broker->base.ios[0], 20);
    sim_node_fail_memory(broker->base.machine, 1, true);
    run_for(world, 10);
    assert_non_null(strstr(cluster_last_words(&broker->base), "enough memory to apply metadata"));
    sim_node_heal(broker->base.machine);
    converge(world);
    world_free(world);
}

static void all_shards_stop_when_the_disk_fails_during_the_startup(void **state)
{
    struct world *world = quiet_cluster(3);
    struct server *broker = &world->servers[world->server_count - 1];
    world->closing = true;
    for (uint32_t attempt = 0; attempt < 20; attempt++) {
        servers_crash(world, broker, SIM_CRASH_KILL);
        sim_node_heal(broker->base.machine);
        servers_start(world, broker);
        broker->impaired = true;
        sim_node_fault(
            broker->base.machine,
            &(struct sim_fault){.calls = SIM_CALL_READ | SIM_CALL_WRITE, .for_good = true});
        run_for(world, 500);
        assert_null(broker->base.node);
    }
    world_free(world);
}

static void a_dead_broker_is_not_dispensable_while_its_heartbeat_is_in_flight(void **state)
{
    struct world *world = quiet_cluster(1);
    struct server *controller = &world->servers[0];
    struct server *broker = &world->servers[world->server_count - 1];
    world->closing = true;
    sim_link(broker->base.machine, controller->base.machine, false);
    run_for(world, 250);
    servers_crash(world, broker, SIM_CRASH_KILL);
    while (!image_broker(controller->base.node->peers[0]->image, broker->id)->fenced)
        run_for(world, 10);
    run_for(world, 50);
    assert_false(inspect_dispensable(world, broker));
    sim_link(broker->base.machine, controller->base.machine, true);
    run_for(world, 5000);
    assert_true(inspect_dispensable(world, broker));
    world_free(world);
}

/* In this seed the leader removes itself, and rejects the registration of the last voter's broker
 * as a duplicate. That broker must retry. */
static void a_node_becomes_the_sole_voter_while_it_registers(void **state)
{
    struct run_result result;
    world_run(&(struct run_options){.seed = 8623}, &result);
    assert_string_equal(result.violation, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_shard_retries_metadata_during_the_startup),
        cmocka_unit_test(all_shards_stop_when_the_disk_fails_during_the_startup),
        cmocka_unit_test(a_dead_broker_is_not_dispensable_while_its_heartbeat_is_in_flight),
        cmocka_unit_test(a_node_becomes_the_sole_voter_while_it_registers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
