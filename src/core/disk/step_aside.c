/* step_aside.c - see step_aside.h. */
#include "core/disk/step_aside.h"

/* Disks that are overloaded alike differ by less than this factor. */
#define FASTER_FACTOR 4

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
