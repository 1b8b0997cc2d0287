/* groups_describe.c - kafka-consumer-groups --describe. See groups.h. */
#include "cli/scripts/groups.h"
#include "gen/consumer_group_describe_response.h"

#define COLUMNS_MAX 10

/* A table whose cells are filled row by row. The first row has the headings. */
struct grid {
    struct script *script;
    const char **cells;
    int count, columns;
    struct column {
        const char *heading;
        int width;
        bool grows, hidden;
    } layout[COLUMNS_MAX];
};

static void add_row(struct grid *grid, const char *const cells[COLUMNS_MAX])
{
    for (int i = 0; i < grid->columns; i++) {
        grid->cells[grid->count++] = cells[i];
        if (grid->layout[i].grows)
            grid->layout[i].width = script_width(grid->layout[i].width, cells[i]);
    }
}
#define ADD_ROW(grid, ...) add_row(grid, (const char *const[COLUMNS_MAX]){__VA_ARGS__})

static void begin(struct grid *grid, uint32_t rows)
{
    grid->cells =
        (const char **)script_list(grid->script, rows + 1UL, COLUMNS_MAX * sizeof(char *));
    for (; grid->columns < COLUMNS_MAX && grid->layout[grid->columns].heading != NULL;
         grid->columns++)
        grid->cells[grid->count++] = grid->layout[grid->columns].heading;
}

static void put_grid(const struct grid *grid)
{
    for (int i = 0; i < grid->count; i++) {
        const struct column *column = &grid->layout[i % grid->columns];
        if (!column->hidden)
            out_format(grid->script->out, "%c%-*s", column == grid->layout ? '\n' : ' ',
                       column->width, grid->cells[i]);
    }
    out_char(grid->script->out, '\n');
}

/* clang-format off */
#define NAME(heading)               {heading, GROUPS_COLUMN_WIDTH, true, false}
#define FIXED(heading, width)       {heading, width, false, false}
#define ONLY_IF(shown, heading, width) {heading, width, true, !(shown)}
/* clang-format on */

static const char *number(struct script *script, int64_t value)
{
    return value < 0 ? "-" : script_format(script, "%lld", (long long)value);
}

static void put_offsets(struct script *script,
                        const char *name,
                        const struct group_description *group)
{
    struct grid grid = {
        script,
        .layout = {NAME("GROUP"), NAME("TOPIC"), FIXED("PARTITION", 10),
                   ONLY_IF(script_has(script, "verbose"), "LEADER-EPOCH", 15),
                   FIXED("CURRENT-OFFSET", 15), FIXED("LOG-END-OFFSET", 15), FIXED("LAG", 15),
                   NAME("CONSUMER-ID"), NAME("HOST"), FIXED("CLIENT-ID", 0)}
    };
    begin(&grid, group->offsets.count);
    for (uint32_t i = 0; i < group->offsets.count; i++) {
        const struct offset_row *row = &group->offsets.items[i];
        const struct group_member nobody = {
            .id = VIEW("-"), .client_id = VIEW("-"), .host = VIEW("-")};
        const struct group_member *owner = group->owners[i] != NULL ? group->owners[i] : &nobody;
        ADD_ROW(&grid, name, script_shown(script, row->topic), number(script, row->partition),
                number(script, row->committed_epoch), number(script, row->committed),
                number(script, row->end), number(script, row->lag), script_shown(script, owner->id),
                script_shown(script, owner->host), script_shown(script, owner->client_id));
    }
    if (group->offsets.count > 0) put_grid(&grid);
}

struct assignment {
    struct talk *talk;
    struct offset_rows rows;
};

static void add_partition(void *context, struct view topic, int32_t partition)
{
    struct assignment *assignment = context;
    (void)offsets_add(assignment->talk, &assignment->rows, topic, partition);
}

/* "a:0,1;b:2" */
static const char *assignment_text(struct script *script,
                                   const struct group_member *member,
                                   uint32_t *count)
{
    struct assignment assignment = {.talk = &script->talk};
    struct out out;
    group_each_partition(&script->talk, member, add_partition, &assignment);
    offsets_sort(&assignment.rows);
    *count = assignment.rows.count;
    out_init(&out, script->cli->mem);
    for (uint32_t i = 0; i < *count; i++) {
        const struct offset_row *row = &assignment.rows.items[i];
        if (i > 0 && view_equal(row[-1].topic, row->topic))
            out_format(&out, ",%d", row->partition);
        else
            out_format(&out, "%s%.*s:%d", i > 0 ? ";" : "", VIEW_ARG(row->topic), row->partition);
    }
    const char *text = *count > 0 ? script_shown(script, out_so_far(&out)) : "-";
    out_free(&out);
    return text;
}

