/* damaged_controller_test.c - another voter replaces a leader with a damaged metadata snapshot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/raft/raft_inside.h"
#include "io/sim/sim_flaws.h"
#include "log/format/disk.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/operator/provisioning.h"
#include "sim/cluster/servers.h"

#define LIMIT_US 20000000

#define run_until(world, condition)                                                                \
    do {                                                                                           \
        while (!(condition)) {                                                                     \
            if (sim_now_us((world)->sim) > LIMIT_US) fail_msg("never: %s", #condition);            \
            world_tick(world);                                                                     \
            assert_string_equal((world)->history.violation, "");                                   \
        }                                                                                          \
    } while (0)

/* Three dedicated controllers and their brokers, without faults. The caller frees it. */
static struct world *new_world(void)
{
    for (uint64_t seed = 1;; seed++) {
        assert_true(seed < 200);
        struct world *world = world_new(&(struct run_options){
            .seed = seed, .world = RUN_CLUSTER, .voters = 3, .shards = 1, .with = "bit-rot"});
        if (world->first_broker == 3 && !world->dynamic_quorum) {
            world->next_fault_us = world->absence_us = INT64_MAX;
            return world;
        }
        world_free(world);
    }
}

/* Repeated at every tick, so that no later snapshot is intact either. */
static void damage_newest_snapshot(const struct server *server, struct sim_flaw flaw)
{
    const struct raft *raft = server->base.node->raft;
    char name[64];
    (void)snprintf(name, sizeof(name), "%020lld-%010d.checkpoint", (long long)raft->newest.end,
                   raft->newest.epoch);
    (void)sim_flaws_add(server->base.machine, disk_join(raft->dir, name).text, flaw);
}

static void replace_setting(struct cluster *node, const char *name, uint32_t value)
{
    for (uint32_t i = 0; i < node->setting_count; i++)
        if (view_equal(node->settings[i].name, view_of_string(name)))
            (void)snprintf(node->settings[i].value, CLUSTER_VALUE_BYTES, "%u", value);
}

static void check_broker_catches_up(struct sim_flaw flaw)
{
    struct world *world = new_world();
    for (uint32_t i = 0; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        replace_setting(&server->base, "metadata.log.max.record.bytes.between.snapshots", 500);
        replace_setting(&server->base, "controller.quorum.fetch.snapshot.max.bytes", 1048576);
        if (server->base.io != NULL) servers_crash(world, server, SIM_CRASH_KILL);
    }
    run_until(world, sim_now_us(world->sim) > 3000000 && inspect_quorum(world) != NULL);
    world->storm = false;
    struct server *leader = &world->servers[world->metadata.leader - 1];
    struct server *broker = &world->servers[world->first_broker];
    int64_t end = leader->base.node->raft->newest.end;
    assert_true(end > 0);
    servers_crash(world, broker, SIM_CRASH_KILL);
    provisioning_replace_metadata(world, broker, NULL);
    while (!inspect_has_applied(world, broker->id, end)) {
        assert_true(sim_now_us(world->sim) < LIMIT_US);
        damage_newest_snapshot(leader, flaw);
        world_tick(world);
        assert_string_equal(world->history.violation, "");
    }
    assert_int_not_equal(world->metadata.leader, leader->id);
    world_free(world);
}

static void the_leader_resigns_over_an_unreadable_snapshot(void **state)
{
    check_broker_catches_up(sim_flaw_of_sector(0, 1));
}

static void the_leader_resigns_over_a_corrupt_snapshot(void **state)
{
    check_broker_catches_up(sim_flaw_of_bit(BATCH_AT_CRC, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_leader_resigns_over_an_unreadable_snapshot),
        cmocka_unit_test(the_leader_resigns_over_a_corrupt_snapshot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
