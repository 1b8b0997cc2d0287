/* truncation.c - truncates a log to an offset, or empties it and restarts it at one.
 *
 * Truncation is rare, so it is simple. It waits until the log is flushed and idle, changes the
 * files in one job, and loads the log again. That load cuts the leader epochs and rebuilds the
 * producer state (partition/update.h).
 *
 * A crash at any point leaves a prefix of the log. First the checkpointed recovery point is
 * lowered. Then segments are deleted from the newest down. Then the last remaining one is cut, with
 * its indexes and leader-epoch-checkpoint.
 *
 * Committed records are not deleted but kept (partition/salvage.h), unless a restart skips them.
 *
 * A restart from remote storage deletes all segments, writes the producer snapshot and the epochs,
 * and creates the empty segment last. Until then the log loads as empty at its start offset.
 *
 * Restoring a lost producer snapshot removes no record. It deletes the offset indexes and the later
 * snapshots, so that every load recovers all segments, and writes the snapshot last. */
#include "log/truncation/truncation.h"

#include <errno.h>

#include "log/format/names.h"
#include "log/log_remote.h"
#include "log/partition/checkpoint_offsets.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/journaling.h"
#include "log/partition/loss/loss.h"
#include "log/partition/loss/missing_head.h"
#include "log/partition/partition_dir.h"
#include "log/partition/salvage.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/recovery/recovery.h"
#include "log/replica/move.h"
#include "log/segment/batch_search.h"
#include "record/legacy.h"

struct truncation {
    struct log_work work;
    int64_t offset;
    int64_t recovery_point; /* Checkpointed before any file changes. */
    bool restart;
    bool restore;      /* LOG_RESTORE_SNAPSHOT; `offset` is the log end offset. */
    bool unsealed;     /* A segment that stays has incomplete index files. */
    bool damaged;      /* The batches at the offset are invalid or unreadable. */
    bool begun;        /* Files have been changed, perhaps not all. */
    struct index txns; /* A copy, of the segment that is cut. */
    uint32_t cut_bytes;
    int64_t cut_end;
    bool gap;                    /* The last batch that stays ends below `cut_end`. */
    struct index_loader index;   /* Of the segment that is cut. */
    struct index offsets, times; /* Copies of its indexes, if those are loaded. */
    int64_t *bases;              /* Of all segments. */
    uint32_t base_count;
    uint32_t base_capacity;
    uint32_t keep; /* Segments that stay; the last of them is cut. */
    struct sink epochs;
    const struct log_remote_state *remote; /* The task's, or NULL. */
    int64_t remote_start;            /* Its log start offset, raised to where its epochs begin. */
    struct missing_segments missing; /* Of a restart; `end` is 0 if no file is written. */
    enum log_removal_reason reason;
    struct log_salvage salvage;
};

/* ---- the job --------------------------------------------------------------------------------- */

static struct disk_path truncation_path(const struct truncation *job,
                                        int64_t base,
                                        const char *suffix)
{
    return log_path(job->work.log, names_segment_file(base, suffix).text);
}

static int truncation_unlink(struct io *io, const struct truncation *job, int64_t base)
{
    static const char *const suffixes[] = {".log", ".index", ".timeindex", ".txnindex"};
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        int error = disk_unlink_if_there(io, truncation_path(job, base, suffixes[i]).text);
        if (error < 0) return error;
    }
    return 0;
}

struct truncation_snapshots {
    struct io *io;
    const struct truncation *job;
    int error;
};

/* Remove the producer snapshots above the new end, or all for a restart. */
static bool truncation_snapshot(void *context, const char *name)
{
    struct truncation_snapshots *snapshots = context;
    int64_t base;
    const char *suffix = names_parse_segment_file(name, &base);
    if (suffix == NULL) return true;
    if (strcmp(suffix, ".snapshot") != 0) return true;
    const struct truncation *job = snapshots->job;
    if (!job->restart && base <= (job->restore ? job->bases[0] : job->offset)) return true;
    struct disk_path path = log_path(snapshots->job->work.log, name);
    snapshots->error = disk_unlink_if_there(snapshots->io, path.text);
    return snapshots->error == 0;
}

/* A time index whose file was damaged lacks entries, so the batches between its last entry and
 * `end_bytes` may have a larger timestamp than `*max`. The next load reads them, unless `*max`
 * becomes a new entry. */
