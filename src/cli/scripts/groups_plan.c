/* groups_plan.c - kafka-consumer-groups --from-file. See groups.h.
 *
 * A line is GROUP,TOPIC,PARTITION,OFFSET. With a single --group, all lines may lack the group. */
#include "cli/scripts/groups.h"

#define PLAN_FILE_BYTES ((size_t)16 * 1024 * 1024)
#define COLUMNS         4

struct plan_line {
    struct view group, topic; /* The group may be null. */
    int64_t partition, offset;
};

/* A field in double quotes may have commas. */
static struct view take_field(struct view *rest)
{
    if (!view_skip(rest, "\"")) return view_until(rest, ',');
    struct view field = view_until(rest, '"');
    if (rest->null) return VIEW_NULL;
    return config_trim(view_until(rest, ',')).size == 0 ? field : VIEW_NULL;
}

static bool parse_line(struct view text, struct plan_line *out)
{
    struct view fields[COLUMNS];
    int count = 0;
    while (!text.null && count < COLUMNS)
        if ((fields[count++] = take_field(&text)).null) return false;
    if (!text.null || count < COLUMNS - 1) return false;
    out->group = count == COLUMNS ? fields[0] : VIEW_NULL;
    out->topic = fields[count - 3];
    return config_parse_int64(fields[count - 2], &out->partition) && out->partition >= 0 &&
           out->partition <= INT32_MAX && config_parse_int64(fields[count - 1], &out->offset) &&
           out->offset >= 0;
}

/* The file is read once for all groups, because it may be a pipe. */
static struct view plan_text(struct script *script)
{
    static struct view text = {.null = true};
    if (!text.null) return text;
    const char *path = script_value(script, "from-file"); /* "-" is not standard input. */
    text = cli_read_text(script->cli, strcmp(path, "-") == 0 ? "./-" : path, PLAN_FILE_BYTES,
                         &script->arena);
    while (text.size > 0 && (text.data[text.size - 1] == '\n' || text.data[text.size - 1] == '\r'))
        text.size--;
    return text;
}

/* Of several lines for a partition, the last counts. */
static bool add_line(struct talk *talk,
                     const struct plan_line *line,
                     uint32_t number,
                     struct offset_rows *rows)
{
    if (talk_find_partition(talk, line->topic, (int32_t)line->partition) == NULL) {
        talk_report(talk, TALK_ERROR,
                    "line %u of --from-file names a partition that does not exist; remove it",
                    number);
        return false;
    }
    struct offset_row *row = offsets_add(talk, rows, line->topic, (int32_t)line->partition);
    if (row == NULL) return false;
    row->target = line->offset;
    row->committed = number; /* For offsets_sort(). The plan replaces it. */
    return true;
}

int groups_read_plan(struct script *script, const char *group, struct offset_rows *rows)
{
    struct talk *talk = &script->talk;
    struct view rest = plan_text(script);
    bool has_groups = script_count(script, "group") != 1;
    if (rest.null) {
        /* The exit code is 0, as in Kafka, so callers look for the error in the output. */
        talk_report(talk, TALK_ERROR, "could not read --from-file");
        return CLI_FAILED;
    }
    for (uint32_t number = 1; !rest.null; number++) {
        struct plan_line line;
        bool valid = parse_line(view_until(&rest, '\n'), &line);
        if (valid && number == 1 && !line.group.null) has_groups = true;
        if (!valid || line.group.null == has_groups) {
            talk_report(talk, TALK_ERROR, "line %u of --from-file must be %sTOPIC,PARTITION,OFFSET",
                        number, has_groups ? "GROUP," : "");
            return CLI_USAGE;
        }
        if ((!has_groups || view_is(line.group, group)) && !add_line(talk, &line, number, rows))
            return CLI_FAILED;
    }
    offsets_sort(rows);
    if (rows->count == 0) talk_report(talk, TALK_ERROR, "No reset plan for group %s found.", group);
    return CLI_OK;
}
