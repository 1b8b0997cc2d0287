/* export.c - collects and verifies what is uploaded for one segment; see log_remote.h.
 *
 * Once a segment is uploaded, every replica deletes its own copy, so damage must be found first.
 * One job reads the producer snapshot, or replays the log to rebuild it. Further jobs check a slice
 * of the batches each, and build the offset, time and transaction index from them.
 *
 * The only file written is a rebuilt snapshot. A crash may leave it torn, and so still invalid. */
#include <errno.h>

#include "log/format/names.h"
#include "log/log_damage.h"
#include "log/log_remote.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"
#include "log/partition/read.h"
#include "log/partition/replay.h"
#include "log/partition/segment_list.h"
#include "record/crc.h"

#define SNAPSHOT_BYTES_MAX (512U * 1024U * 1024U)
#define SLICE_BYTES        (4U * 1024U * 1024U) /* The shard's other jobs run between slices. */

struct export_job {
    struct log_work work; /* Its memory is also that of the slices. */
    struct log_export *export;
    struct log_file *file; /* Held. */
    struct disk_path dir;
    int64_t *bases; /* Of this segment and all before it. */
    uint32_t base_count;
    bool needs_snapshot;     /* Replaying without one would lose the start of a transaction. */
    uint32_t interval_bytes; /* index.interval.bytes */

    struct io_op slice;
    uint32_t at_bytes;              /* Of the next batch to check. */
    uint32_t file_crc;              /* Of the bytes before it. */
    uint32_t since_index_bytes;     /* Checked since the last index entry. */
    struct log_content_crc checked; /* Its offset is the lowest that the next batch may have. */
    struct segment_times max_time;
    bool has_gap;

    struct producers producers; /* After the batches checked so far. */
    bool knows_producers;       /* False: it may lack transactions that began in lost segments. */
    struct index local_txns;    /* The segment's own index, which may be wrong. */
    uint32_t local_at;          /* Its first entry that is not below the batches checked so far. */

    struct index offsets, times, txns;
    struct sink snapshot, epochs;
    struct epochs known; /* `epochs`, parsed. */
};

/* ---- the producer snapshot ------------------------------------------------------------------- */

static struct disk_path export_path(const struct export_job *job, int64_t base, const char *suffix)
{
    return disk_join(job->dir.text, names_segment_file(base, suffix).text);
}

/* LOG_OK, and the caller frees `out`; LOG_NOT_FOUND if the file is missing or invalid; -errno. */
static int snapshot_read(struct export_job *job,
                         struct io *io,
                         int64_t offset,
                         struct disk_bytes *out)
{
    struct mem *mem = &job->work.memory.mem;
    int error = disk_read_whole(io, mem, export_path(job, offset, ".snapshot").text,
                                SNAPSHOT_BYTES_MAX, out);
    if (disk_is_bad_path(error) || disk_is_unreadable(error) || error == -EFBIG)
        return LOG_NOT_FOUND;
    if (error < 0) return error;
    if (producers_snapshot_is_valid(view_of(out->data, out->size_bytes))) return LOG_OK;
    disk_free(mem, out);
    return LOG_NOT_FOUND;
}

/* Load the newest snapshot at a base offset, and set `*at` to that segment. LOG_NOT_FOUND: there is
 * none, and `*at` is 0. */
static int snapshot_find(struct export_job *job, struct io *io, struct producers *out, uint32_t *at)
{
    int result = LOG_NOT_FOUND;
    for (*at = job->base_count; *at > 0 && result == LOG_NOT_FOUND;)
        result = replay_snapshot(io, export_path(job, job->bases[--*at], ".snapshot").text, out);
    return result;
}

/* Put the state after the first `count` segments into the empty `out`. */
static int snapshot_after(struct export_job *job,
                          struct io *io,
                          uint32_t count,
                          struct producers *out)
{
    struct scan scan;
    uint32_t at;
    int result = snapshot_find(job, io, out, &at);
    job->knows_producers = result == LOG_OK || job->bases[0] == 0;
    if (result == LOG_NOT_FOUND) result = job->needs_snapshot ? LOG_E_REMOTE : LOG_OK;
    scan_begin(&scan, io, out->mem, SCAN_WINDOW_LARGE);
    scan.crc = true;
    for (; at < count && result == LOG_OK; at++)
        result = replay_segment(&scan, export_path(job, job->bases[at], ".log").text, out, NULL);
    scan_end(&scan);
    return result;
}