static int truncation_confirm_max_time(const struct index_loader *loader,
                                       struct scan *scan,
                                       uint32_t end_bytes,
                                       struct segment_times *max)
{
    struct index_time last = index_ends_of(&loader->offsets, &loader->times).time;
    if (max->max_timestamp_ms <= last.timestamp_ms) return 0;
    struct index_offset from;
    bool found = index_floor_offset(&loader->offsets, last.relative, &from);
    struct segment_times earlier = {-1, -1};
    enum scan_result result;
    scan_seek(scan, loader->file->file, found ? from.at_bytes : 0, end_bytes);
    while ((result = scan_next(scan)) == SCAN_BATCH) {
        int64_t offset = batch_last_offset(&scan->header);
        if (scan->header.max_timestamp > earlier.max_timestamp_ms &&
            offset >= loader->base + last.relative && offset < max->max_offset)
            earlier = (struct segment_times){scan->header.max_timestamp, offset};
    }
    if (earlier.max_timestamp_ms >= max->max_timestamp_ms) *max = earlier;
    return result == SCAN_FAILED && !disk_is_unreadable(scan->error) ? (int)scan->error : 0;
}

/* Cut the indexes in memory, and read the batches after the last entry that stays: the time index
 * must end with the segment's max timestamp. */
static int truncation_cut_indexes(struct truncation *job, struct scan *scan)
{
    struct index_loader *loader = &job->index;
    uint32_t relative = (uint32_t)MIN(job->cut_end - loader->base, (int64_t)INT32_MAX);
    index_cut_offsets(&loader->offsets, relative);
    index_cut_times(&loader->times, relative);
    index_cut_txns(&job->txns, job->cut_end);
    if (!index_reserve(scan->mem, &loader->times, 1)) return -ENOMEM;
    struct index_offset from = {0, 0};
    if (loader->offsets.count > 0)
        from = index_get_offset(&loader->offsets, loader->offsets.count - 1);
    struct segment_times max_time = {-1, -1};
    struct segment_indexes indexes = {loader->base, &loader->offsets, &loader->times, &max_time};
    enum scan_result result;
    int64_t end = loader->base;
    scan_seek(scan, loader->file->file, from.at_bytes, job->cut_bytes);
    while ((result = scan_next(scan)) == SCAN_BATCH) {
        int64_t last = batch_last_offset(&scan->header);
        if (last < end || last - loader->base > INT32_MAX) return -EBADMSG;
        segment_index_batch(&indexes, &scan->header, 0, false);
        end = last + 1;
    }
    if (result != SCAN_END) return result == SCAN_FAILED ? (int)scan->error : -EBADMSG;
    int error = truncation_confirm_max_time(loader, scan, from.at_bytes, &max_time);
    if (error < 0) return error;
    segment_index_last_time(&indexes);
    job->gap = end < job->cut_end;
    return 0;
}

static int truncation_load_indexes(struct truncation *job, struct scan *scan)
{
    struct index_loader *to = &job->index;
    if (!job->offsets.loaded) return index_loader_run(to, scan);
    bool enough =
        index_expand(scan->io, scan->mem, to->offsets_path.text, &to->offsets, &job->offsets) &&
        index_expand(scan->io, scan->mem, to->times_path.text, &to->times, &job->times);
    return enough ? 0 : -ENOMEM;
}

/* The first offset in the compressed message just scanned. LOG_OK or -errno. */
static int truncation_wrapper_start(struct scan *scan, int64_t *offset)
{
    struct view message = scan_batch(scan);
    if (message.null) return (int)scan->error;
    struct compress_work work;
    struct legacy_iter messages;
    struct record first;
    compress_work_init(&work, scan->mem);
    legacy_iter_begin(&messages, &work, message);
    bool found = legacy_next(&messages, &first);
    if (found) *offset = first.offset;
    enum record_fault fault = legacy_iter_end(&messages);
    compress_work_free(&work);
    if (found) return LOG_OK;
    return fault == RECORD_MEMORY ? -ENOMEM : -EBADMSG;
}

/* Find the batch that holds the offset. This allocates all memory, and changes no segment. 0,
 * -errno or BATCH_SEARCH_BAD_INDEX. */
