/* group.c - see group.h: groups by id, states, timers, the heartbeat. */
#include "core/group/modern_internal.h"
#include "core/join.h"

#include "gen/describe_groups_response.h"

/* To which states a group may go, by the state it is in. */
static const uint8_t group_moves[] = {
    [GROUP_EMPTY] = 1u << GROUP_PREPARING | 1u << GROUP_DEAD,
    [GROUP_PREPARING] = 1u << GROUP_COMPLETING | 1u << GROUP_EMPTY | 1u << GROUP_DEAD,
    [GROUP_COMPLETING] = 1u << GROUP_PREPARING | 1u << GROUP_STABLE | 1u << GROUP_DEAD,
    [GROUP_STABLE] = 1u << GROUP_PREPARING | 1u << GROUP_DEAD,
    [GROUP_DEAD] = 1u << GROUP_DEAD,
};

static void group_check(const struct group *group)
{
    assert(group->joins <= group->members.count);
    assert(group->syncs_pending <= group->members.count);
    assert(group->instances.count <= group->members.count);
    assert(group->state != GROUP_EMPTY || group->members.count == 0);
    assert(group->leader == NULL || group->leader->group == group);
}

void group_move(struct group *group, enum group_state state)
{
    assert(group_moves[group->state] & (1u << state));
    group->previous = group->state;
    group->state = state;
    group->state_wall_ms = group->groups->wall_ms;
    group_count_work(group); /* Every transition visits all members. */
    group_tell_state(group);
    if (state != GROUP_DEAD) group_check(group);
}

/* ---- life ------------------------------------------------------------------------------------ */

struct groups *groups_new(struct mem *mem,
                          const struct group_options *options,
                          uint64_t seed,
                          int64_t now_ms)
{
    struct groups *groups = mem_get(mem, sizeof(*groups));
    if (groups == NULL) return NULL;
    groups->mem = mem;
    groups->options = *options;
    groups->seed = seed;
    groups->topics_version = 1; /* Nobody has looked yet. */
    groups->now_ms = now_ms;
    groups->loaded_wall_ms = -1;
    map_init(&groups->by_id, mem, seed);
    list_init(&groups->all);
    list_init(&groups->cursors);
    map_init(&groups->topic_index, mem, seed);
    list_init(&groups->deleted_topics);
    list_init(&groups->answers);
    list_init(&groups->pending_offsets);
    map_init(&groups->pending_by_partition, mem, seed);
    map_init(&groups->pending_by_producer, mem, seed);
    wheel_init(&groups->wheel, now_ms);
    return groups;
}

void group_waits_end(struct group *group, enum kafka_error error)
{
    struct groups *groups = group->groups;
    list_foreach (at, &group->member_list) {
        struct member *member = container_of(at, struct member, link);
        if (member->join != NULL) group_join_error(groups, member->join, error, member->id);
        if (member->sync != NULL) group_sync_error(groups, member->sync, error);
        group->joins -= member->join != NULL;
        member->join = NULL;
        member->sync = NULL;
    }
}

bool groups_unload(struct groups *groups, enum kafka_error error)
{
    uint64_t work_end = groups->work + GROUPS_SLICE_WORK;
    for (struct group *group; (group = groups_cursor_resume(groups, &groups->unloading)) != NULL;) {
        if (groups->work >= work_end) return false;
        groups_cursor_advance(&groups->unloading);
        group_waits_end(group, error);
        if (group->consumer != NULL) consumer_group_unload(group);
        group_move(group, GROUP_DEAD);
    }
    return true;
}

bool groups_release(struct groups *groups)
{
    uint64_t work_end = groups->work + GROUPS_SLICE_WORK;
    while (!list_empty(&groups->all) && groups->work < work_end) {
        struct group *group = container_of(groups->all.next, struct group, link);
        assert(group->state == GROUP_DEAD);
        group_count_work(group);
        offsets_free(group, GROUPS_SLICE_WORK);
        if (group->offsets.count == 0) group_free(group);
    }
    return list_empty(&groups->all);
}

struct groups *groups_free(struct groups *groups)
{
    if (groups == NULL) return NULL;
    assert(list_empty(&groups->answers));
    list_foreach (link, &groups->all)
        group_free(container_of(link, struct group, link));
    offsets_pending_free(groups);
    list_foreach (link, &groups->cursors)
        groups_cursor_close(container_of(link, struct groups_cursor, link));
    assert(groups->topic_index.count == 0);
    map_free(&groups->topic_index);
    map_free(&groups->by_id);
    return mem_put(groups->mem, groups, sizeof(*groups));
}

