/* move_swap.c - the end of a move: the future replica is completed and replaces the log.
 *
 * The first job writes what the future replica lacks: the file of an empty active segment, the
 * log's producer snapshot and its leader epochs. The listener then records the new directory. The
 * second job renames the log's directory to -delete, and the third the -future directory to the
 * plain name. Each syncs, and runs on its own disk's threads, so that a hang is seen on that disk.
 *
 * After a crash before the renames, the next start continues the move. After one between them, only
 * the future replica exists and the metadata names its directory, so the next start renames it. Two
 * directories never have the plain name. */
#include <errno.h>

#include "log/format/creation_marker.h"
#include "log/format/names.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/damage.h"
#include "log/partition/loss/missing_head.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/partition/stored_start.h"
#include "log/partition/update.h"
#include "log/replica/move.h"
#include "log/replica/replica.h"

struct move_paths {
    struct io_op op;
    struct log_move *move;
    struct disk_path from, aside; /* The log's directory, and its -delete name. */
    struct disk_path copy, to;    /* The -future directory, and its final name. */
    struct disk_path from_directory, to_directory;
    struct disk_path segment, index; /* An active segment without a file; otherwise empty. */
    struct disk_path snapshot;       /* Of the producers. */
    struct disk_path aborted;        /* The active segment's transaction index. */
    struct dir_name_text marker;     /* The log's creation marker, if it has one. */
    struct missing_segments missing; /* See partition/loss/missing_head.h. */
    bool bare;                       /* The log is empty and has no directory. */
    int from_error;                  /* Of the source log directory. */
    int to_error;                    /* Of the target log directory. */
};

void move_paths_free(struct log_move *move)
{
    move->paths = mem_put(move->logs->mem, move->paths, sizeof(*move->paths));
}

static void paths_fill(struct move_paths *paths, struct log_move *move)
{
    const struct log *log = move->log, *future = move->future;
    *paths = (struct move_paths){.move = move};
    paths->from = log_dir_path(log);
    paths->bare = !log->has_dir;
    paths->marker = creation_marker_name(log->topic, log->partition);
    paths->missing = log_missing_head_range(log);
    paths->aside = log_suffixed_path(log, "delete");
    paths->copy = log_dir_path(future);
    paths->from_directory = disk_path_of(log->directory->path);
    paths->to_directory = disk_path_of(future->directory->path);
    const char *name = strrchr(paths->from.text, '/') + 1;
    paths->to = disk_join(future->directory->path, name);
    paths->snapshot = log_path(future, names_segment_file(log->end, ".snapshot").text);
    const struct segment *active = log_active(future);
    paths->aborted = log_path(future, names_segment_file(active->base, ".txnindex").text);
    if (active->has_file) return;
    paths->segment = log_path(future, names_segment_file(active->base, ".log").text);
    paths->index = log_path(future, names_segment_file(active->base, ".index").text);
}

static void swap_retry(struct log_move *move, enum log_move_state state)
{
    move->pause_until_ms = io_now_ms(move->log->logs->io) + 1000;
    move->state = state;
}

/* ---- completing the future replica ----------------------------------------------------------- */

struct purge {
    struct io *io;
    const char *dir;
    int error;
};

/* The delayed removal of these files would look for them under the directory's old name. */
static bool purge_deleted(void *context, const char *name)
{
    struct purge *purge = context;
    int64_t base;
    const char *suffix = names_parse_segment_file(name, &base);
    if (suffix == NULL || strlen(name) >= sizeof(struct segment_name)) return true;
    if (strstr(suffix, ".deleted") != NULL)
        purge->error = disk_unlink_if_there(purge->io, disk_join(purge->dir, name).text);
    return purge->error == 0;
}

static int64_t prepare_run(struct io *io, void *argument)
{
    const struct move_paths *paths = argument;
    struct log_move *move = paths->move;
    struct purge purge = {io, paths->copy.text, 0};
    int error = io_disk_list(io, purge.dir, purge_deleted, &purge);
    if (error == 0) error = purge.error;
    if (error == 0 && paths->segment.text[0] != '\0')
        error = disk_write_synced(io, paths->segment.text, VIEW_EMPTY);
    if (error == 0 && paths->index.text[0] != '\0') /* It makes recovery keep a gap before it. */
        error = disk_write_synced(io, paths->index.text, VIEW_EMPTY);
    if (error == 0 && move->aborted.count > 0) { /* A snapshot says that this index is complete. */
        error = index_store(io, paths->aborted.text, &move->aborted);
        if (error == 0) error = io_disk_sync_dir(io, paths->copy.text);
    }
    if (error == 0)
        error =
            disk_write_synced(io, paths->snapshot.text, producers_snapshot_bytes(&move->snapshot));
    if (error == 0 && paths->missing.end > 0)
        error = missing_segments_write(io, paths->copy.text, paths->missing);
    if (error == 0) /* This also syncs the directory. */
        error = disk_replace(io, paths->copy.text, CHECKPOINT_EPOCHS, sink_view(&move->epochs));
    return error == 0 ? io_disk_sync_dir(io, paths->to_directory.text) : error;
}

