/* move.c - see move.h. */
#include "log/replica/move.h"

#include <errno.h>

#include "log/log_damage.h"
#include "log/log_room.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/loss.h"
#include "log/partition/partition_dir.h"
#include "log/partition/read.h"
#include "log/partition/roll.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/recovery/recovery.h"
#include "log/replica/replica.h"
#include "log/retention/retention.h"
#include "sys/say.h"

#define MOVE_SLICE_BYTES   (1024u * 1024u)
#define MOVE_SLICE_MIN     (16u * 1024u)
#define MOVE_RETRY_MS      10   /* Backoff when the other log is busy. */
#define MOVE_RATE_CHECK_MS 100  /* A changed throttle takes effect within this time. */
#define MOVE_PAUSE_MS      1000 /* Backoff for a full disk or a lack of memory. */

/* ---- starting and ending --------------------------------------------------------------------- */

static void move_notify(struct log *log, enum log_move_event event, uint32_t directory)
{
    const struct logs_moves *listener = log->logs->replicas->listener;
    if (listener != NULL) listener->told(listener->context, log, event, directory);
}

static void move_release_room(struct log_move *move)
{
    struct logs_limits *limits = move->logs->limits;
    if (limits->room_holder == move) limits->room_holder = NULL;
}

void log_move_free(struct log_move *move)
{
    struct mem *mem = move->logs->mem;
    assert(!move->busy);
    log_range_release(&move->range);
    if (move->buf != NULL) buf_release(move->buf);
    producers_snapshot_free(&move->snapshot);
    sink_free(&move->epochs);
    index_unload(mem, &move->aborted);
    move_paths_free(move);
    mem_put(mem, move, sizeof(*move));
}

void log_unfreeze(struct log *log)
{
    if (!log_is_frozen(log)) return;
    log_set_state(log, LOG_READY);
    log_notify(log, LOG_EVENT_READY);
}

/* Dequeue the move, let the log serve again, and start the move that was requested meanwhile. */
static void move_finish(struct log_move *move, enum log_move_event event, uint32_t target)
{
    struct log *log = move->log;
    uint32_t next = move->next_directory;
    move_release_room(move);
    list_remove(&move->link);
    log->move = NULL;
    log_job_end(log, LOG_JOB_MOVE_COPY);
    log_unfreeze(log);
    move->dropped = true;
    if (!move->busy) log_move_free(move);
    if (log->state == LOG_DELETED) return;
    move_notify(log, event, target);
    if (next == LOG_DIRECTORY_ANY || next == log->directory->index) return;
    int result = logs_move(log->logs, log, next);
    if (result != LOG_OK)
        log_report(log, "cannot be moved to \"%s\": %s", log->logs->directories[next].path,
                   say_errno(result < 0 ? result : -ENOMEM));
}

void log_move_done(struct log_move *move)
{
    move_finish(move, LOG_MOVE_DONE, move->log->directory->index);
}

/* A future replica is deleted only if its log has the records. The log may be damaged, or have come
 * back empty or older after its disk was replaced. */
static void move_remove_future(const struct log *log, struct log *future)
{
    bool loaded = log_is_loaded(future);
    bool empty = !future->has_dir || (loaded && future->size_bytes == 0);
    bool longer = loaded && log_is_loaded(log) && future->end > log->end;
    bool covered = empty || (log->has_dir && log->state != LOG_OFFLINE && !longer);
    logs_remove(log->logs, future, covered ? LOG_REMOVAL_MOVE_ENDED : LOG_REMOVAL_UNVERIFIED, NULL);
}

void log_move_end(struct log_move *move, enum log_move_event event)
{
    struct log *future = move->future;
    uint32_t target = future->directory->index;
    log_job_end(future, LOG_JOB_MOVE_TARGET);
    if (event == LOG_MOVE_ENDED && future->state != LOG_DELETED)
        move_remove_future(move->log, future);
    move_finish(move, event, target);
}

static void move_fail(struct log_move *move, const char *why)
{
    log_report(move->log, "cannot be moved from \"%s\" to \"%s\": %s", move->log->directory->path,
               move->future->directory->path, why);
    log_move_end(move, LOG_MOVE_FAILED);
}

