/* ballast.c - see ballast.h. */
#include "log/directory/ballast.h"

#include <errno.h>

#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/write.h"
#include "log/replica/replica.h"

#define REFILL_MS     1000
#define REPEATED_MS   500 /* A release so soon after another shows that the first was too small. */
#define STOP_ATTEMPTS 3

static bool resubmit(void *context, struct log *log)
{
    if (log->directory == context && !list_empty(&log->writes)) log_writes_submit(log);
    return true;
}

static void begin_job(struct log_directory *directory,
                      int64_t (*run)(struct io *io, void *argument),
                      void (*done)(struct io_op *op))
{
    directory->ballast_busy = true;
    directory->ballast->op.done = done;
    directory->logs->in_flight++;
    log_directory_job(directory, &directory->ballast->op, run, directory);
}

static struct log_directory *end_job(struct io_op *op)
{
    struct log_directory *directory = container_of(op, struct log_ballast, op)->directory;
    directory->logs->in_flight--;
    directory->ballast_busy = false;
    return directory;
}

/* Repeat what has failed for lack of space. */
static void next_round(struct log_directory *directory)
{
    directory->ballast_round++;
    logs_each(directory->logs, resubmit, directory);
}

/* Each shard learns in its own turn that another has found the disk full. */
static void notice_full(struct log_directory *directory)
{
    if (!directory->full) directory->ballast->next_ms = io_now_ms(directory->logs->io) + REFILL_MS;
    directory->full = true;
}

/* ---- releasing ------------------------------------------------------------------------------- */

static int64_t release_run(struct io *io, void *argument)
{
    const struct log_directory *directory = argument;
    return reserve_release(directory->reserve, io, directory->ballast->job_bytes,
                           RESERVE_KEEP_START);
}

static void release_done(struct io_op *op)
{
    struct log_directory *directory = end_job(op);
    struct log_ballast *ballast = directory->ballast;
    ballast->released_ms = io_now_ms(directory->logs->io);
    ballast->exhausted = op->result == 0;
    if (!ballast->exhausted) {
        directory->reserve->released_ms = ballast->released_ms;
        log_directory_set_full(directory, true); /* Another shard's refill may have ended it. */
    }
    next_round(directory);
}

void log_directory_full(struct log_directory *directory)
{
    struct log_ballast *ballast = directory->ballast;
    notice_full(directory);
    log_directory_set_full(directory, true);
    if (directory->ballast_busy || ballast->exhausted) return;
    int64_t now_ms = io_now_ms(directory->logs->io);
    uint64_t step_bytes = now_ms - ballast->released_ms < REPEATED_MS ? 2 * ballast->step_bytes : 0;
    step_bytes = MIN(step_bytes, reserve_size_bytes(directory->reserve) / 8);
    ballast->step_bytes = MAX(step_bytes, RESERVE_SLACK_BYTES);
    ballast->job_bytes = directory->unwritten_bytes + ballast->step_bytes;
    directory->reserve->released_ms = now_ms;
    begin_job(directory, release_run, release_done);
}

/* ---- refilling ------------------------------------------------------------------------------- */

static int64_t refill_run(struct io *io, void *argument)
{
    const struct log_directory *directory = argument;
    return reserve_refill(directory->reserve, io, directory->ballast->job_bytes);
}

static void refill_done(struct io_op *op)
{
    struct log_directory *directory = end_job(op);
    if (op->result > 0) {
        directory->full = false;
        log_directory_set_full(directory, false);
    } else if (op->result < 0) {
        log_directory_error(directory, op->result, "reserve space in", directory->path);
    }
    next_round(directory);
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
    return wait.waits && directory->ballast->stop_attempts++ >= STOP_ATTEMPTS;
}

int64_t log_ballast_turn(struct log_directory *directory, int64_t now_ms)
{
    struct log_ballast *ballast = directory->ballast;
    if (directory->ballast_busy || directory->error != 0) return INT64_MAX;
    notice_full(directory);
    if (directory->reserve->full && now_ms < ballast->next_ms) return ballast->next_ms;
    if (directory->reserve->full && shutdown_has_waited(directory)) {
        log_directory_fail(directory, -ENOSPC, "finish writing to", directory->path);
        return INT64_MAX;
    }
    directory->full = directory->reserve->full;
    ballast->next_ms = now_ms + REFILL_MS;
    ballast->exhausted = false;
    /* What was just released is still wanted by some shard's write. */
    if (!directory->full || now_ms - directory->reserve->released_ms < REPEATED_MS) {
        next_round(directory);
        return now_ms;
    }
    ballast->job_bytes = log_claims_wanted_bytes(directory);
    begin_job(directory, refill_run, refill_done);
    return INT64_MAX;
}

/* ---- starting and stopping ------------------------------------------------------------------- */

void log_ballast_open(struct log_directory *directory)
{
    const struct logs *logs = directory->logs;
    struct reserve_options options = {
        .directory = directory->path,
        .max_bytes = (uint64_t)logs->options.unsynced_max_bytes * (logs_other_shards(logs) + 1),
        .directory_count = logs->directory_count,
        .for_start = logs->options.start_reserve,
    };
    reserve_open(directory->reserve, logs->io, &options);
}

int log_ballast_take(struct log_directory *directory)
{
    const struct logs *logs = directory->logs;
    directory->unsynced_max =
        MIN((uint64_t)logs->options.unsynced_max_bytes,
            reserve_size_bytes(directory->reserve) / (logs_other_shards(logs) + 1));
    int result = logs_is_first_shard(logs) ? reserve_refill(directory->reserve, logs->io, 0) : 1;
    if (result == 0) log_directory_set_full(directory, true);
    if (directory->reserve->full) notice_full(directory);
    return MIN(result, 0);
}

bool logs_dir_release_start_reserve(struct logs *logs, uint32_t index)
{
    struct log_directory *directory = &logs->directories[index];
    struct reserve *reserve = directory->reserve;
    int64_t now_ms = io_now_ms(logs->io);
    assert(logs_is_first_shard(logs));
    if (reserve->start_count == 0) return false;
    if (directory->ballast_busy || now_ms - reserve->released_ms < REPEATED_MS) return true;
    if (!reserve_release_for_start(reserve, logs->io)) return false;
    reserve->released_ms = now_ms;
    log_directory_set_full(directory, true);
    return true;
}

/* What the start has not used goes back before another program can take it. */
void logs_started(struct logs *logs)
{
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_directory *directory = &logs->directories[i];
        struct reserve *reserve = directory->reserve;
        reserve->phase = RESERVE_SERVING;
        if (directory->error == 0 && reserve->start_count > 0 && reserve->full)
            (void)reserve_refill(reserve, logs->io, 0);
    }
}

void log_ballast_close(struct log_directory *directory)
{
    if (directory->error == 0 || disk_is_full(directory->error))
        reserve_close(directory->reserve, directory->logs->io);
}
