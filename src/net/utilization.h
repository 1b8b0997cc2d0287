/* utilization.h - how busy an event loop is, and the warning when it is saturated.
 *
 * An iteration is busy from the end of its wait to its own end. Both are read in whole
 * milliseconds; the rounding errors cancel out over many iterations. Time in which the thread is
 * preempted counts as busy. Thread: the shard's. */
#pragma once

#include "base/base.h"

#define UTILIZATION_WINDOW_MS         10000
#define UTILIZATION_SATURATED_PERCENT 90
#define UTILIZATION_SATURATED_WINDOWS 6      /* In a row, before a warning. */
#define UTILIZATION_WARNING_EVERY_MS  600000 /* At most. */

struct say;
struct shard;

struct utilization {
    int64_t busy_ms; /* Since startup. The event loop adds to it. */
    int64_t window_start_ms;
    int64_t window_start_busy_ms;
    int64_t last_window_ms, last_busy_ms; /* The last complete window; 0: there is none yet. */
    int64_t next_warning_ms;
    uint32_t saturated_windows;
};

static inline bool utilization_window_ended(const struct utilization *loop, int64_t now_ms)
{
    return now_ms - loop->window_start_ms >= UTILIZATION_WINDOW_MS;
}

/* Start the next window, and warn if the loop of shard `index` has been saturated. */
void utilization_next_window(struct utilization *loop,
                             int64_t now_ms,
                             const struct say *log,
                             uint32_t index);

/* From 0 to 1, over the last complete window and the current one. */
double utilization_idle_ratio(const struct utilization *loop, int64_t now_ms);

/* Borrowed for the life of the shard. */
const struct utilization *shard_utilization(const struct shard *shard);
