/* group_events.c - see group_events.h. */
#include "broker/group/group_events.h"

void group_events_describe(struct out *out, const struct group_event *event)
{
    int n = event->number;
    switch (event->kind) {
    case GROUP_EVENT_JOINED: out_format(out, "joined; session timeout %d ms", n); break;
    case GROUP_EVENT_SILENT:
        out_format(out, "was removed: no heartbeat within the session timeout of %d ms", n);
        break;
    case GROUP_EVENT_NOT_JOINED:
        out_format(out, "was removed: no JoinGroup within the rebalance timeout of %d ms", n);
        break;
    case GROUP_EVENT_NOT_SYNCED:
        out_format(out, "was removed: no SyncGroup within %d ms of the JoinGroup response", n);
        break;
    case GROUP_EVENT_HELD_ON:
        out_format(out, "was removed: it did not revoke its partitions within %d ms", n);
        break;
    case GROUP_EVENT_LEFT: out_text(out, "left the group or was removed by an admin"); break;
    case GROUP_EVENT_TOO_MANY:
        out_text(out, "was removed: the group reached group.max.size");
        break;
    case GROUP_EVENT_REPLACED:
        out_text(out, "was fenced: another member joined with its group.instance.id");
        break;
    case GROUP_EVENT_TAKES_OVER:
        out_text(out, "replaced the static member with the same group.instance.id");
        break;
    case GROUP_EVENT_REBALANCE: out_format(out, "preparing to rebalance with %d members", n); break;
    case GROUP_EVENT_GENERATION:
        out_format(out, "generation %d begins with %d members", event->generation, n);
        break;
    case GROUP_EVENT_STABLE: out_format(out, "generation %d is stable", event->generation); break;
    case GROUP_EVENT_EMPTY: out_text(out, "the group is empty"); break;
    case GROUP_EVENT_EPOCH:
        out_format(out, "group epoch %d, %d members", event->generation, n);
        break;
    }
}

void group_events_log(const struct shard *shard, struct view group, const struct group_event *event)
{
    struct out what;
    char group_text[300], member_text[200];
    out_init(&what, shard->mem);
    group_events_describe(&what, event);
    struct view words = out_so_far(&what);
    struct view member = view_of(event->member, event->member_size);
    say_bytes(member, member_text, sizeof(member_text));
    say(shard->say, SAY_DEBUG, SAY_IN_GROUP, "group %s: %s%s%.*s",
        say_bytes(group, group_text, sizeof(group_text)), member_text,
        event->member_size > 0 ? " " : "", (int)words.size, (const char *)words.data);
    out_free(&what);
}
