/* consumer_reconcile.c - moves a member's current assignment towards its target.
 *
 * A member that must revoke partitions gets no new ones, and stays in its epoch, until it stops
 * reporting them. Only then are they free for other members, at their next heartbeat. */
#include "core/consumer_group/consumer_internal.h"
#include "core/metadata/image.h"

/* If the request does not report its partitions, the member may own any. */
static bool still_owned(const struct consumer_update *u, const struct partition_set *set)
{
    return u->owned == NULL || partition_set_intersect(u->owned, set);
}

static bool has_topic(const struct partition_set *set, struct uuid topic)
{
    uint32_t low = 0, high = set->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        int order = partition_topic_compare(set->items[middle].topic, topic);
        if (order == 0) return true;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

static bool subscribes(const struct consumer_update *u, struct uuid id)
{
    /* A target computed in this step has only subscribed topics. */
    if (u->target_epoch != u->h.group->assignment_epoch && has_topic(&u->target, id)) return true;
    const struct image *image = u->h.groups->image;
    const struct image_topic *topic = image == NULL ? NULL : image_topic_by_id(image, id);
    return topic != NULL &&
           consumer_topics_include(consumer_group_of(u->h.group), &u->metadata, topic->name);
}

/* The partitions of subscribed topics. The size of the subscription does not matter. */
static bool subscribed_part(const struct consumer_update *u,
                            const struct partition_set *set,
                            struct partition_set *out)
{
    bool subscribed = false;
    if (!partition_set_room(out, u->h.step->arena, set->count)) return false;
    for (uint32_t i = 0; i < set->count; i++) {
        if (i == 0 || !uuid_equal(set->items[i].topic, set->items[i - 1].topic))
            subscribed = subscribes(u, set->items[i].topic);
        if (subscribed) out->items[out->count++] = set->items[i];
    }
    return true;
}

/* The partitions that no other member owns, with the target's epoch. */
static bool free_part(const struct consumer_update *u,
                      const struct partition_set *set,
                      struct partition_set *out)
{
    const struct consumer_group *group = consumer_group_of(u->h.group);
    if (!partition_set_room(out, u->h.step->arena, set->count)) return false;
    for (uint32_t i = 0; i < set->count; i++) {
        struct partition_item item = set->items[i];
        bool own = partition_set_find(&u->current.pending, item.topic, item.partition) != NULL;
        if (!own && consumer_owners_count(group, item.topic, item.partition) > 0) continue;
        item.epoch = u->target_epoch;
        out->items[out->count++] = item;
    }
    return true;
}

/* Topics that the member has unsubscribed from are revoked at once, without a new target. */
static void revoke_unsubscribed(struct consumer_update *u)
{
    struct arena *arena = u->h.step->arena;
    struct partition_set keep, drop;
    if (!subscribed_part(u, &u->current.assigned, &keep) ||
        keep.count == u->current.assigned.count ||
        !partition_set_minus(arena, &u->current.assigned, &keep, &drop) ||
        !partition_set_join(arena, &u->current.pending, &drop, &drop))
        return;
    u->next.assigned = keep;
    if (!still_owned(u, &drop)) return;
    u->next.state = CONSUMER_UNREVOKED;
    u->next.pending = drop;
}

static void advance(struct consumer_update *u, int32_t revocation_epoch)
{
    struct arena *arena = u->h.step->arena;
    struct partition_set target, keep, revoke, wanted, granted, all;
    if (!subscribed_part(u, &u->target, &target) ||
        !partition_set_both(arena, &u->current.assigned, &target, &keep) ||
        !partition_set_minus(arena, &u->current.assigned, &keep, &revoke) ||
        !partition_set_minus(arena, &target, &keep, &wanted) || !free_part(u, &wanted, &granted) ||
        !partition_set_join(arena, &keep, &granted, &all))
        return;
    int8_t state = granted.count < wanted.count ? CONSUMER_UNRELEASED : CONSUMER_STABLE;
    if (revoke.count > 0 && still_owned(u, &revoke))
        u->next = (struct consumer_current){revocation_epoch, u->current.epoch, CONSUMER_UNREVOKED,
                                            keep, revoke};
    else
        u->next = (struct consumer_current){u->target_epoch, u->current.epoch, state, all, {0}};
    assert(!partition_set_intersect(&u->next.assigned, &u->next.pending));
}

static bool same(const struct consumer_current *a, const struct consumer_current *b)
{
    return a->epoch == b->epoch && a->previous == b->previous && a->state == b->state &&
           partition_set_same(&a->assigned, &b->assigned) &&
           partition_set_same(&a->pending, &b->pending);
}

void consumer_reconcile_stage(struct engine_heartbeat *h)
{
    struct consumer_update *u = container_of(h, struct consumer_update, h);
    const struct consumer_current *current = &u->current;
    bool at_target = current->state == CONSUMER_STABLE && current->epoch == u->target_epoch;
    u->next = *current;
    if (at_target && !u->subscription_changed) return;
    h->groups->work += MAX(u->target.count, current->assigned.count) / 4;
    if (current->state == CONSUMER_UNKNOWN) {
        /* A later release has written it. Start again once the client owns nothing. */
        if (u->owned == NULL || u->owned->count > 0)
            u->reconciled = CONSUMER_FENCED;
        else
            advance(u, u->target_epoch);
    } else if (at_target ||
               (current->state == CONSUMER_UNREVOKED && still_owned(u, &current->pending))) {
        if (u->subscription_changed) revoke_unsubscribed(u);
    } else {
        advance(u, current->epoch);
    }
    if (same(current, &u->next)) return;
    u->reconciled = CONSUMER_CHANGED;
    consumer_record_put_current(h->group, h->step, h->member_id, &u->next);
}