struct group_wait *groups_answer(struct groups *groups)
{
    struct list *link = list_pop(&groups->answers);
    return link == NULL ? NULL : container_of(link, struct group_wait, link);
}

void groups_begin(struct groups *groups, const struct step *step)
{
    groups->now_ms = step->now_ms;
    groups->wall_ms = step->wall_ms;
    groups->connection_id = step->caller.connection_id;
    groups->decision = (struct group_decision){.kind = DECISION_NONE};
    groups->settle.set = false;
}

uint32_t groups_count(const struct groups *groups)
{
    return groups->by_id.count;
}

/* ---- slices ---------------------------------------------------------------------------------- */

uint64_t groups_work_take(struct groups *groups)
{
    uint64_t work = groups->work;
    groups->work = 0;
    return work;
}

void group_count_work(const struct group *group)
{
    group->groups->work += 1 + group_type_of(group)->member_count(group);
}

static void cursor_set(const struct groups *groups, struct groups_cursor *cursor, struct list *link)
{
    cursor->next = link == &groups->all ? NULL : container_of(link, struct group, link);
    if (cursor->next != NULL && cursor->next->serial >= cursor->serial_end) cursor->next = NULL;
}

void groups_cursor_open(struct groups *groups, struct groups_cursor *cursor)
{
    cursor->serial_end = groups->serial_next;
    cursor_set(groups, cursor, groups->all.next);
    list_append(&groups->cursors, &cursor->link);
}

void groups_cursor_close(struct groups_cursor *cursor)
{
    if (cursor->link.next != NULL) list_remove(&cursor->link);
    *cursor = (struct groups_cursor){.next = NULL};
}

void groups_cursor_advance(struct groups_cursor *cursor)
{
    cursor_set(cursor->next->groups, cursor, cursor->next->link.next);
}

struct group *groups_cursor_resume(struct groups *groups, struct groups_cursor *cursor)
{
    if (cursor->link.next == NULL) groups_cursor_open(groups, cursor);
    if (cursor->next == NULL) groups_cursor_close(cursor);
    return cursor->next;
}

/* ---- groups ---------------------------------------------------------------------------------- */

struct group *groups_find(const struct groups *groups, struct view id)
{
    struct map_node *node = map_find(&groups->by_id, id);
    return node == NULL ? NULL : container_of(node, struct group, by_id);
}

static void timer_init(struct group_timer *timer, enum group_timer_kind kind)
{
    wheel_entry_init(&timer->entry);
    timer->kind = (uint8_t)kind;
}

void group_shell(struct group *group, struct groups *groups, struct view id)
{
    *group = (struct group){.groups = groups, .id = id};
    group->state = GROUP_EMPTY;
    group->previous = GROUP_DEAD;
    group->state_wall_ms = groups->wall_ms;
    group->protocol_type = group->protocol = VIEW_NULL;
    map_init(&group->members, groups->mem, groups->seed);
    map_init(&group->instances, groups->mem, groups->seed);
    map_init(&group->pending, groups->mem, groups->seed);
    map_init(&group->offsets, groups->mem, groups->seed);
    map_init(&group->topics, groups->mem, groups->seed);
    list_init(&group->member_list);
    list_init(&group->votes);
    list_init(&group->topic_list);
    timer_init(&group->join_timer, TIMER_JOIN);
    timer_init(&group->sync_timer, TIMER_SYNC);
}

struct group *group_new(struct groups *groups, struct view id)
{
    uint32_t size = (uint32_t)sizeof(struct group) + id.size;
    struct group *group = mem_get(groups->mem, size);
    if (group == NULL) return NULL;
    if (id.size > 0) memcpy((uint8_t *)group + sizeof(*group), id.data, id.size);
    group_shell(group, groups, view_of((uint8_t *)group + sizeof(*group), id.size));
    group->size_bytes = size;
    group->serial = groups->serial_next++;
    group->by_id.key = group->id;
    if (!map_insert(&groups->by_id, &group->by_id)) return mem_put(groups->mem, group, size);
    list_append(&groups->all, &group->link);
    return group;
}

