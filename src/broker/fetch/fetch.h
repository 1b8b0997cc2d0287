/* fetch.h - the state of a Fetch request, shared by the files of this folder (README.md).
 *
 * A fetch runs on the shard of its connection, its home. It has one part for each shard whose
 * partitions it reads, and each part has one item for each partition. */
#pragma once

#include "broker/broker.h"
#include "broker/fetch/fetch_session.h"
#include "broker/fetch/fetches.h"
#include "broker/fetch_records.h"
#include "broker/replica/replica.h"
#include "broker/tier/tier_read.h"
#include "core/fetch_wait.h"

struct fetch_old;
struct fetch_response;
struct fetch_response_partition_data;

_Static_assert(NET_SHARDS_MAX <= 64, "a set of shards is one word");

static inline uint64_t fetch_shard_bit(uint32_t shard)
{
    return UINT64_C(1) << shard;
}

/* `shards` must not be empty. */
static inline uint32_t fetch_first_shard(uint64_t shards)
{
    return (uint32_t)__builtin_ctzll(shards);
}

/* Who reads. Each part has a copy, because it may outlive the request. */
struct fetch_reader {
    int32_t replica_id; /* -1: a consumer. */
    int64_t replica_epoch;
    int16_t version;
    bool by_topic_id;
    bool read_committed;
    bool heals; /* A broker that fetches a damaged range (core/replication/heal_plan.h). */
};

static inline bool fetch_is_from_broker(const struct fetch_reader *reader)
{
    return reader->replica_id >= 0 || reader->heals;
}

/* What the items before the next one have put in the response. */
struct fetch_budget {
    uint64_t bytes;
    uint64_t remote_bytes; /* Of those, from remote storage. */
};

/* How much of a partition may be read. */
struct fetch_limit {
    uint32_t max_bytes;
    bool min_one; /* The first batch may exceed max_bytes. */
};

/* Adjacent empty batches from the fetch offset on, as far as they have been read. */
struct fetch_empty_run {
    int64_t last_offset; /* The base offset of the last one. */
    int64_t end;         /* The offset after it; 0: there is none. */
    bool ends_with_filler;
};

struct fetch_item {
    /* Only for the part's shard. */
    struct replica_wait wait;
    struct fetch_part *part;
    struct fetch_partition *cached; /* In the session; NULL without one. */
    int64_t sync_offset; /* The replica's acked_end when the request arrived; -1 before. */
    uint64_t barrier;    /* Before OFFSET_OUT_OF_RANGE; 0: none has begun. */
    struct fetch_empty_run empty_run; /* A repeated read continues after it. */

    /* What the last read has found. The home shard only reads these, and sets range.suspect. */
    struct fetch_wanted wanted;
    struct fetch_limit limit;
    struct log_range range;
    struct buf *copy; /* Begins with the bytes of `range`, if the log has read them; or NULL. */
    struct tier_range remote; /* The batches of `range`, if they come from remote storage. */
    /* Of a read_committed fetch: the aborted transactions in `range`. In the part's arena. */
    struct log_aborted *aborted;
    uint32_t aborted_count, aborted_capacity;
    struct heal_peer peer; /* For a reader that heals. */
    int64_t offset_end;    /* Of what this reader may read; 0: not known. */
    bool may_heal;         /* See log_may_heal(). */
    bool opening;          /* The log, or its remote data, is not in memory yet. */
    bool unsynced;         /* Acknowledged records after `range` wait for a sync. */
    bool confirming; /* `barrier` is pending, and `error` applies only if the wait ends first. */
    bool moved;      /* The client does not know its high watermark or log start offset. */

    /* The partition's entry in the response. The home shard may change these between reads. */
    uint64_t rank;                                  /* Its place in the order of all items. */
    uint32_t size_bytes;                            /* Of `range`, as far as the limits allow. */
    int64_t offset_next;                            /* After those bytes. */
    int64_t high_watermark, last_stable, log_start; /* -1 with an error. */
    int64_t diverging_end;
    int32_t diverging_epoch;
    int32_t read_replica; /* The follower that the consumer should use instead; -1: none. */
    int16_t error;
    bool diverging;
    bool in_response;
    bool lent; /* The response sends `range` from the file. */
};

/* A request's change to a partition of its session. */
struct fetch_change {
    struct fetch_change *next;
    struct fetch_partition *partition;
    struct fetch_wanted wanted;
    bool forget;
};

/*   NEW -> WATCHING -> ENDED     It stays WATCHING from its first read until the fetch ends.
 *    +-------------------^                                                                     */
