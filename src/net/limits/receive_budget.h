/* receive_budget.h - the limit on a shard's request memory (queued.max.request.bytes).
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
 * Thread: the shard's. */
#pragma once

#include "net/shard.h"

#define RECEIVE_BUDGET_PEEK_BYTES 1024U /* Enough to see what a frame is. */

/* A connection that wants to read. */
struct receive_budget_reader {
    const void *id;       /* Only compared. */
    bool has_input;       /* It has a partial frame. */
    bool cluster_traffic; /* As far as is known, that frame or the next comes from another node. */
};

struct receive_budget {
    uint64_t limit_bytes; /* 0: no limit. */
    uint64_t used_bytes;
    uint32_t frame_max_bytes;
    const void *favoured;         /* The reader that may finish its frame beyond the limit. */
    const void *favoured_cluster; /* The same for cluster traffic. */
    bool cluster_waits;           /* Another reader waits to become `favoured_cluster`. */
    void (*available)(struct shard *shard);
};

/* `available` is called when readers that were refused should ask again. */
void receive_budget_init(struct shard *shard,
                         const struct shard_settings *settings,
                         void (*available)(struct shard *shard));

static inline bool receive_budget_exhausted(const struct shard *shard)
{
    const struct receive_budget *budget = shard->budget;
    return budget->limit_bytes > 0 && budget->used_bytes >= budget->limit_bytes;
}

static inline void receive_budget_charge(struct shard *shard, uint64_t bytes)
{
    shard->budget->used_bytes += bytes;
}

void receive_budget_release(struct shard *shard, uint64_t bytes);

/* How many bytes the reader may read now; UINT32_MAX: any number; 0: it waits for `available`. */
uint32_t receive_budget_allowance(struct shard *shard, const struct receive_budget_reader *reader);

/* The reader has no partial frame any more. Call it before releasing the reader's buffer. */
void receive_budget_reader_done(struct shard *shard, const void *id);
