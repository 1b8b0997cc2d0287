/* index_cache.h - limits the memory of sealed segments' offset and time indexes.
 *
 * Above LOG_INDEX_MEMORY_MAX, those that were loaded first are unloaded. Thread: the shard's. */
#pragma once

#include "log/segment/segment.h"
#include "log/shard/shard.h"

struct index_cache {
    struct list segments; /* struct segment, oldest first. */
    uint64_t bytes;
};

/* The segment's indexes are loaded and stored. May unload those of other segments. */
void index_cache_add(struct logs *logs, struct segment *segment);

/* Stop tracking the segment, if it is tracked. Its indexes stay loaded. */
void index_cache_remove(struct logs *logs, struct segment *segment);

/* Unload its offset and time index. */
void index_cache_evict(struct logs *logs, struct segment *segment);
