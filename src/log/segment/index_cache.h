/* index_cache.h - limits the memory of sealed segments' offset and time indexes.
 *
 * When the node is above LOG_INDEX_MEMORY_MAX, the shards with more than an equal share unload
 * those that they loaded first. Thread: the shard's. */
#pragma once

#include "log/segment/segment.h"
#include "log/shard/shard.h"

struct index_cache {
    struct list segments; /* struct segment, oldest first. */
    struct budget_account bytes;
};

void index_cache_init(struct logs *logs);

/* Whether this shard has to unload indexes with index_cache_trim(). */
static inline bool index_cache_is_over(const struct index_cache *cache)
{
    return cache->bytes.used > 0 && budget_total(&cache->bytes) > cache->bytes.limit &&
           cache->bytes.used > budget_fair_share(&cache->bytes);
}

void index_cache_trim(struct logs *logs);

/* The segment's indexes are loaded and stored. Summarizes them, and may unload those of other
 * segments. */
void index_cache_add(struct logs *logs, struct segment *segment);

/* Stop tracking the segment, if it is tracked. Its indexes stay loaded. */
void index_cache_remove(struct logs *logs, struct segment *segment);

/* Unload its offset and time index. */
void index_cache_evict(struct logs *logs, struct segment *segment);
