/* group.c - `dohle group list` and `dohle group delete`. */
#include "admin/tasks/group.h"
#include "cli/client/talk_open.h"
#include "text/json_writer.h"
#include "text/table.h"
#include "text/view_text.h"

/* ---- list ------------------------------------------------------------------------------------ */

static struct view lag_text(char cell[TABLE_CELL_BYTES], const struct group_description *d)
{
    struct group_lag lag = group_total_lag(&d->offsets);
    struct group_age oldest = group_oldest(d);
    double seconds = group_lag_seconds(oldest);
    if (d->owners == NULL || lag.unknown > 0) return VIEW("lag unknown");
    if (d->offsets.count == 0) return VIEW("no offsets");
    struct view age = seconds > 0 ? TABLE_CELL(", %.0f s", seconds) : VIEW_EMPTY;
    if (oldest.unknown > 0) age = VIEW(", seconds unknown");
    struct view expired = lag.expired > 0
                              ? TABLE_CELL(", up to %lld expired unread", (long long)lag.expired)
                              : VIEW_EMPTY;
    return table_format(cell, "%s %lld%.*s%.*s",
                        lag.never_committed ? "no commit, lag up to" : "lag",
                        (long long)(lag.never_committed ? lag.waiting : lag.records), VIEW_ARG(age),
                        VIEW_ARG(expired));
}

/* `d` is NULL if the lag was not asked for. */
static void list_print(struct cli *cli,
                       const struct list_groups_response_listed_group *group,
                       const struct group_description *d)
{
    static const struct table_column columns[] = {TABLE_LEFT("", 0), TABLE_LEFT("", 41),
                                                  TABLE_LEFT("", 52), TABLE_LEFT("", 73)};
    char cell[TABLE_CELL_BYTES];
    struct json_writer w = {.out = &cli->out};
    if (!cli_has(cli, "json")) {
        TABLE_ROW(&cli->out, columns, group->group_id, group->group_type, group->group_state,
                  d != NULL ? lag_text(cell, d) : VIEW_EMPTY);
        return;
    }
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_STRING("group", group->group_id),
             JSON_STRING("type", group->group_type),
             JSON_STRING("protocolType", group->protocol_type),
             JSON_STRING("state", group->group_state));
    if (d != NULL) group_put_totals(&w, d);
    json_writer_end_line(&w);
}

static int list(struct talk *talk)
{
    struct group_list list;
    bool complete = group_list(talk, &list);
    bool with_lag = cli_has(talk->cli, "lag") && list.count > 0;
    if (with_lag) {
        complete = group_load_many(talk, list.groups, list.count, false) && complete;
        if (!group_load_ages(talk, list.groups, list.count, GROUP_AGES)) return CLI_FAILED;
    }
    for (size_t i = 0; i < list.count; i++) {
        struct group_description *d = with_lag ? &list.groups[i] : NULL;
        if (with_lag && !offsets_report(talk, &d->offsets))
            complete = complete && group_total_lag(&d->offsets).unknown == 0;
        list_print(talk->cli, &list.items[i], d);
    }
    if (complete && with_lag) group_warn_of_unknown_ages(talk, list.groups, list.count);
    if (complete && list.count == 0 && !cli_has(talk->cli, "json"))
        fputs("no groups\n", talk->cli->errors);
    return complete ? CLI_OK : CLI_FAILED;
}

static int run_list(struct cli *cli)
{
    struct talk talk;
    int code = (int)talk_open(cli, &talk);
    if (code == CLI_OK) code = list(&talk);
    talk_close(&talk);
    return code;
}

/* ---- delete -----------------------------------------------------------------------------------
 */

static int delete_one(struct talk *talk, const char *name)
{
    char what[320];
    struct view names = view_of_string(name);
    int16_t error;
    if (!group_request_deletion(talk, name, &error)) return CLI_FAILED;
    (void)snprintf(what, sizeof(what), "group \"%s\"", name);
    if (error != KAFKA_NONE) return talk_fail(talk, what, error);
    if (cli_has(talk->cli, "json")) {
        JSON_LINE(&talk->cli->out, JSON_STRING("group", names), JSON_TEXT("done", "deleted"));
    } else {
        out_text(&talk->cli->out, "deleted group ");
        out_literal(&talk->cli->out, names);
        out_char(&talk->cli->out, '\n');
    }
    return CLI_OK;
}

static int run_delete(struct cli *cli)
{
    struct talk talk;
    int code = (int)talk_open(cli, &talk);
    for (int i = 0; i < cli->word_count && code != CLI_USAGE && talk.metadata != NULL; i++)
        if (delete_one(&talk, cli->words[i]) != CLI_OK) code = CLI_FAILED;
    talk_close(&talk);
    return code;
}

static const struct cli_option options[] = {TALK_OPTIONS, CLI_OPTIONS_END};

static const struct cli_option list_options[] = {
    CLI_FLAG("lag", 0, "Show each group's lag, in records and in seconds."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_group_list;
const struct cli_command command_group_list = {
    .name = "group list",
    .summary = "list groups with their type and state",
    .arguments = "[--lag] [-b HOST:PORT] [--json]",
    .options = list_options,
    .run = run_list,
    .examples = "dohle group list --lag",
};

extern const struct cli_command command_group_delete;
const struct cli_command command_group_delete = {
    .name = "group delete",
    .destructive = true,
    .summary = "delete empty groups and their committed offsets",
    .arguments = "GROUP... [-b HOST:PORT] [--json]",
    .options = options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run_delete,
    .examples = "dohle group delete billing",
};
