/* receive_budget.h - the limit on the node's request memory (queued.max.request.bytes).
 *
 * Receive buffers and the frames of requests in flight count against it. Once it is used up, no
 * connection is read, with three exceptions:
 *
 *   - One connection with a partial frame goes on, so that some frame always completes.
 *   - Connections without buffered input get a quarter more, plus room for that one frame, so that
 *     the large frames of slow clients do not shut out the small frames of others.
 *   - Produce requests hold the budget until they are replicated, so cluster traffic is read too:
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
    struct budget_account overhead; /* Other memory of the requests in flight; see pipeline.c. */
    struct receive_budget_favour favour, cluster_favour;
    uint32_t frame_max_bytes;
    bool watching; /* Readers wait for what other shards hold. */
    void (*available)(struct shard *shard);
    struct {
        struct budget bytes, overhead, favour, cluster_favour;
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

static inline void receive_budget_charge(struct shard *shard, uint64_t bytes)
{
    budget_add(&shard->budget->bytes, bytes);
}

void receive_budget_release(struct shard *shard, uint64_t bytes);

/* How many bytes the reader may read now; UINT32_MAX: any number; 0: it waits for `available`. */
uint32_t receive_budget_allowance(struct shard *shard, const struct receive_budget_reader *reader);

/* The reader has no partial frame any more. Call it before releasing the reader's buffer. */
void receive_budget_reader_done(struct shard *shard, const void *id);

/* While `watching`: whether something has been released. The shard must not sleep then. */
bool receive_budget_is_due(const struct shard *shard);

/* With several shards, call these around connections_resume() while `watching` is set. The first
 * lets the readers ask again if that is due. The second leaves the queues that none has asked for.
 */
void receive_budget_retry(struct shard *shard);
void receive_budget_settle(struct shard *shard);
