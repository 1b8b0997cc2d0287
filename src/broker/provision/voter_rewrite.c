/* voter_rewrite.c - see voter_rewrite.h. */
#include "broker/provision/voter_rewrite.h"

#include <errno.h>
#include <stdio.h>

#include "broker/provision/formation_probe.h"
#include "core/config.h"

/* The lost voters and the brokers may have seen elections that this node missed. */
#define EPOCH_MARGIN            1000
#define METADATA_DYNAMIC_QUORUM 21   /* 3.9-IV0 */
#define NAME_ROOM_BYTES         160U /* Of a path, for the copy's name and a file in it. */
#define POLL_MS                 10

static struct view list_setting(const struct voter_rewrite *rewrite, const char *name)
{
    const struct node_options *options = rewrite->options;
    return config_list(options->setting(options->setting_context, view_of_string(name)));
}

enum voter_rewrite_result voter_rewrite_open(struct voter_rewrite *rewrite)
{
    const struct node_options *options = rewrite->options;
    struct voter_log *log = &rewrite->log;
    *log = (struct voter_log){.io = options->io, .mem = io_mem(options->io)};
    rewrite->log_dir = options->log_dirs[options->metadata_dir];
    if (strlen(rewrite->log_dir) + NAME_ROOM_BYTES > DISK_PATH_MAX) return REWRITE_E_PATH_TOO_LONG;
    int result = log_meta_read(options->io, rewrite->log_dir, &rewrite->meta);
    rewrite->error = MIN(result, 0);
    if (result == LOG_META_MISSING) return REWRITE_E_NOT_FORMATTED;
    if (result != LOG_META_OK) return REWRITE_E_META_PROPERTIES;
    if (options->node_id >= 0 && rewrite->meta.node_id != options->node_id)
        return REWRITE_E_OTHER_NODE;
    log->dir = disk_join(rewrite->log_dir, QUORUM_TOPIC "-0");
    log->path = disk_join(rewrite->log_dir, ".lock");
    rewrite->error = io_disk_lock(options->io, log->path.text, &rewrite->lock);
    if (rewrite->error != 0)
        return rewrite->error == -EWOULDBLOCK ? REWRITE_E_LOCKED : REWRITE_E_LOCK;
    rewrite->error = voter_log_read(log);
    return rewrite->error == 0 ? REWRITE_OK : REWRITE_E_READ;
}

void voter_rewrite_close(struct voter_rewrite *rewrite)
{
    io_disk_close(rewrite->options->io, rewrite->lock);
    rewrite->lock = NULL;
    voter_log_free(&rewrite->log);
}

/* ---- new addresses --------------------------------------------------------------------------- */

/* Whether this node has `port` for clients or brokers, and not for controllers. */
static bool is_broker_port(const struct node_options *options, uint16_t port)
{
    bool found = false;
    for (uint32_t i = 0; i < options->listener_count; i++) {
        const struct node_listener *listener = &options->listeners[i];
        if (listener->port != port && listener->advertised_port != port) continue;
        if (listener->controller) return false;
        found = true;
    }
    return found;
}

static bool is_same_address(const struct quorum_endpoint *a, const struct quorum_endpoint *b)
{
    return a->port == b->port && view_equal(a->host, b->host);
}

static enum voter_rewrite_result check_entry(const struct voter_rewrite *rewrite,
                                             const struct quorum_voter *voters,
                                             uint32_t index)
{
    const struct quorum_voter *voter = &voters[index];
    if (voter->id < 0 || voter->endpoints->host.size == 0 || voter->endpoints->port == 0)
        return REWRITE_E_INCOMPLETE_ENTRY;
    for (uint32_t i = 0; i < index; i++)
        if (voters[i].id == voter->id || is_same_address(voters[i].endpoints, voter->endpoints))
            return REWRITE_E_REPEATED_ENTRY;
    if (voter->id == rewrite->meta.node_id &&
        is_broker_port(rewrite->options, voter->endpoints->port))
        return REWRITE_E_BROKER_PORT;
    const struct quorum_voter *listed = quorum_voters_find(rewrite->log.voters, voter->id);
    if (listed == NULL) return REWRITE_E_NOT_A_VOTER;
    return quorum_voter_endpoint(listed, rewrite->listener) == NULL ? REWRITE_E_OTHER_LISTENER
                                                                    : REWRITE_OK;
}

enum voter_rewrite_result voter_rewrite_plan_move(struct voter_rewrite *rewrite,
                                                  struct quorum_voter *voters,
                                                  uint32_t count)
{
    if (rewrite->log.voters == NULL) return REWRITE_E_STATIC_QUORUM;
    for (uint32_t i = 0; i < count; i++) {
        enum voter_rewrite_result result = check_entry(rewrite, voters, i);
        rewrite->failed_index = i;
        if (result != REWRITE_OK) return result;
    }
    rewrite->moved = voters;
    rewrite->moved_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct quorum_voter *listed = quorum_voters_find(rewrite->log.voters, voters[i].id);
        if (is_same_address(quorum_voter_endpoint(listed, rewrite->listener), voters[i].endpoints))
            continue;
        voters[i].directory = listed->directory;
        voters[rewrite->moved_count++] = voters[i];
    }
    rewrite->changes = rewrite->moved_count > 0;
    return REWRITE_OK;
}