static int truncation_search(struct truncation *job, struct scan *scan)
{
    struct index_loader *loader = &job->index;
    int error = truncation_load_indexes(job, scan);
    if (error < 0) return error;
    struct index_offset from = {0, 0};
    int64_t relative = MIN(job->offset - loader->base, (int64_t)INT32_MAX);
    bool found = index_floor_offset(&loader->offsets, (uint32_t)relative, &from);
    bool from_file = found && job->offsets.pages > 0;
    struct batch_search find = {.offset = job->offset,
                                .expect_last = from_file ? loader->base + from.relative : -1};
    scan_seek(scan, loader->file->file, found ? from.at_bytes : 0, loader->bytes);
    int result = batch_search_run(scan, &find);
    if (result == BATCH_SEARCH_BAD_INDEX || result == BATCH_SEARCH_UNCONFIRMED)
        return BATCH_SEARCH_BAD_INDEX;
    if (result == LOG_OK && scan_is_wrapper(&scan->header))
        result = truncation_wrapper_start(scan, &find.base_offset);
    if (result < 0 || result == LOG_E_MEMORY) return result < 0 ? result : -ENOMEM;
    if (result != LOG_OK && result != LOG_NOT_FOUND) return -EBADMSG;
    bool whole = result == LOG_NOT_FOUND; /* It ends below the offset already. */
    job->cut_bytes = whole ? loader->bytes : find.at_bytes;
    job->cut_end = whole ? job->offset : MIN(job->offset, MAX(find.base_offset, loader->base));
    return truncation_cut_indexes(job, scan);
}

/* If an entry from the index file is wrong, those that were in memory still lead to the batch. */
static int truncation_find(struct truncation *job, struct scan *scan)
{
    int result = truncation_search(job, scan);
    if (job->offsets.pages == 0 || (result != BATCH_SEARCH_BAD_INDEX && result != -EBADMSG))
        return result;
    job->offsets.pages = 0;
    job->index.offsets.count = job->index.times.count = 0;
    return truncation_search(job, scan);
}

/* Cut the last kept segment and its indexes. */
static int truncation_cut(struct truncation *job, struct io *io)
{
    struct index_loader *loader = &job->index;
    int error = io_disk_truncate(io, loader->file->file, job->cut_bytes);
    if (error == 0) error = io_disk_sync(io, loader->file->file);
    if (error < 0) return error;
    loader->offsets.stored = loader->times.stored = job->txns.stored = 0;
    error = index_store(io, truncation_path(job, loader->base, ".index").text, &loader->offsets);
    if (error == 0)
        error =
            index_store(io, truncation_path(job, loader->base, ".timeindex").text, &loader->times);
    struct disk_path txns = truncation_path(job, loader->base, ".txnindex");
    if (error < 0) return error;
    return job->txns.count == 0 ? disk_unlink_if_there(io, txns.text)
                                : index_store(io, txns.text, &job->txns);
}

static int truncation_run_files(struct truncation *job, struct scan *scan)
{
    struct log *log = job->work.log;
    struct io *io = scan->io;
    int error = 0;
    struct disk_path dir = log_dir_path(log);
    for (uint32_t i = job->base_count; i > job->keep && error == 0; i--) {
        if (log_removal_keeps(job->reason))
            error = log_salvage_segment(&job->salvage, scan, job->bases[i - 1]);
        if (error == 0) error = truncation_unlink(io, job, job->bases[i - 1]);
        /* Sync after each segment, so that a power failure cannot leave a gap. */
        if (error == 0) error = io_disk_sync_dir(io, dir.text);
    }
    struct truncation_snapshots snapshots = {.io = io, .job = job};
    if (error == 0) error = io_disk_list(io, dir.text, truncation_snapshot, &snapshots);
    if (error == 0) error = snapshots.error;
    if (error < 0) return error;
    if (!job->restart) error = truncation_cut(job, io);
    if (job->remote != NULL)
        error = disk_write_synced(io, truncation_path(job, job->offset, ".snapshot").text,
                                  job->remote->producer_snapshot);
    if (error == 0 && job->missing.end > 0)
        error = missing_segments_write(io, dir.text, job->missing);
    if (error == 0) error = disk_replace(io, dir.text, CHECKPOINT_EPOCHS, sink_view(&job->epochs));
    if (error < 0 || !(job->restart || job->gap)) return error;
    /* Only the name of an empty segment can say where the log ends. */
    error = segment_create_empty(io, log, job->restart ? job->offset : job->cut_end);
    if (error < 0 || job->restart) return error;
    /* Without an index, recovery would take the segment for one whose first batch is lost. */
    return disk_write_synced(io, truncation_path(job, job->cut_end, ".index").text, VIEW_EMPTY);
}

