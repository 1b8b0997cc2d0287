/* sick_disk.c - see sick_disk.h. */
#include "sim/cluster/disks/sick_disk.h"

#include <errno.h>

#include "broker/broker.h"
#include "broker/disks.h"
#include "broker/raft/raft.h"
#include "broker/shard/shards.h"
#include "sim/cluster/inspect.h"

#define SLOW_MS     250U
#define DEADLINE_US 20000000

struct sickness {
    struct server *server;
    uint32_t disk;
    enum disk_condition condition;
    bool began_in_startup;
    int64_t ends[HISTORY_PARTITIONS_MAX]; /* Of the data partitions, when the replicas had left. */
};

void sick_disk_configure(const struct world *world, struct cluster *base)
{
    bool series = world->features[FEATURE_SEVERAL_SICK_DISKS];
    if (world->features[FEATURE_NO_STEPPING_ASIDE])
        cluster_set_text(base, "dohle.disk.step.aside.enable", "false");
    if (!world->features[FEATURE_SICK_DISKS] && !world->features[FEATURE_LASTING_SICK_DISK] &&
        !series)
        return;
    /* The longer time lets other brokers see a hung disk that still counts as healthy. */
    cluster_set(base, "dohle.disk.hung.ms", series && world->seed / 8 % 2 == 0 ? 3000 : 400);
    cluster_set(base, "dohle.disk.slow.ms", 100);
    cluster_set(base, "dohle.disk.slow.window.ms", 500);
    cluster_set(base, "dohle.disk.recovery.ms", 50);
}

void sick_disk_stall(struct world *world, struct server *server)
{
    uint32_t disk = chance_below(&world->faults, server->base.shape.log_dir_count);
    sim_node_slow_disk(server->base.machine, disk,
                       chance_percent(&world->faults, 50) ? SLOW_MS : SIM_DISK_HANGS);
}

/* The only voter cannot give up the directory of its metadata log, and the voters of a dynamic
 * quorum change. False: the server has no other. */
static bool choose_disk(struct world *world, struct sickness *sickness)
{
    bool replaceable = !sickness->server->base.shape.controller ||
                       (world->controller_count >= 3 && !world->dynamic_quorum);
    uint32_t first = replaceable ? 0 : 1;
    if (first == world->log_dir_count) return false;
    sickness->disk = first + chance_below(&world->faults, world->log_dir_count - first);
    return true;
}

void sick_disk_begin(struct world *world,
                     struct server *server,
                     uint32_t disk,
                     enum disk_condition condition,
                     uint32_t slow_ms)
{
    struct sim_node *machine = server->base.machine;
    world->history.troubles++;
    world_trace(world, "fault: %s of %s stays %s", cluster_log_dirs[disk], server->name,
                disk_condition_name(condition));
    server->metadata_disk_full |= condition == DISK_FULL && disk == 0;
    if (condition == DISK_FULL)
        sim_node_fault(machine, &(struct sim_fault){.calls = SIM_CALL_WRITE | SIM_CALL_RESERVE,
                                                    .under = cluster_log_dirs[disk],
                                                    .for_good = true,
                                                    .error = -ENOSPC});
    else
        sim_node_slow_disk(machine, disk, condition == DISK_SLOW ? slow_ms : SIM_DISK_HANGS);
}

void sick_disk_end(struct server *server)
{
    sim_node_heal(server->base.machine);
    server->metadata_disk_full = false;
}

static bool is_on_disk(const struct sickness *sickness, const struct world_partition *partition)
{
    const struct process *process = sickness->server->base.node;
    const struct image_topic *topic =
        process == NULL ? NULL : image_topic_by_id(process->peers[0]->image, partition->topic_id);
    if (topic == NULL) return false;
    const struct node *owner =
        process->peers[shards_owner(process->peers[0], topic->name, partition->index)];
    const struct log *log = logs_find(owner->logs, topic->name, partition->index);
    return log != NULL && log_directory(log) == sickness->disk;
}

/* A partition of the data topic whose ISR still has a replica on the disk, or NULL. */
static const struct world_partition *find_lingering(struct world *world,
                                                    const struct sickness *sickness)
{
    for (uint32_t i = 0; i < world_data_partitions(world); i++) {
        const struct world_partition *partition =
            container_of(inspect_ledger(world, i), struct world_partition, ledger);
        if ((partition->isr & 1U << sickness->server->id) != 0 &&
            __builtin_popcount(partition->isr) > 2 && is_on_disk(sickness, partition))
            return partition;
    }
    return NULL;
}

static const struct world_partition *find_stuck(struct world *world,
                                                const struct sickness *sickness)
{
    for (uint32_t i = 0; i < world_data_partitions(world); i++)
        if (inspect_ledger(world, i)->end <= sickness->ends[i])
            return container_of(inspect_ledger(world, i), struct world_partition, ledger);
    return NULL;
}

