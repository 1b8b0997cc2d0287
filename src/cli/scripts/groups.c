/* groups.c - kafka-consumer-groups: its options, --list, and the actions that change groups.
 *
 * Kafka's script exits with 0 after an error of a group. This one does so only if the group to
 * describe or delete does not exist, because setup scripts rely on that. */
#include "cli/scripts/groups.h"

#include <fnmatch.h>
#include <strings.h>

#include "cli/admin/group_reset.h"

#define TIMEOUT_DEFAULT_MS 30000

struct selected_group {
    const char *name;
    struct view type, state; /* Empty if the group was not listed. */
    struct group_offsets offsets;
    struct offset_rows rows;
    bool failed; /* Its offsets were not reset. */
};

struct selection {
    struct selected_group *items;
    size_t count;
    int name_width;
    bool incomplete; /* A broker has not listed its groups. */
};

static bool is_among(const char *list, struct view name)
{
    struct view rest = config_list(view_of_string(list)), item;
    bool found = rest.null;
    while (config_list_next(&rest, &item))
        found = found ||
                (item.size == name.size &&
                 strncasecmp((const char *)item.data, (const char *)name.data, name.size) == 0);
    return found;
}

static bool is_selected(struct selection groups, const char *name)
{
    for (size_t i = 0; i < groups.count; i++)
        if (strcmp(groups.items[i].name, name) == 0) return true;
    return false;
}

/* The groups of --group, or else all consumer groups that --state and --type let through. */
static struct selection select_groups(struct script *script)
{
    struct selection out = {.name_width = GROUPS_COLUMN_WIDTH};
    struct group_list all = {0};
    const char *name;
    out.incomplete = !script_has(script, "group") && !group_list(&script->talk, &all);
    SCRIPT_LIST(script, out.items, all.count + (size_t)script->given_count);
    for (int at = 0; (name = script_next(script, "group", &at)) != NULL;)
        if (!is_selected(out, name)) out.items[out.count++].name = name;
    for (size_t i = 0; i < all.count; i++) {
        const struct list_groups_response_listed_group *group = &all.items[i];
        if ((group->protocol_type.size == 0 || view_is(group->protocol_type, "consumer")) &&
            is_among(script_value(script, "state"), group->group_state) &&
            is_among(script_value(script, "type"), group->group_type))
            out.items[out.count++] =
                (struct selected_group){.name = script_string(script, group->group_id),
                                        .type = group->group_type,
                                        .state = group->group_state};
    }
    for (size_t i = 0; i < out.count; i++)
        out.name_width = script_width(out.name_width, out.items[i].name);
    return out;
}

static const char *shown(struct script *script, const struct selected_group *group)
{
    return script_shown(script, view_of_string(group->name));
}

static void put_listed(struct script *script,
                       int width,
                       const char *name,
                       const char *type,
                       const char *state)
{
    out_format(script->out, "%-*s", width, name);
    if (script_has(script, "type")) out_format(script->out, " %-20s", type);
    if (script_has(script, "state")) out_format(script->out, " %-20s", state);
    out_char(script->out, '\n');
}

static void list(struct script *script, struct selection groups)
{
    int width =
        script_has(script, "type") || script_has(script, "state") ? groups.name_width + 10 : 0;
    if (width > 0) put_listed(script, width, "GROUP", "TYPE", "STATE");
    for (const struct selected_group *group = groups.items; group < groups.items + groups.count;
         group++)
        put_listed(script, width, shown(script, group),
                   is_among("classic", group->type)    ? "Classic"
                   : is_among("consumer", group->type) ? "Consumer"
                                                       : "Unknown",
                   script_shown(script, group->state));
}

static bool delete_groups(struct script *script, struct selection groups)
{
    const char *deleted = "";
    bool failed = false, all_gone = true;
    for (const struct selected_group *group = groups.items; group < groups.items + groups.count;
         group++) {
        int16_t error;
        if (!group_request_deletion(&script->talk, group->name, &error))
            error = KAFKA_NETWORK_EXCEPTION;
        if (error == KAFKA_NONE) {
            deleted = script_format(script, "%s%s'%s'", deleted, *deleted != '\0' ? ", " : "",
                                    shown(script, group));
            continue;
        }
        out_format(script->out, "%s* Group '%s' could not be deleted due to: %s: %s\n",
                   failed ? "" : "\nError: Deletion of some consumer groups failed:\n",
                   shown(script, group), kafka_error_name(error), talk_error_text(error));
        failed = true;
        all_gone = all_gone && error == KAFKA_GROUP_ID_NOT_FOUND;
    }
    if (!failed)
        out_format(script->out, "Deletion of requested consumer groups (%s) was successful.\n",
                   deleted);
    else if (*deleted != '\0')
        out_format(script->out, "\nThese consumer groups were deleted successfully: %s\n", deleted);
    return all_gone;
}

