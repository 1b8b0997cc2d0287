/* group_reset.c - `dohle group reset-offsets` and `dohle group delete-offsets`. */
#include <stdlib.h>

#include "cli/admin/group_reset.h"
#include "cli/client/talk_open.h"
#include "cli/timestamp.h"
#include "core/config.h"
#include "sys/clock.h"
#include "text/json_writer.h"
#include "text/table.h"

#include <strings.h>

#define PLAN_COLUMNS    3
#define PLAN_FILE_BYTES ((size_t)16 * 1024 * 1024)

/* ---- options --------------------------------------------------------------------------------- */

static enum cli_exit read_time(struct cli *cli, const char *option, struct group_reset *out)
{
    const char *text = cli_value(cli, option);
    int64_t now_ms = clock_wall_ms();
    bool duration = strcmp(option, "by-duration") == 0;
    bool utc = strcmp(option, "to-datetime") == 0;
    bool valid = duration ? timestamp_parse_iso_duration(text, &out->number)
                 : utc    ? timestamp_parse_utc(text, now_ms, &out->number)
                          : timestamp_parse(text, now_ms, &out->number);
    if (!valid) {
        cli_fail(cli, CLI_USAGE, "invalid --%s \"%s\"", option, text);
        cli_hint(cli, "%s", duration ? "PT30M, P1DT12H" : TIMESTAMP_EXAMPLES);
        return CLI_USAGE;
    }
    if (duration) out->number = MAX(now_ms - out->number, 0);
    if (out->number == TIMESTAMP_EARLIEST) out->kind = GROUP_RESET_EARLIEST;
    if (out->number == TIMESTAMP_LATEST) out->kind = GROUP_RESET_LATEST;
    (void)timestamp_warn_about_unit(cli, out->number);
    return CLI_OK;
}

enum cli_exit group_reset_read(struct cli *cli, struct group_reset *out)
{
    static const struct {
        const char *option;
        enum group_reset_kind kind;
    } ways[] = {
        {"to-earliest", GROUP_RESET_EARLIEST},
        {"to-latest",   GROUP_RESET_LATEST  },
        {"to-offset",   GROUP_RESET_OFFSET  },
        {"to-time",     GROUP_RESET_TIME    },
        {"to-datetime", GROUP_RESET_TIME    },
        {"by-duration", GROUP_RESET_TIME    },
        {"shift-by",    GROUP_RESET_SHIFT   },
        {"to-current",  GROUP_RESET_CURRENT },
        {"from-file",   GROUP_RESET_GIVEN   },
    };
    const char *option = NULL;
    int count = 0;
    for (size_t i = 0; i < ARRAY_SIZE(ways); i++) {
        if (!cli_has(cli, ways[i].option)) continue;
        *out = (struct group_reset){.kind = ways[i].kind};
        option = ways[i].option;
        count++;
    }
    if (count != 1)
        return (enum cli_exit)cli_fail(
            cli, CLI_USAGE,
            "specify exactly one of --to-earliest, --to-latest, --to-offset, --to-time, --to-datetime, --by-duration, --shift-by, --to-current, --from-file");
    if (out->kind == GROUP_RESET_TIME) return read_time(cli, option, out);
    if (out->kind != GROUP_RESET_OFFSET && out->kind != GROUP_RESET_SHIFT) return CLI_OK;
    long long number = 0;
    struct cli_range range = {out->kind == GROUP_RESET_SHIFT ? -INT64_MAX : 0, INT64_MAX};
    enum cli_exit code = cli_integer(cli, option, range, &number);
    out->number = number;
    return code;
}

/* The text before the first of `separators`, without spaces and quotes; `*rest` moves past it. */
static struct view take_field(struct view *rest, const char *separators)
{
    struct view field = view_of(rest->data, 0);
    while (field.size < rest->size &&
           memchr(separators, rest->data[field.size], strlen(separators)) == NULL)
        field.size++;
    uint32_t used = MIN(field.size + 1, rest->size);
    *rest = view_of(rest->data + used, rest->size - used);
    while (field.size > 0 && memchr(" \t\r\"'", field.data[0], 5) != NULL)
        field = view_of(field.data + 1, field.size - 1);
    while (field.size > 0 && memchr(" \t\r\"'", field.data[field.size - 1], 5) != NULL)
        field.size--;
    return field;
}

