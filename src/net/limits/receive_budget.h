/* receive_budget.h - the limit on the node's request memory (queued.max.request.bytes).
 *
 * Receive buffers and the frames of requests in flight count against it. Once it is used up, no
 * connection is read, with four exceptions:
 *
 *   - One connection with a partial frame goes on, so that some frame always completes. It waits
 *     while requests in flight have used up the following reserve too.
 *   - Small frames may use a reserve: a quarter more, plus room for that one frame. A frame is
 *     small if it takes at most a sixteenth of what is left. Of a larger one, only the start is
 *     read. So stalled frames of any size leave room for the smaller frames of other clients.
 *   - A connection without input or requests may always read RECEIVE_BUDGET_PEEK_BYTES, which is
 *     enough for a heartbeat or a short Fetch.
 *   - Requests may hold the budget while they wait for other nodes, so cluster traffic is read too:
 *     enough to see what a frame is, and one larger frame at a time.
 *
 * The limit and each exception are the node's. The shards get the exceptions in the order in which
 * they asked. Thread: the shard's. */
#pragma once

#include "io/budget.h"
#include "net/shard.h"

#define RECEIVE_BUDGET_PEEK_BYTES 1024U /* Enough to see what a frame is. */

/* A connection that wants to read. */
struct receive_budget_reader {
    const void *id;       /* Only compared. */
    bool has_input;       /* It has a partial frame. */
    bool has_requests;    /* In flight. */
    uint32_t frame_bytes; /* The whole size of that frame; 0: not known yet. */
    bool cluster_traffic; /* As far as is known, that frame or the next comes from another node. */
};

/* The right of one reader of the node to finish its frame beyond the limit. */
struct receive_budget_favour {
    struct budget_account account;
    const void *reader; /* Of this shard, or NULL. */
    bool wanted;        /* A reader of this shard was refused it, and waits. */
};

struct receive_budget {
    struct budget_account bytes;    /* Its limit is 0 if there is none. */
    struct budget_account buffers;  /* The part of `bytes` that is in receive buffers. */
    struct budget_account overhead; /* Other memory of the requests in flight; see pipeline.c. */
    struct receive_budget_favour favour, cluster_favour;
    uint32_t frame_max_bytes;
    uint64_t retry_below_bytes; /* A refused reader fits in the reserve below this total; or 0. */
    bool watching;              /* Readers wait for what other shards hold. */
    bool retrying;              /* They were resumed in the last iteration. */
    void (*available)(struct shard *shard);
    struct {
        struct budget bytes, buffers, overhead, favour, cluster_favour;
    } node; /* Only the first shard's are used. */
};

/* `available` is called when readers that were refused should ask again. */
void receive_budget_init(struct shard *shard,
                         const struct shard_settings *settings,
                         void (*available)(struct shard *shard));

static inline bool receive_budget_exhausted(const struct shard *shard)
{
    const struct budget_account *bytes = &shard->budget->bytes;
    return bytes->limit > 0 && budget_total(bytes) >= bytes->limit;
}

/* Started requests alone hold more than the limit, so large frames will soon not be read at all. */
static inline bool receive_budget_is_overdrawn(const struct shard *shard)
{
    const struct receive_budget *budget = shard->budget;
    uint64_t limit = budget->bytes.limit;
    return limit > 0 &&
           budget_total(&budget->bytes) >= limit + limit / 8 + budget_total(&budget->buffers);
}

/* A quarter is used. From here on, connections do not read ahead of the requests that can start. */
static inline bool receive_budget_is_tight(const struct shard *shard)
{
    const struct budget_account *bytes = &shard->budget->bytes;
    return bytes->limit > 0 && budget_total(bytes) >= bytes->limit / 4;
}

static inline void receive_budget_charge(struct shard *shard, uint64_t bytes)
{
    budget_add(&shard->budget->bytes, bytes);
}

void receive_budget_release(struct shard *shard, uint64_t bytes);

/* The same for a connection's receive buffer. */
static inline void receive_budget_charge_buffer(struct shard *shard, uint64_t bytes)
{
    budget_add(&shard->budget->buffers, bytes);
    receive_budget_charge(shard, bytes);
}

static inline void receive_budget_release_buffer(struct shard *shard, uint64_t bytes)
{
    budget_release(&shard->budget->buffers, bytes);
    receive_budget_release(shard, bytes);
}

/* How many bytes the reader may read now; UINT32_MAX: any number; 0: it waits for `available`. */
uint32_t receive_budget_allowance(struct shard *shard, const struct receive_budget_reader *reader);

/* By how many bytes the reader's buffer should grow at most; UINT32_MAX: any number. */
uint32_t receive_budget_growth(const struct shard *shard, const void *id);

/* The reader has no partial frame any more. Call it before releasing the reader's buffer. */
void receive_budget_reader_done(struct shard *shard, const void *id);

/* Whether the shard waits for what other shards hold. Only then are the next two calls needed. */
static inline bool receive_budget_is_waiting(const struct shard *shard)
{
    return shard->budget->watching || shard->budget->retrying;
}

/* Whether receive_budget_retry() has work. The shard must not sleep then. */
bool receive_budget_is_due(const struct shard *shard);

/* Call it in each iteration, before connections_resume(). It lets the readers ask again if
 * something was released, and in the next iteration leaves the queues that none has asked for. */
void receive_budget_retry(struct shard *shard);
