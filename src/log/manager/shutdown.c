/* shutdown.c - the clean shutdown.
 *
 * It leaves each directory as Kafka would: complete indexes, a producer snapshot at each log's end,
 * leader epochs, checkpoints, and last the clean shutdown file. That file is written only if every
 * log was recovered, nothing has failed, nothing is unflushed and the journal is empty.
 *
 * Logs are closed in batches. A batch goes through the steps of close_batch() together, with one
 * sync after each step, so the files of each log become durable in the order that recovery
 * needs. */
#include <errno.h>

#include "log/directory/ballast.h"
#include "log/directory/checkpointer.h"
#include "log/directory/journal_open.h"
#include "log/directory/shards.h"
#include "log/format/clean_shutdown.h"
#include "log/format/creation_marker.h"
#include "log/format/names.h"
#include "log/format/shutdown_checksum.h"
#include "log/format/sync_marker.h"
#include "log/partition/epochs_flush.h"
#include "log/partition/loss/damage.h"
#include "log/partition/loss/missing_head.h"
#include "log/partition/partition_dir.h"
#include "log/partition/update.h"
#include "log/recovery/recovery.h"
#include "log/segment/file_cache.h"
#include "log/segment/index_loader.h"
#include "record/sink.h"
#include "sys/say.h"

/* A batch is limited in count and in the size of its snapshots. */
#define CLOSE_BATCH_LOGS    1024u
#define CLOSE_BATCH_BYTES   (1024u * 1024u)
#define CLOSE_FILES_PER_LOG 3u /* In one step. */

#define EPOCHS_TEMPORARY CHECKPOINT_EPOCHS ".tmp"

struct close_job {
    struct log *log;
    struct disk_path dir;
    struct producers_snapshot snapshot;
    struct sink epochs;
    int error;
};

/* Runs on any thread. 0 or -errno. */
typedef int close_step(const struct close_job *job, struct io *io, struct sync_group *syncs);

struct closing {
    struct log_directory *directory;
    int error;
    bool broken; /* Some log will need recovery, so no clean shutdown file is written. */
    close_step *step;
    struct sync_group *syncs;
    struct close_job *jobs;
    uint32_t job_count;
    uint32_t job_capacity;
    uint64_t snapshot_bytes;
};

static struct disk_path close_path(const struct close_job *job, int64_t offset, const char *suffix)
{
    return disk_join(job->dir.text, names_segment_file(offset, suffix).text);
}

static int close_segment(const struct close_job *job,
                         struct io *io,
                         struct sync_group *syncs,
                         const struct segment *segment)
{
    if (!segment->offsets.loaded || segment->sealed) return 0;
    const struct index *const indexes[] = {&segment->offsets, &segment->times, &segment->txns};
    static const char *const suffixes[] = {".index", ".timeindex", ".txnindex"};
    for (size_t i = 0; i < ARRAY_SIZE(indexes); i++) {
        if (i == 2 && indexes[i]->count == 0 && indexes[i]->stored == 0) continue;
        struct disk_path path = close_path(job, segment->base, suffixes[i]);
        int error = index_store_grouped(io, path.text, indexes[i], syncs);
        if (error < 0) return error;
        if (indexes[i] == &segment->times) index_loader_mark_times(io, path.text, segment);
    }
    if (segment->has_file) return 0;
    return sync_group_write(syncs, io, close_path(job, segment->base, ".log").text, VIEW_EMPTY);
}

static int close_write_indexes(const struct close_job *job, struct io *io, struct sync_group *syncs)
{
    const struct log *log = job->log;
    int error = 0;
    for (uint32_t i = 0; i < log->segment_count && error == 0; i++)
        error = close_segment(job, io, syncs, log->segments[i]);
    return error;
}

