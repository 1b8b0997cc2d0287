/* fetch.h - shared by fetch.c (reading, waiting, answering), fetch_request.c (sessions, items) and
 * fetch_spread.c (partitions of other shards). */
#pragma once

#include "broker/broker.h"
#include "broker/fetch/fetch_session.h"
#include "broker/fetch/fetches.h"
#include "broker/fetch_records.h"
#include "broker/replica/replica.h"
#include "broker/tier/tier_read.h"

struct fetch_old;
struct subrequest;
struct fetch_spread;
struct fetch_response;
struct fetch_response_partition_data;

struct fetch_item {
    struct replica_wait wait;
    struct fetch *fetch;
    struct fetch_partition *cached; /* In the session; NULL without one. */
    struct fetch_wanted wanted;
    int64_t sync_offset; /* The replica's acked_end when the request arrived; -1 before. */
    struct log_range range;
    struct tier_range remote; /* The batches of `range`, if they come from remote storage. */
    /* Of a read_committed fetch: the aborted transactions in `range`. In the request's arena. */
    struct log_aborted *aborted;
    uint32_t aborted_count, aborted_capacity;
    int64_t high_watermark, last_stable, log_start; /* -1 with an error. */
    int64_t diverging_end;
    int32_t diverging_epoch;
    int32_t read_replica; /* The follower that the consumer should use instead; -1: none. */
    int16_t error;
    bool diverging;
    bool opening; /* The log, or its remote data, is not in memory yet. */
    /* Of a fetch that is spread over shards: what the owner has answered, and its bearer. */
    const struct fetch_response_partition_data *told;
    struct subrequest *subrequest;
};

enum fetch_phase {
    FETCH_READING, /* A pass over the items finds their file ranges. */
    FETCH_WAITING, /* Holds no ranges; an event or the timeout starts another pass. */
    FETCH_RESPONDING,
};

/* Progress and findings of a reading pass. */
struct fetch_pass {
    uint32_t next; /* Item. */
    uint64_t found_bytes;
    uint64_t remote_bytes; /* Of those, from remote storage. */
    bool urgent;           /* The fetcher must act, for example on an error. */
    bool opening;          /* A log or an index is being loaded. */
    bool downloading;      /* Remote data is. */
    bool unsynced;         /* Acknowledged records that belong in the response wait for a sync. */
    bool stale;            /* A partition changed during the pass. */
};

/* Progress of building the response. */
struct fetch_output {
    uint32_t next; /* Item. */
    struct fetch_response *response;
    struct fetch_response_partition_data *free_part;
    const struct fetch_item *last; /* The last item in the response. */
};

struct fetch {
    struct request *request;
    struct node *node;
    struct fetch_session *session; /* NULL: none. */
    struct fetch_item *items;
    uint32_t item_count, item_capacity;
    uint32_t max_bytes, min_bytes;
    int32_t replica_id;
    int64_t replica_epoch;
    bool by_topic_id;
    bool read_committed;
    bool full;                   /* Every item is in the answer. */
    struct fetch_spread *spread; /* NULL: all items are this shard's. */
    struct fetch_old *old;       /* Below version 4: who turned the items' bytes. */
    enum fetch_phase phase;
    bool waited; /* It has been in FETCH_WAITING. */
    struct fetch_pass pass;
    struct fetch_output output;
    int64_t until_ms;        /* End of the wait for min_bytes. */
    int64_t disk_until_ms;   /* End of the wait for this node's disk. */
    int64_t remote_until_ms; /* End of the wait for remote storage; 0 until it begins. */
    bool hurried;
    struct list due;
    struct shard_timer timeout;
};

/* From the request's own fields; no items yet. */
void fetch_init(struct fetch *fetch, struct request *request);
void fetch_item_init(struct fetch *fetch,
                     struct fetch_item *item,
                     const struct fetch_wanted *wanted);

/* Drop the records that the item has found. */
void fetch_item_release(struct fetch_item *item);

/* Replace what the item has found by an error. */
void fetch_item_fail(struct fetch_item *item, int16_t error);

/* The client is gone: end. */
void fetch_gone(struct request *request);

/* Read and answer, or wait. Ends the request. */
void fetch_start(struct fetch *fetch, int32_t max_wait_ms);

/* Start another reading pass of a waiting fetch. May end the request. */
void fetch_resume(struct fetch *fetch);

/* Respond with what the items have found. Ends the request; before it returns if the fetch is
 * spread. */
void fetch_answer(struct fetch *fetch);

/* A partition of the fetch has changed: read again at the end of this iteration. */
void fetch_changed(struct fetch *fetch);

/* fetch_request.c. Make the session's active partitions the items, unless they are already. The
 * items must hold no ranges. False: no memory. */
MUST_USE bool fetch_load_items(struct fetch *fetch);

/* fetch_replica.c. Whether the replica may serve this fetch now, as the leader or a follower. */
bool fetch_may_read(const struct fetch *fetch, const struct replica *replica);

/* The follower that a consumer should read this item from, or -1. */
int32_t fetch_read_replica(const struct fetch *fetch, const struct fetch_item *item);

/* Record a follower's position and apply the leader throttle to `read`. Returns an error code. */
int16_t fetch_follower_read(struct fetch *fetch, struct fetch_item *item, struct log_read *read);

/* Whether a follower must hear of a change although there are no records for it. */
bool fetch_follower_behind(const struct fetch_partition *cached, const struct replica *replica);

/* Count the item's records against the leader throttle. */
void fetch_follower_sent(struct fetch *fetch, struct fetch_item *item);

/* Name the partition's leader in a response with an error (KIP-951). `topic` may be NULL. */
void fetch_hint_leader(struct fetch *fetch,
                       const struct image_topic *topic,
                       struct fetch_response_partition_data *out);

/* fetch_idle.c. The item is final, and has a replica but neither records nor an error. */
void fetch_idle_if_complete(struct fetch *fetch, struct fetch_item *item);

/* fetch_spread.c. Has it items of other shards? */
bool fetch_is_spread(const struct fetch *fetch);

/* Have all shards read their items, and answer or wait as fetch_start. Ends the request. */
void fetch_spread_start(struct fetch *fetch, int32_t max_wait_ms);
