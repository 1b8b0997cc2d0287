/* verify.c - see verify.h. */
#include "broker/follower/verify.h"

#include "record/batch.h"

/* Leader epochs never fall, so another one between two batches of the same epoch is damaged. `rest`
 * follows the batch, which begins at `offset`. */
static bool has_damaged_epoch(const struct log *log, int64_t offset, struct batch_scan rest)
{
    struct batch_header next;
    struct view batch;
    return batch_next(&rest, &next, &batch) && next.leader_epoch >= 0 &&
           next.leader_epoch == log_epoch_at(log, offset - 1) &&
           next.leader_epoch == log_epoch_at(log, next.base_offset);
}

struct verify_result verify_tail(const struct log *log, int64_t offset, struct view records)
{
    struct verify_result result = {.end = offset};
    struct batch_scan scan = batch_scan_of(records);
    struct batch_header header;
    struct view batch;
    int64_t end = log_end_assigned(log);
    while (result.end < end && !result.differs && batch_next(&scan, &header, &batch)) {
        result.corrupt = !batch_crc_valid(&header, batch);
        if (result.corrupt) break;
        int64_t last = MIN(batch_last_offset(&header), end - 1);
        bool follows_gap = header.base_offset > result.end;
        bool differs =
            last < result.end || (header.leader_epoch != log_epoch_at(log, last) &&
                                  (follows_gap || !has_damaged_epoch(log, result.end, scan)));
        /* The leader has checked only the first batch, so no other one may decide. */
        if (result.end > offset && (differs || (follows_gap && last == end - 1))) break;
        result.differs = differs;
        result.skips = differs && follows_gap;
        if (!result.differs) result.end = last + 1;
    }
    return result;
}

uint32_t verify_confirmed_bytes(struct view records)
{
    struct batch_scan scan = batch_scan_of(records);
    struct batch_header header;
    struct view batch;
    uint32_t size_bytes = records.size;
    for (int64_t last = INT64_MAX; batch_next(&scan, &header, &batch);
         last = batch_last_offset(&header)) {
        bool follows_gap =
            header.magic >= 2 && header.base_offset > last && header.base_offset - 1 > last;
        size_bytes = follows_gap ? (uint32_t)(batch.data - records.data) : records.size;
    }
    return size_bytes;
}

bool verify_has_gap(int64_t offset, struct view records)
{
    struct batch_scan scan = batch_scan_of(records);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        if (header.base_offset > offset || header.record_count <= header.last_offset_delta)
            return true;
        if (batch_last_offset(&header) == INT64_MAX) return false; /* The append refuses it. */
        offset = batch_last_offset(&header) + 1;
    }
    return false;
}
