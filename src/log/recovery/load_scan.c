/* load_scan.c - opens and recovers segments, and replays their batches.
 *
 * Opening trusts an inactive segment's files, whose indexes are loaded at first use, and scans the
 * active segment from its last index entry to find the end. Recovering checks every batch's CRC,
 * rebuilds the indexes, replays epochs and producers, and truncates an invalid tail. No CRC covers
 * a base offset, so a batch that does not follow its predecessor is invalid too. Invalid bytes
 * among flushed batches become a suspected range of the log, if the replay can do without them. */
#include <errno.h>

#include "log/format/batch_walk.h"
#include "log/format/bit_flip.h"
#include "log/format/names.h"
#include "log/partition/partition_dir.h"
#include "log/partition/replay.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/recovery/load.h"

#define LOAD_INDEX_MAX (512u * 1024u * 1024u)

int load_open_file(struct load *load, int64_t base, int flags, struct io_file **file)
{
    struct segment_name name = names_segment_file(base, ".log");
    return io_disk_open(load->io, load_path(load, name.text), flags, file);
}

void load_close_file(struct load *load, struct io_file *file)
{
    load->scan.file = NULL;
    load->scan.window_bytes = 0;
    io_disk_close(load->io, file);
}

/* Invalid bytes below this offset are no torn write. */
static int64_t load_flushed_end(const struct load *load)
{
    return MAX(load->recovery_point, load->reload_end);
}

static bool load_gap_is_one_bit(const struct load *load, const struct segment *segment)
{
    return segment == log_active(load->log) &&
           __builtin_popcountll((uint64_t)(load->scan.header.base_offset ^ load->end)) == 1;
}

/* No batch confirms the base offset of the log's last one. It has a flipped bit if the batch would
 * end at the recovery point without the gap before it. */
static bool load_is_displaced(const struct load *load, const struct segment *segment)
{
    const struct scan *scan = &load->scan;
    return load_gap_is_one_bit(load, segment) && scan->at == scan->end &&
           load_flushed_end(load) - load->end - 1 == scan->header.last_offset_delta;
}

/* There is an offset gap before the current batch, as compaction leaves. But if the next batch
 * overlaps it, its base offset is corrupt. SCAN_BATCH: it is plausible. */
static enum scan_result load_check_after_gap(struct load *load, const struct segment *segment)
{
    struct scan *scan = &load->scan;
    bool crc = scan->crc;
    uint64_t at_bytes = scan->at - batch_size(&scan->header);
    int64_t last = batch_last_offset(&scan->header);
    /* If recovery cuts the log after it, nothing could ever contradict its offset. */
    bool needs_next = crc && last >= load_flushed_end(load) && load_gap_is_one_bit(load, segment);
    scan->crc = false;
    enum scan_result next = scan_next(scan);
    if (next == SCAN_FAILED) return next;
    bool wrong = next == SCAN_BATCH && scan->header.magic >= 2 && scan->header.base_offset <= last;
    /* A torn write may follow a real gap, but the recovery point does not lie inside one. */
    bool spans_flushed_end = load->end < load_flushed_end(load);
    wrong |= needs_next && (next == SCAN_BAD || (next == SCAN_PART && spans_flushed_end));
    scan->crc = crc;
    scan->at = at_bytes;
    return wrong ? SCAN_BAD : scan_next(scan);
}

/* The offset after a segment, or INT64_MAX for the last. */
static int64_t load_segment_end(const struct load *load, const struct segment *segment)
{
    uint32_t next = log_segment_floor(load->log, segment->base) + 1;
    return next < load->log->segment_count ? load->log->segments[next]->base : INT64_MAX;
}

/* Scan the next batch. It is invalid if it begins below `load->end`, or if a gap takes it into the
 * next segment. */
