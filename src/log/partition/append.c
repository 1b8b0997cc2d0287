/* append.c - assigns offsets to batches and queues their write.
 *
 * 1. Check: validate the batches (record/) and their producer's sequence (producers.h).
 * 2. Reserve: allocate everything that the append needs, and roll if necessary.
 * 3. Apply, which cannot fail: stamp offsets and epoch into the buffer, queue the write, index the
 *    batches, and apply them to the log (update.h). */
#include <errno.h>

#include "base/copy_ranges.h"
#include "log/format/scan.h"
#include "log/partition/journaling.h"
#include "log/partition/loss/damage.h"
#include "log/partition/loss/lost_offsets.h"
#include "log/partition/partition_dir.h"
#include "log/partition/peek.h"
#include "log/partition/producers_promoted.h"
#include "log/partition/roll.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/partition/write.h"
#include "log/segment/file_cache.h"
#include "log/shard/space_claims.h"
#include "record/batch_prepare.h"

/* An append in progress: complete, validated batches in a buffer. */
struct append {
    struct log *log;
    const struct log_append *in;
    struct buf *buf; /* Holds one reference. */
    uint32_t at_bytes;
    uint32_t size_bytes;
    uint32_t batch_count;
    const struct batch_header *header; /* Of the only batch, unstamped; or NULL. */
    int64_t offset_first;
    int64_t offset_last;      /* Of the last batch. */
    int64_t max_timestamp_ms; /* Over all of them. */
    bool has_one_timestamp;
    bool append_time;
    bool keeps_offsets;
};

static uint8_t *append_bytes(const struct append *append)
{
    return append->buf->data + append->at_bytes;
}

/* ---- check: client and coordinator ----------------------------------------------------------- */

static int32_t append_level(const struct log_config *config)
{
    switch (config->compression) {
    case CODEC_GZIP: return config->compression_gzip_level;
    case CODEC_LZ4: return config->compression_lz4_level;
    case CODEC_ZSTD: return config->compression_zstd_level;
    default: return COMPRESS_LEVEL_DEFAULT;
    }
}

void log_batch_rules(const struct log *log, const struct log_append *in, struct batch_rules *out)
{
    const struct log_config *config = &log->config;
    *out = (struct batch_rules){
        .origin = in->origin == LOG_CLIENT ? BATCH_FROM_CLIENT : BATCH_FROM_COORDINATOR,
        .produce_version = in->produce_version,
        .message_bytes_max = config->max_message_bytes,
        .decompressed_bytes_max = config->max_decompressed_bytes,
        .compacted = config->cleanup_compact,
        .append_time = config->log_append_time,
        .header_only = config->header_only,
        .codec = config->compression,
        .level = append_level(config),
        .before_max_ms = config->timestamp_before_max_ms,
        .after_max_ms = config->timestamp_after_max_ms,
        .wall_ms = in->wall_ms,
    };
}

/* May the batch's producer write it? Fills `out` for a duplicate. */
static int append_producer(const struct append *append,
                           const struct batch_verdict *verdict,
                           struct log_appended *out)
{
    const struct log *log = append->log;
    const struct batch_header *header = &verdict->header;
    struct producer_marker marker;
    struct view batch = view_of(append_bytes(append), append->size_bytes);
    if (!producers_marker(header, batch, &marker)) {
        out->fault = RECORD_CONTROL;
        return LOG_E_INVALID;
    }
    marker.txn_version = append->in->marker_txn_version;
    struct producer_batch first_time;
    bool may_be_from_source = append->in->leader_epoch >= COPY_RANGE_EPOCHS &&
                              append->in->origin == LOG_CLIENT && header->producer_id >= 0 &&
                              (header->attributes & BATCH_TRANSACTIONAL) == 0;
    int result =
        may_be_from_source
            ? producers_check_promoted(append->log, verdict, batch, &first_time)
            : producers_check(&log->producers, header, &marker, append->in->origin, &first_time);
    if (result == LOG_DUPLICATE) {
        out->offset_first = first_time.offset_last - first_time.offset_delta;
        out->offset_end = first_time.offset_last + 1;
        out->append_time_ms = first_time.timestamp_ms;
    }
    return result;
}

