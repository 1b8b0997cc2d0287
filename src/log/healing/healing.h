/* healing.h - a shard's state for checking and healing segments. Thread: the shard's. */
#pragma once

#include "log/partition/loss/damage.h"
#include "log/sweep.h"

struct segment_check;
struct rewrite;

enum scrub_kind { SCRUB_REQUESTED, SCRUB_SCHEDULED, SCRUB_KINDS };

/* Scrubs of one kind. */
struct scrub_queue {
    struct list logs;            /* By scrub.link. */
    struct segment_check *check; /* Or NULL. */
    int64_t retry_ms;            /* Monotonic: no check starts or reads earlier. */
};

struct log_healing {
    struct segment_check *urgent; /* Of a suspected or damaged segment, or NULL. */
    struct rewrite *rewrite;      /* Or NULL. */
    struct logs_damage_totals totals;

    struct {
        struct scrub_queue queues[SCRUB_KINDS];
        struct log_sweep sweep; /* Finds the logs that are due. */
        int64_t sweep_ms;       /* Monotonic: when it does that next. */
        int64_t stored_ms;      /* Monotonic: when a position was last stored. */
        int64_t interval_ms;    /* See logs_scrub_configure(). */
        int64_t bytes_per_second;
    } scrub;
};

void logs_healing_init(struct logs *logs);

static inline bool healing_is_scrubbing(const struct log_healing *healing)
{
    for (int kind = 0; kind < SCRUB_KINDS; kind++) {
        const struct scrub_queue *queue = &healing->scrub.queues[kind];
        if (queue->check != NULL || !list_empty(&queue->logs)) return true;
    }
    return false;
}

/* Whether logs_healing_turn() has anything to do. */
static inline bool logs_healing_is_due(const struct logs *logs, int64_t now_ms)
{
    const struct log_healing *healing = logs->healing;
    return healing->urgent != NULL || healing->rewrite != NULL || healing_is_scrubbing(healing) ||
           now_ms >= healing->scrub.sweep_ms || !list_empty(&logs->queues->damaged);
}

/* Start and continue the checks and the rewrite. Returns when to be called next, on the monotonic
 * clock. Once the logs are stopping, it only ends them. */
int64_t logs_healing_turn(struct logs *logs, int64_t now_ms);

/* Free what is left. No job may be running. */
void logs_healing_abandon(struct logs *logs);

/* rewrite.c: the part of logs_healing_turn() and logs_healing_abandon() for log/log_heal.h. */
int64_t rewrite_turn(struct logs *logs, int64_t now_ms);
void rewrite_abandon(struct logs *logs);
