/* group_history.c - see group_history.h. */
#include "core/group/group_internal.h"

/* A ring that doubles up to GROUP_EVENTS_MAX. */
struct group_history {
    uint32_t first, count, room;
    struct group_event events[];
};

#define EVENTS_FIRST 4u

_Static_assert(GROUP_EVENT_ID_BYTES <= UINT8_MAX, "a member's id is counted in one byte");

static size_t history_bytes(uint32_t room)
{
    return sizeof(struct group_history) + room * sizeof(struct group_event);
}

static uint32_t history_index(const struct group_history *history, uint32_t n)
{
    return (history->first + n) % history->room;
}

void group_history_free(struct group *group)
{
    struct groups *groups = group->groups;
    if (group->history == NULL) return;
    size_t bytes = history_bytes(group->history->room);
    assert(groups->history_bytes >= bytes);
    groups->history_bytes -= bytes;
    group->history = mem_put(groups->mem, group->history, bytes);
}

/* If it cannot grow, the next event replaces the oldest. */
static void history_grow(struct group *group)
{
    struct groups *groups = group->groups;
    const struct group_history *old = group->history;
    uint32_t room = old == NULL ? EVENTS_FIRST : MIN(old->room * 2, GROUP_EVENTS_MAX);
    if (old != NULL && old->room == room) return;
    if (groups->history_bytes + history_bytes(room) > GROUP_STORIES_BYTES_MAX) return;
    struct group_history *history = mem_get(groups->mem, history_bytes(room));
    if (history == NULL) return;
    history->room = room;
    for (uint32_t i = 0; old != NULL && i < old->count; i++)
        history->events[history->count++] = old->events[history_index(old, i)];
    group_history_free(group);
    group->history = history;
    groups->history_bytes += history_bytes(room);
}

static struct group_event *history_next(struct group *group)
{
    struct group_history *history = group->history;
    if (history == NULL || history->count == history->room) {
        history_grow(group);
        history = group->history;
    }
    if (history == NULL) return NULL;
    if (history->count == history->room) {
        history->first = history_index(history, 1);
        history->count--;
    }
    return &history->events[history_index(history, history->count++)];
}

static int64_t wall_of(const struct groups *groups, int64_t at_ms, struct group_now now)
{
    int64_t wall_ms = now.wall_ms - (now.now_ms - at_ms);
    return wall_ms > groups->loaded_wall_ms ? wall_ms : -1; /* Loading starts sessions too. */
}

/* Loading a record is not an event. `id` is empty and `contact_ms` is -1 for the group's own. */
static void add_event(struct group *group,
                      struct group_event event,
                      struct view id,
                      int64_t contact_ms)
{
    struct groups *groups = group->groups;
    struct group_now now = {groups->now_ms, groups->wall_ms};
    if (groups->loaded_wall_ms < 0 || group->status == GROUP_DRAFT) return;
    struct group_event *slot = history_next(group);
    if (slot == NULL) return;
    event.wall_ms = now.wall_ms;
    event.contact_wall_ms = contact_ms < 0 ? -1 : wall_of(groups, contact_ms, now);
    event.generation = group->epoch;
    event.member_size = (uint8_t)MIN(id.size, GROUP_EVENT_ID_BYTES);
    if (event.member_size > 0) memcpy(event.member, id.data, event.member_size);
    *slot = event;
    if (groups->options.on_event != NULL)
        groups->options.on_event(groups->options.on_event_context, group->id, slot);
}

void group_history_add(struct group *group, enum group_event_kind kind)
{
    struct group_event event = {.kind = (uint8_t)kind, .number = (int32_t)group->members.count};
    assert(kind >= GROUP_EVENT_REBALANCE);
    add_event(group, event, VIEW_EMPTY, -1);
}

void group_history_add_timed(const struct group_member *member,
                             enum group_event_kind kind,
                             int64_t contact_ms,
                             int32_t timeout_ms)
{
    struct group_event event = {.kind = (uint8_t)kind, .number = timeout_ms};
    assert(kind < GROUP_EVENT_REBALANCE);
    add_event(member->group, event, member->id, contact_ms);
}

void group_history_add_member(const struct group_member *member, enum group_event_kind kind)
{
    if (member->group->groups->loaded_wall_ms < 0) return;
    int64_t session_ms = member->group->type->session_ms(member);
    group_history_add_timed(member, kind, group_timer_deadline_ms(&member->session) - session_ms,
                            kind == GROUP_EVENT_HELD_ON ? member->rebalance_ms
                                                        : (int32_t)session_ms);
}

bool group_history_has_removal(const struct group_member *member)
{
    const struct group_history *history = member->group->history;
    for (uint32_t i = history == NULL ? 0 : history->count; i-- > 0;) {
        const struct group_event *event = &history->events[history_index(history, i)];
        if (group_event_of(event, member->id))
            return event->kind >= GROUP_EVENT_SILENT && event->kind <= GROUP_EVENT_TOO_MANY;
    }
    return false;
}

/* The two times are on the clock of step->now_ms, until group_explain() converts them. */
static void explain_member(const struct group_member *member, struct group_explained *out)
{
    out->standing = GROUP_MEMBER;
    out->instance = member->instance;
    out->client_id = member->client_id;
    out->client_host = member->client_host;
    out->member_epoch = member->epoch;
    out->session_ms = (int32_t)member->group->type->session_ms(member);
    out->rebalance_ms = member->rebalance_ms;
    out->deadline_wall_ms = group_timer_deadline_ms(&member->session);
    out->contact_wall_ms = out->deadline_wall_ms - out->session_ms;
}

void group_explain(const struct groups *groups,
                   struct view id,
                   struct view member_id,
                   struct group_now now,
                   struct group_explained *out)
{
    const struct group *group = groups_find(groups, id);
    *out = (struct group_explained){
        .loaded_wall_ms = groups->loaded_wall_ms,
        .contact_wall_ms = -1,
        .member_epoch = -1,
        .instance = VIEW_NULL,
        .protocol = VIEW_NULL,
    };
    if (group == NULL) return;
    out->known = true;
    out->type = group->type->name;
    out->generation = group->epoch;
    out->member_count = group->members.count;
    out->state = group->type->state(group);
    out->event_count = group->history == NULL ? 0 : group->history->count;
    const struct group_member *member = group_find_member(group, member_id);
    if (member != NULL) explain_member(member, out);
    if (group->type->explain != NULL) group->type->explain(group, member_id, out);
    if (member == NULL) return;
    out->contact_wall_ms = wall_of(groups, out->contact_wall_ms, now);
    out->deadline_wall_ms = now.wall_ms - (now.now_ms - out->deadline_wall_ms);
}

const struct group_event *group_event_at(const struct groups *groups, struct view id, uint32_t n)
{
    const struct group *group = groups_find(groups, id);
    assert(group != NULL);
    assert(group->history != NULL);
    assert(n < group->history->count);
    return &group->history->events[history_index(group->history, n)];
}

bool group_event_of(const struct group_event *event, struct view member)
{
    uint32_t size = MIN(member.size, GROUP_EVENT_ID_BYTES);
    return size > 0 && event->member_size == size && memcmp(event->member, member.data, size) == 0;
}