/* Compaction deletes snapshots, and so did old releases of Kafka. The result is stored, so that the
 * next segment's replay can start from it. */
static int snapshot_rebuild(struct export_job *job, struct io *io)
{
    struct mem *mem = &job->work.memory.mem;
    struct producers producers;
    producers_init(&producers, mem, 0); /* No seed: the server assigns producer IDs. */
    int result = snapshot_after(job, io, job->base_count, &producers);
    if (result == LOG_OK) {
        struct producers_snapshot snapshot;
        producers_snapshot_begin(&producers, &snapshot);
        struct view bytes = producers_snapshot_bytes(&snapshot);
        sink_put(&job->snapshot, bytes.data, bytes.size);
        struct disk_path path = export_path(job, job->export->info.end, ".snapshot");
        result = bytes.size == 0 ? LOG_E_MEMORY : disk_write_synced(io, path.text, bytes);
        producers_snapshot_free(&snapshot);
    }
    producers_free(&producers);
    return disk_is_full(result) ? LOG_OK : result; /* Uploading is what frees space. */
}

static int64_t snapshot_run(struct io *io, void *argument)
{
    struct export_job *job = argument;
    struct disk_bytes bytes;
    sink_init(&job->snapshot, &job->work.memory.mem, SNAPSHOT_BYTES_MAX);
    int result = snapshot_read(job, io, job->export->info.end, &bytes);
    if (result == LOG_OK) {
        sink_put(&job->snapshot, bytes.data, bytes.size_bytes);
        disk_free(&job->work.memory.mem, &bytes);
    } else if (result == LOG_NOT_FOUND) {
        result = snapshot_rebuild(job, io);
    }
    if (result != LOG_OK) return result;
    if (job->snapshot.fault != SINK_OK) return LOG_E_MEMORY;
    producers_init(&job->producers, &job->work.memory.mem, 0);
    result = snapshot_after(job, io, job->base_count - 1, &job->producers);
    if (result != LOG_E_REMOTE && result != LOG_E_DAMAGED && result != -ENOENT &&
        !disk_is_unreadable(result))
        return result;
    /* An earlier segment is damaged or gone. That does not keep this one from being copied. */
    job->knows_producers = false;
    producers_clear(&job->producers, job->export->base);
    return LOG_OK;
}

/* ---- the batches ----------------------------------------------------------------------------- */

/* The local index's entry for this batch, if it is a marker. */
static bool slice_local_abort(struct export_job *job,
                              const struct batch_header *header,
                              struct index_txn *out)
{
    if (header->magic < 2 || (header->attributes & BATCH_CONTROL) == 0) return false;
    for (; job->local_at < job->local_txns.count; job->local_at++) {
        *out = index_get_txn(&job->local_txns, job->local_at);
        if (out->offset_last >= header->base_offset)
            return out->offset_last == header->base_offset &&
                   out->producer_id == header->producer_id;
    }
    return false;
}

/* Index the batch if it aborts a transaction. The local index is used only for what a replay cannot
 * know: a transaction that began before the state was lost, or whose batches were compacted away.
 * 0 or -errno. */
static int slice_index_abort(struct export_job *job, struct scan *scan)
{
    struct index_txn local;
    uint32_t count = job->txns.count;
    int result = replay_batch(scan, &job->producers, &job->txns);
    if (result < 0 || !slice_local_abort(job, &scan->header, &local) ||
        (job->txns.count > count && job->knows_producers))
        return result;
    job->txns.count = count;
    if (!index_reserve(scan->mem, &job->txns, 1)) return -ENOMEM;
    index_add_txn(&job->txns, &local);
    return 0;
}

