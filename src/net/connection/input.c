/* input.c - reading from a connection, and when reading stops.
 *
 * While a request is in flight, reading goes on until one whole frame is buffered. The watermark
 * relies on this to know whether input waits. A buffered frame keeps its time of arrival.
 *
 * While the receive budget is tight, a Produce request that cannot start stays in the socket.
 * Otherwise each throttled or stalled producer would hold a whole frame of the budget. */
#include <errno.h>

#include "net/connection/connection_inside.h"
#include "net/connection/output.h"
#include "net/limits/receive_budget.h"

#define READS_PER_ITERATION 4U    /* Of one connection. */
#define TIGHT_READ_BYTES    8192U /* Of new frames in one read, while the budget is tight. */

static bool takes_requests(const struct connection *connection)
{
    return connection->state == CONNECTION_OPEN || connection->state == CONNECTION_MOVING;
}

void input_watch(struct connection *connection)
{
    if (connection->transport.stream == NULL) return;
    int want = connection->write_blocked ? IO_WRITABLE : 0;
    if (takes_requests(connection) && !connection->input_ended && !connection->growing &&
        !(connection->holds &
          (CONNECTION_NO_BUDGET | CONNECTION_SHARD_PAUSED | CONNECTION_FRAME_UNREAD)) &&
        !frames_waiting(connection))
        want |= IO_READABLE;
    if (want == connection->want) return;
    input_wait_watch_changes(connection, want);
    connection->want = (uint8_t)want;
    transport_want(connection->shard->io, &connection->transport, want);
}

/* Its newest request has not reached its handler yet, or is back on a worker thread. */
static bool in_offload(const struct connection *connection)
{
    return !list_empty(&connection->requests) && connection_last_request(connection)->offloaded;
}

/* Handle the frames of `in`, keep the rest and record whether it waits. */
static void consume(struct connection *connection, struct connection_input *in)
{
    frames_handle(connection, in);
    if (connection->state == CONNECTION_CLOSED) return;
    uint32_t left = in->end - in->at;
    if (in->buf == connection->input.buf) {
        connection->input.at = in->at;
        if (left == 0) input_buffer_drop(connection);
    } else if (left > 0 && !input_buffer_keep(connection, in)) {
        return;
    }
    bool waits = frames_waiting(connection);
    if (connection->state == CONNECTION_OPEN && (!waits || connection->holds != 0))
        list_remove(&connection->resume);
    if (left == 0 || waits)
        connection->frame_start_ms = 0;
    else
        stalled_clients_watch(connection->shard);
    if (left > 0 && !waits && connection->frame_start_ms == 0)
        connection->frame_start_ms = connection->read_ms;
    input_wait_record(connection, waits || in_offload(connection), connection->wait.since_ms);
    input_watch(connection);
}

void input_resume(struct connection *connection)
{
    assert(connection->state != CONNECTION_CLOSED);
    if (connection->state == CONNECTION_DRAINING) {
        connection_drain(connection, connection->drain_reason);
        return;
    }
    if (connection->state == CONNECTION_MOVING && connection_move_continue(connection)) return;
    struct connection_input in = connection->input;
    if (in.buf != NULL) {
        consume(connection, &in);
    } else {
        connection->holds = 0;
        input_wait_record(connection, in_offload(connection), connection->wait.since_ms);
        input_watch(connection);
    }
    hangup_continue(connection);
}

/* ---- reading --------------------------------------------------------------------------------- */

static bool may_be_cluster_traffic(const struct connection *connection)
{
    const struct connection_input *in = &connection->input;
    if (connection->pausable) return false;
    if (in->buf == NULL) return true;
    uint32_t left = in->end - in->at;
    return left >= 4 &&
           frames_is_cluster_traffic(connection, view_of(in->buf->data + in->at + 4, left - 4));
}

/* How many bytes may be read now. 0: none, and `holds` says why. */
static uint32_t read_allowance(struct connection *connection)
{
    struct shard *shard = connection->shard;
    if (!receive_budget_is_tight(shard)) return UINT32_MAX;
    uint8_t holds = frames_partial_holds(connection);
    if (holds != 0) {
        connection->holds |= holds | CONNECTION_FRAME_UNREAD;
        return 0;
    }
    const struct connection_input *in = &connection->input;
    struct receive_budget_reader reader = {.id = connection,
                                           .has_input = in->buf != NULL,
                                           .has_requests = connection->request_count > 0,
                                           .cluster_traffic = may_be_cluster_traffic(connection)};
    if (in->buf != NULL && in->end - in->at >= 4)
        reader.frame_bytes = load_be32(in->buf->data + in->at);
    uint32_t allowed = receive_budget_allowance(shard, &reader);
    if (allowed > 0) return reader.frame_bytes > 0 ? allowed : MIN(allowed, TIGHT_READ_BYTES);
    connection->holds |= CONNECTION_NO_BUDGET;
    metric_add(&shard->metrics, METRIC_HELD_BUDGET, 1);
    return 0;
}

/* Read once and handle what arrived. True: there may be more. */
static bool receive(struct connection *connection)
{
    struct shard *shard = connection->shard;
    struct connection_input in;
    if (connection->state == CONNECTION_DRAINING || frames_waiting(connection)) return false;
    if (connection->input_ended || connection->growing) return false;
    input_wait_before_read(connection);
    uint32_t allowed = read_allowance(connection);
    if (allowed == 0) {
        input_wait_record(connection, true, io_now_ms(shard->io));
        input_watch(connection);
        return false;
    }
    if (!input_buffer_room(connection, &in)) return false;
    uint32_t room = MIN(in.buf->size_bytes - in.end, allowed), partial = in.end - in.at;
    /* A reused buffer may be longer than its frame, but the allowance is for that frame alone. */
    if (partial >= 4) room = MIN(room, load_be32(in.buf->data + in.at) - (partial - 4));
    int64_t got = transport_recv(shard->io, &connection->transport, in.buf->data + in.end, room);
    if (got <= 0) {
        if (got == -EAGAIN)
            connection->wait.unread_ms = 0;
        else if (got < 0)
            hangup_reset(connection);
        else
            hangup_end_of_file(connection);
        return false;
    }
    assert((uint64_t)got <= room);
    metric_add(&shard->metrics, METRIC_RECEIVED_BYTES, (uint64_t)got);
    connection->read_ms = connection->active_ms = io_now_ms(shard->io);
    input_wait_after_read(connection, (uint64_t)got < room);
    in.end += (uint32_t)got;
    if (in.buf == connection->input.buf) connection->input.end = in.end;
    consume(connection, &in);
    return connection->state != CONNECTION_CLOSED && (uint64_t)got == room;
}

static void ready(void *context, struct io_stream *stream, int what)
{
    struct connection *connection = context;
    (void)stream;
    if (connection->state == CONNECTION_CLOSED) return;
    /* What other shards posted before the client wrote must take effect before its request. */
    runtime_handle_messages(connection->shard);
    if (connection->state == CONNECTION_CLOSED) return;
    if (what & IO_WRITABLE) {
        connection_set_write_blocked(connection, false);
        output_schedule(connection);
    }
    if (what & (IO_READABLE | IO_HANGUP)) {
        uint32_t reads = 0;
        while (reads < READS_PER_ITERATION && receive(connection))
            reads++;
        if (reads == READS_PER_ITERATION) watermark_input_left(connection->shard);
    }
    if ((what & IO_HANGUP) && connection->transport.stream != NULL) hangup_reset(connection);
}

const struct io_stream_events input_events = {.ready = ready};
