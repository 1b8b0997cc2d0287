/* mixed_group.c - Heartbeat, SyncGroup, LeaveGroup and JoinGroup in a consumer group.
 *
 * To a member with the classic protocol, its epoch is the generation, and it is never the leader.
 * It brings its own session timeout, and has a rebalance timeout each for JoinGroup and SyncGroup.
 */
#include "core/group_conversion/conversion.h"
#include "gen/join_group_response.h"
#include "gen/leave_group_response.h"
#include "gen/sync_group_request.h"
#include "gen/sync_group_response.h"

static enum kafka_error identify(const struct consumer_group *group,
                                 struct view id,
                                 struct view instance,
                                 struct engine_member **out)
{
    struct group_member *member;
    enum kafka_error error = group_identify(&group->engine.base, id, instance, &member);
    *out = engine_member_of(member);
    return error == KAFKA_NONE && !(*out)->classic ? KAFKA_UNKNOWN_MEMBER_ID : error;
}

static enum kafka_error ask_to_rejoin(struct engine_member *member, int64_t now_ms)
{
    struct group_timer *timer = &consumer_member_of(member)->join;
    if (!wheel_armed(&timer->entry))
        group_timer_set(member->base.group, timer, now_ms + member->base.rebalance_ms);
    return KAFKA_REBALANCE_IN_PROGRESS;
}

/* ---- Heartbeat ------------------------------------------------------------------------------- */

/* Have the other members released all of its target? */
static bool target_is_free(const struct consumer_group *group, const struct consumer_member *member)
{
    const struct partition_set *target = consumer_target(group, member->engine.base.id);
    for (uint32_t i = 0; i < target->count; i++) {
        const struct partition_item *item = &target->items[i];
        if (partition_set_find(&member->current.assigned, item->topic, item->partition) == NULL &&
            consumer_owners_count(group, item->topic, item->partition) > 0)
            return false;
    }
    return true;
}

/* Have subscribed topics or their partitions changed since the group epoch began? Without members
 * of the consumer protocol, nothing else would notice, because the classic ones have no leader. */
static bool topics_have_changed(struct consumer_group *group)
{
    struct engine_group *engine = &group->engine;
    struct groups *groups = engine->base.groups;
    struct arena arena;
    if (engine->topics_checked == groups->topics_version) return false;
    arena_init(&arena, groups->mem, 0);
    int64_t hash = consumer_topics_hash(group, &arena, &(struct consumer_edit){0});
    bool is_known = !arena.failed;
    arena_free(&arena);
    if (is_known && hash == engine->metadata_hash) engine->topics_checked = groups->topics_version;
    return is_known && hash != engine->metadata_hash;
}

static bool must_rejoin(struct consumer_group *group,
                        const struct consumer_member *member,
                        int64_t now_ms)
{
    const struct engine_group *engine = &group->engine;
    /* A postponed assignment is computed only when a member joins. */
    if (engine->base.epoch > engine->assignment_epoch &&
        now_ms >=
            engine->applied_ms[ENGINE_ASSIGNMENT] + engine->type->assignment_interval_ms(engine))
        return true;
    if (member->current.epoch < engine->assignment_epoch || member->engine.revoking) return true;
    if (member->current.state == CONSUMER_UNRELEASED && target_is_free(group, member)) return true;
    return topics_have_changed(group);
}

enum kafka_error mixed_group_heartbeat(struct consumer_group *group,
                                       const struct group_heartbeat *in)
{
    struct engine_member *member;
    enum kafka_error error = identify(group, in->member_id, in->instance_id, &member);
    if (error != KAFKA_NONE) return error;
    if (in->generation != member->base.epoch) return KAFKA_ILLEGAL_GENERATION;
    engine_member_renew(member, in->arrived_ms);
    /* A Heartbeat is not a step, so groups->now_ms may be long ago. */
    if (!must_rejoin(group, consumer_member_of(member), in->arrived_ms)) return KAFKA_NONE;
    return ask_to_rejoin(member, member->base.renewed_ms);
}

/* ---- SyncGroup ------------------------------------------------------------------------------- */

typedef struct consumer_group_member_metadata_value_classic_protocol stored_protocol;

