/* rewrite_job.c - writes the healed segment, and puts it in place.
 *
 * The new files end in .tmp, which loading removes. The indexes get their names first, and the .log
 * file last, in one rename over the old one. A crash in between leaves the damaged batches with
 * indexes that may not fit them, which reads notice, and the ranges are healed again.
 *
 * Offsets that stay damaged get an empty batch with a wrong CRC. So nobody takes the new file for
 * intact. Unreadable bytes may be intact and cannot be set aside, so they must not stay damaged. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "log/format/batch_walk.h"
#include "log/format/names.h"
#include "log/format/verified_offset.h"
#include "log/healing/rewrite.h"
#include "log/partition/replay.h"
#include "log/partition/segment_list.h"
#include "record/crc.h"

#define SLICE_BYTES  (4U * 1024U * 1024U)
#define BUFFER_BYTES (1024U * 1024U)

/* Healing must not fill the disk, which would stop the other partitions. */
#define SPARE_BYTES (1024U * 1024U)

/* A larger range is not tried as one batch with a damaged header. */
#define RESTAMP_BYTES_MAX (16U * 1024U * 1024U)

/* In the order in which they are renamed. */
static const char *const suffixes[] = {".txnindex", ".timeindex", ".index", ".log"};

static struct disk_path path_of(const struct rewrite *job, int64_t base, const char *suffix)
{
    return disk_join(job->folder.text, names_segment_file(base, suffix).text);
}

static struct disk_path new_path(const struct rewrite *job, const char *suffix)
{
    char temporary[32];
    (void)snprintf(temporary, sizeof(temporary), "%s.tmp", suffix);
    return path_of(job, job->base, temporary);
}

bool log_heal_is_filler(const struct batch_header *header)
{
    return header->magic == 2 && header->record_count == 0 &&
           header->producer_id == BATCH_NO_PRODUCER && header->max_timestamp == BATCH_NO_TIMESTAMP;
}

/* ---- writing --------------------------------------------------------------------------------- */

static int flush(struct rewrite *job)
{
    struct sink *buffer = &job->buffer;
    if (buffer->size_bytes == 0) return 0;
    int64_t put = io_disk_write(job->scan.io, job->out, buffer->data, buffer->size_bytes,
                                job->out_bytes - buffer->size_bytes);
    job->unverified_crc = crc_32c_more(job->unverified_crc, buffer->data, buffer->size_bytes);
    sink_reset(buffer);
    return put < 0 ? (int)put : 0;
}

/* Read the synced bytes back from the device. A disk that has damaged the old file may damage the
 * new one, and the old one may have the last copy of its intact batches. */
static int verify(struct rewrite *job)
{
    assert(job->buffer.size_bytes == 0);
    uint32_t crc = 0;
    while (job->verified_bytes < job->out_bytes) {
        uint32_t size = MIN(job->out_bytes - job->verified_bytes, SCAN_WINDOW_LARGE);
        uint8_t *bytes = sink_room(&job->buffer, size);
        if (bytes == NULL) return -ENOMEM;
        int64_t got = io_disk_read_direct(job->scan.io, job->out, bytes, size, job->verified_bytes);
        if (got < 0 && !disk_is_unreadable(got)) return (int)got;
        if (got <= 0) return LOG_HEAL_E_BAD_COPY;
        crc = crc_32c_more(crc, bytes, (size_t)got);
        job->verified_bytes += (uint32_t)got;
    }
    if (crc != job->unverified_crc) return LOG_HEAL_E_BAD_COPY;
    job->unverified_crc = 0;
    return 0;
}

static bool is_abort_marker(const struct batch_header *header, struct view batch)
{
    struct producer_marker marker;
    return producers_marker(header, batch, &marker) && marker.is_marker && !marker.commit;
}

/* Only a new segment gets its transaction index here. False: no memory. */
static bool replay_last(struct rewrite *job, const struct batch_header *header, struct view batch)
{
    struct index_txn entry;
    if (!producers_reserve(&job->producers, header->producer_id)) return false;
    bool aborts = producers_apply_batch(&job->producers, header, batch, &entry);
    producers_watermark(&job->producers, batch_last_offset(header) + 1);
    producers_trim(&job->producers);
    if (!aborts || !job->inserts) return true;
    if (!index_reserve(job->scan.mem, &job->txns, 1)) return false;
    index_add_txn(&job->txns, &entry);
    return true;
}