/* What follows the topic, whose name has none of them. Otherwise a comma may be part of a number.
 */
static const char *separator_of(struct view line)
{
    static const char *const separators[] = {",", ";", "|"};
    uint32_t at = 0;
    while (at < line.size && memchr(",;| \t", line.data[at], 5) == NULL)
        at++;
    while (at < line.size && (line.data[at] == ' ' || line.data[at] == '\t'))
        at++;
    for (size_t i = 0; at < line.size && i < ARRAY_SIZE(separators); i++)
        if (line.data[at] == (uint8_t)*separators[i]) return separators[i];
    return " \t";
}

/* Returns the number of fields up to the last that is not empty. */
static uint32_t split_line(struct view line, struct view fields[PLAN_COLUMNS])
{
    const char *separator = separator_of(line);
    bool delimited = *separator != ' ';
    uint32_t count = 0;
    for (uint32_t index = 0; line.size > 0;) {
        struct view field = take_field(&line, separator);
        if (field.size == 0 && !delimited) continue;
        if (index < PLAN_COLUMNS) fields[index] = field;
        index++;
        if (field.size > 0) count = index;
    }
    return count;
}

/* Spreadsheets and pandas write 5 as 5.0. But 1.000 may be a thousand, and 1.23457E+11 is rounded.
 */
static bool parse_number(struct view text, int64_t *out)
{
    static const char *const fractions[] = {".0", ".00"};
    for (size_t i = 0; i < ARRAY_SIZE(fractions); i++) {
        uint32_t size = (uint32_t)strlen(fractions[i]);
        if (text.size > size && memcmp(text.data + text.size - size, fractions[i], size) == 0)
            return config_parse_int64(view_of(text.data, text.size - size), out) && *out >= 0;
    }
    return config_parse_int64(text, out) && *out >= 0;
}

static bool is_heading(const struct view fields[PLAN_COLUMNS])
{
    static const char *const names[PLAN_COLUMNS] = {"topic", "partition", "offset"};
    for (size_t i = 0; i < PLAN_COLUMNS; i++)
        if (fields[i].size != strlen(names[i]) ||
            strncasecmp((const char *)fields[i].data, names[i], fields[i].size) != 0)
            return false;
    return true;
}

/* Lines of TOPIC,PARTITION,OFFSET, as --export and kafka-consumer-groups.sh write them. */
static enum cli_exit parse_plan(struct talk *talk,
                                const char *path,
                                struct view text,
                                struct offset_rows *rows)
{
    const char *line_end =
        text.size > 0 && memchr(text.data, '\n', text.size) != NULL ? "\n" : "\r";
    for (uint32_t number = 1; text.size > 0; number++) {
        struct view line = take_field(&text, line_end), fields[PLAN_COLUMNS] = {0};
        int64_t partition, offset;
        uint32_t field_count = split_line(line, fields);
        struct view topic = fields[0];
        if (field_count == 0 || line.data[0] == '#' || is_heading(fields) ||
            (number == 1 && view_is(topic, "sep=")))
            continue;
        if (field_count != PLAN_COLUMNS || !parse_number(fields[1], &partition) ||
            !parse_number(fields[2], &offset) || partition > INT32_MAX)
            return (enum cli_exit)cli_fail(
                talk->cli, CLI_USAGE,
                "%s:%u: expected TOPIC,PARTITION,OFFSET with plain digits, not \"%.*s\"", path,
                number, (int)MIN(line.size, 100u), (const char *)line.data);
        if (talk_find_partition(talk, topic, (int32_t)partition) == NULL)
            return (enum cli_exit)cli_fail(
                talk->cli, CLI_FAILED, "%s:%u: partition %.*s-%lld does not exist", path, number,
                (int)MIN(topic.size, 255u), (const char *)topic.data, (long long)partition);
        struct offset_row *row =
            offsets_add(talk, rows, talk_find_topic(talk, topic)->name, (int32_t)partition);
        if (row == NULL) return CLI_FAILED;
        row->target = offset;
    }
    uint32_t count = rows->count;
    offsets_sort(rows);
    if (count > 0 && count == rows->count) return CLI_OK;
    return (enum cli_exit)cli_fail(talk->cli, CLI_USAGE, "%s: %s", path,
                                   count == 0 ? "no offsets" : "a partition is listed twice");
}

