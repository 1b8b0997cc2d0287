/* classic_join.c - JoinGroup of new members, known members and returning static members. */
#include "core/classic_group/classic_internal.h"
#include "gen/join_group_response.h"

struct joining {
    struct groups *groups;
    struct classic_group *group;
    struct step *step;
    const struct group_join *in;
    const struct join_group_request *request;
    struct group_wait *wait;
};

/* What is needed to undo a JoinGroup whose record cannot be appended. */
struct join_followup {
    struct group_followup base;
    struct classic_group *group;
    struct group_wait *wait;
    struct classic_member *old, *fresh; /* A replaced static member, which is unlinked. */
    bool old_was_leader;
};

static enum step_result join_refuse(const struct joining *j, enum kafka_error error, struct view id)
{
    classic_respond_join_error(j->groups, j->wait, error, id);
    return STEP_DONE;
}

struct classic_member_spec classic_join_spec(const struct group_join *in,
                                             int16_t version,
                                             struct view id)
{
    const struct join_group_request *request = in->request;
    return (struct classic_member_spec){
        .id = id,
        .instance = request->group_instance_id,
        .client_id = classic_or_empty(in->client_id),
        .client_host = in->client_host,
        .assignment = VIEW_NULL,
        .protocols = request->protocols.items,
        .protocol_count = (uint32_t)request->protocols.count,
        .session_ms = request->session_timeout_ms,
        .rebalance_ms = version == 0 ? request->session_timeout_ms : request->rebalance_timeout_ms,
    };
}

/* ---- new members ----------------------------------------------------------------------------- */

static enum step_result join_add(const struct joining *j, struct view id)
{
    struct classic_group *group = j->group;
    struct classic_member_spec spec = classic_join_spec(j->in, j->step->caller.version, id);
    if (group->base.members.count == 0 &&
        !group_text_set(j->groups->mem, &group->base.protocol_type, j->request->protocol_type))
        return STEP_E_MEMORY;
    struct classic_member *member = classic_member_add(group, &spec);
    if (member == NULL) return STEP_E_MEMORY;
    struct pending_member *pending = classic_pending_find(group, id);
    if (pending != NULL) classic_pending_free(pending);
    member->is_new = true;
    classic_member_set_join(member, j->wait);
    if (group->state == CLASSIC_PREPARING && group->previous == CLASSIC_EMPTY)
        group->new_member_added = true;
    group_timer_set(&group->base, &member->base.session, j->groups->now_ms + CLASSIC_NEW_MEMBER_MS);
    classic_member_event(member, GROUP_EVENT_JOINED);
    classic_rebalance(group, j->step);
    return STEP_DONE;
}

/* KIP-394: the id is handed out first, so that a client that misses the response leaves no
 * member behind. */
static enum step_result join_hand_out(const struct joining *j, struct view id)
{
    struct classic_group *group = j->group;
    uint32_t size = (uint32_t)sizeof(struct pending_member) + id.size;
    struct pending_member *pending = mem_get(j->groups->mem, size);
    if (pending == NULL) return STEP_E_MEMORY;
    memcpy((uint8_t *)(pending + 1), id.data, id.size);
    pending->by_id.key = view_of((uint8_t *)(pending + 1), id.size);
    pending->group = group;
    group_timer_init(&pending->timer, &classic_pending_timer);
    pending->connection_id = group->base.groups->connection_id;
    if (!map_insert(&group->pending, &pending->by_id)) {
        mem_put(j->groups->mem, pending, size);
        return STEP_E_MEMORY;
    }
    group_timer_set(&group->base, &pending->timer,
                    j->groups->now_ms + j->request->session_timeout_ms);
    return join_refuse(j, KAFKA_MEMBER_ID_REQUIRED, id);
}

/* ---- returning static members ---------------------------------------------------------------- */

/* Link `fresh` in place of `old`, which is not freed. False: no memory, and no change. */
static bool replace_swap(const struct joining *j,
                         struct classic_member *old,
                         struct classic_member *fresh)
{
    struct group_wait *join = old->join, *sync = old->sync;
    if (!classic_member_replace(old, fresh)) return false;
    classic_member_set_join(old, NULL);
    old->sync = NULL;
    if (join != NULL)
        classic_respond_join_error(j->groups, join, KAFKA_FENCED_INSTANCE_ID, old->base.id);
    if (sync != NULL) classic_respond_sync_error(j->groups, sync, KAFKA_FENCED_INSTANCE_ID);
    return true;
}

