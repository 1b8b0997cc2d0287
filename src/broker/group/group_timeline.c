/* group_timeline.c - see group_timeline.h. */
#include "broker/group/group_timeline.h"

#include "broker/broker.h"
#include "broker/group/group_events.h"
#include "text/json_writer.h"

static void put_event(struct json_writer *w, const struct group_event *event)
{
    bool removal = event->kind >= GROUP_EVENT_SILENT && event->kind <= GROUP_EVENT_REPLACED;
    JSON_PUT(w, JSON_OBJECT(NULL), JSON_INT("time", event->wall_ms),
             JSON_INT("contact", event->contact_wall_ms), JSON_BOOL("removal", removal),
             JSON_STRING("member", view_of(event->member, event->member_size)));
    size_t start = w->out->size_bytes;
    group_events_describe(w->out, event);
    json_writer_quote(w, "what", start);
    JSON_PUT(w, JSON_END);
}

struct view group_timeline_describe(struct request *request,
                                    const struct groups *groups,
                                    struct view id,
                                    struct reader members)
{
    const struct node *node = node_of(request->shard);
    struct group_now now = {io_now_ms(node->io), io_wall_ms(node->io)};
    struct group_explained of;
    struct out out = {.mem = request->shard->mem};
    struct json_writer w = {.out = &out};
    group_explain(groups, id, VIEW(""), now, &of);
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_INT("now", now.wall_ms), JSON_ARRAY("events"));
    for (uint32_t i = 0; i < of.event_count; i++)
        put_event(&w, group_event_at(groups, id, i));
    JSON_PUT(&w, JSON_END, JSON_ARRAY("contacts"));
    struct timeline_member member;
    for (uint32_t i = 0; i < GROUP_TIMELINE_MEMBERS_MAX && timeline_member_next(&members, &member);
         i++) {
        group_explain(groups, id, member.id, now, &of);
        slice_spend(request->shard, 1 + member.id.size / 256u);
        JSON_PUT(&w, JSON_INT(NULL, of.standing == GROUP_MEMBER ? of.contact_wall_ms : -1));
    }
    json_writer_end(&w);
    struct view tags =
        out.failed ? VIEW_NULL : group_timeline_encode(&request->arena, out_so_far(&out));
    out_free(&out);
    return tags;
}
