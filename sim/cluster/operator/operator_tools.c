/* operator_tools.c - see operator_tools.h. */
#include "sim/cluster/operator/operator_tools.h"

#include <stdlib.h>

#include "broker/raft/raft.h"
#include "broker/replica/replica.h"
#include "gen/delete_topics_request.h"
#include "io/sim/sim_files.h"
#include "log/journal/journal_directory.h"
#include "log/journal/journal_messages.h"
#include "sim/clients/actor.h"
#include "sim/cluster/servers.h"

#define SHUTDOWN_US 1000000

/* ---- looking --------------------------------------------------------------------------------- */

const struct image *operator_image_of(const struct server *server)
{
    const struct process *process = server->base.node;
    return process != NULL && process->state == PROCESS_SERVING ? process->peers[0]->image : NULL;
}

const struct raft *operator_raft(const struct server *server)
{
    const struct process *process = server->base.node;
    if (process == NULL || process->state >= PROCESS_SYNCING || process->raft == NULL) return NULL;
    return raft_loaded(process->raft) ? process->raft : NULL;
}

const struct image *operator_image(const struct world *world)
{
    const struct image *image = NULL;
    int32_t epoch = -1;
    for (uint32_t i = 0; i < world->controller_count; i++) {
        const struct process *process = world->servers[i].base.node;
        if (operator_raft(&world->servers[i]) == NULL) continue;
        const struct quorum *quorum = raft_quorum(process->raft);
        if (!quorum_leads(quorum) || quorum_epoch(quorum) < epoch) continue;
        image = process->peers[0]->image;
        epoch = quorum_epoch(quorum);
    }
    return image;
}

const struct image_partition *operator_partition(const struct image *image, const char *topic)
{
    const struct image_topic *found =
        image == NULL ? NULL : image_topic(image, view_of_string(topic));
    return found == NULL ? NULL : image_partition(found, 0);
}

struct replica *operator_replica(const struct server *server, struct uuid topic_id, int32_t index)
{
    const struct process *process = server->base.node;
    if (process == NULL || process->state >= PROCESS_SYNCING) return NULL;
    for (uint32_t shard = 0; shard < process->shard_count; shard++) {
        if (process->peers[shard] == NULL || process->peers[shard]->replicas == NULL) continue;
        list_foreach (at, &process->peers[shard]->replicas->all) {
            struct replica *replica = container_of(at, struct replica, link);
            if (replica->partition == index && uuid_equal(replica->topic_id, topic_id))
                return replica;
        }
    }
    return NULL;
}

/* ---- nodes ----------------------------------------------------------------------------------- */

void operator_stop(struct world *world, struct server *server, enum operator_stop how)
{
    static const char *const verbs[] = {"shuts down", "kills", "cuts the power of"};
    world_trace(world, "operator: %s %s", verbs[how], server->name);
    server->start_us = server->absent_us = INT64_MAX;
    if (how == OPERATOR_SHUTDOWN) {
        servers_stop(world, server);
        int64_t end_us = sim_now_us(world->sim) + SHUTDOWN_US;
        while (server->base.io != NULL && sim_now_us(world->sim) < end_us &&
               !history_violated(&world->history))
            world_tick(world);
    }
    servers_crash(world, server, how == OPERATOR_POWER_CUT ? SIM_CRASH_WORST : SIM_CRASH_KILL);
}

void operator_start(struct world *world, struct server *server)
{
    server->absent_us = 0;
    server->start_us = sim_now_us(world->sim);
}

/* ---- files ----------------------------------------------------------------------------------- */

static void add_entry(void *context, const struct sim_entry *entry)
{
    struct backup *backup = context;
    struct backup_entry added = {strdup(entry->path), NULL, entry->content.size};
    if (!entry->is_directory) added.bytes = malloc(added.size + 1);
    struct backup_entry *grown = realloc(backup->entries, (backup->count + 1) * sizeof(added));
    if (grown == NULL || added.path == NULL || (added.bytes == NULL && !entry->is_directory))
        abort();
    if (added.bytes != NULL) memcpy(added.bytes, entry->content.data, added.size);
    backup->entries = grown;
    backup->entries[backup->count++] = added;
}

void backup_add(struct backup *backup, const struct server *server, const char *directory)
{
    if (!sim_files_exist(server->base.machine, directory)) return;
    add_entry(backup, &(struct sim_entry){.path = directory, .is_directory = true});
    sim_files_walk(server->base.machine, directory, add_entry, backup);
}

void backup_add_log_dirs(struct backup *backup, const struct server *server)
{
    for (uint32_t i = 0; i < server->base.shape.log_dir_count; i++)
        backup_add(backup, server, cluster_log_dirs[i]);
}