/* All but the offsets. */
static void group_clear(struct group *group)
{
    struct groups *groups = group->groups;
    consumer_group_free(group);
    modern_group_free(group);
    list_foreach (link, &group->member_list) {
        struct member *member = container_of(link, struct member, link);
        assert(member->join == NULL);
        assert(member->sync == NULL);
        group_take(group, member);
        member_free(member);
    }
    for (struct map_node *node = map_next(&group->pending, NULL), *next; node != NULL;
         node = next) {
        next = map_next(&group->pending, node);
        group_pending_drop(group, container_of(node, struct pending_member, by_id));
    }
    group_timer_cancel(group, &group->join_timer);
    group_timer_cancel(group, &group->sync_timer);
    group_text_free(groups->mem, &group->protocol_type);
    group_text_free(groups->mem, &group->protocol);
}

void group_shell_free(struct group *group)
{
    group_clear(group);
    offsets_free(group, UINT32_MAX);
    group_story_free(group);
    map_free(&group->members);
    map_free(&group->instances);
    map_free(&group->pending);
    map_free(&group->offsets);
    map_free(&group->topics);
}

void group_free(struct group *group)
{
    struct groups *groups = group->groups;
    list_foreach (link, &groups->cursors) {
        struct groups_cursor *cursor = container_of(link, struct groups_cursor, link);
        if (cursor->next == group) groups_cursor_advance(cursor);
    }
    group_shell_free(group);
    map_remove(&groups->by_id, &group->by_id);
    list_remove(&group->link);
    mem_put(groups->mem, group, group->size_bytes);
}

void group_forget(struct group *group)
{
    const struct consumer_settle *settle = &group->groups->settle;
    /* The step's next records make it one of the other kind: it goes on, with what it remembers. */
    bool changes = settle->set && (settle->upgraded || settle->downgraded) &&
                   view_equal(settle->group, group->id);
    if (group->offsets.count == 0 && !changes)
        group_free(group);
    else
        group_reset(group);
}

void group_reset(struct group *group)
{
    group_clear(group);
    assert(group->members.count == 0);
    group->state = GROUP_EMPTY;
    group->previous = GROUP_DEAD;
    group->generation = 0;
    group->leader = NULL;
}

struct view group_missing_text(struct arena *arena,
                               struct view id,
                               const struct group *group,
                               struct view kind)
{
    if (group == NULL) return JOIN(arena, VIEW("Group "), id, VIEW(" not found."));
    return JOIN(arena, VIEW("Group "), id, VIEW(" is not a "), kind, VIEW(" group."));
}

struct member *group_member_by_id(const struct group *group, struct view id)
{
    struct map_node *node = map_find(&group->members, id);
    return node == NULL ? NULL : container_of(node, struct member, by_id);
}

struct member *group_static_member(const struct group *group, struct view instance)
{
    struct map_node *node = map_find(&group->instances, instance);
    return node == NULL ? NULL : container_of(node, struct member, by_instance);
}

struct pending_member *group_pending(const struct group *group, struct view id)
{
    struct map_node *node = map_find(&group->pending, id);
    return node == NULL ? NULL : container_of(node, struct pending_member, by_id);
}

