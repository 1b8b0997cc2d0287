/* group_timeline.c - see group_timeline.h. */
#include "broker/group/group_timeline.h"

#include "broker/broker.h"
#include "broker/group/group_events.h"
#include "core/tagged_field.h"

struct view group_timeline_tags(struct arena *arena, struct view value)
{
    return tagged_field_encode(arena, GROUP_TIMELINE_TAG, value);
}

static void put_event(struct out *out, const struct group_event *event)
{
    bool removal = event->kind >= GROUP_EVENT_SILENT && event->kind <= GROUP_EVENT_REPLACED;
    out_format(out, "{\"time\":%lld,\"contact\":%lld,\"removal\":%s,\"member\":",
               (long long)event->wall_ms, (long long)event->contact_wall_ms,
               removal ? "true" : "false");
    out_quoted(out, view_of(event->member, event->member_size));
    out_text(out, ",\"what\":\"");
    group_events_describe(out, event); /* Contains no client's text. */
    out_text(out, "\"}");
}

struct view group_timeline_describe(struct request *request,
                                    const struct groups *groups,
                                    struct view id,
                                    struct reader members)
{
    const struct node *node = node_of(request->shard);
    struct group_now now = {io_now_ms(node->io), io_wall_ms(node->io)};
    struct group_explained of;
    struct out out;
    out_init(&out, request->shard->mem);
    group_explain(groups, id, VIEW(""), now, &of);
    out_format(&out, "{\"now\":%lld,\"events\":[", (long long)now.wall_ms);
    for (uint32_t i = 0; i < of.event_count; i++) {
        if (i > 0) out_char(&out, ',');
        put_event(&out, group_event_at(groups, id, i));
    }
    out_text(&out, "],\"contacts\":[");
    for (uint32_t i = 0; i < GROUP_TIMELINE_MEMBERS_MAX && reader_left(&members) > 0; i++) {
        uint16_t size = reader_be16(&members);
        const uint8_t *member = reader_take(&members, size);
        if (members.fault != READER_OK) break;
        group_explain(groups, id, view_of(member, size), now, &of);
        slice_spend(request->shard, 1 + size / 256u);
        out_format(&out, "%s%lld", i > 0 ? "," : "",
                   of.standing == GROUP_MEMBER ? (long long)of.contact_wall_ms : -1);
    }
    out_text(&out, "]}");
    struct view tags =
        out.failed ? VIEW_NULL : group_timeline_tags(&request->arena, out_so_far(&out));
    out_free(&out);
    return tags;
}
