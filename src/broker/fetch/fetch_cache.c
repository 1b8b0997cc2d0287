/* fetch_cache.c - see fetch_cache.h. */
#include "broker/fetch/fetch_cache.h"

#include "broker/fetch/fetches.h"

#define SEGMENT_IDS 268435455 /* The ids of a segment's sessions are one range of this size. */
#define EVICT_MS    120000

/* A session grows only while all together take less than the node's memory divided by this. */
#define CONSUMER_MEMORY_DIVISOR 8u
#define FOLLOWER_MEMORY_DIVISOR 4u

static struct fetch_cache *lock(const struct node *node)
{
    struct fetch_cache *cache = &node->process->peers[0]->fetches->cache;
    pthread_mutex_lock(&cache->lock);
    return cache;
}

static void unlock(struct fetch_cache *cache)
{
    pthread_mutex_unlock(&cache->lock);
}

void fetch_cache_init(struct fetch_cache *cache, struct node *node)
{
    int64_t slots = broker_setting_number(node, "max.incremental.fetch.session.cache.slots");
    int64_t partitions = broker_setting_number(node, "max.partitions.per.fetch.session");
    *cache = (struct fetch_cache){.lock = PTHREAD_MUTEX_INITIALIZER,
                                  .seed = io_random(node->io, IO_RANDOM_HASH),
                                  .segment_slots = (uint32_t)slots / FETCH_CACHE_SEGMENTS,
                                  .partitions_max = (uint32_t)partitions,
                                  .node_bytes = (uint64_t)broker_memory_bytes(node, true)};
    map_init(&cache->by_id, node->mem, cache->seed);
    for (uint32_t i = 0; i < FETCH_CACHE_SEGMENTS; i++)
        list_init(&cache->segments[i]);
}

void fetch_cache_free(struct fetch_cache *cache)
{
    assert(cache->by_id.count == 0 && cache->size_bytes == 0);
    map_free(&cache->by_id);
}

static struct fetch_session *find(const struct fetch_cache *cache, int32_t id)
{
    struct map_node *node = map_find(&cache->by_id, view_of(&id, sizeof(id)));
    return node == NULL ? NULL : container_of(node, struct fetch_session, node);
}

static uint64_t principal_hash(const struct fetch_cache *cache, struct view principal)
{
    return principal.size == 0 ? 0 : map_hash(cache->seed, principal);
}

static struct fetch_session *find_claimed(const struct fetch_cache *cache,
                                          const struct fetch_session_claim *claim)
{
    struct fetch_session *session = find(cache, claim->id);
    if (session == NULL) return NULL;
    return session->principal == principal_hash(cache, claim->principal) ? session : NULL;
}

static void drop(struct node *node, struct fetch_cache *cache, struct fetch_session *session)
{
    assert(!session->busy);
    map_remove(&cache->by_id, &session->node);
    list_remove(&session->link);
    cache->counts[session->segment]--;
    cache->size_bytes -= session->counted_bytes;
    fetch_session_drop(node, session);
}

/* ---- eviction -------------------------------------------------------------------------------- */

/* Sessions are evicted in the order of (privileged, partitions, id). */
static bool is_smaller(const struct fetch_session *a, const struct fetch_session *b)
{
    if (a->privileged != b->privileged) return b->privileged;
    if (a->index.count != b->index.count) return a->index.count < b->index.count;
    return a->id < b->id;
}

/* The session that must make room for a new one with `partition_count` partitions, or NULL. */
static struct fetch_session *victim_of(const struct fetch_cache *cache,
                                       const struct fetch_session *new_session,
                                       uint32_t partition_count)
{
    int64_t now_ms = new_session->created_ms;
    struct fetch_session *best = NULL;
    list_foreach (link, &cache->segments[new_session->segment]) {
        struct fetch_session *session = container_of(link, struct fetch_session, link);
        if (session->busy) continue;
        if (now_ms - session->used_ms > EVICT_MS) return session;
        bool old = now_ms - session->created_ms > EVICT_MS;
        if (!old && !(new_session->privileged && !session->privileged)) continue;
        if (best == NULL || is_smaller(session, best)) best = session;
    }
    if (best == NULL) return NULL;
    bool loses = new_session->privileged != best->privileged ? new_session->privileged
                                                             : partition_count >= best->index.count;
    return loses ? best : NULL;
}

/* False: the new session's segment is full. */
static bool make_room(struct node *node,
                      struct fetch_cache *cache,
                      const struct fetch_session *new_session,
                      uint32_t partition_count)
{
    /* A follower abandons its session at every restart, and such sessions are large. */
    list_foreach (link, &cache->segments[new_session->segment]) {
        struct fetch_session *session = container_of(link, struct fetch_session, link);
        if (new_session->created_ms - session->used_ms <= EVICT_MS) break;
        if (session->privileged && !session->busy) drop(node, cache, session);
    }
    if (cache->counts[new_session->segment] < cache->segment_slots) return true;
    struct fetch_session *victim = victim_of(cache, new_session, partition_count);
    if (victim != NULL) drop(node, cache, victim);
    return victim != NULL;
}

/* Followers are exempt: without a session, replication would be slowest on the largest brokers. */
static bool may_have(const struct node *node, bool privileged, uint32_t partition_count)
{
    return privileged || partition_count <= node->process->peers[0]->fetches->cache.partitions_max;
}

