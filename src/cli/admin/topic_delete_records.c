/* topic_delete_records.c - `dohle topic delete-records`. */
#include "admin/offsets.h"
#include "admin/tasks/topic_guard.h"
#include "cli/client/talk_open.h"
#include "cli/timestamp.h"
#include "sys/clock.h"
#include "text/json_writer.h"
#include "text/table.h"

static void print_rows(struct cli *cli,
                       const struct offset_rows *rows,
                       const int64_t *starts,
                       bool executed)
{
    static const struct table_column columns[] = {TABLE_LEFT("", 0), TABLE_LEFT("", 41)};
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct offset_row *row = &rows->items[i];
        long long first = executed ? row->start : row->target, count = first - starts[i];
        if (row->error != KAFKA_NONE) continue;
        if (cli_has(cli, "json"))
            JSON_LINE(&cli->out, JSON_STRING("topic", row->topic),
                      JSON_INT("partition", row->partition), JSON_INT("firstOffset", first),
                      JSON_INT("deleted", count), JSON_BOOL("executed", executed));
        else
            TABLE_ROW(&cli->out, columns, TABLE_PARTITION(row->topic, row->partition),
                      TABLE_CELL("%s %lld offset%s; first offset %lld",
                                 executed ? "deleted" : "would delete", count,
                                 count == 1 ? "" : "s", first));
    }
}

static int delete_records(struct talk *talk, void *deletion)
{
    struct cli *cli = talk->cli;
    struct offset_rows rows = {0};
    enum cli_exit code = offsets_add_chosen(talk, &rows, cli->words[0]);
    if (code != CLI_OK) return (int)code;
    if (!topic_guard_may_delete_records(talk, view_of_string(cli->words[0]))) return CLI_FAILED;
    offsets_sort(&rows);
    int64_t *starts = talk_get(talk, rows.count * sizeof(*starts));
    if (starts == NULL || !offsets_plan_deletion(talk, &rows, *(struct offsets_deletion *)deletion))
        return CLI_FAILED;
    offsets_report_error(talk, &rows, KAFKA_OFFSET_OUT_OF_RANGE,
                         "the offset is beyond the end; --all deletes all records");
    for (uint32_t i = 0; i < rows.count; i++)
        starts[i] = rows.items[i].start;
    if (cli_has(cli, "dry-run") || !cli_has(cli, "yes")) print_rows(cli, &rows, starts, false);
    if (!offsets_report(talk, &rows)) {
        cli_hint(cli, "nothing was deleted; --partition selects other partitions");
        return CLI_FAILED;
    }
    const char *loss =
        topic_guard_loss(view_of_string(cli->words[0]), topic_guard_registry_topic(talk));
    if (loss != NULL)
        cli_warn(cli, "the cluster needs the topic \"%s\"; without its records, %s", cli->words[0],
                 loss);
    if (cli_has(cli, "dry-run")) return CLI_OK;
    code = cli_confirm(cli, "Delete these records for good?");
    if (code != CLI_OK) return (int)code;
    if (!offsets_delete_records(talk, &rows)) return CLI_FAILED;
    print_rows(cli, &rows, starts, true);
    offsets_report_error(talk, &rows, KAFKA_POLICY_VIOLATION,
                         "cleanup.policy must include delete (POLICY_VIOLATION)");
    offsets_report_error(
        talk, &rows, KAFKA_REQUEST_TIMED_OUT,
        "deleted on the leader, but a follower has not confirmed it (REQUEST_TIMED_OUT)");
    return offsets_report(talk, &rows) ? CLI_OK : CLI_FAILED;
}

static int run(struct cli *cli)
{
    struct offsets_deletion deletion = {.offset = -1, .time_ms = TIMESTAMP_LATEST};
    const char *given, *time = cli_value(cli, "before-time");
    if (cli_only_one(cli, (const char *const[]){"before-offset", "before-time", "all", NULL},
                     &given) != CLI_OK ||
        cli_integer(cli, "before-offset", (struct cli_range){0, INT64_MAX}, &deletion.offset) !=
            CLI_OK)
        return CLI_USAGE;
    if (given == NULL)
        return cli_fail(cli, CLI_USAGE, "specify one of --before-offset, --before-time, --all");
    if (time != NULL) {
        if (!timestamp_parse_instant(time, clock_wall_ms(), &deletion.time_ms)) {
            cli_fail(cli, CLI_USAGE, "invalid --before-time \"%s\"", time);
            cli_hint(cli, "2026-11-30, 2026-11-30T10:00:00+01:00, -7d, or epoch milliseconds");
            return CLI_USAGE;
        }
        deletion.time_ms = MAX(deletion.time_ms, 0);
        if (timestamp_warn_about_unit(cli, deletion.time_ms))
            return cli_fail(cli, CLI_USAGE, "nothing was deleted; correct --before-time");
    }
    return talk_run(cli, delete_records, &deletion);
}

static const struct cli_option options[] = {
    CLI_OPTION("before-offset", 0, "N", "Delete the records before this offset."),
    CLI_OPTION(
        "before-time",
        0,
        "TIME",
        "Delete up to the first record at or after TIME: 2026-11-30T10:00Z, -7d. A time without a zone is local."),
    CLI_FLAG("all", 0, "Delete all records."),
    CLI_OPTION("partition", 'p', "N", "Only this partition; may be repeated."),
    CLI_FLAG("dry-run", 'n', "Print what would be deleted."),
    CLI_FLAG("yes", 'y', "Do not ask for confirmation."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_topic_delete_records;
const struct cli_command command_topic_delete_records = {
    .name = "topic delete-records",
    .destructive = true,
    .summary = "delete the oldest records of a topic",
    .arguments =
        "TOPIC --before-offset N|--before-time TIME|--all [--partition N]... [--dry-run] [--yes]",
    .about =
        "Advances the first offset of each partition. If a partition is unavailable or ends before the "
        "offset, nothing is deleted.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .examples = "# Delete the records that are more than a week old.\n"
                "dohle topic delete-records orders --before-time -7d",
};
