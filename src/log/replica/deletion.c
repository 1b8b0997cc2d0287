/* deletion.c - deletes a log: waits for its jobs, renames its directory, and frees it.
 *
 * The name can be used again at once. A new log creates its directory only after the rename. */
#include <string.h>

#include "log/compaction/cleaner.h"
#include "log/format/loss_marker.h"
#include "log/format/partition_metadata.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/journaling.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/partition/write.h"
#include "log/recovery/recovery.h"
#include "log/replica/move.h"
#include "log/replica/replica.h"
#include "log/replica/strays.h"
#include "log/retention/disk_limit.h"
#include "log/retention/producer_expiry.h"

/* Deleted logs that one event-loop iteration looks at. Also bounds their jobs in flight. */
#define DELETIONS_PER_TURN 64u

struct rename_job {
    struct log_work work;
    struct log_dir_rename paths;
    bool rename;
    bool started; /* A repeated job keeps the name that it chose. */
};

/* Whether a directory that was to be kept is deleted after all. Blocks. */
static bool is_not_worth_keeping(struct io *io, const struct rename_job *job)
{
    enum log_removal_reason reason = log_replica_of(job->work.log)->deletion.reason;
    struct log_tail tail; /* A future replica that was not loaded may have no records. */
    return reason == LOG_REMOVAL_UNVERIFIED &&
           log_tail_find(io, job->paths.from.text, &tail) == 0 && tail.size_bytes == 0;
}

/* Healing takes records only from a directory that names their topic. Best effort. Blocks. */
static void restore_topic_id(struct io *io, const struct rename_job *job)
{
    const char *folder = job->paths.from.text;
    char text[PARTITION_METADATA_BYTES];
    struct io_file *file;
    if (uuid_is_zero(job->work.log->topic_id) || job->work.log->identity == LOG_IDENTITY_ASSUMED ||
        io_disk_open(io, disk_join(folder, PARTITION_METADATA_NAME).text, IO_OPEN_READ, &file) < 0)
        return;
    int error = disk_read_exactly(io, file, text, 1, 0);
    io_disk_close(io, file);
    uint32_t size = partition_metadata_print(job->work.log->topic_id, text);
    if (disk_is_unreadable(error))
        (void)disk_replace(io, folder, PARTITION_METADATA_NAME, view_of(text, size));
}

static int64_t deletion_run(struct io *io, void *argument)
{
    struct rename_job *job = argument;
    if (job->rename && !job->started && is_not_worth_keeping(io, job))
        log_dir_rename_init(&job->paths, job->work.log, false);
    if (job->rename && !job->started && job->paths.placeholder.text[0] != '\0')
        restore_topic_id(io, job);
    job->started = true;
    return job->rename ? log_dir_rename_run(io, &job->paths) : 0;
}

/* logs_deletion_turn() frees the log later, because a job may still be finishing. */
static void deletion_end(struct log_replica *replica, int result)
{
    struct log *log = &replica->log;
    struct log_task *task = replica->deletion.task;
    replica->deletion.stage = DELETION_DONE;
    log_job_end(log, LOG_JOB_DELETION);
    if (replica->deletion.mapped)
        map_remove(&log->logs->deleted, &log->node);
    else
        log->logs->deleted_unmapped--;
    if (log->producers.map.bucket_count > LOG_SWEEP_BUCKETS) producer_expiry_schedule(log);
    if (task == NULL) return;
    task->result = result;
    task->done(task);
}

/* Without memory, the next start finds the directory. */
static void deletion_renamed(struct log *log, const struct log_dir_rename *paths)
{
    bool stray = paths->placeholder.text[0] != '\0';
    const struct log_replica *replica = log_replica_of(log);
    enum log_removal_reason reason = replica->deletion.reason;
    bool replaced = reason == LOG_REMOVAL_DAMAGED || reason == LOG_REMOVAL_DIVERGED;
    if ((reason == LOG_REMOVAL_OUTDATED || reason == LOG_REMOVAL_UNASSIGNED || replaced) && stray)
        (void)log_strays_add(log->directory, strrchr(paths->to.text, '/') + 1, log->topic_id);
    else if (reason == LOG_REMOVAL_UNVERIFIED && !stray)
        reason = LOG_REMOVAL_MOVE_ENDED;
    log_report_removal(log, reason, replica->deletion.offset_first, replica->deletion.offset_end,
                       stray ? paths->to.text : NULL);
    if (!log_dir_rename_finish(log, paths)) log->logs->retry = true;
    log_set_size(log, 0); /* The removal counts these bytes now, and the log is freed later. */
}

static void deletion_finish(struct log_work *work, int64_t result)
{
    struct rename_job *job = container_of(work, struct rename_job, work);
    struct log *log = work->log;
    struct log_replica *replica = log_replica_of(log);
    struct log_directory *directory = log->directory;
    if (disk_is_full(result)) { /* The new name can need a block. */
        log->logs->disk_full(directory);
        replica->deletion.stage = DELETION_NEEDS_SPACE;
        replica->deletion.ballast_round = directory->ballast_round;
        mem_put(log->logs->mem, job, sizeof(*job));
        return;
    }
    if (result < 0) {
        log_error(log, result, "rename", NULL);
        (void)log_missing_removed(directory, log->topic, log->partition);
    }
    if (result == 0 && job->rename) deletion_renamed(log, &job->paths);
    mem_put(log->logs->mem, job, sizeof(*job));
    deletion_end(replica, result < 0 ? (int)result : LOG_OK);
}

