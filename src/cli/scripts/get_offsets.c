/* get_offsets.c - kafka-get-offsets. */
#include <stdlib.h>

#include "cli/scripts/script.h"

static bool read_time(struct script *script, int64_t *out_ms)
{
    /* In the order of their constants in ListOffsets, from -1 down. */
    static const char *const names[] = {"latest", "earliest", "max-timestamp", "earliest-local",
                                        "latest-tiered"};
    const char *text = script_value(script, "time");
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        *out_ms = -1 - (int64_t)i;
        if (text == NULL || strcmp(text, names[i]) == 0) return true;
    }
    return script_integer(script, "time", (struct cli_range){*out_ms, INT64_MAX}, out_ms);
}

/* `range` is N, or FIRST-END without END itself. What is left out has no limit. */
static bool add_partitions(struct script *script,
                           const char *filter,
                           struct view range,
                           struct offset_rows *rows)
{
    struct view end_text = range, first_text = view_until(&end_text, '-');
    struct script_topics topics;
    int64_t first = 0, end = INT32_MAX;
    if ((first_text.size > 0 && !config_parse_int64(first_text, &first)) ||
        (end_text.size > 0 && !config_parse_int64(end_text, &end))) {
        (void)cli_fail(script->cli, CLI_USAGE, "invalid partitions \"%.*s\"", VIEW_ARG(range));
        return false;
    }
    if (first_text.size > 0 && end_text.null) end = MIN(first, INT32_MAX) + 1;
    if (!script_select(script, filter, !script_has(script, "exclude-internal-topics"), &topics))
        return false;
    for (int32_t t = 0; t < topics.count; t++)
        for (int64_t p = first; p < MIN(end, topics.items[t]->partitions.count); p++)
            if (offsets_add(&script->talk, rows, topics.items[t]->name, (int32_t)p) == NULL)
                return false;
    return true;
}

static bool select_partitions(struct script *script, struct offset_rows *rows)
{
    const char *topic = script_value(script, "topic"),
               *rules = script_value(script, "topic-partitions");
    struct view rest = config_list(
                    view_of_string(rules != NULL ? rules : script_value(script, "partitions"))),
                item;
    if (rest.null) return add_partitions(script, topic, VIEW(""), rows);
    while (config_list_next(&rest, &item)) {
        if (rules != NULL) topic = script_string(script, view_until(&item, ':'));
        if (!add_partitions(script, rules != NULL && *topic == '\0' ? NULL : topic,
                            item.null ? VIEW("") : item, rows))
            return false;
    }
    return true;
}

struct line {
    const char *order; /* Kafka sorts by TOPIC-PARTITION as text. */
    const struct offset_row *row;
};

static int compare_lines(const void *a, const void *b)
{
    return strcmp(((const struct line *)a)->order, ((const struct line *)b)->order);
}

/* As in Kafka, a partition that fails does not change the exit code. */
static int print_offsets(struct script *script)
{
    struct offset_rows rows = {0};
    struct line *lines;
    int64_t time_ms;
    if (!read_time(script, &time_ms) || !select_partitions(script, &rows)) return CLI_FAILED;
    if (rows.count == 0) return cli_fail(script->cli, CLI_FAILED, "no partition matches");
    offsets_sort(&rows);
    if (!offsets_look_up(&script->talk, &rows, time_ms)) return CLI_FAILED;
    SCRIPT_LIST(script, lines, rows.count);
    for (uint32_t i = 0; i < rows.count; i++)
        lines[i] = (struct line){script_format(script, "%.*s-%d", VIEW_ARG(rows.items[i].topic),
                                               rows.items[i].partition),
                                 &rows.items[i]};
    qsort(lines, rows.count, sizeof(*lines), compare_lines);
    for (uint32_t i = 0; i < rows.count; i++) {
        const struct offset_row *row = lines[i].row;
        if (row->target >= 0)
            out_format(script->out, "%s:%d:%lld\n", script_shown(script, row->topic),
                       row->partition, (long long)row->target);
    }
    (void)offsets_report(&script->talk, &rows);
    return CLI_OK;
}

static int run(struct script *script)
{
    if (!script_excludes(script, "topic-partitions", "topic") ||
        !script_excludes(script, "topic-partitions", "partitions"))
        return CLI_USAGE;
    if (script_has(script, "partitions") && strchr(script_value(script, "partitions"), '-') != NULL)
        return cli_fail(
            script->cli, CLI_USAGE,
            "--partitions takes numbers such as 0,1; for a range, use --topic-partitions TOPIC:FIRST-END");
    if (script_has(script, "offsets")) cli_warn(script->cli, "--offsets has no effect");
    if (script_has(script, "max-wait-ms")) cli_warn(script->cli, "--max-wait-ms has no effect");
    return script_connect(script, NULL, print_offsets);
}

static const struct script_option options[] = {
    {"topic",                   SCRIPT_VALUE, NULL, NULL},
    {"partitions",              SCRIPT_VALUE, NULL, NULL},
    {"topic-partitions",        SCRIPT_VALUE, NULL, NULL},
    {"time",                    SCRIPT_VALUE, NULL, NULL},
    {"exclude-internal-topics", SCRIPT_FLAG,  NULL, NULL},
    {"offsets",                 SCRIPT_VALUE, NULL, NULL}, /* Kafka 2 took these two, and ignored them. */
    {"max-wait-ms",             SCRIPT_VALUE, NULL, NULL},
    {NULL,                      SCRIPT_FLAG,  NULL, NULL},
};

const struct script_command script_get_offsets = {
    .name = "kafka-get-offsets",
    .class_name = "GetOffsetShell",
    .instead = "topic describe",
    .options = options,
    .run = run,
};