static enum scan_result load_next(struct load *load, const struct segment *segment)
{
    struct scan *scan = &load->scan;
    enum scan_result result = scan_next(scan);
    if (result != SCAN_BATCH) return result;
    const struct batch_header *header = &scan->header;
    if (header->magic >= 2 && header->base_offset > load->end) {
        /* The metadata log has no gaps. Only a recovery knows where the previous batch ended. */
        bool is_dense = load->log->kind == LOG_KIND_METADATA && scan->crc;
        if (is_dense || batch_last_offset(header) >= load_segment_end(load, segment) ||
            load_is_displaced(load, segment) ||
            (scan->crc && scan_refutes_gap(scan, load->end, INT64_MAX))) {
            scan->at -= batch_size(header);
            return SCAN_BAD;
        }
        result = load_check_after_gap(load, segment);
        if (result != SCAN_BATCH) return result;
    }
    int64_t last = batch_last_offset(header);
    bool ordered =
        last >= load->end && last - segment->base <= INT32_MAX && last >= segment->base &&
        (header->magic < 2 || (header->base_offset >= load->end && header->last_offset_delta >= 0));
    if (ordered) return SCAN_BATCH;
    scan->at -= batch_size(header);
    return SCAN_BAD;
}

/* ---- replay ---------------------------------------------------------------------------------- */

/* Each epoch of the metadata log begins with a control batch. A node that believed another batch
 * would claim a later log than it has, in elections too. */
static int load_feed_epoch(struct load *load)
{
    const struct batch_header *header = &load->scan.header;
    bool rises = load->previous_epoch > 0 && header->leader_epoch > load->previous_epoch;
    load->previous_epoch = header->leader_epoch;
    if (rises && load->log->kind == LOG_KIND_METADATA && (header->attributes & BATCH_CONTROL) == 0)
        return 0;
    return log_replay_epoch(load->log, &load->scan, load->recovery_point);
}

/* The replay skips to `offset`. */
static void load_note_gap(struct load *load, int64_t offset)
{
    const struct producers *producers = &load->log->producers;
    load->gap_in_transaction |= offset > producers->offset_end && !list_empty(&producers->open);
}

static int load_feed_producers(struct load *load, struct index *txns)
{
    const struct batch_header *header = &load->scan.header;
    /* Its transaction may have begun in skipped bytes, whose records would pass for committed. */
    if (header->magic >= 2 && (header->attributes & BATCH_TRANSACTIONAL) != 0 &&
        load->unreplayed_end > MAX(load->log->checkpoint.start, 0) && load->has_copies &&
        !load->accepts_damage) {
        load->damaged = true;
        return -EIO;
    }
    bool emptied = header->magic >= 2 && header->record_count == 0;
    load_note_gap(load, emptied ? INT64_MAX : header->base_offset);
    return log_replay_producer(load->log, &load->scan, txns);
}

/* ---- recovery -------------------------------------------------------------------------------- */

/* Unlike Kafka, this server flushes a segment before it writes to the next one. Above the recovery
 * point, only the batches tell their leader epochs, so the log's first is needed. */
static int64_t load_skippable_end(const struct load *load, const struct segment *segment)
{
    const struct log *log = load->log;
    uint32_t next = log_segment_floor(log, segment->base) + 1;
    bool is_flushed = load->found_at_start && log->directory->durable_watermarks &&
                      log->kind == LOG_KIND_REPLICA && next < log->segment_count &&
                      log->segments[next]->size_bytes > 0 && log_epoch_at(log, load->end) >= 0;
    return MAX(load->recovery_point, is_flushed ? log->segments[next]->base : 0);
}

/* Whether a replay may pass invalid bytes with the offsets from `load->end` to below `end`. They
 * must have been flushed, or they may be a torn write. A lost transaction marker would leave the
 * producer state wrong for good, so DeleteRecords excuses it only without a better copy. */
static bool load_may_skip(const struct load *load, const struct segment *segment, int64_t end)
{
    const struct log *log = load->log;
    if (end > load_skippable_end(load, segment)) return false;
    if (end <= log->producers.offset_end) return true;
    bool prefers_copy = load->has_copies && !load->accepts_damage;
    if (end <= log->checkpoint.start) return !prefers_copy || list_empty(&log->producers.open);
    return log->kind == LOG_KIND_REPLICA && list_empty(&log->producers.open) &&
           !producers_have_markers(&log->producers);
}

/* Go on after the invalid or unreadable bytes at `at_bytes`. SCAN_BATCH: the scan is at the next
 * intact batch or at the end, and the range is listed. SCAN_BAD: the replay must stop. */
