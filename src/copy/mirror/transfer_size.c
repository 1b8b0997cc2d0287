/* transfer_size.c - see transfer_size.h. */
#include "copy/mirror/transfer_size.h"

#define TARGET_MS    250 /* In addition to two round trips, which keep a distant link half busy. */
#define GROWTH_MAX   4   /* A link may allow a short burst. */
#define BATCHES_FEW  3
#define BATCHES_MANY 10 /* Half a batch is then 5% of a response. */

void transfer_size_update(struct transfer_size *size, struct transfer transfer)
{
    assert(transfer.bytes >= 0);
    assert(transfer.duration_ms >= 0);
    size->round_trip_ms = MIN(size->round_trip_ms, transfer.duration_ms);
    if (transfer.bytes < TRANSFER_BYTES_MIN / 2) return;
    int64_t target_ms = TARGET_MS + 2 * size->round_trip_ms;
    int64_t bytes = transfer.bytes * target_ms / MAX(transfer.duration_ms, target_ms / GROWTH_MAX);
    if (transfer.duration_ms <= target_ms) bytes = MAX(bytes, size->bytes);
    size->bytes = MIN(MAX(bytes, TRANSFER_BYTES_MIN), TRANSFER_BYTES_MAX);
}

int32_t transfer_size_limit(int64_t bytes, uint32_t batch_bytes)
{
    assert(bytes <= TRANSFER_BYTES_MAX);
    if (bytes < BATCHES_FEW * (int64_t)batch_bytes) return 1; /* The first batch comes whole. */
    bytes = MIN(MAX(bytes, BATCHES_MANY * (int64_t)batch_bytes), TRANSFER_BYTES_MAX);
    return (int32_t)(bytes - bytes % MAX(batch_bytes, 1U));
}
