/* producers_query.c - see producers_query.h. */
#include "log/partition/producers_query.h"

#include "log/state.h"

bool log_producer_find(struct log *log, int64_t producer_id, struct log_producer *out)
{
    const struct producer *found =
        log_is_ready(log) ? producers_find(&log->producers, producer_id) : NULL;
    if (found == NULL) return false;
    out->producer_id = producer_id;
    out->epoch = found->epoch;
    out->coordinator_epoch = found->coordinator_epoch;
    out->txn_offset_first = found->txn_offset_first;
    out->last_timestamp_ms = found->timestamp_ms;
    out->last_sequence = found->batch_count == 0
                             ? BATCH_NO_SEQUENCE
                             : found->batches[found->batch_count - 1].sequence_last;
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