static enum scan_result load_skip(struct load *load,
                                  const struct segment *segment,
                                  uint32_t at_bytes)
{
    struct scan *scan = &load->scan;
    if (load->end >= load_skippable_end(load, segment)) return SCAN_BAD;
    bool crc = scan->crc;
    struct batch_walk walk = {
        .scan = scan,
        .base = segment->base,
        .end = load_segment_end(load, segment),
        .sparse = !load->configured || load->config.cleanup_compact,
        .size_bytes = (uint32_t)scan->end,
        .at_bytes = at_bytes,
        .next = load->end,
    };
    enum batch_walk_step step = BATCH_WALK_SEARCH;
    while (step == BATCH_WALK_SEARCH)
        step = batch_walk_next(&walk);
    scan->crc = crc;
    if (step == BATCH_WALK_FAILED) return SCAN_FAILED;
    if (step != BATCH_WALK_DAMAGE) return SCAN_BAD;
    /* DeleteRecords up to the log end offset is the way past a corrupt last batch. */
    bool all_deleted = load->log->checkpoint.start == load->recovery_point;
    int64_t end =
        walk.damage.end == INT64_MAX && all_deleted ? load->recovery_point : walk.damage.end;
    if (!load_may_skip(load, segment, end)) return SCAN_BAD;
    scan->error = load_suspect(load, (struct log_loss){.start = load->end,
                                                       .end = end,
                                                       .place = LOG_LOSS_CORRUPT,
                                                       .unreadable = walk.damage.unreadable});
    if (crc && end > load->log->producers.offset_end) load->unreplayed_end = end;
    scan->at = walk.at_bytes;
    load->end = end;
    return scan->error < 0 ? SCAN_FAILED : SCAN_BATCH;
}

/* As load_next(), but passes the bytes that load_skip() may pass. A read error at which it stops
 * gives SCAN_BAD too, and sets `unreadable`. `*intact_bytes` is where the result begins. */
static enum scan_result load_next_intact(struct load *load,
                                         const struct segment *segment,
                                         uint32_t *intact_bytes)
{
    for (;;) {
        *intact_bytes = (uint32_t)load->scan.at;
        enum scan_result result = load_next(load, segment);
        bool unreadable = result == SCAN_FAILED && disk_is_unreadable(load->scan.error);
        if (result == SCAN_BATCH || result == SCAN_END || (result == SCAN_FAILED && !unreadable))
            return result;
        result = load_skip(load, segment, *intact_bytes);
        load->unreadable = result == SCAN_BAD && unreadable;
        if (result != SCAN_BATCH) return result;
    }
}

/* Index and replay every valid batch. `*why` is what ended the scan, and `*durable` is the number
 * of bytes below the recovery point. */
static int recover_scan(struct load *load,
                        struct segment *segment,
                        enum scan_result *why,
                        uint32_t *durable)
{
    *durable = segment->size_bytes;
    for (;;) {
        uint32_t at_bytes = 0;
        *why = load_next_intact(load, segment, &at_bytes);
        if (at_bytes > segment->size_bytes) *durable = segment->size_bytes = at_bytes;
        if (*why == SCAN_FAILED) return (int)load->scan.error;
        if (*why != SCAN_BATCH) return 0;
        const struct batch_header *header = &load->scan.header;
        if (!segment_reserve_entries(load->mem, segment, 1)) return -ENOMEM;
        if (batch_last_offset(header) < load->recovery_point) *durable = (uint32_t)load->scan.at;
        segment_add_batch(segment, load->config.index_interval_bytes, header, at_bytes);
        segment->size_bytes = (uint32_t)load->scan.at;
        load->end = batch_last_offset(header) + 1;
        int error = load_feed_epoch(load);
        if (error == 0 && load->end > load->log->producers.offset_end) /* Not in the snapshot. */
            error = load_feed_producers(load, &segment->txns);
        if (error < 0) return error;
    }
}

