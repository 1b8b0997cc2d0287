/* classic_group.c - Heartbeat, the states, the operations of the type, and DescribeGroups. */
#include "core/classic_group/classic_internal.h"
#include "core/group/offsets.h"
#include "gen/describe_groups_response.h"

static void check_invariants(const struct classic_group *group)
{
    assert(group->joins <= group->base.members.count);
    assert(group->syncs_pending <= group->base.members.count);
    assert(group->state != CLASSIC_EMPTY || group->base.members.count == 0);
    assert(group->leader == NULL || group->leader->base.group == &group->base);
}

void classic_set_state(struct classic_group *group, enum classic_state state)
{
    static const struct {
        uint8_t next; /* The states that may follow, besides DEAD. */
        uint8_t event;
    } states[] = {
        [CLASSIC_EMPTY] = {1u << CLASSIC_PREPARING,                        GROUP_EVENT_EMPTY },
        [CLASSIC_PREPARING] = {1u << CLASSIC_COMPLETING | 1u << CLASSIC_EMPTY,
                           GROUP_EVENT_REBALANCE                                             },
        [CLASSIC_COMPLETING] = {1u << CLASSIC_PREPARING | 1u << CLASSIC_STABLE,
                           GROUP_EVENT_GENERATION                                            },
        [CLASSIC_STABLE] = {1u << CLASSIC_PREPARING,                        GROUP_EVENT_STABLE},
        [CLASSIC_DEAD] = {0,                                              0                 },
    };
    assert(state == CLASSIC_DEAD || (states[group->state].next & (1u << state)));
    group->previous = group->state;
    group->state = state;
    group->state_wall_ms = group->base.groups->wall_ms;
    if (state == CLASSIC_DEAD) return;
    group_count_work(&group->base); /* Every transition visits all members. */
    group_history_add(&group->base, states[state].event);
    check_invariants(group);
}

/* ---- Heartbeat ------------------------------------------------------------------------------- */

enum kafka_error classic_identify(const struct classic_group *group,
                                  struct view id,
                                  struct view instance,
                                  struct classic_member **out)
{
    struct group_member *member;
    enum kafka_error error = group_identify(&group->base, id, instance, &member);
    if (error == KAFKA_NONE) group_member_note_connection(member);
    *out = classic_member_of(member);
    return error;
}

bool classic_is_current(const struct classic_member *member, int32_t generation)
{
    return generation == member->base.group->epoch ||
           (member->base.epoch > 0 && generation == member->base.epoch);
}

enum kafka_error classic_group_heartbeat(struct classic_group *group,
                                         const struct group_heartbeat *in)
{
    struct classic_member *member;
    check_invariants(group);
    enum kafka_error error = classic_identify(group, in->member_id, in->instance_id, &member);
    if (error != KAFKA_NONE) return error;
    if (!classic_is_current(member, in->generation)) return KAFKA_ILLEGAL_GENERATION;
    group_member_extend_session(&member->base, in->arrived_ms, member->session_ms);
    return group->state == CLASSIC_PREPARING ? KAFKA_REBALANCE_IN_PROGRESS : KAFKA_NONE;
}

/* ---- the type -------------------------------------------------------------------------------- */

static void init(struct group *base)
{
    struct classic_group *group = classic_group_of(base);
    group->previous = CLASSIC_DEAD;
    group->state_wall_ms = base->groups->wall_ms;
    group->protocol = VIEW_NULL;
    map_init(&group->pending, base->groups->mem, base->groups->seed);
    list_init(&group->votes);
    map_init(&group->votes_by_name, base->groups->mem, base->groups->seed);
    group_timer_init(&group->join_timer, &classic_join_timer);
    group_timer_init(&group->sync_timer, &classic_sync_timer);
}

