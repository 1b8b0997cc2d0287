/* group_type.c - the operations of classic and consumer groups; see group_type.h. */
#include "core/group/modern_internal.h"

static uint32_t classic_member_count(const struct group *group)
{
    return group->members.count;
}

static int32_t classic_epoch(const struct group *group)
{
    return group->generation;
}

static struct view classic_state(const struct group *group)
{
    switch (group->state) {
    case GROUP_EMPTY: return VIEW("Empty");
    case GROUP_PREPARING: return VIEW("PreparingRebalance");
    case GROUP_COMPLETING: return VIEW("CompletingRebalance");
    case GROUP_STABLE: return VIEW("Stable");
    default: return VIEW("Dead");
    }
}

static void classic_loaded(struct group *group)
{
    list_foreach (link, &group->member_list)
        group_touch(container_of(link, struct member, link));
}

static enum step_result classic_tombstones(const struct group *group, struct step *step)
{
    if (step_room(step) == 0) return STEP_MORE;
    return group_tombstone_put(step, group->id) ? STEP_DONE : STEP_E_MEMORY;
}

static const struct group_type classic_type = {
    .name = VIEW("classic"),
    .member_count = classic_member_count,
    .epoch = classic_epoch,
    .state = classic_state,
    .subscribed = group_classic_subscribed,
    .loaded = classic_loaded,
    .tombstones = classic_tombstones,
};

static uint32_t consumer_member_count(const struct group *group)
{
    return group->consumer->members.count;
}

static int32_t consumer_epoch(const struct group *group)
{
    return group->consumer->epoch;
}

static struct view consumer_state(const struct group *group)
{
    return consumer_group_state(group->consumer);
}

static bool consumer_subscribed(const struct group *group, struct view topic)
{
    return consumer_group_wants(group->consumer, topic);
}

static enum step_result consumer_tombstones(const struct group *group, struct step *step)
{
    /* Its records stand or fall together, and no member has any: they are few. */
    uint32_t needed = group->consumer->targets.count + group->consumer->regexes.count + 3;
    if (step_room(step) < needed && step->record_count > 0) return STEP_MORE;
    return consumer_group_gone(group, step) ? STEP_DONE : STEP_E_MEMORY;
}

static const struct group_type consumer_type = {
    .name = VIEW("consumer"),
    .member_count = consumer_member_count,
    .epoch = consumer_epoch,
    .state = consumer_state,
    .subscribed = consumer_subscribed,
    .loaded = consumer_group_loaded,
    .tombstones = consumer_tombstones,
};

const struct group_type *group_type_of(const struct group *group)
{
    if (group->modern != NULL) return &group->modern->type->base;
    return group->consumer != NULL ? &consumer_type : &classic_type;
}
