/* work.c - background work: one after the other per log. A job's memory is a share of the node's
 * (sys/memory.h), which must serve any thread. */
#include <errno.h>

#include "log/state.h"

#define WORK_RETRY_MS 100

/* Deferred jobs that advance in one event-loop iteration. */
#define WORK_STEPS_MAX 8u

static void work_start(struct log_work *work);

static void work_end(struct log_work *work, int64_t result)
{
    struct log *log = work->log;
    list_remove(&work->link);
    log->holds++; /* The finish may end the log. */
    work->finish(work, result);
    log->holds--;
    log->working = false;
    if (!list_empty(&log->works)) work_start(container_of(log->works.next, struct log_work, link));
}

static bool work_may_retry(const struct log_work *work)
{
    const struct log *log = work->log;
    bool superseded = log->state == LOG_GONE && !log->gone_running;
    return !log->logs->stopping && log->directory->error == 0 && !superseded;
}

static void work_defer(struct log_work *work)
{
    struct logs *logs = work->log->logs;
    work->retry_ms = io_now_ms(logs->io) + WORK_RETRY_MS;
    list_append(&logs->deferred, &work->deferred);
}

static void work_done(struct io_op *op)
{
    struct log_work *work = container_of(op, struct log_work, op);
    struct logs *logs = work->log->logs;
    bool retry = (work->retry_shortage && io_is_shortage(op->result)) ||
                 (work->retry_full && disk_is_full(op->result));
    if (retry && work_may_retry(work)) {
        log_error(work->log, op->result, "update", NULL);
        work_defer(work);
        return;
    }
    logs->in_flight--;
    work_end(work, op->result);
}

void log_job(struct log *log,
             struct io_op *op,
             int64_t (*run)(struct io *io, void *argument),
             void *argument)
{
    op->disk = (uint8_t)log->directory->index;
    if (log->unlisted && log->logs->options.has_peers)
        io_compute(log->logs->io, op, IO_COMPUTE_METADATA, run, argument);
    else
        io_job(log->logs->io, op, run, argument);
}

static void work_submit(struct log_work *work)
{
    struct logs *logs = work->log->logs;
    if (work->snapshot != NULL && producers_snapshot_step(work->snapshot))
        list_prepend(&logs->deferred, &work->deferred);
    else if (work->grouped)
        list_append(&logs->recovery_queue, &work->deferred);
    else
        log_job(work->log, &work->op, work->run, work);
}

static void work_start(struct log_work *work)
{
    work->log->working = true;
    memory_share(&work->memory, work->log->logs->mem, 0);
    if (work->begin != NULL) work->begin(work);
    work->op.done = work_done;
    work->log->logs->in_flight++; /* Also while it is deferred. */
    if (work->op.result < 0)
        work_defer(work);
    else
        work_submit(work);
}

/* The list is in order of retry_ms. */
int64_t log_works_turn(struct logs *logs, int64_t now_ms)
{
    for (uint32_t steps = 0; !list_empty(&logs->deferred); steps++) {
        struct log_work *work = container_of(logs->deferred.next, struct log_work, deferred);
        if (work->retry_ms > now_ms) return work->retry_ms;
        if (steps == WORK_STEPS_MAX) return now_ms;
        list_remove(&work->deferred);
        if (work->retry_ms == 0 || work->log->directory->error == 0)
            work_submit(work);
        else
            work_done(&work->op);
    }
    return INT64_MAX;
}

void log_work_add_retry(struct log *log, struct log_work *work, int error)
{
    assert(error <= 0);
    work->op.result = error;
    log_work_add(log, work);
}

void log_work_add(struct log *log, struct log_work *work)
{
    work->log = log;
    list_init(&work->link);
    list_append(&log->works, &work->link);
    if (!log->working) work_start(work);
}
