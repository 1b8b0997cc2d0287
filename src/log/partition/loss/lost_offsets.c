/* lost_offsets.c - see lost_offsets.h. */
#include "log/partition/loss/lost_offsets.h"

#include "log/partition/loss/unaccepted.h"
#include "record/batch_build.h"

/* A batch counts its offsets in 31 bits. */
#define BATCH_OFFSETS_MAX (INT64_C(1) << 30)

/* A larger loss is a wrong number in a checkpoint file, which may lack its checksum. */
#define LOST_OFFSETS_MAX (INT64_C(1) << 40)

static struct buf *empty_batch(const struct log *log, int32_t leader_epoch, int64_t offset_count)
{
    struct batch_build_options options = batch_build_plain;
    options.base_offset = log->end;
    options.leader_epoch = leader_epoch;
    struct sink bytes;
    struct batch_build build;
    struct view batch;
    sink_init(&bytes, log->logs->mem, UINT32_MAX);
    batch_build_begin(&build, NULL, &bytes, &options);
    bool built = batch_build_finish(&build, (int32_t)(offset_count - 1), &batch) == RECORD_OK;
    struct buf *buf = built ? buf_new(log->logs->mem, batch.size) : NULL;
    if (buf != NULL) memcpy(buf->data, batch.data, batch.size);
    sink_free(&bytes);
    return buf;
}

int log_lost_offsets_cover(struct log *log, const struct log_append *next)
{
    int64_t end = log_unaccepted_next_offset(log);
    int result = LOG_OK;
    while (result == LOG_OK && log->end < end && end - log->end <= LOST_OFFSETS_MAX) {
        struct log_append in = {
            .buf = empty_batch(log, next->leader_epoch, MIN(end - log->end, BATCH_OFFSETS_MAX)),
            .size_bytes = BATCH_HEADER_BYTES,
            .leader_epoch = next->leader_epoch,
            .wall_ms = next->wall_ms,
            .origin = LOG_CLIENT,
            .last_room = next->last_room,
            .keeps_offsets = true,
        };
        if (in.buf == NULL) return LOG_E_MEMORY;
        struct log_appended out;
        result = log_append(log, &in, &out);
        assert(result != LOG_OK || out.offset_end > out.offset_first);
        buf_release(in.buf);
    }
    return result;
}
