/* update.c - see update.h. */
#include "log/partition/update.h"

#include <errno.h>

#include "log/log_remote.h"
#include "log/partition/loss/loss.h"
#include "log/partition/loss/missing_head.h"
#include "log/partition/loss/unaccepted.h"
#include "log/partition/replay.h"
#include "log/partition/segment_list.h"
#include "log/partition/stored_start.h"

static void check_offsets(const struct log *log)
{
    assert(log->start <= log->local_start);
    assert(log->local_start <= log->end);
    assert(log->flushed <= log->durable);
    assert(log->durable <= log->written);
    assert(log->written <= log->end);
}

/* ---- batches --------------------------------------------------------------------------------- */

static void apply_epoch(struct log *log, const struct batch_header *header)
{
    if (header->magic < 2)
        epochs_clear(&log->epochs); /* As in Kafka: the old message formats have no epochs. */
    else if (header->leader_epoch >= 0)
        epochs_assign(&log->epochs, header->leader_epoch, header->base_offset);
}

void log_apply_batch(struct log *log, const struct batch_header *header, struct view batch)
{
    struct index_txn aborted;
    apply_epoch(log, header);
    log->producers.append_ms = io_now_ms(log->logs->io);
    if (producers_apply_batch(&log->producers, header, batch, &aborted))
        index_add_txn(&log_active(log)->txns, &aborted);
    log->end = batch_last_offset(header) + 1;
}

int log_replay_epoch(struct log *log, const struct scan *scan, int64_t recovery_point)
{
    const struct batch_header *header = &scan->header;
    if (header->magic < 2 || header->leader_epoch < 0) return 0;
    if (header->leader_epoch <= epochs_latest(&log->epochs)) {
        /* The file may still have the epochs of records that an earlier crash has lost. */
        int32_t known = epochs_at(&log->epochs, header->base_offset);
        if (known < 0 || known == header->leader_epoch) return 0;
        if (header->base_offset < recovery_point) return 0;
    }
    if (!epochs_reserve(scan->mem, &log->epochs, 1)) return -ENOMEM;
    apply_epoch(log, header);
    return 0;
}

int log_replay_producer(struct log *log, struct scan *scan, struct index *txns)
{
    return replay_batch(scan, &log->producers, txns);
}

bool log_restore_producer(struct log *log, const struct batch_header *header, int64_t expired_ms)
{
    if (header->magic < 2 || (header->attributes & (BATCH_CONTROL | BATCH_TRANSACTIONAL)) != 0)
        return true;
    bool reserved = header->max_timestamp <= expired_ms ||
                    producers_reserve(&log->producers, header->producer_id);
    producers_restore_batch(&log->producers, header);
    producers_trim(&log->producers);
    return reserved;
}

static int64_t last_offset_of(const struct log *log, int64_t producer_id)
{
    const struct producer *producer = producers_find(&log->producers, producer_id);
    if (producer == NULL || producer->batch_count == 0) return -1;
    return producer->batches[producer->batch_count - 1].offset_last;
}

/* False: no memory. */
static bool restore_batch(struct log *log, const struct batch_header *header)
{
    if (header->producer_id < 0) return true;
    int64_t expired_ms = io_wall_ms(log->logs->io) - log->config.producer_id_expiration_ms;
    int64_t before = last_offset_of(log, header->producer_id);
    if (!log_restore_producer(log, header, expired_ms)) return false;
    if (last_offset_of(log, header->producer_id) == before &&
        header->base_offset >= log->scrub.unreplayed_end)
        return true;
    struct offset_span *span = &log->losses->restored;
    span->start = span->end > 0 ? MIN(span->start, header->base_offset) : header->base_offset;
    span->end = MAX(span->end, batch_last_offset(header) + 1);
    return true;
}

bool log_restore_producers(struct log *log, struct view batches)
{
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch))
        if (!restore_batch(log, &header)) return false;
    return log->losses->restored.end == 0 || log_state_store(log);
}

bool log_merge_producers(struct log *log, const struct producers *replayed)
{
    if (replayed->map.count > 0) { /* The shutdown replaces a snapshot that may lack them. */
        log->producers.snapshot_end = -1;
        log->modified = true;
    }
    map_foreach (node, &replayed->map) {
        const struct producer *producer = container_of(node, struct producer, node);
        for (uint8_t i = 0; i < producer->batch_count; i++) {
            const struct producer_batch *batch = &producer->batches[i];
            struct batch_header header = {
                .magic = 2,
                .base_offset = batch->offset_last - batch->offset_delta,
                .last_offset_delta = batch->offset_delta,
                .crc = producer->crcs[i],
                .max_timestamp = batch->timestamp_ms,
                .producer_id = producer->id,
                .producer_epoch = producer->epoch,
                .base_sequence = (batch->sequence_last - batch->offset_delta) & INT32_MAX,
            };
            if (!restore_batch(log, &header)) return false;
        }
    }
    return true;
}

