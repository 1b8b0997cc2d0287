/* outdated_copy_test.c - a log directory returns with an old copy of a replica. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "io/sim/sim_files.h"
#include "sim/clients/actor.h"
#include "sim/cluster/disks/bit_rot_inside.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/servers.h"

static void converge(struct world *world)
{
    world_await(world, "convergence", inspect_converged);
    assert_string_equal(world->history.violation, "");
}

/* Brokers with some records and no faults; the clients have finished. */
static struct world *quiet_cluster(void)
{
    struct world *world = world_new(&(struct run_options){
        .seed = 1,
        .world = RUN_CLUSTER,
        .voters = 1,
        .shards = 1,
        .with = "bit-rot,log-dirs",
        .without = "rot-segments,rot-indexes,rot-partition-files,rot-checkpoints,rot-journal,"
                   "rot-meta-properties,rot-metadata-log,moves,reassignments"});
    world->next_fault_us = world->absence_us = INT64_MAX;
    for (uint32_t i = 0; i < world->actor_count; i++)
        while (world->storm || !world->actors[i]->finished) {
            assert_true(sim_now_us(world->sim) < 60000000);
            world->storm = sim_now_us(world->sim) < 1500000;
            world_tick(world);
            assert_string_equal(world->history.violation, "");
        }
    converge(world);
    return world;
}

/* Such a directory is offline although no disk call of the process has failed. */
static void the_operator_removes_the_copy_after_damage_to_meta_properties(void **state)
{
    struct world *world = quiet_cluster();
    struct world_partition *partition =
        container_of(inspect_ledger(world, 0), struct world_partition, ledger);
    struct server *server = world->servers;
    while (!bit_rot_is_in_isr(partition, server))
        server++;
    struct sim_node *machine = server->base.machine;
    const char *name = partition->ledger.name;
    uint32_t other = sim_files_exist(machine, disk_join(cluster_log_dirs[0], name).text) ? 1 : 0;
    struct disk_path copy = disk_join(cluster_log_dirs[other], name);

    servers_crash(world, server, SIM_CRASH_KILL);
    sim_files_put(machine, &(struct sim_entry){.path = copy.text, .is_directory = true});
    partition->maybe_outdated[server->id - 1] = (uint8_t)(1U << other);
    world->bit_rot->had_meta_flaw[server->id - 1] = true;
    servers_start(world, server);
    converge(world);
    assert_int_equal(server->removed_copies, 1);
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_operator_removes_the_copy_after_damage_to_meta_properties),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
