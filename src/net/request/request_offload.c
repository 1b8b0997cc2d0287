/* request_offload.c - work on large messages that runs on a worker thread.
 *
 * Without memory for a job, the work is done on the event loop. */
#include "net/limits/receive_budget.h"
#include "net/request/requests.h"
#include "net/runtime/slice_queue.h"

/* ---- a step of a request --------------------------------------------------------------------- */

struct step_job {
    struct io_op op;
    struct request *request;
    void (*run)(struct request *request);
    void (*resume)(struct request *request);
};

/* Returns the processor time in ns, for the request quota. */
static int64_t step_run(struct io *io, void *argument)
{
    struct step_job *job = argument;
    int64_t start_ns = io_cpu_ns(io);
    job->run(job->request);
    return io_cpu_ns(io) - start_ns;
}

static void step_done(struct io_op *op)
{
    struct step_job *job = container_of(op, struct step_job, op);
    struct request *request = job->request;
    struct shard *shard = request->shard;
    assert(request->offloaded);
    request->offloaded = false;
    request->local_ms += io_now_ms(shard->io) - request->paused_ms;
    if (request_is_timed(request)) request->cpu_ns += op->result;
    if (request->connection != NULL) connection_resume(request->connection);
    slice_begin(shard);
    if (request->connection == NULL && request->subrequest == NULL && request->gone != NULL)
        request->gone(request);
    else
        request_call(request, job->resume);
    runtime_job_done(shard);
    mem_put(shard->mem, job, sizeof(*job));
}

void request_offload(struct request *request,
                     bool large,
                     void (*run)(struct request *request),
                     void (*resume)(struct request *request))
{
    struct shard *shard = request->shard;
    assert(request->state == REQUEST_RUNNING);
    assert(!request->offloaded && request->resume == NULL);
    assert(request->gone == NULL || request->gone == request_finish);
    struct step_job *job = large ? mem_get(shard->mem, sizeof(*job)) : NULL;
    if (job == NULL) {
        run(request);
        resume(request);
        return;
    }
    *job =
        (struct step_job){.op.done = step_done, .request = request, .run = run, .resume = resume};
    request->offloaded = true;
    request->paused_ms = io_now_ms(shard->io);
    runtime_job_start(shard, &job->op, IO_COMPUTE_MESSAGE, step_run, job);
}

/* ---- freeing --------------------------------------------------------------------------------- */

struct free_job {
    struct io_op op;
    struct shard *shard;
    struct arena arena;
    struct buf *buf;
};

static int64_t free_run(struct io *io, void *argument)
{
    struct free_job *job = argument;
    (void)io;
    arena_free(&job->arena);
    buf_release(job->buf);
    return 0;
}

static void free_done(struct io_op *op)
{
    struct free_job *job = container_of(op, struct free_job, op);
    runtime_job_done(job->shard);
    mem_put(job->shard->mem, job, sizeof(*job));
}

/* A job that has taken the request's frame. NULL: `bytes` are to be freed on the event loop. */
static inline struct free_job *free_job_new(struct shard *shard,
                                            struct request *request,
                                            size_t bytes)
{
    bool large = bytes > OFFLOAD_MEMORY_BYTES && shard->runtime->state == RUNTIME_SERVING;
    struct free_job *job = large ? mem_get(shard->mem, sizeof(*job)) : NULL;
    if (job == NULL) return NULL;
    *job = (struct free_job){.op.done = free_done, .shard = shard, .buf = request->buf};
    arena_init(&job->arena, shard->mem, 0);
    request->buf = NULL;
    return job;
}

void request_release_memory(struct shard *shard, struct request *request)
{
    struct free_job *job =
        free_job_new(shard, request, request->arena.used_bytes + request->frame_bytes);
    if (job == NULL) {
        request->buf = buf_release(request->buf);
        arena_reset(&request->arena);
        return;
    }
    job->arena = request->arena;
    arena_init(&request->arena, shard->mem, 0);
    runtime_job_start(shard, &job->op, IO_COMPUTE_MESSAGE, free_run, job);
}

void request_free_frame(struct request *request)
{
    struct shard *shard = request->shard;
    assert(request->frame == REQUEST_FRAME_RELEASABLE);
    assert(request->subrequest == NULL && request->frame_readers == 0);
    if (request->filter != NULL) return; /* An injected fault reads the whole message again. */
    struct free_job *job = free_job_new(shard, request, request->frame_bytes);
    if (job != NULL) runtime_job_start(shard, &job->op, IO_COMPUTE_MESSAGE, free_run, job);
    request->buf = buf_release(request->buf);
    request->frame = REQUEST_FRAME_RELEASED;
    receive_budget_release(shard, request->frame_bytes);
    if (request->connection != NULL && request->connection->holds & CONNECTION_IN_PROCESS)
        connection_resume(request->connection); /* Its next request may have waited for memory. */
}
