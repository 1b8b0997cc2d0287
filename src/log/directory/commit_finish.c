/* commit_finish.c - see commit_finish.h.
 *
 * A failed sync takes the log directory offline, because the kernel may have dropped the pages and
 * report success the next time. A commit that only lacked a descriptor to open a directory or a
 * segment has lost nothing: it closes the files that it has synced and is repeated. */
#include "log/directory/commit_finish.h"

#include "log/directory/activity.h"
#include "log/directory/flush.h"
#include "log/partition/failure.h"
#include "log/partition/journaling.h"
#include "log/partition/partition_dir.h"
#include "log/partition/roll.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/partition/write.h"

#define COMMIT_RETRY_MS 20

/* The segment's file has been synced: free its write slot unless more was written meanwhile. */
static void commit_release(struct segment *segment)
{
    const struct list *writes = &segment->log->writes;
    if (segment->file == NULL) return;
    if (!list_empty(writes) &&
        container_of(writes->next, struct log_write, link)->file == segment->file)
        return;
    if (segment->written_bytes == segment->commit_bytes)
        log_file_set_dirty(segment->file, false);
    else if (list_empty(&segment->dirty))
        log_journal_free_slot(segment);
}

static void commit_segment(struct log_directory *directory, struct segment *segment)
{
    struct log *log = segment->log;
    list_remove(&segment->dirty);
    assert(segment->commit_bytes >= segment->flushed_bytes);
    directory->commit->total_small +=
        log_journal_suits(segment, segment->commit_bytes - segment->flushed_bytes);
    directory->unsynced_bytes -= segment->commit_bytes - segment->flushed_bytes;
    directory->commit->unmarked_bytes += segment->commit_bytes - segment->flushed_bytes;
    segment->flushed_bytes = segment->commit_bytes;
    segment->flushed_end = segment->commit_end;
    segment->journal.file_synced = true;
    if (segment->written_bytes > segment->flushed_bytes && !log_journal_covers(segment))
        list_prepend(&directory->dirty, &segment->dirty);
    commit_release(segment);
    log_seal_if_synced(segment);
    if (!log->unsyncable && log->state != LOG_DELETED) log_mark_flushed(log, segment->flushed_end);
    if (directory->journal != NULL) log_journal_acknowledge(segment);
    if (!list_empty(&log->writes)) log_writes_submit(log); /* After a roll it waits for this. */
}

static void commit_names(struct log_directory *directory, struct log *log)
{
    list_remove(&log->names);
    if (log->names_dirty) { /* It has changed again since the commit began. */
        list_prepend(&directory->names, &log->names);
        return;
    }
    log_metadata_close(log);
}

/* The open files are synced, but not the rest: nothing is acknowledged until the next commit. */
static void commit_postpone(struct log_commit *commit)
{
    struct log_directory *directory = commit->directory;
    struct list *node;
    while ((node = list_pop(&commit->segments)) != NULL) {
        struct segment *segment = container_of(node, struct segment, dirty);
        list_append(commit->queue, node);
        if (segment->file != NULL && segment->file->dirty) commit_release(segment);
    }
    while ((node = list_pop(&commit->logs)) != NULL) {
        struct log *log = container_of(node, struct log, names);
        log_metadata_close(log);
        log_names_dirty(log);
    }
    commit->retry_ms = io_now_ms(directory->logs->io) + COMMIT_RETRY_MS;
    directory->commit_wanted = true;
    int64_t error =
        commit->names_op.result < 0 ? commit->names_op.result : commit->closed_op.result;
    if (io_is_shortage(error)) log_directory_error(directory, error, "sync", directory->path);
}

/* A partition directory cannot be opened: its partition goes offline with nothing acknowledged. */
static void commit_exclude(struct log_commit *commit, struct log *log)
{
    log_error(log, commit->names_op.result, "sync", NULL);
    log->unsyncable = true;
    log->names_dirty = false;
    list_remove(&log->names);
    log_metadata_close(log);
}