static void recover_reset(struct load *load, struct segment *segment)
{
    struct index *const indexes[] = {&segment->offsets, &segment->times, &segment->txns};
    for (size_t i = 0; i < ARRAY_SIZE(indexes); i++) {
        uint8_t width = indexes[i]->width;
        index_unload(load->mem, indexes[i]);
        *indexes[i] = index_new(width);
    }
    segment->max_time = (struct segment_times){-1, -1};
    segment->times_known = segment->first_known = true;
    segment->first_timestamp_ms = -1;
    segment->since_index_bytes = 0;
    segment->size_bytes = 0;
    segment->sealed = false;
    segment->txns_unverified = 0;
}

/* Rewrite the bytes from `at` on. They may be only in the page cache: after a failed sync the
 * kernel treats such pages as clean, and a later sync, even by another process, would skip them. */
static int recover_rewrite(struct load *load, struct io_file *file, uint64_t at, uint64_t end)
{
    struct scan *scan = &load->scan;
    scan->window_bytes = 0; /* Its memory is used here. */
    while (at < end) {
        size_t size = (size_t)MIN((uint64_t)scan->capacity, end - at);
        int64_t got = io_disk_read(load->io, file, scan->window, size, at);
        if (got < 0) return (int)got;
        if ((size_t)got != size) return -EIO;
        int64_t put = io_disk_write(load->io, file, scan->window, size, at);
        if (put < 0) return (int)put;
        at += size;
    }
    return 0;
}

/* Truncate the segment after its last valid batch. A torn write cannot be told from corruption by
 * its position, because the recovery point may be old or missing. So the bytes are kept if a valid
 * batch follows, or if the checkpoint says that they were committed. */
static int recover_cut(struct load *load,
                       const struct segment *segment,
                       struct io_file *file,
                       uint64_t size)
{
    struct log *log = load->log;
    struct log_salvage_range tail = {file, segment->size_bytes, size, load->end};
    bool uncommitted = load->end >= log->checkpoint.watermark && !load->accepts_damage;
    load->salvage_reason = LOG_REMOVAL_DAMAGED;
    load->salvage_first = load->end;
    int error = log->kind == LOG_KIND_FUTURE
                    ? 0
                    : log_salvage_tail(&load->salvage, &load->scan, &tail, uncommitted);
    if (error < 0) return error;
    log->recovery.cut_bytes += size - segment->size_bytes;
    return io_disk_truncate(load->io, file, segment->size_bytes);
}

int load_segment_recover(struct load *load, struct segment *segment, bool *cut)
{
    struct log_recovery *found = &load->log->recovery;
    struct io_file *file;
    int error = load_open_file(load, segment->base, IO_OPEN_WRITE, &file);
    if (error < 0) return error;
    uint32_t from = load->resume_bytes; /* Only for the first segment. */
    load->resume_bytes = 0;
    if (from == 0) recover_reset(load, segment);
    segment->size_bytes = segment->resume_bytes = from;
    load->end = MAX(load->end, segment->base);
    int64_t size = io_disk_size(load->io, file);
    enum scan_result why = SCAN_END;
    uint32_t durable = 0;
    if (size > INT32_MAX) size = INT32_MAX; /* Positions have 31 bits. */
    if (size < 0) error = (int)size;
    if (error == 0) {
        scan_seek(&load->scan, file, from, (uint64_t)size);
        load->scan.crc = true;
        error = recover_scan(load, segment, &why, &durable);
        load->scan.crc = false;
        found->segments++;
        found->scanned_bytes += (uint64_t)size - from;
    }
    *cut = why != SCAN_END;
    /* A read error says nothing about what was written, so only an operator lets that be cut. */
    if (error == 0 && *cut &&
        (load->end < load_flushed_end(load) || (load->unreadable && !load->accepts_damage)))
        load->damaged = true;
    if (error == 0 && *cut && !load->damaged)
        error = recover_cut(load, segment, file, (uint64_t)size);
    if (error == 0 && !load->damaged)
        error = recover_rewrite(load, file, durable, segment->size_bytes);
    if (error == 0 && !load->damaged) {
        /* The records are unchanged, and verified_offset.h relies on the time. */
        if (!*cut && durable < segment->size_bytes)
            io_disk_set_modified(load->io, file, segment->modified_wall_ms);
        /* An earlier segment or a truncation must be durable before other files change. */
        bool may_wait = segment == log_active(load->log) && !*cut;
        error = sync_group_add_file(may_wait ? load->syncs : NULL, load->io, file);
        file = NULL;
    }
    load_close_file(load, file);
    if (error == 0 && !segment_reserve_entries(load->mem, segment, 0)) error = -ENOMEM;
    return error;
}

