/* format.c - `dohle format`: the counterpart of `kafka-storage.sh format`. */
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/provision/provision_format.h"
#include "broker/raft/raft_format.h"
#include "cli/format/initial_voters.h"
#include "cli/node/start.h"
#include "core/config.h"
#include "core/metadata/feature.h"
#include "core/raft/quorum.h"
#include "io/posix/posix.h"
#include "log/format/disk.h"
#include "security/sasl/scram_argument.h"

#define CREDENTIALS_MAX 48u /* With the features, they must fit RAFT_BOOTSTRAP_RECORDS. */

struct format {
    struct cli *cli;
    struct arena arena;
    struct settings settings;
    struct provision_format job;
    struct node_format contents;
    struct initial_voters initial;
    struct node_feature *features;
    struct user_scram_credential_record credentials[CREDENTIALS_MAX];
};

/* ---- voters ---------------------------------------------------------------------------------- */

static int refuse_identity(struct format *format)
{
    uint32_t first = 0;
    while (!format->job.identity.lost[first])
        first++;
    return cli_fail(format->cli, CLI_FAILED,
                    "log directory \"%s\" contains data but no meta.properties, and %s",
                    format->job.options.log_dirs[first],
                    lost_identity_text(format->job.identity_result));
}

static int refuse_standalone(struct cli *cli)
{
    (void)cli_fail(
        cli, CLI_USAGE,
        "--standalone creates a new, empty cluster, but controller.quorum.bootstrap.servers names other controllers");
    cli_hint(cli, "to replace a disk or to join a cluster, use --no-initial-controllers");
    cli_hint(
        cli,
        "only for a cluster that has never run, list its first voters, or just this node, in --initial-controllers");
    return CLI_USAGE;
}

/* `mode` is the name of the option that was given, or NULL. */
static int report_verdict(struct format *format,
                          enum provision_format_verdict verdict,
                          const char *mode)
{
    struct cli *cli = format->cli;
    switch (verdict) {
    case FORMAT_ALLOWED: break;
    case FORMAT_E_IDENTITY: return refuse_identity(format);
    case FORMAT_E_STATIC_QUORUM:
        return cli_fail(cli, CLI_USAGE,
                        "--%s creates a dynamic quorum; omit it. For a new cluster with a dynamic "
                        "quorum, replace controller.quorum.voters with "
                        "controller.quorum.bootstrap.servers",
                        mode);
    case FORMAT_E_INITIAL_ROLE:
        return cli_fail(cli, CLI_USAGE, "--initial-controllers: node.id %d is %s",
                        format->job.options.node_id,
                        format->settings.broker_only
                            ? "listed, but process.roles is broker"
                            : "not listed; use --no-initial-controllers to add it later");
    case FORMAT_E_NOT_CONTROLLER:
        return cli_fail(cli, CLI_USAGE, "--standalone requires the controller role");
    case FORMAT_E_MODE_NEEDED:
        return cli_fail(
            cli, CLI_USAGE, "a controller without controller.quorum.voters needs %s",
            format->settings.quorum == NODE_QUORUM_JOIN
                ? "--no-initial-controllers to join a cluster or to replace a disk, or "
                  "--initial-controllers for a cluster that has never run"
                : "--standalone or --initial-controllers for a new cluster; to join one, "
                  "list its controllers in controller.quorum.bootstrap.servers");
    case FORMAT_E_SECOND_CLUSTER: return refuse_standalone(cli);
    case FORMAT_E_NOTHING_TO_JOIN:
        return cli_fail(cli, CLI_USAGE,
                        "--no-initial-controllers needs another node in "
                        "controller.quorum.bootstrap.servers");
    }
    return CLI_OK;
}

