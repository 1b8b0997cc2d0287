/* servers.c - see servers.h. */
#include "sim/cluster/servers.h"

#include <stdio.h>

#include "broker/broker.h"
#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "log/journal/journal_directory.h"
#include "log/segment/file_cache.h"
#include "sim/cluster/crash_evidence.h"
#include "sim/cluster/disks/bit_rot.h"
#include "sim/cluster/inspect.h"

#define FEW_OPEN_FILES 6U
#define RESUME_BYTES   512U

/* Most restarts are quicker than a session, some slower. */
static void schedule_start(struct world *world, struct server *server)
{
    uint32_t longest_us = world->storm && chance_percent(&world->faults, 40) ? 1500000 : 200000;
    server->start_us = sim_now_us(world->sim) + chance_below(&world->faults, longest_us);
    server->start_us = MAX(server->start_us, server->absent_us);
    server->stopping = false;
    inspect_forget(world, server);
}

void servers_crash(struct world *world, struct server *server, enum sim_crash kind)
{
    cluster_crash(&server->base, kind, chance_next(&world->faults));
    schedule_start(world, server);
}

/* Zero if it is not known. */
static struct uuid topic_id_of(const struct server *server, uint32_t directory, const char *name)
{
    struct disk_path path =
        disk_join(disk_join(cluster_log_dirs[directory], name).text, PARTITION_METADATA_NAME);
    struct uuid id;
    return partition_metadata_parse(sim_node_peek(server->base.machine, path.text), &id)
               ? id
               : (struct uuid){{0}};
}

/* Whether one of the directories `others` has a copy that may be of the same topic. */
static bool is_ambiguous(const struct server *server,
                         uint32_t directory,
                         const char *name,
                         uint32_t others)
{
    struct uuid id = topic_id_of(server, directory, name);
    for (uint32_t i = 0; others >> i != 0; i++)
        if ((others & 1U << i) != 0 &&
            !partition_metadata_ids_differ(id, topic_id_of(server, i, name)))
            return true;
    return false;
}

static bool note_refusal(void *context, const struct journal_replay *replay, int error)
{
    *(bool *)context |= error == 0 && journal_is_refused(replay);
    return true;
}

/* The manual asks for this before a partition's files are touched. The next start reports a journal
 * that is refused. */
static void replay_journals(const struct world *world, struct io *io, uint32_t directory)
{
    bool refused = false;
    struct journals_request request = {.directories = cluster_log_dirs,
                                       .directory_count = world->log_dir_count,
                                       .report = note_refusal,
                                       .context = &refused};
    (void)journals_replay(io, &request, directory);
}

static void remove_if_duplicate(struct world *world,
                                struct server *server,
                                const char *name,
                                uint32_t suspects)
{
    sim_node_heal(server->base.machine);
    struct io *io = sim_node_start(server->base.machine);
    uint32_t present = 0;
    struct io_stat stat;
    for (uint32_t i = 0; i < world->log_dir_count; i++)
        if (io_disk_stat(io, disk_join(cluster_log_dirs[i], name).text, &stat) == 0)
            present |= 1U << i;
    for (uint32_t i = 0; i < world->log_dir_count; i++) {
        if ((present & suspects & 1U << i) == 0 ||
            !is_ambiguous(server, i, name, present & ~suspects))
            continue;
        excuse(world, EXCUSE_OUTDATED_COPY_REMOVED);
        replay_journals(world, io, i);
        char aside[32];
        (void)snprintf(aside, sizeof(aside), "/outdated%u", server->removed_copies++);
        int result = io_disk_rename(io, disk_join(cluster_log_dirs[i], name).text, aside);
        assert(result == 0);
        world_trace(world, "%s %s is removed from %s", server->name, name, cluster_log_dirs[i]);
    }
    cluster_crash(&server->base, SIM_CRASH_ALL, 0);
}

/* Whether a later topic has taken the partition's name. */
static bool has_successor(const struct world *world, uint32_t index)
{
    for (uint32_t i = index + 1; i < world->partition_count; i++)
        if (strcmp(world->partitions[i].ledger.name, world->partitions[index].ledger.name) == 0)
            return true;
    return false;
}

/* A failed directory can return with a replica that was assigned again meanwhile, or whose move was
 * undone. It then stays offline until the operator removes that copy; Kafka would not start.
 * The copy of a deleted topic is left to the server. */
static void remove_outdated_copies(struct world *world, struct server *server)
{
    bool had_fault = server->impaired || bit_rot_explains_offline_directory(world, server);
    for (uint32_t i = 0; i < world->partition_count; i++) {
        uint8_t *suspects = &world->partitions[i].maybe_outdated[server->id - 1];
        if (*suspects != 0 && had_fault && !has_successor(world, i))
            remove_if_duplicate(world, server, world->partitions[i].ledger.name, *suspects);
        *suspects = 0;
    }
}

