/* remote_risks.h - what endangers tiered records in seeds with mistakes, beside the mistakes: the
 * total retention, damaged objects and wrong clocks.
 *
 * The checker of copies.h holds the rule: no acknowledged record within its retention loses its
 * last intact copy. A wrong clock does not make a record older. */
#pragma once

#include "core/tier/remote_segment.h"
#include "sim/checkers/history.h"
#include "sim/harness/chance.h"

#define REMOTE_RISKS_DAMAGED_MAX 8U

struct server;
struct world;

/* Some replica has begun its last check of the copies below `end`. */
struct remote_checked {
    struct uuid topic_id;
    int64_t end;
};

struct remote_risks {
    struct remote_checked checked[HISTORY_LOGS_MAX];
    struct chance chance;
    struct remote_limits retention; /* Of the tiered topics. */
    int64_t next_damage_us;
    int64_t next_jump_us;
    struct server *wrong_clock; /* NULL: all clocks are right. */
    int64_t clock_error_ms;
    struct uuid damaged[REMOTE_RISKS_DAMAGED_MAX]; /* Segment ids. */
    uint32_t damaged_count;
    struct uuid deleting[64]; /* The last segments whose deletion was recorded, as a ring. */
    uint32_t deleting_count;
    bool flips_bits; /* The brokers then run with dohle.tier.verify.contents. */
};

/* Choose the seed's risks. Before tiered_configure(). */
void remote_risks_configure(struct world *world);

/* Damage an object or set a clock, and tell the checker what has expired. After every tick. */
void remote_risks_tick(struct world *world);

/* With stale-copies: whether a broker has recorded the deletion of the object's segment. That
 * record outlives the restore. */
bool remote_risks_deleting(const struct world *world, const char *key);

/* Whether an object of the remote segment with this id was damaged. */
bool remote_risks_damaged_segment(const struct world *world, struct uuid id);

/* Whether the object with this key belongs to a segment that was damaged. */
bool remote_risks_damaged(const struct world *world, const char *key);
