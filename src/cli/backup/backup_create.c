/* backup_create.c - `dohle backup create`: copies from a cluster to an archive.
 *
 * It first catches up, which may take hours. Then it reads the groups and copies the little that is
 * new, so that a restore point describes a short span of time. While a followed cluster is idle,
 * there is nothing to catch up with. */
#include "cli/backup/archive_destination.h"
#include "cli/backup/capture.h"
#include "cli/backup/cluster_source.h"
#include "cli/backup/selection.h"
#include "cli/backup/transactions.h"
#include "cli/client/metrics_file.h"
#include "cli/stop.h"
#include "sys/clock.h"
#include "text/json_writer.h"

#define INTERVAL_SECONDS 60

struct backup {
    struct archive *archive;
    struct brokers brokers;
    struct copier copier;
    struct arena arena; /* Of `state`; for one restore point. */
    struct backup_state state;
    struct cluster_source from;
    struct archive_destination to;
    uint64_t point_count; /* Added by this process. */
    bool was_idle;        /* Its last attempt added a restore point without new records. */
};

static enum copy_result catch_up(void *context)
{
    struct backup *backup = context;
    struct cli *cli = backup->archive->cli;
    enum copy_result result = capture_topics(&backup->brokers, &backup->arena, &backup->state);
    if (result != COPY_OK) return result;
    const char *unmatched = selection_unmatched_topic(cli, &backup->state);
    if (unmatched == NULL || backup->to.sequence > 0) return cluster_source_copy(&backup->from);
    (void)cli_fail(cli, CLI_FAILED,
                   "--topic %s matches no topic that can be copied; see `dohle topic list`",
                   unmatched);
    return COPY_FAILED;
}

static enum copy_result reach_point(void *context)
{
    struct backup *backup = context;
    struct brokers *brokers = &backup->brokers;
    uint64_t fingerprint = capture_fingerprint(brokers);
    enum copy_result result = capture_topics(brokers, &backup->arena, &backup->state);
    if (result == COPY_OK) result = capture_acls(brokers, &backup->arena, &backup->state);
    if (result == COPY_OK) result = capture_quotas(brokers, &backup->arena, &backup->state);
    if (result == COPY_OK) result = capture_groups(brokers, &backup->arena, &backup->state);
    if (result == COPY_OK) result = cluster_source_copy(&backup->from);
    if (result != COPY_OK) return result;
    if (backup->from.met_compaction)
        return brokers_later(brokers, "compaction keeps overtaking the backup");
    if (!talk_try_metadata(&brokers->talk))
        return brokers_later(brokers, "%s", brokers->talk.problem);
    if (capture_fingerprint(brokers) != fingerprint)
        return brokers_later(
            brokers,
            "topics or group coordinators keep changing; --exclude-topic leaves out short-lived topics");
    return COPY_OK;
}

static bool copy_cluster(struct backup *backup)
{
    struct brokers *brokers = &backup->brokers;
    enum copy_result result =
        backup->was_idle && brokers_renew(brokers) ? reach_point(backup) : COPY_RETRY;
    if (result == COPY_FAILED ||
        (result == COPY_RETRY && !brokers_retry(brokers, catch_up, backup)))
        return false;
    if ((result != COPY_OK || backup->copier.offsets_done > 0) &&
        !brokers_retry(brokers, reach_point, backup))
        return false;
    transactions_decide(&backup->state, &backup->arena);
    return true;
}

static void print_point(struct backup *backup)
{
    struct cli *cli = backup->archive->cli;
    const struct backup_state *state = &backup->state;
    const struct client_progress *copied = &backup->copier.progress;
    const char *topic = selection_unmatched_topic(cli, state);
    const char *group = selection_unmatched_group(cli, state);
    char time[BACKUP_TIME_BYTES];
    char records[CLIENT_NUMBER_BYTES];
    char bytes[CLIENT_NUMBER_BYTES];
    if (topic != NULL) cli_warn(cli, "--topic %s matches no topic that can be copied", topic);
    if (group != NULL)
        cli_warn(cli, "--group %s matches no group with offsets in these topics", group);
    if (cli_has(cli, "json")) {
        JSON_LINE(&cli->out, JSON_INT("point", backup->to.sequence),
                  JSON_INT("timeMs", backup->to.point_ms),
                  JSON_UINT("addedRecords", copied->records),
                  JSON_UINT("addedBytes", copied->bytes), JSON_UINT("topics", state->topics.count),
                  JSON_UINT("groups", state->groups.count), JSON_UINT("acls", state->acls.count),
                  JSON_UINT("quotas", state->quotas.count));
        return;
    }
    out_format(
        &cli->out,
        "restore point %lld at %s: new records %s (%s), topics %u, groups %u, ACLs %u, quotas %u\n",
        (long long)backup->to.sequence, backup_time_text(backup->to.point_ms, time),
        client_count_text(copied->records, records), client_bytes_text(copied->bytes, bytes),
        state->topics.count, state->groups.count, state->acls.count, state->quotas.count);
    if (backup->point_count == 0) out_text(&cli->out, "not copied: " SELECTION_NEVER_COPIED "\n");
}