/* A snapshot tells recovery that the indexes below it are complete. */
static int close_write_state(const struct close_job *job, struct io *io, struct sync_group *syncs)
{
    const struct log *log = job->log;
    int error = 0;
    for (uint32_t i = 0; i + 1 < log->segment_count && error == 0; i++) {
        struct producers_snapshot *pending = log->segments[i]->snapshot; /* Its seal has failed. */
        if (pending != NULL)
            error =
                disk_write_synced(io, close_path(job, log->segments[i + 1]->base, ".snapshot").text,
                                  producers_snapshot_bytes(pending));
    }
    if (error == 0 && log->producers.snapshot_end != log->end)
        error = sync_group_write(syncs, io, close_path(job, log->end, ".snapshot").text,
                                 sink_view(&job->snapshot.bytes));
    if (error < 0 || !log->epochs.dirty) return error;
    return sync_group_write(syncs, io, disk_join(job->dir.text, EPOCHS_TEMPORARY).text,
                            sink_view(&job->epochs));
}

static int close_replace_state(const struct close_job *job, struct io *io, struct sync_group *syncs)
{
    const char *dir = job->dir.text;
    int error = log_resume_drop(io, job->log, job->log->end, 0);
    if (error == 0 && job->log->epochs.dirty)
        error = disk_rename(io, disk_join(dir, EPOCHS_TEMPORARY).text,
                            disk_join(dir, CHECKPOINT_EPOCHS).text);
    return error < 0 ? error : sync_group_add_directory(syncs, io, dir);
}

/* Do everything that needs the shard's memory. False: there is none. */
static bool close_prepare(struct close_job *job, struct log *log)
{
    *job = (struct close_job){.log = log, .dir = log_dir_path(log)};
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
    /* An empty file makes the next start rebuild them. */
    if (log->epochs.dirty && log_epochs_may_be_stored(log))
        epochs_write(&log->epochs, log->end, &job->epochs);
    return job->epochs.fault == SINK_OK;
}

static int close_run(const void *context, uint32_t index)
{
    const struct closing *closing = context;
    struct close_job *job = &closing->jobs[index];
    if (job->error == 0) job->error = closing->step(job, job->log->logs->io, closing->syncs);
    return job->error;
}

static void close_run_step(struct closing *closing, close_step *step)
{
    struct io *io = closing->directory->logs->io;
    closing->step = step;
    if (io_disk_parallel(io, close_run, closing, closing->job_count) != 0) closing->broken = true;
    int error = sync_group_flush(closing->syncs, io);
    if (error == 0) return;
    closing->broken = true;
    for (uint32_t i = 0; i < closing->job_count; i++)
        closing->jobs[i].error = error;
}

/* Whether everything in the directory is known to be on disk. */
static bool directory_is_flushed(const struct log_directory *directory)
{
    return directory->error == 0 && directory->unrecovered == 0 &&
           !directory->metadata_unrecovered && list_empty(&directory->dirty) &&
           list_empty(&directory->names) && directory->journal == NULL;
}

static void close_batch(struct closing *closing)
{
    close_run_step(closing, close_write_indexes);
    close_run_step(closing, close_write_state);
    close_run_step(closing, close_replace_state);
    for (uint32_t i = 0; i < closing->job_count; i++) {
        struct close_job *job = &closing->jobs[i];
        producers_snapshot_free(&job->snapshot);
        sink_free(&job->epochs);
        if (job->error == 0) log_epochs_stored(job->log, job->log->end);
        if (job->error == 0 || closing->error != 0) continue;
        log_report(job->log, "will be recovered at the next start: could not write to \"%s\": %s",
                   log_dir_path(job->log).text, say_errno(job->error));
        if (!disk_is_bad_path(job->error)) closing->error = job->error;
    }
    closing->job_count = 0;
    closing->snapshot_bytes = 0;
}

/* A crash soon after retention leaves a stored log start offset below the first segment, and the
 * log corrects it only once it knows that its topic is not tiered. After a clean shutdown, the same
 * files would prove that segments are lost. */
static bool has_unresolved_start(const struct log *log)
{
    return !log->directory->clean && log->kind == LOG_KIND_REPLICA && !log->configured &&
           log->start < log->local_start;
}