/* Add the batch that has just been put into the buffer. */
static int index_last(struct rewrite *job, const struct batch_header *header)
{
    struct mem *mem = job->scan.mem;
    uint32_t size = batch_size(header);
    if (job->buffer.fault != SINK_OK || !index_reserve(mem, &job->offsets, 1) ||
        !index_reserve(mem, &job->times, 2))
        return -ENOMEM;
    if (size > INT32_MAX - job->out_bytes || batch_last_offset(header) - job->base > INT32_MAX)
        return -EFBIG;
    assert(batch_last_offset(header) >= job->next);
    struct view batch = view_of(job->buffer.data + job->buffer.size_bytes - size, size);
    if (job->replays && !replay_last(job, header, batch)) return -ENOMEM;
    job->has_abort_marker |= is_abort_marker(header, batch);
    bool due = job->since_index_bytes > job->interval_bytes;
    if (job->out_bytes == 0) job->first_timestamp_ms = header->max_timestamp;
    segment_index_batch(
        &(struct segment_indexes){job->base, &job->offsets, &job->times, &job->max_time}, header,
        job->out_bytes, due);
    job->since_index_bytes = (due ? 0 : job->since_index_bytes) + size;
    job->out_bytes += size;
    job->next = batch_last_offset(header) + 1;
    return job->buffer.size_bytes >= BUFFER_BYTES ? flush(job) : 0;
}

/* Set the fields that no CRC covers. */
static void stamp(uint8_t *batch, uint32_t size, int64_t offset, int32_t epoch)
{
    store_be64(batch + BATCH_AT_BASE_OFFSET, (uint64_t)offset);
    store_be32(batch + BATCH_AT_LENGTH, size - BATCH_FRAME_BYTES);
    store_be32(batch + BATCH_AT_LEADER_EPOCH, (uint32_t)epoch);
    batch[BATCH_AT_MAGIC] = 2;
}

static void begin_empty(uint8_t batch[BATCH_HEADER_BYTES],
                        int64_t start,
                        int64_t end,
                        int32_t epoch)
{
    memset(batch, 0xff, BATCH_HEADER_BYTES); /* No timestamps, producer or sequence. */
    stamp(batch, BATCH_HEADER_BYTES, start, epoch);
    store_be16(batch + BATCH_AT_ATTRIBUTES, 0);
    store_be32(batch + BATCH_AT_LAST_OFFSET_DELTA, (uint32_t)(end - 1 - start));
    store_be32(batch + BATCH_AT_RECORD_COUNT, 0);
}

static int finish_empty(struct rewrite *job, uint8_t batch[BATCH_HEADER_BYTES], bool valid)
{
    struct batch_header header;
    uint32_t crc =
        crc_32c_more(0, batch + BATCH_AT_ATTRIBUTES, BATCH_HEADER_BYTES - BATCH_AT_ATTRIBUTES);
    store_be32(batch + BATCH_AT_CRC, valid ? crc : ~crc);
    enum record_fault fault = batch_header_load(view_of(batch, BATCH_HEADER_BYTES), &header);
    assert(fault == RECORD_OK);
    sink_put(&job->buffer, batch, BATCH_HEADER_BYTES);
    return index_last(job, &header);
}

/* An empty batch for the offsets from `job->next` to below `end`. */
static int write_empty(struct rewrite *job, int64_t end, int32_t epoch, bool valid)
{
    uint8_t batch[BATCH_HEADER_BYTES];
    begin_empty(batch, job->next, end, epoch);
    return finish_empty(job, batch, valid);
}

/* It takes the offsets of the lost batch as far as they are known and free. It begins no
 * transaction, but Apache Kafka refuses a batch without the flag while one is open. */
