/* ballast.c - see ballast.h. */
#include "log/directory/ballast.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "gen/problems.h"
#include "log/format/names.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/write.h"
#include "log/replica/replica.h"

#define BALLAST_MIN        (1024u * 1024u) /* Of the node. */
#define BALLAST_SHARD_MIN  (128u * 1024u)
#define BALLAST_LAST_ROOM  (1024u * 1024u)
#define BALLAST_START_ROOM (256u * 1024u)
#define BALLAST_RETRY_MS   1000
#define BALLAST_LAST_TRIES 3 /* Attempts during shutdown. */

#define START_RESERVE_BYTES       (UINT64_C(8) << 20U)
#define START_RESERVE_LIMIT_SHARE 128U /* Its largest fraction of dohle.disk.max.bytes. */

static struct disk_path ballast_path(const struct log_directory *directory)
{
    const struct logs_part *part = directory->logs->options.part;
    char name[sizeof(LOG_BALLAST_NAME) + 12];
    if (part == NULL || part->index == 0) return disk_join(directory->path, LOG_BALLAST_NAME);
    (void)snprintf(name, sizeof(name), LOG_BALLAST_NAME "-%u", part->index);
    return disk_join(directory->path, name);
}

bool log_ballast_remove_leftover(struct log_directory *directory, const char *name)
{
    if (strncmp(name, LOG_BALLAST_NAME "-", sizeof(LOG_BALLAST_NAME)) != 0 ||
        strcmp(name, LOG_START_RESERVE_NAME) == 0)
        return true;
    int error = disk_unlink_if_there(directory->logs->io, disk_join(directory->path, name).text);
    if (error < 0 && !disk_is_bad_path(error))
        log_directory_error(directory, error, "remove", disk_join(directory->path, name).text);
    return directory->error == 0;
}

/* The smallest ballast with which clients may append. */
static uint64_t ballast_min(const struct log_directory *directory)
{
    if (directory->ballast->sized) return directory->unsynced_max;
    uint64_t share = BALLAST_MIN / (logs_other_shards(directory->logs) + 1);
    return MIN(directory->unsynced_max, MAX(share, (uint64_t)BALLAST_SHARD_MIN));
}

/* This shard and those that start after it. */
static uint32_t shards_to_come(const struct logs *logs)
{
    const struct logs_part *part = logs->options.part;
    return part == NULL ? 1 : part->count - part->index;
}

/* Returns the bytes reserved (at least `min`), 0 if the file system cannot reserve, or -errno. */
static int64_t ballast_reserve(struct io *io,
                               const struct log_directory *directory,
                               uint64_t wanted,
                               uint64_t min)
{
    bool first = logs_is_first_shard(directory->logs);
    struct disk_path name = ballast_path(directory);
    const char *path = name.text;
    struct io_file *file;
    int error = disk_create(io, path, IO_OPEN_TRUNCATE, &file);
    if (error < 0) return error;
    /* A reservation that fails can keep every free block, so none is tried that cannot fit. */
    struct io_space space;
    bool known = io_disk_space(io, path, &space) == 0 && space.total_bytes > 0;
    /* Startup writes small files that cannot wait for the ballast to be released. */
    if (known && directory->ballast->starting)
        space.free_bytes -= MIN(space.free_bytes / 2, (uint64_t)BALLAST_START_ROOM);
    /* The shards start one after the other, and each leaves as much for those after it. */
    if (known && directory->ballast->starting && (wanted >= ballast_min(directory) || !first))
        space.free_bytes /= shards_to_come(directory->logs);
    /* On a tiny disk, only the shard of the metadata log keeps a reserve. */
    if (known && !first && !directory->ballast->sized &&
        space.total_bytes / 2 / (logs_other_shards(directory->logs) + 1) < min)
        space.free_bytes = 0;
    uint64_t bytes = wanted;
    for (;;) {
        bool hopeless = known && bytes > space.free_bytes;
        error = hopeless ? -ENOSPC : io_disk_reserve(io, file, 0, bytes);
        if (!disk_is_full(error) || bytes / 2 < min) break;
        bytes /= 2;
    }
    io_disk_close(io, file);
    if (error == 0) return (int64_t)bytes;
    int ignored = disk_unlink_if_there(io, path); /* Return the first error. */
    (void)ignored;
    return error == -EOPNOTSUPP || error == -ENOSYS || error == -EINVAL ? 0 : error;
}

static uint64_t ballast_last_room(const struct log_directory *directory)
{
    return MIN((uint64_t)BALLAST_LAST_ROOM, ballast_min(directory) / 4);
}

/* Free its blocks at once, which removing the file would not do on XFS. */
static void ballast_empty(struct io *io, const struct log_directory *directory)
{
    struct io_file *file = NULL;
    if (io_disk_open(io, ballast_path(directory).text, IO_OPEN_WRITE | IO_OPEN_TRUNCATE, &file) ==
        0)
        io_disk_close(io, file);
}