static bool close_log(void *context, struct log *log)
{
    struct closing *closing = context;
    if (log->directory != closing->directory || !log->has_dir) return true;
    bool closable = log_is_readable(log) && log->state != LOG_SWAPPING;
    if (!closable && log->state != LOG_CLOSED) closing->broken = true;
    if (closable && has_unresolved_start(log)) closing->broken = true;
    if (closable && log_state_store_now(log) != 0) closing->broken = true;
    if (!closable || !log->modified) return true;
    if (log->flushed < log->end || !list_empty(&log->writes)) {
        closing->broken = true;
        return true;
    }
    struct close_job *job = &closing->jobs[closing->job_count++];
    if (!close_prepare(job, log)) job->error = -ENOMEM;
    if (job->error == 0) job->error = log_missing_head_store_now(log);
    closing->snapshot_bytes += job->snapshot.bytes.size_bytes;
    if (closing->job_count >= closing->job_capacity || closing->snapshot_bytes >= CLOSE_BATCH_BYTES)
        close_batch(closing);
    return closing->error == 0;
}

static void close_logs(struct closing *closing)
{
    struct logs *logs = closing->directory->logs;
    uint32_t capacity = MIN(CLOSE_BATCH_LOGS, logs->files->max / CLOSE_FILES_PER_LOG);
    capacity = MIN(capacity, closing->directory->partitions + 1); /* And the metadata log. */
    struct close_job single;
    struct close_job *jobs = mem_get(logs->mem, capacity * sizeof(jobs[0]));
    struct sync_group syncs;
    sync_group_init(&syncs, logs->mem, capacity * CLOSE_FILES_PER_LOG);
    closing->syncs = &syncs;
    closing->jobs = jobs != NULL ? jobs : &single;
    closing->job_capacity = jobs != NULL ? capacity : 1;
    logs_each(logs, close_log, closing);
    close_batch(closing);
    closing->syncs = NULL;
    closing->jobs = NULL;
    sync_group_free(&syncs, logs->mem);
    if (jobs != NULL) mem_put(logs->mem, jobs, capacity * sizeof(jobs[0]));
}

static void close_directory(struct log_directory *directory, int64_t broker_epoch)
{
    struct logs *logs = directory->logs;
    if (directory->journal != NULL) log_journal_close(directory);
    if (!directory_is_flushed(directory)) return;
    reserve_prepare_shutdown(directory->reserve, logs->io);
    log_files_shed(logs);
    struct closing closing = {.directory = directory, .broken = log_missing_unrecovered(directory)};
    close_logs(&closing);
    int error = closing.error;
    if (!logs_is_first_shard(logs)) {
        if (error == 0 && !closing.broken) directory->shards->closed = true;
        return;
    }
    /* Without the lines of every shard, the old checkpoint files must stay. */
    if (directory->shards->reported != logs_other_shards(logs)) return;
    for (uint32_t kind = 0; kind < CHECKPOINT_KINDS && error == 0; kind++)
        error = log_checkpoint_write(directory, (enum checkpoint_kind)kind);
    if (error == 0) error = creation_markers_remove_all(logs->io, directory->path);
    bool clean = !closing.broken && directory->error == 0 &&
                 directory->shards->closed_cleanly == logs_other_shards(logs) &&
                 directory->index < logs_dir_count(logs);
    if (error == 0 && clean)
        error = shutdown_checksum_write(logs->io, directory->path, broker_epoch);
    if (error == 0 && clean) error = sync_marker_remove(logs->io, directory->path);
    if (error == 0) error = io_disk_sync_dir(logs->io, directory->path);
    if (error == 0 && clean) error = log_mark_write(logs->io, directory->path, broker_epoch);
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
    for (uint32_t i = 0; i < logs->directory_count; i++)
        log_ballast_close(&logs->directories[i]);
    logs_abandon(logs);
}

void logs_close_part(struct logs *logs)
{
    if (logs == NULL) return;
    struct logs *first = logs->options.part->first;
    assert(!logs_is_first_shard(logs));
    if (logs_idle(logs))
        for (uint32_t i = 0; i < logs->directory_count; i++)
            close_directory(&logs->directories[i], -1);
    bool given = shards_hand_over_lines(logs);
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        const struct log_directory *directory = &logs->directories[i];
        first->directories[i].shards->reported += given && directory->error == 0;
        first->directories[i].shards->closed_cleanly +=
            given && directory->shards->closed && directory->error == 0;
    }
    logs_abandon(logs);
}
