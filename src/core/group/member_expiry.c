/* member_expiry.c - removes the members, of any type of group, whose session or rebalance timeout
 * has run out. It also runs the other timers.
 *
 * A deadline counts only once the input of the member's own connections has been handled up to it:
 * a heartbeat that waits in a socket of a busy server is in time. */
#include "core/group/group_internal.h"

#define EXPIRY_RETRY_MS 500 /* If the records of a removal cannot be appended. */

/* Run the timer again at `at_ms`, without changing its deadline. */
static void postpone(struct groups *groups, struct group_timer *timer, int64_t at_ms)
{
    int64_t deadline_ms = group_timer_deadline_ms(timer);
    wheel_set(&groups->wheel, &timer->entry, at_ms);
    timer->postponed_ms = (int32_t)MIN(timer->entry.deadline_ms - deadline_ms, INT32_MAX);
}

int64_t groups_deadline(struct groups *groups)
{
    return wheel_next_ms(&groups->wheel);
}

bool groups_tick(struct groups *groups, struct step *step)
{
    struct wheel_entry *entry = wheel_expired(&groups->wheel, step->horizon_ms);
    if (entry == NULL) return false;
    groups_begin(groups, step);
    struct group_timer *timer = container_of(entry, struct group_timer, entry);
    if (timer->type->watermark_ms(timer, step) < group_timer_deadline_ms(timer))
        postpone(groups, timer, step->horizon_ms + STEP_WATERMARK_RETRY_MS);
    else
        timer->type->expire(timer, step);
    return true;
}

void group_timer_init(struct group_timer *timer, const struct group_timer_type *type)
{
    *timer = (struct group_timer){.type = type};
    wheel_entry_init(&timer->entry);
}

/* ---- members --------------------------------------------------------------------------------- */

int64_t member_expiry_watermark_ms(const struct group_member *member, const struct step *step)
{
    return sooner_ms(step_watermark_ms(step, member->connections[0], member->group->id),
                     step_watermark_ms(step, member->connections[1], member->group->id));
}

static int64_t member_timer_watermark_ms(struct group_timer *timer, const struct step *step)
{
    return member_expiry_watermark_ms(timer->member, step);
}

static void expire_member(struct group_timer *timer, struct step *step)
{
    struct group *group = timer->member->group;
    assert(step->record_count == 0);
    if (!group->type->timeout_applies(timer)) return;
    /* Applying the records cancels this. If they cannot be appended, it tries again. */
    if (group->type->logs_members) postpone(group->groups, timer, step->now_ms + EXPIRY_RETRY_MS);
    bool removed = group->type->remove(timer->member, step, timer->reason);
    assert(removed || step->record_count == 0);
}

void member_expiry_timer_init(struct group_timer *timer,
                              struct group_member *member,
                              enum group_event_kind reason)
{
    static const struct group_timer_type type = {member_timer_watermark_ms, expire_member};
    group_timer_init(timer, &type);
    timer->member = member;
    timer->reason = reason;
}

enum kafka_error group_force_expiry(struct groups *groups,
                                    struct step *step,
                                    const struct group_member_filter *filter)
{
    struct group *group = groups_find(groups, filter->group_id);
    if (group == NULL) return KAFKA_GROUP_ID_NOT_FOUND;
    groups_begin(groups, step);
    list_foreach (link, &group->member_list) {
        struct group_member *member = container_of(link, struct group_member, link);
        if (!filter->member_id.null && !view_equal(filter->member_id, member->id)) continue;
        if (!filter->client_id.null && !view_equal(filter->client_id, member->client_id)) continue;
        bool removed = group->type->remove(member, step, GROUP_EVENT_SILENT);
        return removed ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    return KAFKA_UNKNOWN_MEMBER_ID;
}
