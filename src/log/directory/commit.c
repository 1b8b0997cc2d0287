/* commit.c - starts the group commits, which commit_finish.c completes.
 *
 * A directory has one direct commit in flight, and what is written meanwhile joins the next. It
 * syncs the segments on the dirty list and the partition directories on the names list. A segment
 * is on that list, or in the commit, from its first written byte until all are flushed. It is first
 * written after its predecessor is flushed (partition/write.c), so the flushed offset never skips a
 * gap. A new file's directory is on the names list before the file's first byte is written.
 *
 * A segment whose unflushed bytes are all in the journal is on no list until a checkpoint hands it
 * to the background commit, which runs beside the direct one. Its name is durable already. No
 * segment is in both commits, so neither can consume a write-back error that the other must see. */
#include "log/directory/commit.h"

#include "log/directory/activity.h"
#include "log/directory/commit_finish.h"
#include "log/partition/failure.h"
#include "log/partition/journaling.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/partition/write.h"
#include "log/truncation/truncation.h"

/* The longest delay of a commit under LOG_ACK_REPLICATED. */
#define COMMIT_LAZY_MS 1000

/* Directories that are synced in parallel. */
#define COMMIT_NAMES_AT_ONCE 64u

/* ---- the operations -------------------------------------------------------------------------- */

static void operation_done(struct log_commit *commit)
{
    commit->directory->logs->in_flight--;
    if (--commit->waiting == 0) commit_finish(commit);
}

static void commit_files_done(struct io_op *op)
{
    struct log_commit *commit = container_of(op, struct log_commit, files_op);
    struct logs *logs = commit->directory->logs;
    histogram_observe(&logs->sync_stats->durations, io_now_us(logs->io) - commit->started_us);
    operation_done(commit);
}

const struct histogram *log_sync_durations(const struct logs *logs)
{
    return &logs->sync_stats->durations;
}

static void commit_names_done(struct io_op *op)
{
    operation_done(container_of(op, struct log_commit, names_op));
}

/* The witness reports an error only once, and it may be that of any closed segment. So the failure
 * cannot wait for the rest of this commit: the other commit would find the witness clean. */
static void commit_closed_done(struct io_op *op)
{
    struct log_commit *commit = container_of(op, struct log_commit, closed_op);
    if (op->result < 0 && !io_is_shortage(op->result))
        log_directory_fail(commit->directory, op->result, "sync the segments in",
                           commit->directory->path);
    operation_done(commit);
}

static int64_t commit_closed_run(struct io *io, void *argument)
{
    const struct log_commit *commit = argument;
    return io_disk_sync_closed(io, commit->witness, commit->closed.text);
}