/* A node refuses to start while the disk of its metadata log is full. A running node must go on. */
static bool may_exit(struct world *world, const struct server *server)
{
    if (server->impaired || (server->metadata_disk_full && !server->has_served))
        return excuse(world, EXCUSE_FAILING_NODE_EXITS);
    return crash_evidence_explains_exit(world, server) || bit_rot_explains_exit(world, server);
}

void servers_start(struct world *world, struct server *server)
{
    if (!bit_rot_before_start(world, server)) return;
    if (server->repair_us == 0) remove_outdated_copies(world, server);
    world_trace(world, "%s starts", server->name);
    server->impaired = server->impaired && server->repair_us != 0;
    server->has_served = server->exit_explained = false;
    cluster_launch(&server->base);
    if (server->base.node != NULL) return;
    if (!may_exit(world, server))
        history_violation(&world->history, "%s does not start: %s", server->name,
                          cluster_last_words(&server->base));
    servers_crash(world, server, SIM_CRASH_KILL);
}

void servers_stop(struct world *world, struct server *server)
{
    if (server->base.node == NULL || server->stopping) return;
    world_trace(world, "%s shuts down", server->name);
    server->stopping = true;
    node_shutdown(server->base.node);
}

/* Limits that no setting reaches, scaled down to the size of this world's logs. */
static void scale_limits(const struct world *world, struct logs *logs)
{
    if (world->features[FEATURE_PARTIAL_RECOVERY]) logs->options.resume_bytes = RESUME_BYTES;
    if (world->features[FEATURE_FEW_OPEN_FILES] && logs->options.open_files_max == 0) {
        logs->options.open_files_max = FEW_OPEN_FILES;
        log_files_resize(logs);
    }
}

void servers_turn(struct world *world, struct server *server, const struct io *io)
{
    struct process *process = server->base.node;
    uint32_t shard = 0;
    while (server->base.ios[shard] != io)
        shard++;
    server->has_served |= process->state == PROCESS_SERVING;
    if (process->state == PROCESS_SERVING) scale_limits(world, process->peers[shard]->logs);
    if (process->state == PROCESS_SERVING) heavy_io_turn(world, server, shard);
    cluster_move_connections_early(&server->base, shard);
    keyed_jump(world, server, shard);
    (void)node_turn_shard(process, shard, INT64_MAX);
    if (sim_node_crashed(server->base.machine)) return;
    if (!world->features[FEATURE_MISTAKES]) inspect_shard(world, server, shard);
    crash_evidence_check(world, server);
    if (node_error(process) != 0 && world->mistakes.begun)
        server->absent_us = INT64_MAX; /* Until the operator has looked at it. */
    else if (node_error(process) != 0 && may_exit(world, server))
        server->exit_explained = true;
    else if (node_error(process) != 0 && !server->exit_explained)
        history_violation(&world->history, "%s fails without a fault: %s", server->name,
                          cluster_last_words(&server->base));
    if (process->stop_requested) servers_stop(world, server);
    if (process->state != PROCESS_STOPPED || !cluster_stop(&server->base)) return;
    world_trace(world, "%s has stopped", server->name);
    schedule_start(world, server);
}

void servers_wipe(struct server *server)
{
    sim_node_wipe(server->base.machine);
    server->wipes++;
    server->base.shape.quorum = NODE_QUORUM_JOIN;
    server->base.shape.format = NULL;
}

static bool note_last_segment(void *context, const char *name)
{
    struct disk_path *last = context;
    const char *suffix = strchr(name, '.');
    if (suffix != NULL && strcmp(suffix, ".log") == 0 && strcmp(name, last->text) > 0)
        (void)snprintf(last->text, sizeof(last->text), "%s", name);
    return true;
}

static bool cut_last_segment(struct io *io, const char *directory)
{
    struct disk_path last = {0};
    struct io_file *file;
    if (io_disk_list(io, directory, note_last_segment, &last) != 0 || last.text[0] == '\0' ||
        io_disk_open(io, disk_join(directory, last.text).text, IO_OPEN_WRITE, &file) != 0)
        return false;
    int64_t size = io_disk_size(io, file);
    bool cut = size > 0 && io_disk_truncate(io, file, (uint64_t)size / 2) == 0;
    io_disk_close(io, file);
    return cut;
}

