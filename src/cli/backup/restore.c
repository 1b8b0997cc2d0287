/* restore.c - `dohle restore`. */
#include "copy/restore/restore.h"

#include "cli/backup/copy_command.h"
#include "cli/timestamp.h"
#include "copy/selection.h"
#include "core/config.h"
#include "text/json_writer.h"
#include "text/table.h"

static void warn_about_retention(struct restore *restore, const struct backup_topic *topic)
{
    int64_t retention_ms = -1;
    int64_t age_ms = copy_wall_ms(restore->job) - restore->time_ms;
    if (config_list_has(backup_config(topic, "cleanup.policy"), VIEW("delete")) &&
        config_parse_int64(backup_config(topic, "retention.ms"), &retention_ms) &&
        retention_ms >= 0 && age_ms > retention_ms / 2)
        copy_warn(
            restore->job,
            "retention will soon delete %s restored records of topic \"%.*s\"; --topic-config retention.ms=-1 keeps them",
            age_ms > retention_ms ? "all" : "the older", BACKUP_TEXT(topic->target));
}

static void print_plan(struct out *out, struct restore *restore)
{
    static const struct table_column columns[] = {
        TABLE_LEFT("topic", 0), TABLE_RIGHT("partitions", 40), TABLE_RIGHT("replicas", 50),
        TABLE_RIGHT("offsets", 66), TABLE_LEFT("action", 68)};
    const struct backup_state *state = &restore->state;
    char time[BACKUP_TIME_BYTES];
    char number[CLIENT_NUMBER_BYTES];
    out_format(out, "restore point %lld %s %s\n\n", (long long)restore->point->sequence,
               restore->from.point == restore->point ? "at" : "and the records up to",
               backup_time_text(restore->time_ms, time));
    TABLE_HEADINGS(out, columns);
    backup_foreach (topic, state->topics) {
        uint64_t offsets = 0;
        const char *action = topic->exists ? "resume" : "create";
        backup_foreach (partition, topic->partitions)
            offsets += (uint64_t)(partition->end - partition->start);
        TABLE_ROW(out, columns, topic->target, TABLE_CELL("%u", topic->partitions.count),
                  TABLE_CELL("%d", (int)topic->replication_factor),
                  view_of_string(client_count_text(offsets, number)),
                  view_equal(topic->name, topic->target)
                      ? view_of_string(action)
                      : TABLE_CELL("%s from %.*s", action, BACKUP_TEXT(topic->name)));
    }
    out_format(
        out,
        "\nto restore: data %s, groups %u, ACLs %u, quotas %u\nnot in a backup: " SELECTION_NEVER_COPIED
        "\n",
        client_bytes_text(restore->from.size_bytes, number), state->groups.count, state->acls.count,
        state->quotas.count);
}

static const struct {
    const char *name, *text;
} reasons[] = {
    [RESTORE_DAMAGED] = {"damaged",         "are missing: the archive is damaged"                     },
    [RESTORE_ABORTED] = {"aborted",
                         "have a transaction that is aborted, because its outcome is lost"            },
    [RESTORE_DELETED] = {"deleted",         "are missing: the cluster deleted them during the restore"},
    [RESTORE_EXPIRED] = {"expired",         "are missing: retention has already deleted them"         },
    [RESTORE_RETENTION_MS] = {"retention.ms",
                         "are older than retention.ms, and can be deleted at any time"                },
    [RESTORE_RETENTION_BYTES] = {"retention.bytes",
                         "exceed retention.bytes, and can be deleted at any time"                     },
};

static struct view target_of(const struct restore *restore, const struct restore_loss *loss)
{
    const struct backup_topic *topic = backup_find_topic(&restore->state, loss->range.topic);
    return topic != NULL ? topic->target : loss->range.topic;
}

static void warn_about_losses(const struct restore *restore, uint32_t first)
{
    for (uint32_t i = first; i < restore->losses.count; i++) {
        const struct restore_loss *loss = &restore->losses.items[i];
        copy_warn(restore->job, "offsets %lld to %lld of %.*s-%d %s", (long long)loss->range.start,
                  (long long)loss->range.end - 1, BACKUP_TEXT(target_of(restore, loss)),
                  (int)loss->range.partition, reasons[loss->reason].text);
    }
}

static bool is_missing(const struct restore_loss *loss)
{
    return loss->reason <= RESTORE_EXPIRED;
}

static bool is_whole(const struct restore *restore)
{
    backup_foreach (loss, restore->losses)
        if (is_missing(loss)) return false;
    return restore->unreadable_point == 0;
}

static void put_loss(struct json_writer *w,
                     const struct restore *restore,
                     const struct restore_loss *loss)
{
    JSON_ELEMENT(
        w, JSON_STRING("topic", target_of(restore, loss)),
        JSON_INT("partition", loss->range.partition), JSON_INT("start", loss->range.start),
        JSON_INT("end", loss->range.end), JSON_TEXT("reason", reasons[loss->reason].name),
        JSON_IF(loss->reason == RESTORE_ABORTED, JSON_INT("sourceProducerId", loss->producer_id)));
}

