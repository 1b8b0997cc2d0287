/* parsed.c - see parsed.h. */
#include "broker/validation/parsed.h"

struct idle_checker {
    struct list link;
    struct uuid topic_id;
    struct schemas_checker *checker;
    size_t size_bytes;
};

struct parsed_cache *parsed_cache_new(struct mem *mem, uint64_t limit_bytes)
{
    struct parsed_cache *cache = mem_get(mem, sizeof(*cache));
    if (cache == NULL) return NULL;
    memory_share(&cache->memory, mem, limit_bytes);
    cache->part_bytes = (size_t)(limit_bytes / 4);
    pthread_mutex_init(&cache->lock, NULL);
    map_init(&cache->by_key, &cache->memory.mem, 0); /* A key contains a digest. */
    list_init(&cache->idle);
    list_init(&cache->checkers);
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

/* The caller holds the lock. */
static struct schemas_checker *remove_checker(struct parsed_cache *cache, struct list *link)
{
    struct idle_checker *idle = container_of(link, struct idle_checker, link);
    struct schemas_checker *checker = idle->checker;
    cache->checker_bytes -= idle->size_bytes;
    list_remove(link);
    mem_put(&cache->memory.mem, idle, sizeof(*idle));
    return checker;
}

struct schemas_checker *parsed_take_checker(struct parsed_cache *cache,
                                            struct uuid topic_id,
                                            struct schemas_budget *budget)
{
    const struct schemas_checker_limits limits = {SCHEMAS_STEPS_MAX, cache->part_bytes};
    struct schemas_checker *checker = NULL;
    pthread_mutex_lock(&cache->lock);
    for (struct list *link = cache->checkers.previous; link != &cache->checkers;
         link = link->previous) {
        if (!uuid_equal(container_of(link, struct idle_checker, link)->topic_id, topic_id))
            continue;
        checker = remove_checker(cache, link);
        break;
    }
    pthread_mutex_unlock(&cache->lock);
    if (checker == NULL) checker = schemas_checker_new(&cache->memory.mem, limits);
    if (checker != NULL) schemas_checker_set_budget(checker, budget);
    return checker;
}

/* As with schemas, the newest stays whatever its size. */
void parsed_release_checker(struct parsed_cache *cache,
                            struct uuid topic_id,
                            struct schemas_checker *checker)
{
    size_t size_bytes = checker == NULL ? 0 : schemas_checker_trim(checker);
    struct idle_checker *idle = size_bytes == 0 ? NULL : mem_get(&cache->memory.mem, sizeof(*idle));
    if (idle == NULL) {
        schemas_checker_free(checker);
        return;
    }
    schemas_checker_set_budget(checker, NULL);
    *idle =
        (struct idle_checker){.topic_id = topic_id, .checker = checker, .size_bytes = size_bytes};
    pthread_mutex_lock(&cache->lock);
    while (cache->checker_bytes > cache->part_bytes)
        schemas_checker_free(remove_checker(cache, cache->checkers.next));
    cache->checker_bytes += size_bytes;
    list_append(&cache->checkers, &idle->link);
    pthread_mutex_unlock(&cache->lock);
}

void parsed_drop_idle(struct parsed_cache *cache)
{
    pthread_mutex_lock(&cache->lock);
    while (!list_empty(&cache->checkers))
        schemas_checker_free(remove_checker(cache, cache->checkers.next));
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