/* Reserve the full ballast, or else a small one for the internal logs. The start reserve goes
 * first. As ballast_reserve(). */
static int64_t ballast_take_run(struct io *io, void *argument)
{
    const struct log_directory *directory = argument;
    struct log_ballast *first = log_directory_shared(directory)->ballast;
    struct start_reserve *reserve = &first->start_reserve;
    if (reserve->size_bytes < reserve->wanted_bytes) ballast_empty(io, directory);
    if (directory->ballast == first)
        start_reserve_refill(reserve, io, first->node_started ? reserve->wanted_bytes / 2 : 0);
    if (reserve->size_bytes < reserve->wanted_bytes / 2) return -ENOSPC;
    int64_t got =
        reserve->size_bytes < reserve->wanted_bytes
            ? -ENOSPC
            : ballast_reserve(io, directory, directory->unsynced_max, ballast_min(directory));
    uint64_t last = ballast_last_room(directory);
    return disk_is_full(got) ? ballast_reserve(io, directory, last, LOG_METADATA_RESERVE_BYTES)
                             : got;
}

static void ballast_set_full(struct log_directory *directory, bool full)
{
    if (directory->full == full) return;
    directory->full = full;
    if (full) directory->ballast->next_ms = io_now_ms(directory->logs->io) + BALLAST_RETRY_MS;
    const struct log_directory *first = log_directory_shared(directory);
    _Atomic uint32_t *count = &first->ballast->full_shards;
    if (full ? (*count)++ > 0 : --*count > 0) return; /* The node reports it once. */
    if (first != directory) io_wake(first->logs->io);
    if (full)
        logs_say(
            directory->logs,
            "log directory \"%s\" is full: appends are refused until there is space" SEE_DISK_FULL,
            directory->path);
    else
        logs_say(directory->logs, "log directory \"%s\" has space again", directory->path);
}

/* Apply the result of ballast_take_run. 0, or an error other than a full disk. */
static int ballast_taken(struct log_directory *directory, int64_t got)
{
    if (got < 0 && !disk_is_full(got)) return (int)got;
    directory->reserve_bytes = directory->ballast_bytes = got > 0 ? (uint64_t)got : 0;
    bool whole = directory->ballast_bytes >= ballast_min(directory);
    if (whole) {
        directory->unsynced_max = directory->ballast_bytes;
        directory->ballast->sized = true;
    }
    ballast_set_full(directory, got != 0 && !whole);
    return 0;
}

int log_ballast_take(struct log_directory *directory)
{
    directory->unsynced_max = directory->logs->options.unsynced_max_bytes;
    const struct log_directory *first = log_directory_shared(directory);
    if (first->ballast->sized) /* A small disk has made it smaller. No other thread runs yet. */
        directory->unsynced_max = MIN(directory->unsynced_max, first->unsynced_max);
    directory->ballast->starting = true;
    int64_t got = ballast_take_run(directory->logs->io, directory);
    directory->ballast->starting = false;
    return ballast_taken(directory, got);
}

void log_ballast_free(struct log_directory *directory)
{
    if (directory->ballast_bytes == 0) return;
    directory->ballast_bytes = 0;
    struct disk_path path = ballast_path(directory);
    int error = disk_unlink_if_there(directory->logs->io, path.text);
    if (error < 0) log_directory_error(directory, error, "remove", path.text);
}

static bool resubmit(void *context, struct log *log)
{
    if (log->directory == context && !list_empty(&log->writes)) log_writes_submit(log);
    return true;
}

/* ---- releasing ------------------------------------------------------------------------------- */

/* Returns the bytes kept, or -errno. Some are kept because whoever filled the disk may take all
 * that is released; a write that still fails releases more. */
static int64_t ballast_drop_run(struct io *io, void *argument)
{
    const struct log_directory *directory = argument;
    struct disk_path path = ballast_path(directory);
    uint64_t keep = MIN(ballast_last_room(directory), directory->ballast_bytes / 2);
    int error = disk_unlink_if_there(io, path.text);
    if (error < 0 || keep < LOG_METADATA_RESERVE_BYTES) return error;
    int64_t kept = ballast_reserve(io, directory, keep, LOG_METADATA_RESERVE_BYTES);
    if (disk_is_full(kept)) { /* The blocks may be free only once the unlink is durable. */
        error = io_disk_sync_dir(io, directory->path);
        kept = error < 0 ? error : ballast_reserve(io, directory, keep, LOG_METADATA_RESERVE_BYTES);
    }
    return disk_is_temporary(kept) ? 0 : kept;
}

