/* producers_query.c - see producers_query.h. */
#include "log/partition/producers_query.h"

#include "log/partition/partition.h"

static struct log_producer describe(const struct producer *producer)
{
    uint8_t batches = producer->batch_count;
    return (struct log_producer){
        .producer_id = producer->id,
        .last_timestamp_ms = producer->timestamp_ms,
        .txn_offset_first = producer->txn_offset_first,
        .last_sequence =
            batches == 0 ? BATCH_NO_SEQUENCE : producer->batches[batches - 1].sequence_last,
        .coordinator_epoch = producer->coordinator_epoch,
        .epoch = producer->epoch,
    };
}

bool log_producer_find(struct log *log, int64_t producer_id, struct log_producer *out)
{
    const struct producer *found =
        log_is_ready(log) ? producers_find(&log->producers, producer_id) : NULL;
    if (found == NULL) return false;
    *out = describe(found);
    return true;
}

bool log_oldest_transaction(struct log *log, struct log_producer *out)
{
    if (!log_is_ready(log) || list_empty(&log->producers.open)) return false;
    const struct producer_txn *oldest =
        container_of(log->producers.open.next, struct producer_txn, link);
    return log_producer_find(log, oldest->producer_id, out);
}

int64_t log_oldest_transaction_ms(const struct log *log)
{
    if (!log_is_ready(log) || list_empty(&log->producers.open)) return 0;
    const struct producer_txn *oldest =
        container_of(log->producers.open.next, struct producer_txn, link);
    return io_now_ms(log->logs->io) - MAX(oldest->opened_ms, log->logs->started_ms);
}

/* Even, so that a step ends after both halves of a bucket that the map has not split yet. */
#define PRODUCER_BUCKETS_PER_STEP 256u

int log_producers_step(struct log *log,
                       uint32_t *cursor,
                       bool (*each)(void *context, const struct log_producer *producer),
                       void *context)
{
    const struct map *map = &log->producers.map;
    int usable = log_open(log);
    if (usable != LOG_OK) return usable;
    uint32_t at = *cursor & (map->bucket_count - 1);
    *cursor = 0;
    for (uint32_t i = 0; i < PRODUCER_BUCKETS_PER_STEP && map->count > 0; i++) {
        for (struct map_node *node = map->buckets[at]; node != NULL; node = node->next) {
            const struct producer *producer = container_of(node, struct producer, node);
            if (producer->epoch < 0) continue;
            struct log_producer out = describe(producer);
            if (!each(context, &out)) return LOG_OK;
        }
        /* Count from the top bit down: visited buckets stay visited when the map doubles. */
        uint32_t bit = map->bucket_count / 2;
        for (; at & bit; bit /= 2)
            at ^= bit;
        if (bit == 0) return LOG_OK;
        at |= bit;
    }
    if (map->count > 0) *cursor = at;
    return LOG_OK;
}