static const char *target_text(struct script *script, const struct group_member *member)
{
    uint32_t count;
    if (member->held == NULL) return "-";
    struct consumer_group_describe_response_member target = {.assignment =
                                                                 member->held->target_assignment};
    return assignment_text(script, &(struct group_member){.held = &target}, &count);
}

static void put_members(struct script *script,
                        const char *name,
                        const struct group_description *group)
{
    bool verbose = script_has(script, "verbose"), has_instances = false;
    for (uint32_t i = 0; i < group->count; i++)
        has_instances = has_instances || group->members[i].instance.size > 0;
    struct grid grid = {
        script,
        .layout = {NAME("GROUP"), NAME("CONSUMER-ID"),
                   ONLY_IF(has_instances, "GROUP-INSTANCE-ID", 17), NAME("HOST"), NAME("CLIENT-ID"),
                   FIXED("#PARTITIONS", verbose ? 15 : 16), ONLY_IF(verbose, "CURRENT-EPOCH", 15),
                   ONLY_IF(verbose, "CURRENT-ASSIGNMENT", 20), ONLY_IF(verbose, "TARGET-EPOCH", 15),
                   ONLY_IF(verbose, "TARGET-ASSIGNMENT", 20)}
    };
    begin(&grid, group->count);
    for (const struct group_member *member = group->members; member < group->members + group->count;
         member++) {
        uint32_t count;
        const char *assigned = assignment_text(script, member, &count);
        ADD_ROW(&grid, name, script_shown(script, member->id),
                member->instance.null ? "" : script_shown(script, member->instance),
                script_shown(script, member->host), script_shown(script, member->client_id),
                number(script, count),
                number(script, member->held != NULL ? member->held->member_epoch : -1), assigned,
                number(script, group->assignment_epoch), target_text(script, member));
    }
    put_grid(&grid);
}

static void put_state(struct script *script,
                      const char *name,
                      const struct group_description *group)
{
    const struct metadata_response *metadata = script->talk.metadata;
    bool verbose = script_has(script, "verbose");
    struct grid grid = {
        script, .layout = {NAME("GROUP"), ONLY_IF(true, "COORDINATOR (ID)", 25),
                           FIXED("ASSIGNMENT-STRATEGY", 20), FIXED("STATE", 20),
                           ONLY_IF(verbose, "GROUP-EPOCH", 15),
                           ONLY_IF(verbose, "TARGET-ASSIGNMENT-EPOCH", 25), FIXED("#MEMBERS", 0)}
    };
    const char *address = "-";
    for (int32_t i = 0; i < metadata->brokers.count; i++)
        if (metadata->brokers.items[i].node_id == group->coordinator)
            address = script_format(script, "%s:%d",
                                    script_shown(script, metadata->brokers.items[i].host),
                                    metadata->brokers.items[i].port);
    begin(&grid, 1);
    ADD_ROW(&grid, name, script_format(script, "%s  (%d)", address, group->coordinator),
            group->protocol.size > 0 ? script_shown(script, group->protocol) : "-",
            script_shown(script, group->state), number(script, group->epoch),
            number(script, group->assignment_epoch), number(script, group->count));
    put_grid(&grid);
}

bool groups_describe(struct script *script, const char *name)
{
    struct group_description group;
    const char *shown = script_shown(script, view_of_string(name));
    int found = group_find(&script->talk, name, &group);
    if (found <= 0) return found == 0;
    if (view_is(group.state, "Empty"))
        (void)fprintf(script->cli->errors, "\nConsumer group '%s' has no active members.\n", shown);
    else if (!view_is(group.state, "Stable"))
        (void)fprintf(script->cli->errors, "\nWarning: Consumer group '%s' is rebalancing.\n",
                      shown);
    if (script_has(script, "members")) {
        put_members(script, shown, &group);
    } else if (script_has(script, "state")) {
        put_state(script, shown, &group);
    } else {
        if (!group_load_offsets(&script->talk, name, &group)) return false;
        put_offsets(script, shown, &group);
        return offsets_report(&script->talk, &group.offsets);
    }
    return true;
}