/* End a job. Returns true, after freeing the move, if the move has ended meanwhile. */
static bool job_dropped(struct log_move *move)
{
    move->logs->in_flight--;
    move->busy = false;
    if (!move->dropped) return false;
    log_move_free(move);
    return true;
}

static void prepare_done(struct io_op *op)
{
    struct move_paths *paths = container_of(op, struct move_paths, op);
    struct log_move *move = paths->move;
    int64_t result = op->result;
    if (job_dropped(move)) return;
    struct log *log = move->log, *future = move->future;
    if (result < 0) { /* Unless the error is temporary, the next step ends the move. */
        log_error(future, result, "write to", NULL);
        log_unfreeze(log);
        if (disk_is_temporary(result)) swap_retry(move, MOVE_COPYING);
        return;
    }
    log_active(future)->has_file = true;
    move->state = MOVE_RECORDING;
    const struct logs_moves *listener = log->logs->replicas->listener;
    if (listener == NULL)
        logs_move_go(log, true);
    else
        listener->told(listener->context, log, LOG_MOVE_READY, future->directory->index);
}

void move_prepare(struct log_move *move)
{
    struct log *log = move->log;
    struct mem *mem = log->logs->mem;
    if (move->paths == NULL) move->paths = mem_get(mem, sizeof(*move->paths));
    if (move->snapshot.of == NULL) {
        producers_snapshot_free(&move->snapshot);
        producers_snapshot_begin(&log->producers, &move->snapshot);
    }
    if (producers_snapshot_step(&move->snapshot)) return; /* Called again for the next slice. */
    sink_reset(&move->epochs);
    epochs_write(&log->epochs, log->end, &move->epochs);
    index_unload(mem, &move->aborted);
    move->aborted = index_new(INDEX_TXN_BYTES);
    bool enough = index_copy(mem, &move->aborted, &log_active(move->future)->txns) &&
                  move->paths != NULL && move->snapshot.bytes.fault == SINK_OK &&
                  move->epochs.fault == SINK_OK;
    if (!enough) {
        log_unfreeze(log);
        swap_retry(move, MOVE_COPYING);
        return;
    }
    paths_fill(move->paths, move);
    move->busy = true;
    move->paths->op.done = prepare_done;
    log->logs->in_flight++;
    log_directory_job(move->future->directory, &move->paths->op, prepare_run, move->paths);
}

/* ---- swapping the directories ---------------------------------------------------------------- */

static int rename_synced(struct io *io,
                         const struct disk_path *from,
                         const struct disk_path *to,
                         const struct disk_path *directory)
{
    int error = io_disk_rename(io, from->text, to->text);
    return error < 0 ? error : io_disk_sync_dir(io, directory->text);
}

/* Rename, unless an earlier attempt has done so. */
static int rename_once(struct io *io,
                       const struct disk_path *from,
                       const struct disk_path *to,
                       const struct disk_path *directory)
{
    int error = rename_synced(io, from, to, directory);
    struct io_stat stat;
    if (error != -ENOENT) return error;
    error = io_disk_stat(io, to->text, &stat);
    return error < 0 ? error : io_disk_sync_dir(io, directory->text);
}

/* Both jobs are repeated after a temporary error. If the source fails, the future replica keeps its
 * name, because the log may return with that disk. */
static int64_t swap_source_run(struct io *io, void *argument)
{
    struct move_paths *paths = argument;
    if (paths->bare) return paths->from_error;
    paths->from_error = creation_marker_remove(io, paths->from_directory.text, paths->marker.text);
    if (paths->from_error == 0)
        paths->from_error = rename_once(io, &paths->from, &paths->aside, &paths->from_directory);
    return paths->from_error;
}

/* If the target fails or is already offline, both renames are undone. */
static int64_t swap_target_run(struct io *io, void *argument)
{
    struct move_paths *paths = argument;
    int error = paths->to_error;
    struct io_stat stat;
    if (error == 0 && io_disk_stat(io, paths->to.text, &stat) == 0)
        error = disk_check_case(io, paths->to.text);
    if (error == 0) error = rename_once(io, &paths->copy, &paths->to, &paths->to_directory);
    bool occupied = error == -ENOTEMPTY || error == -EEXIST || error == -ENOTDIR;
    if (occupied && disk_set_aside(io, paths->to.text) == 0)
        error = rename_once(io, &paths->copy, &paths->to, &paths->to_directory);
    if (error == 0 || disk_is_temporary(error)) return error;
    paths->to_error = error;
    if (error != DISK_E_OTHER_CASE) /* That directory is offline, whether this works or not. */
        (void)rename_synced(io, &paths->to, &paths->copy, &paths->to_directory);
    if (!paths->bare)
        paths->from_error = rename_synced(io, &paths->aside, &paths->from, &paths->from_directory);
    return error;
}