static int write_sequence(struct rewrite *job, const struct lost_sequence *lost)
{
    uint8_t batch[BATCH_HEADER_BYTES];
    int64_t last = MAX(lost->batch.offset_last, job->next);
    int64_t start = MAX(lost->batch.offset_last - MAX(lost->batch.offset_delta, 0), job->next);
    const struct producer *producer = producers_find(&job->producers, lost->producer_id);
    begin_empty(batch, start, last + 1, epochs_at(&job->epochs, last));
    if (producer != NULL && producer->txn_offset_first >= 0)
        store_be16(batch + BATCH_AT_ATTRIBUTES, BATCH_TRANSACTIONAL);
    store_be64(batch + BATCH_AT_MAX_TIMESTAMP, (uint64_t)lost->batch.timestamp_ms);
    store_be64(batch + BATCH_AT_PRODUCER_ID, (uint64_t)lost->producer_id);
    store_be16(batch + BATCH_AT_PRODUCER_EPOCH, (uint16_t)lost->epoch);
    store_be32(batch + BATCH_AT_BASE_SEQUENCE,
               (uint32_t)(lost->batch.sequence_last - (last - start)) & INT32_MAX);
    return finish_empty(job, batch, true);
}

static int write_marker(struct rewrite *job, const struct control_marker_batch *marker)
{
    uint8_t batch[CONTROL_MARKER_BYTES];
    struct batch_header header;
    control_marker_store(marker, batch);
    enum record_fault fault = batch_header_load(view_of(batch, sizeof(batch)), &header);
    assert(fault == RECORD_OK);
    sink_put(&job->buffer, batch, sizeof(batch));
    return index_last(job, &header);
}

/* Valid empty batches up to `end`. Followers take their leader epochs from the batches, so each
 * epoch gets its own. */
static int write_fillers(struct rewrite *job, int64_t end)
{
    const struct epochs *epochs = &job->epochs;
    int error = 0;
    for (uint32_t i = 0; error == 0 && job->next < end; i++) {
        int64_t until = i < epochs->count ? MIN(epochs->entries[i].start, end) : end;
        if (until > job->next) error = write_empty(job, until, epochs_at(epochs, job->next), true);
    }
    return error;
}

static int write_sequences(struct rewrite *job, struct sink *sequences, int64_t end)
{
    struct lost_sequence lost;
    int error = 0;
    while (error == 0 && job->next < end && lost_sequences_take(sequences, end, &lost))
        error = write_sequence(job, &lost);
    job->next = end;
    return error;
}

/* What stands for the lost offsets from `job->next` to below `end`. Deleted offsets get only their
 * markers and their producers' sequences, which every replay of the segment needs. */
static int write_lost(struct rewrite *job, const struct log_loss *range, int64_t end)
{
    if (job->next >= end) return 0;
    bool deleted = end <= job->log_start;
    struct sink sequences;
    sink_init(&sequences, job->scan.mem, UINT32_MAX);
    int error = deleted ? lost_sequences_find(job, range, end, &sequences) : 0;
    while (error == 0 && job->next < end) {
        struct control_marker_batch marker;
        int found = lost_markers_first(job, range, end, &marker);
        int64_t until = found == LOG_OK ? marker.base_offset : end;
        if (found < 0)
            error = found;
        else if (until == job->next)
            error = write_marker(job, &marker);
        else
            error = deleted ? write_sequences(job, &sequences, until) : write_fillers(job, until);
    }
    sink_free(&sequences);
    return error;
}

/* ---- intact batches -------------------------------------------------------------------------- */

static int source_failed(struct rewrite *job, int error)
{
    job->source_bad = disk_is_unreadable(error) || error == -ENOENT;
    return error;
}

/* The batch's leader epoch may have been damaged since the segment was checked. */
static int32_t epoch_of(const struct rewrite *job, const struct batch_header *header)
{
    if (!job->trusts_epochs || header->magic < 2 || header->leader_epoch == -1)
        return header->leader_epoch;
    int32_t known = epochs_at(&job->epochs, batch_last_offset(header));
    return known >= 0 ? known : header->leader_epoch;
}

