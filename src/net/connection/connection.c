/* connection.c - from bytes to frames, and when bytes have to wait. See connection.h.
 *
 * Reading goes on while a request is in process until one whole frame is staged, so that it is
 * known whether input waits: that is what the horizon rests on. A staged frame keeps its time of
 * arrival. */
#include "net/inside.h"

#include <errno.h>

#include "gen/api/keys.h"

#define CONNECTION_READS_MAX   4u   /* Of one connection in one turn. */
#define CONNECTION_PIPELINE_US 2000 /* For its pipelined requests, before others are served. */
#define CONNECTION_BUF_MIN     1024u
#define CONNECTION_BUF_SLOW    (64u * 1024u) /* Below, a buffer is at most twice what has arrived. */

/* Bytes of a buffer that were received and not handled. */
struct window {
    struct buf *buf;
    uint32_t at;
    uint32_t end;
};

enum next_frame { FRAME_PARTIAL, FRAME_WHOLE, FRAME_BAD };

/* ---- frames ---------------------------------------------------------------------------------- */

static enum next_frame next_frame(const struct connection *connection,
                                  const struct window *in,
                                  struct view *frame)
{
    uint32_t left = in->end - in->at;
    if (left < 4) return FRAME_PARTIAL;
    uint32_t size = load_be32(in->buf->data + in->at);
    if (size > connection->shard->state->settings.request_max_bytes) return FRAME_BAD;
    if (connection->auth != NULL && size > connection->auth->frame_max_bytes) return FRAME_BAD;
    if (size > left - 4) return FRAME_PARTIAL;
    *frame = view_of(in->buf->data + in->at + 4, size);
    return FRAME_WHOLE;
}

static struct window staged(const struct connection *connection)
{
    return (struct window){connection->in, connection->in_at, connection->in_end};
}

bool connection_has_frame(const struct connection *connection)
{
    if (connection->in == NULL) return false;
    struct window in = staged(connection);
    struct view frame;
    return next_frame(connection, &in, &frame) != FRAME_PARTIAL;
}

static bool api_has(const struct connection *connection, int16_t key, enum net_api_flag flag)
{
    if (key < 0 || key >= SHARD_HANDLERS_MAX) return false;
    const struct net_handler *handler = connection->shard->state->handlers[key];
    return handler != NULL && (handler->flags & flag) != 0;
}

static bool is_long_poll(const struct connection *connection, int16_t key)
{
    return api_has(connection, key, NET_API_LONG_POLL);
}

static bool renews_session(const struct connection *connection, struct view frame)
{
    return frame.size >= 2 &&
           api_has(connection, (int16_t)load_be16(frame.data), NET_API_RENEWS_SESSION);
}

