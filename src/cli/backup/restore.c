/* restore.c - `dohle restore`. */
#include "copy/restore/restore.h"

#include "cli/backup/copy_command.h"
#include "cli/backup/offsets_plan.h"
#include "cli/timestamp.h"
#include "copy/selection.h"
#include "text/json_writer.h"
#include "text/table.h"

static void warn_about_adoption(const struct restore *restore, const struct backup_topic *topic)
{
    const struct restore_adoption *adoption = restore_adoption_of(restore, topic);
    if (adoption->state == ADOPTION_NONE) return;
    if ((uint32_t)adoption->partition_count < topic->partitions.count)
        copy_warn(restore->job, "the empty topic \"%.*s\" gets %u partitions instead of %d",
                  VIEW_ARG(topic->target), topic->partitions.count, adoption->partition_count);
    if (adoption->replication_factor != topic->replication_factor)
        copy_warn(
            restore->job,
            "the empty topic \"%.*s\" keeps its replication factor of %d; for %d, first run `dohle topic delete %.*s`",
            VIEW_ARG(topic->target), adoption->replication_factor, (int)topic->replication_factor,
            VIEW_ARG(topic->target));
    backup_foreach (config, adoption->configs)
        copy_warn(
            restore->job,
            "the empty topic \"%.*s\" gets %.*s=%.*s instead of \"%.*s\"; --topic-config overrides that",
            VIEW_ARG(topic->target), VIEW_ARG(config->name), VIEW_ARG(config->value),
            VIEW_ARG(backup_value(&adoption->old_configs, config->name)));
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
        const struct restore_adoption *adoption = restore_adoption_of(restore, topic);
        bool is_adopted = adoption->state != ADOPTION_NONE;
        const char *action = topic->exists ? "resume" : "create";
        if (is_adopted) action = "fill";
        if (topic->is_tail) action = "put back";
        backup_foreach (partition, topic->partitions)
            offsets += (uint64_t)(partition->end - partition->start);
        TABLE_ROW(out, columns, topic->target, TABLE_CELL("%u", topic->partitions.count),
                  TABLE_CELL("%d", is_adopted ? adoption->replication_factor
                                              : (int)topic->replication_factor),
                  view_of_string(client_count_text(offsets, number)),
                  view_equal(topic->name, topic->target)
                      ? view_of_string(action)
                      : TABLE_CELL("%s from %.*s", action, VIEW_ARG(topic->name)));
    }
    out_format(
        out,
        "\nto restore: data %s, groups %u, ACLs %u, quotas %u\nnot in a backup: " SELECTION_NEVER_COPIED
        "\n",
        client_bytes_text(restore->from.size_bytes, number), state->groups.count, state->acls.count,
        state->quotas.count);
}

/* clang-format off */
static const struct {
    const char *name, *text, *hint;
} reasons[] = {
    [RESTORE_DAMAGED] = {"damaged", "are missing: the archive is damaged", NULL},
    [RESTORE_ABORTED] = {"aborted", "have a transaction that is aborted, because its outcome is lost",
        "a consumer with isolation.level=read_uncommitted reads the aborted records"},
    [RESTORE_DELETED] = {"deleted", "are missing: the cluster deleted them during the restore", NULL},
    [RESTORE_EXPIRED] = {"expired", "are missing: retention has already deleted them",
        "to get them, run `dohle topic delete TOPIC`, and restore it with --topic-config retention.ms=-1 --topic-config retention.bytes=-1"},
    [RESTORE_RETENTION_MS] = {"retention.ms", "are older than retention.ms, and can be deleted at any time",
        "to keep them, run `dohle topic alter TOPIC -c retention.ms=-1` at once"},
    [RESTORE_RETENTION_BYTES] = {"retention.bytes", "exceed retention.bytes, and can be deleted at any time",
        "to keep them, run `dohle topic alter TOPIC -c retention.bytes=-1` at once"},
};
/* clang-format on */