static void print_json(struct out *out, const struct restore *restore, const char *status)
{
    struct json_writer w = {.out = out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_INT("point", restore->point->sequence),
             JSON_INT("timeMs", restore->time_ms), JSON_TEXT("status", status),
             JSON_IF(restore->unreadable_point > 0,
                     JSON_INT("unreadablePoint", restore->unreadable_point)),
             JSON_UINT("topics", restore->state.topics.count),
             JSON_UINT("bytes", restore->from.size_bytes), JSON_ARRAY("missing"));
    backup_foreach (loss, restore->losses)
        if (is_missing(loss)) put_loss(&w, restore, loss);
    JSON_PUT(&w, JSON_END, JSON_ARRAY("expiring"));
    backup_foreach (loss, restore->losses)
        if (!is_missing(loss)) put_loss(&w, restore, loss);
    json_writer_end_line(&w);
}

static int confirm_and_restore(struct cli *cli, struct restore *restore)
{
    uint32_t planned_count = restore->losses.count;
    if (!cli_has(cli, "json"))
        print_plan(&cli->out, restore);
    else if (cli_has(cli, "dry-run") || !cli_has(cli, "yes"))
        print_json(&cli->out, restore, "planned");
    int code = cli_flush(cli);
    backup_foreach (topic, restore->state.topics)
        warn_about_retention(restore, topic);
    warn_about_losses(restore, 0);
    if (code != CLI_OK || cli_has(cli, "dry-run")) return code;
    code = cli_confirm(cli, "Restore this?");
    if (code != CLI_OK) return code;
    code = restore_execute(restore);
    warn_about_losses(restore, planned_count);
    if (cli_has(cli, "json"))
        print_json(&cli->out, restore, code == CLI_OK ? "restored" : "unfinished");
    else if (code == CLI_OK)
        out_format(&cli->out, "restored point %lld%s\n", (long long)restore->point->sequence,
                   is_whole(restore) ? "" : ", except for what the warnings name as missing");
    return code;
}

static int run_on(struct cli *cli, struct archive *archive)
{
    struct restore restore;
    struct restore_choice choice = {.at = cli_value(cli, "at"),
                                    .accepts_loss = cli_has(cli, "accept-loss"),
                                    .skips_room_check = cli_has(cli, "no-space-check")};
    const char *given = NULL;
    if (cli_only_one(cli, (const char *const[]){"point", "at", NULL}, &given) != CLI_OK ||
        cli_integer(cli, "point", (struct cli_range){1, INT64_MAX}, &choice.point) != CLI_OK)
        return CLI_USAGE;
    if (cli_has(cli, "at") &&
        !timestamp_parse_instant(cli_value(cli, "at"), copy_wall_ms(archive->job), &choice.at_ms))
        return cli_fail(cli, CLI_USAGE,
                        "--at must be a time, such as -10m or 2026-11-30T10:00:00Z");
    int code = restore_open(archive, choice, &restore);
    if (code == CLI_OK) code = confirm_and_restore(cli, &restore);
    restore_close(&restore);
    return code;
}

static int run(struct cli *cli)
{
    return copy_command_run(cli, ARCHIVE_EXISTING, run_on);
}

static const struct cli_option options[] = {
    CLI_OPTION("at", 0, "TIME", "Restore the records up to this time, such as -10m."),
    CLI_OPTION("point", 0, "N", "Use this restore point (default: the latest)."),
    SELECTION_OPTIONS,
    RENAME_OPTION,
    CLI_OPTION("replication-factor",
               0,
               "N",
               "For all restored topics (default: as in the source)."),
    CLI_OPTION("topic-config",
               0,
               "NAME=VALUE",
               "Set this config on all restored topics; may be repeated."),
    CLI_FLAG("accept-loss", 0, "Restore what is intact, and list the rest."),
    CLI_FLAG("no-space-check", 0, "Start even if the records do not seem to fit."),
    CLI_FLAG("dry-run", 0, "Only show the plan."),
    CLI_FLAG("yes", 'y', "Do not ask for confirmation."),
    COPIER_OPTIONS,
    ARCHIVE_OPTIONS,
    BROKERS_OPTIONS,
    CLI_FLAG("json", 'j', "Print JSON."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_restore;
const struct cli_command command_restore = {
    .name = "restore",
    .summary = "restore a backup into a running cluster, with the same offsets",
    .arguments = "ARCHIVE [--topic NAME] [--at TIME | --point N]",
    .about =
        "Shows its plan, and then creates and fills the topics, and sets their groups' offsets. "
        "Without --topic, it also adds the ACLs and quotas. It never writes to an existing topic. "
        "If it is interrupted, the same command resumes it. See docs/backup.md.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .examples = "# Restore a deleted topic.\n"
                "dohle restore /srv/backup -b prod:9092 --topic orders\n"
                "# Restore the first restore point's copy beside the present topic.\n"
                "dohle restore /srv/backup -b prod:9092 --topic orders --point 1 \\\n"
                "    --rename orders=orders-old",
};