/* Job: sync the partition directories and the log directory. */
static int64_t commit_names_run(struct io *io, void *argument)
{
    struct log_commit *commit = argument;
    const char *dir = commit->dirs.text;
    struct io_sync parts[COMMIT_NAMES_AT_ONCE] = {{.folder = commit->directory->path}};
    uint32_t count = 1, at_once = commit->directory->commit_postponed ? 1 : COMMIT_NAMES_AT_ONCE;
    for (;;) {
        bool more = *dir != '\0';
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

static struct io_op *operation_begin(struct log_commit *commit,
                                     struct io_op *op,
                                     void (*done)(struct io_op *op))
{
    commit->waiting++;
    commit->directory->logs->in_flight++;
    op->done = done;
    op->disk = (uint8_t)commit->directory->index;
    return op;
}

static void commit_submit(struct log_commit *commit)
{
    struct logs *logs = commit->directory->logs;
    if (commit->file_count > 0) {
        struct io_op *op = operation_begin(commit, &commit->files_op, commit_files_done);
        if (commit->kind == COMMIT_DIRECT &&
            log_journal_outweighs(commit->directory, commit->file_count))
            io_durable_each(logs->io, op, commit->files, commit->file_count);
        else if (commit->kind == COMMIT_DIRECT)
            io_durable(logs->io, op, commit->files, commit->file_count);
        else
            io_durable_background(logs->io, op, commit->files, commit->file_count);
    }
    if (commit->closed.used_bytes > 0)
        io_compute(logs->io, operation_begin(commit, &commit->closed_op, commit_closed_done),
                   IO_COMPUTE_CHECKPOINT, commit_closed_run, commit);
    if (commit->dirs.used_bytes > 0) {
        struct io_op *op = operation_begin(commit, &commit->names_op, commit_names_done);
        if (logs->options.has_peers)
            io_compute(logs->io, op, IO_COMPUTE_COMMIT, commit_names_run, commit);
        else
            io_job(logs->io, op, commit_names_run, commit);
    }
    /* A postponed commit has synced every file, and the logs with new names are gone. */
    if (commit->waiting == 0) commit_finish(commit);
}

/* ---- choosing what a commit syncs ------------------------------------------------------------ */

/* What a commit that starts now would take. */
struct commit_plan {
    bool many;         /* So many segments that journaled ones should hold no write slot. */
    bool witness_busy; /* The other commit syncs closed files, so those must wait. */
    uint32_t logs, segments;
    uint32_t dirs_bytes, closed_bytes;
};

static bool goes_by_path(const struct commit_plan *plan, const struct segment *segment)
{
    return log_journal_was_closed(segment) ||
           (plan->many && segment->file != NULL && segment->file->journaled);
}

static uint32_t list_count(const struct list *head)
{
    uint32_t count = 0;
    list_foreach (node, head)
        count++;
    return count;
}

static struct commit_plan commit_plan(const struct log_commit *commit)
{
    const struct log_directory *directory = commit->directory;
    struct commit_plan plan = {
        .many = commit->kind == COMMIT_BACKGROUND &&
                list_count(commit->queue) > MIN(IO_SYNCS_AT_ONCE, directory->logs->files->max / 4),
        .witness_busy =
            directory->commit->closed_op.in_flight || directory->background->closed_op.in_flight,
    };
    list_foreach (node, commit->queue) {
        const struct segment *segment = container_of(node, struct segment, dirty);
        bool by_path = goes_by_path(&plan, segment);
        if (by_path && plan.witness_busy) continue;
        if (by_path) plan.closed_bytes += (uint32_t)strlen(segment_path(segment).text) + 1;
        if (++plan.segments == LOG_COMMIT_FILES_MAX) break;
    }
    if (commit->kind == COMMIT_BACKGROUND) return plan;
    list_foreach (node, &directory->names) {
        plan.logs++;
        plan.dirs_bytes +=
            (uint32_t)strlen(log_dir_path(container_of(node, struct log, names)).text) + 1;
    }
    return plan;
}

static bool paths_reserve(struct mem *mem, struct commit_paths *paths, uint32_t bytes)
{
    if (bytes == 0 || bytes < paths->size_bytes) return true;
    char *text = mem_get(mem, bytes + 1);
    if (text == NULL) return false;
    mem_put(mem, paths->text, paths->size_bytes);
    *paths = (struct commit_paths){.text = text, .size_bytes = bytes + 1};
    return true;
}

static void paths_add(struct commit_paths *paths, const char *path)
{
    uint32_t size = (uint32_t)strlen(path) + 1;
    assert(paths->used_bytes + size < paths->size_bytes);
    memcpy(paths->text + paths->used_bytes, path, size);
    paths->used_bytes += size;
}

static bool commit_reserve(struct log_commit *commit, const struct commit_plan *plan)
{
    struct mem *mem = commit->directory->logs->mem;
    uint32_t files = plan->logs + plan->segments;
    if (files > commit->file_capacity) {
        uint32_t capacity = MAX(files, 16u);
        struct io_file **room = mem_get(mem, capacity * sizeof(room[0]));
        if (room == NULL) return false;
        mem_put(mem, commit->files, commit->file_capacity * sizeof(room[0]));
        commit->files = room;
        commit->file_capacity = capacity;
    }
    return paths_reserve(mem, &commit->dirs, plan->dirs_bytes) &&
           paths_reserve(mem, &commit->closed, plan->closed_bytes);
}

static void commit_take_names(struct log_commit *commit)
{
    list_foreach (node, &commit->directory->names) {
        struct log *log = container_of(node, struct log, names);
        paths_add(&commit->dirs, log_dir_path(log).text);
        if (log->metadata_file != NULL) commit->files[commit->file_count++] = log->metadata_file;
        log->names_dirty = false;
        list_remove(node);
        list_append(&commit->logs, node);
    }
}

/* Returns how many bytes they have to flush. */
static uint64_t commit_take_segments(struct log_commit *commit, const struct commit_plan *plan)
{
    uint64_t bytes = 0;
    uint32_t taken = 0;
    list_foreach (node, commit->queue) {
        struct segment *segment = container_of(node, struct segment, dirty);
        bool by_path = goes_by_path(plan, segment);
        if (by_path && plan->witness_busy) continue;
        if (taken++ == plan->segments) break;
        if (by_path) {
            commit->witness = commit->directory->journal->witness;
            paths_add(&commit->closed, segment_path(segment).text);
        } else if (segment->file != NULL) {
            if (segment->file->journaled) log_file_set_dirty(segment->file, true);
            commit->files[commit->file_count++] = segment->file->file;
        } else { /* Only a postponed commit, which has synced the file, lets it be closed. */
            assert(segment->commit_bytes == segment->written_bytes);
        }
        segment->commit_bytes = segment->written_bytes;
        segment->commit_end = segment->written_end;
        bytes += segment->commit_bytes - segment->flushed_bytes;
        list_remove(node);
        list_append(&commit->segments, node);
    }
    return bytes;
}

static void commit_start(struct log_commit *commit)
{
    struct logs *logs = commit->directory->logs;
    struct commit_plan plan = commit_plan(commit);
    if (plan.logs + plan.segments == 0) return; /* A turn follows the other commit's end. */
    if (!commit_reserve(commit, &plan)) {
        logs->retry = true;
        return;
    }
    commit->running = true;
    commit->started_ms = io_now_ms(logs->io);
    commit->started_us = io_now_us(logs->io);
    commit->files_op.took_us = commit->closed_op.took_us = commit->names_op.took_us = 0;
    commit->files_op.result = commit->closed_op.result = commit->names_op.result = 0;
    commit->failed_path = NULL;
    commit->file_count = 0;
    if (commit->kind == COMMIT_DIRECT) {
        /* With a journal, the wish is for a checkpoint, and log_journal_turn() takes it. */
        if (commit->directory->journal == NULL) commit->directory->commit_wanted = false;
        commit_take_names(commit);
    }
    commit->bytes = commit_take_segments(commit, &plan);
    if (commit->kind == COMMIT_DIRECT)
        backpressure_commit_started(&commit->directory->backpressure, commit->bytes,
                                    commit->directory->unsynced_bytes, commit->started_ms);
    commit_submit(commit);
}

/* ---- when a commit starts -------------------------------------------------------------------- */

/* Wait for the first write to a new file, so that one commit covers its name and its bytes. */
static bool commit_too_early(const struct log_directory *directory)
{
    if (!list_empty(&directory->dirty)) return false;
    list_foreach (node, &directory->names) {
        if (log_write_in_flight(container_of(node, struct log, names))) return true;
    }
    return false;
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
    int64_t until_ms = 0;
    if (pace_waits(&directory->commit->pace, directory, directory->unsynced_bytes, &until_ms))
        return until_ms;
    commit_start(directory->commit);
    return INT64_MAX;
}

int64_t log_commit_background_turn(struct log_directory *directory, int64_t now_ms)
{
    struct log_commit *commit = directory->background;
    if (directory->error != 0 || commit->running) return INT64_MAX;
    if (now_ms < commit->retry_ms) {
        directory->logs->retry = true; /* A shutdown does not wait for ever. */
        return commit->retry_ms;
    }
    commit_start(commit);
    return INT64_MAX;
}

static void commit_init(struct log_commit *commit,
                        struct log_directory *directory,
                        enum commit_kind kind)
{
    commit->directory = directory;
    commit->kind = kind;
    commit->queue = kind == COMMIT_DIRECT ? &directory->dirty : &directory->covered;
    list_init(&commit->segments);
    list_init(&commit->logs);
}

void log_commit_init(struct log_directory *directory)
{
    commit_init(directory->commit, directory, COMMIT_DIRECT);
    commit_init(directory->background, directory, COMMIT_BACKGROUND);
}

static void commit_free(struct mem *mem, struct log_commit *commit)
{
    mem_put(mem, commit->files, commit->file_capacity * sizeof(commit->files[0]));
    mem_put(mem, commit->dirs.text, commit->dirs.size_bytes);
    mem_put(mem, commit->closed.text, commit->closed.size_bytes);
}

void log_commit_free(struct log_directory *directory)
{
    commit_free(directory->logs->mem, directory->commit);
    commit_free(directory->logs->mem, directory->background);
}
