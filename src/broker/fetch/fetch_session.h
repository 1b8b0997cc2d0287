/* fetch_session.h - an incremental fetch session (KIP-227): which partitions a client follows.
 *
 * The state of each partition is on the shard that owns the partition, in that shard's slice of the
 * session. A request may arrive on any shard. It gets the session from fetch_cache.h, finds the
 * partitions that it names in the session's index, and sends the changes to their shards.
 *
 * A partition is active or idle. A fetch reads the active ones in the order of their ranks, and one
 * that was served gets the highest rank. Memory: the node's. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "base/view.h"
#include "broker/fetch/fetch_waker.h"
#include "broker/replica/replica.h"

/* What a request says about one partition. */
struct fetch_wanted {
    struct uuid topic_id; /* Zero below version 13. */
    struct view name;     /* Empty from version 13 on. */
    int32_t partition;
    int32_t max_bytes;
    int64_t fetch_offset;
    int64_t log_start_offset; /* The fetcher's own, of followers. */
    int32_t leader_epoch;
    int32_t last_fetched_epoch;
    uint32_t unstored; /* Offsets below fetch_offset that a follower is still syncing. */
};

struct fetch_partition {
    struct fetch_session_slice *slice; /* Constant. */
    uint32_t size_bytes;               /* Of this block. */

    /* For the shard that has the session's request. */
    struct map_node node; /* In the session's index. */
    struct list unplaced; /* In the session's list, while its topic id is unknown. */

    /* For the slice's shard. */
    struct list link;           /* In the slice's `active` or `idle`. */
    struct fetch_wanted wanted; /* The name is behind the key. */
    bool idle;
    bool known; /* Its topic was there once: gone, it is an unknown topic and no unknown id. */
    int64_t sent_high_watermark; /* What the client was told last; -1: nothing. */
    int64_t sent_log_start;
    uint64_t rank;
    struct replica_wait wait; /* While it is idle, and until a fetch has read it afterwards. */
    uint8_t key[];
};

/* The partitions of a session that one shard owns. Thread: that shard's. */
struct fetch_session_slice {
    struct fetch_session *session;
    struct node *node;
    struct list link;   /* In the shard's fetches.slices, from its first partition on. */
    struct list active; /* Those that the next fetch reads. */
    struct list idle;   /* The others: the fetcher has all of them (fetch_idle.c). */
    uint32_t active_count;
    struct fetch_part *part; /* Of the fetch that has read here and not ended here, or NULL. */
    struct letter drop;
};

struct fetch_session {
    /* Constant. */
    int32_t id;
    bool by_topic_id;
    bool privileged;    /* A follower's. */
    uint64_t principal; /* A seeded hash of who opened it. */
    struct fetch_waker *waker;

    /* Any thread. */
    _Atomic bool closed;            /* It is dropped when its request ends. */
    _Atomic uint64_t active_shards; /* Each shard sets its bit while it has active partitions. */
    _Atomic uint32_t references;    /* After the drop: the slices that are still to be freed. */

    /* Guarded by the cache's lock. */
    struct map_node node;
    struct list link; /* In its segment of the cache, least recently used first. */
    uint32_t segment;
    int32_t epoch; /* Expected next. */
    bool busy;     /* A request has it. */
    int64_t created_ms, used_ms;
    uint64_t counted_bytes; /* Its part of the cache's size. Only the request that has it writes. */

    /* For the request that has it. */
    struct map index;     /* All partitions, by topic id or name, and number. */
    struct list unplaced; /* Those whose shard is a guess, because their topic id is unknown. */
    uint64_t used_shards; /* Those that have been given a partition. */
    uint64_t next_rank;
    uint64_t partition_bytes; /* Of those in the index. */

    struct fetch_session_slice slices[]; /* By shard. */
};

/* ---- for the shard of the request ------------------------------------------------------------ */

/* A session with no partitions, or NULL: no memory. */
MUST_USE struct fetch_session *fetch_session_new(struct node *node, uint64_t seed);

/* Have the shards free their slices; the last one frees the session. No request may have it. */
void fetch_session_drop(struct node *node, struct fetch_session *session);

/* The memory that the session keeps between requests. */
uint64_t fetch_session_bytes(const struct node *node, const struct fetch_session *session);

/* The partition with the topic and number of `wanted`, or NULL. */
struct fetch_partition *fetch_session_find(const struct fetch_session *session,
                                           const struct fetch_wanted *wanted);

/* Add a partition to the index, with the highest rank. The caller must have fetch_session_update()
 * called for it on shard `owner`. NULL: no memory. */
MUST_USE struct fetch_partition *fetch_session_add(struct fetch_session *session,
                                                   const struct fetch_wanted *wanted,
                                                   uint32_t owner);

/* Remove a partition from the index. The caller must have fetch_session_forget() called for it. */
void fetch_session_remove(struct fetch_session *session, struct fetch_partition *partition);

/* ---- for the shard of the partition ---------------------------------------------------------- */

/* Store the fetcher's position, and make the partition active. The name in `wanted` is not read. */
void fetch_session_update(struct fetch_partition *partition, const struct fetch_wanted *wanted);

/* Free the partition. */
void fetch_session_forget(struct fetch_partition *partition);

/* Move the partition to the end of the other list, unless it is there. Its `wait` is left alone. */
void fetch_session_set_idle(struct fetch_partition *partition, bool idle);
