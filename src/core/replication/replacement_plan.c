/* replacement_plan.c - see replacement_plan.h. */
#include "core/replication/replacement_plan.h"

/* A single in-sync replica would acknowledge records alone for as long as the copy takes, and its
 * failure would lose them. Only a partition with two replicas cannot avoid that. */
static int32_t replicas_to_keep(const struct image_partition *state, int32_t min_insync)
{
    int32_t replication_factor = state->counts[IMAGE_REPLICAS] - state->counts[IMAGE_ADDING];
    return MAX(min_insync, replication_factor > 2 ? 2 : 1);
}

bool replacement_plan_can_spare(const struct image *image,
                                const struct image_partition *state,
                                int32_t broker,
                                int32_t min_insync)
{
    struct image_ids isr = image_list(state, IMAGE_ISR);
    int32_t others = 0;
    for (uint32_t i = 0; i < isr.count; i++)
        others += isr.items[i] != broker && image_broker_active(image, isr.items[i]) &&
                  image_replica_online(image, state, isr.items[i]);
    return state->leader != IMAGE_NO_LEADER && others >= replicas_to_keep(state, min_insync);
}

static bool has_begun(const struct replacement_facts *facts)
{
    return facts->state == REPLACEMENT_RESIGNING || facts->state == REPLACEMENT_MARKING_LOST;
}

/* Why the replica must keep its role, or take it back. */
static enum replacement_wait reason_to_stay(const struct replacement_facts *facts)
{
    if (facts->causes & CAUSES_OF_DAMAGE) return AWAITS_NOTHING;
    if (facts->leader == LEADER_IS_MISSING) return AWAITS_LEADER;
    if (facts->in_elr) return AWAITS_ISR;
    if (facts->causes & CAUSES_OF_FOLLOWER)
        return facts->backs_off ? AWAITS_BACKOFF : AWAITS_NOTHING;
    if (facts->isr_needs_it) return AWAITS_ISR;
    if (facts->room != AWAITS_NOTHING) return facts->room;
    if (facts->backs_off) return AWAITS_BACKOFF;
    if (facts->peers == PEERS_UNFIT) return AWAITS_PEERS;
    if (has_begun(facts)) return AWAITS_NOTHING;
    /* Another broker may be dead and not fenced yet. */
    if (facts->peers == PEERS_PENDING) return AWAITS_PEERS;
    return facts->leader == LEADER_IS_UNCONFIRMED ? AWAITS_LEADER : AWAITS_NOTHING;
}

/* Apache Kafka's controller leaves a LOST replica in the ELR
 * until the ISR has grown, which may take this very replica. It does not elect it, so a damaged
 * one does not wait for that. */
static bool has_resigned(const struct replacement_facts *facts)
{
    if (facts->in_isr || facts->mark == MARK_NONE) return false;
    return facts->mark != MARK_UNSUPPORTED || !facts->in_elr;
}

struct replacement_plan replacement_plan_of(const struct replacement_facts *facts)
{
    assert(facts->state != REPLACEMENT_EMPTYING);
    if (facts->causes == 0 && facts->is_partial)
        return (struct replacement_plan){REPLACEMENT_COPYING, facts->room};
    if (facts->causes == 0) return (struct replacement_plan){REPLACEMENT_NONE, AWAITS_NOTHING};

    enum replacement_wait reason = reason_to_stay(facts);
    if (reason != AWAITS_NOTHING) return (struct replacement_plan){REPLACEMENT_WAITING, reason};
    if (facts->leader == LEADER_IS_MISSING)
        return (struct replacement_plan){REPLACEMENT_RESIGNING, AWAITS_LEADER};
    if (!has_begun(facts) || !has_resigned(facts))
        return (struct replacement_plan){REPLACEMENT_RESIGNING, AWAITS_CONTROLLER};
    if (facts->peers != PEERS_READY)
        return (struct replacement_plan){REPLACEMENT_RESIGNING, AWAITS_PEERS};
    if (facts->leader != LEADER_IS_SERVING)
        return (struct replacement_plan){REPLACEMENT_RESIGNING, AWAITS_LEADER};
    if (facts->log_busy) return (struct replacement_plan){REPLACEMENT_RESIGNING, AWAITS_LOG};
    if (facts->mark == MARK_RESIGNED)
        return (struct replacement_plan){REPLACEMENT_MARKING_LOST, AWAITS_CONTROLLER};
    return (struct replacement_plan){REPLACEMENT_EMPTYING, AWAITS_NOTHING};
}

enum replacement_disposal replacement_plan_disposal(const struct disposal_facts *facts)
{
    bool is_outdated = facts->causes == CAUSE_OUTDATED;
    if (!is_outdated && facts->causes != CAUSE_LOG_OFFLINE) return DISPOSAL_KEEP;
    if (!facts->lacks_room) return is_outdated ? DISPOSAL_KEEP_UNTIL_COPIED : DISPOSAL_KEEP;
    if (is_outdated && facts->is_abandoned_copy) return DISPOSAL_DELETE; /* It was never in sync. */
    if (is_outdated && facts->scrub == LEADER_SCRUB_UNSUPPORTED) return DISPOSAL_KEEP_UNTIL_COPIED;
    if (facts->scrub == LEADER_SCRUB_RUNNING) return DISPOSAL_AWAIT_SCRUB; /* It may heal. */
    if (!is_outdated && !facts->leader_has_records) return DISPOSAL_KEEP;
    if (facts->scrub < LEADER_SCRUB_RUNNING) return DISPOSAL_AWAIT_SCRUB;
    return facts->scrub == LEADER_SCRUB_PASSED ? DISPOSAL_DELETE : DISPOSAL_KEEP;
}