/* ---- offsets --------------------------------------------------------------------------------- */

static int topic_width(int least, const struct offset_rows *rows)
{
    for (uint32_t i = 0; i < rows->count; i++)
        least = MAX(least, (int)rows->items[i].topic.size);
    return least;
}

static void ignore_message(struct talk *talk, enum talk_message kind, const char *text)
{
}

/* A group that does not exist may be reset. */
static bool is_inactive(struct talk *talk, const char *name)
{
    struct group_description group;
    talk_reporter report = talk->report;
    talk->report = ignore_message;
    bool active = group_load(talk, name, &group) && !view_is(group.state, "Empty");
    talk->report = report;
    if (active)
        talk_report(
            talk, TALK_ERROR,
            "Assignments can only be reset if the group '%s' is inactive, but the current state is %.*s.",
            name, VIEW_ARG(group.state));
    return !active;
}

/* `dohle group` also changes share groups. */
static bool open_offsets(struct talk *talk, const char *name, struct group_offsets *out)
{
    if (*name == '\0') {
        talk_report(talk, TALK_ERROR, "--group is empty; give a group's name");
        return false;
    }
    if (!group_offsets_open(talk, name, out)) return false;
    if (out->share)
        talk_report(talk, TALK_ERROR,
                    "Group %s is a share group; change its offsets with `dohle group`.", name);
    return !out->share;
}

/* Kafka's script changes nothing if two --topic options overlap. */
static int select_partitions(struct script *script,
                             const struct group_offsets *group,
                             struct offset_rows *rows)
{
    struct offset_rows named = {0};
    const char *text;
    if (script_has(script, "from-file")) return groups_read_plan(script, group->group, rows);
    if (group->committed.count == 0 && script_has(script, "all-topics")) return CLI_OK;
    int code = (int)group_reset_select(&script->talk, group, rows);
    for (int at = 0; code == CLI_OK && (text = script_next(script, "topic", &at)) != NULL;)
        code = offsets_add_selection(&script->talk, &named, text);
    if (code != CLI_OK || named.count <= rows->count) return code;
    talk_report(&script->talk, TALK_ERROR, "--topic names a partition twice; name it only once");
    return CLI_FAILED;
}

/* Leaves in the group's rows what is to be committed. An active group gets none. */
static int plan_reset(struct script *script,
                      struct selected_group *selected,
                      struct group_reset reset)
{
    struct talk *talk = &script->talk;
    selected->failed = !is_inactive(talk, selected->name);
    if (selected->failed) return CLI_OK;
    if (!open_offsets(talk, selected->name, &selected->offsets)) return CLI_FAILED;
    int code = select_partitions(script, &selected->offsets, &selected->rows);
    if (code != CLI_OK || selected->rows.count == 0) return code;
    return group_offsets_plan(talk, &selected->offsets, reset, &selected->rows) &&
                   offsets_report(talk, &selected->rows)
               ? CLI_OK
               : CLI_FAILED;
}

/* Kafka's script ends at the first group that fails, in no fixed order. So none is changed unless
 * all have a plan. */
static int reset_groups(struct script *script, struct selection groups)
{
    struct group_reset reset;
    int code = (int)group_reset_read(script->cli, &reset);
    if (code == CLI_OK && script_has(script, "by-duration") && reset.number <= 0)
        code = cli_fail(script->cli, CLI_USAGE,
                        "--by-duration reaches back before 1970; use --to-earliest");
    for (size_t i = 0; code == CLI_OK && i < groups.count; i++)
        code = plan_reset(script, &groups.items[i], reset);
    if (code != CLI_OK) return code;
    if (!script_has(script, "execute") && !script_has(script, "dry-run"))
        cli_warn(script->cli, "nothing is reset without --execute");
    for (struct selected_group *group = groups.items; group < groups.items + groups.count; group++)
        if (script_has(script, "execute") && group->rows.count > 0 &&
            (!group_offsets_commit(&script->talk, &group->offsets, &group->rows) ||
             !offsets_report(&script->talk, &group->rows))) {
            group->rows.count = 0;
            group->failed = true;
        }
    return CLI_OK;
}

