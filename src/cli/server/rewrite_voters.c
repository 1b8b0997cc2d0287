/* rewrite_voters.c - `dohle cluster rewrite-voters`: changes the voter set without a leader. */
#include <errno.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "broker/provision/voter_log.h"
#include "cli/server/start.h"
#include "client/dial.h"
#include "io/posix/posix.h"
#include "log/format/meta_properties.h"

/* The lost voters and the brokers may have seen elections that this node missed. */
#define EPOCH_MARGIN            1000
#define METADATA_DYNAMIC_QUORUM 21 /* 3.9-IV0 */
#define CONNECT_MS              2000
#define NAME_ROOM_BYTES         160u /* Of a path, for the copy's name and a file in it. */

struct rewrite {
    struct cli *cli;
    struct arena arena;
    struct settings settings;
    const char *log_dir; /* That of the metadata log. */
    struct log_meta meta;
    struct io_file *lock;
    struct voter_log log;
    struct view listener; /* The first of controller.listener.names. */
    struct quorum_voter *moved;
    uint32_t moved_count;
    struct quorum_voter self;
    char host_name[256];
    struct quorum_endpoint endpoints[NODE_LISTENERS_MAX];
};

static int fail_on_file(struct rewrite *r, const char *action, int error)
{
    return cli_fail(r->cli, CLI_FAILED, "could not %s \"%s\": %s", action, r->log.path.text,
                    error == -EBADMSG ? "records are corrupt or missing; see `dohle log check`"
                                      : say_errno(error));
}

/* ---- the node -------------------------------------------------------------------------------- */

static int load_settings(struct rewrite *r, const struct say *say)
{
    struct cli *cli = r->cli;
    struct settings_source source = {.file = cli_value(cli, "config"),
                                     .data = cli_value(cli, "data")};
    if (source.file == NULL) return cli_fail(cli, CLI_USAGE, "--config FILE is required");
    int code = (int)start_load_settings(cli, source, &r->settings, &r->arena, say);
    if (code != CLI_OK) return code;
    r->listener = settings_controller_listener(&r->settings);
    if (r->listener.null) return cli_fail(cli, CLI_FAILED, "controller.listener.names is not set");
    r->log_dir = r->settings.log_dirs[r->settings.metadata_dir];
    if (strlen(r->log_dir) + NAME_ROOM_BYTES > DISK_PATH_MAX)
        return cli_fail(cli, CLI_FAILED, "the path \"%s\" is too long", r->log_dir);
    return CLI_OK;
}

static int open_log(struct rewrite *r)
{
    struct io *io = r->log.io;
    int result = log_meta_read(io, r->log_dir, &r->meta);
    if (result == LOG_META_MISSING)
        return cli_fail(
            r->cli, CLI_FAILED,
            "\"%s\" has no meta.properties; mount its disk, or use a node that still has "
            "its metadata log",
            r->log_dir);
    if (result != LOG_META_OK)
        return cli_fail(r->cli, CLI_FAILED, "\"%s/meta.properties\": %s", r->log_dir,
                        result < 0 ? say_errno(result) : "missing or invalid");
    if (r->settings.node_id >= 0 && r->meta.node_id != r->settings.node_id)
        return cli_fail(r->cli, CLI_FAILED, "\"%s\" belongs to node %d, not to node %d", r->log_dir,
                        r->meta.node_id, r->settings.node_id);
    r->log.dir = disk_join(r->log_dir, QUORUM_TOPIC "-0");
    r->log.path = disk_join(r->log_dir, ".lock");
    result = io_disk_lock(io, r->log.path.text, &r->lock);
    if (result == -EWOULDBLOCK)
        return cli_fail(r->cli, CLI_FAILED, "node %d is running on \"%s\"; stop it first",
                        r->meta.node_id, r->log_dir);
    if (result != 0) return fail_on_file(r, "lock", result);
    result = voter_log_read(&r->log);
    return result == 0 ? CLI_OK : fail_on_file(r, "read", result);
}

static void show_voter(struct rewrite *r, const struct quorum_voter *voter)
{
    struct out *out = &r->cli->out;
    const struct quorum_endpoint *endpoint = quorum_voter_endpoint(voter, r->listener);
    char directory_id[23];
    log_uuid_print(voter->directory, directory_id);
    out_format(out, "  voter %d", voter->id);
    if (endpoint != NULL) {
        out_text(out, " at ");
        out_escaped(out, endpoint->host);
        out_format(out, " port %u", endpoint->port);
    }
    out_format(out, ", directory %s\n", directory_id);
}