/* Copy the batch at `at_bytes`. `range` is the next one, or NULL. */
static int copy_batch(struct rewrite *job, const struct log_loss *range)
{
    struct scan *scan = &job->scan;
    bool restamps = range != NULL && range->at_bytes == job->at_bytes;
    if (job->file == NULL) return source_failed(job, -ENOENT);
    scan->crc = false;
    scan_seek(scan, job->file, job->at_bytes,
              range == NULL || restamps ? job->size_bytes : range->at_bytes);
    enum scan_result result = scan_next(scan);
    if (result != SCAN_BATCH)
        return source_failed(job, result == SCAN_FAILED ? (int)scan->error : -EBADMSG);
    struct batch_header header = scan->header;
    struct view batch = scan_batch(scan);
    if (batch.null) return source_failed(job, (int)scan->error);
    int64_t end = range == NULL ? job->end : restamps ? range->end : range->start;
    if (!batch_crc_valid(&header, batch) || batch_walk_first(&header) < job->next ||
        batch_last_offset(&header) < batch_walk_first(&header) || batch_last_offset(&header) >= end)
        return source_failed(job, -EBADMSG);
    sink_put(&job->buffer, batch.data, batch.size);
    int32_t epoch = restamps ? range->epoch : epoch_of(job, &header);
    if ((restamps || epoch != header.leader_epoch) && job->buffer.fault == SINK_OK) {
        stamp(job->buffer.data + job->buffer.size_bytes - batch.size, batch.size,
              header.base_offset, epoch);
        job->healed_ranges++;
        job->next_range += restamps;
    }
    job->at_bytes += batch.size;
    return index_last(job, &header);
}

/* ---- damaged ranges -------------------------------------------------------------------------- */

/* Whether the producer state may lack the batch's transaction, which would pass for committed. */
static bool needs_acceptance(const struct rewrite *job,
                             const struct log_loss *range,
                             const struct batch_header *header)
{
    return (header->attributes & BATCH_TRANSACTIONAL) != 0 && range->start < job->unreplayed_end &&
           range->end > job->log_start && range->state != LOG_LOSS_ACCEPTED;
}

/* The range stays damaged with its own bytes, which are in the buffer's room, so that a later
 * rewrite can restore them. Bytes that were only unreadable would be valid in the new file. */
static int keep_damaged(struct rewrite *job, const struct log_loss *range)
{
    uint32_t size = range->end_bytes - range->at_bytes;
    struct log_loss left = {.start = range->start, .end = range->end, .place = range->place};
    if (range->unreadable) return LOG_HEAL_E_UNREADABLE;
    if (size > INT32_MAX - job->out_bytes) return -EFBIG;
    if (!loss_list_add(job->scan.mem, &job->left, &left)) return -ENOMEM;
    sink_used(&job->buffer, size);
    job->out_bytes += size;
    job->next = range->end;
    job->range_is_short = true;
    return flush(job);
}

/* If the range is one batch whose CRC matches, only its header was damaged, and its neighbours show
 * what that was. LOG_OK: it is written, or kept as it is. LOG_NOT_FOUND or -errno. */
static int write_restamped(struct rewrite *job, const struct log_loss *range)
{
    uint32_t size = range->end_bytes - range->at_bytes;
    struct batch_header header;
    if (job->file == NULL || size <= BATCH_HEADER_BYTES || size > RESTAMP_BYTES_MAX)
        return LOG_NOT_FOUND;
    uint8_t *batch = sink_room(&job->buffer, size);
    if (batch == NULL) return -ENOMEM;
    int error = disk_read_exactly(job->scan.io, job->file, batch, size, range->at_bytes);
    if (error < 0) return disk_is_unreadable(error) ? LOG_NOT_FOUND : error;
    bool has_its_offset = load_be64(batch + BATCH_AT_BASE_OFFSET) == (uint64_t)range->start;
    uint8_t damaged[BATCH_MAGIC_BYTES];
    memcpy(damaged, batch, sizeof(damaged));
    stamp(batch, size, range->start, range->epoch);
    if (batch_header_load(view_of(batch, size), &header) != RECORD_OK ||
        !batch_crc_valid(&header, view_of(batch, size)))
        return LOG_NOT_FOUND;
    int64_t end = batch_last_offset(&header) + 1;
    if (end > range->end || (end < range->end && !has_its_offset)) return LOG_NOT_FOUND;
    if (needs_acceptance(job, range, &header)) {
        memcpy(batch, damaged, sizeof(damaged));
        return keep_damaged(job, range);
    }
    sink_used(&job->buffer, size);
    job->healed_count += end - range->start;
    return index_last(job, &header);
}