/* Each restore point begins with what the archive has, so a failure leaves nothing to undo. */
static bool add_point(struct backup *backup)
{
    struct cli *cli = backup->archive->cli;
    client_progress_begin(&backup->copier.progress);
    backup->copier.offsets_done = 0;
    bool added =
        archive_destination_open(backup->archive, &backup->arena, &backup->state, &backup->to);
    if (cli_has(cli, "full")) archive_destination_start_over(&backup->to);
    backup->from =
        (struct cluster_source){&backup->brokers, &backup->copier, &backup->state, &backup->arena,
                                .point_ms = cli_has(cli, "full") ? 0 : backup->to.point_ms};
    added = added && copy_cluster(backup) &&
            archive_destination_add_point(&backup->to, backup->from.goal_ms);
    client_progress_end(&backup->copier.progress);
    if (added) print_point(backup);
    backup->point_count += added;
    backup->was_idle = added && backup->copier.offsets_done == 0;
    archive_destination_close(&backup->to);
    arena_free(&backup->arena);
    return added;
}

static bool write_metrics(const struct backup *backup)
{
    struct metrics_file metrics = {"backup", backup->archive->location, backup->to.point_ms,
                                   backup->copier.total_bytes, 0};
    return metrics_file_write(backup->archive->cli, &metrics);
}

/* After its first restore point it outlasts any outage. */
static int follow(struct backup *backup, int64_t interval_ms)
{
    cli_stop_accept_sigterm();
    for (;;) {
        int64_t next_ms = clock_now_ms() + interval_ms;
        if (add_point(backup) && !write_metrics(backup) && backup->point_count == 1)
            return CLI_FAILED;
        if (cli_stop_signal != 0) return CLI_OK;
        if (backup->point_count == 0 || backup->to.superseded ||
            cli_flush(backup->archive->cli) != CLI_OK)
            return CLI_FAILED;
        if (!copier_sleep(clock_left_ms(next_ms))) return CLI_OK;
    }
}

static int run_on(struct archive *archive)
{
    struct cli *cli = archive->cli;
    struct backup backup = {.archive = archive};
    long long seconds = INTERVAL_SECONDS;
    if (cli_integer(cli, "interval", (struct cli_range){1, 604800}, &seconds) != CLI_OK ||
        copier_init(cli, &backup.copier) != CLI_OK)
        return CLI_USAGE;
    backup.copier.destination = &backup.to.base;
    arena_init(&backup.arena, cli->mem, 0);
    int code = brokers_open(cli, BROKERS_SOURCE, archive->retry_ms, &backup.brokers);
    cli_stop_catch();
    if (code == CLI_OK && cli_has(cli, "follow"))
        code = follow(&backup, seconds * 1000);
    else if (code == CLI_OK && !add_point(&backup))
        code = cli_fail(cli, CLI_FAILED, "the backup is not complete; the next run continues it");
    else if (code == CLI_OK && !write_metrics(&backup))
        code = CLI_FAILED;
    brokers_close(&backup.brokers);
    return code;
}

static int run(struct cli *cli)
{
    const char *given = NULL;
    if (cli_only_one(cli, (const char *const[]){"follow", "full", NULL}, &given) != CLI_OK)
        return CLI_USAGE;
    if (cli_has(cli, "interval") && !cli_has(cli, "follow"))
        return cli_fail(cli, CLI_USAGE, "--interval needs --follow");
    return archive_run(cli, ARCHIVE_APPEND, run_on);
}

static const struct cli_option options[] = {
    CLI_FLAG("follow", 'f', "Keep running, and add a restore point at each interval."),
    CLI_OPTION("interval", 0, "SECONDS", "The interval of --follow (default: 60)."),
    CLI_FLAG("full", 0, "Copy all records again, so that the new point needs no earlier one."),
    SELECTION_OPTIONS,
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
        "ACLs and quotas. ARCHIVE is a directory or s3://BUCKET/PREFIX. Each run copies only "
        "the new records, and never changes or deletes an object. See docs/backup.md.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .examples = "dohle backup create /srv/backup -b prod:9092\n"
                "# Keep running, and add a restore point every minute.\n"
                "dohle backup create /srv/backup -b prod:9092 --follow",
};
