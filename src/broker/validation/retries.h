/* retries.h - keeps an idempotent producer's batches in order after one got a retriable error.
 *
 * The log accepts any sequence number from a producer that it does not know. So if the first batch
 * has to be sent again, a second one that is already in flight would be appended before it. Later
 * batches therefore get the same error, until the failed one is back.
 *
 * The table needs no allocation, because a lack of memory is one cause of such errors.
 * Thread: the shard's. */
#pragma once

#include "base/view.h"

#define RETRIES_MAX 256U

struct retries_batch {
    struct uuid topic_id;
    int64_t producer_id;
    int32_t partition, leader_epoch;
    int32_t sequence;
    int16_t producer_epoch;
};

/* Starts zeroed. A new entry replaces the oldest. */
struct retries {
    int64_t until_ms; /* When the newest entry expires. */
    uint32_t next;
    struct {
        struct retries_batch batch;
        int64_t until_ms;
    } entries[RETRIES_MAX];
};

/* The batch has got a retriable error. */
void retries_add(struct retries *retries, const struct retries_batch *batch, int64_t now_ms);

/* False: an earlier batch must come first. */
MUST_USE bool retries_admit(struct retries *retries,
                            const struct retries_batch *batch,
                            int64_t now_ms);

/* False: retries_admit() would admit every batch. */
static inline bool retries_pending(const struct retries *retries, int64_t now_ms)
{
    return now_ms < retries->until_ms;
}