enum fetch_part_state {
    FETCH_PART_NEW,
    FETCH_PART_WATCHING,
    FETCH_PART_ENDED,
};

/* The items of one shard. That shard has the part while it reads, and after the fetch has ended.
 * The home shard has it otherwise, except for the replicas' callbacks, which change nothing. */
struct fetch_part {
    /* Constant. */
    struct node *node;
    struct fetch_reader reader;
    struct fetch_session_slice *slice; /* NULL without a session. */
    struct fetch_waker *waker;         /* Counted. NULL for the home shard's own part. */
    struct fetch *fetch;               /* With a waker, valid only during a read. */
    struct arena *arena;               /* The request's for the home shard's part. */

    enum fetch_part_state state;
    struct request *request; /* During a read: the client's request, or a subrequest. */
    struct fetch_change *changes, **changes_end; /* Not applied yet. */
    struct fetch_item *items;                    /* By rank. */
    uint32_t item_count, item_capacity;
    uint32_t read_count; /* Reads that have ended. */
    struct fetch_findings findings;
    /* Of its first item with records: the rank, and the bytes beyond the partition's limit. */
    uint64_t first_rank;
    uint32_t oversize_bytes;
    bool released;     /* It has found records, but holds none. */
    bool acls_changed; /* Since its last round began. Only for the part's shard. */

    /* Progress of a read. */
    uint32_t read_next;
    struct fetch_budget budget;
    uint32_t awaited_bytes[LOG_DIRS_MAX]; /* What its items wait for from each log directory. */

    /* Only for the home shard. */
    uint32_t merge_next; /* Its first item that is not in fetch.items yet. */
    uint32_t lent_count; /* Ranges that the response has not sent yet. */

    /* The end of a part on another shard. */
    bool responded; /* The client gets the response, so the session must remember it. */
    bool lends;     /* `sent_message` follows `end_message`. */
    struct letter end_message, sent_message;
    struct arena own_arena;
};

/*   READING -> MERGING -> RESPONDING
 *    ^  |
 *    |  v
 *   WAITING                           */
enum fetch_phase {
    FETCH_READING,    /* Some parts find their file ranges. */
    FETCH_WAITING,    /* A change or the timeout starts another round of reads. */
    FETCH_MERGING,    /* The items are put in order, and fitted to the limits. */
    FETCH_RESPONDING, /* The response is built. */
};

/* Progress of building the response. */
struct fetch_output {
    uint32_t next;                /* Item. */
    bool has_refused;             /* An item that a session must not keep. */
    uint64_t bytes, memory_bytes; /* Of the records so far: all, and those not sent from files. */
    struct fetch_response *response;
    struct fetch_response_partition_data *free_entry;
    const struct fetch_item *last; /* The last item in the response. */
};

/* In the request's arena. While parts read, the home shard changes only the last group of fields,
 * so the parts may read the others. */
struct fetch {
    struct request *request;
    struct node *node;
    struct fetch_reader reader;
    struct fetch_session *session; /* NULL: none. */
    struct fetch_waker *waker;     /* Counted. NULL if only the home shard has items. */
    uint32_t max_bytes;
    int64_t started_ms; /* Monotonic. */
    struct fetch_wait wait;
    bool full; /* Every item is in the response. */

    enum fetch_phase phase;
    struct fetch_part **parts; /* By shard; NULL: none. */
    uint64_t part_shards;
    bool has_waited;
    /* Of the round of reads in progress. */
    struct fetch_findings other_findings; /* Of the parts that do not read. */
    bool last_round;                      /* The fetch expects to respond after it. */

    struct fetch_item **items; /* Of all parts, by rank. */
    uint32_t item_count;
    struct fetch_budget budget; /* Of those. */
    struct fetch_old *old;      /* Below version 4: the converted records. */
    struct fetch_output output;

    uint32_t reading_count; /* Parts that have not finished the round. */
    bool changed;           /* A partition of the home shard has, since it was read. */
    bool woken;             /* A change may end the wait. */
    bool out_of_memory;
    bool gone; /* The client is. */
    struct list due;
    struct shard_timer timeout;
};

/* ---- fetch.c: on the home shard */

/* A fetch with no parts. */
void fetch_init(struct fetch *fetch, struct request *request);

/* Read, then respond or wait. Ends the request. */
void fetch_start(struct fetch *fetch, int32_t max_wait_ms);

/* A partition has changed in a way that may end the wait: read again at the end of this iteration.
 */
void fetch_wake(struct fetch *fetch);