static int append_check_prepared(struct append *append,
                                 const struct batch_prepared *prepared,
                                 struct log_appended *out)
{
    struct log *log = append->log;
    const struct batch_verdict *verdict = &prepared->verdict;
    if (prepared->empty) return LOG_OK; /* Nothing to append, as in Kafka 3.9. */
    out->fault = verdict->fault;
    out->error_total = verdict->error_total;
    if (verdict->fault != RECORD_OK)
        return verdict->fault == RECORD_MEMORY ? LOG_E_MEMORY : LOG_E_INVALID;
    append->size_bytes = verdict->size_bytes;
    if (prepared->rebuilt != NULL) {
        buf_release(append->buf);
        append->buf = buf_hold(prepared->rebuilt);
        append->at_bytes = 0;
        append->size_bytes = prepared->rebuilt->size_bytes;
    }
    if (append->size_bytes > log->config.segment_bytes) return LOG_E_SEGMENT;

    int result = append_producer(append, verdict, out);
    if (result != LOG_OK) return result;
    append->batch_count = 1;
    append->offset_first = log->end;
    append->offset_last = log->end + verdict->header.last_offset_delta;
    append->append_time = verdict->append_time;
    append->has_one_timestamp = verdict->has_one_timestamp;
    append->max_timestamp_ms =
        verdict->append_time ? append->in->wall_ms : verdict->max_timestamp_ms;
    return LOG_OK;
}

static int append_check_leader(struct append *append, struct log_appended *out)
{
    const struct batch_prepared *given = append->in->prepared;
    if (given != NULL) {
        append->header = &given->verdict.header;
        out->errors = given->verdict.errors;
        out->error_count = given->verdict.error_count;
        return append_check_prepared(append, given, out);
    }
    struct logs *logs = append->log->logs;
    struct batch_rules rules;
    struct batch_prepared own;
    log_batch_rules(append->log, append->in, &rules);
    batch_prepare(&logs->queues->compress, &rules,
                  view_of(append_bytes(append), append->size_bytes), &own);
    int result = append_check_prepared(append, &own, out);
    batch_prepared_free(logs->mem, &own);
    return result;
}

/* ---- check: follower ------------------------------------------------------------------------- */

static int append_check_follower(struct append *append, struct log_appended *out)
{
    const struct log *log = append->log;
    struct batch_scan scan = batch_scan_of(view_of(append_bytes(append), append->size_bytes));
    struct batch_header header;
    struct view batch;
    int64_t next = log->end;
    uint32_t size = 0;
    append->max_timestamp_ms = -1;
    while (batch_next(&scan, &header, &batch)) {
        if (header.magic == 2 && header.leader_epoch > append->in->leader_epoch) break;
        if (!batch_crc_valid(&header, batch)) {
            scan.fault = RECORD_CRC;
            break;
        }
        if (header.base_offset < next) return LOG_E_ORDER;
        /* A new segment must not begin above the first offset inside a compressed message. */
        bool hides_first = scan_is_wrapper(&header) && header.base_offset - next <= INT32_MAX;
        if (append->batch_count == 0)
            append->offset_first = hides_first ? next : header.base_offset;
        /* One append goes to one segment. The caller continues from the new log end. */
        if (batch_last_offset(&header) - append->offset_first > INT32_MAX) break;
        append->offset_last = batch_last_offset(&header);
        if (append->offset_last < header.base_offset || append->offset_last == INT64_MAX) {
            scan.fault = RECORD_LAST_DELTA;
            break;
        }
        next = append->offset_last + 1;
        append->max_timestamp_ms = MAX(append->max_timestamp_ms, header.max_timestamp);
        append->batch_count++;
        size = scan.at;
    }
    out->fault = scan.fault;
    if (scan.fault != RECORD_OK) return LOG_E_INVALID;
    append->size_bytes = size;
    return LOG_OK; /* Even above segment.bytes, which may have been lowered since. */
}

/* ---- space on the disk ----------------------------------------------------------------------- */

/* No tiered log can free space until its copy is recorded in the last of these. */
static bool is_internal(const struct log *log)
{
    return log->kind == LOG_KIND_REPLICA && (view_is(log->topic, "__consumer_offsets") ||
                                             view_is(log->topic, "__transaction_state") ||
                                             view_is(log->topic, "__share_group_state") ||
                                             view_is(log->topic, "__remote_log_metadata"));
}

static bool has_only_markers(const struct log_append *in)
{
    struct batch_scan scan = batch_scan_of(view_of(in->buf->data + in->at_bytes, in->size_bytes));
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch))
        if ((header.attributes & BATCH_CONTROL) == 0) return false;
    return scan.at > 0;
}

