/* time_cache.h - what list_times.c has found for offsets, so that the lag of a stuck group costs no
 * read at each scrape.
 *
 * Memory: the node's; none before the first entry. Thread: the shard's. */
#pragma once

#include "broker/replica/replica.h"

struct time_found {
    int64_t offset;       /* Of the record; or, without one, how far the search has come. */
    int64_t timestamp_ms; /* Or a value of core/record_times.h. */
    bool is_unstable;     /* The record's transaction may still be aborted. */
};

/* False: nothing is known of this offset, or it is no longer true. The replica leads. */
MUST_USE bool time_cache_get(const struct replica *replica, int64_t offset, struct time_found *out);

/* Does nothing if there is no memory. */
void time_cache_put(const struct replica *replica, int64_t offset, struct time_found found);

/* Accepts NULL. */
struct time_cache;
void time_cache_free(struct mem *mem, struct time_cache *cache);
