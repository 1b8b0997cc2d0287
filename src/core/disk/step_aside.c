/* step_aside.c - see step_aside.h. */
#include "core/disk/step_aside.h"

/* How much faster another disk must be. Disks that are overloaded alike differ by less. */
#define FACTOR_TO_LEAVE 4
#define FACTOR_TO_STAY  2

#define NAME_BYTES 10U /* The rest of an id is that of the real directory. */

static const char names[][NAME_BYTES + 1] = {
    [DISK_SLOW] = "dohle-slow",
    [DISK_FULL] = "dohle-full",
    [DISK_HUNG] = "dohle-hung",
};

struct uuid step_aside_directory(enum disk_condition condition, struct uuid real)
{
    assert(condition > DISK_HEALTHY && condition <= DISK_HUNG);
    memcpy(real.bytes, names[condition], NAME_BYTES);
    return real;
}

enum disk_condition step_aside_condition(struct uuid directory)
{
    for (enum disk_condition condition = DISK_SLOW; condition <= DISK_HUNG; condition++)
        if (memcmp(directory.bytes, names[condition], NAME_BYTES) == 0) return condition;
    return DISK_HEALTHY;
}

bool step_aside_is_from(struct uuid directory, struct uuid real)
{
    enum disk_condition condition = step_aside_condition(directory);
    return condition != DISK_HEALTHY &&
           uuid_equal(directory, step_aside_directory(condition, real));
}

/* What the replica's disk does to its partition. */
enum impact {
    IMPACT_NONE,
    IMPACT_RECOVERING, /* None at present, but dohle.disk.recovery.ms has not passed. */
    IMPACT_DELAYS,     /* Acknowledgements wait for its slow syncs. */
    IMPACT_LIMITS,     /* It still acknowledges, but only as a follower or only for a while. */
    IMPACT_BLOCKS,     /* It cannot write. */
};

static enum impact impact_of(const struct step_aside_facts *facts)
{
    const struct disk_report *own = &facts->own;
    if (own->symptom == DISK_FULL && (own->at_limit || facts->carries_markers))
        return IMPACT_LIMITS;
    if (own->symptom == DISK_HUNG && !facts->acks_wait) return IMPACT_LIMITS;
    if (own->symptom >= DISK_FULL) return IMPACT_BLOCKS;
    if (own->symptom == DISK_SLOW && facts->acks_wait) return IMPACT_DELAYS;
    return own->condition > own->symptom ? IMPACT_RECOVERING : IMPACT_NONE;
}

static bool is_worth_leaving_for(const struct disk_report *own, const struct disk_report *other)
{
    if (other->untested || other->latency_ms == DISK_LATENCY_UNKNOWN) return false;
    return own->symptom == DISK_FULL ||
           (int64_t)other->latency_ms * FACTOR_TO_LEAVE <= own->latency_ms;
}

bool step_aside_is_better(const struct step_aside_facts *facts, const struct step_aside_peer *peer)
{
    const struct disk_report *own = &facts->own, *other = &peer->report;
    if (peer->knowledge == PEER_DISK_UNREACHABLE) return false;
    if (peer->knowledge == PEER_DISK_PENDING) return facts->aside;
    if (!facts->aside && !peer->fresh) return false;
    /* Apache Kafka does not wait for syncs, and takes a full directory offline. */
    if (peer->knowledge == PEER_DISK_SILENT) return true;
    enum impact impact = impact_of(facts);
    if (impact <= IMPACT_RECOVERING) return other->condition == DISK_HEALTHY;
    if (other->symptom >= MIN(own->symptom, DISK_FULL)) return false;
    if (!facts->aside) return is_worth_leaving_for(own, other);
    return impact != IMPACT_DELAYS ||
           (int64_t)peer->lowest_latency_ms * FACTOR_TO_STAY <= own->latency_ms;
}

bool step_aside_decide(const struct step_aside_facts *facts)
{
    assert(facts->min_insync > 0 && facts->own.condition >= facts->own.symptom);
    if (!facts->has_leader) return false;
    bool carried = facts->better_count >= facts->min_insync;
    switch (impact_of(facts)) {
    case IMPACT_NONE: break;
    case IMPACT_RECOVERING: return carried && facts->aside;
    case IMPACT_DELAYS: return carried && (facts->aside || facts->own.latency_ms > facts->slow_ms);
    case IMPACT_LIMITS: return carried;
    case IMPACT_BLOCKS: return facts->better_count > 0;
    }
    return false;
}