/* Add the scanned batch to the file's CRC. One that exceeds the window is read again for that, and
 * so checked again. Returns as slice_check_batch(). */
static int slice_add_bytes(struct export_job *job, struct scan *scan)
{
    struct batch_header again;
    struct view batch = scan_batch(scan);
    if (batch.null) return scan_failure(scan);
    if (batch.size > SCAN_WINDOW_LARGE &&
        (batch_header_load(batch, &again) != RECORD_OK || batch_size(&again) != batch.size ||
         again.base_offset != scan->header.base_offset ||
         again.leader_epoch != scan->header.leader_epoch || !batch_crc_valid(&again, batch)))
        return LOG_E_DAMAGED;
    job->file_crc = crc_32c_more(job->file_crc, batch.data, batch.size);
    return LOG_OK;
}

/* LOG_OK, LOG_E_DAMAGED, LOG_E_MEMORY or -errno. */
static int slice_check_batch(struct export_job *job, struct scan *scan)
{
    const struct log_segment_info *info = &job->export->info;
    if (!index_reserve(scan->mem, &job->offsets, 1) || !index_reserve(scan->mem, &job->times, 2))
        return LOG_E_MEMORY;
    enum scan_result result = scan_next(scan);
    if (result != SCAN_BATCH) return result == SCAN_FAILED ? scan_failure(scan) : LOG_E_DAMAGED;
    /* No CRC covers the base offset, but a wrong one overlaps a neighbour. */
    int64_t last = batch_last_offset(&scan->header);
    int64_t first = scan->header.magic < 2 ? last : scan->header.base_offset;
    if (first < job->checked.offset || last < first || last >= info->end ||
        last - info->base > INT32_MAX)
        return LOG_E_DAMAGED;
    /* Nor the leader epoch, which remote reads compare with the segment's metadata. */
    int32_t epoch = epochs_at(&job->known, first);
    if (scan->header.magic >= 2 && scan->header.leader_epoch != -1 && epoch >= 0 &&
        scan->header.leader_epoch != epoch)
        return LOG_E_DAMAGED;
    int added = slice_add_bytes(job, scan);
    if (added != LOG_OK) return added;
    job->has_gap |= scan->header.magic >= 2 && first > job->checked.offset;
    struct segment_indexes out = {info->base, &job->offsets, &job->times, &job->max_time};
    bool due = job->since_index_bytes > job->interval_bytes;
    segment_index_batch(&out, &scan->header, job->at_bytes, due);
    job->since_index_bytes = (due ? 0 : job->since_index_bytes) + batch_size(&scan->header);
    job->at_bytes = (uint32_t)scan->at;
    log_content_crc_add(&job->checked, &scan->header);
    if (job->at_bytes == info->size_bytes) segment_index_last_time(&out);
    return slice_index_abort(job, scan);
}

static int64_t slice_run(struct io *io, void *argument)
{
    struct export_job *job = argument;
    uint32_t size_bytes = job->export->info.size_bytes;
    uint32_t until_bytes = MIN(job->at_bytes + SLICE_BYTES, size_bytes);
    struct scan scan;
    scan_begin(&scan, io, &job->work.memory.mem, SCAN_WINDOW_LARGE);
    scan_seek(&scan, job->file->file, job->at_bytes, size_bytes);
    scan.crc = true;
    int result = LOG_OK;
    while (result == LOG_OK && job->at_bytes < until_bytes)
        result = slice_check_batch(job, &scan);
    scan_end(&scan);
    return result;
}

/* ---- on the shard ---------------------------------------------------------------------------- */

static struct view index_view(const struct index *index)
{
    return index->count == 0 ? VIEW_EMPTY : view_of(index->entries, index->count * index->width);
}

