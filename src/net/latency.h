/* latency.h - a shard's request durations, by API. Thread: the shard's. */
#pragma once

#include "base/histogram.h"
#include "base/mem.h"

#define LATENCY_APIS 128

struct shard;

struct latency {
    struct histogram *by_api[LATENCY_APIS]; /* NULL until the API's first request. */
};

/* Without memory the request is not counted. */
static inline void latency_observe(struct latency *latency,
                                   struct mem *mem,
                                   int16_t api_key,
                                   int64_t duration_ms)
{
    assert(api_key >= 0 && api_key < LATENCY_APIS);
    struct histogram **histogram = &latency->by_api[api_key];
    if (*histogram == NULL) *histogram = mem_get(mem, sizeof(**histogram));
    if (*histogram != NULL) histogram_observe(*histogram, duration_ms * 1000);
}

static inline void latency_free(struct latency *latency, struct mem *mem)
{
    for (int i = 0; i < LATENCY_APIS; i++)
        latency->by_api[i] = mem_put(mem, latency->by_api[i], sizeof(struct histogram));
}

/* Borrowed for the life of the shard. */
const struct latency *shard_latency(const struct shard *shard);
