/* jobs.c - see jobs.h. */
#include "log/partition/jobs.h"

#include "log/partition/failure.h"
#include "log/partition/write.h"

#define WORK_RETRY_MS 100

/* Deferred jobs that advance in one event-loop iteration. */
#define WORK_STEPS_MAX 8u

/* ---- which job may run beside which ---------------------------------------------------------- */

#define JOB(name) (1u << LOG_JOB_##name)
#define IN(name)  (1u << LOG_##name)

#define READABLE  (IN(READY) | IN(FROZEN)) /* By path, which excludes SWAPPING. */
#define ANY_STATE ((1u << LOG_STATES) - 1)
#define USABLE    (ANY_STATE & ~(IN(OFFLINE) | IN(DELETED)))

/* Jobs that use the log's files, and appends that are not flushed or are in the journal. */
#define FILE_JOBS (JOB(QUEUED) | JOB(LOOKUP) | JOB(COMPACTION))
#define APPENDS   (JOB(WRITE) | JOB(COMMIT) | JOB(JOURNAL))

_Static_assert(LOG_JOB_KINDS <= 32, "a set of jobs has 32 bits");

struct job_rule {
    uint32_t states;    /* It starts only in one of these states. */
    uint32_t waits_for; /* It does not start while one of these jobs runs. */
};

/* A job without a row has no condition of its own: it is part of a job that has one. Compaction
 * gives way to a move because it could remove a tombstone or marker that has not been copied yet,
 * although its records have. */
/* clang-format off */
static const struct job_rule rules[LOG_JOB_KINDS] = {
    [LOG_JOB_LOAD]            = {IN(CLOSED),     0},
    [LOG_JOB_CREATE_DIR]      = {USABLE,         JOB(CREATE_DIR)},
    [LOG_JOB_RESEAL]          = {IN(READY),      0},
    [LOG_JOB_STORE_EPOCHS]    = {IN(READY),      JOB(STORE_EPOCHS)},
    [LOG_JOB_STORE_MISSING]   = {IN(READY),      0},
    [LOG_JOB_STORE_VERIFIED]  = {IN(READY),      0},
    [LOG_JOB_STORE_STATE]     = {IN(READY),      0},
    [LOG_JOB_RESUME_POINT]    = {IN(READY),      JOB(RESUME_POINT)},
    [LOG_JOB_READ_TIMES]      = {~IN(SWAPPING),  JOB(READ_TIMES)},
    [LOG_JOB_LOOKUP]          = {READABLE,       JOB(LOOKUP)},
    [LOG_JOB_RETENTION]       = {IN(READY),      JOB(COMPACTION)},
    [LOG_JOB_EXPORT]          = {IN(READY),      JOB(COMPACTION)},
    [LOG_JOB_COMPACTION]      = {IN(READY),      JOB(COMPACTION) | JOB(READ_TIMES) |
                                                 JOB(TRUNCATION) | JOB(MOVE_COPY)},
    [LOG_JOB_COMPACTION_STEP] = {IN(READY),      JOB(TRUNCATION) | JOB(MOVE_COPY)},
    [LOG_JOB_HEALING]         = {IN(READY),      JOB(COMPACTION) | JOB(READ_TIMES) |
                                                 JOB(TRUNCATION)},
    [LOG_JOB_TRUNCATION]      = {IN(TRUNCATING), FILE_JOBS | APPENDS},
    [LOG_JOB_MOVE_COPY]       = {READABLE,       JOB(COMPACTION)},
    [LOG_JOB_MOVE_PREPARE]    = {READABLE,       FILE_JOBS | APPENDS},
    [LOG_JOB_MOVE_SWAP]       = {ANY_STATE,      FILE_JOBS},
    [LOG_JOB_DELETION]        = {IN(DELETED),    FILE_JOBS | JOB(WRITE) | JOB(MOVE) |
                                                 JOB(TRUNCATION) | JOB(JOURNAL)},
    [LOG_JOB_CLOSE]           = {IN(READY),      FILE_JOBS | JOB(WRITE) | JOB(MOVE) |
                                                 JOB(TRUNCATION) | JOB(JOURNAL)},
    [LOG_JOB_SHUTDOWN]        = {ANY_STATE,      JOB(QUEUED) | JOB(LOOKUP) | JOB(WRITE)},
};
/* clang-format on */