/* What a leader may append to a full disk, its followers may too. */
static enum log_claim claim_of(const struct log *log, const struct log_append *in)
{
    if (log->kind == LOG_KIND_METADATA)
        return in->last_room ? LOG_CLAIM_METADATA : LOG_CLAIM_PRODUCER;
    if (in->origin == LOG_COORDINATOR || is_internal(log)) return LOG_CLAIM_INTERNAL;
    if (in->origin != LOG_FOLLOWER || log->kind != LOG_KIND_REPLICA) return LOG_CLAIM_PRODUCER;
    return has_only_markers(in) ? LOG_CLAIM_INTERNAL : LOG_CLAIM_REPLICA;
}

static bool admit_on_full_disk(const struct log *log, const struct log_append *in)
{
    return in->preallocated || !log_directory_is_full(log->directory) ||
           log_claim_reserve(log->directory, claim_of(log, in), in->size_bytes);
}

/* Find out that the disk is full before the batches get offsets. Only valid batches come here, so
 * that an oversized one does not make the directory full. */
static bool append_fits(const struct append *append, bool needs_segment)
{
    const struct log *log = append->log;
    struct log_directory *directory = log->directory;
    if (needs_segment && claim_of(log, append->in) < LOG_CLAIM_INTERNAL &&
        !log_claim_free_inodes(directory, log->logs->files->metadata))
        return false;
    return log_directory_is_full(directory) ||
           log_claim_free_bytes(directory, append->size_bytes) ||
           admit_on_full_disk(log, append->in);
}

/* ---- reserve --------------------------------------------------------------------------------- */

static bool append_must_roll(const struct append *append, const struct segment *active)
{
    const struct log_config *config = &append->log->config;
    uint32_t offsets_max = config->segment_index_bytes / INDEX_OFFSET_BYTES;
    uint32_t times_max = config->segment_index_bytes / INDEX_TIME_BYTES;
    if (append->offset_last - active->base > INT32_MAX) return true;
    if (active->size_bytes == 0) return false;
    uint32_t bytes_max = MIN(config->segment_bytes, append->log->logs->space.segment_max);
    if ((uint64_t)active->size_bytes + append->size_bytes > bytes_max) return true;
    if (active->offsets.count + index_omitted(&active->offsets) >= offsets_max ||
        active->times.count + index_omitted(&active->times) + 1 >= times_max)
        return true;

    if (append->in->preallocated && append->log->directory->full) return false;
    int64_t segment_ms = config->segment_ms;
    if (config->cleanup_compact) segment_ms = MIN(segment_ms, config->max_compaction_lag_ms);
    int64_t waited_ms = append->in->wall_ms - active->created_wall_ms;
    if (active->first_known && active->first_timestamp_ms >= 0)
        waited_ms = MAX(append->max_timestamp_ms, -1) - active->first_timestamp_ms;
    return waited_ms > segment_ms - active->jitter_ms;
}

/* Upper bounds of what an append adds. Capacity is kept, so one entry per batch would be waste. */
struct append_entries {
    uint32_t aborts, epochs;
    int32_t last_epoch;
};

/* Count the batch's entries, and make room for its producer. */
static bool append_reserve_batch(struct append *append,
                                 struct append_entries *entries,
                                 const struct batch_header *header,
                                 struct view batch)
{
    struct producer_marker marker;
    if (header->attributes & BATCH_CONTROL)
        entries->aborts += !producers_marker(header, batch, &marker) || !marker.commit;
    entries->epochs += entries->epochs == 0 || header->leader_epoch != entries->last_epoch;
    entries->last_epoch = header->leader_epoch;
    return producers_reserve(&append->log->producers, header->producer_id);
}

static bool append_reserve_in(struct append *append, struct segment *active)
{
    struct log *log = append->log;
    struct mem *mem = log->logs->mem;
    struct view batch = view_of(append_bytes(append), append->size_bytes);
    struct batch_scan scan = batch_scan_of(batch);
    struct batch_header header;
    struct append_entries entries = {0};
    if (append->header != NULL && !append_reserve_batch(append, &entries, append->header, batch))
        return false;
    while (append->header == NULL && batch_next(&scan, &header, &batch))
        if (!append_reserve_batch(append, &entries, &header, batch)) return false;
    /* More than index.interval.bytes lie between two index entries. */
    uint64_t indexed = append->size_bytes / ((uint64_t)log->config.index_interval_bytes + 1) + 1;
    indexed = MIN(indexed, (uint64_t)append->batch_count);
    return segment_reserve_entries(mem, active, (uint32_t)indexed) &&
           epochs_reserve(mem, &log->epochs, entries.epochs) &&
           (entries.aborts == 0 || index_reserve(mem, &active->txns, entries.aborts));
}