/* Start another round of a waiting fetch. May end the request. */
void fetch_resume(struct fetch *fetch);

/* A part has finished its read. May end the request. */
void fetch_part_returned(struct fetch *fetch);

/* End the parts, and release the session. `responded`: the client gets the response. */
void fetch_detach(struct fetch *fetch, bool responded);

/* End the request: the client is gone, or there is no memory. */
void fetch_gone(struct request *request);
void fetch_fail(struct fetch *fetch);

/* request_yield_if_due() that also stops the count of the request's processor time. */
MUST_USE bool fetch_yield(struct request *request, void (*resume)(struct request *request));

/* ---- fetch_part.c. The calls are for the home shard. */

/* The fetch's part for a shard, which is created if necessary. NULL: no memory. */
MUST_USE struct fetch_part *fetch_part_get(struct fetch *fetch, uint32_t shard);

/* Add an item to a part that has room for it. */
struct fetch_item *fetch_part_add(struct fetch_part *part, const struct fetch_wanted *wanted);

/* Have the part read on its shard, then call fetch_part_returned(); for the home shard's part maybe
 * inside this call. In FETCH_MERGING it reads only the items that fetch_item_fit() rejects. */
void fetch_part_read(struct fetch_part *part);

/* Drop the records that the home shard's part has found. */
void fetch_part_release(struct fetch_part *part);

/* The item's file range as the `records` of the response. */
struct view fetch_part_records(struct fetch_item *item);

/* The fetch has ended. The part must not be used again. */
void fetch_part_end(struct fetch_part *part, bool responded);

/* ---- fetch_read.c: one item */

/* The item's topic in the image of `node`, or NULL. */
const struct image_topic *fetch_topic(const struct node *node,
                                      const struct fetch_reader *reader,
                                      const struct fetch_wanted *wanted);

/* On the part's shard: read what part->budget allows, and add to the budget and the findings. */
void fetch_item_read(struct fetch_item *item);

/* Fit the last read to `budget`, and add it. False: a read with this budget could give another
 * result, and nothing has changed. Either shard. */
MUST_USE bool fetch_item_fit(struct fetch_item *item, struct fetch_budget *budget);

/* On the part's shard: drop the records that the item holds. */
void fetch_item_release(struct fetch_item *item);

/* Replace the item's entry in the response by an error. Either shard. */
void fetch_item_fail(struct fetch_item *item, int16_t error);

/* Whether an event of the item's replica may end the wait. */
bool fetch_item_wakes(const struct fetch_item *item, const struct replica *replica, int events);

/* On the part's shard: read checked batches from either tier into the item, which must hold none.
 * Returns as tier_read_records(). */
MUST_USE int fetch_item_read_range(struct fetch_item *item, const struct log_read *read);

/* Slice units (net/slice.h) of reading or sending the item. */
uint32_t fetch_item_units(const struct fetch_item *item);

/* ---- fetch_empty.c */

/* On the part's shard: fetch_item_read_range() for a consumer. It raises `read->offset`
 * if it passes empty batches, and may return fewer bytes than fit. The caller releases the item's
 * records, also after a failure. */
MUST_USE int fetch_empty_read(struct fetch_item *item, struct log_read *read);

/* ---- fetch_response.c */

/* Respond with fetch->items. Ends the request. */
void fetch_respond(struct fetch *fetch);

/* ---- fetch_replica.c */

/* Whether the replica may serve this reader now, as the leader or a follower. */
bool fetch_may_read(const struct fetch_reader *reader, const struct replica *replica);

/* The follower that a consumer should read this item from, or -1. */
int32_t fetch_read_replica(const struct fetch_item *item);

/* The error for an offset or a leader epoch that the log does not have. May set `confirming`. */
int16_t fetch_out_of_range(struct fetch_item *item);

/* Record a follower's position and apply the leader throttle to `read`. Returns an error code. */
int16_t fetch_follower_read(struct fetch_item *item, struct log_read *read);

/* Whether a follower must hear of a change although there are no records for it. */
bool fetch_follower_behind(const struct fetch_partition *cached, const struct replica *replica);

/* Count the item's records against the leader throttle. */
void fetch_follower_sent(const struct fetch_item *item);

/* Name the partition's leader in a response with an error (KIP-951). `topic` may be NULL. */
void fetch_hint_leader(struct fetch *fetch,
                       const struct image_topic *topic,
                       struct fetch_response_partition_data *out);

/* ---- fetch_idle.c */

/* The client got the response, in which the item has neither records nor an error. */
void fetch_idle_if_complete(struct fetch_item *item);