static bool deletion_start(struct log_replica *replica)
{
    struct log *log = &replica->log;
    struct rename_job *job = mem_get(log->logs->mem, sizeof(*job));
    if (job == NULL) return false;
    log_dir_rename_init(&job->paths, log, log_removal_keeps(replica->deletion.reason));
    job->rename = log->has_dir && log->directory->error == 0;
    job->work.kind = LOG_JOB_RENAME_DIR;
    job->work.retry_shortage = true;
    job->work.run = deletion_run;
    job->work.finish = deletion_finish;
    replica->deletion.stage = DELETION_RENAMING;
    log_work_add(log, &job->work);
    return true;
}

static void deletion_try(struct log_replica *replica)
{
    struct log *log = &replica->log;
    const struct log_directory *directory = log->directory;
    for (uint32_t i = 0; i < log->segment_count; i++) {
        if (log->segments[i]->journal.kept) log_unsynced_drop(log->segments[i]);
        log->segments[i]->journal.kept = false;
    }
    if (directory->error != 0 && log->logs->stopping) { /* This needs no memory for a job. */
        deletion_end(replica, directory->error);
        return;
    }
    if (!log->has_dir && replica->deletion.task == NULL) {
        deletion_end(replica, LOG_OK);
        return;
    }
    if (replica->deletion.stage == DELETION_NEEDS_SPACE && directory->error == 0 &&
        replica->deletion.ballast_round == directory->ballast_round)
        return;
    replica->deletion.stage = DELETION_PENDING;
    if (directory->ballast_busy || !deletion_start(replica)) log->logs->retry = true;
}

static bool may_free(const struct log *log)
{
    bool expiring = !list_empty(&log->retention.expiring) && !log->logs->stopping;
    return log_job_may_start(log, LOG_JOB_DELETION) && log->holds == 0 && !expiring &&
           list_empty(&log->notifying);
}

bool logs_deletion_turn(struct logs *logs)
{
    uint32_t seen = 0;
    bool freed = false;
    list_foreach (node, &logs->replicas->deleted) {
        struct log_replica *replica = container_of(node, struct log_replica, deletion.link);
        if (seen++ == DELETIONS_PER_TURN) return freed;
        if (!log_job_may_start(&replica->log, LOG_JOB_DELETION)) continue;
        if (replica->deletion.stage < DELETION_RENAMING) deletion_try(replica);
        if (replica->deletion.stage != DELETION_DONE || !may_free(&replica->log)) continue;
        log_free(&replica->log);
        freed = true;
    }
    return false;
}

bool log_directory_has_deletions(const struct log_directory *directory)
{
    list_foreach (node, &directory->logs->replicas->deleted)
        if (container_of(node, struct log_replica, deletion.link)->log.directory == directory)
            return true;
    return false;
}

void logs_remove(struct logs *logs,
                 struct log *log,
                 enum log_removal_reason reason,
                 struct log_task *task)
{
    assert(log->logs == logs);
    struct log_replica *replica = log_replica_of(log);
    bool stray = log_removal_keeps(reason);
    bool known = log_is_loaded(log) && !(stray && log->end == log->local_start);
    replica->deletion.reason = reason;
    replica->deletion.offset_first = known ? log->local_start : MAX(log->checkpoint.start, 0);
    replica->deletion.offset_end = known ? log->end : -1;
    log_strays_prepare(log, reason);
    log_move_cancel(log, LOG_DIRECTORY_ANY);
    logs_clean_forget(log);
    disk_limit_forget(log);
    if (log_needs_recovery(log)) log_recovery_done(log);
    for (uint32_t i = 0; log->state != LOG_LOADING && i < log->segment_count; i++) {
        struct segment *segment = log->segments[i];
        /* A checkpoint may free only some of its entries, and a replay needs what those wrote. */
        segment->journal.kept = !list_empty(&segment->journal.link);
        if (!segment->journal.kept) log_unsynced_drop(segment);
    }
    log_metadata_close(log);
    log_set_state(log, LOG_DELETED);
    log_journal_request_release(log);
    log_job_begin(log, LOG_JOB_DELETION);
    log_writes_drop(log);
    list_remove(&log->names);
    list_remove(&log->retention.link);
    map_remove(&logs->map, &log->node);
    log_directory_count(log->directory, -1);
    replica->deletion.task = task;
    replica->deletion.mapped =
        map_find(&logs->deleted, log->node.key) == NULL && map_insert(&logs->deleted, &log->node);
    logs->deleted_unmapped += !replica->deletion.mapped;
    list_append(&logs->replicas->deleted, &replica->deletion.link);
    log_notify(log, LOG_EVENT_FAILED | LOG_EVENT_READY);
}

void logs_remove_if_of_topic(struct logs *logs,
                             const struct logs_replica *deleted,
                             int64_t delay_ms)
{
    struct log *copies[] = {logs_find_future(logs, deleted->topic, deleted->partition),
                            logs_find(logs, deleted->topic, deleted->partition)};
    if (uuid_is_zero(deleted->topic_id)) return;
    for (size_t i = 0; i < ARRAY_SIZE(copies); i++) {
        struct log *log = copies[i];
        struct uuid stored = {{0}};
        if (log == NULL || !log->has_dir || log->directory->error != 0 ||
            !log_read_topic_id(logs, log_dir_path(log), &stored) ||
            !uuid_equal(stored, deleted->topic_id))
            continue;
        log->topic_id = stored;
        log->config.file_delete_delay_ms = delay_ms;
        logs_remove(logs, log, LOG_REMOVAL_TOPIC_DELETED, NULL);
    }
}
