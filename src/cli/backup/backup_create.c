/* backup_create.c - `dohle backup create`. */
#include <stdio.h>

#include "cli/backup/copy_command.h"
#include "cli/client/metrics_file.h"
#include "cli/stop.h"
#include "copy/backup/backup.h"
#include "copy/cluster/capabilities.h"
#include "copy/selection.h"
#include "text/json_writer.h"

#define INTERVAL_SECONDS 60

static void print_point(struct cli *cli, struct backup *backup)
{
    const struct copy_job *job = backup->archive->job;
    const struct backup_state *state = &backup->state;
    const struct copy_progress *copied = &backup->copier.progress;
    const char *topic = selection_unmatched_topic(job, state);
    const char *group = selection_unmatched_group(job, state);
    char time[BACKUP_TIME_BYTES];
    char records[CLIENT_NUMBER_BYTES];
    char bytes[CLIENT_NUMBER_BYTES];
    char quotas[CLIENT_NUMBER_BYTES] = "not visible";
    if (!state->hides_quotas) (void)snprintf(quotas, sizeof(quotas), "%u", state->quotas.count);
    struct readiness_comparison found = backup_compare(backup);
    if (topic != NULL) cli_warn(cli, "--topic %s matches no topic that can be copied", topic);
    if (group != NULL)
        cli_warn(cli, "--group %s matches no group with offsets in these topics", group);
    if (backup->point_count == 1) capabilities_print_not_visible(&backup->brokers, COPY_WARNING);
    if (cli_has(cli, "json")) {
        JSON_LINE(
            &cli->out, JSON_INT("point", backup->to.sequence),
            JSON_INT("timeMs", backup->to.point_ms), JSON_UINT("addedRecords", copied->records),
            JSON_UINT("addedBytes", copied->bytes), JSON_UINT("topics", state->topics.count),
            JSON_UINT("groups", state->groups.count), JSON_UINT("acls", state->acls.count),
            JSON_UINT("quotas", state->quotas.count),
            JSON_BOOL("quotasVisible", !state->hides_quotas),
            JSON_UINT("keptTopics", backup->coverage.kept.topics.count),
            JSON_UINT("renewedPartitions", backup->renewed_count),
            JSON_BOOL("newArchive", backup->coverage.sequence == 0), JSON_OBJECT("comparison"),
            JSON_TEXT("records", readiness_standing_name(found.parts[READINESS_RECORDS])),
            JSON_TEXT("configs", readiness_standing_name(found.configs)),
            JSON_TEXT("groups", readiness_standing_name(found.parts[READINESS_GROUPS])),
            JSON_TEXT("schemas", readiness_standing_name(found.parts[READINESS_SCHEMAS])),
            JSON_TEXT("acls", readiness_standing_name(found.parts[READINESS_ACLS])), JSON_END);
        return;
    }
    out_format(
        &cli->out,
        "restore point %lld at %s: new records %s (%s), topics %u, groups %u, ACLs %u, quotas %s\n",
        (long long)backup->to.sequence, backup_time_text(backup->to.point_ms, time),
        client_count_text(copied->records, records), client_bytes_text(copied->bytes, bytes),
        state->topics.count, state->groups.count, state->acls.count, quotas);
    if (backup->coverage.sequence == 0)
        out_format(&cli->out, "started a new archive: %s had no restore point\n",
                   backup->archive->location);
    if (backup->renewed_count > 0)
        out_format(&cli->out, "the new records include whole copies: partitions %u\n",
                   backup->renewed_count);
    uint32_t unselected = 0;
    backup_foreach (kept, backup->coverage.kept.topics)
        unselected += !selection_has_topic(job, kept->name);
    if (backup->point_count == 1 && unselected > 0)
        out_format(&cli->out, "not selected, and kept from earlier points: topics %u\n",
                   unselected);
    if (backup->point_count > 1) return;
    out_text(&cli->out, "comparison:");
    for (enum readiness_part part = 0; part < READINESS_PARTS; part++)
        out_format(&cli->out, " %s %s,", readiness_part_name(part),
                   readiness_standing_name(found.parts[part]));
    out_format(&cli->out, " configs %s\n", readiness_standing_name(found.configs));
    out_text(&cli->out, "not copied: " SELECTION_NEVER_COPIED "\n");
}