/* Open the disk of a server that is down, and choose a partition directory. It may not exist. */
static struct io *open_any_partition(struct world *world,
                                     struct server *server,
                                     struct disk_path *directory)
{
    const char *name =
        world->partitions[chance_below(&world->faults, world->partition_count)].ledger.name;
    sim_node_heal(server->base.machine);
    struct io *io = sim_node_start(server->base.machine);
    struct io_stat stat;
    for (uint32_t i = 0; i < world->log_dir_count; i++) {
        *directory = disk_join(cluster_log_dirs[i], name);
        if (io_disk_stat(io, directory->text, &stat) == 0) break;
    }
    return io;
}

struct index_files {
    const char *suffix;
    struct segment_name names[8];
    uint32_t count;
};

static bool note_index(void *context, const char *name)
{
    struct index_files *files = context;
    const char *suffix = strchr(name, '.');
    if (suffix != NULL && strcmp(suffix, files->suffix) == 0)
        (void)snprintf(files->names[files->count++].text, sizeof(files->names[0].text), "%s", name);
    return files->count < ARRAY_SIZE(files->names);
}

bool servers_lose_indexes(struct world *world, struct server *server)
{
    if (world->partition_count == 0) return false;
    struct disk_path directory;
    struct io *io = open_any_partition(world, server, &directory);
    struct index_files files = {.suffix =
                                    chance_percent(&world->faults, 50) ? ".index" : ".timeindex"};
    bool lost = io_disk_list(io, directory.text, note_index, &files) == 0 && files.count > 0;
    for (uint32_t i = 0; lost && i < files.count; i++)
        lost = io_disk_unlink(io, disk_join(directory.text, files.names[i].text).text) == 0;
    servers_crash(world, server, SIM_CRASH_ALL);
    if (lost) world_trace(world, "%s has lost %s/*%s", server->name, directory.text, files.suffix);
    return lost;
}

bool servers_journal_is_refused(struct server *server)
{
    sim_node_heal(server->base.machine);
    struct io *io = sim_node_start(server->base.machine);
    bool refused = false;
    struct journals_request request = {.directories = cluster_log_dirs,
                                       .directory_count = server->base.shape.log_dir_count,
                                       .examine_only = true,
                                       .report = note_refusal,
                                       .context = &refused};
    for (uint32_t i = 0; i < request.directory_count; i++)
        (void)journals_replay(io, &request, i);
    io_free(io);
    return refused;
}

/* As the manual says, if the damage has hit a partition that has entries in a journal. */
static void accept_loss_if_asked(struct world *world, struct io *io)
{
    for (uint32_t i = 0; i < world->log_dir_count; i++) {
        bool refused = false;
        struct journals_request request = {.directories = cluster_log_dirs,
                                           .directory_count = world->log_dir_count,
                                           .examine_only = true,
                                           .report = note_refusal,
                                           .context = &refused};
        if (journals_replay(io, &request, i) != 0 || !refused) continue;
        excuse(world, EXCUSE_JOURNAL_REPAIRED);
        request.examine_only = false;
        request.accept_loss = true;
        (void)journals_replay(io, &request, i);
    }
}

bool servers_damage(struct world *world, struct server *server)
{
    if (world->partition_count == 0) return false;
    struct disk_path directory;
    struct io *io = open_any_partition(world, server, &directory);
    const char *name = strrchr(directory.text, '/') + 1;
    bool removes = chance_percent(&world->faults, 40);
    bool damaged = removes ? io_disk_rename(io, directory.text, disk_join("", name).text) == 0
                           : cut_last_segment(io, directory.text);
    if (damaged) accept_loss_if_asked(world, io);
    servers_crash(world, server, SIM_CRASH_ALL);
    if (damaged) world_trace(world, "%s %s is %s", server->name, name, removes ? "removed" : "cut");
    return damaged;
}

bool servers_directory_id(const struct server *server, struct uuid *out)
{
    static const char key[] = "directory.id=";
    struct view file = sim_node_peek(server->base.machine, "/data/meta.properties");
    const char *at = file.size == 0 ? NULL : memmem(file.data, file.size, key, strlen(key));
    return at != NULL && log_uuid_parse(view_of(at + strlen(key), 22), out);
}

void servers_set_fetchers(struct world *world, uint32_t count)
{
    world_trace(world, "num.replica.fetchers=%u", count);
    for (uint32_t i = 0; i < world->server_count; i++) {
        struct cluster *base = &world->servers[i].base;
        uint32_t at = 0;
        while (at < base->setting_count &&
               !view_is(base->settings[at].name, "num.replica.fetchers"))
            at++;
        if (at == base->setting_count) cluster_set(base, "num.replica.fetchers", count);
        (void)snprintf(base->settings[at].value, CLUSTER_VALUE_BYTES, "%u", count);
        for (uint32_t shard = 0; base->node != NULL && shard < base->shape.shards; shard++)
            if (base->node->peers[shard] != NULL) base->node->peers[shard]->config_changes++;
    }
}
