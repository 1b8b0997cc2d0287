/* explain.c - `/explain/member/GROUP/MEMBER`: a member's standing and its story.
 *
 * Both forms are made from one struct explained; times are UTC. */
#include "broker/monitoring/explain.h"

#include <stdio.h>
#include <time.h>

#include "broker/broker.h"
#include "broker/group/group_coordinator.h"
#include "broker/group/group_events.h"
#include "core/group/group_history.h"
#include "core/group/offsets.h"
#include "text/json_writer.h"
#include "text/percent.h"

#define EXPLAIN_ELSEWHERE 421 /* The console asks the next shard. */

struct asked {
    struct view group, member;
    uint8_t bytes[512]; /* Both, decoded. */
};

struct explained {
    struct asked asked;
    struct groups *groups;
    struct group_explained of;
    int64_t wall_ms;
};

/* ---- the question -----------------------------------------------------------------------------
 */

static bool split(struct view rest, struct asked *out)
{
    uint32_t at = 0;
    while (at < rest.size && rest.data[at] != '/')
        at++;
    if (at == 0 || at + 1 >= rest.size || rest.size > sizeof(out->bytes)) return false;
    out->group = percent_decode_to(out->bytes, view_of(rest.data, at));
    out->member =
        percent_decode_to(out->bytes + at, view_of(rest.data + at + 1, rest.size - at - 1));
    return true;
}

/* 200, or the status of an error that is said in `out`. */
static int explain(struct shard *shard, struct view rest, struct out *out, struct explained *e)
{
    struct node *node = node_of(shard);
    struct coordinator_part *part;
    if (!split(rest, &e->asked)) {
        out_text(out, "the path is /explain/member/GROUP/MEMBER, each percent-encoded\n");
        return 400;
    }
    enum kafka_error error = group_coordinator_find(node, e->asked.group, &part);
    if (error != KAFKA_NONE) {
        out_format(out, "the group coordinator is not available on this broker: %s\n",
                   kafka_error_name((int16_t)error));
        return error == KAFKA_NOT_COORDINATOR ? EXPLAIN_ELSEWHERE : 503;
    }
    e->groups = group_coordinator_groups(part);
    e->wall_ms = io_wall_ms(node->io);
    group_explain(e->groups, e->asked.group, e->asked.member,
                  (struct group_now){io_now_ms(node->io), e->wall_ms}, &e->of);
    return e->of.known ? 200 : 404;
}

/* ---- words ------------------------------------------------------------------------------------
 */

static const char *const event_names[] = {
    [GROUP_EVENT_JOINED] = "joined",         [GROUP_EVENT_SILENT] = "silent",
    [GROUP_EVENT_NOT_JOINED] = "not-joined", [GROUP_EVENT_NOT_SYNCED] = "not-synced",
    [GROUP_EVENT_HELD_ON] = "held-on",       [GROUP_EVENT_LEFT] = "left",
    [GROUP_EVENT_TOO_MANY] = "too-many",     [GROUP_EVENT_REPLACED] = "replaced",
    [GROUP_EVENT_TAKES_OVER] = "takes-over", [GROUP_EVENT_REBALANCE] = "rebalance",
    [GROUP_EVENT_GENERATION] = "generation", [GROUP_EVENT_STABLE] = "stable",
    [GROUP_EVENT_EMPTY] = "empty",           [GROUP_EVENT_EPOCH] = "epoch",
};

static const char *format_time(int64_t wall_ms, char text[EXPLAIN_TIME_BYTES])
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm tm;
    gmtime_r(&seconds, &tm);
    size_t size = strftime(text, EXPLAIN_TIME_BYTES, "%Y-%m-%dT%H:%M:%S", &tm);
    (void)snprintf(text + size, EXPLAIN_TIME_BYTES - size, ".%03dZ", (int)(wall_ms % 1000));
    return text;
}

const char *explain_time(int64_t wall_ms, char text[EXPLAIN_TIME_BYTES])
{
    return wall_ms < 0 ? NULL : format_time(wall_ms, text);
}

void explain_put_time(struct out *out, int64_t wall_ms)
{
    out_text(out, format_time(wall_ms, (char[EXPLAIN_TIME_BYTES]){0}));
}