/* Whether the session may take `more_bytes`. Drops abandoned sessions if they are in the way. */
static bool may_grow(struct node *node,
                     struct fetch_cache *cache,
                     const struct fetch_session *growing,
                     uint64_t more_bytes)
{
    uint64_t limit_bytes = cache->node_bytes / (growing->privileged ? FOLLOWER_MEMORY_DIVISOR
                                                                    : CONSUMER_MEMORY_DIVISOR);
    if (cache->size_bytes + more_bytes <= limit_bytes) return true;
    for (uint32_t i = 0; i < FETCH_CACHE_SEGMENTS; i++) {
        list_foreach (link, &cache->segments[i]) {
            struct fetch_session *session = container_of(link, struct fetch_session, link);
            if (growing->used_ms - session->used_ms <= EVICT_MS) break;
            if (!session->busy) drop(node, cache, session);
        }
    }
    return cache->size_bytes + more_bytes <= limit_bytes;
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Give the session an id in its segment. False: no memory. */
static bool insert(struct node *node, struct fetch_cache *cache, struct fetch_session *session)
{
    uint64_t low = MAX((uint64_t)session->segment * SEGMENT_IDS, 1);
    uint64_t random = io_random(node->io, IO_RANDOM_SESSION) % (SEGMENT_IDS - 1);
    do
        session->id = (int32_t)(low + random++ % (SEGMENT_IDS - 1));
    while (find(cache, session->id) != NULL);
    session->node.key = view_of(&session->id, sizeof(session->id));
    if (!map_insert(&cache->by_id, &session->node)) return false;
    list_append(&cache->segments[session->segment], &session->link);
    cache->counts[session->segment]++;
    return true;
}

struct fetch_session *fetch_cache_open(struct node *node,
                                       const struct fetch_session_claim *claim,
                                       uint32_t partition_count)
{
    if (process_closing(node->process) || !may_have(node, claim->privileged, partition_count))
        return NULL;
    struct fetch_session *session =
        fetch_session_new(node, node->process->peers[0]->fetches->cache.seed);
    if (session == NULL) return NULL;
    session->by_topic_id = claim->by_topic_id;
    session->privileged = claim->privileged;
    session->epoch = 1;
    session->busy = true;
    session->created_ms = session->used_ms = io_now_ms(node->io);
    struct fetch_cache *cache = lock(node);
    session->principal = principal_hash(cache, claim->principal);
    session->segment = cache->next_segment;
    cache->next_segment = (cache->next_segment + 1) % FETCH_CACHE_SEGMENTS;
    uint64_t least_bytes = (uint64_t)partition_count * sizeof(struct fetch_partition);
    bool added = may_grow(node, cache, session, least_bytes) &&
                 make_room(node, cache, session, partition_count) && insert(node, cache, session);
    unlock(cache);
    if (added) return session;
    fetch_session_drop(node, session);
    return NULL;
}

static int16_t check_claim(const struct fetch_session *session,
                           const struct fetch_session_claim *claim)
{
    if (session == NULL) return KAFKA_FETCH_SESSION_ID_NOT_FOUND;
    if (session->epoch != claim->epoch || session->busy) return KAFKA_INVALID_FETCH_SESSION_EPOCH;
    if (session->by_topic_id != claim->by_topic_id) return KAFKA_FETCH_SESSION_TOPIC_ID_ERROR;
    return KAFKA_NONE;
}

int16_t fetch_cache_resume(struct node *node,
                           const struct fetch_session_claim *claim,
                           struct fetch_session **out)
{
    struct fetch_cache *cache = lock(node);
    struct fetch_session *session = find_claimed(cache, claim);
    int16_t error = check_claim(session, claim);
    if (error == KAFKA_NONE) {
        session->busy = true;
        session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
        session->used_ms = io_now_ms(node->io);
        list_remove(&session->link);
        list_append(&cache->segments[session->segment], &session->link);
        *out = session;
    }
    unlock(cache);
    return error;
}

bool fetch_cache_keep(struct node *node, struct fetch_session *session)
{
    uint64_t bytes = fetch_session_bytes(node, session);
    if (!may_have(node, session->privileged, session->index.count)) return false;
    if (bytes == session->counted_bytes) return true;
    struct fetch_cache *cache = lock(node);
    bool kept = bytes < session->counted_bytes ||
                may_grow(node, cache, session, bytes - session->counted_bytes);
    if (kept) {
        cache->size_bytes = cache->size_bytes - session->counted_bytes + bytes;
        session->counted_bytes = bytes;
    }
    unlock(cache);
    return kept;
}

void fetch_cache_release(struct node *node, struct fetch_session *session)
{
    struct fetch_cache *cache = lock(node);
    assert(session->busy);
    session->busy = false;
    if (session->closed) drop(node, cache, session);
    unlock(cache);
}

static void close_session(struct node *node,
                          struct fetch_cache *cache,
                          struct fetch_session *session)
{
    session->closed = true;
    if (!session->busy) drop(node, cache, session);
}

void fetch_cache_close(struct node *node, const struct fetch_session_claim *claim)
{
    struct fetch_cache *cache = lock(node);
    struct fetch_session *session = find_claimed(cache, claim);
    if (session != NULL) close_session(node, cache, session);
    unlock(cache);
}

void fetch_cache_close_all(struct node *node)
{
    struct fetch_cache *cache = lock(node);
    for (uint32_t i = 0; i < FETCH_CACHE_SEGMENTS; i++)
        list_foreach (link, &cache->segments[i])
            close_session(node, cache, container_of(link, struct fetch_session, link));
    unlock(cache);
}