static int reset_offsets(struct script *script, struct selection groups)
{
    bool export = script_has(script, "export"),
         single = script_has(script, "group") && groups.count == 1;
    int width = GROUPS_COLUMN_WIDTH, code = reset_groups(script, groups);
    if (code != CLI_OK) return code;
    for (size_t i = 0; i < groups.count; i++) {
        width = topic_width(width, &groups.items[i].rows);
        if (groups.items[i].failed) code = CLI_FAILED;
    }
    if (!export && groups.count > 0)
        out_format(script->out, "\n%-*s %-*s %-10s %s", groups.name_width, "GROUP", width, "TOPIC",
                   "PARTITION", "NEW-OFFSET");
    for (const struct selected_group *group = groups.items; group < groups.items + groups.count;
         group++)
        for (uint32_t i = 0; i < group->rows.count; i++) {
            const struct offset_row *row = &group->rows.items[i];
            const char *topic = script_shown(script, row->topic);
            if (export && !single) out_format(script->out, "%s,", shown(script, group));
            if (export)
                out_format(script->out, "%s,%d,%lld\n", topic, row->partition,
                           (long long)row->target);
            else
                out_format(script->out, "\n%-*s %-*s %-10d %lld", groups.name_width,
                           shown(script, group), width, topic, row->partition,
                           (long long)row->target);
        }
    out_char(script->out, '\n');
    return code;
}

static bool delete_offsets(struct script *script, const char *name)
{
    struct talk *talk = &script->talk;
    struct group_offsets group;
    struct offset_rows rows = {0};
    if (!open_offsets(talk, name, &group) || group_reset_select(talk, &group, &rows) != CLI_OK ||
        !group_offsets_delete(talk, &group, &rows))
        return false;
    bool deleted = offsets_report(talk, &rows);
    if (deleted)
        out_format(script->out, "Request succeeded for deleting offsets from group %s.\n", name);
    int width = topic_width(GROUPS_COLUMN_WIDTH, &rows);
    out_format(script->out, "\n%-*s %-10s %-15s", width, "TOPIC", "PARTITION", "STATUS");
    for (uint32_t i = 0; i < rows.count; i++) {
        int16_t error = rows.items[i].error;
        out_format(script->out, "\n%-*s %-10d %-15s", width,
                   script_shown(script, rows.items[i].topic), rows.items[i].partition,
                   error == KAFKA_NONE
                       ? "Successful"
                       : script_format(script, "Error: %s", talk_error_text(error)));
    }
    out_char(script->out, '\n');
    return deleted;
}

/* ---- the script ------------------------------------------------------------------------------ */

static int act(struct script *script)
{
    struct selection groups = select_groups(script);
    bool done = !groups.incomplete;
    if (script_does(script, "reset-offsets")) done &= reset_offsets(script, groups) == CLI_OK;
    if (script_does(script, "list")) list(script, groups);
    if (script_does(script, "delete")) done &= delete_groups(script, groups);
    for (size_t i = 0; i < groups.count; i++) {
        if (script_does(script, "describe")) done &= groups_describe(script, groups.items[i].name);
        if (script_does(script, "delete-offsets"))
            done &= delete_offsets(script, groups.items[i].name);
    }
    return done ? CLI_OK : CLI_FAILED;
}

static bool check_filter(struct script *script, const char *option, const char *valid)
{
    struct view rest = config_list(view_of_string(script_value(script, option))), item;
    while (config_list_next(&rest, &item)) {
        if (script_does(script, "list") && is_among(valid, item)) continue;
        (void)cli_fail(script->cli, CLI_USAGE, "--%s takes a value only with --list, from %s",
                       option, valid);
        return false;
    }
    return true;
}

/* With seconds and milliseconds, and perhaps a zone. */
static bool is_kafka_time(const char *text)
{
    const char *fraction = strchr(text, '.');
    return fnmatch("[0-9]*-*-*T*:*:[0-5][0-9].[0-9]*", text, 0) == 0 &&
           strspn(fraction + 1, "0123456789") <= 3 && strchr(fraction, 'z') == NULL;
}

/* `dohle group` takes more forms of a time than Kafka's script, and no negative offset. */
static bool check_offset_options(struct script *script)
{
    const char *time = script_value(script, "to-datetime");
    int64_t offset = 0;
    if (script_does(script, "delete-offsets") && script_count(script, "group") > 1) {
        (void)cli_fail(script->cli, CLI_USAGE,
                       "--delete-offsets takes one --group; run the script once for each group");
        return false;
    }
    if (time != NULL && !is_kafka_time(time)) {
        (void)cli_fail(script->cli, CLI_USAGE,
                       "--to-datetime takes a time such as 2026-11-30T10:00:00.000, not \"%s\"",
                       time);
        return false;
    }
    struct cli_range any = {INT64_MIN, INT64_MAX};
    if (!script_integer(script, "shift-by", any, &offset) ||
        !script_integer(script, "to-offset", any, &offset))
        return false;
    if (script_has(script, "to-offset"))
        script_pass(script, "--to-offset=%lld", (long long)MAX(offset, 0));
    return true;
}

