/* close.c - the end: a clean stop, or none.
 *
 * A clean stop leaves each directory as Apache Kafka would: indexes complete and cut to size, a
 * producer snapshot at each log's end, epochs, checkpoints, and last the clean mark: only where
 * every log had been recovered, nothing failed and nothing was left unsynced. */
#include <errno.h>

#include "log/directory/checkpoint.h"
#include "log/log_mark.h"
#include "log/state.h"
#include "record/sink.h"
#include "sys/say.h"

/* Logs are closed in parallel batches, limited in count and in the size of their snapshots. */
#define CLOSE_BATCH_LOGS  64u
#define CLOSE_BATCH_BYTES (256u * 1024u)

struct close_job {
    struct log *log;
    struct producers_snapshot snapshot;
    struct sink epochs;
    int error;
};

static int close_segment(struct log *log, struct segment *segment)
{
    struct io *io = log->logs->io;
    if (!segment->offsets.loaded || segment->sealed) return 0;
    struct index *const indexes[] = {&segment->offsets, &segment->times, &segment->txns};
    static const char *const suffixes[] = {".index", ".timeindex", ".txnindex"};
    for (size_t i = 0; i < ARRAY_SIZE(indexes); i++) {
        if (i == 2 && indexes[i]->count == 0 && indexes[i]->stored == 0) continue;
        struct segment_name name = segment_file_name(segment->base, suffixes[i]);
        int error = index_store(io, log_path(log, name.text).text, indexes[i]);
        if (error < 0) return error;
    }
    if (segment->made) return 0;
    struct segment_name name = segment_file_name(segment->base, ".log");
    return disk_write_synced(io, log_path(log, name.text).text, VIEW_EMPTY);
}

/* All that needs the shard's memory. False: there is none. */
static bool close_prepare(struct close_job *job, struct log *log)
{
    *job = (struct close_job){.log = log};
    sink_init(&job->epochs, log->logs->mem, UINT32_MAX);
    for (uint32_t i = 0; i < log->segment_count; i++) {
        struct segment *segment = log->segments[i];
        if (!segment->offsets.loaded || segment->sealed) continue;
        if (!index_reserve(log->logs->mem, &segment->times, 1)) return false;
        segment_finish_times(segment);
    }
    if (log->producers.snapshot_end != log->end) {
        producers_snapshot_begin(&log->producers, &job->snapshot);
        if (producers_snapshot_bytes(&job->snapshot).size == 0) return false;
    }
    if (log->epochs.dirty) epochs_write(&log->epochs, log->end, &job->epochs);
    return job->epochs.fault == SINK_OK;
}

/* On any thread. */
static int close_run(const void *jobs, uint32_t index)
{
    struct close_job *job = ((struct close_job *const *)jobs)[index];
    struct log *log = job->log;
    struct io *io = log->logs->io;
    int error = job->error;
    for (uint32_t i = 0; i < log->segment_count && error == 0; i++)
        error = close_segment(log, log->segments[i]);
    if (error == 0 && log->producers.snapshot_end != log->end)
        error =
            disk_write_synced(io, log_path(log, segment_file_name(log->end, ".snapshot").text).text,
                              sink_view(&job->snapshot.bytes));
    if (error == 0) error = log_resume_drop(io, log, log->end, 0);
    if (error == 0 && log->epochs.dirty) /* Also syncs the directory. */
        error = disk_replace(io, log_folder(log).text, CHECKPOINT_EPOCHS, sink_view(&job->epochs));
    else if (error == 0)
        error = io_disk_sync_dir(io, log_folder(log).text);
    job->error = error;
    return error;
}

/* Everything of the directory is on disk and known to be. */
static bool close_earned(const struct log_directory *directory)
{
    return directory->error == 0 && directory->unrecovered == 0 && !directory->unasked &&
           list_empty(&directory->dirty) && list_empty(&directory->names);
}

struct closing {
    struct log_directory *directory;
    int error;
    bool broken; /* A log could not be opened: no mark. */
    struct close_job jobs[CLOSE_BATCH_LOGS];
    uint32_t job_count;
    uint64_t snapshot_bytes;
};

static void close_batch(struct closing *closing)
{
    struct close_job *jobs[CLOSE_BATCH_LOGS] = {NULL};
    for (uint32_t i = 0; i < closing->job_count; i++)
        jobs[i] = &closing->jobs[i];
    if (io_disk_parallel(closing->directory->logs->io, close_run, jobs, closing->job_count) != 0)
        closing->broken = true;
    for (uint32_t i = 0; i < closing->job_count; i++) {
        struct close_job *job = &closing->jobs[i];
        producers_snapshot_free(&job->snapshot);
        sink_free(&job->epochs);
        if (job->error == 0) job->log->epochs.dirty = false;
        if (job->error == 0 || closing->error != 0) continue;
        log_report(job->log, "will be recovered at the next start: could not write to \"%s\": %s",
                   log_folder(job->log).text, say_errno(job->error));
        if (!disk_is_bad_path(job->error)) closing->error = job->error;
    }
    closing->job_count = 0;
    closing->snapshot_bytes = 0;
}

