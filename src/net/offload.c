/* offload.c - work on large messages that runs on a worker thread instead of the event loop.
 *
 * Without memory for a job the work is done inline. Every job counts in `job_count`, which keeps
 * shard_quiet() false. */
#include "net/inside.h"

struct offload {
    struct io_op op;
    struct shard *shard;
    union {
        struct {
            struct request *request;
            void (*run)(struct request *request);
            void (*resume)(struct request *request);
        } work;
        struct {
            struct arena arena;
            struct buf *buf;
        } garbage;
        struct {
            struct connection *connection;
            struct buf *from, *to;
            struct view bytes; /* In `from`. */
        } growth;
    };
};

static void submit(struct shard *shard,
                   struct offload *job,
                   int64_t (*run)(struct io *io, void *argument),
                   void (*done)(struct io_op *op))
{
    job->shard = shard;
    job->op.done = done;
    shard->state->job_count++;
    io_compute(shard->io, &job->op, IO_COMPUTE_MESSAGE, run, job);
}

static void job_free(struct io_op *op)
{
    struct offload *job = container_of(op, struct offload, op);
    assert(job->shard->state->job_count > 0);
    job->shard->state->job_count--;
    mem_put(job->shard->mem, job, sizeof(*job));
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Returns the processor time in ns, for the request quota. */
static int64_t work_run(struct io *io, void *argument)
{
    struct offload *job = argument;
    int64_t start_ns = io_cpu_ns(io);
    job->work.run(job->work.request);
    return io_cpu_ns(io) - start_ns;
}

static void work_done(struct io_op *op)
{
    struct offload *job = container_of(op, struct offload, op);
    struct request *request = job->work.request;
    assert(request->offloaded);
    request->offloaded = false;
    request->local_ms += io_now_ms(job->shard->io) - request->paused_ms;
    if (job->shard->state->charging == SHARD_CHARGE_TIME) request->cpu_ns += op->result;
    if (request->connection != NULL) connection_resume(request->connection);
    slice_begin(job->shard);
    if (request->connection == NULL && request->errand == NULL && request->gone != NULL)
        request->gone(request);
    else
        request_call(request, job->work.resume);
    job_free(op);
}

bool offload_request(struct request *request,
                     void (*run)(struct request *request),
                     void (*resume)(struct request *request))
{
    struct offload *job = mem_get(request->shard->mem, sizeof(*job));
    if (job == NULL) return false;
    request->offloaded = true;
    request->paused_ms = io_now_ms(request->shard->io);
    job->work.request = request;
    job->work.run = run;
    job->work.resume = resume;
    submit(request->shard, job, work_run, work_done);
    return true;
}

/* ---- freeing --------------------------------------------------------------------------------- */

static int64_t garbage_run(struct io *io, void *argument)
{
    struct offload *job = argument;
    (void)io;
    arena_free(&job->garbage.arena);
    buf_release(job->garbage.buf);
    return 0;
}

void offload_release(struct shard *shard, struct request *request)
{
    size_t bytes = request->arena.used_bytes + request->frame_bytes;
    bool large = bytes > OFFLOAD_MEMORY_BYTES && !shard->state->disconnected;
    struct offload *job = large ? mem_get(shard->mem, sizeof(*job)) : NULL;
    if (job == NULL) {
        request->buf = buf_release(request->buf);
        arena_reset(&request->arena);
        return;
    }
    job->garbage.arena = request->arena;
    job->garbage.buf = request->buf;
    request->buf = NULL;
    arena_init(&request->arena, shard->mem, 0);
    submit(shard, job, garbage_run, job_free);
}

/* ---- receive buffers ------------------------------------------------------------------------- */

static int64_t growth_run(struct io *io, void *argument)
{
    struct offload *job = argument;
    (void)io;
    memcpy(job->growth.to->data, job->growth.bytes.data, job->growth.bytes.size);
    return 0;
}

static void growth_done(struct io_op *op)
{
    struct offload *job = container_of(op, struct offload, op);
    struct connection *connection = job->growth.connection;
    uint32_t room_bytes = job->growth.to->size_bytes;
    connection->growing = false;
    if (connection->in == job->growth.from) /* Not after a close or a reset. */
        connection_set_input(connection, job->growth.to, job->growth.bytes.size);
    else
        buf_release(job->growth.to);
    buf_release(job->growth.from);
    shard_budget_release(job->shard, room_bytes);
    connection_watch(connection);
    job_free(op);
}

bool offload_grow_input(struct connection *connection, uint32_t room_bytes)
{
    struct shard *shard = connection->shard;
    uint32_t left = connection->in_end - connection->in_at;
    assert(!connection->growing);
    if (left <= OFFLOAD_FRAME_BYTES) return false;
    struct offload *job = mem_get(shard->mem, sizeof(*job));
    struct buf *to = job != NULL ? buf_new(shard->mem, room_bytes) : NULL;
    if (to == NULL) {
        mem_put(shard->mem, job, sizeof(*job));
        return false;
    }
    job->growth.connection = connection;
    job->growth.from = buf_hold(connection->in);
    job->growth.to = to;
    job->growth.bytes = view_of(connection->in->data + connection->in_at, left);
    shard_budget_charge(shard, room_bytes);
    connection->growing = true;
    connection_watch(connection);
    submit(shard, job, growth_run, growth_done);
    return true;
}
