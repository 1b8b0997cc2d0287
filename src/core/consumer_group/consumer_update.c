/* consumer_update.c - the first stage of a heartbeat or classic JoinGroup: the member's metadata
 * and the group epoch. Also the timers, which are set once the records of all stages are applied.
 */
#include "core/consumer_group/consumer_internal.h"

typedef struct consumer_group_member_metadata_value_classic_member_metadata classic_metadata;

/* The stored member that the request continues, or NULL. */
static struct engine_member *former(const struct consumer_update *u)
{
    return u->h.member != NULL ? u->h.member : u->replaced;
}

void consumer_update_begin(struct consumer_update *u,
                           struct view client_id,
                           struct view client_host)
{
    const struct engine_member *member = former(u);
    u->old_metadata = consumer_group_type.records[ENGINE_MEMBER].initial;
    u->current.previous = -1;
    if (member != NULL) {
        u->old_metadata = consumer_metadata_of(member);
        u->current = consumer_member_of(member)->current;
    }
    u->metadata = *u->old_metadata;
    u->metadata.client_id = client_id.null ? VIEW_EMPTY : client_id;
    u->metadata.client_host = client_host;
    u->metadata.tags = VIEW_NULL;
}

struct consumer_roster *consumer_update_roster(struct consumer_update *u)
{
    bool built =
        u->roster.members != NULL || consumer_topics_roster(consumer_group_of(u->h.group),
                                                            u->h.step->arena, &u->edit, &u->roster);
    return built ? &u->roster : NULL;
}

static bool same_classic(const classic_metadata *a, const classic_metadata *b)
{
    if (a == NULL || b == NULL) return a == b;
    bool same = a->session_timeout_ms == b->session_timeout_ms &&
                a->supported_protocols.count == b->supported_protocols.count;
    for (int32_t i = 0; same && i < a->supported_protocols.count; i++)
        same = view_equal(a->supported_protocols.items[i].name,
                          b->supported_protocols.items[i].name) &&
               view_equal(a->supported_protocols.items[i].metadata,
                          b->supported_protocols.items[i].metadata);
    return same;
}

/* Apart from the subscription. Cheaper than engine_record_update(), which encodes. */
static bool same_metadata(const consumer_metadata *a, const consumer_metadata *b)
{
    return view_equal(a->instance_id, b->instance_id) && view_equal(a->rack_id, b->rack_id) &&
           view_equal(a->client_id, b->client_id) && view_equal(a->client_host, b->client_host) &&
           view_equal(a->server_assignor, b->server_assignor) &&
           a->rebalance_timeout_ms == b->rebalance_timeout_ms &&
           same_classic(a->classic_member_metadata, b->classic_member_metadata);
}

/* A static member returns: the records of the old id move to the new one. */
static void replace_member(struct consumer_update *u)
{
    const struct engine_heartbeat *h = &u->h;
    u->current.epoch = u->current.previous = 0;
    u->edit.leaving = (struct engine_leaving){&u->replaced, 1};
    engine_record_delete_member(u->replaced, h->step);
    engine_record_put(h->group, h->step, ENGINE_MEMBER, h->member_id, u->old_metadata);
    consumer_record_put_target(h->group, h->step, h->member_id, &u->target);
    consumer_record_put_current(h->group, h->step, h->member_id, &u->current);
}

/* ---- reasons for a new group epoch ----------------------------------------------------------- */

static bool assignor_changes(struct consumer_update *u)
{
    struct consumer_roster before;
    if (u->metadata.classic_member_metadata != NULL ||
        view_equal(u->old_metadata->server_assignor, u->metadata.server_assignor))
        return false;
    return consumer_topics_roster(consumer_group_of(u->h.group), u->h.step->arena,
                                  &(struct consumer_edit){0}, &before) &&
           consumer_update_roster(u) != NULL &&
           !view_equal(consumer_target_assignor(u->h.groups, &before),
                       consumer_target_assignor(u->h.groups, &u->roster));
}

/* Only a static member can return from another rack. */
static bool rack_changes(const struct consumer_update *u)
{
    return !u->old_metadata->instance_id.null &&
           !view_equal(u->old_metadata->rack_id, u->metadata.rack_id);
}

/* The old expression is deleted with its last user. A new one counts only if it is resolved. */
static bool change_regex(struct consumer_update *u)
{
    const struct consumer_group *group = consumer_group_of(u->h.group);
    struct view old = u->old_metadata->subscribed_topic_regex;
    struct view regex = u->metadata.subscribed_topic_regex;
    struct engine_member *member = former(u);
    if (old.size > 0 && !consumer_regex_is_used(group, old, &(struct engine_leaving){&member, 1}))
        engine_record_put(u->h.group, u->h.step, ENGINE_REGEX, old, NULL);
    return regex.size > 0 ? consumer_entry(&group->regexes, regex) != NULL : old.size > 0;
}

