/* roll.c - see roll.h. */
#include "log/partition/roll.h"

#include <errno.h>

#include "log/format/names.h"
#include "log/partition/epochs_flush.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/journaling.h"
#include "log/partition/loss/damage.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/partition/write.h"
#include "log/segment/index_cache.h"
#include "log/segment/index_loader.h"
#include "record/sink.h"

/* ---- sealing --------------------------------------------------------------------------------- */

struct seal {
    struct log_work work;
    struct segment *segment; /* `sealing` keeps its indexes as they are. */
    struct disk_path offsets;
    struct disk_path times;
    struct disk_path txns;
    struct disk_path producers;
    int64_t next_base;
    bool skip;
    bool create; /* The segment is empty and has no file: the log's offsets jumped. */
};

/* Until the log has created its directory, one of that name may belong to a deleted topic. The
 * first write after an empty segment repeats a seal that was skipped. */
static void seal_begin(struct log_work *work)
{
    struct seal *seal = container_of(work, struct seal, work);
    seal->create = seal->segment->size_bytes == 0 && !seal->segment->has_file;
    seal->skip =
        !work->log->has_dir || (seal->create && log_unflushed_predecessor(seal->segment) != NULL);
}

static int64_t seal_run(struct io *io, void *argument)
{
    struct seal *seal = argument;
    const struct segment *segment = seal->segment;
    if (seal->skip) return -ECANCELED;
    int error = seal->create ? segment_create_empty(io, segment->log, segment->base) : 0;
    if (error == 0) error = index_store(io, seal->offsets.text, &segment->offsets);
    if (error == 0) error = index_store(io, seal->times.text, &segment->times);
    if (error == 0) index_loader_mark_times(io, seal->times.text, segment);
    if (error == 0 && segment->txns.count > 0)
        error = index_store(io, seal->txns.text, &segment->txns);
    if (error == 0 && segment->txns.count > 0) /* Recovery could not detect a missing .txnindex. */
        error = io_disk_sync_dir(io, log_dir_path(seal->work.log).text);
    if (error == 0)
        error = disk_write_synced(io, seal->producers.text,
                                  producers_snapshot_bytes(segment->snapshot));
    return error;
}

/* Retention and compaction take only sealed segments, so neither removes one that a write or a
 * commit still needs, or that a replay of the journal would write to. */
void log_seal_if_synced(struct segment *segment)
{
    struct log *log = segment->log;
    if (!segment->seal_awaits_sync) return;
    if (segment->flushed_bytes < segment->size_bytes || !list_empty(&segment->journal.link)) {
        log_segment_flush(segment);
        if (list_empty(&segment->journal.link)) return;
        struct log_journal *journal = log->directory->journal;
        journal->seal_position = MAX(journal->seal_position, segment->journal.position);
        return;
    }
    segment->seal_awaits_sync = segment->sealing = false;
    segment->sealed = true;
    index_cache_add(log->logs, segment);
    log_notify(log, LOG_EVENT_READY);
}

static void seal_finish(struct log_work *work, int64_t result)
{
    struct seal *seal = container_of(work, struct seal, work);
    struct segment *segment = seal->segment;
    struct log *log = work->log;
    struct logs *logs = log->logs;
    segment->sealing = segment->seal_awaits_sync = result == 0;
    if (result == 0) {
        segment->has_file |= seal->create;
        segment->offsets.stored = segment->offsets.count;
        segment->times.stored = segment->times.count;
        segment->txns.stored = segment->txns.count;
        log_snapshot_stored(log, seal->next_base);
        segment_snapshot_free(logs->mem, segment);
        log_names_dirty(log);
        log_seal_if_synced(segment);
    } else if (!seal->skip) { /* It stays unsealed; the next checkpoint or sweep tries again. */
        log_error(log, result, "write the indexes of", segment_path(segment).text);
    }
    if (seal->create && (result == 0 || seal->skip)) log_writes_submit(log);
    mem_put(logs->mem, seal, sizeof(*seal));
    log_notify(log, LOG_EVENT_READY);
}