static bool add_point(struct cli *cli, struct backup *backup)
{
    bool added = backup_add_point(backup, cli_has(cli, "full") ? BACKUP_FULL : BACKUP_INCREMENTAL);
    if (added) print_point(cli, backup);
    if (added && cli_flush(cli) == CLI_OK) backup_warn_if_no_topic(backup);
    return added;
}

static bool write_metrics(struct cli *cli, const struct backup *backup)
{
    struct metrics_file metrics = {"backup", backup->archive->location, backup->to.point_ms,
                                   backup->copier.total_bytes, 0};
    return metrics_file_write(cli, &metrics);
}

/* After its first restore point it outlasts any outage. */
static int follow(struct cli *cli, struct backup *backup, int64_t interval_ms)
{
    cli_stop_accept_sigterm();
    for (;;) {
        int64_t next_ms = copy_now_ms(backup->archive->job) + interval_ms;
        if (add_point(cli, backup) && backup_check_point(backup) && !write_metrics(cli, backup) &&
            backup->point_count == 1)
            return CLI_FAILED;
        if (cli_stop_signal != 0) return CLI_OK;
        if (backup->point_count == 0 || backup->to.superseded || cli_flush(cli) != CLI_OK)
            return CLI_FAILED;
        if (!copy_sleep(backup->archive->job, next_ms - copy_now_ms(backup->archive->job)))
            return CLI_OK;
    }
}

static int run_on(struct cli *cli, struct archive *archive)
{
    struct backup backup;
    long long seconds = INTERVAL_SECONDS;
    if (cli_integer(cli, "interval", (struct cli_range){1, 604800}, &seconds) != CLI_OK)
        return CLI_USAGE;
    int code = backup_open(archive, &backup);
    cli_stop_catch();
    if (code == CLI_OK && cli_has(cli, "follow"))
        code = follow(cli, &backup, seconds * 1000);
    else if (code == CLI_OK && !add_point(cli, &backup))
        code = cli_fail(cli, CLI_FAILED, "the backup is not complete; the next run continues it");
    else if (code == CLI_OK && (!backup_check_point(&backup) || !write_metrics(cli, &backup)))
        code = CLI_FAILED;
    backup_close(&backup);
    return code;
}

static int run(struct cli *cli)
{
    const char *given = NULL;
    if (cli_only_one(cli, (const char *const[]){"follow", "full", NULL}, &given) != CLI_OK)
        return CLI_USAGE;
    if (cli_has(cli, "interval") && !cli_has(cli, "follow"))
        return cli_fail(cli, CLI_USAGE, "--interval needs --follow");
    return copy_command_run(cli, ARCHIVE_CREATE, run_on);
}

static const struct cli_option options[] = {
    CLI_FLAG("follow", 'f', "Keep running, and add a restore point at each interval."),
    CLI_OPTION("interval", 0, "SECONDS", "The interval of --follow (default: 60)."),
    CLI_FLAG("allow-stale", 0, "Add a point even if the controllers do not confirm the leaders."),
    CLI_FLAG("full", 0, "Copy all records again, so that the new point needs no earlier one."),
    SELECTION_OPTIONS,
    CLI_OPTION("forget-topic", 0, "NAME", "As --exclude-topic, and do not keep its earlier copy."),
    COPIER_OPTIONS,
    METRICS_FILE_OPTION,
    ARCHIVE_OPTIONS,
    BROKERS_OPTIONS,
    CLI_FLAG("json", 'j', "Print JSON."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_backup_create;
const struct cli_command command_backup_create = {
    .name = "backup create",
    .summary = "back up a running cluster to a directory or S3",
    .arguments = "ARCHIVE [--follow] [--topic NAME]",
    .about =
        "Adds a restore point with the cluster's records, topic configs, schemas, group offsets, "
        "ACLs and quotas. ARCHIVE is a directory or s3://BUCKET/PREFIX. Each run copies the "
        "new records, and never changes or deletes an object. If it cannot copy a selected topic, "
        "it saves the rest and exits with 1. See docs/backup.md.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .examples = "dohle backup create /srv/backup -b prod:9092\n"
                "# Keep running, and add a restore point every minute.\n"
                "dohle backup create /srv/backup -b prod:9092 --follow",
};