/* ---- opening --------------------------------------------------------------------------------- */

int load_index(struct load *load, struct segment *segment, struct index *index)
{
    const char *suffix = index->width == INDEX_OFFSET_BYTES ? ".index"
                         : index->width == INDEX_TIME_BYTES ? ".timeindex"
                                                            : ".txnindex";
    struct segment_name name = names_segment_file(segment->base, suffix);
    int error = index_load(load->io, load->mem, load_path(load, name.text), LOAD_INDEX_MAX, index);
    if (disk_is_unreadable(error)) { /* Writing a part of a bad sector would fail too. */
        struct segment_name offsets = names_segment_file(segment->base, ".index");
        int removed = disk_unlink_if_there(load->io, load_path(load, offsets.text));
        if (removed == 0) removed = io_disk_sync_dir(load->io, load_path(load, NULL));
        if (removed == 0) removed = disk_unlink_if_there(load->io, load_path(load, name.text));
        if (removed < 0) return removed;
    }
    /* The index of a compacted segment cannot be verified later. */
    if (error == 0 && index->width == INDEX_TXN_BYTES && index->count > 0) {
        struct disk_bytes bytes = {.data = index->entries,
                                   .size_bytes = index->count * index->width};
        error = bit_flip_correct(load->io, load->path.text, &bytes);
        if (error > 0) return LOG_NOT_FOUND; /* An outdated CRC could fit by chance. */
    }
    if (load_may_rebuild(error)) return LOG_NOT_FOUND;
    return error < 0 ? error : LOG_OK;
}

static int open_index(struct load *load, struct segment *segment, struct index *index)
{
    int result = load_index(load, segment, index);
    if (result != LOG_OK) return result;
    return index_valid(index, segment->base, segment->size_bytes) ? LOG_OK : LOG_NOT_FOUND;
}

/* Scan from the active segment's last index entry to its end. LOG_NOT_FOUND: it needs recovery. */
static int open_tail(struct load *load, struct segment *segment, struct io_file *file)
{
    uint32_t from = 0;
    load->end = MAX(load->end, segment->base);
    if (segment->offsets.count > 0) {
        struct index_offset last = index_get_offset(&segment->offsets, segment->offsets.count - 1);
        from = last.at_bytes;
    }
    scan_seek(&load->scan, file, from, segment->size_bytes);
    bool matched = from == 0;
    for (;;) {
        enum scan_result result = load_next(load, segment);
        if (result == SCAN_FAILED && !disk_is_unreadable(load->scan.error))
            return (int)load->scan.error;
        if (result == SCAN_END) return matched ? LOG_OK : LOG_NOT_FOUND;
        if (result != SCAN_BATCH) return LOG_NOT_FOUND;
        int64_t last = batch_last_offset(&load->scan.header);
        struct index_offset entry;
        matched |= index_floor_offset(&segment->offsets, INT32_MAX, &entry) &&
                   last - segment->base == entry.relative;
        load->end = last + 1;
    }
}

/* MaxTimestamp of the first batch: it decides when the segment is rolled. */
int load_first(struct load *load, struct segment *segment, struct io_file *file)
{
    segment->first_timestamp_ms = -1;
    if (segment->size_bytes == 0) return LOG_OK;
    scan_seek(&load->scan, file, 0, segment->size_bytes);
    enum scan_result result = scan_next(&load->scan);
    if (result == SCAN_FAILED && !disk_is_unreadable(load->scan.error))
        return (int)load->scan.error;
    if (result == SCAN_BATCH) segment->first_timestamp_ms = load->scan.header.max_timestamp;
    return LOG_OK;
}