static struct view target_of(const struct restore *restore, const struct restore_loss *loss)
{
    const struct backup_topic *topic = backup_find_topic(&restore->state, loss->range.topic);
    return topic != NULL ? topic->target : loss->range.topic;
}

static void warn_about_losses(const struct restore *restore, uint32_t first)
{
    bool met[ARRAY_SIZE(reasons)] = {0};
    for (uint32_t i = first; i < restore->losses.count; i++) {
        const struct restore_loss *loss = &restore->losses.items[i];
        copy_warn(restore->job, "offsets %lld to %lld of %.*s-%d %s", (long long)loss->range.start,
                  (long long)loss->range.end - 1, VIEW_ARG(target_of(restore, loss)),
                  (int)loss->range.partition, reasons[loss->reason].text);
        met[loss->reason] = true;
    }
    for (size_t i = 0; i < ARRAY_SIZE(reasons); i++)
        if (met[i] && reasons[i].hint != NULL) copy_hint(restore->job, "%s", reasons[i].hint);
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
        warn_about_adoption(restore, topic);
    if (restore->state.omitted.count > 0)
        copy_warn(restore->job, "this restore point is incomplete: its backup left out \"%.*s\"%s",
                  VIEW_ARG(restore->state.omitted.items->value),
                  restore->state.omitted.count > 1 ? " and more" : "");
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

static int read_scope(struct cli *cli, const struct copy_job *job, enum restore_scope *out)
{
    static const char *const others[] = {"replication-factor", "topic-config", "accept-loss",
                                         "no-space-check"};
    if (!cli_has(cli, "offsets-only"))
        return cli_has(cli, "overwrite-offsets")
                   ? cli_fail(cli, CLI_USAGE, "--overwrite-offsets needs --offsets-only")
                   : CLI_OK;
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        if (cli_has(cli, others[i]))
            return cli_fail(cli, CLI_USAGE, "--%s does not apply with --offsets-only", others[i]);
    if (selection_skips(job, "groups"))
        return cli_fail(cli, CLI_USAGE, "--skip groups leaves nothing for --offsets-only");
    *out = cli_has(cli, "overwrite-offsets") ? RESTORE_ALL_OFFSETS : RESTORE_MISSING_OFFSETS;
    return CLI_OK;
}

static int run_on(struct cli *cli, struct archive *archive)
{
    struct restore restore;
    struct restore_choice choice = {.at = cli_value(cli, "at"),
                                    .accepts_loss = cli_has(cli, "accept-loss"),
                                    .skips_room_check = cli_has(cli, "no-space-check")};
    const char *given = NULL;
    if (read_scope(cli, archive->job, &choice.scope) != CLI_OK ||
        cli_only_one(cli, (const char *const[]){"point", "at", NULL}, &given) != CLI_OK ||
        cli_integer(cli, "point", (struct cli_range){1, INT64_MAX}, &choice.point) != CLI_OK)
        return CLI_USAGE;
    if (cli_has(cli, "at") &&
        !timestamp_parse_instant(cli_value(cli, "at"), copy_wall_ms(archive->job), &choice.at_ms))
        return cli_fail(cli, CLI_USAGE,
                        "--at must be a time, such as -10m or 2026-11-30T10:00:00Z");
    int code = restore_open(archive, choice, &restore);
    if (code == CLI_OK)
        code = choice.scope == RESTORE_EVERYTHING ? confirm_and_restore(cli, &restore)
                                                  : offsets_plan_confirm(cli, &restore);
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
    CLI_FLAG("offsets-only", 0, "Restore only group offsets, for topics that exist."),
    CLI_FLAG("overwrite-offsets", 0, "With --offsets-only: replace the offsets that groups have."),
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
        "Without --topic, it also adds the ACLs and quotas. It fills an existing topic only if "
        "that never had a record. If it is interrupted, the same command resumes it. See docs/backup.md.",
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