/* A member that changes to an unresolved expression gives up partitions without a new group epoch.
 * If that expression matches nothing, no new epoch follows, and they would stay in its target. */
static bool target_is_abandoned(const struct consumer_update *u)
{
    const struct group *group = &u->h.group->base;
    return u->h.member != NULL && group->members.count > 1 && u->current.epoch == group->epoch &&
           u->current.state != CONSUMER_UNRELEASED && u->current.assigned.count < u->target.count;
}

static int64_t refresh_hash(struct consumer_update *u)
{
    const struct consumer_group *group = consumer_group_of(u->h.group);
    struct arena *arena = u->h.step->arena;
    int64_t hash = 0;
    if (consumer_topics_unchanged(group, &u->edit)) return group->engine.metadata_hash;
    u->refreshed = consumer_update_roster(u) != NULL &&
                   consumer_topics_of(group, arena, &u->edit, &u->roster, &u->topics) &&
                   engine_topics_hash(u->h.groups, arena, &u->topics, &hash);
    return hash;
}

void consumer_update_stage(struct engine_heartbeat *h)
{
    struct consumer_update *u = container_of(h, struct consumer_update, h);
    struct engine_group *group = h->group;
    const consumer_metadata *old = u->old_metadata;
    u->edit.metadata = &u->metadata;
    u->edit.id = h->member_id;
    u->target_epoch = group->assignment_epoch;
    if (former(u) != NULL)
        u->target = *consumer_target(consumer_group_of(group), former(u)->base.id);
    if (u->replaced != NULL) replace_member(u);

    bool bump = !consumer_topics_same_names(old, &u->metadata);
    bool new_regex = !view_equal(old->subscribed_topic_regex, u->metadata.subscribed_topic_regex);
    u->subscription_changed = bump || new_regex;
    if (former(u) == NULL || u->subscription_changed || !same_metadata(old, &u->metadata))
        engine_record_put(group, h->step, ENGINE_MEMBER, h->member_id, &u->metadata);
    if (new_regex) bump |= change_regex(u);
    bump |= assignor_changes(u);
    bump |= rack_changes(u);
    bump |= target_is_abandoned(u);
    if (!bump && group->topics_checked == h->groups->topics_version) return;
    int64_t hash = refresh_hash(u);
    if (!bump && hash == group->metadata_hash) return;
    h->next_epoch = engine_group_next_epoch(group);
    engine_record_put_epoch(group, h->step, hash);
    if (group->records[ENGINE_TOPICS].value != NULL) /* The hash has replaced this record. */
        engine_record_put(group, h->step, ENGINE_TOPICS, VIEW_NULL, NULL);
}

/* ---- after the records ----------------------------------------------------------------------- */

static void set_timers(struct engine_member *member, const struct consumer_followup *f)
{
    struct group *group = member->base.group;
    struct consumer_member *own = consumer_member_of(member);
    if (f->topics_checked != 0) member->group->topics_checked = f->topics_checked;
    own->told_connection_id = f->told_connection_id;
    engine_member_renew(member, f->contact_ms);
    group_timer_cancel(group, &own->join);
    group_timer_cancel(group, &own->sync);
    if (member->classic) {
        group_timer_set(group, &own->sync, group->groups->now_ms + member->base.rebalance_ms);
        group_timer_cancel(group, &member->rebalance);
    } else if (f->reconciled == CONSUMER_CHANGED) {
        engine_member_time_revocation(member);
    }
}

static enum groups_result update_applied(struct group_followup *followup,
                                         const struct step *step,
                                         enum groups_result result)
{
    const struct consumer_followup *f = container_of(followup, struct consumer_followup, base);
    if (result != GROUPS_OK) return result;
    struct engine_group *group = engine_group_find(f->groups, &consumer_group_type, f->group_id);
    assert(group != NULL);
    if (followup->converts != NULL)
        list_foreach (link, &group->base.member_list)
            engine_member_renew(engine_member_at(link), step->now_ms);
    set_timers(engine_member_find(group, f->member_id), f);
    return GROUPS_OK;
}

void consumer_update_finish(struct consumer_update *u)
{
    const struct engine_heartbeat *h = &u->h;
    struct consumer_followup f = {
        .base.applied = update_applied,
        .base.converts = u->upgraded ? groups_find(h->groups, h->group_id) : NULL,
        .groups = h->groups,
        .group_id = h->group_id,
        .member_id = h->member_id,
        .contact_ms = h->arrived_ms,
        .topics_checked = u->refreshed ? h->groups->topics_version : 0,
        .told_connection_id = u->told_connection_id,
        .reconciled = u->reconciled,
    };
    if (h->step->record_count == 0) {
        /* Only a fenced member can be without both records and a stored member. */
        if (h->member != NULL && h->group->base.status == GROUP_LIVE) set_timers(h->member, &f);
        return;
    }
    struct consumer_followup *later = step_get(h->step, sizeof(*later));
    if (later == NULL) return;
    *later = f;
    h->groups->followup = &later->base;
}