int load_times(struct load *load, struct segment *segment, struct io_file *file, uint32_t end)
{
    struct index_loader loader = {
        .base = segment->base,
        .bytes = end,
        .offsets = segment->offsets,
        .times = segment->times,
        .times_path =
            disk_join(load_path(load, NULL), names_segment_file(segment->base, ".timeindex").text),
        .max_time = {-1, -1},
    };
    bool valid;
    int error = index_loader_verify_times(&loader, file, &load->scan, &valid);
    if (error < 0) return error;
    if (!valid) return LOG_NOT_FOUND;
    segment->max_time = loader.max_time;
    return LOG_OK;
}

static int open_active(struct load *load, struct segment *segment)
{
    int result = open_index(load, segment, &segment->offsets);
    if (result == LOG_OK) result = open_index(load, segment, &segment->times);
    if (result != LOG_OK) return result;
    struct io_file *file;
    int error = load_open_file(load, segment->base, IO_OPEN_READ, &file);
    if (error < 0) return error;
    result = open_tail(load, segment, file);
    if (result == LOG_OK) result = load_first(load, segment, file);
    if (result == LOG_OK && segment->times.count > 0)
        result = load_times(load, segment, file, segment->size_bytes);
    load_close_file(load, file);
    return result;
}

int load_segment_open(struct load *load, struct segment *segment, const struct load_base *at)
{
    struct segment_name name = names_segment_file(segment->base, ".log");
    struct io_stat stat;
    int error = io_disk_stat(load->io, load_path(load, name.text), &stat);
    if (error < 0) return error;
    segment->modified_wall_ms = segment->created_wall_ms = stat.modified_wall_ms;
    segment->has_file = true;
    if (stat.size_bytes > INT32_MAX) return LOG_NOT_FOUND;
    segment->size_bytes = (uint32_t)stat.size_bytes;
    if ((at->kinds & LOAD_OFFSETS) == 0) return LOG_NOT_FOUND;
    if (at->kinds & LOAD_TXNS) {
        int result = open_index(load, segment, &segment->txns);
        if (result != LOG_OK) return result;
        segment->txns_unverified = segment->txns.count;
    }
    bool active = true;
    for (const struct load_base *next = at + 1; next < load->bases + load->base_count; next++)
        active = active && (next->kinds & LOAD_LOG) == 0;
    if (active) /* After an unclean stop it is recovered anyway. */
        return load->recover_from != INT64_MAX ? LOG_OK : open_active(load, segment);
    segment->offsets.loaded = segment->times.loaded = false;
    segment->times_known = segment->first_known = false;
    segment->sealed = true;
    return (at->kinds & LOAD_TIMES) != 0 ? LOG_OK : LOG_NOT_FOUND;
}

/* ---- epochs and producers from the batches --------------------------------------------------- */

int load_each(struct load *load, int64_t from, int64_t to, int (*feed)(struct load *load))
{
    struct log *log = load->log;
    int error = 0;
    int64_t end = load->end;
    for (uint32_t i = 0; i < log->segment_count && error == 0; i++) {
        struct segment *segment = log->segments[i];
        bool below = i + 1 < log->segment_count && log->segments[i + 1]->base <= from;
        if (below || segment->base >= to || segment->size_bytes == 0) continue;
        struct io_file *file;
        error = load_open_file(load, segment->base, IO_OPEN_READ, &file);
        if (error < 0) break;
        scan_seek(&load->scan, file, 0, segment->size_bytes);
        load->end = segment->base;
        enum scan_result result = SCAN_END;
        uint32_t at_bytes = 0;
        while (error == 0 && (result = load_next_intact(load, segment, &at_bytes)) == SCAN_BATCH) {
            int64_t last = batch_last_offset(&load->scan.header);
            load->end = last + 1;
            if (last >= to) break;
            if (last >= from) error = feed(load);
        }
        if (error == 0 && result == SCAN_FAILED) error = (int)load->scan.error;
        load_close_file(load, file);
        bool needs_all = load->unreadable || load->scan.crc;
        if (error == 0 && result == SCAN_BAD && needs_all && load->end < to) {
            load->damaged = true;
            return -EIO;
        }
    }
    load->end = end;
    return error;
}