/* Fencing first (KIP-345), then the member. */
enum kafka_error group_validate(const struct group *group,
                                struct view member,
                                struct view instance,
                                struct member **out)
{
    struct member *found =
        instance.null ? group_member_by_id(group, member) : group_static_member(group, instance);
    if (found == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    if (!instance.null && !view_equal(found->id, member)) return KAFKA_FENCED_INSTANCE_ID;
    member_connections_add(&found->connections, group->groups->connection_id);
    *out = found;
    return KAFKA_NONE;
}

bool group_text_set(struct mem *mem, struct view *text, struct view to)
{
    struct view made = to;
    if (!to.null && to.size > 0) {
        uint8_t *bytes = mem_get(mem, to.size);
        if (bytes == NULL) return false;
        memcpy(bytes, to.data, to.size);
        made = view_of(bytes, to.size);
    } else if (!to.null) {
        made = VIEW_EMPTY;
    }
    group_text_free(mem, text);
    *text = made;
    return true;
}

void group_text_free(struct mem *mem, struct view *text)
{
    if (!text->null && text->size > 0) mem_put(mem, (void *)(uintptr_t)text->data, text->size);
    *text = VIEW_NULL;
}

bool group_is_consumer(const struct groups *groups, struct view id)
{
    const struct group *group = groups_find(groups, id);
    return group != NULL && group->consumer != NULL;
}

/* ---- heartbeat ------------------------------------------------------------------------------- */

/* The session runs from this contact on. Lazy: usually only the deadline moves. */
static void member_contact(struct member *member, int64_t at_ms)
{
    group_timer_defer(member->group, &member->session, at_ms + member->session_ms);
}

void group_touch(struct member *member)
{
    member_contact(member, member->group->groups->now_ms);
}

enum kafka_error group_heartbeat(struct groups *groups, const struct group_beat *beat)
{
    struct group *group = groups_find(groups, beat->group_id);
    if (group == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    if (group->state == GROUP_DEAD) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    groups->connection_id = beat->connection_id;
    if (group->consumer != NULL) return consumer_group_classic_beat(group, beat);
    group_check(group);
    struct member *member;
    enum kafka_error error = group_validate(group, beat->member_id, beat->instance_id, &member);
    if (error != KAFKA_NONE) return error;
    if (beat->generation != group->generation) return KAFKA_ILLEGAL_GENERATION;
    member_contact(member, beat->arrived_ms);
    return group->state == GROUP_PREPARING ? KAFKA_REBALANCE_IN_PROGRESS : KAFKA_NONE;
}

/* ---- time ------------------------------------------------------------------------------------ */

void group_timer_set(struct group *group, struct group_timer *timer, int64_t at_ms)
{
    timer->postponed_ms = 0;
    wheel_set(&group->groups->wheel, &timer->entry, at_ms);
}

void group_timer_cancel(struct group *group, struct group_timer *timer)
{
    wheel_cancel(&group->groups->wheel, &timer->entry);
}

int64_t groups_deadline(struct groups *groups)
{
    return wheel_next_ms(&groups->wheel);
}

static struct consumer_member *timer_consumer(struct group_timer *timer)
{
    switch (timer->kind) {
    case TIMER_CONSUMER_SESSION: return container_of(timer, struct consumer_member, session);
    case TIMER_CONSUMER_REBALANCE: return container_of(timer, struct consumer_member, rebalance);
    case TIMER_CONSUMER_JOIN: return container_of(timer, struct consumer_member, join);
    default:
        assert(timer->kind == TIMER_CONSUMER_SYNC);
        return container_of(timer, struct consumer_member, sync);
    }
}

static int64_t member_watermark_ms(const struct group *group,
                                   const struct member_connections *connections,
                                   const struct step *step)
{
    return sooner_ms(step_watermark_ms(step, connections->ids[0], group->id),
                     step_watermark_ms(step, connections->ids[1], group->id));
}

/* Of the members whose JoinGroup or SyncGroup the group is waiting for. */
static int64_t group_watermark_ms(const struct group *group, const struct step *step)
{
    int64_t watermark_ms = step->horizon_ms;
    group_count_work(group);
    list_foreach (link, &group->member_list) {
        const struct member *member = container_of(link, struct member, link);
        if (group->state == GROUP_PREPARING ? member->join == NULL : member->sync_pending)
            watermark_ms =
                sooner_ms(watermark_ms, member_watermark_ms(group, &member->connections, step));
    }
    return watermark_ms;
}

/* Up to when the input of the members that this timer would remove has been handled. */
static int64_t timer_watermark_ms(struct group_timer *timer, const struct step *step)
{
    switch (timer->kind) {
    case TIMER_SESSION: {
        const struct member *member = container_of(timer, struct member, session);
        return member_watermark_ms(member->group, &member->connections, step);
    }
    case TIMER_PENDING: {
        const struct pending_member *pending = container_of(timer, struct pending_member, timer);
        return step_watermark_ms(step, pending->connection_id, pending->group->id);
    }
    case TIMER_JOIN: return group_watermark_ms(container_of(timer, struct group, join_timer), step);
    case TIMER_SYNC: return group_watermark_ms(container_of(timer, struct group, sync_timer), step);
    case TIMER_MODERN_SESSION:
    case TIMER_MODERN_REBALANCE: {
        const struct modern_member *member = modern_group_timer_member(timer);
        return member_watermark_ms(member->group->base, &member->connections, step);
    }
    default:
        return member_watermark_ms(timer_consumer(timer)->group,
                                   &timer_consumer(timer)->connections, step);
    }
}

bool groups_tick(struct groups *groups, struct step *step)
{
    struct wheel_entry *entry = wheel_expired(&groups->wheel, step->horizon_ms);
    if (entry == NULL) return false;
    groups_begin(groups, step);
    struct group_timer *timer = container_of(entry, struct group_timer, entry);
    int64_t deadline_ms = entry->deadline_ms - timer->postponed_ms;
    if (timer_watermark_ms(timer, step) < deadline_ms) {
        wheel_set(&groups->wheel, entry, step->horizon_ms + STEP_WATERMARK_RETRY_MS);
        timer->postponed_ms = (int32_t)MIN(entry->deadline_ms - deadline_ms, INT32_MAX);
        return true;
    }
    switch ((enum group_timer_kind)timer->kind) {
    case TIMER_SESSION:
        group_session_timer(container_of(timer, struct member, session), step);
        break;
    case TIMER_PENDING:
        group_pending_timer(container_of(timer, struct pending_member, timer), step);
        break;
    case TIMER_JOIN: group_join_timer(container_of(timer, struct group, join_timer), step); break;
    case TIMER_SYNC: group_sync_timer(container_of(timer, struct group, sync_timer), step); break;
    case TIMER_MODERN_SESSION:
    case TIMER_MODERN_REBALANCE: modern_group_timeout(timer, step); break;
    default: consumer_group_timer(timer_consumer(timer), timer->kind, step); break;
    }
    return true;
}

/* ---- looking --------------------------------------------------------------------------------- */

struct view group_state_view(const struct group *group)
{
    return group_type_of(group)->state(group);
}

static struct view or_empty(struct view text)
{
    return text.null ? VIEW_EMPTY : text;
}

static void describe_member(const struct member *member,
                            struct arena *arena,
                            struct describe_groups_response_described_group_member *out)
{
    const struct group *group = member->group;
    wire_struct_defaults(&wire_describe_groups_response_described_group_member_shape, out);
    out->member_id = arena_copy(arena, member->id);
    out->group_instance_id = arena_copy(arena, member->instance);
    out->client_id = arena_copy(arena, member->client_id);
    out->client_host = arena_copy(arena, member->client_host);
    out->member_assignment = arena_copy(arena, or_empty(member->assignment));
    if (group->state == GROUP_STABLE && !group->protocol.null)
        out->member_metadata = arena_copy(
            arena, or_empty(group_protocols_metadata(member->protocols, group->protocol)));
}

bool group_describe(const struct groups *groups,
                    struct arena *arena,
                    int16_t version,
                    struct describe_groups_response_described_group *out)
{
    const struct group *group = groups_find(groups, out->group_id);
    if (group == NULL || !group_is_classic(group)) {
        out->group_state = VIEW("Dead");
        if (version < 6) return true;
        out->error_code = KAFKA_GROUP_ID_NOT_FOUND;
        out->error_message = group_missing_text(arena, out->group_id, group, VIEW("classic"));
        return !arena->failed;
    }
    out->group_state = group_state_view(group);
    out->protocol_type = arena_copy(arena, or_empty(group->protocol_type));
    if (group->state == GROUP_STABLE)
        out->protocol_data = arena_copy(arena, or_empty(group->protocol));
    if (group->members.count > 0) {
        out->members.items = arena_get(arena, group->members.count * sizeof(*out->members.items));
        if (out->members.items == NULL) return false;
    }
    list_foreach (link, &group->member_list)
        describe_member(container_of(link, struct member, link), arena,
                        &out->members.items[out->members.count++]);
    return !arena->failed;
}

bool groups_list(struct groups_cursor *cursor, struct group_listed *out)
{
    const struct group *group = cursor->next;
    if (group == NULL) return false;
    groups_cursor_advance(cursor);
    group_count_work(group);
    *out = (struct group_listed){
        .id = group->id,
        .protocol_type = or_empty(group->protocol_type),
        .state = group_state_view(group),
        .type = group_type_of(group)->name,
    };
    if (!group_is_classic(group)) out->protocol_type = out->type;
    return true;
}

enum step_result group_delete(struct groups *groups,
                              struct step *step,
                              struct view id,
                              enum kafka_error *out)
{
    struct group *group = groups_find(groups, id);
    groups_begin(groups, step);
    *out = group == NULL                 ? KAFKA_GROUP_ID_NOT_FOUND
           : group->state == GROUP_DEAD  ? KAFKA_GROUP_ID_NOT_FOUND
           : group->state != GROUP_EMPTY ? KAFKA_NON_EMPTY_GROUP
                                         : KAFKA_NONE;
    bool members = group != NULL && group_type_of(group)->member_count(group) > 0;
    if (*out == KAFKA_NONE && members) *out = KAFKA_NON_EMPTY_GROUP;
    if (*out != KAFKA_NONE) return STEP_DONE;
    enum step_result result = offsets_tombstones(group, step);
    if (result != STEP_DONE) return result;
    return group_end_put(group, step);
}

enum step_result group_end_put(const struct group *group, struct step *step)
{
    return group_type_of(group)->tombstones(group, step);
}
