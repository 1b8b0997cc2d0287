/* disk_health.h - classifies one directory by the durations of its syncs.
 *
 *   slow   A sync of at least `slow_ms` adds its duration to a score, and a faster one takes off
 *          half of `slow_ms`. The directory is slow from a score of `slow_window_ms` until it is 0.
 *   hung   One sync has been running for `hung_ms`.
 *   full   The caller says so.
 *
 * `symptom` is what holds now. `condition` follows it at once to a worse state, and returns to
 * healthy only after `hold_ms` without a symptom. That time doubles with each relapse.
 *
 * A pause of the process is no symptom: a gap between polls counts for at most a second of a
 * running sync, and one finished sync for at most a quarter of the score.
 *
 * Pure; allocates nothing. Times are monotonic milliseconds. */
#pragma once

#include "base/base.h"

/* In order of severity. The values are sent to other brokers and exported as a metric. */
enum disk_condition : uint8_t { DISK_HEALTHY, DISK_SLOW, DISK_FULL, DISK_HUNG };

#define DISK_NO_SYNC INT64_MAX

struct disk_health_options {
    int64_t slow_ms;        /* dohle.disk.slow.ms; 0: never slow. */
    int64_t slow_window_ms; /* dohle.disk.slow.window.ms */
    int64_t hung_ms;        /* dohle.disk.hung.ms; 0: never hung. */
    int64_t recovery_ms;    /* dohle.disk.recovery.ms: the first `hold_ms`. */
};

struct disk_facts {
    int64_t now_ms;
    int64_t sync_started_ms; /* Of the oldest sync that is running, or DISK_NO_SYNC. */
    bool full;
};

/* Callers may read all fields. */
struct disk_health {
    struct disk_health_options options;
    enum disk_condition condition, symptom;
    int64_t changed_ms; /* When `condition` last changed. */
    int64_t hold_ms;
    int64_t clear_ms;   /* Since when there has been no symptom. */
    uint32_t incidents; /* Changes from healthy to another condition. */
    bool slow;
    int64_t score_ms;
    int64_t average_ms;      /* Moving average of the syncs' durations. */
    int64_t synced_ms;       /* When the last one ended; INT64_MIN: never. */
    int64_t sync_started_ms; /* As of the last poll, */
    int64_t running_ms;      /* and for how long that sync has been seen running. */
    int64_t polled_ms;
    bool wants_probe; /* Start a sync now: there are too few to judge by. */
};

void disk_health_init(struct disk_health *health, const struct disk_health_options *options);

/* A sync has ended, after `duration_ms`. Poll afterwards. */
void disk_health_synced(struct disk_health *health, int64_t now_ms, int64_t duration_ms);

/* Updates the fields. Call it when a fact changes and at the returned time, which is INT64_MAX for
 * an idle, healthy directory. O(1). */
int64_t disk_health_poll(struct disk_health *health, const struct disk_facts *facts);

/* How long a sync takes at present: the average, or the age of the running one if that is more. */
int64_t disk_health_latency_ms(const struct disk_health *health);

/* Whether the running sync takes much longer than earlier ones, so that it may be hung. */
bool disk_health_is_overdue(const struct disk_health *health);

/* "healthy", "slow", "full" or "hung"; a literal. */
const char *disk_condition_name(enum disk_condition condition);
