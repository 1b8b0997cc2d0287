/* commit.c - the group commit. It starts in commit_start() and completes in commit_done().
 *
 * A directory has one commit in flight, and what is written meanwhile joins the next. It syncs the
 * segments on the dirty list and the partition directories on the names list. A segment is on that
 * list, or in the commit, from its first written byte until all are flushed. It is first written
 * after its predecessor is flushed (partition/write.c), so the flushed offset never skips a gap. A
 * new file's directory is on the names list before the file's first byte is written.
 * A segment whose unflushed bytes are all in the journal joins the list only at a checkpoint.
 *
 * A failed sync takes the log directory offline, because the kernel may have dropped the pages and
 * report success the next time. A commit that only lacked a descriptor to open a directory has lost
 * nothing: it closes the files that it has synced and is repeated. */
#include "log/directory/commit.h"

#include <errno.h>
#include <stdio.h>

#include "log/directory/activity.h"
#include "log/directory/flush.h"
#include "log/partition/failure.h"
#include "log/partition/journaling.h"
#include "log/partition/partition_dir.h"
#include "log/partition/roll.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/partition/write.h"
#include "log/truncation/truncation.h"
#include "sys/say.h"

/* The longest delay of a commit under LOG_ACK_REPLICATED. */
#define COMMIT_LAZY_MS 1000

#define COMMIT_RETRY_MS 20

/* A sync of less than this costs about the same whatever its size. */
#define COMMIT_GATHER_BYTES (64u * 1024u)

/* Directories that are synced in parallel. */
#define COMMIT_NAMES_AT_ONCE 64u

/* ---- completion ------------------------------------------------------------------------------ */