static void show_log(struct rewrite *r)
{
    struct out *out = &r->cli->out;
    const struct voter_log *log = &r->log;
    char when[32] = "";
    struct tm parts;
    time_t seconds = (time_t)(log->last_wall_ms / 1000);
    if (log->end > 0 && gmtime_r(&seconds, &parts) != NULL)
        (void)strftime(when, sizeof(when), ", %Y-%m-%dT%H:%M:%SZ", &parts);
    out_format(out, "node %d of cluster %s\n  last record in epoch %d, log end offset %lld%s\n",
               r->meta.node_id, r->meta.cluster_id, log->last_epoch, (long long)log->end, when);
    if (log->voters == NULL) out_text(out, "  the log has no voter set\n");
    for (uint32_t i = 0; log->voters != NULL && i < log->voters->count; i++)
        show_voter(r, &log->voters->voters[i]);
}

/* ---- plans; each sets `*changes` ------------------------------------------------------------- */

/* Whether this node has `port` for clients or brokers, and not for controllers. */
static bool is_broker_port(const struct settings *settings, uint16_t port)
{
    bool found = false;
    for (uint32_t i = 0; i < settings->listener_count; i++) {
        const struct node_listener *listener = &settings->listeners[i];
        if (listener->port != port && listener->advertised_port != port) continue;
        if (listener->controller) return false;
        found = true;
    }
    return found;
}

static int check_moved(struct rewrite *r, uint32_t index)
{
    const struct quorum_voter *voter = &r->moved[index];
    if (voter->id < 0 || voter->endpoints->host.size == 0 || voter->endpoints->port == 0)
        return cli_fail(r->cli, CLI_USAGE, "--addresses: entry %u is not ID@HOST:PORT", index + 1);
    for (uint32_t i = 0; i < index; i++)
        if (r->moved[i].id == voter->id ||
            (r->moved[i].endpoints->port == voter->endpoints->port &&
             view_equal(r->moved[i].endpoints->host, voter->endpoints->host)))
            return cli_fail(r->cli, CLI_USAGE, "--addresses: entry %u repeats an id or an address",
                            index + 1);
    if (voter->id == r->meta.node_id && is_broker_port(&r->settings, voter->endpoints->port))
        return cli_fail(r->cli, CLI_USAGE,
                        "--addresses: port %u is a broker listener of node %d; use the "
                        "controller listeners of the voters",
                        voter->endpoints->port, voter->id);
    const struct quorum_voter *listed = quorum_voters_find(r->log.voters, voter->id);
    if (listed == NULL)
        return cli_fail(r->cli, CLI_FAILED, "--addresses: node %d is not a voter", voter->id);
    if (quorum_voter_endpoint(listed, r->listener) == NULL)
        return cli_fail(r->cli, CLI_FAILED,
                        "voter %d has no listener %.*s; controller.listener.names must not change",
                        voter->id, (int)r->listener.size, (const char *)r->listener.data);
    return CLI_OK;
}

static int plan_move(struct rewrite *r, bool *changes)
{
    struct out *out = &r->cli->out;
    if (r->log.voters == NULL)
        return cli_fail(
            r->cli, CLI_FAILED,
            "the addresses of a static quorum are not stored; change controller.quorum.voters on every node");
    r->moved = quorum_voters_parse(view_of_string(cli_value(r->cli, "addresses")), r->listener,
                                   &r->arena, &r->moved_count);
    if (r->moved == NULL || r->moved_count == 0)
        return cli_fail(r->cli, CLI_USAGE, "--addresses: expected ID@HOST:PORT,...");
    for (uint32_t i = 0; i < r->moved_count; i++) {
        int code = check_moved(r, i);
        if (code != CLI_OK) return code;
    }
    for (uint32_t i = 0; i < r->moved_count; i++) {
        const struct quorum_voter *listed = quorum_voters_find(r->log.voters, r->moved[i].id);
        const struct quorum_endpoint *from = quorum_voter_endpoint(listed, r->listener);
        const struct quorum_endpoint *to = r->moved[i].endpoints;
        if (from->port == to->port && view_equal(from->host, to->host)) continue;
        if (!*changes) out_text(out, "new addresses:\n");
        *changes = true;
        r->moved[i].directory = listed->directory;
        show_voter(r, &r->moved[i]);
    }
    if (*changes)
        out_text(
            out,
            "No metadata is lost. Repeat this on every node.\n"
            "The brokers still connect to their old addresses at first. If this is a copy of a\n"
            "running cluster, block those addresses, or the original can lose records.\n");
    return CLI_OK;
}