static enum cli_exit read_plan(struct talk *talk, struct offset_rows *rows)
{
    const char *path = cli_value(talk->cli, "from-file");
    struct view text = cli_read_text(talk->cli, path, PLAN_FILE_BYTES, &talk->cli->lists);
    return text.null ? CLI_FAILED : parse_plan(talk, path, text, rows);
}

/* The partitions that --topic names, or else those with a committed offset. */
static enum cli_exit choose(struct talk *talk,
                            const struct group_offsets *group,
                            struct offset_rows *rows)
{
    struct cli *cli = talk->cli;
    enum cli_exit code = CLI_OK;
    const char *text;
    for (int at = 0; code == CLI_OK && (text = cli_next(cli, "topic", &at)) != NULL;)
        code = offsets_add_selection(talk, rows, text);
    for (uint32_t i = 0; !cli_has(cli, "topic") && i < group->committed.count; i++)
        if (offsets_add(talk, rows, group->committed.items[i].topic,
                        group->committed.items[i].partition) == NULL)
            return CLI_FAILED;
    offsets_sort(rows);
    if (code != CLI_OK || rows->count > 0) return code;
    return (enum cli_exit)cli_fail(
        cli, CLI_FAILED, "group \"%s\" has no committed offsets; specify topics with --topic",
        group->group);
}

enum cli_exit group_reset_select(struct talk *talk,
                                 const struct group_offsets *group,
                                 struct offset_rows *rows)
{
    return cli_has(talk->cli, "from-file") ? read_plan(talk, rows) : choose(talk, group, rows);
}

/* ---- reset ----------------------------------------------------------------------------------- */

static const struct table_column columns[] = {TABLE_LEFT("", 0), TABLE_LEFT("", 41)};

static void put_reset(struct cli *cli, const struct offset_row *row, bool executed)
{
    struct out *out = &cli->out;
    if (cli_has(cli, "export")) {
        out_escaped(out, row->topic);
        out_format(out, ",%d,%lld\n", row->partition, (long long)row->target);
        return;
    }
    if (cli_has(cli, "json")) {
        JSON_LINE(out, JSON_STRING("topic", row->topic), JSON_INT("partition", row->partition),
                  JSON_INT("offset", row->target), JSON_BOOL("executed", executed));
        return;
    }
    TABLE_CELLS(out, columns, TABLE_PARTITION(row->topic, row->partition),
                TABLE_CELL("%lld", (long long)row->target));
    if (row->committed >= 0) out_format(out, " (was %lld)", (long long)row->committed);
    out_text(out, executed ? "\n" : " (dry run)\n");
}

static int finish(struct talk *talk, struct offset_rows *rows)
{
    if (offsets_report(talk, rows)) return CLI_OK;
    for (uint32_t i = 0; i < rows->count; i++) {
        if (rows->items[i].error != KAFKA_UNKNOWN_MEMBER_ID &&
            rows->items[i].error != KAFKA_GROUP_SUBSCRIBED_TO_TOPIC)
            continue;
        cli_hint(talk->cli, "the group has active members; stop them first");
        break;
    }
    return CLI_FAILED;
}