static void export_done(struct log_export *export, int result)
{
    const struct export_job *job = export->work;
    export->log->holds--;
    export->result = result == -ENOMEM ? LOG_E_MEMORY : result;
    if (result == LOG_OK) {
        if (job->max_time.max_timestamp_ms >= 0)
            export->info.largest_ms = job->max_time.max_timestamp_ms;
        export->file = job->file->file;
        export->file_crc = job->file_crc;
        export->content_crc = job->checked.value;
        export->has_gap = job->has_gap || job->checked.offset < export->info.end;
        export->offset_index = index_view(&job->offsets);
        export->time_index = index_view(&job->times);
        export->txn_index = index_view(&job->txns);
        export->producer_snapshot = sink_view(&job->snapshot);
        export->leader_epochs = sink_view(&job->epochs);
    }
    export->done(export);
}

/* The index of the sealed segment at the export's base offset. LOG_OK, or why there is none. */
static int export_find(const struct log_export *export, uint32_t *at)
{
    struct log *log = export->log;
    int result = log_open(log);
    if (result != LOG_OK) return result;
    if (log->logs->stopping) return LOG_E_BUSY;
    *at = log_segment_floor(log, export->base);
    const struct segment *segment = *at == UINT32_MAX ? NULL : log->segments[*at];
    bool found = segment != NULL && segment->base == export->base && segment->sealed &&
                 segment != log_active(log);
    return found ? LOG_OK : LOG_NOT_FOUND;
}

/* A hole that no other copy can fill does not keep the rest of the segment from being copied. */
static bool export_meets_damage(const struct log_export *export)
{
    const struct log_loss *range;
    for (uint32_t i = 0; (range = log_damaged_range(export->log, i)) != NULL; i++)
        if (range->start < export->info.end && range->end > export->base &&
            (range->place != LOG_LOSS_HOLE || range->state != LOG_LOSS_NO_COPY))
            return true;
    return false;
}

/* Have the segment checked and healed if the jobs have found anything wrong with it. */
static void export_report(const struct export_job *job, struct segment *segment, int result)
{
    struct log *log = segment->log;
    bool wrong_txns = result == LOG_OK && job->knows_producers &&
                      !view_equal(index_view(&job->txns), index_view(&job->local_txns));
    if (wrong_txns) log_txn_index_distrust(segment);
    if (wrong_txns || result == LOG_E_DAMAGED || disk_is_unreadable(result))
        log_suspect(log, segment->base);
    if (result == LOG_E_DAMAGED)
        log_report(log, "cannot be copied to remote storage: \"%s\" is corrupt at offset %lld",
                   segment_path(segment).text, (long long)job->checked.offset);
}

static void slice_done(struct io_op *op);

/* After each job: start the next slice, or end. */
static void export_continue(struct export_job *job, int result)
{
    struct log_export *export = job->export;
    struct log *log = export->log;
    uint32_t at = 0;
    int found = export_find(export, &at); /* After a truncation, a short file is no damage. */
    if (found != LOG_OK)
        result = found == LOG_LATER ? LOG_E_BUSY : found;
    else if (log->segments[at]->size_bytes != export->info.size_bytes ||
             log_segment_end(log, at) != export->info.end)
        result = LOG_NOT_FOUND; /* It was healed meanwhile. */
    if (result != LOG_OK || job->at_bytes == export->info.size_bytes) {
        if (found == LOG_OK) export_report(job, log->segments[at], result);
        if (result == LOG_OK && export_meets_damage(export)) result = LOG_E_DAMAGED;
        export_done(export, result);
        return;
    }
    job->slice.done = slice_done;
    log->logs->in_flight++;
    log_job(log, &job->slice, slice_run, job);
}

static void slice_done(struct io_op *op)
{
    struct export_job *job = container_of(op, struct export_job, slice);
    job->export->log->logs->in_flight--;
    export_continue(job, (int)op->result);
}

static void snapshot_finish(struct log_work *work, int64_t result)
{
    struct export_job *job = container_of(work, struct export_job, work);
    struct log *log = work->log;
    if (result == LOG_E_REMOTE && log_is_readable(log) && log->segments[0]->base == job->bases[0])
        log_lose_first_snapshot(log);
    export_continue(job, result == LOG_E_REMOTE ? LOG_E_BUSY : (int)result);
}