/* As the leader, the node corrects its entry if it differs from what it then listens on. */
static void describe_self(struct rewrite *r)
{
    (void)gethostname(r->host_name, sizeof(r->host_name) - 1);
    r->self = (struct quorum_voter){.id = r->meta.node_id,
                                    .directory = r->meta.directory_id,
                                    .endpoints = r->endpoints,
                                    .kraft_max = 1};
    for (uint32_t i = 0; i < r->settings.listener_count; i++) {
        const struct node_listener *listener = &r->settings.listeners[i];
        const char *host = listener->advertised_host;
        if (host[0] == '\0') host = listener->named;
        if (host[0] == '\0') host = r->host_name;
        if (listener->controller)
            r->endpoints[r->self.endpoint_count++] = (struct quorum_endpoint){
                view_of_string(listener->name), view_of_string(host),
                listener->advertised_port != 0 ? listener->advertised_port : listener->port};
    }
}

/* Why this node cannot become the only voter, or NULL. */
static const char *check_sole(const struct rewrite *r)
{
    if (r->self.endpoint_count == 0) return "it has no controller listener";
    if (r->log.end == 0)
        return "its metadata log is empty, so the cluster would lose every topic; use the node with the longest log";
    if (uuid_is_zero(r->meta.directory_id)) return "its meta.properties has no directory.id";
    if (r->log.metadata_version < METADATA_DYNAMIC_QUORUM)
        return "a stored voter set needs metadata.version 3.9-IV0; see docs/troubleshooting.md for a static quorum";
    if (r->settings.voter_count > 0)
        return "the quorum becomes dynamic; replace controller.quorum.voters with controller.quorum.bootstrap.servers on every node";
    if (MAX(r->log.last_epoch, r->log.stored_epoch) > INT32_MAX / 2 - EPOCH_MARGIN)
        return "its epoch is too high";
    return NULL;
}

/* A connection needs no credentials, and any running controller is a reason to stop. */
static bool accepts_connections(const struct quorum_endpoint *endpoint, char text[DIAL_TEXT_BYTES])
{
    struct dial_host host = {.port = endpoint->port};
    struct dial_addresses addresses;
    (void)snprintf(host.name, sizeof(host.name), "%.*s", (int)endpoint->host.size,
                   (const char *)endpoint->host.data);
    dial_host_text(&host, text);
    if (dial_resolve(&host, &addresses) != 0) return false;
    for (uint32_t i = 0; i < addresses.count; i++) {
        int fd = dial_connect(&addresses.items[i], CONNECT_MS);
        if (fd < 0) continue;
        (void)close(fd);
        return true;
    }
    return false;
}

static int check_stopped(struct rewrite *r, const struct quorum_voter *voters, uint32_t count)
{
    char text[DIAL_TEXT_BYTES];
    for (uint32_t i = 0; voters != NULL && i < count; i++) {
        const struct quorum_endpoint *endpoint = quorum_voter_endpoint(&voters[i], r->listener);
        if (voters[i].id != r->self.id && endpoint != NULL && accepts_connections(endpoint, text))
            return cli_fail(
                r->cli, CLI_FAILED,
                "a controller seems to be running at %s, so this would split the cluster in two; stop all "
                "controllers first, or add --ignore-running if something else listens there",
                text);
    }
    return CLI_OK;
}

/* The log of a static quorum has no addresses. */
static int check_others_stopped(struct rewrite *r)
{
    uint32_t count = 0;
    if (cli_has(r->cli, "ignore-running")) return CLI_OK;
    if (r->log.voters != NULL) return check_stopped(r, r->log.voters->voters, r->log.voters->count);
    const struct quorum_voter *servers =
        quorum_voters_parse(settings_value(&r->settings, "controller.quorum.bootstrap.servers"),
                            r->listener, &r->arena, &count);
    return check_stopped(r, servers, count);
}

static int plan_sole(struct rewrite *r, bool *changes)
{
    struct out *out = &r->cli->out;
    const struct voter_set *set = r->log.voters;
    describe_self(r);
    const char *reason = check_sole(r);
    if (reason != NULL)
        return cli_fail(r->cli, CLI_FAILED, "node %d cannot become the only voter: %s", r->self.id,
                        reason);
    *changes = set == NULL || set->count > 1 ||
               !quorum_voter_matches(set->voters, r->self.id, r->self.directory);
    if (!*changes) return CLI_OK;
    if (check_others_stopped(r) != CLI_OK) return CLI_FAILED;
    out_text(out, "new voter set:\n");
    show_voter(r, &r->self);
    if (r->log.torn_bytes > 0)
        out_format(out, "%u bytes of an incomplete write are dropped from %s.\n", r->log.torn_bytes,
                   r->log.last_segment);
    out_format(
        out,
        "Metadata from offset %lld on is lost, if other nodes have any: later topics, partition\n"
        "leaders, configs, ACLs and credentials. Do this on one node only, the one with the highest\n"
        "epoch and then offset, and only while all other controllers are stopped.\n",
        (long long)r->log.end);
    return CLI_OK;
}