/* The last offset that the segment's indexes can express. A corrupt range ends at the next
 * segment, which can be later, but its bytes cannot have had later offsets. */
static int64_t reach_of(const struct rewrite *job)
{
    return job->base + INT32_MAX;
}

/* No batch has come for the range's offsets from `job->next` to below `end`. */
static int give_up(struct rewrite *job, const struct log_loss *range, int64_t end)
{
    job->next = MAX(job->next, range->start);
    if (job->next == range->start && end == range->end && end > job->next) {
        int result = write_restamped(job, range);
        if (result != LOG_NOT_FOUND) return result;
    }
    if (range->place == LOG_LOSS_CORRUPT) end = MIN(end, reach_of(job));
    int64_t reach = MIN(end, reach_of(job));
    int error = write_lost(job, range, MIN(job->log_start, reach));
    job->next = MAX(job->next, MIN(job->log_start, end)); /* Those records are deleted. */
    if (error < 0 || end <= job->next) return error;
    job->range_is_short = true;
    if (range->state == LOG_LOSS_ACCEPTED && reach > job->next) {
        job->lost_count += reach - job->next;
        error = write_lost(job, range, reach);
        if (error < 0 || reach == end) return error;
    }
    if (range->unreadable) return LOG_HEAL_E_UNREADABLE;
    struct log_loss left = {.start = job->next, .end = end, .place = range->place};
    if (!loss_list_add(job->scan.mem, &job->left, &left)) return -ENOMEM;
    if (range->place == LOG_LOSS_CORRUPT) return write_empty(job, end, range->epoch, false);
    job->next = end;
    return 0;
}

static int end_range(struct rewrite *job, const struct log_loss *range)
{
    int error = give_up(job, range, range->end);
    bool replaced = !job->range_is_short && range->start < range->end;
    job->healed_ranges += !job->range_is_short;
    /* An earlier rewrite has already set aside what its empty batch stands for. */
    if (error == 0 && !replaced && job->file != NULL && range->end_bytes > range->at_bytes &&
        range->end_bytes - range->at_bytes != BATCH_HEADER_BYTES)
        error = log_salvage_corrupt(&job->salvage, &job->scan,
                                    &(struct log_salvage_range){job->file, range->at_bytes,
                                                                range->end_bytes, range->start});
    job->at_bytes = range->end_bytes;
    job->range_is_short = false;
    job->next_range++;
    return error;
}

static int write_patch(struct rewrite *job, const struct log_loss *range)
{
    struct batch_scan batches = batch_scan_of(job->patch.batches);
    struct batch_header header;
    struct view batch;
    int error = give_up(job, range, job->patch.start);
    while (error == 0 && batch_next(&batches, &header, &batch)) {
        if (range->place == LOG_LOSS_CORRUPT && batch_last_offset(&header) > reach_of(job)) break;
        sink_put(&job->buffer, batch.data, batch.size);
        error = index_last(job, &header);
    }
    job->healed_count += job->patch.end - job->patch.start;
    job->next = MAX(job->next, job->patch.end);
    return error;
}

/* ---- copying --------------------------------------------------------------------------------- */

/* Transactions may have begun in earlier segments. Damage in those leaves the state as good as the
 * log can know it. */
static int replay_earlier_segments(struct rewrite *job)
{
    struct io *io = job->scan.io;
    uint32_t at = job->base_count;
    int result = replay_snapshot(io, path_of(job, job->base, ".snapshot").text, &job->producers);
    while (result == LOG_NOT_FOUND && at > 0)
        result =
            replay_snapshot(io, path_of(job, job->bases[--at], ".snapshot").text, &job->producers);
    job->scan.crc = true;
    for (; at < job->base_count && result >= 0; at++) {
        result = replay_segment(&job->scan, path_of(job, job->bases[at], ".log").text,
                                &job->producers, NULL);
        if (disk_is_unreadable(result) || result == -ENOENT) result = LOG_E_DAMAGED;
    }
    job->scan.file = NULL; /* The source may get the address of a closed file. */
    return MIN(result, 0);
}