/* Copy what the jobs and the caller need from the log. */
static int export_prepare(struct export_job *job)
{
    struct log_export *export = job->export;
    struct log *log = export->log;
    struct mem *mem = log->logs->mem;
    uint32_t at;
    int result = export_find(export, &at);
    if (result != LOG_OK) return result;
    struct segment *segment = log->segments[at];
    if (!log_job_may_start(log, LOG_JOB_EXPORT)) return LOG_E_BUSY;
    result = log_segment_describe(log, at, &export->info);
    if (result == LOG_OK && export_meets_damage(export)) result = LOG_E_DAMAGED;
    if (result == LOG_OK) result = log_txn_index_verify(log, segment);
    if (result == LOG_OK) result = segment_file(segment, false);
    if (result != LOG_OK) return result;
    job->bases = mem_get(mem, (at + 1) * sizeof(job->bases[0]));
    if (job->bases == NULL) return LOG_E_MEMORY;
    for (; job->base_count <= at; job->base_count++)
        job->bases[job->base_count] = log->segments[job->base_count]->base;
    epochs_write(&log->epochs, export->info.end, &job->epochs);
    if (job->epochs.fault != SINK_OK || !index_copy(mem, &job->local_txns, &segment->txns))
        return LOG_E_MEMORY;
    result = epochs_read(mem, &job->known, sink_view(&job->epochs));
    if (result != LOG_OK) return result;
    job->file = segment->file;
    log_file_hold(job->file);
    job->dir = log_dir_path(log);
    job->needs_snapshot = log_needs_first_snapshot(log);
    job->interval_bytes = log->config.index_interval_bytes;
    return LOG_OK;
}

static struct export_job *export_job_new(struct log_export *export)
{
    struct mem *mem = export->log->logs->mem;
    struct export_job *job = mem_get(mem, sizeof(*job));
    if (job == NULL) return NULL;
    job->export = export;
    job->checked.offset = export->base;
    job->max_time = (struct segment_times){-1, -1};
    job->offsets = index_new(INDEX_OFFSET_BYTES);
    job->times = index_new(INDEX_TIME_BYTES);
    job->txns = job->local_txns = index_new(INDEX_TXN_BYTES);
    sink_init(&job->epochs, mem, UINT32_MAX);
    sink_init(&job->snapshot, mem, SNAPSHOT_BYTES_MAX);
    job->work.op.background = job->slice.background = true;
    job->work.kind = LOG_JOB_EXPORT;
    job->work.run = snapshot_run;
    job->work.finish = snapshot_finish;
    return job;
}

static void export_moved(struct log_watch *watch, struct log *log, int events)
{
    struct log_export *export = container_of(watch, struct log_export, watch);
    if ((events & (LOG_EVENT_READY | LOG_EVENT_FAILED)) == 0) return;
    if (export->work == NULL) export->work = export_job_new(export);
    struct export_job *job = export->work;
    int result = job == NULL ? LOG_E_MEMORY : export_prepare(job);
    if (result == LOG_LATER) return;
    log_watch_remove(watch);
    if (result == LOG_OK)
        log_work_add(log, &job->work);
    else
        export_done(export, result);
}

void log_export_start(struct log_export *export)
{
    export->work = NULL;
    export->result = LOG_LATER;
    export->watch.moved = export_moved;
    export->log->holds++;
    log_watch_add(export->log, &export->watch);
    log_notify(export->log, LOG_EVENT_READY);
}

void log_export_release(struct log_export *export)
{
    struct export_job *job = export->work;
    if (job == NULL) return;
    assert(export->result != LOG_LATER);
    struct mem *mem = job->epochs.mem;
    if (job->file != NULL) log_file_release(job->file);
    index_unload(mem, &job->offsets);
    index_unload(mem, &job->times);
    index_unload(mem, &job->txns);
    index_unload(mem, &job->local_txns);
    if (job->producers.mem != NULL) producers_free(&job->producers);
    sink_free(&job->snapshot);
    sink_free(&job->epochs);
    epochs_free(mem, &job->known);
    mem_put(mem, job->bases, job->base_count * sizeof(job->bases[0]));
    export->work = mem_put(mem, job, sizeof(*job));
}
