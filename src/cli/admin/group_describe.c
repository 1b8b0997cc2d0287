/* group_describe.c - `dohle group describe`: state, members, assignments, offsets and lag. */
#include "cli/tasks/group.h"
#include "core/join.h"
#include "gen/streams_group_describe_response.h"

struct listing {
    struct out *out;
    bool json, any;
};

static void put_held(void *context, struct view topic, int32_t partition)
{
    struct listing *listing = context;
    if (listing->json) {
        out_text(listing->out, listing->any ? ",{\"topic\":" : "{\"topic\":");
        out_quoted(listing->out, topic);
        out_format(listing->out, ",\"partition\":%d}", partition);
    } else {
        out_text(listing->out, listing->any ? " " : "  holds ");
        out_escaped(listing->out, topic);
        out_format(listing->out, "-%d", partition);
    }
    listing->any = true;
}

static void put_task_list(struct talk *talk,
                          const char *role,
                          const struct streams_group_describe_response_task_ids *items,
                          int32_t count)
{
    struct out *out = &talk->cli->out;
    bool json = cli_has(talk->cli, "json"), first = true;
    const char *separator = json ? "," : " ";
    if (json || count > 0) out_format(out, json ? ",\"%sTasks\":[" : "  %s tasks ", role);
    for (int32_t i = 0; i < count; i++)
        for (int32_t p = 0; p < items[i].partitions.count; p++, first = false) {
            struct view task = JOIN(&talk->arena, items[i].subtopology_id, VIEW("_"),
                                    join_number(&talk->arena, items[i].partitions.items[p]));
            if (!first) out_text(out, separator);
            (json ? out_quoted : out_escaped)(out, task);
        }
    if (json) out_char(out, ']');
}

static void put_tasks(struct talk *talk,
                      const struct streams_group_describe_response_assignment *of)
{
    if (of == NULL) return;
    put_task_list(talk, "active", of->active_tasks.items, of->active_tasks.count);
    put_task_list(talk, "standby", of->standby_tasks.items, of->standby_tasks.count);
}

static void put_offset(struct out *out, const char *space, int64_t offset)
{
    out_text(out, space);
    if (offset < 0)
        out_char(out, '-');
    else
        out_format(out, "%lld", (long long)offset);
}

static void text_offsets(struct talk *talk, const struct group_description *d)
{
    struct out *out = &talk->cli->out;
    struct group_lag total = group_total_lag(&d->offsets);
    if (d->offsets.count == 0) return;
    out_text(out, "offsets: TOPIC-PARTITION, CURRENT-OFFSET, LOG-END-OFFSET, LAG, CONSUMER-ID\n");
    for (uint32_t i = 0; i < d->offsets.count; i++) {
        const struct offset_row *row = &d->offsets.items[i];
        out_text(out, "  ");
        out_escaped(out, row->topic);
        out_format(out, "-%d", row->partition);
        out_column(out, 40);
        put_offset(out, " ", row->committed);
        put_offset(out, "  ", row->end);
        put_offset(out, "  ", row->lag);
        if (d->owners[i] != NULL) {
            out_text(out, "  ");
            out_escaped(out, d->owners[i]->id);
        }
        out_char(out, '\n');
    }
    out_format(out, "total lag: %s%lld", total.unknown > 0 ? "at least " : "",
               (long long)total.records);
    if (total.uncommitted > 0)
        out_format(out, ", not counting %u partition%s without a committed offset",
                   total.uncommitted, total.uncommitted == 1 ? "" : "s");
    out_char(out, '\n');
}

static void text(struct talk *talk, const char *group, const struct group_description *d)
{
    struct out *out = &talk->cli->out;
    out_text(out, "group ");
    out_literal(out, view_of_string(group));
    out_text(out, ": ");
    out_escaped(out, d->type);
    out_text(out, ", ");
    out_escaped(out, d->state);
    if (d->epoch >= 0) out_format(out, ", epoch %d", d->epoch);
    if (d->protocol.size > 0) {
        out_text(out, ", assignor ");
        out_escaped(out, d->protocol);
    }
    out_format(out, ", coordinator %d\n", d->coordinator);
    out_format(out, "members: %u\n", d->count);
    for (uint32_t i = 0; i < d->count; i++) {
        const struct group_member *member = &d->members[i];
        struct listing listing = {.out = out};
        out_text(out, "  ");
        out_escaped(out, member->id);
        if (!member->instance.null) {
            out_text(out, " (static ");
            out_escaped(out, member->instance);
            out_char(out, ')');
        }
        out_char(out, ' ');
        out_escaped(out, member->host);
        group_each_partition(talk, member, put_held, &listing);
        put_tasks(talk, member->tasks);
        out_char(out, '\n');
    }
    text_offsets(talk, d);
}