void log_replayed_to(struct log *log, int64_t offset)
{
    log->producers.offset_end = MAX(log->producers.offset_end, offset);
}

/* ---- offsets --------------------------------------------------------------------------------- */

void log_mark_written(struct log *log, int64_t offset)
{
    log->written = offset;
    log_notify(log, LOG_EVENT_WRITTEN);
}

void log_mark_durable(struct log *log, int64_t offset)
{
    if (offset <= log->durable) return;
    assert(offset <= log->written);
    log->durable = offset;
    log_notify(log, LOG_EVENT_DURABLE);
}

void log_mark_flushed(struct log *log, int64_t offset)
{
    log_mark_durable(log, offset);
    log->flushed = MAX(log->flushed, offset);
}

static void set_flushed_end(struct log *log, int64_t end)
{
    log->end = log->written = log->durable = log->flushed = end;
    check_offsets(log);
}

void log_skip_to_active_segment(struct log *log)
{
    const struct segment *active = log_active(log);
    assert(log->flushed == log->end);
    assert(active->size_bytes == 0);
    set_flushed_end(log, active->base);
    log_replayed_to(log, log->end);
}

static void set_watermark(struct log *log, int64_t watermark)
{
    log->watermark = watermark;
    producers_watermark(&log->producers, watermark);
}

void log_set_high_watermark(struct log *log, int64_t offset)
{
    if (log->state == LOG_OFFLINE) return; /* A commit may complete after the failure. */
    assert(log_is_loaded(log));
    int64_t watermark = MIN(MAX(offset, log->local_start), log->end);
    if (watermark == log->watermark) return;
    set_watermark(log, watermark);
    log->logs->changed.high_watermarks = true;
}

void log_raise_start(struct log *log, int64_t offset)
{
    if (offset <= log->start) return;
    log_start_will_rise(log);
    log->start = offset;
    log->local_start = MAX(log->local_start, offset);
    check_offsets(log);
    log_truncate_epochs_from_start(log);
    producers_watermark(&log->producers, offset);
    if (log->watermark < offset) log_set_high_watermark(log, offset);
    log->logs->changed.start_offsets = true;
    log_notify(log, LOG_EVENT_START);
}

void log_raise_local_start(struct log *log, int64_t offset)
{
    if (offset <= log->local_start) return;
    log->local_start = offset;
    if (offset > log->remote_end) log_raise_start(log, offset);
}

bool log_adopt_remote_history(struct log *future, const struct log *log)
{
    struct epochs *epochs = &future->epochs;
    if (!epochs_reserve(future->logs->mem, epochs, log->epochs.count)) return false;
    epochs_clear(epochs);
    for (uint32_t i = 0; i < log->epochs.count && log->epochs.entries[i].start < future->end; i++)
        epochs_assign(epochs, log->epochs.entries[i].epoch, log->epochs.entries[i].start);
    future->start = MIN(future->start, log->start);
    future->logs->changed.start_offsets = true;
    return true;
}

int log_delete_records(struct log *log, int64_t offset)
{
    int result = log_open(log);
    if (result != LOG_OK) return result;
    if (offset > log->watermark) return LOG_E_OUT_OF_RANGE;
    if (log_is_frozen(log)) return LOG_LATER;
    /* No retention job stores the leader epochs if only remote offsets go. The next start would
     * take those offsets for missing segments. */
    if (offset > log->start && log->start < log->local_start)
        log->modified = log->retention.epochs_stale = true;
    log_raise_start(log, offset);
    log_missing_head_delete(log, offset);
    return LOG_OK;
}

/* ---- leader epochs --------------------------------------------------------------------------- */

int log_epoch_begin(struct log *log, int32_t epoch)
{
    assert(epoch >= 0);
    /* An epoch without records is only in memory, so it need not wait for the end of a move, which
     * may hang. Removing a loss marker needs the directory's path, and must wait. */
    int result = log_lacks_tail(log) ? log_open_for_change(log) : log_open(log);
    if (result != LOG_OK) return result;
    if (!epochs_reserve(log->logs->mem, &log->epochs, 1) || !log_accept_loss(log))
        return LOG_E_MEMORY;
    epochs_assign(&log->epochs, epoch, log->end);
    log_unaccepted_begin_epoch(log, epoch);
    return LOG_OK;
}

