/* rewrite_voters.c - `dohle cluster rewrite-voters`: changes the voter set without a leader. */
#include <errno.h>
#include <time.h>
#include <unistd.h>

#include "broker/provision/voter_rewrite.h"
#include "cli/node/start.h"
#include "client/dial.h"
#include "io/posix/posix.h"

struct rewrite {
    struct cli *cli;
    struct arena arena;
    struct settings settings;
    struct node_options options;
    char host_name[256];
    struct voter_rewrite job;
};

static int fail_on_file(struct rewrite *r, const char *action, int error)
{
    return cli_fail(r->cli, CLI_FAILED, "could not %s \"%s\": %s", action, r->job.log.path.text,
                    error == -EBADMSG ? "records are corrupt or missing; see `dohle log check`"
                                      : say_errno(error));
}

/* ---- the node -------------------------------------------------------------------------------- */

static int load_settings(struct rewrite *r, const struct say *say)
{
    struct cli *cli = r->cli;
    struct settings *settings = &r->settings;
    struct settings_source source = {.file = cli_value(cli, "config"),
                                     .data = cli_value(cli, "data")};
    if (source.file == NULL) return cli_fail(cli, CLI_USAGE, "--config FILE is required");
    int code = (int)start_load_settings(cli, source, settings, &r->arena, say);
    if (code != CLI_OK) return code;
    r->job.listener = settings_controller_listener(settings);
    if (r->job.listener.null)
        return cli_fail(cli, CLI_FAILED, "controller.listener.names is not set");
    (void)gethostname(r->host_name, sizeof(r->host_name) - 1);
    r->options = (struct node_options){.io = r->options.io,
                                       .say = say,
                                       .node_id = settings->node_id,
                                       .log_dirs = settings->log_dirs,
                                       .log_dir_count = settings->log_dir_count,
                                       .metadata_dir = settings->metadata_dir,
                                       .listener_count = settings->listener_count,
                                       .host_name = r->host_name,
                                       .setting = settings_given,
                                       .setting_context = settings};
    memcpy(r->options.listeners, settings->listeners, sizeof(r->options.listeners));
    return CLI_OK;
}

static int open_log(struct rewrite *r)
{
    const struct voter_rewrite *job = &r->job;
    switch (voter_rewrite_open(&r->job)) {
    case REWRITE_OK: return CLI_OK;
    case REWRITE_E_PATH_TOO_LONG:
        return cli_fail(r->cli, CLI_FAILED, "the path \"%s\" is too long", job->log_dir);
    case REWRITE_E_NOT_FORMATTED:
        return cli_fail(
            r->cli, CLI_FAILED,
            "\"%s\" has no meta.properties; mount its disk, or use a node that still has "
            "its metadata log",
            job->log_dir);
    case REWRITE_E_META_PROPERTIES:
        return cli_fail(r->cli, CLI_FAILED, "\"%s/meta.properties\": %s", job->log_dir,
                        job->error < 0 ? say_errno(job->error) : "missing or invalid");
    case REWRITE_E_OTHER_NODE:
        return cli_fail(r->cli, CLI_FAILED, "\"%s\" belongs to node %d, not to node %d",
                        job->log_dir, job->meta.node_id, r->settings.node_id);
    case REWRITE_E_LOCKED:
        return cli_fail(r->cli, CLI_FAILED, "node %d is running on \"%s\"; stop it first",
                        job->meta.node_id, job->log_dir);
    case REWRITE_E_LOCK: return fail_on_file(r, "lock", job->error);
    default: return fail_on_file(r, "read", job->error);
    }
}

static void show_voter(struct rewrite *r, const struct quorum_voter *voter)
{
    struct out *out = &r->cli->out;
    const struct quorum_endpoint *endpoint = quorum_voter_endpoint(voter, r->job.listener);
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
    const struct voter_log *log = &r->job.log;
    char when[32] = "";
    struct tm parts;
    time_t seconds = (time_t)(log->last_wall_ms / 1000);
    if (log->end > 0 && gmtime_r(&seconds, &parts) != NULL)
        (void)strftime(when, sizeof(when), ", %Y-%m-%dT%H:%M:%SZ", &parts);
    out_format(out, "node %d of cluster %s\n  last record in epoch %d, log end offset %lld%s\n",
               r->job.meta.node_id, r->job.meta.cluster_id, log->last_epoch, (long long)log->end,
               when);
    if (log->voters == NULL) out_text(out, "  the log has no voter set\n");
    for (uint32_t i = 0; log->voters != NULL && i < log->voters->count; i++)
        show_voter(r, &log->voters->voters[i]);
}