static bool removes(const struct group_event *event)
{
    return event->kind >= GROUP_EVENT_SILENT && event->kind <= GROUP_EVENT_REPLACED;
}

/* The newest event of this member, or NULL. */
static const struct group_event *newest(const struct explained *e)
{
    for (uint32_t i = e->of.event_count; i-- > 0;) {
        const struct group_event *event = group_event_at(e->groups, e->asked.group, i);
        if (group_event_of(event, e->asked.member)) return event;
    }
    return NULL;
}

static const char *standing(const struct explained *e)
{
    const struct group_event *event = newest(e);
    switch (e->of.standing) {
    case GROUP_MEMBER: return "member";
    case GROUP_PENDING_MEMBER: return "pending";
    case GROUP_NOT_MEMBER: break;
    }
    if (event == NULL) return "unknown";
    return event->kind == GROUP_EVENT_REPLACED ? "fenced" : "removed";
}

/* ---- text -------------------------------------------------------------------------------------
 */

static void text_open(struct out *out, const struct explained *e)
{
    struct offsets_open open = offsets_open(e->groups, e->asked.group);
    if (open.count == 0) return;
    out_format(out,
               "  open transactions hold %u of its offsets, the oldest of producer %lld at offset "
               "%lld of __consumer_offsets\n"
               "  until they end, OffsetFetch with RequireStable "
               "returns UNSTABLE_OFFSET_COMMIT for these partitions\n",
               open.count, (long long)open.producer_id, (long long)open.record_offset);
}

static void text_member(struct out *out, const struct explained *e)
{
    const struct group_explained *of = &e->of;
    out_text(out, "  it is a member");
    if (of->leads) out_text(out, ", the leader");
    if (!of->instance.null) {
        out_text(out, ", group.instance.id ");
        out_literal(out, of->instance);
    }
    out_text(out, "; client ");
    out_literal(out, of->client_id);
    out_text(out, " at ");
    out_literal(out, of->client_host);
    if (of->joining) out_text(out, "; its JoinGroup is waiting for the rebalance");
    if (of->syncing) out_text(out, "; its SyncGroup is waiting for the leader's assignment");
    if (of->member_epoch >= 0) out_format(out, "; member epoch %d", of->member_epoch);
    out_text(out, "\n  last contact ");
    if (of->contact_wall_ms < 0)
        out_text(out, "none since the coordinator loaded the group");
    else
        explain_put_time(out, of->contact_wall_ms);
    out_format(out, "; session timeout %d ms, expires ", of->session_ms);
    explain_put_time(out, of->deadline_wall_ms);
    if (!view_is(of->type, "share")) out_format(out, "; rebalance timeout %d ms", of->rebalance_ms);
    out_char(out, '\n');
}

static void text_not_member(struct out *out, const struct explained *e)
{
    const struct group_event *event = newest(e);
    if (e->of.standing == GROUP_PENDING_MEMBER) {
        out_text(out,
                 "  pending member: it received MEMBER_ID_REQUIRED and has not rejoined yet\n");
    } else if (event == NULL) {
        out_text(out, "  not a member, and not in the event history\n"
                      "  it never joined, or it left before the history begins\n");
    } else {
        out_text(out, "  no longer a member: it ");
        group_events_describe(out, event);
        out_text(out, ", ");
        explain_put_time(out, event->wall_ms);
        out_char(out, '\n');
        if (event->contact_wall_ms >= 0) {
            out_text(out, "  last contact ");
            explain_put_time(out, event->contact_wall_ms);
            out_char(out, '\n');
        }
    }
}

static void text_events(struct out *out, const struct explained *e)
{
    out_text(out, "event history since the coordinator loaded the group at ");
    explain_put_time(out, e->of.loaded_wall_ms);
    out_text(out, "\n");
    for (uint32_t i = 0; i < e->of.event_count; i++) {
        const struct group_event *event = group_event_at(e->groups, e->asked.group, i);
        bool own = group_event_of(event, e->asked.member);
        out_text(out, own ? "* " : "  ");
        explain_put_time(out, event->wall_ms);
        out_text(out, "  ");
        if (own) out_text(out, "it ");
        if (!own && event->member_size > 0) {
            out_literal(out, view_of(event->member, event->member_size));
            out_char(out, ' ');
        }
        group_events_describe(out, event);
        out_char(out, '\n');
    }
}