static void await_none(struct world *world,
                       const struct sickness *sickness,
                       const struct world_partition *(*find)(struct world *world,
                                                             const struct sickness *sickness),
                       const char *problem)
{
    int64_t deadline_us = sim_now_us(world->sim) + DEADLINE_US;
    const struct world_partition *partition = NULL;
    while (!history_violated(&world->history) && (partition = find(world, sickness)) != NULL) {
        if (sim_now_us(world->sim) >= deadline_us)
            history_violation(&world->history, "I23: %s %s while %s of %s is %s",
                              partition->ledger.name, problem, cluster_log_dirs[sickness->disk],
                              sickness->server->name, disk_condition_name(sickness->condition));
        world_tick(world);
    }
}

/* A node notices that an idle directory is slow only when it is asked, as by `dohle cluster
 * health`. */
static void probe_idle_directory(struct world *world, const struct server *server)
{
    struct node *node = server->base.node == NULL ? NULL : server->base.node->peers[0];
    if (node == NULL || disks_report(node, 0).latency_ms != DISK_LATENCY_UNKNOWN) return;
    world_trace(world, "operator: asks %s about its disks", server->name);
    excuse(world, EXCUSE_IDLE_DISK_PROBE);
    disks_refresh(node);
    io_wake(node->io);
}

/* Such a node serves nothing, and waits for its disk instead of applying metadata from memory. */
static bool has_never_caught_up(const struct server *server)
{
    const struct process *process = server->base.node;
    return process != NULL && process->state < PROCESS_SERVING &&
           (process->raft == NULL || !raft_caught_up(process->raft));
}

/* The first directory has the metadata log. Its node must give up the quorum's leadership, and must
 * still apply what is committed. */
static void await_metadata(struct world *world, const struct sickness *sickness)
{
    const struct server *server = sickness->server;
    int64_t deadline_us = sim_now_us(world->sim) + DEADLINE_US;
    int64_t committed = world->metadata.ledger.end;
    int64_t probe_us = sickness->condition == DISK_SLOW ? deadline_us - DEADLINE_US / 2 : INT64_MAX;
    while (!history_violated(&world->history)) {
        bool leads = world->metadata.leader == server->id;
        if (!leads && inspect_has_applied(world, server->id, committed)) return;
        if (leads && world->metadata.ledger.end == committed &&
            sim_now_us(world->sim) >= probe_us) {
            probe_idle_directory(world, server);
            probe_us = INT64_MAX;
        }
        bool is_late = sim_now_us(world->sim) >= deadline_us;
        if (is_late && !leads && sickness->began_in_startup && has_never_caught_up(server) &&
            excuse(world, EXCUSE_STARTING_NODE_WAITS))
            return;
        if (is_late)
            history_violation(&world->history, "I23: %s %s while its metadata directory is %s",
                              server->name, leads ? "leads the quorum" : "has stale metadata",
                              disk_condition_name(sickness->condition));
        world_tick(world);
    }
}

void sick_disk_phase(struct world *world, bool (*started)(struct world *world, bool required))
{
    struct sickness sickness = {
        .server = &world->servers[world_any_broker(world, &world->faults) - 1],
        .condition = DISK_SLOW + chance_below(&world->faults, DISK_HUNG),
    };
    if (world->replication_factor < 3 || !choose_disk(world, &sickness)) return;
    /* Without waiting for syncs, a slow disk hinders nobody. */
    if (world->unsynced && sickness.condition == DISK_SLOW) sickness.condition = DISK_HUNG;
    /* A partition with two replicas may need the sick one. */
    bool reassigns = world->features[FEATURE_REASSIGNMENTS];
    world->features[FEATURE_REASSIGNMENTS] = false;
    /* So may one whose other replicas were emptied while the disk still worked. */
    bool refetches = world->features[FEATURE_REFETCHES];
    world->features[FEATURE_REFETCHES] = false;
    if (reassigns || refetches) excuse(world, EXCUSE_LASTING_FAULT_KEEPS_REPLICAS);
    world_await(world, "startup", started);
    world_pass(world, 300000 + chance_below(&world->faults, 500000));
    if (history_violated(&world->history)) return;
    sickness.began_in_startup = has_never_caught_up(sickness.server);
    sick_disk_begin(world, sickness.server, sickness.disk, sickness.condition, SLOW_MS);
    world->features[FEATURE_REFETCHES] = refetches;
    await_none(world, &sickness, find_lingering, "keeps the replica in its ISR");
    for (uint32_t i = 0; i < world_data_partitions(world); i++)
        sickness.ends[i] = inspect_ledger(world, i)->end;
    await_none(world, &sickness, find_stuck, "commits nothing");
    if (sickness.disk == 0) await_metadata(world, &sickness);
    world->counts[COUNT_SICK_DISKS_SURVIVED]++;
    sick_disk_end(sickness.server);
    world->features[FEATURE_REASSIGNMENTS] = reassigns;
}
