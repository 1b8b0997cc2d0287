/* parsed.c - see parsed.h. */
#include "broker/validation/parsed.h"

#include "schemas/data.h"

struct parsed_cache *parsed_cache_new(struct mem *mem, uint64_t limit_bytes)
{
    struct parsed_cache *cache = mem_get(mem, sizeof(*cache));
    if (cache == NULL) return NULL;
    memory_share(&cache->memory, mem, limit_bytes);
    cache->part_bytes = (size_t)(limit_bytes / 4);
    pthread_mutex_init(&cache->lock, NULL);
    map_init(&cache->by_key, &cache->memory.mem, 0); /* A key contains a digest. */
    list_init(&cache->idle);
    return cache;
}

/* The callers of this and the next two hold the lock. */
static void evict_oldest(struct parsed_cache *cache)
{
    struct parsed_schema *parsed = container_of(list_pop(&cache->idle), struct parsed_schema, idle);
    cache->idle_bytes -= schemas_memory_bytes(parsed->schema);
    map_remove(&cache->by_key, &parsed->by_key);
    schemas_free(parsed->schema);
    mem_put(&cache->memory.mem, parsed, sizeof(*parsed));
}

static struct parsed_schema *use(struct parsed_cache *cache, const struct parsed_key *key)
{
    struct map_node *node = map_find(&cache->by_key, view_of(key, sizeof(*key)));
    if (node == NULL) return NULL;
    struct parsed_schema *parsed = container_of(node, struct parsed_schema, by_key);
    if (parsed->user_count++ == 0) cache->idle_bytes -= schemas_memory_bytes(parsed->schema);
    list_remove(&parsed->idle);
    return parsed;
}

static struct parsed_schema *insert(struct parsed_cache *cache,
                                    const struct parsed_key *key,
                                    struct schemas_schema *schema)
{
    struct parsed_schema *parsed = mem_get(&cache->memory.mem, sizeof(*parsed));
    if (parsed == NULL) return NULL;
    *parsed = (struct parsed_schema){.schema = schema, .key = *key, .user_count = 1};
    parsed->by_key.key = view_of(&parsed->key, sizeof(parsed->key));
    list_init(&parsed->idle);
    if (map_insert(&cache->by_key, &parsed->by_key)) return parsed;
    return mem_put(&cache->memory.mem, parsed, sizeof(*parsed));
}

struct parsed_schema *parsed_find(struct parsed_cache *cache, const struct parsed_key *key)
{
    pthread_mutex_lock(&cache->lock);
    struct parsed_schema *parsed = use(cache, key);
    pthread_mutex_unlock(&cache->lock);
    return parsed;
}

struct parsed_schema *parsed_add(struct parsed_cache *cache,
                                 const struct parsed_key *key,
                                 struct schemas_schema *schema)
{
    pthread_mutex_lock(&cache->lock);
    struct parsed_schema *parsed = use(cache, key); /* Another job may have been faster. */
    if (parsed == NULL) parsed = insert(cache, key, schema);
    pthread_mutex_unlock(&cache->lock);
    if (parsed == NULL || parsed->schema != schema) schemas_free(schema);
    return parsed;
}

/* The newest idle schema stays whatever its size, or each batch would parse it again. */
void parsed_release(struct parsed_cache *cache, struct parsed_schema *parsed)
{
    if (parsed == NULL) return;
    pthread_mutex_lock(&cache->lock);
    assert(parsed->user_count > 0);
    if (--parsed->user_count == 0) {
        cache->idle_bytes += schemas_memory_bytes(parsed->schema);
        while (cache->idle_bytes > cache->part_bytes && !list_empty(&cache->idle))
            evict_oldest(cache);
        list_append(&cache->idle, &parsed->idle);
    }
    pthread_mutex_unlock(&cache->lock);
}

void parsed_drop_idle(struct parsed_cache *cache)
{
    pthread_mutex_lock(&cache->lock);
    while (!list_empty(&cache->idle))
        evict_oldest(cache);
    pthread_mutex_unlock(&cache->lock);
}

void parsed_cache_free(struct parsed_cache *cache)
{
    if (cache == NULL) return;
    parsed_drop_idle(cache);
    assert(cache->by_key.count == 0);
    map_free(&cache->by_key);
    pthread_mutex_destroy(&cache->lock);
    mem_put(cache->memory.parent, cache, sizeof(*cache));
}