void backup_free(struct backup *backup)
{
    for (uint32_t i = 0; i < backup->count; i++) {
        free(backup->entries[i].path);
        free(backup->entries[i].bytes);
    }
    free(backup->entries);
    *backup = (struct backup){0};
}

/* A log directory itself is never chosen. */
static bool is_chosen(const char *path, enum operator_files which)
{
    const char *name = strchr(path + 1, '/');
    return name != NULL && (which & (name[1] == '.' ? OPERATOR_HIDDEN : OPERATOR_VISIBLE)) != 0;
}

void backup_restore(const struct backup *backup, struct server *server, enum operator_files which)
{
    for (uint32_t i = 0; i < backup->count; i++) {
        const struct backup_entry *kept = &backup->entries[i];
        struct sim_entry entry = {.path = kept->path, .is_directory = kept->bytes == NULL};
        if (kept->bytes != NULL) entry.content = view_of(kept->bytes, kept->size);
        if (strchr(kept->path + 1, '/') == NULL || is_chosen(kept->path, which))
            sim_files_put(server->base.machine, &entry);
    }
}

void operator_remove(struct server *server, enum operator_files which)
{
    struct backup present = {0};
    backup_add_log_dirs(&present, server);
    for (uint32_t i = 0; i < present.count; i++)
        if (is_chosen(present.entries[i].path, which))
            (void)sim_files_remove(server->base.machine, present.entries[i].path);
    backup_free(&present);
}

/* ---- commands -------------------------------------------------------------------------------- */

struct replay_outcome {
    struct world *world;
    bool refused;
};

static bool note_replay(void *context, const struct journal_replay *replay, int error)
{
    struct replay_outcome *outcome = context;
    bool refused = error != 0 || journal_is_refused(replay);
    world_trace(outcome->world, "operator: %s",
                (refused ? journal_describe_state : journal_describe_result)(replay).text);
    outcome->refused |= refused;
    return true;
}

bool operator_replay(struct world *world, struct server *server, bool force, bool accept_loss)
{
    struct sim_node *machine = server->base.machine;
    world_trace(world, "operator: log replay%s%s on %s", force ? " --force" : "",
                accept_loss ? " --accept-loss" : "", server->name);

    sim_node_heal(machine);
    struct io *io = sim_node_start(machine);
    struct replay_outcome outcome = {.world = world};
    struct journals_request request = {.directories = cluster_log_dirs,
                                       .directory_count = server->base.shape.log_dir_count,
                                       .accept_loss = accept_loss,
                                       .force = force,
                                       .report = note_replay,
                                       .context = &outcome};
    for (uint32_t i = 0; i < request.directory_count; i++)
        (void)journals_replay(io, &request, i); /* A wiped directory has no journal. */
    bool replayed = !outcome.refused;
    io_free(io);
    if (accept_loss && world->features[FEATURE_MISTAKES]) copies_allow_unserved(world);
    if (accept_loss && !replayed)
        history_violation(&world->history, "log replay --accept-loss fails on %s", server->name);
    return replayed;
}

static void ignore_response(struct actor *actor, int16_t api, const void *response)
{
    (void)actor;
    (void)api;
    (void)response;
}

const struct server *operator_any_broker(struct world *world, const struct server *except)
{
    for (;;) {
        int32_t id = world_any_broker(world, &world->mistakes.chance);
        if (&world->servers[id - 1] != except) return &world->servers[id - 1];
    }
}

void operator_request(struct world *world,
                      const struct server *server,
                      int16_t api,
                      int16_t version,
                      const void *request)
{
    static const struct actor_kind kind = {
        .name = "operator", .size_bytes = sizeof(struct actor), .response = ignore_response};
    if (world->mistakes.client == NULL) world->mistakes.client = actor_new(world, &kind);
    struct actor *client = world->mistakes.client;
    client->finished = true;
    if (operator_image_of(server) == NULL || client->in_flight > 0) {
        world_tick(world);
        return;
    }
    actor_send(client, server->id, api, version, request);
    io_wake(world->client_io);
    while (client->in_flight > 0 && !history_violated(&world->history))
        world_tick(world);
}

void operator_delete_topic(struct world *world, const struct image_topic *topic)
{
    world_trace(world, "operator: deletes %.*s", (int)topic->name.size,
                (const char *)topic->name.data);
    copies_delete_topic(world, topic->id);
    struct delete_topics_request_delete_topic_state state = {.name = VIEW_NULL,
                                                             .topic_id = topic->id};
    struct delete_topics_request request = {
        .topics.items = &state, .topics.count = 1, .timeout_ms = ACTOR_TIMEOUT_MS};
    operator_request(world, operator_any_broker(world, NULL), API_DELETE_TOPICS, 6, &request);
}
