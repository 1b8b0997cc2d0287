/* frames.c - cutting input into frames, and deciding whether the next one may start. */
#include "gen/api/keys.h"
#include "net/connection/connection_inside.h"
#include "net/runtime/slice_queue.h"
#include "net/transport/proxy_header.h"

#define CONNECTION_PIPELINE_US 2000 /* For its pipelined requests, before others are served. */

static const char *proxy_problem(const struct connection_input *in)
{
    return proxy_header_problem(view_of(in->buf->data + in->at, in->end - in->at));
}

enum frame_status frames_next(const struct connection *connection,
                              const struct connection_input *in,
                              struct view *frame)
{
    uint32_t left = in->end - in->at;
    if (left < 4) return FRAME_PARTIAL;
    uint32_t size = load_be32(in->buf->data + in->at);
    if (size > connection->shard->runtime->settings.request_max_bytes) return FRAME_BAD;
    if (connection->auth != NULL && size > connection->auth->frame_max_bytes) return FRAME_BAD;
    /* A PROXY header may begin with a permitted size, but no valid API key and version follow. */
    if (size > left - 4) return left >= 8 && proxy_problem(in) != NULL ? FRAME_BAD : FRAME_PARTIAL;
    *frame = view_of(in->buf->data + in->at + 4, size);
    return FRAME_WHOLE;
}

bool frames_waiting(const struct connection *connection)
{
    struct view frame;
    return connection->input.buf != NULL &&
           frames_next(connection, &connection->input, &frame) != FRAME_PARTIAL;
}

/* ---- kinds of frames ------------------------------------------------------------------------- */

static bool frame_has(const struct connection *connection,
                      struct view frame,
                      enum net_api_flag flag)
{
    return frame.size >= 2 &&
           runtime_api_has(connection->shard, (int16_t)load_be16(frame.data), flag);
}

struct view frames_first_of_session(const struct connection *connection)
{
    if (connection->input.buf == NULL) return VIEW_NULL;
    struct connection_input in = connection->input;
    struct view frame;
    for (uint32_t i = 0; i < NET_FRAMES_PER_TURN; i++, in.at += 4 + frame.size) {
        if (frames_next(connection, &in, &frame) != FRAME_WHOLE) break;
        if (frame_has(connection, frame, NET_API_RENEWS_SESSION)) return frame;
    }
    return VIEW_NULL;
}

/* Client requests hold one broker's receive budget while they wait for these from another. */
static bool is_coordinator_traffic(int16_t key)
{
    return key == API_ADD_PARTITIONS_TO_TXN || key == API_WRITE_TXN_MARKERS ||
           (key >= API_INITIALIZE_SHARE_GROUP_STATE && key <= API_READ_SHARE_GROUP_STATE_SUMMARY);
}

/* Raft, broker heartbeats and what a follower sends: a busy disk must not cause elections, fencing
 * or ISR changes. A consumer's Fetch passes too, as it writes nothing. */
bool frames_is_cluster_traffic(const struct connection *connection, struct view frame)
{
    if (connection->listener->kind != WIRE_BROKER) return true;
    if (frame.size < 2) return false;
    int16_t key = (int16_t)load_be16(frame.data);
    return key == API_FETCH || key == API_LIST_OFFSETS || key == API_OFFSET_FOR_LEADER_EPOCH ||
           key == API_VERSIONS_KEY || is_coordinator_traffic(key) ||
           runtime_api_has(connection->shard, key, NET_API_BEFORE_AUTHENTICATION);
}

bool frames_in_long_poll(const struct connection *connection)
{
    if (list_empty(&connection->requests)) return false;
    const struct request *first = connection_first_request(connection);
    return !first->offloaded &&
           runtime_api_has(connection->shard, first->api->key, NET_API_LONG_POLL);
}

/* ---- starting requests ----------------------------------------------------------------------- */

static bool is_fetch(struct view frame)
{
    return frame.size >= 2 &&
           (load_be16(frame.data) == API_FETCH || load_be16(frame.data) == API_SHARE_FETCH);
}

/* Once half of the memory is in use, a client that does not read holds only one large response. */
static bool output_is_full(const struct connection *connection)
{
    return connection->output_bytes >= NET_CHUNK_BYTES &&
           (connection->output_bytes >= NET_OUTPUT_HIGH_BYTES ||
            connections_memory_above(connection->shard, 4));
}