static struct seal *seal_new(struct log *log, struct segment *segment, int64_t next_base)
{
    struct mem *mem = log->logs->mem;
    struct seal *seal = mem_get(mem, sizeof(*seal));
    if (seal == NULL) return NULL;
    seal->segment = segment;
    seal->next_base = next_base;
    seal->offsets = log_path(log, names_segment_file(segment->base, ".index").text);
    seal->times = log_path(log, names_segment_file(segment->base, ".timeindex").text);
    seal->txns = log_path(log, names_segment_file(segment->base, ".txnindex").text);
    seal->producers = log_path(log, names_segment_file(next_base, ".snapshot").text);
    seal->work.kind = LOG_JOB_SEAL;
    seal->work.snapshot = segment->snapshot;
    seal->work.retry_shortage = true;
    seal->work.begin = seal_begin;
    seal->work.run = seal_run;
    seal->work.finish = seal_finish;
    return seal;
}

void log_seal_remaining(struct log *log)
{
    for (uint32_t i = 0; i + 1 < log->segment_count && log->directory->error == 0; i++) {
        struct segment *segment = log->segments[i];
        if (segment->sealed || segment->sealing) continue;
        struct seal *seal = seal_new(log, segment, log->segments[i + 1]->base);
        if (seal == NULL) return;
        segment->sealing = true;
        log_work_add(log, &seal->work);
    }
}

/* ---- rolling --------------------------------------------------------------------------------- */

/* After a crash, Apache Kafka first recovers the segments that lack an index, as the active one
 * may. It then takes no leader epoch from an earlier segment. So those must be stored before that
 * segment is sealed. */
static void store_epochs_before_seal(struct log *log)
{
    if (log->epochs.dirty && log->kind != LOG_KIND_FUTURE && log->has_dir &&
        log->directory->error == 0)
        log_epochs_flush(log);
}

bool log_roll_into(struct log *log, struct segment *segment)
{
    struct mem *mem = log->logs->mem;
    struct segment *old = log_active(log);
    int64_t base = segment->base;
    if (!index_reserve(mem, &old->times, 1)) return false;
    old->snapshot = mem_get(mem, sizeof(*old->snapshot));
    struct seal *seal = old->snapshot == NULL ? NULL : seal_new(log, old, base);
    if (seal != NULL) producers_snapshot_begin(&log->producers, old->snapshot);
    if (seal == NULL || old->snapshot->bytes.fault != SINK_OK || !segment_push(mem, log, segment)) {
        segment_snapshot_free(mem, old);
        mem_put(mem, seal, sizeof(*seal));
        return false;
    }
    segment->created_wall_ms = io_wall_ms(log->logs->io);
    segment->modified_wall_ms = segment->created_wall_ms;
    segment->jitter_ms = segment_jitter(log);
    segment_finish_times(old);
    /* Without timestamps, retention counts from the last append. */
    if (old->max_time.max_timestamp_ms >= 0) old->modified_wall_ms = segment->created_wall_ms;
    log_note_completed(log, old);
    old->sealing = true;
    store_epochs_before_seal(log);
    log_work_add(log, &seal->work);
    log_debug(log, "rolled a new segment at offset %lld", (long long)base);
    return true;
}

int log_roll_to(struct log *log, int64_t base)
{
    if (base <= log_active(log)->base) return LOG_OK; /* It is empty and begins there. */
    struct segment *segment = segment_new(log->logs->mem, log, base);
    if (segment != NULL && log_roll_into(log, segment)) return LOG_OK;
    log_segment_free(log->logs->mem, segment);
    return LOG_E_MEMORY;
}

int log_roll(struct log *log)
{
    int usable = log_open_for_change(log);
    if (usable != LOG_OK) return usable;
    if (log->directory->full) return LOG_E_FULL;
    if (log_active(log)->size_bytes == 0) return LOG_OK;
    return log_roll_to(log, log->end);
}
