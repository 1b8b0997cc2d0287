/* engine_member.c - the members of consumer, share and streams groups: their timers and removal. */
#include "core/group_assignment/engine_internal.h"

struct engine_member *engine_member_add(struct engine_group *group, struct view id)
{
    struct mem *mem = group->base.groups->mem;
    size_t id_at = group->type->member_bytes;
    assert(id_at >= sizeof(struct engine_member));
    struct engine_member *member = mem_get(mem, id_at + id.size);
    if (member == NULL) return NULL;
    if (id.size > 0) memcpy((uint8_t *)member + id_at, id.data, id.size);
    group_member_init(&member->base, &group->base, view_of((uint8_t *)member + id_at, id.size));
    member->group = group;
    member_expiry_timer_init(&member->rebalance, &member->base, GROUP_EVENT_HELD_ON);
    return group_member_link(&member->base) ? member : mem_put(mem, member, id_at + id.size);
}

void engine_member_free(struct engine_member *member)
{
    struct engine_group *group = member->group;
    struct mem *mem = group->base.groups->mem;
    group_member_unlink(&member->base);
    group_timer_cancel(&group->base, &member->rebalance);
    if (group->type->release_member != NULL) group->type->release_member(member);
    for (size_t i = 0; i < ARRAY_SIZE(member->records); i++)
        engine_record_free(&member->records[i], mem);
    mem_put(mem, member, group->type->member_bytes + member->base.id.size);
}

/* ---- timers ---------------------------------------------------------------------------------- */

int64_t engine_member_session_ms(const struct group_member *member)
{
    const struct engine_group *group = engine_group_of(member->group);
    return engine_group_number(group, &group->type->session);
}

void engine_member_renew(struct engine_member *member, int64_t contact_ms)
{
    struct group_member *base = &member->base;
    group_member_note_connection(base);
    group_member_extend_session(base, contact_ms, base->group->type->session_ms(base));
}

void engine_member_time_revocation(struct engine_member *member)
{
    struct group *group = member->base.group;
    member->rebalance_epoch = member->base.epoch;
    if (member->revoking)
        group_timer_set(group, &member->rebalance,
                        group->groups->now_ms + MAX(member->base.rebalance_ms, 0));
    else
        group_timer_cancel(group, &member->rebalance);
}

/* A member whose epoch has changed since the rebalance timer was set is past that revocation. */
bool engine_member_timeout_applies(const struct group_timer *timer)
{
    const struct engine_member *member = engine_member_of(timer->member);
    return timer != &member->rebalance || member->base.epoch == member->rebalance_epoch;
}

/* ---- removal --------------------------------------------------------------------------------- */

bool engine_member_is_leaving(const struct engine_member *member,
                              const struct engine_leaving *leaving)
{
    for (uint32_t i = 0; i < leaving->count; i++)
        if (leaving->members[i] == member) return true;
    return false;
}

void engine_members_remove(struct engine_group *group,
                           struct step *step,
                           const struct engine_leaving *leaving)
{
    assert(leaving->count > 0);
    assert(leaving->count <= group->base.members.count);
    for (uint32_t i = 0; i < leaving->count; i++)
        engine_record_delete_member(leaving->members[i], step);
    if (group->type->put_next_epoch != NULL)
        group->type->put_next_epoch(group, step, leaving);
    else
        engine_record_put_epoch(group, step, group->metadata_hash);
    /* No heartbeat will compute the empty group's assignment. */
    if (leaving->count == group->base.members.count)
        engine_record_put_assignment(group, step, engine_group_next_epoch(group), 0);
}

bool engine_member_remove(struct group_member *base,
                          struct step *step,
                          enum group_event_kind reason)
{
    struct engine_member *member = engine_member_of(base);
    member->removal = reason;
    engine_members_remove(member->group, step, &(struct engine_leaving){&member, 1});
    return engine_records_complete(step);
}
