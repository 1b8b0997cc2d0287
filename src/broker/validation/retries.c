/* retries.c - see retries.h. */
#include "broker/validation/retries.h"

/* For a producer that gives the batch up without a new epoch. It is the default request timeout. */
#define KEEP_MS 30000

/* Under another leader, the failed batch may have been appended. */
static bool is_same_stream(const struct retries_batch *a, const struct retries_batch *b)
{
    return a->producer_id == b->producer_id && a->producer_epoch == b->producer_epoch &&
           a->partition == b->partition && a->leader_epoch == b->leader_epoch &&
           uuid_equal(a->topic_id, b->topic_id);
}

void retries_add(struct retries *retries, const struct retries_batch *batch, int64_t now_ms)
{
    if (batch->producer_id < 0) return;
    retries->until_ms = now_ms + KEEP_MS;
    retries->entries[retries->next].batch = *batch;
    retries->entries[retries->next].until_ms = retries->until_ms;
    retries->next = (retries->next + 1) % RETRIES_MAX;
}

bool retries_admit(struct retries *retries, const struct retries_batch *batch, int64_t now_ms)
{
    for (uint32_t i = 0; i < RETRIES_MAX; i++) {
        const struct retries_batch *failed = &retries->entries[i].batch;
        if (now_ms >= retries->entries[i].until_ms || !is_same_stream(failed, batch)) continue;
        /* Sequence numbers wrap at 2^31. */
        uint32_t ahead = ((uint32_t)batch->sequence - (uint32_t)failed->sequence) & INT32_MAX;
        if (ahead == 0)
            retries->entries[i].until_ms = 0;
        else if (ahead <= INT32_MAX / 2)
            return false;
    }
    return true;
}