int explain_member_text(struct shard *shard, struct view rest, struct out *out)
{
    struct explained e;
    int status = explain(shard, rest, out, &e);
    if (status != 200 && status != 404) return status;
    out_text(out, "member ");
    out_literal(out, e.asked.member);
    out_text(out, " of group ");
    out_literal(out, e.asked.group);
    if (status == 404) {
        out_text(out, ": group not found in __consumer_offsets\n");
        return status;
    }
    out_text(out, "\n  the group is ");
    out_view(out, e.of.type);
    out_text(out, ", ");
    out_view(out, e.of.state);
    out_format(out, ", %s %d, members: %u\n",
               view_is(e.of.type, "classic") ? "generation" : "epoch", e.of.generation,
               e.of.member_count);
    text_open(out, &e);
    if (e.of.standing == GROUP_MEMBER)
        text_member(out, &e);
    else
        text_not_member(out, &e);
    text_events(out, &e);
    return status;
}

/* ---- JSON -------------------------------------------------------------------------------------
 */

static void json_member(struct json_writer *w, const struct group_explained *of)
{
    if (of->standing != GROUP_MEMBER) return;
    JSON_PUT(w, JSON_NULLABLE("instanceId", of->instance), JSON_NULLABLE("clientId", of->client_id),
             JSON_NULLABLE("clientHost", of->client_host), JSON_BOOL("leads", of->leads),
             JSON_BOOL("joining", of->joining), JSON_BOOL("syncing", of->syncing),
             JSON_INT("memberEpoch", of->member_epoch),
             JSON_INT("sessionTimeoutMs", of->session_ms),
             JSON_INT("rebalanceTimeoutMs", of->rebalance_ms),
             EXPLAIN_JSON_TIME("lastContact", of->contact_wall_ms),
             EXPLAIN_JSON_TIME("sessionEnds", of->deadline_wall_ms));
}

static void json_open(struct json_writer *w, const struct explained *e)
{
    struct offsets_open open = offsets_open(e->groups, e->asked.group);
    JSON_PUT(w, JSON_OBJECT("openTransactions"), JSON_UINT("offsets", open.count),
             JSON_IF(open.count > 0, JSON_INT("producerId", open.producer_id)),
             JSON_IF(open.count > 0, JSON_INT("offset", open.record_offset)), JSON_END);
}

static void json_event(struct json_writer *w, const struct group_event *event)
{
    struct view member = view_of(event->member, event->member_size);
    JSON_PUT(w, JSON_OBJECT(NULL), JSON_TEXT("event", event_names[event->kind]),
             EXPLAIN_JSON_TIME("time", event->wall_ms),
             JSON_IF(member.size > 0, JSON_STRING("member", member)),
             JSON_IF(removes(event), EXPLAIN_JSON_TIME("lastContact", event->contact_wall_ms)),
             JSON_INT("generation", event->generation), JSON_INT("number", event->number));
    size_t start = w->out->size_bytes;
    group_events_describe(w->out, event);
    json_writer_quote(w, "what", start);
    JSON_PUT(w, JSON_END);
}

int explain_member_json(struct shard *shard, struct view rest, struct out *out)
{
    struct explained e;
    int status = explain(shard, rest, out, &e);
    if (status != 200 && status != 404) return status;
    if (status == 404) {
        JSON_LINE(out, JSON_STRING("group", e.asked.group), JSON_NULLABLE("member", e.asked.member),
                  JSON_BOOL("known", false));
        return status;
    }
    struct json_writer w = {.out = out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_STRING("group", e.asked.group),
             JSON_NULLABLE("member", e.asked.member), JSON_NULLABLE("type", e.of.type),
             JSON_NULLABLE("state", e.of.state), JSON_INT("generation", e.of.generation),
             JSON_UINT("members", e.of.member_count), JSON_TEXT("standing", standing(&e)));
    json_member(&w, &e.of);
    json_open(&w, &e);
    JSON_PUT(&w, EXPLAIN_JSON_TIME("rememberedSince", e.of.loaded_wall_ms), JSON_ARRAY("events"));
    for (uint32_t i = 0; i < e.of.event_count; i++)
        json_event(&w, group_event_at(e.groups, e.asked.group, i));
    json_writer_end_line(&w);
    return status;
}