/* ---- plans ----------------------------------------------------------------------------------- */

static int refuse_entry(struct rewrite *r,
                        enum voter_rewrite_result result,
                        const struct quorum_voter *voter)
{
    uint32_t number = r->job.failed_index + 1;
    switch (result) {
    case REWRITE_E_INCOMPLETE_ENTRY:
        return cli_fail(r->cli, CLI_USAGE, "--addresses: entry %u is not ID@HOST:PORT", number);
    case REWRITE_E_REPEATED_ENTRY:
        return cli_fail(r->cli, CLI_USAGE, "--addresses: entry %u repeats an id or an address",
                        number);
    case REWRITE_E_BROKER_PORT:
        return cli_fail(r->cli, CLI_USAGE,
                        "--addresses: port %u is a broker listener of node %d; use the "
                        "controller listeners of the voters",
                        voter->endpoints->port, voter->id);
    case REWRITE_E_NOT_A_VOTER:
        return cli_fail(r->cli, CLI_FAILED, "--addresses: node %d is not a voter", voter->id);
    default:
        return cli_fail(r->cli, CLI_FAILED,
                        "voter %d has no listener %.*s; controller.listener.names must not change",
                        voter->id, (int)r->job.listener.size, (const char *)r->job.listener.data);
    }
}

static int plan_move(struct rewrite *r)
{
    struct out *out = &r->cli->out;
    uint32_t count = 0;
    struct quorum_voter *voters = quorum_voters_parse(
        view_of_string(cli_value(r->cli, "addresses")), r->job.listener, &r->arena, &count);
    enum voter_rewrite_result result =
        voter_rewrite_plan_move(&r->job, voters, voters != NULL ? count : 0);
    if (result == REWRITE_E_STATIC_QUORUM)
        return cli_fail(
            r->cli, CLI_FAILED,
            "the addresses of a static quorum are not stored; change controller.quorum.voters on every node");
    if (voters == NULL || count == 0)
        return cli_fail(r->cli, CLI_USAGE, "--addresses: expected ID@HOST:PORT,...");
    if (result != REWRITE_OK) return refuse_entry(r, result, &voters[r->job.failed_index]);
    if (!r->job.changes) return CLI_OK;
    out_text(out, "new addresses:\n");
    for (uint32_t i = 0; i < r->job.moved_count; i++)
        show_voter(r, &r->job.moved[i]);
    out_text(out,
             "No metadata is lost. Repeat this on every node.\n"
             "The brokers still connect to their old addresses at first. If this is a copy of a\n"
             "running cluster, block those addresses, or the original can lose records.\n");
    return CLI_OK;
}

static const char *sole_refusal_text(enum voter_rewrite_result result)
{
    switch (result) {
    case REWRITE_E_NO_LISTENER: return "it has no controller listener";
    case REWRITE_E_EMPTY_LOG:
        return "its metadata log is empty, so the cluster would lose every topic; use the node with the longest log";
    case REWRITE_E_NO_DIRECTORY_ID: return "its meta.properties has no directory.id";
    case REWRITE_E_METADATA_VERSION:
        return "a stored voter set needs metadata.version 3.9-IV0; see docs/troubleshooting.md for a static quorum";
    case REWRITE_E_STATIC_SETTINGS:
        return "the quorum becomes dynamic; replace controller.quorum.voters with controller.quorum.bootstrap.servers on every node";
    default: return "its epoch is too high";
    }
}

static int check_others_stopped(struct rewrite *r)
{
    if (cli_has(r->cli, "ignore-running")) return CLI_OK;
    const struct quorum_endpoint *running = voter_rewrite_find_running(&r->job, &r->arena);
    if (r->arena.failed) return cli_fail(r->cli, CLI_FAILED, "out of memory");
    if (running == NULL) return CLI_OK;
    struct dial_host host = {.port = running->port};
    char text[DIAL_TEXT_BYTES];
    (void)snprintf(host.name, sizeof(host.name), "%.*s", (int)running->host.size,
                   (const char *)running->host.data);
    dial_host_text(&host, text);
    return cli_fail(
        r->cli, CLI_FAILED,
        "a controller seems to be running at %s, so this would split the cluster in two; stop all "
        "controllers first, or add --ignore-running if something else listens there",
        text);
}