static int truncation_restore(struct truncation *job, struct io *io)
{
    struct disk_path dir = log_dir_path(job->work.log);
    struct truncation_snapshots snapshots = {.io = io, .job = job};
    job->begun = true;
    int error = disk_replace(io, dir.text, CHECKPOINT_EPOCHS, sink_view(&job->epochs));
    for (uint32_t i = 0; i < job->base_count && error == 0; i++)
        error = disk_unlink_if_there(io, truncation_path(job, job->bases[i], ".index").text);
    if (error == 0) error = io_disk_list(io, dir.text, truncation_snapshot, &snapshots);
    if (error == 0) error = snapshots.error;
    if (error == 0) error = io_disk_sync_dir(io, dir.text);
    if (error < 0) return error;
    return disk_replace(io, dir.text, names_segment_file(job->bases[0], ".snapshot").text,
                        job->remote->producer_snapshot);
}

static int64_t truncation_run(struct io *io, void *argument)
{
    struct truncation *job = argument;
    if (job->restore) return truncation_restore(job, io);
    struct mem *mem = &job->work.memory.mem;
    struct scan scan;
    scan_begin(&scan, io, mem, SCAN_WINDOW_LARGE);
    int error = job->restart ? 0 : truncation_find(job, &scan);
    job->damaged = error == -EBADMSG || (error < 0 && disk_is_unreadable(scan.error));
    if (error == 0 && !job->restart && log_removal_keeps(job->reason)) {
        struct log_salvage_range tail = {job->index.file->file, job->cut_bytes, job->index.bytes,
                                         job->cut_end};
        error = log_salvage_tail(&job->salvage, &scan, &tail, false);
    }
    job->begun = error == 0;
    if (error == 0) error = truncation_run_files(job, &scan);
    scan_end(&scan);
    index_loader_free(&job->index, mem);
    return error;
}

/* ---- on the shard ---------------------------------------------------------------------------- */

static void truncation_free(struct truncation *job)
{
    struct logs *logs = job->work.log->logs;
    index_unload(logs->mem, &job->offsets);
    index_unload(logs->mem, &job->times);
    index_unload(logs->mem, &job->txns);
    if (job->index.file != NULL) log_file_release(job->index.file);
    sink_free(&job->epochs);
    mem_put(logs->mem, job->bases, job->base_capacity * sizeof(job->bases[0]));
    mem_put(logs->mem, job, sizeof(*job));
}

static void truncation_report(const struct truncation *job)
{
    const struct log *log = job->work.log;
    const char *kept_as = log_salvage_path(&job->salvage);
    if (job->restore || !job->begun || log_removal_keeps(job->reason) != (kept_as != NULL)) return;
    log_report_removal(log, job->reason, job->restart ? job->bases[0] : job->cut_end, log->end,
                       kept_as);
}

/* Nothing has changed, or the log goes offline. */
static void truncation_fail(struct truncation *job, int64_t result, int error)
{
    struct log *log = job->work.log;
    int64_t offset = job->offset;
    bool no_room_to_keep = error == LOG_E_FULL && !job->begun; /* The disk need not be full. */
    if (job->begun) log->truncation.recovery_cap = job->recovery_point;
    bool damaged = job->damaged;
    truncation_free(job);
    if (log->state == LOG_TRUNCATING) log_set_state(log, LOG_READY);
    if (damaged && log->state == LOG_READY && log->truncation.task->is_only_copy) {
        log_warn(log->logs, result, "truncate", log_dir_path(log).text);
    } else if (damaged && log->kind == LOG_KIND_REPLICA && log->state == LOG_READY) {
        log_report(log, "cannot be truncated, because its batches at offset %lld are damaged",
                   (long long)offset);
        error = log_await_copy(log);
    } else if (no_room_to_keep)
        log_warn(log->logs, result, "keep the committed records that the leader lacks, of",
                 log_dir_path(log).text);
    else
        log_error(log, result, "truncate", NULL);
    log_truncation_done(log, error);
}

