/* histogram.h - durations counted in fixed buckets. A zeroed histogram is empty. */
#pragma once

#include "base/base.h"

#define HISTOGRAM_BUCKETS 15u

struct histogram {
    uint64_t sum_us;
    uint64_t counts[HISTOGRAM_BUCKETS]; /* Not cumulative. */
};

/* The inclusive upper bound of a bucket; INT64_MAX for the last. */
static inline int64_t histogram_bound_us(uint32_t bucket)
{
    static const int64_t bounds[HISTOGRAM_BUCKETS] = {
        1000,   2000,    5000,    10000,   25000,    50000,    100000,   250000,
        500000, 1000000, 2500000, 5000000, 10000000, 30000000, INT64_MAX};
    return bounds[bucket];
}

static inline void histogram_observe(struct histogram *histogram, int64_t duration_us)
{
    uint32_t bucket = 0;
    while (duration_us > histogram_bound_us(bucket))
        bucket++;
    histogram->counts[bucket]++;
    histogram->sum_us += (uint64_t)MAX(duration_us, 0);
}

static inline void histogram_merge(struct histogram *into, const struct histogram *from)
{
    into->sum_us += from->sum_us;
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++)
        into->counts[i] += from->counts[i];
}