static enum groups_result replace_applied(struct group_followup *followup,
                                          const struct step *step,
                                          enum groups_result result)
{
    (void)step;
    classic_member_free(container_of(followup, struct join_followup, base)->old);
    return result;
}

static void replace_failed(struct group_followup *followup, enum kafka_error error)
{
    const struct join_followup *f = container_of(followup, struct join_followup, base);
    if (classic_member_replace(f->fresh, f->old)) {
        classic_member_renew(f->old);
    } else { /* No memory: it has to join as a new member. */
        classic_member_unlink(f->fresh);
        classic_member_free(f->old);
    }
    classic_member_free(f->fresh);
    if (list_empty(&f->wait->link)) return; /* The step has failed, so its caller responds. */
    classic_respond_join_error(f->group->base.groups, f->wait, error, VIEW_EMPTY);
    f->wait->join->generation_id = f->group->base.epoch;
}

/* The generation continues with the new member id. From version 9 on, a leader is told to skip the
 * assignment. An older one is told that the old id leads, so it asks for the stored assignment. */
static enum step_result replace_in_place(const struct joining *j, struct join_followup undo)
{
    bool skips = j->wait->version >= 9, leads = undo.old_was_leader;
    struct join_followup *followup = step_get(j->step, sizeof(*followup));
    if (followup == NULL || !classic_record_put(j->group, j->step, NULL)) {
        replace_failed(&undo.base, KAFKA_COORDINATOR_NOT_AVAILABLE);
        return STEP_E_MEMORY;
    }
    *followup = undo;
    j->groups->followup = &followup->base;
    classic_respond_join(undo.fresh, j->wait, skips && leads);
    if (skips)
        j->wait->join->skip_assignment = leads && j->wait->join->error_code == KAFKA_NONE;
    else if (leads)
        j->wait->join->leader = arena_copy(j->wait->arena, undo.old->base.id);
    return STEP_DONE;
}

static enum step_result join_replace(const struct joining *j,
                                     struct classic_member *old,
                                     struct view id)
{
    struct classic_group *group = j->group;
    struct classic_member_spec spec = classic_join_spec(j->in, j->step->caller.version, id);
    spec.client_id = old->base.client_id;
    spec.client_host = old->base.client_host;
    spec.assignment = old->assignment;
    struct classic_member *fresh = classic_member_new(group, &spec);
    struct join_followup undo = {
        {replace_applied, replace_failed, NULL},
        group, j->wait, old, fresh, group->leader == old
    };
    if (fresh == NULL) return STEP_E_MEMORY;
    if (!replace_swap(j, old, fresh)) {
        classic_member_free(fresh);
        return STEP_E_MEMORY;
    }
    group_timer_set(&group->base, &fresh->base.session, j->groups->now_ms + fresh->session_ms);
    classic_member_event(old, GROUP_EVENT_REPLACED);
    classic_member_event(fresh, GROUP_EVENT_TAKES_OVER);
    if (group->state == CLASSIC_STABLE &&
        view_equal(classic_select_protocol(group), group->protocol))
        return replace_in_place(j, undo);
    classic_member_free(old);
    classic_member_set_join(fresh, j->wait);
    classic_rebalance(group, j->step);
    return STEP_DONE;
}

static enum step_result join_unknown(const struct joining *j)
{
    struct view instance = j->request->group_instance_id;
    if (!classic_supports(j->group, j->request))
        return join_refuse(j, KAFKA_INCONSISTENT_GROUP_PROTOCOL, VIEW_EMPTY);
    struct view id = group_member_id_make(
        j->step, instance.null ? classic_or_empty(j->in->client_id) : instance);
    if (id.null) return STEP_E_MEMORY;
    if (instance.null) return j->step->caller.version >= 4 ? join_hand_out(j, id) : join_add(j, id);
    struct classic_member *owner =
        classic_member_of(group_find_instance(&j->group->base, instance));
    return owner == NULL ? join_add(j, id) : join_replace(j, owner, id);
}

/* ---- known members --------------------------------------------------------------------------- */

static bool same_protocols(const struct classic_protocols *protocols,
                           const struct join_group_request *in)
{
    if ((int32_t)protocols->count != in->protocols.count) return false;
    for (uint32_t i = 0; i < protocols->count; i++)
        if (!view_equal(protocols->items[i].name, in->protocols.items[i].name) ||
            !view_equal(protocols->items[i].metadata, in->protocols.items[i].metadata))
            return false;
    return true;
}