static bool close_log(void *context, struct log *log)
{
    struct closing *closing = context;
    if (log->directory != closing->directory || !log->has_folder) return true;
    if (log->state != LOG_READY && log->state != LOG_CLOSED) closing->broken = true;
    if (log->state != LOG_READY || !log->touched) return true;
    if (log->durable < log->end || !list_empty(&log->writes)) {
        closing->broken = true;
        return true;
    }
    struct close_job *job = &closing->jobs[closing->job_count++];
    if (!close_prepare(job, log)) job->error = -ENOMEM;
    closing->snapshot_bytes += job->snapshot.bytes.size_bytes;
    if (closing->job_count >= MIN(CLOSE_BATCH_LOGS, log->logs->files_max) ||
        closing->snapshot_bytes >= CLOSE_BATCH_BYTES)
        close_batch(closing);
    return closing->error == 0;
}

static void close_directory(struct log_directory *directory, int64_t broker_epoch)
{
    struct logs *logs = directory->logs;
    if (!close_earned(directory)) return;
    log_ballast_free(directory); /* Its blocks may be needed for what follows. */
    log_files_shed(logs);
    struct closing closing = {.directory = directory, .broken = log_missing_unrecovered(directory)};
    logs_each(logs, close_log, &closing);
    close_batch(&closing);
    int error = closing.error;
    if (!parts_first(logs)) {
        if (error == 0 && !closing.broken) directory->closed = true;
        return;
    }
    /* What a part has not told, or a part that could not be opened, stands in the files as before.
     */
    if (directory->others_told != parts_others(logs)) return;
    for (int kind = 0; kind < 4 && error == 0; kind++)
        error = log_checkpoint_write(directory, (enum checkpoint_kind)kind);
    if (error == 0) error = io_disk_sync_dir(logs->io, directory->path);
    if (error == 0 && !closing.broken && directory->error == 0 &&
        directory->others_clean == parts_others(logs) && directory->index < logs_dir_count(logs))
        error = log_mark_write(logs->io, directory->path, broker_epoch);
    if (error < 0)
        logs_say(
            logs,
            "could not write the clean shutdown file in \"%s\": %s; the next start recovers its logs",
            directory->path, say_errno(error));
}

void logs_stop(struct logs *logs)
{
    if (logs != NULL) logs->stopping = true;
}

void logs_close(struct logs *logs, int64_t broker_epoch)
{
    if (logs == NULL) return;
    if (logs_idle(logs))
        for (uint32_t i = 0; i < logs->directory_count; i++)
            close_directory(&logs->directories[i], broker_epoch);
    logs_abandon(logs);
}

void logs_close_part(struct logs *logs)
{
    if (logs == NULL) return;
    struct logs *first = logs->options.part->first;
    assert(!parts_first(logs));
    if (logs_idle(logs))
        for (uint32_t i = 0; i < logs->directory_count; i++)
            close_directory(&logs->directories[i], -1);
    bool given = parts_give(logs);
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        const struct log_directory *directory = &logs->directories[i];
        first->directories[i].others_told += given && directory->error == 0;
        first->directories[i].others_clean += given && directory->closed && directory->error == 0;
    }
    logs_abandon(logs);
}

/* ---- freeing --------------------------------------------------------------------------------- */

static bool abandon_log(void *context, struct log *log)
{
    struct logs *logs = context;
    map_remove(&logs->map, &log->node);
    log_free(log);
    return true;
}

static void abandon_directory(struct log_directory *directory)
{
    struct logs *logs = directory->logs;
    log_removal_free(directory);
    log_missing_free(directory);
    log_checkpoint_free(directory);
    struct log_commit *commit = &directory->commit;
    mem_put(logs->mem, commit->files, commit->file_capacity * sizeof(commit->files[0]));
    mem_put(logs->mem, commit->folders, commit->folders_size);
    if (directory->lock != NULL) io_disk_close(logs->io, directory->lock);
}

void logs_abandon(struct logs *logs)
{
    if (logs == NULL) return;
    assert(logs->in_flight == 0);
    struct mem *mem = logs->mem;
    struct list *node;
    logs_clean_abandon(logs);
    logs_moves_abandon(logs);
    parts_free(logs);
    while ((node = list_pop(&logs->gone)) != NULL)
        log_free(container_of(node, struct log, gone));
    logs_each(logs, abandon_log, logs);
    while ((node = list_pop(&logs->spare_writes)) != NULL)
        mem_put(mem, container_of(node, struct log_write, link), sizeof(struct log_write));
    for (uint32_t i = 0; i < logs->directory_count; i++)
        abandon_directory(&logs->directories[i]);
    assert(logs->space_used == logs->space_ballast);
    map_free(&logs->map);
    map_free(&logs->leaving);
    compress_work_free(&logs->compress);
    mem_put(mem, logs->directories, logs->directory_count * sizeof(logs->directories[0]));
    mem_put(mem, logs, sizeof(*logs));
}