static void clear(struct group *base)
{
    struct classic_group *group = classic_group_of(base);
    list_foreach (link, &base->member_list) {
        classic_member_unlink(classic_member_at(link));
        classic_member_free(classic_member_at(link));
    }
    for (struct map_node *node = map_next(&group->pending, NULL), *next; node != NULL;
         node = next) {
        next = map_next(&group->pending, node);
        classic_pending_free(container_of(node, struct pending_member, by_id));
    }
    assert(list_empty(&group->votes));
    map_free(&group->votes_by_name);
    map_free(&group->pending);
    group_timer_cancel(base, &group->join_timer);
    group_timer_cancel(base, &group->sync_timer);
    group_text_free(base->groups->mem, &base->protocol_type);
    group_text_free(base->groups->mem, &group->protocol);
}

static void loaded(struct group *base)
{
    struct classic_group *group = classic_group_of(base);
    list_foreach (link, &base->member_list)
        classic_member_renew(classic_member_at(link));
    /* Kafka does not resume the rebalance after a downgrade, and the partitions of the member that
     * left then have no owner until the members change again. */
    bool unfinished = group->downgraded && base->members.count > 0;
    if (unfinished || base->members.count > base->groups->options.size_max)
        classic_prepare_rebalance(group, NULL);
}

void classic_fail_requests(struct classic_group *group, enum kafka_error error)
{
    struct groups *groups = group->base.groups;
    list_foreach (link, &group->base.member_list) {
        struct classic_member *member = classic_member_at(link);
        if (member->join != NULL)
            classic_respond_join_error(groups, member->join, error, member->base.id);
        if (member->sync != NULL) classic_respond_sync_error(groups, member->sync, error);
        classic_member_set_join(member, NULL);
        member->sync = NULL;
    }
}

static void unload(struct group *base, enum kafka_error error)
{
    classic_fail_requests(classic_group_of(base), error);
    classic_set_state(classic_group_of(base), CLASSIC_DEAD);
}

static struct view state_name(const struct group *base)
{
    switch (classic_group_of(base)->state) {
    case CLASSIC_EMPTY: return VIEW("Empty");
    case CLASSIC_PREPARING: return VIEW("PreparingRebalance");
    case CLASSIC_COMPLETING: return VIEW("CompletingRebalance");
    case CLASSIC_STABLE: return VIEW("Stable");
    default: return VIEW("Dead");
    }
}

static enum group_usage usage(const struct group *base)
{
    const struct classic_group *group = classic_group_of(base);
    if (group->state != CLASSIC_EMPTY) return GROUP_IN_USE;
    return group->pending.count > 0 ? GROUP_AWAITING : GROUP_UNUSED;
}

static void explain(const struct group *base, struct view member_id, struct group_explained *out)
{
    const struct classic_group *group = classic_group_of(base);
    const struct classic_member *member = classic_member_of(group_find_member(base, member_id));
    out->protocol = group->protocol;
    if (member == NULL) {
        if (classic_pending_find(group, member_id) != NULL) out->standing = GROUP_PENDING_MEMBER;
        return;
    }
    out->leads = group->leader == member;
    out->joining = member->join != NULL;
    out->syncing = member->sync != NULL;
    out->contact_wall_ms = classic_member_contact_ms(member);
}

static int64_t session_ms(const struct group_member *member)
{
    return classic_member_of(member)->session_ms;
}

/* A member cannot send heartbeats while it waits for a response, which renews its session. */
static bool timeout_applies(const struct group_timer *timer)
{
    const struct classic_member *member = classic_member_of(timer->member);
    return member->is_new || (member->join == NULL && member->sync == NULL);
}

static bool rebalance(struct group *base, struct step *step)
{
    struct classic_group *group = classic_group_of(base);
    if (group->state != CLASSIC_PREPARING) classic_prepare_rebalance(group, step);
    return true;
}