static int run(struct script *script)
{
    static const char *const conflicts[][2] = {
        {"group",   "all-groups"},
        {"topic",   "all-topics"},
        {"topic",   "from-file" },
        {"dry-run", "execute"   },
        {"members", "state"     },
        {"members", "offsets"   },
        {"offsets", "state"     }
    };
    int64_t timeout_ms = TIMEOUT_DEFAULT_MS;
    for (size_t i = 0; i < ARRAY_SIZE(conflicts); i++)
        if (!script_excludes(script, conflicts[i][0], conflicts[i][1])) return CLI_USAGE;
    bool needs_topic = script_does(script, "delete-offsets") ||
                       (script_does(script, "reset-offsets") && !script_has(script, "all-topics") &&
                        !script_has(script, "from-file"));
    if ((!script_does(script, "list") && !script_has(script, "all-groups") &&
         !script_requires(script, "group")) ||
        (needs_topic && !script_requires(script, "topic")) || !check_offset_options(script) ||
        !check_filter(script, "type", "Classic,Consumer") ||
        !check_filter(
            script, "state",
            "PreparingRebalance,CompletingRebalance,Stable,Dead,Empty,Assigning,Reconciling") ||
        !script_integer(script, "timeout", (struct cli_range){0, INT64_MAX}, &timeout_ms))
        return CLI_USAGE;
    script_pass_timeout(script, timeout_ms);
    return script_connect(script, &command_group_reset_offsets, act);
}

static const struct script_option options[] = {
    {"list",           SCRIPT_ACTION,   NULL,                                           NULL            },
    {"describe",       SCRIPT_ACTION,   NULL,                                           NULL            },
    {"delete",         SCRIPT_ACTION,   NULL,                                           NULL            },
    {"reset-offsets",  SCRIPT_ACTION,   NULL,                                           NULL            },
    {"delete-offsets", SCRIPT_ACTION,   NULL,                                           NULL            },
    {"group",          SCRIPT_VALUES,   "describe,delete,reset-offsets,delete-offsets", NULL            },
    {"all-groups",     SCRIPT_FLAG,     "list,describe,delete,reset-offsets",           NULL            },
    {"state",          SCRIPT_OPTIONAL, "list,describe",                                NULL            },
    {"type",           SCRIPT_OPTIONAL, "list",                                         NULL            },
    {"offsets",        SCRIPT_FLAG,     "describe",                                     NULL            },
    {"members",        SCRIPT_FLAG,     "describe",                                     NULL            },
    {"verbose",        SCRIPT_FLAG,     "describe",                                     NULL            },
    {"topic",          SCRIPT_VALUES,   "reset-offsets,delete-offsets",                 "--topic="      },
    {"all-topics",     SCRIPT_FLAG,     "describe,reset-offsets",                       NULL            },
    {"to-earliest",    SCRIPT_FLAG,     "reset-offsets",                                "--to-earliest" },
    {"to-latest",      SCRIPT_FLAG,     "reset-offsets",                                "--to-latest"   },
    {"to-current",     SCRIPT_FLAG,     "reset-offsets",                                "--to-current"  },
    {"to-offset",      SCRIPT_FIRST,    "reset-offsets",                                NULL            },
    {"to-datetime",    SCRIPT_FIRST,    "reset-offsets",                                "--to-datetime="},
    {"by-duration",    SCRIPT_VALUE,    "reset-offsets",                                "--by-duration="},
    {"shift-by",       SCRIPT_VALUE,    "reset-offsets",                                "--shift-by="   },
    {"from-file",      SCRIPT_FIRST,    "reset-offsets",                                "--from-file="  },
    {"dry-run",        SCRIPT_FLAG,     "reset-offsets",                                NULL            },
    {"execute",        SCRIPT_FLAG,     "reset-offsets,delete,delete-offsets",          NULL            },
    {"export",         SCRIPT_FLAG,     "reset-offsets",                                NULL            },
    {"timeout",        SCRIPT_VALUE,    NULL,                                           NULL            },
    {NULL,             SCRIPT_FLAG,     NULL,                                           NULL            },
};

const struct script_command script_consumer_groups = {
    .name = "kafka-consumer-groups",
    .class_name = "ConsumerGroupCommand",
    .instead = "group",
    .options = options,
    .error_prefix = "\nError: ",
    .run = run,
};
