/* fetch_cache.h - the fetch sessions of the whole node, at most
 * max.incremental.fetch.session.cache.slots. Which one may be evicted follows Kafka's rules.
 * A session outlives its connection, so the size of each and of all together is limited too.
 *
 * One request at a time has a session, from fetch_cache_open() or fetch_cache_resume() until
 * fetch_cache_release(). Thread: any shard's; `node` is the caller's. */
#pragma once

#include "broker/fetch/fetch_session.h"

/* As in Kafka, the cache has this many segments with equal shares of the slots. */
#define FETCH_CACHE_SEGMENTS 8u

struct fetch_cache {
    pthread_mutex_t lock;
    uint64_t seed;           /* Constant. */
    uint32_t segment_slots;  /* Constant. */
    uint32_t partitions_max; /* Constant. max.partitions.per.fetch.session */
    uint64_t node_bytes;     /* Constant. The memory of which the sessions may take a fraction. */
    uint64_t size_bytes;
    struct map by_id;
    struct list segments[FETCH_CACHE_SEGMENTS];
    uint32_t counts[FETCH_CACHE_SEGMENTS];
    uint32_t next_segment;
};

/* What a request says about its session. */
struct fetch_session_claim {
    int32_t id;
    int32_t epoch;
    struct view principal; /* Only the principal that opened a session can use or close it. */
    bool by_topic_id;
    bool privileged; /* A follower's. */
};

void fetch_cache_init(struct fetch_cache *cache, struct node *node);

/* All sessions must have been dropped. */
void fetch_cache_free(struct fetch_cache *cache);

/* A new session for a request with `partition_count` partitions. NULL: the cache is full of better
 * ones, the session would be too large, there is no memory, or the node is shutting down. */
MUST_USE struct fetch_session *fetch_cache_open(struct node *node,
                                                const struct fetch_session_claim *claim,
                                                uint32_t partition_count);

/* Take the session of an incremental request, and advance its epoch. Returns Kafka's error code. */
MUST_USE int16_t fetch_cache_resume(struct node *node,
                                    const struct fetch_session_claim *claim,
                                    struct fetch_session **out);

/* Before the response: count what the request has added to its session. False: the session is too
 * large to be kept, and the caller must close it. */
MUST_USE bool fetch_cache_keep(struct node *node, struct fetch_session *session);

/* The session's request has ended. Drops the session if it is closed. */
void fetch_cache_release(struct node *node, struct fetch_session *session);

/* Close the claimed session if it exists, or all sessions. One that a request has is dropped when
 * that request ends. */
void fetch_cache_close(struct node *node, const struct fetch_session_claim *claim);
void fetch_cache_close_all(struct node *node);
