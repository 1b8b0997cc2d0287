/* replay.c - see replay.h: the same apply as an append's, after the fact. */
#include "log/partition/replay.h"

#include <errno.h>

int replay_batch(struct scan *scan, struct producers *producers, struct index *txns)
{
    const struct batch_header *header = &scan->header;
    if (!producers_reserve(producers, header->producer_id)) return -ENOMEM;
    struct view batch = VIEW_EMPTY; /* Only a marker's records are needed. */
    if ((header->attributes & BATCH_CONTROL) && header->producer_id >= 0) {
        batch = scan_batch(scan);
        if (batch.null) return (int)scan->error;
    }
    struct index_txn entry;
    bool aborted = producers_apply_batch(producers, header, batch, &entry);
    producers_trim(producers);
    if (txns == NULL || !aborted) return 0;
    if (!index_reserve(scan->mem, txns, 1)) return -ENOMEM;
    index_add_txn(txns, &entry);
    return 0;
}
