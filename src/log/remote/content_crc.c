/* content_crc.c - a CRC that identifies a range of batches; see log_remote.h. */
#include "base/bytes.h"
#include "log/format/scan.h"
#include "log/log_remote.h"
#include "log/partition/read.h"
#include "record/crc.h"

#define PIECE_BYTES  (2U * 1024U * 1024U)
#define WINDOW_BYTES (16U * 1024U)

void log_content_crc_add(struct log_content_crc *crc, const struct batch_header *batch)
{
    int64_t last = batch_last_offset(batch);
    uint8_t identity[12];
    store_be64(identity, (uint64_t)(batch->magic < 2 ? last : batch->base_offset));
    store_be32(identity + 8, batch->crc);
    crc->value = crc_32c_more(crc->value, identity, sizeof(identity));
    crc->offset = MAX(crc->offset, MIN(last, INT64_MAX - 1)) + 1;
}

int log_content_crc_advance(struct log *log, struct log_content_crc *crc, int64_t end)
{
    struct log_read read = {
        .offset = crc->offset, .offset_end = INT64_MAX, .max_bytes = PIECE_BYTES, .min_one = true};
    struct log_range range;
    int result = log_read(log, &read, &range);
    if (result != LOG_OK) return result;
    if (range.size_bytes == 0) {
        crc->offset = end;
        return LOG_OK;
    }
    struct scan scan;
    scan_begin(&scan, log->logs->io, log->logs->mem, WINDOW_BYTES);
    scan_seek(&scan, range.file, range.at_bytes, range.at_bytes + range.size_bytes);
    scan.cached = true;
    enum scan_result found = SCAN_BATCH;
    while (crc->offset < end && (found = scan_next(&scan)) == SCAN_BATCH) {
        if (scan.header.base_offset < end)
            log_content_crc_add(crc, &scan.header);
        else
            crc->offset = end;
    }
    /* After a failure further on, the next log_read() loads the page or reports the damage. */
    if (crc->offset == read.offset)
        result = found == SCAN_FAILED ? scan_failure(&scan) : LOG_E_DAMAGED;
    scan_end(&scan);
    log_range_release(&range);
    return result;
}