static struct log_move *move_new(struct log *log, struct log *future)
{
    struct logs *logs = log->logs;
    struct log_move *move = mem_get(logs->mem, sizeof(*move));
    if (move == NULL) return NULL;
    move->logs = logs;
    move->log = log;
    move->future = future;
    move->next_directory = LOG_DIRECTORY_ANY;
    sink_init(&move->epochs, logs->mem, UINT32_MAX);
    list_init(&move->link);
    list_append(&logs->replicas->moves, &move->link);
    log->move = move;
    log_job_begin(future, LOG_JOB_MOVE_TARGET);
    future->topic_id = log->topic_id;
    future->config = log->config;
    return move;
}

/* Create a future replica. Its directory makes the request survive a restart. */
static struct log *move_create_future(struct log *log, struct log_directory *directory)
{
    struct log *future = log_new_future(directory, log->topic, log->partition);
    if (future == NULL) return NULL;
    future->topic_id = log->topic_id;
    log_dir_create(future);
    return future;
}

static struct log_move *move_begin(struct log *log, struct log_directory *directory)
{
    struct log *future = move_create_future(log, directory);
    struct log_move *move = future == NULL ? NULL : move_new(log, future);
    if (move == NULL) {
        if (future != NULL) move_remove_future(log, future);
        return NULL;
    }
    return move;
}

/* ---- requests -------------------------------------------------------------------------------- */

void logs_moves_follow(struct logs *logs, const struct logs_moves *moves)
{
    logs->replicas->listener = moves;
}

static bool move_decided(const struct log_move *move)
{
    return move->state >= MOVE_RECORDING;
}

int logs_move(struct logs *logs, struct log *log, uint32_t directory)
{
    assert(directory < logs->directory_count);
    struct log_directory *target = &logs->directories[directory];
    struct log_move *move = log->move;
    if (log->state == LOG_DELETED) return LOG_E_DELETED;
    if (!logs_move_name_fits(log->topic, log->partition)) return LOG_E_INVALID;
    if (target->error != 0) return target->error;
    if (move != NULL && move_decided(move)) {
        move->next_directory = directory; /* Starts after this one. */
        return LOG_OK;
    }
    if (move != NULL && move->future->directory == target) return LOG_OK;
    if (move != NULL) log_move_end(move, LOG_MOVE_ENDED);
    if (log->directory == target) return LOG_OK;
    if (log->directory->error != 0) return log->directory->error;
    struct log *left = logs_find_future(logs, log->topic, log->partition);
    if (left != NULL && log_job_is_running(left, LOG_JOB_MOVE_TARGET)) return LOG_E_BUSY;
    if (left != NULL) move_remove_future(log, left); /* Left by a failed move. */
    if (move_begin(log, target) == NULL) return LOG_E_MEMORY;
    move_notify(log, LOG_MOVE_BEGUN, directory);
    return LOG_OK;
}

void log_move_resume(struct log *log, struct log *future)
{
    if (future->directory == log->directory) { /* It was cancelled, or belongs to an older move. */
        move_remove_future(log, future);
        return;
    }
    if (future->state != LOG_CLOSED || future->directory->error != 0) return;
    if (move_new(log, future) == NULL) return;
    log->move->resumed = true;
    log_recovery_require(future);
    move_notify(log, LOG_MOVE_BEGUN, future->directory->index);
}

void logs_move_go(struct log *log, bool recorded)
{
    struct log_move *move = log->move;
    if (move == NULL || move->state != MOVE_RECORDING || move->busy) return;
    if (move->next_directory != LOG_DIRECTORY_ANY &&
        move->next_directory != move->future->directory->index) {
        log_move_end(move, LOG_MOVE_ENDED);
    } else if (recorded) {
        move->state = MOVE_SWAPPING;
        if (log_is_readable(log)) log_set_state(log, LOG_SWAPPING);
    } else {
        move->state = MOVE_COPYING; /* Catch up, and then ask again. */
        move->pause_until_ms = io_now_ms(log->logs->io) + MOVE_PAUSE_MS;
        log_unfreeze(log);
    }
}

void log_move_cancel(struct log *log, uint32_t next_directory)
{
    struct log_move *move = log->move;
    if (move == NULL) return;
    move->next_directory = next_directory;
    if (move->state != MOVE_SWAPPING || !move->busy) log_move_end(move, LOG_MOVE_ENDED);
}

bool log_move_is_filling(const struct log *future)
{
    const struct log *log = logs_find(future->logs, future->topic, future->partition);
    const struct log_move *move = log == NULL ? NULL : log->move;
    return move != NULL && move->future == future && move->state < MOVE_FROZEN;
}