static enum kafka_error check_commit(struct group *base,
                                     const struct offsets_commit *in,
                                     int16_t version)
{
    struct classic_group *group = classic_group_of(base);
    struct classic_member *member;
    (void)version;
    if (in->generation < 0 && group->state == CLASSIC_EMPTY) return KAFKA_NONE;
    if (in->generation < 0 && in->member_id.size == 0 && in->instance_id.null)
        return in->transactional ? KAFKA_NONE : KAFKA_UNKNOWN_MEMBER_ID;
    enum kafka_error error = classic_identify(group, in->member_id, in->instance_id, &member);
    if (error != KAFKA_NONE) return error;
    if (!classic_is_current(member, in->generation)) return KAFKA_ILLEGAL_GENERATION;
    if (in->transactional) return KAFKA_NONE;
    if (group->state == CLASSIC_COMPLETING) return KAFKA_REBALANCE_IN_PROGRESS;
    /* A commit counts as a heartbeat. */
    group_member_extend_session(&member->base, in->arrived_ms, member->session_ms);
    return KAFKA_NONE;
}

/* Only the subscriptions of consumers can be read. */
static enum kafka_error check_delete(const struct group *base)
{
    bool empty = classic_group_of(base)->state == CLASSIC_EMPTY;
    return empty || view_is(base->protocol_type, "consumer") ? KAFKA_NONE : KAFKA_NON_EMPTY_GROUP;
}

static int64_t retention_start_ms(const struct group *base, int64_t commit_wall_ms)
{
    const struct classic_group *group = classic_group_of(base);
    if (group->state == CLASSIC_EMPTY) {
        bool emptied = !base->protocol_type.null && group->state_wall_ms >= 0;
        return emptied ? group->state_wall_ms : commit_wall_ms;
    }
    bool consumers = group->state == CLASSIC_STABLE && view_is(base->protocol_type, "consumer");
    return consumers ? commit_wall_ms : INT64_MAX;
}

const struct group_type classic_group_type = {
    .name = VIEW("classic"),
    .init = init,
    .clear = clear,
    .loaded = loaded,
    .unload = unload,
    .tombstones = classic_record_tombstone,
    .state = state_name,
    .usage = usage,
    .explain = explain,
    .session_ms = session_ms,
    .timeout_applies = timeout_applies,
    .remove = classic_expire_member,
    .rebalance = rebalance,
    .subscribed = classic_subscribed,
    .check_commit = check_commit,
    .check_delete = check_delete,
    .retention_start_ms = retention_start_ms,
};

/* ---- DescribeGroups -------------------------------------------------------------------------- */

static void describe_member(const struct classic_member *member,
                            struct arena *arena,
                            struct describe_groups_response_described_group_member *out)
{
    wire_struct_defaults(&wire_describe_groups_response_described_group_member_shape, out);
    out->member_id = arena_copy(arena, member->base.id);
    out->group_instance_id = arena_copy(arena, member->base.instance);
    out->client_id = arena_copy(arena, member->base.client_id);
    out->client_host = arena_copy(arena, member->base.client_host);
    /* During a rebalance, the member may have given up its assignment (KAFKA-21648). */
    if (classic_group_of(member->base.group)->state != CLASSIC_STABLE) return;
    out->member_assignment = arena_copy(arena, classic_or_empty(member->assignment));
    out->member_metadata = arena_copy(arena, classic_member_metadata(member));
}

bool classic_group_describe(const struct groups *groups,
                            struct arena *arena,
                            int16_t version,
                            struct describe_groups_response_described_group *out)
{
    const struct group *base = groups_find(groups, out->group_id);
    if (base == NULL || base->type != &classic_group_type) {
        out->group_state = VIEW("Dead");
        if (version < 6) return true;
        out->error_code = KAFKA_GROUP_ID_NOT_FOUND;
        out->error_message = group_missing_text(arena, out->group_id, base, VIEW("classic"));
        return !arena->failed;
    }
    const struct classic_group *group = classic_group_of(base);
    out->group_state = state_name(base);
    out->protocol_type = arena_copy(arena, classic_or_empty(base->protocol_type));
    if (group->state == CLASSIC_STABLE)
        out->protocol_data = arena_copy(arena, classic_or_empty(group->protocol));
    if (!GROUP_RESERVE(arena, out->members, base->members.count)) return false;
    list_foreach (link, &base->member_list)
        describe_member(classic_member_at(link), arena, &out->members.items[out->members.count++]);
    return !arena->failed;
}