/* ---- the only voter -------------------------------------------------------------------------- */

/* As the leader, the node corrects its entry if it differs from what it then listens on. */
static void describe_self(struct voter_rewrite *rewrite)
{
    const struct node_options *options = rewrite->options;
    rewrite->self = (struct quorum_voter){.id = rewrite->meta.node_id,
                                          .directory = rewrite->meta.directory_id,
                                          .endpoints = rewrite->endpoints,
                                          .kraft_max = 1};
    for (uint32_t i = 0; i < options->listener_count; i++) {
        const struct node_listener *listener = &options->listeners[i];
        const char *host = listener->advertised_host;
        if (host[0] == '\0') host = listener->named;
        if (host[0] == '\0')
            host = options->host_name != NULL ? options->host_name : listener->host;
        if (listener->controller)
            rewrite->endpoints[rewrite->self.endpoint_count++] = (struct quorum_endpoint){
                view_of_string(listener->name), view_of_string(host),
                listener->advertised_port != 0 ? listener->advertised_port : listener->port};
    }
}

static int32_t highest_epoch(const struct voter_log *log)
{
    return MAX(log->last_epoch, log->stored_epoch);
}

enum voter_rewrite_result voter_rewrite_plan_sole(struct voter_rewrite *rewrite)
{
    const struct voter_log *log = &rewrite->log;
    struct view static_voters = list_setting(rewrite, "controller.quorum.voters");
    describe_self(rewrite);
    if (rewrite->self.endpoint_count == 0) return REWRITE_E_NO_LISTENER;
    if (log->end == 0) return REWRITE_E_EMPTY_LOG;
    if (uuid_is_zero(rewrite->meta.directory_id)) return REWRITE_E_NO_DIRECTORY_ID;
    if (log->metadata_version < METADATA_DYNAMIC_QUORUM) return REWRITE_E_METADATA_VERSION;
    if (config_list_next(&static_voters, &(struct view){0})) return REWRITE_E_STATIC_SETTINGS;
    if (highest_epoch(log) > INT32_MAX / 2 - EPOCH_MARGIN) return REWRITE_E_EPOCH;
    rewrite->changes =
        log->voters == NULL || log->voters->count > 1 ||
        !quorum_voter_matches(log->voters->voters, rewrite->self.id, rewrite->self.directory);
    return REWRITE_OK;
}

/* A connection needs no credentials, and any running controller is a reason to stop. */
static bool accepts_connections(const struct node_options *options,
                                const struct quorum_endpoint *endpoint)
{
    struct settings_voter voter = {.id = -1, .port = endpoint->port};
    struct formation_probe probe = {0};
    (void)snprintf(voter.host, sizeof(voter.host), "%.*s", (int)endpoint->host.size,
                   (const char *)endpoint->host.data);
    (void)io_turn(options->io, 0); /* The clock has stood still while the log was read. */
    formation_probe_start(&probe, options, &voter);
    while (!formation_probe_turn(&probe) && !probe.connected)
        (void)io_turn(options->io, io_now_ms(options->io) + POLL_MS);
    formation_probe_cancel(&probe);
    return probe.connected;
}

const struct quorum_endpoint *voter_rewrite_find_running(struct voter_rewrite *rewrite,
                                                         struct arena *arena)
{
    const struct voter_set *set = rewrite->log.voters;
    uint32_t count = set != NULL ? set->count : 0;
    const struct quorum_voter *voters =
        set != NULL
            ? set->voters
            : quorum_voters_parse(list_setting(rewrite, "controller.quorum.bootstrap.servers"),
                                  rewrite->listener, arena, &count);
    for (uint32_t i = 0; voters != NULL && i < count; i++) {
        const struct quorum_endpoint *endpoint =
            quorum_voter_endpoint(&voters[i], rewrite->listener);
        if (voters[i].id != rewrite->meta.node_id && endpoint != NULL &&
            accepts_connections(rewrite->options, endpoint))
            return endpoint;
    }
    return NULL;
}

/* ---- writing --------------------------------------------------------------------------------- */

int voter_rewrite_copy(struct voter_rewrite *rewrite, struct disk_path *copy)
{
    assert(rewrite->lock != NULL);
    return voter_log_copy(&rewrite->log, rewrite->log_dir, copy);
}

int voter_rewrite_execute(struct voter_rewrite *rewrite)
{
    struct voter_log *log = &rewrite->log;
    assert(rewrite->lock != NULL);
    assert(rewrite->changes);
    if (rewrite->moved != NULL) return voter_log_move(log, rewrite->moved, rewrite->moved_count);
    return voter_log_make_sole(log, &rewrite->self, highest_epoch(log) + EPOCH_MARGIN);
}