struct view connection_first_session_frame(const struct connection *connection)
{
    if (connection->in == NULL || connection->holds & CONNECTION_THROTTLED) return VIEW_NULL;
    struct window in = staged(connection);
    struct view frame;
    for (uint32_t i = 0; i < NET_FRAMES_PER_TURN; i++, in.at += 4 + frame.size) {
        if (next_frame(connection, &in, &frame) != FRAME_WHOLE) break;
        if (renews_session(connection, frame)) return frame;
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
static bool is_cluster_traffic(const struct connection *connection, struct view frame)
{
    if (connection->listener->kind != WIRE_BROKER) return true;
    if (frame.size < 2) return false;
    int16_t key = (int16_t)load_be16(frame.data);
    return key == API_FETCH || key == API_LIST_OFFSETS || key == API_OFFSET_FOR_LEADER_EPOCH ||
           key == net_api_versions.api_key || is_coordinator_traffic(key) ||
           api_has(connection, key, NET_API_BEFORE_AUTHENTICATION);
}

static uint8_t holds_of(const struct connection *connection, struct view frame)
{
    const struct shard *shard = connection->shard;
    uint8_t holds = 0;
    if (connection->request_count > 0 && !pipeline_admits(connection, frame))
        holds |= CONNECTION_IN_PROCESS;
    if (connection->output_bytes >= NET_OUTPUT_HIGH_BYTES) holds |= CONNECTION_OUTPUT_FULL;
    if (connection->muted_until_ms > io_now_ms(shard->io)) holds |= CONNECTION_THROTTLED;
    if (shard->state->held_all && connection->pausable) holds |= CONNECTION_SHARD_HELD;
    return holds;
}

/* A small frame gets a buffer of its own, so that a parked request keeps no more than it needs. */
static void begin(struct connection *connection, struct buf *buf, struct view frame)
{
    if (connection->transport.stream == NULL && frame.size >= 2 &&
        is_long_poll(connection, (int16_t)load_be16(frame.data)))
        return; /* See hangup.c. */
    if (frame.size >= buf->size_bytes / 4 || frame.size == 0) {
        request_begin(connection, buf, frame);
        return;
    }
    struct buf *copy = buf_new(connection->shard->mem, frame.size);
    if (copy == NULL) {
        connection_close(connection, "not enough memory for the request");
        return;
    }
    memcpy(copy->data, frame.data, frame.size);
    request_begin(connection, copy, view_of(copy->data, frame.size));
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

static void handle_frames(struct connection *connection, struct window *in)
{
    enum next_frame next = FRAME_PARTIAL;
    struct view frame;
    uint32_t handled = 0;
    int64_t start_us = 0;
    uint8_t before = connection->holds;
    connection->holds = 0;
    slice_begin(connection->shard);
    while (!connection->closed && connection->doomed == NULL &&
           (next = next_frame(connection, in, &frame)) == FRAME_WHOLE) {
        if (!connection->pausable) connection->pausable = !is_cluster_traffic(connection, frame);
        connection->holds = holds_of(connection, frame);
        if (connection->holds != 0) break;
        if (share_used(connection->shard, handled++, &start_us)) {
            connection_resume(connection);
            break;
        }
        in->at += 4 + frame.size;
        connection->frame_start_ms = connection->read_ms; /* Of the frame behind it. */
        if (!connection->has_session) connection->has_session = renews_session(connection, frame);
        begin(connection, in->buf, frame);
    }
    if (connection->closed) return;
    if (next == FRAME_BAD && connection->doomed == NULL) {
        metric_add(&connection->shard->metrics, METRIC_MALFORMED_FRAME, 1);
        connection_doom(connection, "the request size is negative or too large; check the client's "
                                    "security.protocol and socket.request.max.bytes");
        if (connection->closed) return;
    }
    if (connection->doomed != NULL) in->at = in->end; /* Nobody will look at it. */
    if ((connection->holds & ~before) & CONNECTION_OUTPUT_FULL)
        metric_add(&connection->shard->metrics, METRIC_HELD_OUTPUT, 1);
}

/* ---- the connection's own buffer ------------------------------------------------------------- */

static void release_in(struct connection *connection)
{
    if (connection->in == NULL) return;
    uint32_t size_bytes = connection->in->size_bytes;
    connection->in = buffer_pool_release(&connection->shard->state->buffers, connection->in);
    connection->in_at = connection->in_end = 0;
    shard_budget_release(connection->shard, size_bytes);
}

void connection_set_input(struct connection *connection, struct buf *buf, uint32_t size_bytes)
{
    release_in(connection);
    shard_budget_charge(connection->shard, buf->size_bytes);
    connection->in = buf;
    connection->in_end = size_bytes;
}

static void drop_in(struct connection *connection)
{
    if (connection->shard->state->favoured == connection)
        connection->shard->state->favoured = NULL; /* The next one may end its frame. */
    if (connection->shard->state->favoured_peer == connection)
        connection->shard->state->favoured_peer = NULL;
    release_in(connection);
}

/* How large a buffer for `left` bytes that are there shall be: whole frames as they are, a partial
 * one with room that follows what has arrived, and never beyond its end. */
static uint32_t room_for(const struct connection *connection, const struct window *in)
{
    uint32_t left = in->end - in->at;
    struct view frame;
    if (next_frame(connection, in, &frame) != FRAME_PARTIAL) return left;
    uint64_t room = left < CONNECTION_BUF_SLOW ? 2 * (uint64_t)left : 4 * (uint64_t)left;
    if (room < CONNECTION_BUF_MIN) room = CONNECTION_BUF_MIN;
    if (left >= 4) {
        uint64_t whole = 4 + (uint64_t)load_be32(in->buf->data + in->at);
        if (whole < room) room = whole;
    }
    return (uint32_t)room;
}

/* Make a buffer of the connection's own with the bytes of the window. */
static bool keep(struct connection *connection, const struct window *in)
{
    uint32_t left = in->end - in->at;
    assert(left > 0);
    struct buf *buf =
        buffer_pool_take(&connection->shard->state->buffers, room_for(connection, in));
    if (buf == NULL) {
        connection_close(connection, "not enough memory for a receive buffer");
        return false;
    }
    memcpy(buf->data, in->buf->data + in->at, left);
    connection_set_input(connection, buf, left);
    return true;
}

/* ---- holding --------------------------------------------------------------------------------- */

bool connection_in_long_poll(const struct connection *connection)
{
    if (list_empty(&connection->requests)) return false;
    const struct request *first = container_of(connection->requests.next, struct request, link);
    return !first->offloaded && is_long_poll(connection, first->api->key);
}

/* Its newest request has arrived but has not reached its handler, or is back on a worker thread. */
static bool in_offload(const struct connection *connection)
{
    return !list_empty(&connection->requests) &&
           container_of(connection->requests.previous, struct request, link)->offloaded;
}

/* How long it has been muted so far. */
static int64_t muted_so_far_ms(const struct connection *connection)
{
    int64_t left_ms = connection->muted_until_ms - io_now_ms(connection->shard->io);
    return connection->muted_ms - MAX(0, left_ms);
}

/* Do its bytes wait by the client's own doing: unread answers, a long poll, an injected delay, a
 * quota? A mute for a quota of requests is short: what mutes keep waiting for a little counts. What
 * they waited for besides, a slow disk say, is not the client's doing. */
static bool own_doing(const struct connection *connection)
{
    const struct list *all = &connection->requests;
    bool fault = !list_empty(all) && container_of(all->previous, struct request, link)->filter;
    if (fault || connection->holds & CONNECTION_OUTPUT_FULL || connection_in_long_poll(connection))
        return true;
    return connection->holds & CONNECTION_THROTTLED &&
           connection->muted_ms - connection->since_muted_ms > NET_MUTE_HOLD_MAX_MS;
}

/* Record whether its input waits, for watermark_update(). Bytes that are waiting since
 * `since_ms` may have come before: the process may have stood still until it read them. */
static void hold(struct connection *connection, bool waits, int64_t since_ms)
{
    list_remove(&connection->held);
    bool counts = waits && !own_doing(connection);
    connection->held_ms = counts ? MIN(since_ms, connection->after_ms) : INT64_MAX;
    if (waits || connection->announced)
        list_append(&connection->shard->state->held, &connection->held);
}

void connection_watch(struct connection *connection)
{
    if (connection->transport.stream == NULL) return;
    int want = connection->write_blocked ? IO_WRITABLE : 0;
    if (connection->doomed == NULL && !connection->turned_away && !connection->input_ended &&
        !connection->growing &&
        !(connection->holds & (CONNECTION_NO_BUDGET | CONNECTION_SHARD_HELD)) &&
        !connection_has_frame(connection))
        want |= IO_READABLE;
    if (want == connection->want) return;
    int64_t now_ms = io_now_ms(connection->shard->io);
    if ((connection->want & ~want) & IO_READABLE && connection->unread_ms == 0) {
        connection->unread_ms = now_ms;
        connection->unread_muted_ms = muted_so_far_ms(connection);
    }
    if ((want & ~connection->want) & IO_READABLE) connection->watched_ms = now_ms;
    connection->want = (uint8_t)want;
    transport_want(connection->shard->io, &connection->transport, want);
}

void connection_resume(struct connection *connection)
{
    if (connection->closed || !list_empty(&connection->resume)) return;
    list_append(&connection->shard->state->resume, &connection->resume);
}

/* After frames were handled: keep what is left, say what waits. */
static void settle(struct connection *connection, const struct window *in)
{
    if (connection->closed) return;
    uint32_t left = in->end - in->at;
    if (in->buf == connection->in) {
        connection->in_at = in->at;
        if (left == 0) drop_in(connection);
    } else if (left > 0 && !keep(connection, in)) {
        return;
    }
    bool waits = connection_has_frame(connection);
    if (connection->doomed == NULL && (!waits || connection->holds != 0))
        list_remove(&connection->resume);
    if (left == 0 || waits) connection->frame_start_ms = 0;
    if (left > 0 && !waits && connection->frame_start_ms == 0)
        connection->frame_start_ms = connection->read_ms;
    hold(connection, waits || in_offload(connection), connection->since_ms);
    connection_watch(connection);
}

void connection_resumed(struct connection *connection)
{
    list_remove(&connection->resume);
    if (connection->closed) return;
    if (connection->doomed != NULL) {
        connection_doom(connection, connection->doomed);
        return;
    }
    struct window in = staged(connection);
    if (in.buf == NULL) {
        connection->holds = 0;
        hold(connection, in_offload(connection), connection->since_ms);
        connection_watch(connection);
    } else {
        handle_frames(connection, &in);
        settle(connection, &in);
    }
    hangup_continue(connection);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Produce requests hold the budget until they are replicated, so followers and the quorum are read
 * beyond it: enough to see what a frame is, and one of their larger frames at a time. Returns how
 * many bytes. */
static uint32_t peer_allowance(struct connection *connection)
{
    struct shard_state *state = connection->shard->state;
    if (connection->pausable) return 0;
    if (connection->in == NULL) return CONNECTION_BUF_MIN;
    struct window in = staged(connection);
    if (in.end - in.at < 4 ||
        !is_cluster_traffic(connection, view_of(in.buf->data + in.at + 4, in.end - in.at - 4)))
        return 0;
    if (state->favoured_peer == NULL) state->favoured_peer = connection;
    state->peer_waits |= state->favoured_peer != connection;
    return state->favoured_peer == connection ? UINT32_MAX : 0;
}

/* How many bytes may be read now? The budget stops new frames; of those begun, one goes on, so that
 * there is always one that ends. Beside that frame, a quarter more is for who has nothing here yet:
 * large frames of slow clients do not shut out the small ones of others. */
static uint32_t read_allowance(struct connection *connection)
{
    struct shard_state *state = connection->shard->state;
    if (state->held_all && connection->pausable) {
        connection->holds |= CONNECTION_SHARD_HELD;
        return 0;
    }
    uint64_t limit = state->settings.receive_budget_bytes;
    if (connection->in == NULL && limit > 0) limit += limit / 4 + state->settings.request_max_bytes;
    if (limit == 0 || state->budget_used_bytes < limit) return UINT32_MAX;
    if (state->favoured == NULL && connection->in != NULL) state->favoured = connection;
    if (state->favoured == connection) return UINT32_MAX;
    uint32_t allowed = peer_allowance(connection);
    if (allowed > 0) return allowed;
    connection->holds |= CONNECTION_NO_BUDGET;
    metric_add(&connection->shard->metrics, METRIC_HELD_BUDGET, 1);
    return 0;
}

/* Where to receive to: the shard's buffer, or behind what is there. False: there is no room now. */
static bool receive_room(struct connection *connection, struct window *in)
{
    struct shard *shard = connection->shard;
    struct shard_state *state = shard->state;
    if (connection->in != NULL) {
        *in = staged(connection);
        if (in->end == in->buf->size_bytes &&
            (offload_grow_input(connection, room_for(connection, in)) || !keep(connection, in)))
            return false;
        *in = staged(connection);
        assert(in->end < in->buf->size_bytes);
        return true;
    }
    if (state->receive != NULL && buf_shared(state->receive))
        state->receive = buffer_pool_release(&state->buffers, state->receive);
    if (state->receive == NULL)
        state->receive = buffer_pool_take(&state->buffers, NET_RECEIVE_BYTES);
    if (state->receive == NULL) {
        connection_close(connection, "not enough memory for a receive buffer");
        return false;
    }
    *in = (struct window){state->receive, 0, 0};
    return true;
}

/* After when had the bytes come that are received now? Those of a connection that was not read yet
 * hold the horizon themselves. Of bytes that were left in the socket it is known already; there are
 * none when a whole turn with an eye on the connection brought nothing. */
static void learn_after(struct connection *connection)
{
    int64_t all_read_ms = connection->shard->state->all_read_ms;
    if (connection->want & IO_READABLE && connection->watched_ms < all_read_ms)
        connection->unread_ms = 0;
    if (connection->unread_ms != 0) {
        if (connection->read_all) connection->after_ms = connection->read_ms;
        return;
    }
    connection->after_ms =
        connection->since_ms == 0 ? shard_horizon_all_ms(connection->shard) : all_read_ms;
}

/* One recv and what it brought. False: no more now. */
static bool receive(struct connection *connection)
{
    struct shard *shard = connection->shard;
    struct window in;
    if (connection->doomed != NULL || connection_has_frame(connection)) return false;
    if (connection->input_ended || connection->growing) return false;
    learn_after(connection);
    uint32_t allowed = read_allowance(connection);
    if (allowed == 0) {
        hold(connection, true, io_now_ms(shard->io));
        connection_watch(connection);
        return false;
    }
    if (!receive_room(connection, &in)) return false;
    uint32_t room = MIN(in.buf->size_bytes - in.end, allowed), partial = in.end - in.at;
    /* A reused buffer may be longer than its frame, but the allowance is for that frame alone. */
    if (partial >= 4) room = MIN(room, load_be32(in.buf->data + in.at) - (partial - 4));
    int64_t got = transport_recv(shard->io, &connection->transport, in.buf->data + in.end, room);
    if (got == -EAGAIN) {
        connection->unread_ms = 0;
        return false;
    }
    if (got <= 0) {
        if (got < 0)
            hangup_reset(connection);
        else
            hangup_end_of_file(connection);
        return false;
    }
    assert((uint64_t)got <= room);
    metric_add(&shard->metrics, METRIC_RECEIVED_BYTES, (uint64_t)got);
    connection->read_ms = connection->active_ms = io_now_ms(shard->io);
    bool left = connection->unread_ms != 0;
    connection->since_ms = left ? connection->unread_ms : connection->read_ms;
    connection->since_muted_ms = left ? connection->unread_muted_ms : muted_so_far_ms(connection);
    connection->read_all = (uint64_t)got < room;
    if (connection->read_all) connection->unread_ms = 0;
    in.end += (uint32_t)got;
    if (in.buf == connection->in) connection->in_end = in.end;
    handle_frames(connection, &in);
    settle(connection, &in);
    return !connection->closed && (uint64_t)got == room;
}

static void ready(void *context, struct io_stream *stream, int what)
{
    struct connection *connection = context;
    if (connection->closed) return;
    /* What other shards have told before the client wrote comes before what it wrote. */
    shard_open_letters(connection->shard);
    if (connection->closed) return;
    if (what & IO_WRITABLE) {
        connection->write_blocked = false;
        output_later(connection);
    }
    if (what & (IO_READABLE | IO_HANGUP)) {
        uint32_t reads = 0;
        while (reads < CONNECTION_READS_MAX && receive(connection))
            reads++;
        if (reads == CONNECTION_READS_MAX) connection->shard->state->turn_unfinished = true;
    }
    if ((what & IO_HANGUP) && connection->transport.stream != NULL) hangup_reset(connection);
}

static const struct io_stream_events stream_events = {.ready = ready};

/* ---- timers ---------------------------------------------------------------------------------- */

void connection_mute(struct connection *connection, int64_t until_ms)
{
    if (connection->closed || until_ms <= connection->muted_until_ms) return;
    connection->muted_ms +=
        until_ms - MAX(io_now_ms(connection->shard->io), connection->muted_until_ms);
    connection->muted_until_ms = until_ms;
    shard_timer_set(connection->shard, &connection->unmute, until_ms);
}

static void unmuted(struct shard *shard, struct shard_timer *timer)
{
    (void)shard;
    connection_resume(container_of(timer, struct connection, unmute));
}

/* When it is to be closed if nothing happens until then. A frame that is under way has its own
 * limit from its first byte on, so that a byte now and then does not keep it. */
static int64_t idle_deadline_ms(const struct connection *connection)
{
    int64_t idle_ms = connection->shard->state->settings.idle_ms;
    if (connection->turned_away) return connection->muted_until_ms;
    int64_t deadline_ms = connection->active_ms + idle_ms;
    if (connection->frame_start_ms != 0 && connection->in != NULL) {
        int64_t received = connection->in_end - connection->in_at;
        int64_t slowest_ms = received * 1000 / NET_SLOWEST_BYTES_PER_S;
        deadline_ms = MIN(deadline_ms, connection->frame_start_ms + idle_ms + slowest_ms);
    }
    return deadline_ms;
}

static void idle_fired(struct shard *shard, struct shard_timer *timer)
{
    struct connection *connection = container_of(timer, struct connection, idle);
    int64_t deadline_ms = idle_deadline_ms(connection);
    if (deadline_ms > io_now_ms(shard->io)) {
        shard_timer_set(shard, timer, deadline_ms);
        return;
    }
    if (!connection->turned_away) metric_add(&shard->metrics, METRIC_CONNECTIONS_IDLE_CLOSED, 1);
    connection_close(connection, NULL);
}

void connection_turn_away(struct connection *connection, int64_t until_ms)
{
    struct shard *shard = connection->shard;
    if (connection->closed) return;
    metric_add(&shard->metrics, METRIC_CONNECTIONS_THROTTLED, 1);
    if (shard->state->turned_away_count >= NET_TURNED_AWAY_MAX) {
        connection_close(connection, NULL);
        return;
    }
    connection->turned_away = true;
    connection->muted_until_ms = until_ms;
    shard->state->turned_away_count++;
    shard_timer_set(shard, &connection->idle, until_ms);
    connection_watch(connection);
}

/* ---- opening and closing --------------------------------------------------------------------- */

/* On its shard: it is there from now on. */
static void connection_begin(struct connection *connection)
{
    struct shard *shard = connection->shard;
    if (say_on(shard->say, SAY_DEBUG, SAY_IN_NET))
        say(shard->say, SAY_DEBUG, SAY_IN_NET, "connection from %s:%u on %s opened",
            connection->peer->host, connection->port, connection->listener->name);
    list_append(&shard->state->connections, &connection->link);
    shard->state->connection_count++;
    connection->read_ms = connection->active_ms = io_now_ms(shard->io);
    if (shard->state->settings.idle_ms > 0)
        shard_timer_set(shard, &connection->idle, idle_deadline_ms(connection));
    if (connection->muted_until_ms > io_now_ms(shard->io))
        shard_timer_set(shard, &connection->unmute, connection->muted_until_ms);
    connection->want = IO_READABLE;
    io_stream_watch(shard->io, connection->transport.stream, IO_READABLE, &stream_events,
                    connection);
    if (!authentication_open(connection))
        connection_close(connection, "not enough memory for authentication");
    connection_start_tls(connection, &stream_events);
}

static void connection_arrived(void *owner, struct letter *letter)
{
    struct connection *connection = container_of(letter, struct connection, letter);
    struct shard *shard = owner;
    assert(connection->shard == shard);
    io_stream_take(shard->io, connection->transport.stream);
    shard_taken(shard, connection->listener->shard);
    connection_begin(connection);
    if (shard->state->disconnected) connection_close(connection, NULL);
}

/* What the listener's shard counts, and the memory. */
static void connection_left(struct connection *connection)
{
    struct listener *listener = connection->listener;
    struct shard_state *state = listener->shard->state;
    listener->connections--;
    state->admitted--;
    state->admitted_controller -= listener->kind == WIRE_CONTROLLER;
    state->dealt[connection->shard->index]--;
    listener_peer_drop(listener->shard, connection->peer);
    connection->peer = NULL;
}

static void connection_free(struct connection *connection)
{
    struct mem *mem = connection->shard->mem;
    mem_put(mem, connection->software, sizeof(*connection->software));
    mem_put(mem, connection, sizeof(*connection));
}

static void connection_returned(void *owner, struct letter *letter)
{
    struct connection *connection = container_of(letter, struct connection, letter);
    assert(owner == connection->listener->shard);
    connection_left(connection);
    connection_free(connection);
}

int connection_open(struct listener *listener,
                    struct shard *owner,
                    const struct connection_from *from,
                    struct connection **out)
{
    struct shard *shard = listener->shard;
    struct connection *connection = mem_get(shard->mem, sizeof(*connection));
    if (connection == NULL) return -ENOMEM;
    connection->peer = listener_peer(shard, from->peer->host);
    if (connection->peer == NULL) {
        mem_put(shard->mem, connection, sizeof(*connection));
        return -ENOMEM;
    }
    /* Unique, because one shard listens. watermark.c takes the owner from it. */
    connection->id = ++shard->state->connections_opened * NET_SHARDS_MAX + owner->index;
    connection->shard = owner;
    connection->listener = listener;
    connection->transport.stream = from->stream;
    connection->pausable = listener->kind == WIRE_BROKER && !listener->inter_broker;
    connection->port = from->peer->port;
    connection->muted_until_ms = from->muted_until_ms;
    list_init(&connection->link);
    list_init(&connection->flush);
    list_init(&connection->resume);
    list_init(&connection->held);
    list_init(&connection->requests);
    list_init(&connection->output);
    shard_timer_init(&connection->unmute, unmuted);
    shard_timer_init(&connection->idle, idle_fired);
    listener->connections++;
    *out = connection;
    shard->state->admitted++;
    shard->state->admitted_controller += listener->kind == WIRE_CONTROLLER;
    shard->state->dealt[owner->index]++;
    shard_accepted(shard, owner);
    if (owner == shard) {
        connection_begin(connection);
        return 0;
    }
    io_stream_give(shard->io, from->stream);
    connection->letter.open = connection_arrived;
    shard_post(owner, &connection->letter);
    return 0;
}

static void say_closed(const struct connection *connection, const char *why)
{
    struct shard *shard = connection->shard;
    uint32_t dropped;
    char note[SAY_DROPPED_NOTE_BYTES];
    if (why == NULL) {
        say(shard->say, SAY_DEBUG, SAY_IN_NET, "connection from %s:%u on %s ended",
            connection->peer->host, connection->port, connection->listener->name);
        return;
    }
    if (!say_allowed(&shard->state->limits[NET_LIMITED_CLOSED], io_now_ms(shard->io), &dropped))
        return;
    say(shard->say, SAY_WARN, SAY_IN_NET, "connection from %s:%u on %s closed: %s%s",
        connection->peer->host, connection->port, connection->listener->name, why,
        say_dropped_note(dropped, note));
}

void connection_close(struct connection *connection, const char *why)
{
    if (connection->closed) return;
    struct shard *shard = connection->shard;
    struct shard_state *state = shard->state;
    connection->closed = true;
    metric_add(&shard->metrics, METRIC_CONNECTIONS_CLOSED, 1);
    say_closed(connection, why);
    transport_close(shard->io, &connection->transport);
    shard_timer_cancel(&connection->unmute);
    shard_timer_cancel(&connection->idle);
    list_remove(&connection->flush);
    list_remove(&connection->resume);
    list_remove(&connection->held);
    watermark_retract(connection);
    authentication_close(connection);
    list_remove(&connection->link);
    list_append(&state->closing, &connection->link);
    state->connection_count--;
    if (connection->turned_away) state->turned_away_count--;
    if (connection->listener->shard == shard) connection_left(connection);
    drop_in(connection);
    output_drop(connection);
    while (!list_empty(&connection->requests))
        request_orphan(container_of(connection->requests.next, struct request, link));
    if (state->connection_closed != NULL) state->connection_closed(shard, connection->id);
}

void connection_watch_closes(struct shard *shard,
                             void (*closed)(struct shard *shard, uint64_t connection_id))
{
    shard->state->connection_closed = closed;
}

void connection_doom(struct connection *connection, const char *why)
{
    if (connection->closed) return;
    connection->doomed = why;
    if (connection->request_count > 0) {
        connection_watch(connection);
        return;
    }
    output_flush(connection); /* What the socket does not take now is lost. */
    connection_close(connection, why);
}

void connection_bury(struct connection *connection)
{
    assert(connection->closed);
    assert(list_empty(&connection->requests));
    list_remove(&connection->link);
    if (connection->listener->shard == connection->shard) {
        connection_free(connection);
        return;
    }
    connection->letter.open = connection_returned;
    shard_post(connection->listener->shard, &connection->letter);
}

/* ---- what others ask ------------------------------------------------------------------------- */

void connection_local(struct connection *connection, struct io_address *out)
{
    *out = (struct io_address){0};
    if (connection->transport.stream != NULL)
        io_stream_local(connection->shard->io, connection->transport.stream, out);
}

struct view connection_software(const struct connection *connection)
{
    const struct connection_software *software = connection->software;
    return software == NULL ? VIEW_EMPTY : view_of(software->name, software->name_size);
}

struct view connection_software_version(const struct connection *connection)
{
    const struct connection_software *software = connection->software;
    return software == NULL ? VIEW_EMPTY : view_of(software->version, software->version_size);
}

static uint8_t copy_cut(char *out, struct view text)
{
    uint32_t size = MIN(text.size, NET_SOFTWARE_BYTES);
    if (size > 0) memcpy(out, text.data, size);
    return (uint8_t)size;
}

void connection_set_software(struct connection *connection, struct view name, struct view version)
{
    if (connection->software == NULL)
        connection->software = mem_get(connection->shard->mem, sizeof(*connection->software));
    if (connection->software == NULL) return; /* It is only for people. */
    connection->software->name_size = copy_cut(connection->software->name, name);
    connection->software->version_size = copy_cut(connection->software->version, version);
}
