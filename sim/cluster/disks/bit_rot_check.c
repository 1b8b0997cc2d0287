/* bit_rot_check.c - what the checkers ask about damage; see bit_rot.h. */
#include "broker/broker.h"
#include "broker/replica/directory.h"
#include "broker/replica/replica.h"
#include "log/format/names.h"
#include "log/log_damage.h"
#include "log/partition/partition_dir.h"
#include "sim/cluster/disks/bit_rot_inside.h"

bool bit_rot_may_lack_records(const struct world *world,
                              const struct server *server,
                              const struct world_partition *partition,
                              const struct replica *replica)
{
    if (world->bit_rot == NULL || replica_leads(replica)) return false;
    return bit_rot_has_cut(world, server, partition) ||
           (replica_metadata(replica) != NULL && directory_condition(replica) != COPY_INTACT);
}

bool bit_rot_has_flaw(const struct world *world,
                      const struct server *server,
                      const struct world_partition *partition)
{
    if (world->bit_rot == NULL) return false;
    replica_files_read(world, server, partition, &world->bit_rot->other);
    return world->bit_rot->other.flaw_count > 0;
}

bool bit_rot_affects(const struct world *world, const struct server *server)
{
    return world->bit_rot != NULL && world->bit_rot->had_flaw[server->id - 1];
}

bool bit_rot_needs_copies(const struct world *world, const struct server *server)
{
    if (world->bit_rot == NULL) return false;
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        const struct server *other = &world->servers[i];
        for (uint32_t k = 0; other != server && k < world->partition_count; k++) {
            if (bit_rot_has_flaw(world, other, &world->partitions[k]) ||
                bit_rot_has_cut(world, other, &world->partitions[k]))
                return true;
        }
    }
    return false;
}

static const char *damage_problem(const struct server *server, const struct log *log)
{
    if (log_damaged_range(log, 0) != NULL) return "it lists a damaged range";
    for (uint32_t i = 0; i < log->segment_count; i++) {
        int64_t base = log->segments[i]->base;
        struct disk_path path = log_path(log, names_segment_file(base, ".log").text);
        struct sim_flaws flaws = sim_flaws_of(server->base.machine, path.text);
        struct view segment = sim_node_peek(server->base.machine, path.text);
        for (uint32_t k = 0; k < flaws.count; k++)
            if (replica_files_offsets_of(segment, base, &flaws.items[k]).end > log->start)
                return "it has not found its damage";
    }
    return NULL;
}

static bool shard_healed(struct world *world,
                         const struct server *server,
                         const struct node *node,
                         bool required)
{
    list_foreach (at, &node->replicas->all) {
        const struct log *log = container_of(at, struct replica, link)->log;
        const char *problem = log != NULL && log_is_ready(log) ? damage_problem(server, log) : NULL;
        if (problem == NULL) continue;
        if (required)
            history_violation(&world->history, "%s does not heal %s: %s", server->name,
                              log_dir_path(log).text, problem);
        return false;
    }
    return true;
}

bool bit_rot_healed(struct world *world, bool required)
{
    for (uint32_t i = world->first_broker; world->bit_rot != NULL && i < world->server_count; i++) {
        const struct server *server = &world->servers[i];
        const struct process *process = server->base.node;
        if (process == NULL || process->state != PROCESS_SERVING) continue;
        for (uint32_t shard = 0; shard < process->shard_count; shard++)
            if (!shard_healed(world, server, process->peers[shard], required)) return false;
    }
    return true;
}