static int read_quorum(struct format *format)
{
    static const char *const modes[] = {"standalone", "initial-controllers",
                                        "no-initial-controllers", NULL};
    struct cli *cli = format->cli;
    struct provision_format *job = &format->job;
    const char *mode;
    if (cli_only_one(cli, modes, &mode) != CLI_OK) return CLI_USAGE;
    if (cli_has(cli, "standalone")) job->mode = FORMAT_MODE_STANDALONE;
    if (cli_has(cli, "initial-controllers")) job->mode = FORMAT_MODE_INITIAL;
    if (cli_has(cli, "no-initial-controllers")) job->mode = FORMAT_MODE_JOIN;
    job->may_name_others = cli->command->is_kafka_script;
    job->ignore_formatted = cli_has(cli, "ignore-formatted");
    if (job->mode == FORMAT_MODE_INITIAL && format->settings.voter_count == 0 &&
        initial_voters_read(cli, &format->settings, &format->initial) != CLI_OK)
        return CLI_USAGE;
    format->contents.voter_count = format->initial.count;
    return report_verdict(format, provision_format_plan(job), mode);
}

/* ---- features -------------------------------------------------------------------------------- */

static int16_t metadata_version(const struct format *format)
{
    if (format->job.options.metadata_version == 0) return FEATURE_METADATA_MAX;
    return format->job.options.metadata_version;
}

/* Returns why the level cannot be used, or NULL. */
static const char *add_feature(struct format *format, struct view name, int16_t level)
{
    if (view_is(name, FEATURE_KRAFT))
        return level == (format->job.options.quorum != NODE_QUORUM_STATIC)
                   ? NULL
                   : "it is 0 with controller.quorum.voters and 1 without";
    if (view_is(name, FEATURE_METADATA)) {
        if (format->job.options.metadata_version != 0)
            return "the release version is already given";
        format->job.options.metadata_version = level;
        return NULL;
    }
    for (uint32_t i = 0; i < format->contents.feature_count; i++)
        if (view_equal(format->features[i].name, name)) return "the feature is given twice";
    format->features[format->contents.feature_count++] = (struct node_feature){name, level};
    return NULL;
}

static int read_feature(struct format *format, const char *text)
{
    struct cli *cli = format->cli;
    const char *sign = strchr(text, '=');
    int64_t level;
    if (sign == NULL || !config_parse_int64(view_of_string(sign + 1), &level))
        return cli_fail(cli, CLI_USAGE, "--feature %s: expected NAME=LEVEL", text);
    const struct feature *feature =
        feature_find(config_trim(view_of(text, (uint32_t)(sign - text))));
    if (feature == NULL) return cli_fail(cli, CLI_USAGE, "--feature %s: unknown feature", text);
    if (level < feature->min || level > feature->max)
        return cli_fail(cli, CLI_USAGE, "--feature %s: the supported levels are %d to %d", text,
                        feature->min, feature->max);
    const char *error = add_feature(format, view_of_string(feature->name), (int16_t)level);
    return error == NULL ? CLI_OK : cli_fail(cli, CLI_USAGE, "--feature %s: %s", text, error);
}

static int read_features(struct format *format)
{
    int at = 0;
    for (const char *text; (text = cli_next(format->cli, "feature", &at)) != NULL;)
        if (read_feature(format, text) != CLI_OK) return CLI_USAGE;
    for (uint32_t i = 0; i < format->contents.feature_count; i++) {
        const struct feature *feature = feature_find(format->features[i].name);
        int16_t needed = feature_needs(feature, format->features[i].level);
        if (needed > metadata_version(format))
            return cli_fail(format->cli, CLI_USAGE, "--feature %s requires release version %s",
                            feature->name, feature_metadata_name(needed));
    }
    return CLI_OK;
}

/* ---- the command ----------------------------------------------------------------------------- */

static int read_credentials(struct format *format)
{
    int at = 0;
    format->contents.credentials = format->credentials;
    for (const char *text; (text = cli_next(format->cli, "add-scram", &at)) != NULL;) {
        uint32_t index = format->contents.credential_count++;
        if (index == CREDENTIALS_MAX)
            return cli_fail(format->cli, CLI_USAGE, "more than %u --add-scram options", index);
        const char *error =
            scram_argument_parse(&format->arena, view_of_string(text), &format->credentials[index]);
        if (metadata_version(format) < FEATURE_METADATA_SCRAM)
            error = "requires release version 3.5-IV2";
        if (error != NULL)
            return cli_fail(format->cli, CLI_USAGE, "--add-scram number %u: %s", index + 1, error);
    }
    return CLI_OK;
}