static void truncation_finish(struct log_work *work, int64_t result)
{
    struct truncation *job = container_of(work, struct truncation, work);
    struct log *log = work->log;
    log->truncation.recovery_cap = INT64_MAX;
    int64_t offset = job->offset;
    bool restart = job->restart;
    bool recover = job->unsealed || result < 0;
    int error = result == -ENOMEM ? LOG_E_MEMORY : (int)result;
    if (disk_is_full(result)) error = LOG_E_FULL;
    truncation_report(job);
    if (result < 0 && !(disk_is_temporary(result) && job->begun)) {
        truncation_fail(job, result, error);
        return;
    }
    log->checkpoint.start = restart && result == 0 ? offset : MIN(log->start, offset);
    if (restart && job->remote != NULL && result == 0) log->checkpoint.start = job->remote_start;
    if (job->missing.end > 0) log_missing_head_restarted(log, job->missing, result == 0);
    log->remote_end = 0;
    log->checkpoint.recovery_point = MIN(log->flushed, job->recovery_point);
    log->checkpoint.watermark = MIN(log->watermark, restart ? offset : job->cut_end);
    int64_t end = restart ? -1 : job->cut_end;
    log->reload_end = MAX(end, 0);
    if (log->checkpoint.cleaner > end) {
        log->checkpoint.cleaner = end;
        log->logs->changed.cleaner_offsets = true;
    }
    truncation_free(job);
    if (log->state != LOG_TRUNCATING) {
        log_truncation_done(log, log->state == LOG_OFFLINE ? log->error : LOG_E_DELETED);
        return;
    }
    log->modified = true;
    if (recover) log_recovery_require(log);
    if (result < 0) { /* Some files have changed. The caller repeats it. */
        log_close(log);
        log_error(log, result, "truncate", NULL);
        log->truncation.task->error = error;
    }
    log->logs->changed.high_watermarks = true;
    /* The load completes the task. */
    int loading = result < 0 ? log_load_start(log) : log_reload_start(log);
    if (loading != LOG_LATER) log_truncation_done(log, loading);
}

static int truncation_index(struct truncation *job, struct segment *segment)
{
    struct mem *mem = segment->log->logs->mem;
    struct index_loader *loader = &job->index;
    int result = segment_file_now(segment, !segment->has_file);
    if (result != LOG_OK) return result;
    segment->has_file = true;
    segment_loader_init(loader, segment);
    log_file_hold(loader->file);
    job->txns = index_new(INDEX_TXN_BYTES);
    if (!index_copy(mem, &job->txns, &segment->txns)) return LOG_E_MEMORY;
    if (!segment->offsets.loaded) return LOG_OK;
    job->offsets = index_new(INDEX_OFFSET_BYTES);
    job->times = index_new(INDEX_TIME_BYTES);
    if (!index_copy(mem, &job->offsets, &segment->offsets)) return LOG_E_MEMORY;
    return index_copy(mem, &job->times, &segment->times) ? LOG_OK : LOG_E_MEMORY;
}

/* Check both files of a remote segment, and encode its epochs. LOG_OK, LOG_E_INVALID or
 * LOG_E_MEMORY. */
static int truncation_prepare_remote(struct log *log, struct truncation *job)
{
    struct mem *mem = log->logs->mem;
    struct epochs epochs = {0};
    int result = epochs_read(mem, &epochs, job->remote->leader_epochs);
    epochs_cut_start(&epochs, job->remote->start);
    epochs_write(&epochs, job->offset, &job->epochs);
    job->remote_start = epochs.count > 0 ? epochs.entries[0].start : INT64_MAX;
    bool valid = job->remote_start <= job->offset &&
                 producers_snapshot_is_valid(job->remote->producer_snapshot);
    epochs_free(mem, &epochs);
    if (result == LOG_E_MEMORY) return result;
    return valid && log->config.remote_storage ? LOG_OK : LOG_E_INVALID;
}

/* LOG_OK, LOG_E_INVALID or LOG_E_MEMORY. */
static int truncation_prepare_restore(struct log *log, struct truncation *job)
{
    job->offset = job->cut_end = log->end;
    job->recovery_point = log_recovery_point(log);
    epochs_write(&log->epochs, log->end, &job->epochs);
    if (job->remote->end != job->bases[0] ||
        !producers_snapshot_is_valid(job->remote->producer_snapshot))
        return LOG_E_INVALID;
    return job->epochs.fault == SINK_OK ? LOG_OK : LOG_E_MEMORY;
}