static void commit_fail(struct log_commit *commit)
{
    struct log_directory *directory = commit->directory;
    if (commit->files_op.result == 0)
        log_directory_fail(directory, commit->names_op.result, "sync the directories in",
                           directory->path);
    else if (commit->file_count == 1 && !list_empty(&commit->segments))
        log_directory_fail(
            directory, commit->files_op.result, "sync",
            segment_path(container_of(commit->segments.next, struct segment, dirty)).text);
    else
        log_directory_fail(directory, commit->files_op.result, "sync the segments in",
                           directory->path);
}

static void commit_succeed(struct log_commit *commit)
{
    struct log_directory *directory = commit->directory;
    struct log_commit *totals = directory->commit;
    struct logs *logs = directory->logs;
    uint64_t small = totals->total_small;
    if (commit->kind == COMMIT_DIRECT && list_empty(&commit->logs)) /* New files cost more. */
        io_device_observe(directory->device,
                          (struct io_device_sync){.files = commit->file_count,
                                                  .bytes = commit->bytes,
                                                  .took_us = commit->files_op.took_us},
                          io_now_ms(logs->io));
    if (commit->kind == COMMIT_DIRECT && directory->journal != NULL)
        log_journal_observe_commit(directory, commit->file_count, commit->bytes);
    totals->total_commits++;
    totals->total_files += commit->file_count;
    directory->dirty_since_ms = io_now_ms(logs->io);
    list_foreach (node, &commit->segments)
        commit_segment(directory, container_of(node, struct segment, dirty));
    list_foreach (node, &commit->logs)
        commit_names(directory, container_of(node, struct log, names));
    small = totals->total_small - small;
    bool contended = !list_empty(commit->queue);
    if (small > 1 || contended || !list_empty(&logs->queues->write_queue))
        totals->total_crowded += small;
    if (commit->kind == COMMIT_DIRECT)
        pace_ended(&commit->pace, directory, commit->started_us, io_now_us(logs->io), contended);
    if (totals->unmarked_bytes > LOG_UNMARKED_MAX && !logs->changed.recovery_points)
        logs->changed.recovery_points = logs->flusher->resume_points_wanted = true;
}

static void paths_free(struct mem *mem, struct commit_paths *paths)
{
    mem_put(mem, paths->text, paths->size_bytes);
    *paths = (struct commit_paths){0};
}

void commit_finish(struct log_commit *commit)
{
    struct log_directory *directory = commit->directory;
    int64_t took_us = MAX(commit->files_op.took_us, commit->names_op.took_us);
    commit->running = false;
    log_directory_synced(directory, MAX(took_us, commit->closed_op.took_us));
    bool names_postponed = io_is_shortage(commit->names_op.result) || commit->failed_path != NULL;
    bool closed_postponed = io_is_shortage(commit->closed_op.result);
    if (commit->kind == COMMIT_DIRECT)
        directory->commit_postponed = names_postponed || closed_postponed;
    list_foreach (node, &commit->logs) {
        struct log *log = container_of(node, struct log, names);
        if (commit->failed_path != NULL && strcmp(log_dir_path(log).text, commit->failed_path) == 0)
            commit_exclude(commit, log);
    }
    paths_free(directory->logs->mem, &commit->dirs);
    paths_free(directory->logs->mem, &commit->closed);
    if (commit->closed_op.result < 0 && !closed_postponed) return; /* See commit_closed_done(). */
    if (commit->files_op.result < 0 || (commit->names_op.result < 0 && !names_postponed))
        commit_fail(commit);
    else if (names_postponed || closed_postponed)
        commit_postpone(commit);
    else
        commit_succeed(commit);
    if (commit->kind == COMMIT_DIRECT)
        backpressure_commit_ended(&directory->backpressure, took_us, directory->unsynced_bytes,
                                  io_now_ms(directory->logs->io));
}