uint32_t log_move_target(const struct log *log)
{
    return log->move == NULL ? LOG_DIRECTORY_ANY : log->move->future->directory->index;
}

bool log_move_is_swapping(const struct log *log)
{
    return log->move != NULL && log->move->state == MOVE_SWAPPING;
}

int64_t log_future_lag(const struct log *future)
{
    const struct log *log = logs_find(future->logs, future->topic, future->partition);
    assert(future->kind == LOG_KIND_FUTURE);
    if (log == NULL) return -1;
    if (log->state == LOG_LOADING) return MAX(log->checkpoint.recovery_point, 0);
    bool known = log_is_readable(log) && log_is_readable(future);
    return known ? log->end - future->end : MAX(log->end, 0);
}

/* ---- opening --------------------------------------------------------------------------------- */

static void move_pause(struct log_move *move, int64_t ms)
{
    move->pause_until_ms = io_now_ms(move->log->logs->io) + ms;
}

/* Appends continue during a long pause. */
static void move_back_off(struct log_move *move)
{
    move_pause(move, MOVE_PAUSE_MS);
    if (move->state != MOVE_FROZEN) return;
    move->state = MOVE_COPYING;
    log_unfreeze(move->log);
}

static bool awaits_healing(const struct log *log)
{
    return log_has_suspects(log) || log_damaged_range(log, 0) != NULL;
}

/* Healing or a lack of room can last until an operator acts, so other moves go first. */
static void move_yield(struct log_move *move)
{
    move_release_room(move);
    move_back_off(move);
    list_remove(&move->link);
    list_append(&move->logs->replicas->moves, &move->link);
}

/* Back off after a temporary error, and fail the move after any other. */
static void move_refused(struct log_move *move, int result)
{
    if (result == LOG_E_BUSY)
        move_pause(move, MOVE_RETRY_MS);
    else if (result == LOG_E_MEMORY || result == LOG_E_FULL || io_is_shortage(result))
        move_back_off(move);
    else if ((result == LOG_E_DAMAGED || disk_is_unreadable(result)) && awaits_healing(move->log))
        move_yield(move);
    else if (result != LOG_LATER)
        move_fail(move, result < 0 ? say_errno(result) : "corrupt record batch");
}

/* Delete the future replica and start again. */
static void move_restart(struct log_move *move)
{
    struct log_directory *directory = move->future->directory;
    struct log *old = move->future;
    move_remove_future(move->log, old);
    struct log *future = move_create_future(move->log, directory);
    if (future == NULL) {
        move->future = old;
        move_fail(move, "out of memory");
        return;
    }
    future->config = move->log->config;
    move->future = future;
    log_job_begin(future, LOG_JOB_MOVE_TARGET);
    move->state = MOVE_OPENING;
    log_job_end(move->log, LOG_JOB_MOVE_COPY);
    move->resumed = false;
    move->checkpoint_start = 0;
    move->barrier = 0;
}

/* May a copy from before the restart be continued? The log may have been truncated or compacted
 * since its move failed. Equal leader epochs at one offset mean equal records up to it. */
static bool move_can_resume(const struct log *log, const struct log *future)
{
    int64_t last = future->end - 1;
    if (future->size_bytes == 0 || future->local_start > log->local_start) return false;
    if (last < log->local_start || last >= log->flushed || move_is_compacted(log, last))
        return false;
    return log_epoch_at(future, last) == log_epoch_at(log, last);
}

static void move_open(struct log_move *move)
{
    struct log *log = move->log, *future = move->future;
    int result = log_open(log);
    if (result != LOG_OK) {
        move_refused(move, result);
        return;
    }
    if (!future->has_dir) {
        log_dir_create(future); /* Again, after a full disk. */
        if (log_job_is_running(future, LOG_JOB_CREATE_DIR)) return;
        move_pause(move, MOVE_RETRY_MS);
        return;
    }
    /* The copy would not know of the loss, or that the topic ID is assumed. */
    if (log_lost_snapshot_at(log) > 0 || log->identity == LOG_IDENTITY_ASSUMED) {
        move_pause(move, MOVE_RETRY_MS);
        return;
    }
    if (!move->resumed && future->checkpoint.start < 0) result = move_seed(log, future);
    if (result == LOG_OK) result = log_open(future);
    bool stale = result == LOG_OK && move->resumed && !move_can_resume(log, future);
    if (result == LOG_OK && !move->resumed) stale = !move_seed_arrived(log, future);
    if (result == LOG_E_DAMAGED || stale) {
        move_restart(move);
        return;
    }
    if (result == LOG_OK && log->start < log->local_start) {
        if (!log_adopt_remote_history(future, log)) result = LOG_E_MEMORY;
        move->checkpoint_start = -1; /* The target's checkpoint may have a higher one. */
    }
    if (result != LOG_OK) {
        move_refused(move, result);
        return;
    }
    move->state = MOVE_COPYING;
    log_job_begin(log, LOG_JOB_MOVE_COPY);
}

