/* batch_epochs.c - see batch_epochs.h. */
#include "broker/raft/batch_epochs.h"

#include "io/io.h"
#include "record/batch.h"

/* Every epoch begins with a control batch. So a control batch normally has the epoch of the next
 * batch, and any other batch has that of the previous one. */
struct view batch_epochs_confirmed(struct view batches, int32_t current_epoch)
{
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    if (!batch_next(&scan, &header, &batch)) return batches;
    for (int32_t expected = header.leader_epoch; batch_next(&scan, &header, &batch);) {
        uint32_t at = scan.at - batch.size;
        if ((header.attributes & BATCH_CONTROL) != 0) {
            struct batch_scan rest = scan;
            struct batch_header next;
            expected = batch_next(&rest, &next, &batch) ? next.leader_epoch : current_epoch;
        }
        if (header.leader_epoch != expected) return view_of(batches.data, at);
    }
    return batches;
}

static bool has_other_epoch(const struct log *log, const uint8_t *header)
{
    int32_t epoch = log_epoch_at(log, (int64_t)load_be64(header + BATCH_AT_BASE_OFFSET));
    return epoch >= 0 && epoch != (int32_t)load_be32(header + BATCH_AT_LEADER_EPOCH);
}

struct view batch_epochs_correct_first(struct io *io,
                                       const struct log *log,
                                       const struct log_range *range,
                                       struct arena *arena)
{
    uint8_t header[BATCH_HEADER_BYTES];
    assert(range->size_bytes > 0);
    int64_t got = io_disk_read_cached(io, range->file, header, sizeof(header), range->at_bytes);
    if (got != BATCH_HEADER_BYTES ||
        (int64_t)load_be64(header + BATCH_AT_BASE_OFFSET) != range->offset_first ||
        !has_other_epoch(log, header))
        return VIEW_NULL;
    bool has_next = range->available_bytes > range->first_batch_bytes;
    uint32_t size = range->first_batch_bytes + (has_next ? BATCH_HEADER_BYTES : 0);
    uint8_t *copy = arena_take(arena, size);
    if (copy == NULL || io_disk_read(io, range->file, copy, size, range->at_bytes) != size)
        return VIEW_NULL;
    /* If two batches in a row disagree, the log's epochs may be what is corrupt. */
    if (has_next && has_other_epoch(log, copy + range->first_batch_bytes)) return VIEW_NULL;
    batch_stamp(copy, range->offset_first, log_epoch_at(log, range->offset_first));
    return view_of(copy, range->first_batch_bytes);
}