/* Exchange the segments of the two logs. */
static void swap_segments(struct log *log, struct log *future)
{
    struct segment **segments = log->segments;
    uint32_t count = log->segment_count, capacity = log->segment_capacity;
    log_forget_positions(log);
    log->positions_epoch++;
    log_hints_drop(future, NULL);
    log->segments = future->segments;
    log->segment_count = future->segment_count;
    log->segment_capacity = future->segment_capacity;
    log_set_size(log, future->size_bytes);
    future->segments = segments;
    future->segment_count = count;
    future->segment_capacity = capacity;
    for (uint32_t i = 0; i < log->segment_count; i++)
        log->segments[i]->log = log;
    for (uint32_t i = 0; i < future->segment_count; i++)
        future->segments[i]->log = future;
}

static void swap_take(struct log_move *move)
{
    struct log *log = move->log, *future = move->future;
    struct logs *logs = log->logs;
    swap_segments(log, future);
    struct log_directory *old = log->directory;
    log->directory = future->directory;
    future->directory = old;
    /* A deletion has already counted the log out of `old`. */
    log_directory_count(log->state == LOG_DELETED ? log->directory : old, -1);
    log->has_dir = log->modified = true;
    log->marked_new = false;
    log->verified.stored = 0;
    log->missing_file = move->paths->missing.end > 0 ? LOG_FILE_OUTDATED : LOG_FILE_ABSENT;
    log->retention.failed = future->retention.failed;
    log_epochs_storing(log);
    log_epochs_stored(log, log->end);
    log_snapshot_stored(log, log->end);
    log->scrub.held = future->scrub.held;
    log->scrub.sparse_end = MAX(log->scrub.sparse_end, future->scrub.sparse_end);
    if (log->scrub.sparse_end > 0) log_state_changed(log); /* For the new directory. */
    log_unaccepted_store_again(log);
    log_start_moved(log);
    /* It may move back while the -delete directory exists. The UUID of a removed log tells why it
     * is set aside (strays.h). */
    if (log->state != LOG_DELETED) log->suffix_id = io_random_uuid(logs->io);
    logs->changed.start_offsets = logs->changed.high_watermarks = logs->changed.cleaner_offsets =
        true;
    logs->changed.recovery_points = true;
    map_remove(&logs->map, &future->node);
    log_free(future);
    log_checkpoint_restart(log->directory);
    (void)log_missing_removed(old, log->topic, log->partition);
}

static void swap_done(struct io_op *op)
{
    struct move_paths *paths = container_of(op, struct move_paths, op);
    struct log_move *move = paths->move;
    struct log *log = move->log;
    struct logs *logs = log->logs;
    struct log_directory *old = log->directory;
    int64_t result = op->result;
    struct log_directory *target = move->future->directory;
    logs->in_flight--;
    move->busy = false;
    log_job_end(log, LOG_JOB_MOVE_SWAP);
    if (disk_is_temporary(result)) {
        bool source = paths->from_error < 0;
        log_directory_error(source ? old : target, result, "rename",
                            source ? paths->from.text : paths->copy.text);
        swap_retry(move, MOVE_SWAPPING);
        return;
    }
    if (paths->from_error < 0 && paths->to_error < 0) /* The log did not get its name back. */
        log_directory_fail(old, paths->from_error, "rename", paths->aside.text);
    else if (paths->from_error == -EBUSY ||
             paths->from_error == -EPERM) /* For example a mount point: the log stays usable. */
        log_warn(logs, paths->from_error, "rename", paths->from.text);
    else if (paths->from_error < 0)
        log_directory_fail(old, paths->from_error, "rename", paths->from.text);
    if (paths->to_error == DISK_E_OTHER_CASE)
        log_report(log,
                   "cannot be moved to \"%s\": that file system ignores case, and another topic "
                   "there has the same name in other case",
                   target->path);
    else if (paths->to_error < 0)
        log_directory_fail(target, paths->to_error, "rename", paths->copy.text);
    if (result < 0) {
        log_move_end(move, log->state == LOG_DELETED ? LOG_MOVE_ENDED : LOG_MOVE_FAILED);
        return;
    }
    const char *name = strrchr(paths->aside.text, '/') + 1;
    int64_t at_ms = log_after_ms(io_now_ms(logs->io), log->config.file_delete_delay_ms);
    if (!paths->bare && !log_removal_add(old, name, at_ms, log_size_bytes(log)))
        logs->retry = true; /* The next start finds it. */
    log_report_removal(log, LOG_REMOVAL_MOVED, log->local_start, log->end, NULL);
    swap_take(move);
    log_move_done(move);
}

static void swap_source_done(struct io_op *op)
{
    struct move_paths *paths = container_of(op, struct move_paths, op);
    if (op->result < 0) {
        swap_done(op);
        return;
    }
    struct log_directory *target = paths->move->future->directory;
    if (target->error != 0) paths->to_error = -EIO;
    op->done = swap_done;
    log_directory_job(target, op, swap_target_run, paths);
}

void move_swap(struct log_move *move)
{
    struct log *log = move->log;
    paths_fill(move->paths, move);
    move->busy = move->renames = true;
    move->paths->op.done = swap_source_done;
    log->logs->in_flight++;
    log_job_begin(log, LOG_JOB_MOVE_SWAP);
    log_notify(log, LOG_EVENT_READY); /* Read-only lookups may start again. */
    log_directory_job(log->directory, &move->paths->op, swap_source_run, move->paths);
}
