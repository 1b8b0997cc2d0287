/* group_describe.c - `dohle group describe`: state, members, assignments, offsets and lag. */
#include "admin/tasks/config_input.h"
#include "admin/tasks/group.h"
#include "cli/client/talk_open.h"
#include "core/join.h"
#include "gen/streams_group_describe_response.h"
#include "text/json_writer.h"
#include "text/view_text.h"

struct listing {
    struct out *out;
    bool any;
};

static void put_held(void *context, struct view topic, int32_t partition)
{
    struct listing *listing = context;
    out_text(listing->out, listing->any ? " " : "  holds ");
    out_escaped(listing->out, topic);
    out_format(listing->out, "-%d", partition);
    listing->any = true;
}

static void json_held(void *w, struct view topic, int32_t partition)
{
    JSON_ELEMENT(w, JSON_STRING("topic", topic), JSON_INT("partition", partition));
}

/* `w` is NULL for text. */
static void put_task_list(struct talk *talk,
                          struct json_writer *w,
                          const char *name,
                          const struct streams_group_describe_response_task_ids *items,
                          int32_t count)
{
    struct out *out = &talk->cli->out;
    if (w != NULL) JSON_PUT(w, JSON_ARRAY(name));
    if (w == NULL && count > 0) out_format(out, "  %s", name);
    for (int32_t i = 0; i < count; i++)
        for (int32_t p = 0; p < items[i].partitions.count; p++) {
            struct view task = JOIN(&talk->arena, items[i].subtopology_id, VIEW("_"),
                                    join_number(&talk->arena, items[i].partitions.items[p]));
            if (w != NULL) {
                JSON_PUT(w, JSON_STRING(NULL, task));
            } else {
                out_char(out, ' ');
                out_escaped(out, task);
            }
        }
    if (w != NULL) JSON_PUT(w, JSON_END);
}

static void put_tasks(struct talk *talk,
                      struct json_writer *w,
                      const struct streams_group_describe_response_assignment *of)
{
    if (of == NULL) return;
    put_task_list(talk, w, w != NULL ? "activeTasks" : "active tasks", of->active_tasks.items,
                  of->active_tasks.count);
    put_task_list(talk, w, w != NULL ? "standbyTasks" : "standby tasks", of->standby_tasks.items,
                  of->standby_tasks.count);
}

static void put_offset(struct out *out, const char *space, int64_t offset)
{
    out_text(out, space);
    if (offset < 0)
        out_char(out, '-');
    else
        out_format(out, "%lld", (long long)offset);
}

static void text_total(struct out *out, struct group_lag total)
{
    if (total.never_committed) {
        out_format(out, "total lag: up to %lld; the group has committed no offset\n",
                   (long long)total.waiting);
        return;
    }
    out_format(out, "total lag: %s%lld", total.unknown > 0 ? "at least " : "",
               (long long)total.records);
    if (total.uncommitted > 0)
        out_format(out, ", not counting %u partition%s without a committed offset",
                   total.uncommitted, total.uncommitted == 1 ? "" : "s");
    if (total.waiting > 0) out_format(out, " (up to %lld more)", (long long)total.waiting);
    out_char(out, '\n');
}

static int64_t rounded_seconds(int64_t age_ms)
{
    return age_ms < 0 ? -1 : (age_ms + 500) / 1000;
}

static void text_age(struct talk *talk, const struct group_description *d)
{
    struct out *out = &talk->cli->out;
    struct group_age oldest = group_oldest(d);
    int64_t seconds = rounded_seconds(oldest.age_ms);
    if (seconds < 0) {
        if (oldest.unknown > 0) out_text(out, "lag in seconds: unknown\n");
        return;
    }
    out_format(out, "lag in seconds: %s%lld", oldest.unknown > 0 ? "at least " : "",
               (long long)seconds);
    if (seconds >= 60) {
        struct view words = config_input_duration_words(seconds * 1000, &talk->arena);
        out_format(out, " (%.*s)", VIEW_ARG(words));
    }
    if (seconds > 0) {
        out_text(out, ", in ");
        out_escaped(out, oldest.row->topic);
        out_format(out, "-%d", oldest.row->partition);
    }
    out_char(out, '\n');
}

static void text_expired(struct out *out, const struct offset_row *row)
{
    int64_t count = group_expired(row);
    if (count == 0) return;
    out_format(out, "expired unread: up to %lld record%s of ", (long long)count,
               count == 1 ? "" : "s");
    out_escaped(out, row->topic);
    out_format(out, "-%d, offsets %lld to %lld\n", row->partition, (long long)row->committed,
               (long long)row->start - 1);
}

