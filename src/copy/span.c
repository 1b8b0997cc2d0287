/* span.c - see span.h. */
#include "copy/span.h"

#include "record/legacy.h"

struct span span_find(const struct backup_partition *partition, struct view records)
{
    struct span span = {.batches = view_of(records.data, 0), .end = partition->end};
    struct batch_scan scan = batch_scan_of(records);
    struct batch_header header;
    struct view batch;
    while (span.end < partition->source.goal && batch_next(&scan, &header, &batch)) {
        if (span.batches.size == 0 && batch_last_offset(&header) < span.end) {
            span.batches.data += batch.size;
            continue;
        }
        /* The log start offset may lie inside the first batch. */
        span.is_corrupt =
            batch_check(batch, BATCH_CHECK_CRC | BATCH_CHECK_COUNTS, &header) != RECORD_OK ||
            (header.base_offset < span.end && span.end > partition->start);
        if (span.is_corrupt) return span;
        span.has_gaps |=
            header.base_offset > span.end || header.record_count <= header.last_offset_delta;
        span.end = header.base_offset < partition->source.goal ? batch_last_offset(&header) + 1
                                                               : partition->source.goal;
        if (header.base_offset >= partition->source.goal) break;
        span.batches.size += batch.size;
        span.last_epoch = header.leader_epoch;
        span.last_bytes = batch.size;
        span.has_wrappers |= header.record_count < 0;
        if ((header.attributes & BATCH_CONTROL) == 0) span.records += MAX(header.record_count, 0);
    }
    span.is_corrupt = scan.fault != RECORD_OK;
    return span;
}

int64_t span_count_records(const struct span *span, struct mem *mem)
{
    int64_t count = span->records;
    if (!span->has_wrappers) return count;
    struct batch_scan scan = batch_scan_of(span->batches);
    struct batch_header header;
    struct compress_work work;
    struct view batch;
    compress_work_init(&work, mem);
    while (batch_next(&scan, &header, &batch)) {
        if (header.record_count >= 0) continue;
        struct legacy_iter iter;
        struct record record;
        legacy_iter_begin(&iter, &work, batch);
        while (legacy_next(&iter, &record))
            count++;
        (void)legacy_iter_end(&iter); /* The conversion reports an invalid message. */
    }
    compress_work_free(&work);
    return count;
}
