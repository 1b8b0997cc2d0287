/* step_aside.c - see step_aside.h. */
#include "core/disk/step_aside.h"

/* Disks that are overloaded alike differ by less than this factor. */
#define FASTER_FACTOR 4

static const char directories[][17] = {
    [DISK_SLOW] = "dohle-disk-slow",
    [DISK_FULL] = "dohle-disk-full",
    [DISK_HUNG] = "dohle-disk-hung",
};

struct uuid step_aside_directory(enum disk_condition condition)
{
    struct uuid id;
    assert(condition > DISK_HEALTHY && condition <= DISK_HUNG);
    memcpy(id.bytes, directories[condition], sizeof(id.bytes));
    return id;
}

enum disk_condition step_aside_condition(struct uuid directory)
{
    for (enum disk_condition condition = DISK_SLOW; condition <= DISK_HUNG; condition++)
        if (uuid_equal(directory, step_aside_directory(condition))) return condition;
    return DISK_HEALTHY;
}

bool step_aside_is_better(const struct disk_report *other, const struct disk_report *own)
{
    if (other->symptom >= MIN(own->symptom, DISK_FULL)) return false;
    if (own->symptom == DISK_FULL) return true;
    return other->latency_ms != DISK_LATENCY_UNKNOWN &&
           (int64_t)other->latency_ms * FASTER_FACTOR <= own->latency_ms;
}

bool step_aside_decide(const struct step_aside_facts *facts)
{
    assert(facts->better_count <= facts->other_count && facts->min_insync > 0);
    if (facts->condition == DISK_HEALTHY || !facts->has_leader || facts->other_count == 0)
        return false;
    bool can_write =
        facts->symptom <= DISK_SLOW || (facts->symptom == DISK_FULL && facts->at_limit);
    if (facts->aside) return !can_write || facts->other_count >= facts->min_insync;
    if (!can_write) return facts->better_count > 0;
    bool hinders =
        facts->symptom == DISK_FULL || (facts->symptom == DISK_SLOW && facts->delays_acks);
    return hinders && facts->better_count >= facts->min_insync;
}