/* The segment's file has been synced: free its write slot unless more was written meanwhile. */
static void commit_release(struct segment *segment)
{
    const struct list *writes = &segment->log->writes;
    if (segment->file == NULL || segment->written_bytes > segment->commit_bytes) return;
    if (list_empty(writes) ||
        container_of(writes->next, struct log_write, link)->file != segment->file)
        log_file_set_dirty(segment->file, false);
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
    commit_release(segment);
    log_seal_if_synced(segment);
    if (segment->written_bytes > segment->flushed_bytes && !log_journal_covers(segment))
        list_prepend(&directory->dirty, &segment->dirty);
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

/* The files are synced but their names are not: nothing is acknowledged until the next commit. */
static void commit_postpone(struct log_commit *commit)
{
    struct log_directory *directory = commit->directory;
    struct list *node;
    while ((node = list_pop(&commit->segments)) != NULL) {
        commit_release(container_of(node, struct segment, dirty));
        list_append(&directory->dirty, node);
    }
    while ((node = list_pop(&commit->logs)) != NULL) {
        struct log *log = container_of(node, struct log, names);
        log_metadata_close(log);
        log_names_dirty(log);
    }
    commit->retry_ms = io_now_ms(directory->logs->io) + COMMIT_RETRY_MS;
    directory->commit_wanted = true;
    if (io_is_shortage(commit->names_op.result))
        log_directory_error(directory, commit->names_op.result, "sync", directory->path);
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

static void commit_done(struct log_commit *commit)
{
    struct log_directory *directory = commit->directory;
    struct logs *logs = directory->logs;
    logs->in_flight--;
    if (--commit->waiting > 0) return;

    commit->running = false;
    log_directory_synced(directory, MAX(commit->files_op.took_us, commit->names_op.took_us));
    commit->directory->commit_postponed =
        io_is_shortage(commit->names_op.result) || commit->failed_path != NULL;
    list_foreach (node, &commit->logs) {
        struct log *log = container_of(node, struct log, names);
        if (commit->failed_path != NULL && strcmp(log_dir_path(log).text, commit->failed_path) == 0)
            commit_exclude(commit, log);
    }
    commit->dirs = mem_put(logs->mem, commit->dirs, commit->dirs_size);
    if (commit->files_op.result < 0 ||
        (commit->names_op.result < 0 && !commit->directory->commit_postponed)) {
        commit_fail(commit);
        return;
    }
    if (commit->directory->commit_postponed) {
        commit_postpone(commit);
        return;
    }
    directory->commit->total_commits++;
    directory->commit->total_files += commit->file_count;
    directory->dirty_since_ms = io_now_ms(logs->io);
    list_foreach (node, &commit->segments)
        commit_segment(directory, container_of(node, struct segment, dirty));
    list_foreach (node, &commit->logs)
        commit_names(directory, container_of(node, struct log, names));
    if (list_empty(&directory->dirty)) commit->gather_until_us = 0;
    if (directory->commit->unmarked_bytes > LOG_UNMARKED_MAX && !logs->changed.recovery_points)
        logs->changed.recovery_points = logs->flusher->resume_points_wanted = true;
}

static void commit_files_done(struct io_op *op)
{
    struct log_commit *commit = container_of(op, struct log_commit, files_op);
    struct logs *logs = commit->directory->logs;
    int64_t now_us = io_now_us(logs->io), took_us = now_us - commit->started_us;
    histogram_observe(&logs->sync_stats->durations, took_us);
    commit->gather_until_us = now_us + took_us;
    commit->gathered_bytes = 0;
    commit_done(commit);
}

const struct histogram *log_sync_durations(const struct logs *logs)
{
    return &logs->sync_stats->durations;
}

static void commit_names_done(struct io_op *op)
{
    commit_done(container_of(op, struct log_commit, names_op));
}

/* ---- start ----------------------------------------------------------------------------------- */

/* Job: sync the partition directories and the log directory. */
static int64_t commit_names_run(struct io *io, void *argument)
{
    struct log_commit *commit = argument;
    const char *dir = commit->dirs;
    const char *end = dir + commit->dirs_size;
    struct io_sync parts[COMMIT_NAMES_AT_ONCE] = {{.folder = commit->directory->path}};
    uint32_t count = 1, at_once = commit->directory->commit_postponed ? 1 : COMMIT_NAMES_AT_ONCE;
    for (;;) {
        bool more = dir < end && *dir != '\0';
        if (count == at_once || !more) {
            int error = io_disk_sync_all(io, parts, count);
            for (uint32_t i = 0; i < count && disk_is_bad_path(error); i++)
                if (parts[i].gone_ok && io_disk_sync_all(io, &parts[i], 1) == error)
                    commit->failed_path = parts[i].folder;
            if (error < 0 || !more) return error;
            count = 0;
        }
        parts[count++] = (struct io_sync){.folder = dir, .gone_ok = true}; /* It may be deleted. */
        dir += strlen(dir) + 1;
    }
}

static bool commit_room(struct log_commit *commit, uint32_t files, uint32_t folder_bytes)
{
    struct mem *mem = commit->directory->logs->mem;
    if (files > commit->file_capacity) {
        uint32_t capacity = MAX(files, 16u);
        struct io_file **room = mem_get(mem, capacity * sizeof(room[0]));
        if (room == NULL) return false;
        mem_put(mem, commit->files, commit->file_capacity * sizeof(room[0]));
        commit->files = room;
        commit->file_capacity = capacity;
    }
    if (folder_bytes == 0) return true;
    commit->dirs = mem_get(mem, folder_bytes);
    commit->dirs_size = folder_bytes;
    return commit->dirs != NULL;
}

static void commit_take_names(struct log_directory *directory)
{
    struct log_commit *commit = directory->commit;
    char *at = commit->dirs;
    list_foreach (node, &directory->names) {
        struct log *log = container_of(node, struct log, names);
        struct disk_path dir = log_dir_path(log);
        size_t size = strlen(dir.text) + 1;
        memcpy(at, dir.text, size);
        at += size;
        if (log->metadata_file != NULL) commit->files[commit->file_count++] = log->metadata_file;
        log->names_dirty = false;
        list_remove(node);
        list_append(&commit->logs, node);
    }
}

static void commit_take_segments(struct log_directory *directory)
{
    struct log_commit *commit = directory->commit;
    uint32_t taken = 0;
    list_foreach (node, &directory->dirty) {
        if (taken++ == LOG_COMMIT_FILES_MAX) break;
        struct segment *segment = container_of(node, struct segment, dirty);
        /* Only a postponed commit, which has synced the file, lets it be closed. */
        assert(segment->file != NULL || segment->commit_bytes == segment->written_bytes);
        segment->commit_bytes = segment->written_bytes;
        segment->commit_end = segment->written_end;
        if (segment->file != NULL) commit->files[commit->file_count++] = segment->file->file;
        list_remove(node);
        list_append(&commit->segments, node);
    }
}

static uint32_t list_count(const struct list *head)
{
    uint32_t count = 0;
    list_foreach (node, head)
        count++;
    return count;
}

static void commit_start(struct log_directory *directory)
{
    struct logs *logs = directory->logs;
    struct log_commit *commit = directory->commit;
    uint32_t names = list_count(&directory->names);
    uint32_t segments = list_count(&directory->dirty);
    uint32_t folder_bytes = 0;
    list_foreach (node, &directory->names)
        folder_bytes +=
            (uint32_t)strlen(log_dir_path(container_of(node, struct log, names)).text) + 1;
    if (!commit_room(commit, names + segments, folder_bytes == 0 ? 0 : folder_bytes + 1)) {
        logs->retry = true;
        return;
    }
    commit->running = true;
    directory->activity->commit_started_ms = io_now_ms(logs->io);
    commit->files_op.took_us = commit->names_op.took_us = 0;
    directory->commit_wanted = false;
    commit->files_op.result = commit->names_op.result = 0;
    commit->failed_path = NULL;
    commit->waiting = 0;
    commit->file_count = 0;
    commit_take_names(directory);
    commit_take_segments(directory);

    if (commit->file_count > 0) {
        commit->waiting++;
        logs->in_flight++;
        commit->files_op.done = commit_files_done;
        commit->started_us = io_now_us(logs->io);
        io_durable(logs->io, &commit->files_op, commit->files, commit->file_count);
    }
    if (names > 0) {
        commit->waiting++;
        logs->in_flight++;
        commit->names_op.done = commit_names_done;
        commit->names_op.disk = (uint8_t)directory->index;
        if (logs->options.has_peers)
            io_compute(logs->io, &commit->names_op, IO_COMPUTE_COMMIT, commit_names_run, commit);
        else
            io_job(logs->io, &commit->names_op, commit_names_run, commit);
    }
    if (commit->waiting > 0) return;
    /* A postponed commit has synced every file, and the logs with new names are gone. */
    commit->waiting = 1;
    logs->in_flight++;
    commit_done(commit);
}

/* Wait for the first write to a new file, so that one commit covers its name and its bytes. */
static bool commit_too_early(const struct log_directory *directory)
{
    if (!list_empty(&directory->dirty)) return false;
    list_foreach (node, &directory->names) {
        if (log_write_in_flight(container_of(node, struct log, names))) return true;
    }
    return false;
}

/* The producers that a commit has just acknowledged send again at once, and would miss a commit
 * that follows it directly. That one is delayed while every iteration appends more, at most by the
 * time of one sync. The event loop does not sleep meanwhile. */
static bool commit_gathers(struct log_directory *directory)
{
    struct log_commit *commit = directory->commit;
    bool grew = directory->unsynced_bytes > commit->gathered_bytes;
    commit->gathered_bytes = directory->unsynced_bytes;
    return commit->gather_until_us != 0 && grew &&
           directory->unsynced_bytes < COMMIT_GATHER_BYTES &&
           io_now_us(directory->logs->io) < commit->gather_until_us;
}

int64_t log_commit_turn(struct log_directory *directory, int64_t now_ms)
{
    struct logs *logs = directory->logs;
    if (directory->error != 0 || directory->commit->running) return INT64_MAX;
    if (list_empty(&directory->dirty) && list_empty(&directory->names)) {
        directory->commit_postponed = false;
        return INT64_MAX;
    }
    logs->retry |= directory->commit_postponed;
    if (now_ms < directory->commit->retry_ms) return directory->commit->retry_ms;
    bool lazy = logs->options.ack == LOG_ACK_REPLICATED && !logs->stopping &&
                !directory->commit_wanted && list_empty(&logs->truncations->waiting) &&
                list_empty(&logs->queues->write_queue) &&
                directory->unsynced_bytes < directory->unsynced_max / 2;
    if (lazy && now_ms - directory->dirty_since_ms < COMMIT_LAZY_MS)
        return directory->dirty_since_ms + COMMIT_LAZY_MS;
    if (commit_too_early(directory)) return INT64_MAX; /* The write's completion follows. */
    if (commit_gathers(directory)) return now_ms;
    commit_start(directory);
    return INT64_MAX;
}

void log_commit_init(struct log_directory *directory)
{
    struct log_commit *commit = directory->commit;
    commit->directory = directory;
    list_init(&commit->segments);
    list_init(&commit->logs);
}

void log_commit_free(struct log_directory *directory)
{
    struct log_commit *commit = directory->commit;
    mem_put(directory->logs->mem, commit->files, commit->file_capacity * sizeof(commit->files[0]));
    mem_put(directory->logs->mem, commit->dirs, commit->dirs_size);
}
