/* mirror_run.c - `dohle mirror run`. */
#include "cli/client/metrics_file.h"
#include "cli/mirror/mirror_command.h"
#include "cli/stop.h"
#include "copy/cluster/capabilities.h"
#include "copy/mirror/preview/preview.h"
#include "copy/mirror/run.h"

#define INTERVAL_SECONDS 10

static void print_first_round(struct cli *cli, struct mirror *mirror)
{
    struct copy_job *job = mirror->job;
    const char *topic = selection_unmatched_topic(job, &mirror->source);
    const char *group = selection_unmatched_group(job, &mirror->groups.read.all);
    const char *rename = rename_unmatched(job, &mirror->source);
    char records[CLIENT_NUMBER_BYTES];
    char bytes[CLIENT_NUMBER_BYTES];
    copy_hide_progress(job);
    job->show_progress = NULL;
    if (topic != NULL) cli_warn(cli, "--topic %s matches no topic that can be copied", topic);
    if (rename != NULL) cli_warn(cli, "--rename %s applies to no topic", rename);
    if (group != NULL)
        cli_warn(cli, "--group %s matches no group with offsets in these topics", group);
    out_format(
        &cli->out,
        "mirrored: new records %s (%s), topics %u, groups %u\nnot copied: %s%s" SELECTION_NEVER_COPIED
        "\n",
        client_count_text(mirror->copier.progress.records, records),
        client_bytes_text(mirror->copier.progress.bytes, bytes), mirror->copy.topics.count,
        mirror->groups.read.all.groups.count, mirror_copies_access(job, "acls") ? "" : "ACLs, ",
        mirror_copies_access(job, "quotas") && capabilities_lists_quotas(&mirror->from)
            ? ""
            : "quotas, ");
    capabilities_print_not_visible(&mirror->from, COPY_OUTPUT);
}

static bool on_round(void *context, struct mirror *mirror, const struct mirror_round *round)
{
    struct cli *cli = context;
    struct metrics_file metrics = {"mirror", cli_value(cli, "from"), round->began_ms,
                                   mirror->copier.total_bytes, round->problem_count};
    if (round->number == 1) print_first_round(cli, mirror);
    bool written = metrics_file_write(cli, &metrics);
    return cli_flush(cli) == CLI_OK && (written || !cli_has(cli, "once"));
}

static int run_on(struct cli *cli, struct mirror *mirror)
{
    long long seconds = cli_has(cli, "once") ? 0 : INTERVAL_SECONDS;
    int code = cli_integer(cli, "interval", (struct cli_range){1, 3600}, &seconds);
    if (code == CLI_OK) code = mirror_prepare_copy(mirror);
    if (code != CLI_OK) return code;
    if (cli_has(cli, "dry-run")) return preview_run(mirror);
    if (seconds > 0) {
        cli_stop_catch();
        cli_stop_accept_sigterm();
    }
    return mirror_run(mirror, seconds * 1000, on_round, cli);
}

static int run(struct cli *cli)
{
    const char *given = NULL;
    if (cli_only_one(cli, (const char *const[]){"once", "interval", NULL}, &given) != CLI_OK)
        return CLI_USAGE;
    if (!cli_has(cli, "from")) return cli_fail(cli, CLI_USAGE, "--from HOST:PORT is required");
    return mirror_command_run(cli, run_on);
}

static const struct cli_option options[] = {
    MIRROR_OPTIONS,
    MIRROR_COPY_OPTIONS,
    CLI_FLAG("once", 0, "Copy what the source has now, and exit."),
    CLI_FLAG("dry-run", 'n', "Change nothing, and print what would not carry over."),
    CLI_OPTION("interval",
               0,
               "SECONDS",
               "How often to copy new topics, configs, ACLs and quotas (default: 10)."),
    METRICS_FILE_OPTION,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_mirror_run;
const struct cli_command command_mirror_run = {
    .name = "mirror run",
    .summary = "keep read-only copies of another cluster's topics",
    .arguments = "--from HOST:PORT [--topic NAME] [--once] [--dry-run]",
    .about =
        "Copies records with their offsets, and follows new topics, partitions, configs and group "
        "offsets until it is stopped. Without --topic and --rename, it also copies ACLs and quotas. "
        "It only reads from the source. See docs/mirror.md.",
    .options = options,
    .run = run,
    .examples = "dohle mirror run --from prod:9092 -b standby:9092\n"
                "# Only show which users, quotas and configs would not carry over.\n"
                "dohle mirror run --dry-run --from prod:9092 -b standby:9092",
};
