/* input_buffer.c - the memory that holds a connection's unhandled input.
 *
 * All connections of a shard receive into one buffer. Only what cannot be handled at once is copied
 * to a buffer of the connection, which counts against the receive budget. */
#include "net/connection/connection_inside.h"
#include "net/limits/receive_budget.h"
#include "net/runtime/buffer_pool.h"

#define CONNECTION_BUF_MIN  1024U
#define CONNECTION_BUF_SLOW (64U * 1024U) /* Below, a buffer is at most twice what has arrived. */
#define INLINE_COPY_BYTES   (2U * 1024U * 1024U) /* More is copied on a worker thread. */

static void release_buffer(struct connection *connection)
{
    if (connection->input.buf == NULL) return;
    uint32_t size_bytes = connection->input.buf->size_bytes;
    connection->input.buf = buffer_pool_release(connection->shard->buffers, connection->input.buf);
    connection->input.at = connection->input.end = 0;
    receive_budget_release_buffer(connection->shard, size_bytes);
}

void input_buffer_set(struct connection *connection, struct buf *buf, uint32_t size_bytes)
{
    release_buffer(connection);
    receive_budget_charge_buffer(connection->shard, buf->size_bytes);
    connection->input.buf = buf;
    connection->input.end = size_bytes;
}

void input_buffer_drop(struct connection *connection)
{
    receive_budget_reader_done(connection->shard, connection);
    release_buffer(connection);
}

/* The size of a buffer for `in`. Whole frames need no more room. For a partial frame the room grows
 * with what has arrived, and never beyond the frame's end. It grows in smaller steps when the
 * receive budget is short, so that one step cannot use up the reserve. */
static uint32_t room_for(const struct connection *connection, const struct connection_input *in)
{
    uint32_t left = in->end - in->at;
    struct view frame;
    if (frames_next(connection, in, &frame) != FRAME_PARTIAL) return left;
    uint64_t room = MAX(2 * (uint64_t)left, CONNECTION_BUF_MIN);
    if (left >= CONNECTION_BUF_SLOW) {
        uint64_t step = receive_budget_growth(connection->shard, connection);
        room = left + MIN(MAX(step, left / 4), 3 * (uint64_t)left);
    }
    if (left >= 4) {
        uint64_t whole = 4 + (uint64_t)load_be32(in->buf->data + in->at);
        if (whole < room) room = whole;
    }
    return (uint32_t)room;
}

bool input_buffer_keep(struct connection *connection, const struct connection_input *in)
{
    uint32_t left = in->end - in->at;
    assert(left > 0);
    struct buf *buf = buffer_pool_take(connection->shard->buffers, room_for(connection, in));
    if (buf == NULL) {
        connection_close(connection, "not enough memory for a receive buffer");
        return false;
    }
    memcpy(buf->data, in->buf->data + in->at, left);
    input_buffer_set(connection, buf, left);
    return true;
}

/* ---- growing on a worker thread -------------------------------------------------------------- */

struct growth {
    struct io_op op;
    struct connection *connection;
    struct buf *from, *to;
    struct view bytes; /* In `from`. */
};

static int64_t growth_run(struct io *io, void *argument)
{
    struct growth *job = argument;
    (void)io;
    memcpy(job->to->data, job->bytes.data, job->bytes.size);
    return 0;
}

static void growth_done(struct io_op *op)
{
    struct growth *job = container_of(op, struct growth, op);
    struct connection *connection = job->connection;
    struct shard *shard = connection->shard;
    uint32_t room_bytes = job->to->size_bytes;
    connection->growing = false;
    if (connection->input.buf == job->from) /* Not after a close or a reset. */
        input_buffer_set(connection, job->to, job->bytes.size);
    else
        buf_release(job->to);
    buf_release(job->from);
    receive_budget_release_buffer(shard, room_bytes);
    input_watch(connection);
    runtime_job_done(shard);
    mem_put(shard->mem, job, sizeof(*job));
}

/* Start to move a large partial frame to a larger buffer. False: the caller does it. */
static bool growth_start(struct connection *connection)
{
    struct shard *shard = connection->shard;
    const struct connection_input *in = &connection->input;
    assert(!connection->growing);
    if (in->end - in->at <= INLINE_COPY_BYTES) return false;
    struct growth *job = mem_get(shard->mem, sizeof(*job));
    struct buf *to = job != NULL ? buf_new(shard->mem, room_for(connection, in)) : NULL;
    if (to == NULL) {
        mem_put(shard->mem, job, sizeof(*job));
        return false;
    }
    *job = (struct growth){.op.done = growth_done,
                           .connection = connection,
                           .from = buf_hold(in->buf),
                           .to = to,
                           .bytes = view_of(in->buf->data + in->at, in->end - in->at)};
    receive_budget_charge_buffer(shard, to->size_bytes);
    connection->growing = true;
    input_watch(connection);
    runtime_job_start(shard, &job->op, IO_COMPUTE_MESSAGE, growth_run, job);
    return true;
}

/* ---- room for a read ------------------------------------------------------------------------- */

bool input_buffer_room(struct connection *connection, struct connection_input *in)
{
    struct shard *shard = connection->shard;
    struct connections *all = shard->connections;
    if (connection->input.buf != NULL) {
        *in = connection->input;
        if (in->end == in->buf->size_bytes &&
            (growth_start(connection) || !input_buffer_keep(connection, in)))
            return false;
        *in = connection->input;
        assert(in->end < in->buf->size_bytes);
        return true;
    }
    if (all->receive != NULL && buf_shared(all->receive))
        all->receive = buffer_pool_release(shard->buffers, all->receive);
    if (all->receive == NULL) all->receive = buffer_pool_take(shard->buffers, NET_RECEIVE_BYTES);
    if (all->receive == NULL) {
        connection_close(connection, "not enough memory for a receive buffer");
        return false;
    }
    *in = (struct connection_input){all->receive, 0, 0};
    return true;
}