static int open_files(struct rewrite *job)
{
    struct io *io = job->scan.io;
    struct io_space space;
    if (io_disk_space(io, job->folder.text, &space) == 0 &&
        space.free_bytes < (uint64_t)job->size_bytes + SPARE_BYTES)
        return -ENOSPC;
    int replayed = job->replays ? replay_earlier_segments(job) : 0;
    if (replayed < 0) return replayed;
    if (job->size_bytes > 0) {
        int error =
            io_disk_open(io, path_of(job, job->source, ".log").text, IO_OPEN_READ, &job->file);
        if (error < 0) job->file = NULL;
        if (error < 0 && error != -ENOENT) return error;
    }
    return disk_create(io, new_path(job, ".log").text, IO_OPEN_TRUNCATE, &job->out);
}

/* LOG_OK, LOG_LATER or -errno. */
static int copy_step(struct rewrite *job)
{
    const struct log_loss *range =
        job->next_range < job->ranges.count ? &job->ranges.items[job->next_range] : NULL;
    int error = 0;
    if (job->at_bytes < (range == NULL ? job->size_bytes : range->at_bytes) ||
        (range != NULL && range->place == LOG_LOSS_HEADER))
        error = copy_batch(job, range);
    else if (range == NULL)
        return job->patch.start == INT64_MAX ? LOG_OK : -ECANCELED;
    else if (job->patch.start >= range->end)
        error = end_range(job, range);
    else
        return write_patch(job, range);
    return error < 0 ? error : LOG_LATER;
}

/* Each slice is synced, so that it can be read back from the device. */
int64_t rewrite_copy(struct io *io, void *argument)
{
    struct rewrite *job = argument;
    job->scan.io = io;
    int result = job->out == NULL ? open_files(job) : 0;
    if (result < 0) return result;
    uint64_t until_bytes = (uint64_t)job->out_bytes + SLICE_BYTES;
    do
        result = copy_step(job);
    while (result == LOG_LATER && job->out_bytes < until_bytes);
    int error = result < 0 ? result : flush(job);
    if (error == 0) error = io_disk_sync(io, job->out);
    if (error == 0 && job->out_bytes - job->verified_bytes >= SLICE_BYTES) error = verify(job);
    return error < 0 ? error : result;
}

/* ---- swapping -------------------------------------------------------------------------------- */

static int store_indexes(struct rewrite *job, struct io *io)
{
    segment_index_last_time(
        &(struct segment_indexes){job->base, &job->offsets, &job->times, &job->max_time});
    int error = 0;
    if (job->txns.count > 0) error = index_store(io, new_path(job, ".txnindex").text, &job->txns);
    if (error == 0) error = index_store(io, new_path(job, ".timeindex").text, &job->times);
    if (error == 0) error = index_store(io, new_path(job, ".index").text, &job->offsets);
    return error;
}

int64_t rewrite_swap(struct io *io, void *argument)
{
    struct rewrite *job = argument;
    job->scan.io = io;
    /* A remote copy may lack the healed batches. Retention relies on the time. */
    (void)io_disk_unlink(io, disk_join(job->folder.text, VERIFIED_OFFSET_NAME).text);
    io_disk_set_modified(io, job->out, job->modified_wall_ms);
    int error = io_disk_sync(io, job->out);
    if (error == 0) error = verify(job);
    if (error == 0) error = store_indexes(job, io);
    if (error == 0 && job->creates_next)
        error = segment_create_successor(io, job->folder.text, job->end);
    for (size_t i = job->txns.count == 0; i < ARRAY_SIZE(suffixes) && error == 0; i++) {
        bool last = i + 1 == ARRAY_SIZE(suffixes);
        if (last) error = io_disk_sync_dir(io, job->folder.text);
        if (error == 0)
            error = disk_rename(io, new_path(job, suffixes[i]).text,
                                path_of(job, job->base, suffixes[i]).text);
        job->replaced = last && error == 0;
    }
    return error < 0 ? error : io_disk_sync_dir(io, job->folder.text);
}

int64_t rewrite_undo(struct io *io, void *argument)
{
    struct rewrite *job = argument;
    io_disk_close(io, job->out);
    job->out = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++)
        (void)io_disk_unlink(io, new_path(job, suffixes[i]).text); /* Or the next start does. */
    return LOG_OK;
}