/* The roll comes last: after a gap, the new segment starts above the log end until the append. */
static bool append_reserve_and_roll(struct append *append)
{
    struct log *log = append->log;
    struct segment *next = segment_new(log->logs->mem, log, append->offset_first);
    if (next != NULL && append_reserve_in(append, next) && log_write_reserve(log->logs) &&
        log_roll_into(log, next))
        return true;
    log_segment_free(log->logs->mem, next);
    return false;
}

static int append_reserve(struct append *append, struct log_write **write)
{
    struct log *log = append->log;
    struct segment *active = log_active(log);
    bool roll = append->offset_first > active->base && append_must_roll(append, active);
    if (!append_fits(append, roll || !active->has_file)) return LOG_E_FULL;
    if (!(roll ? append_reserve_and_roll(append) : append_reserve_in(append, active)))
        return LOG_E_MEMORY;
    *write = log_write_room(log, log_active(log)); /* Last, since it must not stay empty. */
    return *write == NULL ? LOG_E_MEMORY : LOG_OK;
}

/* ---- apply ----------------------------------------------------------------------------------- */

static void append_stamp(struct append *append)
{
    if (append->keeps_offsets) return;
    uint8_t *batch = append_bytes(append);
    batch_stamp(batch, append->offset_first, append->in->leader_epoch);
    batch_set_timestamp(batch, append->size_bytes, append->append_time, append->max_timestamp_ms);
}

/* A copied batch may follow a gap, or lack records that compaction has removed. The old formats do
 * not show that. An empty batch without a producer only stands for offsets that were given up. */
static void append_note_gaps(struct log *log, const struct batch_header *header)
{
    bool is_filler = header->record_count == 0 && header->producer_id == BATCH_NO_PRODUCER;
    if (header->magic < 2 || (header->record_count <= header->last_offset_delta && !is_filler))
        log_note_sparse(log, log_active(log)->base, batch_last_offset(header) + 1);
    else if (header->base_offset > log->end)
        log_note_sparse(log, log_active(log)->base, header->base_offset);
}

static void append_apply(struct append *append, struct log_write *write)
{
    struct log *log = append->log;
    struct segment *active = log_active(log);
    append_stamp(append);
    if (active->size_bytes == 0) active->epochs = SEGMENT_EPOCHS_AGREE;

    struct view bytes = view_of(append_bytes(append), append->size_bytes);
    struct iovec piece = {append_bytes(append), append->size_bytes};
    log_write_put(write, append->buf, piece, append->offset_last + 1);
    struct batch_scan scan = batch_scan_of(bytes);
    struct batch_header header;
    struct view batch;
    while (scan.at < bytes.size && batch_next(&scan, &header, &batch)) {
        uint32_t at_bytes = active->size_bytes + (uint32_t)(batch.data - bytes.data);
        if (append->keeps_offsets) append_note_gaps(log, &header);
        segment_add_batch(active, log->config.index_interval_bytes, &header, at_bytes);
        log_apply_batch(log, &header, batch);
        struct log_hint hint = {active,     header.base_offset, at_bytes,
                                batch.size, header.base_offset, batch_last_offset(&header)};
        log_hint_add(log, &hint);
        log_peek_note_append(log, &header, append->has_one_timestamp);
    }
    active->size_bytes += append->size_bytes;
    active->modified_wall_ms = io_wall_ms(log->logs->io);
    log->size_bytes += append->size_bytes;
    *log_space_total(log) += append->size_bytes;
    log->directory->unsynced_bytes += append->size_bytes;
    assert(log->end == append->offset_last + 1);
    log->modified = true;
}

/* ---- admission and entry point --------------------------------------------------------------- */

/* Apply dohle.disk.max.bytes. */
static int admit_below_limit(const struct log *log, const struct log_append *in)
{
    const struct log_directory *directory = log->directory;
    struct logs *logs = directory->logs;
    if (logs->space.max == 0 || in->origin != LOG_CLIENT || is_internal(log)) return LOG_OK;
    if (log_removal_holds_room(directory)) return LOG_E_BUSY;
    /* Published first, so that two shards do not both take the last room. */
    budget_set(&logs->space.account, logs->space.used + in->size_bytes);
    if (budget_total(&logs->space.account) <= logs->space.max) return LOG_OK;
    budget_set(&logs->space.account, logs->space.used);
    if (logs->space.full || in->size_bytes > logs->space.max / 2) return LOG_E_FULL;
    logs->space.wanted_bytes = MAX(logs->space.wanted_bytes, in->size_bytes);
    return LOG_E_BUSY;
}