/* ---- the command ----------------------------------------------------------------------------- */

static int execute(struct rewrite *r)
{
    struct disk_path copy;
    int result = voter_log_copy(&r->log, r->log_dir, &copy);
    if (result != 0) return fail_on_file(r, "make a copy, and changed nothing:", result);
    start_restore_owner(r->log.io, r->log_dir, copy.text);
    out_format(&r->cli->out, "The previous metadata log is kept in %s\n", copy.text);
    if (cli_flush(r->cli) != CLI_OK) return CLI_FAILED;
    int32_t epoch = MAX(r->log.last_epoch, r->log.stored_epoch);
    result = r->moved != NULL ? voter_log_move(&r->log, r->moved, r->moved_count)
                              : voter_log_make_sole(&r->log, &r->self, epoch + EPOCH_MARGIN);
    if (result != 0) return fail_on_file(r, "write", result);
    out_text(&r->cli->out, "rewrote the voter set\n");
    return CLI_OK;
}

static int plan_and_execute(struct rewrite *r)
{
    struct cli *cli = r->cli;
    bool changes = false, moves = cli_has(cli, "addresses");
    show_log(r);
    if (!moves && !cli_has(cli, "only-voter")) return CLI_OK;
    int code = moves ? plan_move(r, &changes) : plan_sole(r, &changes);
    if (code != CLI_OK) return code;
    if (changes && cli_has(cli, "execute")) return execute(r);
    out_text(&cli->out, changes ? "Nothing was changed; --execute does it.\n"
                                : "The voter set needs no change.\n");
    return CLI_OK;
}

static int run(struct cli *cli)
{
    static const char *const modes[] = {"addresses", "only-voter", NULL};
    const char *mode = NULL;
    if (cli_only_one(cli, modes, &mode) != CLI_OK) return CLI_USAGE;
    if (mode == NULL && cli_has(cli, "execute"))
        return cli_fail(cli, CLI_USAGE, "--execute needs --addresses or --only-voter");
    if (cli_has(cli, "ignore-running") && !cli_has(cli, "only-voter"))
        return cli_fail(cli, CLI_USAGE, "--ignore-running needs --only-voter");
    struct io *io = posix_new(cli->mem);
    if (io == NULL) return cli_fail(cli, CLI_FAILED, "could not set up I/O: %s", strerror(errno));
    struct rewrite r = {.cli = cli, .log.io = io, .log.mem = cli->mem};
    struct say_levels levels;
    struct say say = {.fd = STDERR_FILENO, .levels = &levels};
    say_levels_init(&levels, SAY_ERROR);
    arena_init(&r.arena, cli->mem, 0);
    int code = load_settings(&r, &say);
    if (code == CLI_OK) code = open_log(&r);
    if (code == CLI_OK) code = plan_and_execute(&r);
    if (r.lock != NULL) start_restore_owner(r.log.io, r.log_dir, r.log.dir.text);
    io_disk_close(io, r.lock);
    voter_log_free(&r.log);
    settings_close(&r.settings);
    arena_free(&r.arena);
    io_free(io);
    return code;
}

static const struct cli_option options[] = {
    CLI_OPTION("config", 'c', "FILE", "The stopped node's server.properties."),
    CLI_OPTION("data", 'd', "DIR", "Its data directory, instead of log.dirs."),
    CLI_OPTION("addresses", 0, "LIST", "ID@HOST:PORT,... of the voters that have moved."),
    CLI_FLAG("only-voter", 0, "Remove all other voters; metadata that only they had is lost."),
    CLI_FLAG("ignore-running",
             0,
             "With --only-voter: go on although another voter's address accepts connections."),
    CLI_FLAG("execute", 0, "Make the change. Without this, it is only shown."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_cluster_rewrite_voters;
const struct cli_command command_cluster_rewrite_voters = {
    .name = "cluster rewrite-voters",
    .group = CLI_TALK,
    .summary = "show or rewrite the voter set of a stopped node",
    .arguments = "--config FILE [--addresses LIST | --only-voter] [--execute]",
    .about =
        "For a quorum that cannot elect a leader. With --config alone, it shows the voters and where the node's metadata log ends.\n\n"
        "After a cluster has moved, use --addresses on every node. After a majority of the voters is lost for good, use --only-voter on the one controller with the longest log, and then add the others with `dohle cluster add-controller`.\n\n"
        "The previous metadata log is copied first. After an interruption, run the command again. Apache Kafka can open the result. docs/troubleshooting.md has the steps.",
    .options = options,
    .run = run,
    .destructive = true,
};
