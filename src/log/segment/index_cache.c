/* index_cache.c - see index_cache.h. */
#include "log/segment/index_cache.h"

static uint64_t index_bytes(const struct segment *segment)
{
    return (uint64_t)segment->offsets.capacity * segment->offsets.width +
           (uint64_t)segment->times.capacity * segment->times.width +
           (segment->offsets.pages > 0 ? 2 * sizeof(struct segment_page) : 0);
}

void index_cache_init(struct logs *logs)
{
    logs->indexes->bytes = logs_account(logs, &logs->limits->index_bytes, LOG_INDEX_MEMORY_MAX);
}

void index_cache_remove(struct logs *logs, struct segment *segment)
{
    if (list_empty(&segment->indexed)) return;
    list_remove(&segment->indexed);
    budget_release(&logs->indexes->bytes, index_bytes(segment));
}

void index_cache_evict(struct logs *logs, struct segment *segment)
{
    index_cache_remove(logs, segment);
    segment_unload_indexes(logs->mem, segment);
}

void index_cache_trim(struct logs *logs)
{
    struct index_cache *cache = logs->indexes;
    list_foreach (node, &cache->segments) {
        struct segment *oldest = container_of(node, struct segment, indexed);
        /* The newest stays, because a read waits for it. */
        if (!index_cache_is_over(cache) || node->next == &cache->segments) return;
        if (!oldest->sealing) index_cache_evict(logs, oldest);
    }
}

void index_cache_add(struct logs *logs, struct segment *segment)
{
    struct index_cache *cache = logs->indexes;
    segment_summarize_indexes(logs->mem, segment);
    list_append(&cache->segments, &segment->indexed);
    budget_add(&cache->bytes, index_bytes(segment));
    index_cache_trim(logs);
    if (budget_total(&cache->bytes) > cache->bytes.limit) budget_wake_others(&cache->bytes);
}