/* ---- copying --------------------------------------------------------------------------------- */

/* Give the future replica the log's start offsets and high watermark. */
static void move_follow(struct log_move *move)
{
    struct log *log = move->log, *future = move->future;
    log_set_high_watermark(future, MIN(log->watermark, future->end));
    int64_t start = MIN(log->start, future->end);
    int64_t local_start = MIN(log->local_start, future->end);
    future->config.remote_storage = log->config.remote_storage;
    if (start <= future->start && local_start <= future->local_start) return;
    log_raise_start(future, start);
    future->remote_end = local_start;
    log_raise_local_start(future, local_start);
    int result = log_retention_run(future); /* Delete the segments below it. */
    (void)result;
}

/* Roll the future replica where the log has rolled, because retention and compaction work on whole
 * segments. */
static int move_roll(struct log_move *move)
{
    const struct log *log = move->log;
    uint32_t at = log_segment_floor(log, (int64_t)load_be64(move->buf->data));
    bool rolled = at != UINT32_MAX && log->segments[at]->base >= move->future->end;
    return rolled ? log_roll(move->future) : LOG_OK;
}

static void move_append(struct log_move *move)
{
    struct log *future = move->future;
    struct log_append in = {
        .buf = move->buf,
        .size_bytes = move->buf->size_bytes,
        .leader_epoch = INT32_MAX,
        .wall_ms = io_wall_ms(future->logs->io),
        .origin = LOG_FOLLOWER,
        .produce_version = INT16_MAX,
    };
    struct log_appended out;
    future->config = move->log->config;
    /* segment.bytes may have been lowered since the batch was appended. */
    future->config.segment_bytes = MAX(future->config.segment_bytes, in.size_bytes);
    int result = move_roll(move);
    if (result == LOG_OK) result = log_append(future, &in, &out);
    if (result != LOG_OK) {
        move_refused(move, result);
        return;
    }
    buf_release(move->buf);
    move->buf = NULL;
    move_follow(move);
}

static void move_read_done(struct io_op *op)
{
    struct log_move *move = container_of(op, struct log_move, op);
    move->logs->in_flight--;
    move->busy = false;
    struct view bytes = view_of(move->buf->data, move->buf->size_bytes);
    bool whole = op->result == (int64_t)bytes.size;
    bool intact = whole && scan_intact_bytes(bytes, &move->range) == bytes.size;
    bool fits = intact && scan_fitting_bytes(bytes, &move->range) == bytes.size;
    move->range.suspect = !fits && !io_is_shortage(op->result);
    log_range_release(&move->range);
    if (!fits || move->dropped) {
        buf_release(move->buf);
        move->buf = NULL;
    }
    if (move->dropped)
        log_move_free(move);
    else if (io_is_shortage(op->result) || (intact ? !fits : awaits_healing(move->log)))
        move_back_off(move);
    else if (!whole)
        move_fail(move,
                  op->result < 0 ? say_errno((int)op->result) : "a segment file is truncated");
    else if (!intact)
        move_fail(move, "a record batch is corrupt; see `dohle repair`");
}

static int64_t move_rate(const struct log_move *move)
{
    const struct logs_moves *listener = move->logs->replicas->listener;
    if (listener == NULL || listener->bytes_per_second == NULL) return INT64_MAX;
    return MAX(listener->bytes_per_second(listener->context), 1);
}

static struct rate_terms move_terms(const struct log_move *move)
{
    return (struct rate_terms){.bytes_per_second = move_rate(move),
                               .now_ms = io_now_ms(move->logs->io)};
}

/* When the node's throttle allows the next step. */
static int64_t move_throttled_until_ms(const struct log_move *move)
{
    if (!move->throttled) return 0;
    struct rate_terms terms = move_terms(move);
    return terms.now_ms + budget_rate_wait_ms(&move->logs->limits->move_rate, terms);
}