/* Collect the job's input. LOG_OK, LOG_E_MEMORY or -errno. */
static int truncation_prepare(struct log *log, struct truncation *job)
{
    struct mem *mem = log->logs->mem;
    sink_init(&job->epochs, mem, UINT32_MAX);
    job->base_capacity = log->segment_count;
    job->bases = mem_get(mem, job->base_capacity * sizeof(job->bases[0]));
    if (job->bases == NULL) {
        job->base_capacity = 0;
        return LOG_E_MEMORY;
    }
    for (uint32_t i = 0; i < log->segment_count; i++)
        job->bases[job->base_count++] = log->segments[i]->base;
    if (job->restore) return truncation_prepare_restore(log, job);
    uint32_t floor = job->restart ? UINT32_MAX : log_segment_floor(log, job->offset);
    if (floor == UINT32_MAX) {
        job->restart = true;
    } else {
        job->keep = floor + 1;
        for (uint32_t i = 0; i < floor; i++)
            job->unsealed |= !log->segments[i]->sealed;
        int result = truncation_index(job, log->segments[floor]);
        if (result != LOG_OK) return result;
        epochs_write(&log->epochs, job->offset, &job->epochs);
    }
    if (job->remote != NULL) {
        int result = truncation_prepare_remote(log, job);
        if (result != LOG_OK) return result;
    } else if (job->restart) {
        checkpoint_begin(&job->epochs, 0);
        if (log->kind == LOG_KIND_REPLICA && !log->config.remote_storage)
            job->missing = (struct missing_segments){
                job->offset - log->truncation.task->missing_count, job->offset};
        if (job->missing.end > 0 && !log_losses_reserve(log, 1)) return LOG_E_MEMORY;
    }
    job->recovery_point = log_recovery_point(log);
    return job->epochs.fault == SINK_OK ? LOG_OK : LOG_E_MEMORY;
}

/* Lower the recovery point to the base of the segment that will be cut: only the job finds the
 * batch boundary. True once the checkpoint on disk has it. */
static bool truncation_checkpointed(struct log *log)
{
    struct log_task *task = log->truncation.task;
    bool restart = task->kind == LOG_TRUNCATE_FULLY;
    if (task->kind == LOG_RESTORE_SNAPSHOT || (!restart && task->offset >= log->end)) return true;
    if (task->barrier == 0) {
        uint32_t floor = restart ? UINT32_MAX : log_segment_floor(log, task->offset);
        log->truncation.recovery_cap = floor == UINT32_MAX ? 0 : log->segments[floor]->base;
        task->barrier = log_checkpoint_barrier(log->directory);
    }
    return log->kind == LOG_KIND_METADATA || log_checkpoint_passed(log->directory, task->barrier);
}

static enum log_removal_reason truncation_reason(const struct log *log, const struct log_task *task)
{
    bool has_committed =
        task->maybe_committed || MAX(task->offset, log->local_start) < log->watermark;
    if (task->remote != NULL) return LOG_REMOVAL_TIERED;
    if (task->is_saved) return LOG_REMOVAL_DEMOTED;
    if (task->kind == LOG_TRUNCATE_TO)
        return has_committed ? LOG_REMOVAL_DIVERGED : LOG_REMOVAL_UNCOMMITTED;
    return has_committed ? LOG_REMOVAL_DIVERGED : LOG_REMOVAL_LOG_START;
}

static void truncation_start(struct log *log, struct list *parallel)
{
    struct log_task *task = log->truncation.task;
    bool restart = task->kind == LOG_TRUNCATE_FULLY;
    list_remove(&log->truncation.link);
    if (task->kind == LOG_TRUNCATE_TO && task->offset >= log->end) {
        log_truncate_epochs_from_end(log);
        log_set_state(log, LOG_READY);
        log_truncation_done(log, LOG_OK);
        return;
    }
    struct truncation *job = mem_get(log->logs->mem, sizeof(*job));
    int result = LOG_E_MEMORY;
    if (job != NULL) {
        job->work.log = log;
        job->offset = task->offset;
        job->restart = restart;
        job->restore = task->kind == LOG_RESTORE_SNAPSHOT;
        job->remote = task->remote;
        job->reason = truncation_reason(log, task);
        job->salvage = (struct log_salvage){.log = log, .topic_id = log->topic_id};
        result = truncation_prepare(log, job);
        if (result != LOG_OK) truncation_free(job);
    }
    if (result != LOG_OK) {
        log_set_state(log, LOG_READY);
        log_truncation_done(log, result);
        return;
    }
    task->barrier = 0;
    job->work.kind = LOG_JOB_TRUNCATION;
    job->work.run = truncation_run;
    job->work.finish = truncation_finish;
    /* A failover causes many of these. Those that keep records must see each other's use of space.
     */
    if (log->kind == LOG_KIND_REPLICA && job->reason == LOG_REMOVAL_UNCOMMITTED &&
        !log->queue_running)
        job->work.parallel = parallel;
    log_work_add(log, &job->work);
}