static int reset_group(struct talk *talk, struct group_reset reset)
{
    struct cli *cli = talk->cli;
    struct group_offsets group;
    struct offset_rows rows = {0};
    if (!group_offsets_open(talk, cli->words[0], &group)) return CLI_FAILED;
    enum cli_exit code = group_reset_select(talk, &group, &rows);
    if (code != CLI_OK) return (int)code;
    if (group.committed.count == 0)
        cli_warn(cli, "group \"%s\" has no committed offsets yet; check its name", group.group);
    if (!group_offsets_plan(talk, &group, reset, &rows)) return CLI_FAILED;
    bool execute = cli_has(cli, "execute") || !(cli_has(cli, "dry-run") || cli_has(cli, "export"));
    if (!offsets_report(talk, &rows) && execute) {
        cli_hint(cli, "nothing was reset; --topic TOPIC:0,1 selects the available partitions");
        return CLI_FAILED;
    }
    if (execute && !group_offsets_commit(talk, &group, &rows)) return CLI_FAILED;
    for (uint32_t i = 0; i < rows.count; i++)
        if (rows.items[i].error == KAFKA_NONE) put_reset(cli, &rows.items[i], execute);
    return finish(talk, &rows);
}

static int run_reset(struct cli *cli)
{
    struct talk talk;
    struct group_reset reset = {0};
    const char *given;
    enum cli_exit code = group_reset_read(cli, &reset);
    if (code == CLI_OK)
        code = cli_only_one(cli, (const char *const[]){"dry-run", "execute", NULL}, &given);
    if (code == CLI_OK)
        code = cli_only_one(cli, (const char *const[]){"export", "json", NULL}, &given);
    if (code == CLI_OK)
        code = cli_only_one(cli, (const char *const[]){"topic", "all-topics", "from-file", NULL},
                            &given);
    if (code != CLI_OK) return (int)code;
    int result = (int)talk_open(cli, &talk);
    if (result == CLI_OK) result = reset_group(&talk, reset);
    talk_close(&talk);
    return result;
}

/* ---- delete ---------------------------------------------------------------------------------- */

/* Keeps the rows that have a committed offset. */
static enum cli_exit keep_committed(struct cli *cli,
                                    const struct group_offsets *group,
                                    struct offset_rows *rows)
{
    const char *text;
    uint32_t kept = 0;
    for (int at = 0; group->share && (text = cli_next(cli, "topic", &at)) != NULL;)
        if (strchr(text, ':') != NULL)
            return (enum cli_exit)cli_fail(
                cli, CLI_USAGE, "a share group's offsets are deleted by topic, not by partition");
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct offset_row *old =
            offsets_row_of(&group->committed, rows->items[i].topic, rows->items[i].partition);
        if (old != NULL) rows->items[kept++] = *old;
    }
    rows->count = kept;
    if (kept > 0) return CLI_OK;
    return (enum cli_exit)cli_fail(
        cli, CLI_FAILED, "group \"%s\" has no committed offsets in these partitions", group->group);
}

static void put_deleted(struct cli *cli, const struct offset_rows *rows, bool executed)
{
    for (const struct offset_row *row = rows->items; row < rows->items + rows->count; row++) {
        if (row->error != KAFKA_NONE) continue;
        if (cli_has(cli, "json"))
            JSON_LINE(&cli->out, JSON_STRING("topic", row->topic),
                      JSON_INT("partition", row->partition), JSON_INT("committed", row->committed),
                      JSON_BOOL("executed", executed));
        else
            TABLE_ROW(&cli->out, columns, TABLE_PARTITION(row->topic, row->partition),
                      TABLE_CELL("%s offset %lld", executed ? "deleted" : "would delete",
                                 (long long)row->committed));
    }
}

static int delete_offsets(struct talk *talk, void *unused)
{
    struct cli *cli = talk->cli;
    struct group_offsets group;
    struct offset_rows rows = {0};
    if (!group_offsets_open(talk, cli->words[0], &group)) return CLI_FAILED;
    enum cli_exit code = choose(talk, &group, &rows);
    if (code == CLI_OK) code = keep_committed(cli, &group, &rows);
    if (code != CLI_OK) return (int)code;
    if (cli_has(cli, "dry-run") || !cli_has(cli, "yes")) put_deleted(cli, &rows, false);
    if (cli_has(cli, "dry-run")) return finish(talk, &rows);
    code = cli_confirm(cli, "Delete these offsets?");
    if (code != CLI_OK) return (int)code;
    if (!group_offsets_delete(talk, &group, &rows)) return CLI_FAILED;
    put_deleted(cli, &rows, true);
    return finish(talk, &rows);
}