static int plan_sole(struct rewrite *r)
{
    struct out *out = &r->cli->out;
    const struct voter_log *log = &r->job.log;
    enum voter_rewrite_result result = voter_rewrite_plan_sole(&r->job);
    if (result != REWRITE_OK)
        return cli_fail(r->cli, CLI_FAILED, "node %d cannot become the only voter: %s",
                        r->job.self.id, sole_refusal_text(result));
    if (!r->job.changes) return CLI_OK;
    if (check_others_stopped(r) != CLI_OK) return CLI_FAILED;
    out_text(out, "new voter set:\n");
    show_voter(r, &r->job.self);
    if (log->torn_bytes > 0)
        out_format(out, "%u bytes of an incomplete write are dropped from %s.\n", log->torn_bytes,
                   log->last_segment);
    out_format(
        out,
        "Metadata from offset %lld on is lost, if other nodes have any: later topics, partition\n"
        "leaders, configs, ACLs and credentials. Do this on one node only, the one with the highest\n"
        "epoch and then offset, and only while all other controllers are stopped.\n",
        (long long)log->end);
    return CLI_OK;
}

/* ---- the command ----------------------------------------------------------------------------- */

static int execute(struct rewrite *r)
{
    struct disk_path copy;
    int result = voter_rewrite_copy(&r->job, &copy);
    if (result != 0) return fail_on_file(r, "make a copy, and changed nothing:", result);
    start_restore_owner(r->options.io, r->job.log_dir, copy.text);
    out_format(&r->cli->out, "The previous metadata log is kept in %s\n", copy.text);
    if (cli_flush(r->cli) != CLI_OK) return CLI_FAILED;
    result = voter_rewrite_execute(&r->job);
    if (result != 0) return fail_on_file(r, "write", result);
    out_text(&r->cli->out, "rewrote the voter set\n");
    return CLI_OK;
}

static int plan_and_execute(struct rewrite *r)
{
    struct cli *cli = r->cli;
    bool moves = cli_has(cli, "addresses");
    show_log(r);
    if (!moves && !cli_has(cli, "only-voter")) return CLI_OK;
    int code = moves ? plan_move(r) : plan_sole(r);
    if (code != CLI_OK) return code;
    if (r->job.changes && cli_has(cli, "execute")) return execute(r);
    out_text(&cli->out, r->job.changes ? "Nothing was changed; --execute does it.\n"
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
    struct rewrite r = {.cli = cli, .options.io = io, .job.options = &r.options};
    struct say_levels levels;
    struct say say = {.fd = STDERR_FILENO, .levels = &levels};
    say_levels_init(&levels, SAY_ERROR);
    arena_init(&r.arena, cli->mem, 0);
    int code = load_settings(&r, &say);
    if (code == CLI_OK) code = open_log(&r);
    if (code == CLI_OK) code = plan_and_execute(&r);
    if (r.job.lock != NULL) start_restore_owner(io, r.job.log_dir, r.job.log.dir.text);
    voter_rewrite_close(&r.job);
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
    .summary = "show or rewrite the voter set of a stopped node",
    .arguments = "--config FILE [--addresses LIST | --only-voter] [--execute]",
    .about =
        "For a quorum that cannot elect a leader. With --config alone, it shows the voters and where the node's metadata log ends.\n\n"
        "After a cluster has moved, use --addresses on every node. After a majority of the voters is lost for good, use --only-voter on the one controller with the longest log, and then add the others with `dohle cluster add-controller`.\n\n"
        "The previous metadata log is copied first. After an interruption, run the command again. Apache Kafka can open the result. docs/troubleshooting.md has the steps.",
    .options = options,
    .run = run,
    .destructive = true,
    .examples = "# Show the voters that the stopped node knows.\n"
                "dohle cluster rewrite-voters --config server.properties\n"
                "# Record that voter 1 has a new address.\n"
                "dohle cluster rewrite-voters --config server.properties \\\n"
                "    --addresses 1@new-host:9093 --execute",
};
