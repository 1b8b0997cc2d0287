/* peek.c - see log_peek.h and peek.h. */
#include "log/partition/peek.h"

#include "log/partition/segment_list.h"
#include "log/segment/file_cache.h"
#include "record/batch.h"

#define HINT_TIME_MAX_MS (UINT64_MAX >> 2) /* See struct log_hint_time. */

static bool may_peek(const struct log *log, int64_t offset)
{
    return log_is_ready(log) && log->losses == NULL && offset >= MAX(log->start, log->local_start);
}

static bool hint_has(const struct log_hint *hint, int64_t offset)
{
    return hint->segment != NULL && hint->batch_bytes > 0 && hint->base_offset <= offset &&
           offset <= hint->last_offset;
}

void log_peek_note_append(struct log *log,
                          const struct batch_header *header,
                          bool has_one_timestamp)
{
    if (log->hints == NULL || header->magic < 2 ||
        header->record_count - 1 != header->last_offset_delta ||
        (header->attributes & (BATCH_CONTROL | BATCH_TRANSACTIONAL | BATCH_DELETE_HORIZON)) != 0)
        return;
    bool append_time = (header->attributes & BATCH_APPEND_TIME) != 0;
    int64_t first_ms = append_time ? header->max_timestamp : header->base_timestamp;
    if (first_ms < 0 || first_ms > (int64_t)HINT_TIME_MAX_MS) return;
    *log_hint_time(log, (log->hint_next + LOG_HINTS - 1) % LOG_HINTS) = (struct log_hint_time){
        .timestamp_ms = (uint64_t)first_ms & HINT_TIME_MAX_MS,
        .is_known = true,
        .is_of_all = append_time || (has_one_timestamp && first_ms == header->max_timestamp),
    };
}

bool log_peek_timestamp(const struct log *log, int64_t offset, int64_t *out_ms)
{
    if (!may_peek(log, offset)) return false;
    for (uint32_t age = 1; age <= log_hint_count(log); age++) {
        uint32_t i = (log->hint_next + LOG_HINTS - age) % LOG_HINTS;
        struct log_hint_time time = *log_hint_time(log, i);
        if (!time.is_known || !hint_has(&log->hints[i], offset)) continue;
        *out_ms = (int64_t)time.timestamp_ms;
        return time.is_of_all || offset == log->hints[i].base_offset;
    }
    return false;
}

static const struct log_hint *written_batch_at(const struct log *log, int64_t offset)
{
    for (uint32_t i = 0; i < log_hint_count(log); i++) {
        const struct log_hint *hint = &log->hints[i];
        if (hint_has(hint, offset) &&
            (uint64_t)hint->at_bytes + hint->batch_bytes <= hint->segment->written_bytes)
            return hint;
    }
    return NULL;
}

struct view log_peek_batch(struct log *log,
                           int64_t offset,
                           uint8_t room[static LOG_PEEK_BYTES],
                           struct batch_header *out)
{
    const struct log_hint *hint = may_peek(log, offset) ? written_batch_at(log, offset) : NULL;
    if (hint == NULL || hint->batch_bytes > LOG_PEEK_BYTES ||
        segment_file(hint->segment, false) != LOG_OK)
        return VIEW_NULL;
    struct io_file *file = hint->segment->file->file;
    struct view batch = view_of(room, hint->batch_bytes);
    if (log->logs->options.ack == LOG_ACK_SYNC)
        io_device_limit_reads(log->logs->io, log->directory->device, file);
    bool is_intact =
        io_disk_read_cached(log->logs->io, file, room, batch.size, hint->at_bytes) == batch.size &&
        batch_check(batch, BATCH_CHECK_CRC, out) == RECORD_OK && batch_size(out) == batch.size &&
        out->base_offset == hint->base_offset && batch_last_offset(out) == hint->last_offset;
    return is_intact ? batch : VIEW_NULL;
}

static const struct segment *segment_at(const struct log *log, int64_t offset)
{
    uint32_t index = log_segment_floor(log, offset);
    return index == UINT32_MAX ? NULL : log->segments[index];
}

bool log_peek_opens_file(const struct log *log, int64_t offset)
{
    const struct segment *segment = segment_at(log, offset);
    return segment != NULL && segment->file == NULL;
}

void log_peek_demote_file(struct log *log, int64_t offset)
{
    const struct segment *segment = segment_at(log, offset);
    if (segment == NULL || segment->file == NULL) return;
    list_remove(&segment->file->lru);
    list_prepend(&log->logs->files->lru, &segment->file->lru);
}