int load_epochs_rebuild(struct load *load)
{
    load->log->recovery.index_errors++;
    log_clear_epochs(load->log); /* Recovery has added only the latest ones. */
    return load_each(load, 0, INT64_MAX, load_feed_epoch);
}

/* Ends the walk at a message of an older format, which has no epoch. */
static int early_epoch_feed(struct load *load)
{
    const struct batch_header *header = &load->scan.header;
    if (header->magic < 2 || header->base_offset >= load->epochs_from) return LOG_NOT_FOUND;
    return load_feed_epoch(load);
}

int load_epochs_extend(struct load *load)
{
    struct log *log = load->log;
    int64_t to = log->epochs.count == 0 ? log->end : log->epochs.entries[0].start;
    if (to <= log->local_start) return 0;
    struct epochs later = log_detach_epochs(log);
    load->epochs_from = to; /* After DeleteRecords it may lie inside a batch. */
    int error = load_each(load, log->local_start, log->end, early_epoch_feed);
    if (error == 0 || error == LOG_NOT_FOUND) return log_attach_epochs(log, load->mem, &later);
    epochs_free(load->mem, &later);
    return error;
}

static int replay_feed(struct load *load)
{
    return load_feed_producers(load, NULL);
}

int load_producers_replay(struct load *load, int64_t from, int64_t to)
{
    /* A skipped or corrupt batch can hide an open transaction, so another copy is better. */
    load->scan.crc = load->has_copies && !load->accepts_damage;
    int error = from < to ? load_each(load, from, to, replay_feed) : 0;
    load->scan.crc = false;
    load_note_gap(load, to);
    log_replayed_to(load->log, to);
    return error;
}

static int fresh_feed(struct load *load)
{
    return replay_batch(&load->scan, load->fresh, NULL);
}

/* A snapshot can name a transaction whose marker was removed later. Compaction removes a marker
 * only after the transaction's records, so a replay without a snapshot finds those that are open.
 */
int load_end_compacted_transactions(struct load *load)
{
    const struct producers *producers = &load->log->producers;
    load_note_gap(load, load->log->end);
    bool in_cleaned_part =
        !list_empty(&producers->open) &&
        container_of(producers->open.next, struct producer_txn, link)->offset_first <
            load->log->checkpoint.cleaner;
    if (!load->gap_in_transaction && !in_cleaned_part) return 0;
    struct producers fresh;
    producers_init(&fresh, load->mem, producers->map.seed);
    load->fresh = &fresh;
    int error = load_each(load, 0, INT64_MAX, fresh_feed);
    load->fresh = NULL;
    /* Without a gap, a transaction that begins below the first segment has only lost its start. */
    int64_t from = load->gap_in_transaction ? 0 : load->log->segments[0]->base;
    if (error == 0) log_adopt_open_transactions(load->log, &fresh, from);
    producers_free(&fresh);
    return error;
}

int load_producers_snapshot(struct load *load, int64_t at_most)
{
    struct log *log = load->log;
    for (uint32_t i = load->base_count; i > 0; i--) {
        struct load_base *at = &load->bases[i - 1];
        if (at->base > at_most || (at->kinds & LOAD_SNAPSHOT) == 0) continue;
        if (at->base < log->segments[0]->base) break; /* The batches that follow it are deleted. */
        struct segment_name name = names_segment_file(at->base, ".snapshot");
        struct disk_path path = log_path(log, name.text);
        load->path = path;
        struct disk_bytes bytes;
        int error = disk_read_whole(load->io, load->mem, path.text, LOAD_INDEX_MAX, &bytes);
        if (error < 0 && !load_may_rebuild(error)) return error;
        int result = LOG_E_DAMAGED;
        if (error == 0)
            result = log_load_producers(log, view_of(bytes.data, bytes.size_bytes), at->base,
                                        load->wall_ms, load->config.producer_id_expiration_ms);
        disk_free(load->mem, &bytes);
        if (result == LOG_E_MEMORY) return -ENOMEM;
        if (result == LOG_OK) return 0;
        log->recovery.index_errors++;
        error = disk_unlink_if_there(load->io, path.text);
        if (error < 0) return error;
        at->kinds &= ~LOAD_SNAPSHOT;
    }
    return load_check_replay(load);
}