static inline uint8_t holds_of(const struct connection *connection, struct view frame)
{
    const struct shard *shard = connection->shard;
    uint8_t holds = 0;
    if (connection->request_count > 0 && !shard->connections->requests.admits(connection, frame))
        holds |= CONNECTION_IN_PROCESS;
    if (output_is_full(connection)) holds |= CONNECTION_OUTPUT_FULL;
    if (connection->muted_until_ms > io_now_ms(shard->io)) holds |= CONNECTION_THROTTLED;
    if (connections_paused(shard) && frame_has(connection, frame, NET_API_PIPELINED))
        holds |= CONNECTION_SHARD_PAUSED;
    if (connection->state == CONNECTION_MOVING || connection->reconnect == RECONNECT_FINISHING)
        holds |= CONNECTION_LEAVING;
    return holds;
}

uint8_t frames_partial_holds(const struct connection *connection)
{
    const struct connection_input *in = &connection->input;
    if (in->buf == NULL || in->end - in->at < 4 + 2) return 0;
    /* Only its API key and its size are used. */
    struct view frame = view_of(in->buf->data + in->at + 4, load_be32(in->buf->data + in->at));
    return frame_has(connection, frame, NET_API_PIPELINED) ? holds_of(connection, frame) : 0;
}

/* A small frame gets a buffer of its own, so that a parked request keeps no more than it needs. */
static void begin(struct connection *connection, struct buf *buf, struct view frame)
{
    if (connection->transport.stream == NULL && frame_has(connection, frame, NET_API_LONG_POLL))
        return; /* See hangup.c. */
    if (frame.size >= buf->size_bytes / 4 || frame.size == 0) {
        connection->shard->connections->requests.begin(connection, buf, frame);
        return;
    }
    struct buf *copy = buf_new(connection->shard->mem, frame.size);
    if (copy == NULL) {
        connection_close(connection, "not enough memory for the request");
        return;
    }
    memcpy(copy->data, frame.data, frame.size);
    connection->shard->connections->requests.begin(connection, copy,
                                                   view_of(copy->data, frame.size));
    buf_release(copy);
}

/* Whether to serve others before the connection's next frame. The clock covers handlers that do not
 * count their work; it is read only for pipelined frames. */
static bool share_used(struct shard *shard, uint32_t handled, int64_t *start_us)
{
    if (handled == 0) return false;
    if (handled == NET_FRAMES_PER_TURN || slice_exhausted(shard)) return true;
    int64_t now_us = io_now_us(shard->io);
    if (handled == 1) *start_us = now_us;
    return now_us - *start_us > CONNECTION_PIPELINE_US;
}

void frames_handle(struct connection *connection, struct connection_input *in)
{
    enum frame_status next = FRAME_PARTIAL;
    struct view frame;
    uint32_t handled = 0;
    int64_t start_us = 0;
    uint8_t before = connection->holds;
    connection->holds = 0;
    slice_begin(connection->shard);
    while (connection->state != CONNECTION_CLOSED && connection->state != CONNECTION_DRAINING &&
           (next = frames_next(connection, in, &frame)) == FRAME_WHOLE) {
        if (!connection->pausable)
            connection->pausable = !frames_is_cluster_traffic(connection, frame);
        if (UNLIKELY(connection->reconnect != RECONNECT_NONE) &&
            !reconnect_admits(connection, frame)) {
            in->at += 4 + frame.size;
            continue;
        }
        connection->holds = holds_of(connection, frame);
        if (connection->holds != 0) break;
        if (share_used(connection->shard, handled++, &start_us)) {
            connection_resume(connection);
            break;
        }
        in->at += 4 + frame.size;
        connection->frame_start_ms = connection->read_ms; /* Of the frame behind it. */
        if (!connection->wait.has_session)
            connection->wait.has_session = frame_has(connection, frame, NET_API_RENEWS_SESSION);
        if (is_fetch(frame)) connection->fetches = true;
        begin(connection, in->buf, frame);
    }
    if (connection->state == CONNECTION_CLOSED) return;
    if (next == FRAME_BAD && connection->state != CONNECTION_DRAINING) {
        metric_add(&connection->shard->metrics, METRIC_MALFORMED_FRAME, 1);
        const char *problem = proxy_problem(in);
        connection_drain(connection,
                         problem != NULL
                             ? problem
                             : "the request size is negative or too large; check the client's "
                               "security.protocol, socket.request.max.bytes and dohle.memory.max");
        if (connection->state == CONNECTION_CLOSED) return;
    }
    if (connection->state == CONNECTION_DRAINING) in->at = in->end; /* Discarded. */
    if ((connection->holds & ~before) & CONNECTION_OUTPUT_FULL)
        metric_add(&connection->shard->metrics, METRIC_HELD_OUTPUT, 1);
}
