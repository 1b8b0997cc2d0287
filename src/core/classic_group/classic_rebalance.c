/* classic_rebalance.c - the two phases of a classic rebalance, and their timeouts.
 *
 * The join phase ends when all members have rejoined or the join timer runs out. The sync timer
 * then removes the members that do not ask for their assignment. */
#include "core/classic_group/classic_internal.h"

#define JOIN_REPEAT_MIN_MS 500 /* A client may send a rebalance timeout of 0 or less. */

static void complete_join(struct classic_group *group, struct step *step);

static bool all_joined(const struct classic_group *group)
{
    return group->base.members.count == group->joins && group->pending.count == 0;
}

static int32_t rebalance_timeout_ms(const struct classic_group *group)
{
    int32_t longest = 0;
    list_foreach (link, &group->base.member_list)
        longest = MAX(longest, classic_member_at(link)->base.rebalance_ms);
    return longest;
}

/* ---- prepare --------------------------------------------------------------------------------- */

void classic_abort_syncs(struct classic_group *group, enum kafka_error error)
{
    list_foreach (link, &group->base.member_list) {
        struct classic_member *member = classic_member_at(link);
        if (member->sync == NULL) continue;
        classic_respond_sync_error(group->base.groups, member->sync, error);
        member->sync = NULL;
        classic_member_renew(member);
    }
}

static void join_timer_begin(struct classic_group *group, int32_t min_ms)
{
    group->initial_delay_ms = -1;
    group_timer_set(&group->base, &group->join_timer,
                    group->base.groups->now_ms + MAX(rebalance_timeout_ms(group), min_ms));
}

void classic_prepare_rebalance(struct classic_group *group, struct step *step)
{
    bool initial = group->state == CLASSIC_EMPTY;
    if (group->state == CLASSIC_COMPLETING) classic_abort_syncs(group, KAFKA_REBALANCE_IN_PROGRESS);
    list_foreach (link, &group->base.member_list)
        classic_member_at(link)->sync_pending = false;
    group->syncs_pending = 0;
    group_timer_cancel(&group->base, &group->sync_timer);
    if (initial) {
        int64_t delay_ms = group->base.groups->options.initial_delay_ms;
        group->initial_delay_ms = delay_ms;
        group->initial_left_ms = MAX(rebalance_timeout_ms(group) - delay_ms, 0);
        group->new_member_added = false;
        group_timer_set(&group->base, &group->join_timer, group->base.groups->now_ms + delay_ms);
    }
    classic_set_state(group, CLASSIC_PREPARING);
    if (initial) return;
    if (all_joined(group))
        complete_join(group, step);
    else
        join_timer_begin(group, 0);
}

void classic_rebalance(struct classic_group *group, struct step *step)
{
    bool initial = group->previous == CLASSIC_EMPTY; /* Only its timer ends it. */
    if (group->state != CLASSIC_PREPARING)
        classic_prepare_rebalance(group, step);
    else if (!initial && all_joined(group))
        complete_join(group, step);
}

/* The initial delay lets members that start together share one rebalance. Each new member extends
 * it, up to the rebalance timeout. */
static void join_timeout(struct group_timer *timer, struct step *step)
{
    struct classic_group *group = container_of(timer, struct classic_group, join_timer);
    int64_t delay_ms = group->initial_delay_ms;
    if (group->state != CLASSIC_PREPARING) return;
    if (delay_ms < 0 || !group->new_member_added || group->initial_left_ms == 0) {
        complete_join(group, step);
        return;
    }
    group->new_member_added = false;
    int64_t next_ms = MIN(group->base.groups->options.initial_delay_ms, group->initial_left_ms);
    group->initial_left_ms = MAX(group->initial_left_ms - delay_ms, 0);
    group->initial_delay_ms = next_ms;
    group_timer_set(&group->base, &group->join_timer, group->base.groups->now_ms + next_ms);
}

/* ---- complete -------------------------------------------------------------------------------- */

static bool leader_elect(struct classic_group *group)
{
    if (group->leader != NULL && group->leader->join != NULL) return true;
    list_foreach (link, &group->base.member_list) {
        struct classic_member *member = classic_member_at(link);
        if (member->join == NULL) continue;
        group->leader = member;
        return true;
    }
    return group->base.members.count == 0;
}

static void generation_next(struct classic_group *group)
{
    group->base.epoch = group->base.epoch == INT32_MAX ? 1 : group->base.epoch + 1;
}

static void become_empty(struct classic_group *group, struct step *step)
{
    generation_next(group);
    group_text_free(group->base.groups->mem, &group->protocol);
    group->leader = NULL;
    classic_set_state(group, CLASSIC_EMPTY);
    /* Without the record, the members would expire again after the next load. */
    assert(step != NULL);
    bool put = classic_record_put(group, step, NULL);
    (void)put;
}