/* A classic member's protocol of that name, or its first one if `name` is null. NULL: none. */
static const stored_protocol *find_protocol(const struct engine_member *member, struct view name)
{
    const struct consumer_group_member_metadata_value_classic_member_metadata *classic =
        consumer_metadata_of(member)->classic_member_metadata;
    for (int32_t i = 0; i < classic->supported_protocols.count; i++)
        if (name.null || view_equal(classic->supported_protocols.items[i].name, name))
            return &classic->supported_protocols.items[i];
    return NULL;
}

/* The member may have joined before the upgrade, when the group chose any of its protocols. */
static enum kafka_error sync_member(struct engine_member *member,
                                    const struct sync_group_request *in,
                                    struct group_wait *wait)
{
    struct groups *groups = member->base.group->groups;
    const stored_protocol *protocol = find_protocol(member, in->protocol_name);
    if (in->generation_id != member->base.epoch) return KAFKA_ILLEGAL_GENERATION;
    if (!in->protocol_type.null && !view_is(in->protocol_type, "consumer"))
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    if (member->group->assignment_epoch > member->base.epoch && !member->revoking)
        return ask_to_rejoin(member, groups->now_ms);
    if (protocol == NULL) return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    wire_defaults(&wire_sync_group_response, wait->sync);
    wait->sync->protocol_type = VIEW("consumer");
    wait->sync->protocol_name = arena_copy(wait->arena, protocol->name);
    wait->sync->assignment = consumer_protocol_assigned(
        wait->arena, groups->image, &consumer_member_of(member)->current.assigned,
        protocol->metadata);
    if (wait->arena->failed) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    group_timer_cancel(member->base.group, &consumer_member_of(member)->sync);
    engine_member_renew(member, groups->now_ms);
    return KAFKA_NONE;
}

void mixed_group_sync(struct consumer_group *group,
                      const struct sync_group_request *in,
                      struct group_wait *wait)
{
    struct engine_member *member;
    enum kafka_error error = identify(group, in->member_id, in->group_instance_id, &member);
    if (error == KAFKA_NONE) error = sync_member(member, in, wait);
    if (error == KAFKA_NONE)
        classic_respond(group->engine.base.groups, wait);
    else
        classic_respond_sync_error(group->engine.base.groups, wait, error);
}

/* ---- LeaveGroup ------------------------------------------------------------------------------ */

enum step_result mixed_group_leave(struct consumer_group *group,
                                   struct step *step,
                                   struct leave_group_response *out)
{
    struct engine_leaving leaving = {group_array(step->arena, out->members.count, sizeof(void *)),
                                     0};
    if (leaving.members == NULL) return STEP_E_MEMORY;
    for (int32_t i = 0; i < out->members.count; i++) {
        struct leave_group_response_member_response *item = &out->members.items[i];
        struct group_member *found;
        enum kafka_error error =
            group_identify(&group->engine.base, item->member_id, item->group_instance_id, &found);
        /* An administrator removes a static member by its instance id alone. */
        if (error == KAFKA_FENCED_INSTANCE_ID && item->member_id.size == 0) error = KAFKA_NONE;
        if (engine_member_is_leaving(engine_member_of(found), &leaving))
            error = KAFKA_UNKNOWN_MEMBER_ID;
        if (error == KAFKA_NONE) leaving.members[leaving.count++] = engine_member_of(found);
        item->error_code = (int16_t)error;
    }
    if (leaving.count > 0) consumer_group_remove(group, step, &leaving);
    return engine_records_complete(step) ? STEP_DONE : STEP_E_MEMORY;
}

/* ---- JoinGroup ------------------------------------------------------------------------------- */

/* All classic members must support one of the request's protocols. */
static bool protocols_fit(const struct group *group, const struct join_group_request *in)
{
    if (!view_is(in->protocol_type, "consumer") || in->protocols.count > GROUP_PROTOCOLS_MAX)
        return false;
    for (int32_t p = 0; p < in->protocols.count; p++) {
        bool all = true;
        list_foreach (link, &group->member_list) {
            const struct engine_member *member = engine_member_at(link);
            all = all &&
                  (!member->classic || find_protocol(member, in->protocols.items[p].name) != NULL);
        }
        if (all) return true;
    }
    return false;
}