/* With a new id, a node can never join the cluster that its settings name. */
static int require_cluster_id(struct format *format)
{
    struct cli *cli = format->cli;
    if (cli_has(cli, "cluster-id")) return CLI_OK;
    bool alone = format->settings.quorum == NODE_QUORUM_STANDALONE;
    bool creates = cli_has(cli, "initial-controllers") || (alone && cli_has(cli, "standalone"));
    (void)cli_fail(cli, CLI_USAGE, "--cluster-id is required");
    cli_hint(
        cli,
        "an existing cluster's id is cluster.id in any node's meta.properties; `dohle cluster describe` shows it too");
    if (creates && !cli_has(cli, "ignore-formatted"))
        cli_hint(cli, "for a new cluster, `dohle format --random-uuid` prints one");
    return CLI_USAGE;
}

static int read_options(struct format *format, struct io *io, const struct say *say)
{
    struct cli *cli = format->cli;
    const char **set = cli_list(cli, cli->given_count, sizeof(*set));
    CLI_LIST(cli, format->features, cli->given_count);
    struct settings_source source = {
        .file = cli_value(cli, "config"), .data = cli_value(cli, "data"), .set = set};
    int at = 0;
    for (const char *text; (text = cli_next(cli, "set", &at)) != NULL;)
        set[source.set_count++] = text;
    int code = (int)start_load_settings(cli, source, &format->settings, &format->arena, say);
    if (code == CLI_OK) code = require_cluster_id(format);
    if (code == CLI_OK) code = (int)start_options(cli, &format->settings, io, &format->job.options);
    format->contents =
        (struct node_format){.voters = format->initial.voters, .features = format->features};
    format->job.options.format = &format->contents;
    if (code == CLI_OK) code = read_quorum(format);
    if (code == CLI_OK) code = read_features(format);
    if (code == CLI_OK) code = read_credentials(format);
    if (code == CLI_OK && format->settings.broker_only &&
        (cli_has(cli, "add-scram") || cli_has(cli, "feature") || cli_has(cli, "release-version")))
        cli_warn(cli,
                 "credentials and feature levels take effect only where controllers are formatted");
    return code;
}

static void print_result(struct cli *cli, const struct provision_format *job)
{
    const struct node_options *node = &job->options;
    for (uint32_t i = 0; i < node_dir_count(node); i++) {
        const char *done = job->formatted[i] ? "formatted" : "already formatted";
        if (job->identity.lost_count > 0 && !job->identity.lost[i]) continue;
        out_format(&cli->out, "%s: %s for node %d of cluster %s\n", node->log_dirs[i],
                   job->identity.lost[i] ? "restored meta.properties" : done, node->node_id,
                   node->cluster_id);
    }
    if (cli_has(cli, "add-scram") && !job->formatted[node->metadata_dir])
        cli_warn(cli, "--add-scram has no effect on a formatted node; use `dohle user set`");
}

/* After `sudo dohle format`, the node's user must be able to open the new files. */
static void restore_owners(struct io *io, const struct node_options *node)
{
    for (uint32_t i = 0; i < node_dir_count(node); i++) {
        const char *dir = node->log_dirs[i];
        struct stat status;
        if (stat(dir, &status) != 0 || status.st_uid == 0) continue;
        start_restore_owner(io, dir, dir);
        start_restore_owner(io, dir, disk_join(dir, QUORUM_TOPIC "-0").text);
    }
}