/* Send the JoinGroup responses. */
static void generation_begin(struct classic_group *group)
{
    generation_next(group);
    classic_set_state(group, CLASSIC_COMPLETING);
    list_foreach (link, &group->base.member_list) {
        struct classic_member *member = classic_member_at(link);
        struct group_wait *wait = member->join;
        member->is_new = false;
        member->base.epoch = -1;
        if (!member->sync_pending) group->syncs_pending++;
        member->sync_pending = true;
        if (wait != NULL) {
            classic_member_set_join(member, NULL);
            classic_respond_join(member, wait, member == group->leader);
        }
        group_timer_set(&group->base, &member->base.session,
                        group->base.groups->now_ms + member->session_ms);
    }
    group->sync_generation = group->base.epoch;
    group_timer_set(&group->base, &group->sync_timer,
                    group->base.groups->now_ms + rebalance_timeout_ms(group));
}

static void complete_join(struct classic_group *group, struct step *step)
{
    assert(group->state == CLASSIC_PREPARING);
    group_timer_cancel(&group->base, &group->join_timer);
    group->expired_timeout_ms = rebalance_timeout_ms(group);
    list_foreach (link, &group->base.member_list) {
        struct classic_member *member = classic_member_at(link);
        if (member->join == NULL && member->base.instance.null)
            classic_member_remove(member, GROUP_EVENT_NOT_JOINED);
    }
    if (!leader_elect(group)) {
        /* Only static members, and none has rejoined. */
        join_timer_begin(group, JOIN_REPEAT_MIN_MS);
        return;
    }
    if (group->base.members.count == 0) {
        become_empty(group, step);
        return;
    }
    if (!group_text_set(group->base.groups->mem, &group->protocol,
                        classic_select_protocol(group))) {
        /* No memory: members wait for one more round. */
        join_timer_begin(group, JOIN_REPEAT_MIN_MS);
        return;
    }
    generation_begin(group);
}

/* ---- timeouts -------------------------------------------------------------------------------- */

static void sync_timeout(struct group_timer *timer, struct step *step)
{
    struct classic_group *group = container_of(timer, struct classic_group, sync_timer);
    bool awaited = group->state == CLASSIC_COMPLETING || group->state == CLASSIC_STABLE;
    if (!awaited || group->sync_generation != group->base.epoch) return;
    if (group->syncs_pending == 0) return;
    group->expired_timeout_ms = rebalance_timeout_ms(group);
    list_foreach (link, &group->base.member_list) {
        struct classic_member *member = classic_member_at(link);
        if (member->sync_pending) classic_member_remove(member, GROUP_EVENT_NOT_SYNCED);
    }
    classic_prepare_rebalance(group, step);
}

static void pending_timeout(struct group_timer *timer, struct step *step)
{
    struct pending_member *pending = container_of(timer, struct pending_member, timer);
    struct classic_group *group = pending->group;
    classic_pending_free(pending);
    if (group->state == CLASSIC_PREPARING && all_joined(group)) complete_join(group, step);
}

bool classic_expire_member(struct group_member *member,
                           struct step *step,
                           enum group_event_kind reason)
{
    struct classic_group *group = classic_group_of(member->group);
    classic_member_remove(classic_member_of(member), reason);
    if (group->state == CLASSIC_STABLE || group->state == CLASSIC_COMPLETING)
        classic_prepare_rebalance(group, step);
    else if (group->state == CLASSIC_PREPARING && all_joined(group))
        complete_join(group, step);
    return true;
}

/* Of the members whose JoinGroup or SyncGroup the group is waiting for. */
static int64_t awaited_watermark_ms(const struct classic_group *group, const struct step *step)
{
    int64_t watermark_ms = step->horizon_ms;
    group_count_work(&group->base);
    list_foreach (link, &group->base.member_list) {
        const struct classic_member *member = classic_member_at(link);
        if (group->state == CLASSIC_PREPARING ? member->join == NULL : member->sync_pending)
            watermark_ms = sooner_ms(watermark_ms, member_expiry_watermark_ms(&member->base, step));
    }
    return watermark_ms;
}

static int64_t join_watermark_ms(struct group_timer *timer, const struct step *step)
{
    return awaited_watermark_ms(container_of(timer, struct classic_group, join_timer), step);
}

static int64_t sync_watermark_ms(struct group_timer *timer, const struct step *step)
{
    return awaited_watermark_ms(container_of(timer, struct classic_group, sync_timer), step);
}

static int64_t pending_watermark_ms(struct group_timer *timer, const struct step *step)
{
    const struct pending_member *pending = container_of(timer, struct pending_member, timer);
    return step_watermark_ms(step, pending->connection_id, pending->group->base.id);
}

const struct group_timer_type classic_join_timer = {join_watermark_ms, join_timeout};
const struct group_timer_type classic_sync_timer = {sync_watermark_ms, sync_timeout};
const struct group_timer_type classic_pending_timer = {pending_watermark_ms, pending_timeout};
