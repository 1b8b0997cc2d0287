/* time_cache.c - see time_cache.h. */
#include "broker/fetch/time_cache.h"

#include "broker/fetch/fetches.h"
#include "core/record_times.h"
#include "log/compaction/deletions.h"
#include "log/log_heal.h"

#define ENTRIES_MAX 32768U
#define UNUSED_MS   (6 * 60 * 1000) /* Longer than any interval at which Prometheus is useful. */
#define EXPIRED_MAX 4               /* In one lookup. */

struct time_key {
    struct uuid topic_id;
    int64_t partition, offset;
};
static_assert(sizeof(struct time_key) == 32, "all of it is hashed and compared");

struct time_entry {
    struct map_node node;
    struct list link;
    struct time_key key;
    struct time_found found;
    int64_t used_ms;
    /* The log when the entry was last used. */
    int32_t leader_epoch;
    int64_t cleaned_end;
    uint64_t size_bytes;
};

struct time_cache {
    struct map entries;
    struct list used; /* The least recently used first. */
};

static void drop(struct mem *mem, struct time_cache *cache, struct time_entry *entry)
{
    map_remove(&cache->entries, &entry->node);
    list_remove(&entry->link);
    mem_put(mem, entry, sizeof(*entry));
}

static struct time_entry *oldest(const struct time_cache *cache)
{
    return container_of(cache->used.next, struct time_entry, link);
}

static struct time_entry *find(const struct time_cache *cache,
                               const struct replica *replica,
                               int64_t offset)
{
    struct time_key key = {replica->topic_id, replica->partition, offset};
    struct map_node *node = map_find(&cache->entries, view_of(&key, sizeof(key)));
    return node == NULL ? NULL : container_of(node, struct time_entry, node);
}

static void use(struct time_cache *cache, struct time_entry *entry, const struct replica *replica)
{
    entry->used_ms = io_now_ms(replica->node->io);
    entry->leader_epoch = partition_leader_epoch(replica->state);
    entry->cleaned_end = log_cleaned_end(replica->log);
    entry->size_bytes = log_size_bytes(replica->log);
    list_remove(&entry->link);
    list_append(&cache->used, &entry->link);
}

/* A compaction that only removes tombstones leaves the cleaner's checkpoint where it is. */
static bool is_true(const struct time_entry *entry, const struct replica *replica)
{
    const struct log *log = replica->log;
    if (entry->leader_epoch != partition_leader_epoch(replica->state)) return false;
    if (entry->found.timestamp_ms == RECORD_TIME_NONE) return true;
    if (entry->found.offset < log_start(log)) return false;
    if (entry->found.is_unstable && entry->found.offset < log_last_stable(log)) return false;
    return !log_config_of(log)->cleanup_compact ||
           (entry->cleaned_end == log_cleaned_end(log) && entry->size_bytes <= log_size_bytes(log));
}

bool time_cache_get(const struct replica *replica, int64_t offset, struct time_found *out)
{
    struct node *node = replica->node;
    struct time_cache *cache = node->fetches->times;
    if (cache == NULL) return false;
    for (int i = 0; i < EXPIRED_MAX && cache->entries.count > 0; i++)
        if (io_now_ms(node->io) - oldest(cache)->used_ms > UNUSED_MS)
            drop(node->mem, cache, oldest(cache));
    struct time_entry *entry = find(cache, replica, offset);
    if (entry == NULL) return false;
    if (!is_true(entry, replica)) {
        drop(node->mem, cache, entry);
        return false;
    }
    use(cache, entry, replica);
    *out = entry->found;
    return true;
}

static struct time_entry *add(struct time_cache *cache,
                              const struct replica *replica,
                              int64_t offset)
{
    struct mem *mem = replica->node->mem;
    if (cache->entries.count == ENTRIES_MAX) drop(mem, cache, oldest(cache));
    struct time_entry *entry = mem_get(mem, sizeof(*entry));
    if (entry == NULL) return NULL;
    entry->key = (struct time_key){replica->topic_id, replica->partition, offset};
    entry->node.key = view_of(&entry->key, sizeof(entry->key));
    list_init(&entry->link);
    return map_insert(&cache->entries, &entry->node) ? entry : mem_put(mem, entry, sizeof(*entry));
}

void time_cache_put(const struct replica *replica, int64_t offset, struct time_found found)
{
    struct node *node = replica->node;
    struct time_cache *cache = node->fetches->times;
    if (cache == NULL) {
        cache = node->fetches->times = mem_get(node->mem, sizeof(*cache));
        if (cache == NULL) return;
        map_init(&cache->entries, node->mem, io_random(node->io, IO_RANDOM_HASH));
        list_init(&cache->used);
    }
    struct time_entry *entry = find(cache, replica, offset);
    if (entry == NULL) entry = add(cache, replica, offset);
    if (entry == NULL) return;
    entry->found = found;
    use(cache, entry, replica);
}

void time_cache_free(struct mem *mem, struct time_cache *cache)
{
    if (cache == NULL) return;
    while (cache->entries.count > 0)
        drop(mem, cache, oldest(cache));
    map_free(&cache->entries);
    mem_put(mem, cache, sizeof(*cache));
}