static uint32_t move_slice(const struct log_move *move)
{
    uint32_t bytes = MIN(MOVE_SLICE_BYTES, move->log->config.segment_bytes);
    return (uint32_t)MIN((int64_t)bytes, MAX(move_rate(move) / 10, (int64_t)MOVE_SLICE_MIN));
}

/* No records are deleted for the future replica, so the move waits until the rest of it fits.
 * Shards take turns, or their partial copies could block each other. False: it has backed off. */
static bool move_take_room(struct log_move *move)
{
    struct logs *logs = move->logs;
    struct log_move *holder = NULL;
    if (!logs_counts_space(logs)) return true;
    if (!atomic_compare_exchange_strong(&logs->limits->room_holder, &holder, move) &&
        holder != move) {
        move_back_off(move);
        return false;
    }
    uint64_t bytes = log_size_bytes(move->log);
    bytes -= MIN(bytes, log_size_bytes(move->future));
    if (logs_stored_bytes(logs) + bytes <= logs->space.max) return true;
    if (!move->warned)
        log_report(
            move->log,
            "needs %llu more bytes below dohle.disk.max.bytes to move to \"%s\"; raise that limit, or free space with `dohle topic delete` or `dohle topic delete-records`",
            (unsigned long long)bytes, move->future->directory->path);
    move->warned = true;
    move_yield(move);
    return false;
}

/* Read the next slice of flushed batches. LOG_NOT_FOUND: the remaining offsets have none. */
static int move_read(struct log_move *move)
{
    struct log *log = move->log;
    uint32_t slice = move_slice(move);
    if (!move_take_room(move)) return LOG_LATER;
    struct log_read read = {move->future->end, log->flushed, slice, true};
    int result = log_read_segments(log, &read, &move->range);
    if (result != LOG_OK) return result;
    if (move->range.size_bytes == 0) {
        log_range_release(&move->range);
        return LOG_NOT_FOUND;
    }
    move->buf = buf_new(log->logs->mem, move->range.size_bytes);
    if (move->buf == NULL) {
        log_range_release(&move->range);
        return LOG_E_MEMORY;
    }
    move->iov = (struct iovec){move->buf->data, move->range.size_bytes};
    move->op.done = move_read_done;
    move->busy = true;
    log->logs->in_flight++;
    io_read(log->logs->io, &move->op, move->range.file, &move->iov, 1, move->range.at_bytes);
    move->throttled = log->state != LOG_FROZEN;
    if (move->throttled)
        budget_rate_charge(&log->logs->limits->move_rate, move_terms(move), move->range.size_bytes);
    return LOG_OK;
}

/* The log's last offsets have no batches, because compaction removed them. */
static bool move_skip(struct log_move *move)
{
    struct log *log = move->log, *future = move->future;
    if (!log_job_may_start(future, LOG_JOB_MOVE_PREPARE) || log_roll_to(future, log->end) != LOG_OK)
        return false;
    log_skip_to_active_segment(future);
    move->skips = false;
    move_follow(move);
    return true;
}

static void move_freeze(struct log_move *move)
{
    struct log *log = move->log;
    log_set_state(log, LOG_FROZEN);
    move->state = MOVE_FROZEN;
    log->directory->commit_wanted = true;
    move->future->directory->commit_wanted = true;
}

/* Deleted records must not return after a crash: is the log start offset durable in the target's
 * checkpoint? The partition stays frozen for this only if the offset moved at the last moment. */
static bool move_start_is_durable(struct log_move *move)
{
    struct log *future = move->future;
    int64_t now_ms = io_now_ms(move->logs->io);
    if (future->start > move->checkpoint_start &&
        (move->barrier == 0 || move->log->state == LOG_FROZEN)) {
        move->checkpoint_start = future->start;
        move->barrier = log_checkpoint_barrier(future->directory);
        move->barrier_ms = now_ms;
    }
    if (log_checkpoint_passed(future->directory, move->barrier)) return true;
    if (now_ms - move->barrier_ms >= MOVE_PAUSE_MS) move_back_off(move);
    return false;
}