static uint32_t running_jobs(const struct log *log)
{
    uint32_t jobs = log->jobs;
    /* A deleted log does not repeat a failed write. */
    if (log->state == LOG_DELETED ? log_write_in_flight(log) : !list_empty(&log->writes))
        jobs |= JOB(WRITE);
    if (log_is_loaded(log) && (log->flushed < log->end || !list_empty(&log->names)))
        jobs |= JOB(COMMIT);
    /* No checkpoint comes in an offline directory, but no file is changed there either. */
    if (log->journaled_segments > 0 && log->directory->error == 0) jobs |= JOB(JOURNAL);
    if (!list_empty(&log->works)) jobs |= JOB(QUEUED);
    if (log->move != NULL) jobs |= JOB(MOVE);
    if (log->truncation.task != NULL) jobs |= JOB(TRUNCATION);
    return jobs;
}

bool log_job_may_start(const struct log *log, enum log_job_kind kind)
{
    const struct job_rule *rule = &rules[kind];
    assert(rule->states != 0);
    return (rule->states & (1u << log->state)) != 0 && (running_jobs(log) & rule->waits_for) == 0;
}

bool log_job_is_running(const struct log *log, enum log_job_kind kind)
{
    return (running_jobs(log) & (1u << kind)) != 0;
}

void log_job_begin(struct log *log, enum log_job_kind kind)
{
    log->jobs |= 1u << kind;
}

void log_job_end(struct log *log, enum log_job_kind kind)
{
    log->jobs &= ~(1u << kind);
}

/* ---- the queue ------------------------------------------------------------------------------- */

static void work_start(struct log_work *work);

static bool queue_has(const struct log *log, enum log_job_kind kind)
{
    list_foreach (node, &log->works)
        if (container_of(node, struct log_work, link)->kind == kind) return true;
    return false;
}

/* The rounds that wait for a job of this kind, or NULL. */
static struct rounds *rounds_of(const struct log *log, enum log_job_kind kind)
{
    switch (kind) {
    case LOG_JOB_RETENTION: return logs_rounds(log->logs, BACKGROUND_RETENTION);
    case LOG_JOB_SEAL:
    case LOG_JOB_STORE_EPOCHS:
    case LOG_JOB_STORE_MISSING:
    case LOG_JOB_RESUME_POINT: return logs_rounds(log->logs, BACKGROUND_CHECKPOINT);
    case LOG_JOB_STORE_VERIFIED: return logs_rounds(log->logs, BACKGROUND_TIERING);
    case LOG_JOB_STORE_STATE: /* For an intact log, it only stores the scrubber's position. */
        return log->losses == NULL ? NULL : logs_rounds(log->logs, BACKGROUND_HEALING);
    default: return NULL;
    }
}

static void work_end(struct log_work *work, int64_t result)
{
    struct log *log = work->log;
    list_remove(&work->link);
    if (!queue_has(log, work->kind)) log_job_end(log, work->kind);
    if (work->rounds != NULL) rounds_end_job(work->rounds, &work->round);
    log->holds++; /* `finish` may delete the log. */
    work->finish(work, result);
    log->holds--;
    log->queue_running = false;
    if (!list_empty(&log->works)) work_start(container_of(log->works.next, struct log_work, link));
}

static bool work_may_retry(const struct log_work *work)
{
    const struct log *log = work->log;
    bool superseded = log->state == LOG_DELETED && work->kind != LOG_JOB_RENAME_DIR;
    return !log->logs->stopping && log->directory->error == 0 && !superseded;
}

static void work_defer(struct log_work *work)
{
    struct logs *logs = work->log->logs;
    work->retry_ms = io_now_ms(logs->io) + WORK_RETRY_MS;
    list_append(&logs->queues->deferred, &work->deferred);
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
    if (log->kind == LOG_KIND_METADATA && log->logs->options.has_peers)
        io_compute(log->logs->io, op, IO_COMPUTE_METADATA, run, argument);
    else
        io_job(log->logs->io, op, run, argument);
}

static void work_submit(struct log_work *work)
{
    struct logs *logs = work->log->logs;
    if (work->snapshot != NULL && producers_snapshot_step(work->snapshot))
        list_prepend(&logs->queues->deferred, &work->deferred);
    else if (work->parallel != NULL)
        list_append(work->parallel, &work->deferred);
    else if (work->grouped)
        list_append(&logs->queues->grouped, &work->deferred);
    else
        log_job(work->log, &work->op, work->run, work);
}

static void work_start(struct log_work *work)
{
    work->log->queue_running = true;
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
    for (uint32_t steps = 0; !list_empty(&logs->queues->deferred); steps++) {
        struct log_work *work =
            container_of(logs->queues->deferred.next, struct log_work, deferred);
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
    assert(work->kind >= LOG_JOB_LOAD && work->kind <= LOG_JOB_TRUNCATION);
    log_job_begin(log, work->kind);
    work->log = log;
    work->rounds = rounds_of(log, work->kind);
    if (work->rounds != NULL) rounds_begin_job(work->rounds, &work->round);
    list_init(&work->link);
    list_append(&log->works, &work->link);
    if (!log->queue_running) work_start(work);
}