/* The log has no directory, so it is empty and starts at 0. Another offset must be in a file. */
static void truncation_without_directory(struct log *log)
{
    int result = LOG_OK;
    if (log->truncation.task->kind == LOG_TRUNCATE_TO || log->truncation.task->offset == 0) {
        log_clear_epochs(log);
    } else if (log_job_is_running(log, LOG_JOB_CREATE_DIR)) {
        return;
    } else if (log->logs->stopping || log->directory->full) {
        result = log->logs->stopping ? LOG_E_BUSY : LOG_E_FULL;
    } else {
        log_dir_create(log);
        return;
    }
    list_remove(&log->truncation.link);
    log_set_state(log, LOG_READY);
    log_truncation_done(log, result);
}

void logs_truncation_turn(struct logs *logs)
{
    struct list parallel;
    list_init(&parallel);
    list_foreach (node, &logs->truncations->waiting) {
        struct log *log = container_of(node, struct log, truncation.link);
        if (log->directory->error != 0 || log->state != LOG_TRUNCATING) {
            list_remove(node);
            int error = log->state == LOG_OFFLINE ? log->error : log->directory->error;
            if (log->state == LOG_TRUNCATING) log_set_state(log, LOG_READY);
            log_truncation_done(log, error != 0 ? error : LOG_E_DELETED);
        } else if (!log->has_dir && log->end == log->segments[0]->base) {
            truncation_without_directory(log);
        } else if (log_job_may_start(log, LOG_JOB_TRUNCATION) && truncation_checkpointed(log)) {
            truncation_start(log, &parallel);
        } else if (logs->stopping) { /* No more checkpoints are written. */
            list_remove(node);
            log_set_state(log, LOG_READY);
            log_truncation_done(log, LOG_E_BUSY);
        }
    }
    log_works_run_parallel(&parallel);
}

static void truncation_request(struct log *log, struct log_task *task)
{
    list_init(&task->link);
    task->result = LOG_LATER;
    int usable = log_open(log);
    if (usable == LOG_OK && log_is_frozen(log)) usable = LOG_E_BUSY;
    if (usable != LOG_OK) { /* The caller has opened it to read its offsets. */
        task->result = usable;
        task->done(task);
        return;
    }
    assert(log->truncation.task == NULL);
    /* No local segment reaches down to the offset. Restarting there would hide the remote records
     * below it, and lose the producer state. */
    if (task->kind == LOG_TRUNCATE_TO && task->offset < log->segments[0]->base)
        task->offset = MIN(task->offset, log->start);
    log_move_cancel(log, log_move_target(log)); /* The copy starts again afterwards. */
    task->barrier = 0;
    task->error = LOG_OK;
    log->truncation.task = task;
    log_set_state(log, LOG_TRUNCATING);
    log_journal_request_release(log);
    list_append(&log->logs->truncations->waiting, &log->truncation.link);
}

void log_truncate(struct log *log, int64_t offset, struct log_task *task)
{
    assert(offset >= 0);
    task->offset = offset;
    task->kind = LOG_TRUNCATE_TO;
    task->remote = NULL;
    truncation_request(log, task);
}

void log_restart(struct log *log, int64_t offset, struct log_task *task)
{
    assert(offset >= 0);
    task->offset = offset;
    task->kind = LOG_TRUNCATE_FULLY;
    task->remote = NULL;
    truncation_request(log, task);
}

void log_restart_from_remote(struct log *log,
                             const struct log_remote_state *state,
                             struct log_task *task)
{
    assert(state->start >= 0 && state->start <= state->end && state->end > 0);
    task->offset = state->end;
    task->kind = LOG_TRUNCATE_FULLY;
    task->remote = state;
    truncation_request(log, task);
}

void log_restore_snapshot(struct log *log,
                          const struct log_remote_state *state,
                          struct log_task *task)
{
    assert(state->end > 0);
    task->offset = state->end;
    task->kind = LOG_RESTORE_SNAPSHOT;
    task->remote = state;
    truncation_request(log, task);
}