/* Everything that is flushed has been copied. */
static void move_caught_up(struct log_move *move)
{
    struct log *log = move->log, *future = move->future;
    if (!log_is_readable(log)) return;
    if (future->directory->full) {
        move_back_off(move);
        return;
    }
    if (move->state == MOVE_COPYING) {
        /* A deleted topic of this name may still have a directory or offsets in the target. */
        if (log_name_taken(log) ||
            log_missing_is_stale(future->directory, future->topic, future->partition))
            return;
        if (!move_start_is_durable(move)) return;
        move_freeze(move);
    }
    if (!log_job_may_start(log, LOG_JOB_MOVE_PREPARE)) return;
    if (move->skips && !move_skip(move)) return;
    if (future->end < log->end) return; /* The next turn copies the rest. */
    move_follow(move);
    future->directory->commit_wanted = true;
    if (!log_job_may_start(future, LOG_JOB_MOVE_PREPARE)) return;
    if (move_start_is_durable(move)) move_prepare(move);
}

static void move_copy(struct log_move *move)
{
    struct log *log = move->log, *future = move->future;
    if (move->snapshot.of != NULL) {
        move_prepare(move);
        return;
    }
    if (!log_job_may_start(log, LOG_JOB_MOVE_COPY)) return;
    if (move->buf != NULL) {
        move_append(move);
        return;
    }
    if (future->end < log->segments[0]->base) { /* Retention has overtaken the copy. */
        log_unfreeze(log);
        move_restart(move);
        return;
    }
    move_follow(move);
    int result = LOG_NOT_FOUND;
    if (future->end < log->flushed) result = move_read(move);
    if (result == LOG_OK) return;
    if (result != LOG_NOT_FOUND) {
        move_refused(move, result);
        return;
    }
    move->skips = future->end < log->flushed;
    move_caught_up(move);
}

/* ---- the turn -------------------------------------------------------------------------------- */

/* Fail the move if a log or a directory is offline. Returns whether it did. */
static bool move_check_offline(struct log_move *move)
{
    const struct log *log = move->log, *future = move->future;
    /* If only the target has failed, move_swap() must give the log its name back. */
    if (move->renames && log_is_ready(log)) return false;
    int error = future->directory->error;
    if (error == 0) error = log->directory->error;
    if (error == 0 && (log->state == LOG_OFFLINE || future->state == LOG_OFFLINE)) error = -EIO;
    if (error == 0) return false;
    move_fail(move, say_errno(error));
    return true;
}

static void move_step(struct log_move *move)
{
    if (move->busy || move_check_offline(move)) return;
    switch (move->state) {
    case MOVE_OPENING: move_open(move); break;
    case MOVE_COPYING:
    case MOVE_FROZEN: move_copy(move); break;
    case MOVE_RECORDING: break;
    case MOVE_SWAPPING:
        if (log_job_may_start(move->log, LOG_JOB_MOVE_SWAP) &&
            log_job_may_start(move->future, LOG_JOB_MOVE_SWAP))
            move_swap(move);
        break;
    }
}

int64_t logs_moves_turn(struct logs *logs, int64_t now_ms)
{
    if (list_empty(&logs->replicas->moves)) return INT64_MAX;
    struct log_move *move = container_of(logs->replicas->moves.next, struct log_move, link);
    if (logs->stopping) { /* The next start continues the move. */
        if (!move->busy && move->log->state == LOG_DELETED) { /* Its deletion waits for the move. */
            log_move_end(move, LOG_MOVE_ENDED);
            return now_ms;
        }
        if (move->busy || move->log->state != LOG_FROZEN) return INT64_MAX;
        log_unfreeze(move->log);
        move->state = MOVE_COPYING;
        return INT64_MAX;
    }
    if (move->pause_until_ms > now_ms) return move->pause_until_ms;
    int64_t until_ms = move_throttled_until_ms(move);
    if (until_ms > now_ms) return MIN(until_ms, now_ms + MOVE_RATE_CHECK_MS);
    move->throttled = false;
    move_step(move);
    if (list_empty(&logs->replicas->moves)) return INT64_MAX;
    const struct log_move *next = container_of(logs->replicas->moves.next, struct log_move, link);
    if (next != move || next->snapshot.of != NULL) return now_ms;
    /* I/O completions wake the shard. A slice that has been read is appended at once. */
    if (next->buf != NULL && !next->busy) return MAX(now_ms, next->pause_until_ms);
    return next->pause_until_ms > now_ms ? next->pause_until_ms : now_ms + MOVE_RETRY_MS;
}

void logs_moves_abandon(struct logs *logs)
{
    struct list *node;
    while ((node = list_pop(&logs->replicas->moves)) != NULL) {
        struct log_move *move = container_of(node, struct log_move, link);
        move->log->move = NULL;
        log_move_free(move);
    }
}
