/* verify.c - see verify.h. */
#include "broker/follower/verify.h"

#include "record/batch.h"

struct verify_result verify_tail(const struct log *log, int64_t offset, struct view records)
{
    struct verify_result result = {.end = offset};
    struct batch_scan scan = batch_scan_of(records);
    struct batch_header header;
    struct view batch;
    int64_t end = log_end_assigned(log);
    while (result.end < end && !result.differs && batch_next(&scan, &header, &batch)) {
        int64_t last = MIN(batch_last_offset(&header), end - 1);
        result.differs = last < result.end || header.leader_epoch != log_epoch_at(log, last);
        result.skips = result.differs && header.base_offset > result.end;
        if (!result.differs) result.end = last + 1;
    }
    return result;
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