static void json_view(struct out *out, const char *name, struct view value)
{
    out_format(out, "\"%s\":", name);
    if (value.null)
        out_text(out, "null");
    else
        out_quoted(out, value);
}

static void json_members(struct talk *talk, const struct group_description *d)
{
    struct out *out = &talk->cli->out;
    for (uint32_t i = 0; i < d->count; i++) {
        const struct group_member *member = &d->members[i];
        struct listing listing = {.out = out, .json = true};
        out_text(out, i > 0 ? ",{" : "{");
        json_view(out, "member", member->id);
        out_char(out, ',');
        json_view(out, "instance", member->instance);
        out_char(out, ',');
        json_view(out, "client", member->client_id);
        out_char(out, ',');
        json_view(out, "host", member->host);
        out_text(out, ",\"partitions\":[");
        group_each_partition(talk, member, put_held, &listing);
        out_char(out, ']');
        put_tasks(talk, member->tasks);
        out_char(out, '}');
    }
}

static void json(struct talk *talk, const char *group, const struct group_description *d)
{
    struct out *out = &talk->cli->out;
    out_char(out, '{');
    json_view(out, "group", view_of_string(group));
    out_char(out, ',');
    json_view(out, "type", d->type);
    out_char(out, ',');
    json_view(out, "state", d->state);
    out_char(out, ',');
    json_view(out, "assignor", d->protocol);
    if (d->epoch >= 0) out_format(out, ",\"epoch\":%d", d->epoch);
    out_format(out, ",\"coordinator\":%d,\"members\":[", d->coordinator);
    json_members(talk, d);
    out_text(out, "],\"offsets\":[");
    for (uint32_t i = 0; i < d->offsets.count; i++) {
        const struct offset_row *offset = &d->offsets.items[i];
        out_text(out, i > 0 ? ",{" : "{");
        json_view(out, "topic", offset->topic);
        out_format(out, ",\"partition\":%d,\"committed\":%lld", offset->partition,
                   (long long)offset->committed);
        if (offset->end >= 0) out_format(out, ",\"end\":%lld", (long long)offset->end);
        if (offset->lag >= 0) out_format(out, ",\"lag\":%lld", (long long)offset->lag);
        out_char(out, '}');
    }
    struct group_lag total = group_total_lag(&d->offsets);
    out_char(out, ']');
    if (total.unknown == 0) out_format(out, ",\"totalLag\":%lld", (long long)total.records);
    out_text(out, "}\n");
}

static bool describe(struct talk *talk, const char *group)
{
    struct group_description d;
    if (!group_load(talk, group, &d)) return false;
    bool complete = group_load_offsets(talk, group, &d);
    if (cli_has(talk->cli, "json"))
        json(talk, group, &d);
    else
        text(talk, group, &d);
    return offsets_report(talk, &d.offsets) && complete;
}

static int run(struct cli *cli)
{
    struct talk talk;
    int opened = (int)talk_open(cli, &talk), code = opened;
    for (int i = 0; i < cli->word_count && opened == CLI_OK; i++)
        if (!describe(&talk, cli->words[i])) code = CLI_FAILED;
    talk_close(&talk);
    return code;
}

static const struct cli_option options[] = {TALK_OPTIONS, CLI_OPTIONS_END};

extern const struct cli_command command_group_describe;
const struct cli_command command_group_describe = {
    .name = "group describe",
    .group = CLI_TALK,
    .summary = "show state, members, assignments, offsets and lag",
    .arguments = "GROUP... [-b HOST:PORT] [--json]",
    .about =
        "Supports classic, consumer, share and streams groups. A partition without a committed "
        "offset has no lag, and does not count towards the total. `dohle explain "
        "member` shows why a member was removed.",
    .options = options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run,
};