static int run_delete(struct cli *cli)
{
    const char *given;
    if (cli_only_one(cli, (const char *const[]){"topic", "all-topics", NULL}, &given) != CLI_OK)
        return CLI_USAGE;
    if (given == NULL) return cli_fail(cli, CLI_USAGE, "specify --topic or --all-topics");
    return talk_run(cli, delete_offsets, NULL);
}

/* ---- the tables ------------------------------------------------------------------------------ */

static const struct cli_option options[] = {
    TALK_OPTIONS,
    CLI_FLAG("to-earliest", 0, "Reset to the earliest offset of each partition."),
    CLI_FLAG("to-latest", 0, "Reset to the latest offset of each partition."),
    CLI_OPTION("to-offset",
               0,
               "N",
               "Reset to this offset, limited to each partition's earliest and latest offsets."),
    CLI_OPTION("to-time",
               0,
               "TIME",
               "Reset to the first record at or after TIME: " TIMESTAMP_EXAMPLES "."),
    CLI_OPTION("to-datetime",
               0,
               "TIME",
               "Like --to-time, but a time without a zone is in UTC, not local."),
    CLI_OPTION("by-duration",
               0,
               "DURATION",
               "Reset to this long ago, in ISO 8601: PT30M, P1DT12H."),
    CLI_OPTION("shift-by", 0, "N", "Move each committed offset by N, which may be negative."),
    CLI_FLAG("to-current", 0, "Keep the committed offsets; with --export, a backup of them."),
    CLI_OPTION("from-file", 0, "FILE", "Reset to the offsets in lines of TOPIC,PARTITION,OFFSET."),
    CLI_OPTION("topic",
               't',
               "TOPIC[:0,1]",
               "Reset only this topic, or these partitions of it; may be repeated."),
    CLI_FLAG("all-topics", 0, "Reset all partitions with a committed offset (the default)."),
    CLI_FLAG("export", 0, "Print lines for --from-file. Commits only with --execute."),
    CLI_FLAG("dry-run", 'n', "Print the new offsets without committing them."),
    CLI_FLAG("execute", 0, "Commit the new offsets (the default)."),
    CLI_OPTIONS_END,
};

const struct cli_command command_group_reset_offsets = {
    .name = "group reset-offsets",
    .destructive = true,
    .summary = "reset the committed offsets of an inactive group",
    .arguments =
        "GROUP --to-earliest|--to-latest|--to-offset N|--to-time TIME|--shift-by N [--topic TOPIC]... "
        "[--dry-run]",
    .about =
        "The group must have no active members. Without --topic, all partitions with "
        "committed offsets are reset. Prints the new and the previous offset of each partition. "
        "Unlike kafka-consumer-groups.sh, it commits unless --dry-run is given. If a partition is unavailable, nothing is reset.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run_reset,
    .examples = "# Show the offsets of an hour ago, and change nothing.\n"
                "dohle group reset-offsets billing --to-time -1h --dry-run\n"
                "# Let the group read a topic again from its beginning.\n"
                "dohle group reset-offsets billing --topic orders --to-earliest",
};

static const struct cli_option delete_options[] = {
    CLI_OPTION("topic",
               't',
               "TOPIC[:0,1]",
               "This topic, or these partitions of it; may be repeated."),
    CLI_FLAG("all-topics", 0, "All partitions with a committed offset."),
    CLI_FLAG("dry-run", 'n', "Print the offsets without deleting them."),
    CLI_FLAG("yes", 'y', "Do not ask for confirmation."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_group_delete_offsets;
const struct cli_command command_group_delete_offsets = {
    .name = "group delete-offsets",
    .destructive = true,
    .summary = "delete a group's committed offsets for some topics",
    .arguments = "GROUP --topic TOPIC|--all-topics [--dry-run] [--yes]",
    .about =
        "The group may be active, but no member may subscribe to the topic. A share group must be empty.",
    .options = delete_options,
    .words_min = 1,
    .words_max = 1,
    .run = run_delete,
    .examples = "dohle group delete-offsets billing --topic orders",
};