static void ballast_drop_done(struct io_op *op)
{
    struct log_directory *directory = container_of(op, struct log_ballast, op)->directory;
    directory->logs->in_flight--;
    directory->ballast_busy = false;
    directory->ballast_bytes = (uint64_t)MAX(op->result, 0);
    if (directory->ballast_bytes == 0) directory->reserve_bytes = 0;
    directory->ballast_round++;
    if (op->result < 0)
        log_directory_error(directory, op->result, "remove", ballast_path(directory).text);
    else
        logs_each(directory->logs, resubmit, directory);
}

void log_directory_full(struct log_directory *directory)
{
    struct logs *logs = directory->logs;
    ballast_set_full(directory, true);
    if (directory->ballast_busy || directory->ballast_bytes == 0) return;
    directory->ballast_busy = true;
    directory->ballast->op.done = ballast_drop_done;
    logs->in_flight++;
    log_directory_job(directory, &directory->ballast->op, ballast_drop_run, directory);
}

/* ---- reserving again ------------------------------------------------------------------------- */

static void ballast_retake_done(struct io_op *op)
{
    struct log_directory *directory = container_of(op, struct log_ballast, op)->directory;
    struct logs *logs = directory->logs;
    logs->in_flight--;
    directory->ballast_busy = false;
    directory->ballast_round++;
    directory->ballast->next_ms = io_now_ms(logs->io) + BALLAST_RETRY_MS;
    int error = ballast_taken(directory, op->result);
    if (error < 0)
        log_directory_error(directory, error, "reserve space in", ballast_path(directory).text);
    logs_each(logs, resubmit, directory);
}

struct ballast_wait {
    const struct log_directory *directory;
    bool waits;
};

static bool find_waiting(void *context, struct log *log)
{
    struct ballast_wait *wait = context;
    wait->waits = log->directory == wait->directory && !log_job_may_start(log, LOG_JOB_SHUTDOWN);
    return !wait->waits;
}

/* Shutdown does not wait for an operator. What still does not fit was not acknowledged, and the
 * next start recovers the logs. */
static bool shutdown_has_waited(struct log_directory *directory)
{
    struct logs *logs = directory->logs;
    if (!logs->stopping) return false;
    struct ballast_wait wait = {.directory = directory};
    logs_each(logs, find_waiting, &wait);
    wait.waits |= log_directory_has_deletions(directory);
    return wait.waits && directory->ballast->stop_attempts++ >= BALLAST_LAST_TRIES;
}

int64_t log_ballast_turn(struct log_directory *directory, int64_t now_ms)
{
    struct logs *logs = directory->logs;
    if (!directory->full || directory->ballast_busy || directory->error != 0) return INT64_MAX;
    if (now_ms < directory->ballast->next_ms) return directory->ballast->next_ms;
    if (shutdown_has_waited(directory)) {
        log_directory_fail(directory, -ENOSPC, "finish writing to", directory->path);
        return INT64_MAX;
    }
    directory->ballast_busy = true;
    directory->ballast->op.done = ballast_retake_done;
    logs->in_flight++;
    log_directory_job(directory, &directory->ballast->op, ballast_take_run, directory);
    return INT64_MAX;
}

/* ---- the start reserve ----------------------------------------------------------------------- */

void log_ballast_open_start_reserve(struct log_directory *directory)
{
    const struct logs *logs = directory->logs;
    uint64_t wanted_bytes = logs->options.start_reserve ? START_RESERVE_BYTES : 0;
    if (logs->options.disk_max_bytes > 0)
        wanted_bytes = MIN(wanted_bytes, logs->options.disk_max_bytes / START_RESERVE_LIMIT_SHARE);
    start_reserve_open(&directory->ballast->start_reserve, logs->io, directory->path, wanted_bytes);
}

void log_ballast_close_start_reserve(struct log_directory *directory)
{
    struct start_reserve *reserve = &directory->ballast->start_reserve;
    if (!directory->ballast_busy && (directory->error == 0 || disk_is_full(directory->error)))
        start_reserve_refill(reserve, directory->logs->io, reserve->wanted_bytes);
}

bool logs_dir_release_start_reserve(struct logs *logs, uint32_t index)
{
    struct log_directory *directory = &logs->directories[index];
    struct log_ballast *ballast = directory->ballast;
    assert(logs_is_first_shard(logs));
    assert(!ballast->node_started);
    if (ballast->start_reserve.wanted_bytes == 0) return false;
    if (directory->ballast_busy || io_now_ms(logs->io) < ballast->release_ms) return true;
    if (!start_reserve_release(&ballast->start_reserve, logs->io)) return false;
    ballast_set_full(directory, true);
    ballast->next_ms = ballast->release_ms = io_now_ms(logs->io) + BALLAST_RETRY_MS;
    return true;
}

void logs_started(struct logs *logs)
{
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_directory *directory = &logs->directories[i];
        struct start_reserve *reserve = &directory->ballast->start_reserve;
        directory->ballast->node_started = true;
        if (!directory->ballast_busy && directory->error == 0)
            start_reserve_refill(reserve, logs->io, reserve->wanted_bytes / 2);
    }
}