static void text_offsets(struct talk *talk, const struct group_description *d)
{
    struct out *out = &talk->cli->out;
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
    text_total(out, group_total_lag(&d->offsets));
    text_age(talk, d);
    for (uint32_t i = 0; i < d->offsets.count; i++)
        text_expired(out, &d->offsets.items[i]);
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
    bool is_throttled = false;
    for (uint32_t i = 0; i < d->count; i++) {
        const struct group_member *member = &d->members[i];
        struct listing listing = {.out = out};
        is_throttled |= member->throttled;
        out_text(out, "  ");
        out_escaped(out, member->id);
        if (!member->instance.null) {
            out_text(out, " (static ");
            out_escaped(out, member->instance);
            out_char(out, ')');
        }
        out_char(out, ' ');
        out_escaped(out, member->host);
        if (member->throttled) out_text(out, " (throttled)");
        group_each_partition(talk, member, put_held, &listing);
        put_tasks(talk, NULL, member->tasks);
        out_char(out, '\n');
    }
    text_offsets(talk, d);
    if (is_throttled)
        out_text(out,
                 "A quota delays the throttled members; `dohle quota list` shows the limits.\n");
}

static void json(struct talk *talk, const char *group, const struct group_description *d)
{
    struct json_writer w = {.out = &talk->cli->out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_TEXT("group", group), JSON_NULLABLE("type", d->type),
             JSON_NULLABLE("state", d->state), JSON_NULLABLE("assignor", d->protocol),
             JSON_IF(d->epoch >= 0, JSON_INT("epoch", d->epoch)),
             JSON_INT("coordinator", d->coordinator), JSON_ARRAY("members"));
    for (uint32_t i = 0; i < d->count; i++) {
        const struct group_member *member = &d->members[i];
        JSON_PUT(&w, JSON_OBJECT(NULL), JSON_NULLABLE("member", member->id),
                 JSON_NULLABLE("instance", member->instance),
                 JSON_NULLABLE("client", member->client_id), JSON_NULLABLE("host", member->host),
                 JSON_IF(member->throttled, JSON_BOOL("throttled", true)),
                 JSON_ARRAY("partitions"));
        group_each_partition(talk, member, json_held, &w);
        JSON_PUT(&w, JSON_END);
        put_tasks(talk, &w, member->tasks);
        JSON_PUT(&w, JSON_END);
    }
    JSON_PUT(&w, JSON_END, JSON_ARRAY("offsets"));
    for (uint32_t i = 0; i < d->offsets.count; i++) {
        const struct offset_row *row = &d->offsets.items[i];
        JSON_ELEMENT(
            &w, JSON_NULLABLE("topic", row->topic), JSON_INT("partition", row->partition),
            JSON_INT("committed", row->committed),
            JSON_IF(row->end >= 0, JSON_INT("end", row->end)),
            JSON_IF(row->lag >= 0, JSON_INT("lag", row->lag)),
            JSON_IF(d->ages_ms[i] >= 0, JSON_FIXED("lagSeconds", (double)d->ages_ms[i] / 1e3, 3)),
            JSON_IF(group_lacks_age(d, i), JSON_NULL("lagSeconds")),
            JSON_IF(group_expired(row) > 0, JSON_INT("expiredRecords", group_expired(row))));
    }
    JSON_PUT(&w, JSON_END);
    group_put_totals(&w, d);
    json_writer_end_line(&w);
}

static bool describe(struct talk *talk, const char *group)
{
    struct group_description d;
    if (!group_load(talk, group, &d)) return false;
    bool complete = group_fetch_offsets(talk, group, &d);
    if (!group_load_ages(talk, &d, 1, GROUP_AGES)) return false;
    group_load_throttling(talk, &d);
    if (cli_has(talk->cli, "json"))
        json(talk, group, &d);
    else
        text(talk, group, &d);
    complete = offsets_report(talk, &d.offsets) && complete;
    if (complete) group_warn_of_unknown_ages(talk, &d, 1);
    return complete;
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
    .summary = "show state, members, assignments, offsets and lag",
    .arguments = "GROUP... [-b HOST:PORT] [--json]",
    .about =
        "Supports classic, consumer, share and streams groups. The lag in seconds is the age of "
        "the oldest record that the group has not consumed. On Apache Kafka, that needs Read on "
        "the topic. `dohle explain member` shows why a member was removed.",
    .options = options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run,
    .examples = "dohle group describe billing",
};