static int format_directories(struct cli *cli, struct io *io)
{
    struct format format = {.cli = cli};
    struct say_levels levels;
    struct say say = {.fd = STDERR_FILENO, .levels = &levels};
    say_levels_init(&levels, SAY_WARN);
    arena_init(&format.arena, cli->mem, 0);
    int code = read_options(&format, io, &say);
    if (code == CLI_OK && provision_format_run(&format.job) != 0) code = CLI_FAILED;
    if (code == CLI_OK) restore_owners(io, &format.job.options);
    if (code == CLI_OK) print_result(cli, &format.job);
    if (code == CLI_OK && format.job.mode == FORMAT_MODE_STANDALONE &&
        format.settings.quorum == NODE_QUORUM_JOIN &&
        format.job.formatted[format.job.options.metadata_dir])
        cli_warn(
            cli,
            "this node begins a new, empty cluster. If the controllers of controller.quorum.bootstrap.servers already form one, do not start it; empty its directories, and format it with --no-initial-controllers");
    settings_close(&format.settings);
    arena_free(&format.arena);
    return code;
}

static int print_uuid(struct cli *cli, struct io *io)
{
    char text[23];
    if (cli->given_count > 1)
        return cli_fail(cli, CLI_USAGE, "--random-uuid takes no other option");
    log_uuid_print(io_random_uuid(io), text);
    out_format(&cli->out, "%s\n", text);
    return CLI_OK;
}

static int run(struct cli *cli)
{
    struct io *io = posix_new(cli->mem);
    if (io == NULL) return cli_fail(cli, CLI_FAILED, "could not set up I/O: %s", strerror(errno));
    int code = cli_has(cli, "random-uuid") ? print_uuid(cli, io) : format_directories(cli, io);
    io_free(io);
    return code;
}

static const struct cli_option options[] = {
    CLI_OPTION("config", 'c', "FILE", "The node's server.properties."),
    CLI_OPTION("cluster-id", 't', "ID", "The cluster id, which is the same on every node."),
    CLI_FLAG("standalone", 's', "Create a cluster whose only controller is this node."),
    CLI_OPTION("initial-controllers",
               'I',
               "LIST",
               "ID@HOST:PORT:DIRECTORY-ID,... of all initial controllers."),
    CLI_FLAG("no-initial-controllers", 'N', "This node joins an existing quorum."),
    CLI_OPTION("release-version",
               'r',
               "RELEASE",
               "The initial metadata.version, such as 4.2 or 4.2-IV1 (default: the newest)."),
    CLI_OPTION("feature", 'f', "NAME=LEVEL", "Initial level of a feature; may be repeated."),
    CLI_OPTION("add-scram",
               'S',
               "CREDENTIAL",
               "SCRAM-SHA-256=[name=NAME,password=PASSWORD]; may be repeated."),
    CLI_FLAG("ignore-formatted", 'g', "Skip directories that are already formatted."),
    CLI_OPTION("data", 'd', "DIR", "Data directory, instead of log.dirs."),
    CLI_OPTION("set", 0, "NAME=VALUE", "Override one setting of the file; may be repeated."),
    CLI_FLAG("random-uuid", 0, "Only print a new cluster id or directory id."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_format;
const struct cli_command command_format = {
    .name = "format",
    .summary = "format the log directories of a cluster's node",
    .arguments = "--config FILE --cluster-id ID [OPTION]...\n--random-uuid",
    .about =
        "Takes the options of `kafka-storage.sh format`, and never overwrites data. `dohle "
        "start` formats the empty directories of a standalone node, a broker or an observer; use "
        "this command for the voters of a cluster, feature levels and SCRAM users. "
        "It also restores a lost meta.properties.",
    .options = options,
    .run = run,
    .argparse_spellings = true,
    .examples = "# Format the only controller of a new cluster.\n"
                "dohle format --config server.properties --standalone \\\n"
                "    --cluster-id \"$(dohle format --random-uuid)\"\n"
                "# Format a node that joins a cluster, or that has a new disk.\n"
                "dohle format --config node2.properties --no-initial-controllers \\\n"
                "    --cluster-id \"$CLUSTER_ID\"",
};