/* Producers can keep the backlog at its limit, so followers may exceed it by a quarter and
 * coordinators by half. The ballast must still cover all bytes that are not written yet. */
static bool fits_above_limit(const struct log_directory *directory, const struct log_append *in)
{
    uint64_t limit = log_unsynced_limit(directory);
    limit += in->origin == LOG_FOLLOWER ? limit / 4 : limit / 2;
    return in->origin != LOG_CLIENT && directory->unsynced_bytes + in->size_bytes <= limit &&
           directory->unwritten_bytes + in->size_bytes <= directory->unsynced_max;
}

static int append_admit(struct log *log, const struct log_append *in)
{
    int usable = log_open_for_change(log);
    /* A coordinator does not wait: its client retries. */
    if (usable == LOG_LATER && log_is_frozen(log) && in->origin == LOG_COORDINATOR)
        usable = LOG_E_BUSY;
    if (usable != LOG_OK) return usable;
    struct log_directory *directory = log->directory;
    if (log->logs->stopping) return LOG_E_BUSY;
    if (!admit_on_full_disk(log, in)) return LOG_E_FULL;
    int room = admit_below_limit(log, in);
    if (room != LOG_OK) return room;
    /* Producers can keep the backlog full, which must not starve the metadata log. */
    uint64_t limit = log_unsynced_limit(directory) * (log->kind == LOG_KIND_METADATA ? 2 : 1);
    /* A batch as large as the limit cannot wait for an empty backlog: small appends keep it filled.
     */
    if (directory->unsynced_bytes <= directory->unsynced_max / 4) return LOG_OK;
    uint64_t unsynced = directory->unsynced_bytes + in->size_bytes;
    /* Producers leave a little of the ballast to the coordinators. */
    bool takes_reserve =
        in->origin == LOG_CLIENT && directory->unwritten_bytes > 0 &&
        directory->unwritten_bytes + in->size_bytes > directory->unsynced_max / 32 * 31;
    if (unsynced > limit || takes_reserve) {
        /* Appends wait for that commit. With a journal, direct writes are never delayed. */
        directory->commit_wanted |= directory->journal == NULL || log_journal_takes_room(directory);
        if (in->origin == LOG_FOLLOWER) backpressure_suspend(&directory->backpressure);
        return fits_above_limit(directory, in) ? LOG_OK : LOG_E_BUSY;
    }
    /* Followers and coordinators are not slowed: they would back off or fail a request. */
    bool slowed =
        in->origin == LOG_CLIENT &&
        unsynced > backpressure_limit(&directory->backpressure, limit, io_now_ms(log->logs->io));
    return slowed ? LOG_E_BUSY : LOG_OK;
}

int log_append(struct log *log, const struct log_append *in, struct log_appended *out)
{
    *out = (struct log_appended){.offset_first = -1, .offset_end = -1, .append_time_ms = -1};
    assert((uint64_t)in->at_bytes + in->size_bytes <= in->buf->size_bytes);
    int result = append_admit(log, in);
    if (result == LOG_OK && log->losses != NULL && in->origin == LOG_CLIENT && !in->keeps_offsets)
        result = log_lost_offsets_cover(log, in);
    if (result != LOG_OK) return result;

    struct append append = {
        .log = log,
        .in = in,
        .buf = buf_hold(in->buf),
        .at_bytes = in->at_bytes,
        .size_bytes = in->size_bytes,
        .offset_first = log->end,
        .offset_last = log->end - 1,
        .keeps_offsets = in->origin == LOG_FOLLOWER || in->keeps_offsets,
    };
    struct log_write *write = NULL;
    result = append.keeps_offsets ? append_check_follower(&append, out)
                                  : append_check_leader(&append, out);
    if (result == LOG_OK && append.batch_count > 0) {
        result = append_reserve(&append, &write);
        if (result == LOG_OK) append_apply(&append, write);
        producers_trim(&log->producers);
    }
    if (result == LOG_OK) {
        out->offset_first = append.offset_first;
        out->offset_end = append.offset_last + 1;
        if (append.append_time) out->append_time_ms = in->wall_ms;
        if (append.batch_count > 0 && !log->has_dir) log_dir_create(log);
    }
    buf_release(append.buf);
    return result;
}