static enum step_result join_again(const struct joining *j, struct classic_member *member)
{
    if (!classic_member_set_protocols(member, j->request)) return STEP_E_MEMORY;
    struct classic_member_spec spec = classic_join_spec(j->in, j->step->caller.version, VIEW_NULL);
    member->session_ms = spec.session_ms;
    member->base.rebalance_ms = spec.rebalance_ms;
    classic_member_set_join(member, j->wait);
    classic_rebalance(j->group, j->step);
    return STEP_DONE;
}

static enum step_result join_known(const struct joining *j)
{
    struct classic_group *group = j->group;
    struct view id = j->request->member_id;
    if (!classic_supports(group, j->request))
        return join_refuse(j, KAFKA_INCONSISTENT_GROUP_PROTOCOL, id);
    if (classic_pending_find(group, id) != NULL) {
        if (!j->request->group_instance_id.null)
            return join_refuse(j, KAFKA_UNKNOWN_SERVER_ERROR, id);
        return join_add(j, id);
    }
    struct classic_member *member;
    enum kafka_error error = classic_identify(group, id, j->request->group_instance_id, &member);
    if (error != KAFKA_NONE) return join_refuse(j, error, id);
    bool same = same_protocols(member->protocols, j->request);
    bool leads = group->leader == member;
    if (same && group->state == CLASSIC_COMPLETING)
        classic_respond_join(member, j->wait, leads);
    else if (same && group->state == CLASSIC_STABLE && !leads)
        classic_respond_join(member, j->wait, false);
    else
        return join_again(j, member);
    return STEP_DONE;
}

/* ---- the request ----------------------------------------------------------------------------- */

static bool join_accepts(const struct joining *j)
{
    const struct classic_group *group = j->group;
    uint32_t max = j->groups->options.size_max;
    const struct classic_member *member =
        classic_member_of(group_find_member(&group->base, j->request->member_id));
    if (group->state == CLASSIC_EMPTY) return true;
    if (group->state == CLASSIC_PREPARING)
        return (member != NULL && member->join != NULL) || group->joins < max;
    return member != NULL || group->base.members.count < max;
}

static enum step_result join_too_many(const struct joining *j)
{
    struct classic_member *member =
        classic_member_of(group_find_member(&j->group->base, j->request->member_id));
    struct pending_member *pending = classic_pending_find(j->group, j->request->member_id);
    if (member != NULL) classic_member_remove(member, GROUP_EVENT_TOO_MANY);
    if (pending != NULL) classic_pending_free(pending);
    /* The others may have waited only for this one. */
    if (j->group->state == CLASSIC_PREPARING) classic_rebalance(j->group, j->step);
    return join_refuse(j, KAFKA_GROUP_MAX_SIZE_REACHED, VIEW_EMPTY);
}

static void create_failed(struct group_followup *followup, enum kafka_error error)
{
    const struct join_followup *f = container_of(followup, struct join_followup, base);
    assert(f->group->base.members.count <= 1); /* The group is as old as the step. */
    classic_fail_requests(f->group, error);
    classic_respond_join_error(f->group->base.groups, f->wait, error, VIEW_EMPTY);
    group_free(&f->group->base);
}

/* The group does not exist yet. Its first record has no members. */
static enum step_result join_create(struct joining *j)
{
    if (j->request->protocol_type.size == 0 || j->request->protocols.count <= 0 ||
        j->request->protocols.count > GROUP_PROTOCOLS_MAX)
        return join_refuse(j, KAFKA_INCONSISTENT_GROUP_PROTOCOL, VIEW_EMPTY);
    struct join_followup *undo = step_get(j->step, sizeof(*undo));
    j->group = undo == NULL ? NULL : classic_group_of(group_new(j->groups, j->request->group_id));
    if (j->group == NULL) return STEP_E_MEMORY;
    if (!classic_record_put(j->group, j->step, NULL) || join_unknown(j) != STEP_DONE) {
        group_free(&j->group->base);
        return STEP_E_MEMORY;
    }
    *undo =
        (struct join_followup){.base.failed = create_failed, .group = j->group, .wait = j->wait};
    j->groups->followup = &undo->base;
    return STEP_DONE;
}

enum step_result classic_group_join(struct groups *groups,
                                    struct step *step,
                                    const struct group_join *in,
                                    struct group_wait *wait)
{
    struct classic_group *group = classic_group_of(groups_find(groups, in->request->group_id));
    struct joining j = {groups, group, step, in, in->request, wait};
    struct view id = in->request->member_id;
    if (group == NULL)
        return id.size > 0 ? join_refuse(&j, KAFKA_UNKNOWN_MEMBER_ID, id) : join_create(&j);
    if (!join_accepts(&j)) return join_too_many(&j);
    return id.size == 0 ? join_unknown(&j) : join_known(&j);
}