/* Find the member, and set its new metadata. Failure to allocate is in arena->failed. */
static enum kafka_error join_prepare(struct consumer_update *u, const struct group_join *join)
{
    const struct join_group_request *in = join->request;
    struct engine_heartbeat *h = &u->h;
    const struct group *group = &h->group->base;
    struct classic_member_spec spec = classic_join_spec(join, h->step->caller.version, VIEW_NULL);
    struct consumer_subscription subscription;
    struct group_member *found;
    bool unknown = in->member_id.size == 0, dynamic = in->group_instance_id.null;
    if (h->groups->consumer_options.migration == 0) return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    if (unknown) h->member_id = group_member_id_make(h->step, VIEW_NULL);
    if (consumer_group_is_full(group, in->member_id, in->group_instance_id))
        return KAFKA_GROUP_MAX_SIZE_REACHED;
    if (!protocols_fit(group, in)) return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    if (unknown && dynamic && h->step->caller.version >= 4) return KAFKA_MEMBER_ID_REQUIRED;
    enum kafka_error error = group_identify(group, h->member_id, in->group_instance_id, &found);
    if (unknown && !dynamic)
        u->replaced = engine_member_of(found);
    else if (dynamic || error == KAFKA_NONE)
        h->member = engine_member_of(found);
    else
        return error;
    if (consumer_protocol_subscription(h->step->arena, h->groups->image,
                                       in->protocols.items[0].metadata,
                                       &subscription) != CONSUMER_PROTOCOL_OK)
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    consumer_update_begin(u, join->client_id, join->client_host);
    conversion_set_classic(&u->metadata, h->step->arena, &spec, &subscription);
    u->reported = subscription.owned;
    u->owned = &u->reported;
    return KAFKA_NONE;
}

static void join_failed(struct group_followup *followup, enum kafka_error error)
{
    const struct consumer_followup *f = container_of(followup, struct consumer_followup, base);
    classic_respond_join_error(f->groups, f->wait, error, VIEW_EMPTY);
}

static void join_member(struct consumer_update *u,
                        const struct join_group_request *in,
                        struct group_wait *wait)
{
    struct engine_heartbeat *h = &u->h;
    /* It may replace the last member with the consumer protocol. */
    if (u->replaced != NULL && !u->replaced->classic &&
        conversion_downgrade(consumer_group_of(h->group), h->step,
                             &(struct engine_leaving){&u->replaced, 1}, u, wait))
        return;
    if (engine_heartbeat_run(h) != STEP_DONE) return;
    if (u->reconciled == CONSUMER_FENCED) {
        h->step->record_count = 0;
        classic_respond_join_error(h->groups, wait, KAFKA_UNKNOWN_MEMBER_ID, h->member_id);
        return;
    }
    wire_defaults(&wire_join_group_response, wait->join);
    wait->join->generation_id = u->next.epoch;
    wait->join->protocol_type = VIEW("consumer");
    wait->join->protocol_name = arena_copy(wait->arena, in->protocols.items[0].name);
    wait->join->leader = VIEW_EMPTY;
    wait->join->member_id = arena_copy(wait->arena, h->member_id);
    h->step->arena->failed |= wait->arena->failed;
    if (!h->step->arena->failed) consumer_update_finish(u);
    if (h->step->arena->failed) return;
    classic_respond(h->groups, wait);
    if (h->groups->followup == NULL) return;
    h->groups->followup->failed = join_failed;
    container_of(h->groups->followup, struct consumer_followup, base)->wait = wait;
}

enum step_result mixed_group_join(struct consumer_group *group,
                                  struct step *step,
                                  const struct group_join *in,
                                  struct group_wait *wait)
{
    struct groups *groups = group->engine.base.groups;
    struct consumer_update u = {
        .h.type = &consumer_group_type,
        .h.arrived_ms = step->now_ms,
        .h.groups = groups,
        .h.step = step,
        .h.group = &group->engine,
        .h.group_id = in->request->group_id,
        .h.member_id = in->request->member_id,
    };
    enum kafka_error error = join_prepare(&u, in);
    if (step->arena->failed) return STEP_E_MEMORY;
    if (error == KAFKA_NONE)
        join_member(&u, in->request, wait);
    else /* As in Kafka, only this error carries a member id. */
        classic_respond_join_error(groups, wait, error,
                                   error == KAFKA_MEMBER_ID_REQUIRED ? u.h.member_id : VIEW_EMPTY);
    /* A request that has its response must not fail as well. */
    return !list_empty(&wait->link) || engine_records_complete(step) ? STEP_DONE : STEP_E_MEMORY;
}