void log_truncate_epochs_from_end(struct log *log)
{
    epochs_cut_end(&log->epochs, log->end);
}

void log_truncate_epochs_from_start(struct log *log)
{
    epochs_cut_start(&log->epochs, log->start);
}

bool log_replace_epochs(struct log *log,
                        const struct log_epoch *epochs,
                        uint32_t count,
                        int64_t end)
{
    const struct epochs *old = &log->epochs;
    struct epochs merged = {0};
    if (!epochs_reserve(log->logs->mem, &merged, old->count + count)) return false;
    uint32_t at = 0;
    for (; at < old->count && old->entries[at].start < epochs[0].start; at++)
        epochs_assign(&merged, old->entries[at].epoch, old->entries[at].start);
    for (uint32_t i = 0; i < count; i++)
        epochs_assign(&merged, epochs[i].epoch, epochs[i].start);
    for (; at < old->count; at++)
        if (old->entries[at].epoch > epochs[count - 1].epoch)
            epochs_assign(&merged, old->entries[at].epoch, MAX(old->entries[at].start, end));
    epochs_free(log->logs->mem, &log->epochs);
    log->epochs = merged;
    log->modified = true;
    return true;
}

void log_clear_epochs(struct log *log)
{
    epochs_clear(&log->epochs);
}

void log_epochs_storing(struct log *log)
{
    epochs_written(&log->epochs, log->end);
}

void log_epochs_stored(struct log *log, int64_t end)
{
    log->epochs_flushed_end = MAX(log->epochs_flushed_end, end);
}

void log_epochs_not_stored(struct log *log)
{
    log->epochs.dirty = true;
}

/* ---- producers ------------------------------------------------------------------------------- */

void log_snapshot_stored(struct log *log, int64_t offset)
{
    log->producers.snapshot_end = MAX(log->producers.snapshot_end, offset);
}

bool log_expire_producers(struct log *log, struct log_sweep *sweep, int64_t expiration_ms)
{
    return producers_expire_step(&log->producers, sweep, io_wall_ms(log->logs->io), expiration_ms);
}

/* ---- loading --------------------------------------------------------------------------------- */

void log_update_begin_load(struct log *log, uint64_t hash_seed)
{
    producers_init(&log->producers, log->logs->mem, hash_seed);
}

void log_update_use_memory(struct log *log, struct mem *mem)
{
    log->producers.mem = log->producers.map.mem = mem;
}

void log_update_unload(struct log *log)
{
    epochs_free(log->logs->mem, &log->epochs);
    producers_free(&log->producers);
}

int log_load_epochs(struct log *log, struct mem *mem, struct view text)
{
    return epochs_read(mem, &log->epochs, text);
}

struct epochs log_detach_epochs(struct log *log)
{
    struct epochs later = log->epochs;
    log->epochs = (struct epochs){.dirty = later.dirty};
    return later;
}

int log_attach_epochs(struct log *log, struct mem *mem, struct epochs *later)
{
    bool reserved = epochs_reserve(mem, &log->epochs, later->count);
    for (uint32_t i = 0; i < later->count && reserved; i++)
        epochs_assign(&log->epochs, later->entries[i].epoch, later->entries[i].start);
    epochs_free(mem, later);
    return reserved ? 0 : -ENOMEM;
}

void log_clear_producers(struct log *log, int64_t offset)
{
    producers_clear(&log->producers, offset);
    log->producers.snapshot_end = -1;
}

int log_load_producers(struct log *log,
                       struct view snapshot,
                       int64_t offset,
                       int64_t wall_ms,
                       int64_t expiration_ms)
{
    int result = producers_read(&log->producers, snapshot, wall_ms, expiration_ms);
    if (result == LOG_OK) log->producers.offset_end = log->producers.snapshot_end = offset;
    return result;
}

void log_adopt_open_transactions(struct log *log, const struct producers *replayed, int64_t from)
{
    producers_adopt_transactions(&log->producers, replayed, from);
}

void log_adopt_ended_transactions(struct log *log, struct producers *replayed)
{
    while (!list_empty(&replayed->ended))
        list_append(&log->producers.ended, list_pop(&replayed->ended));
}

void log_load_offsets(struct log *log, int64_t start, int64_t end)
{
    log->local_start = MAX(start, log->segments[0]->base);
    log->start = start;
    set_flushed_end(log, end);
}

void log_update_end_load(struct log *log, int64_t unstable_end)
{
    log->producers.offset_end = log->end;
    log->epochs_flushed_end = log->epochs.dirty ? log->local_start : log->end;
    log->unstable_end = unstable_end;
    set_watermark(log, MIN(MAX(log->checkpoint.watermark, log->local_start), log->end));
}
