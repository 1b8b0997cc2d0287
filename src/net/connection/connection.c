/* connection.c - a connection's life cycle and timers. The states are in connection_state.h. */
#include "io/retransmits.h"
#include "net/connection/connection_inside.h"
#include "net/connection/output.h"

void connection_set_state(struct connection *connection, enum connection_state state)
{
    static const uint8_t next[] = {
        [CONNECTION_IN_TRANSIT] = 1 << CONNECTION_OPEN,
        [CONNECTION_OPEN] = 1 << CONNECTION_MOVING | 1 << CONNECTION_REJECTED |
                            1 << CONNECTION_DRAINING | 1 << CONNECTION_CLOSED,
        [CONNECTION_MOVING] = 1 << CONNECTION_IN_TRANSIT | 1 << CONNECTION_OPEN |
                              1 << CONNECTION_DRAINING | 1 << CONNECTION_CLOSED,
        [CONNECTION_REJECTED] = 1 << CONNECTION_CLOSED,
        [CONNECTION_DRAINING] = 1 << CONNECTION_DRAINING | 1 << CONNECTION_CLOSED,
        [CONNECTION_CLOSED] = 0,
    };
    struct connections *all = connection->shard->connections;
    assert(next[connection->state] & 1 << state);
    if (connection->state == CONNECTION_REJECTED) all->rejected_count--;
    if (state == CONNECTION_REJECTED) all->rejected_count++;
    connection->state = (uint8_t)state;
}

/* ---- timers ---------------------------------------------------------------------------------- */

void connection_mute(struct connection *connection, int64_t until_ms)
{
    if (connection->state == CONNECTION_CLOSED || until_ms <= connection->muted_until_ms) return;
    connection_move_cancel(connection);
    connection->muted_ms +=
        until_ms - MAX(io_now_ms(connection->shard->io), connection->muted_until_ms);
    connection->muted_until_ms = until_ms;
    shard_timer_set(connection->shard, &connection->wake, until_ms);
}

static void wake_fired(struct shard *shard, struct shard_timer *timer)
{
    struct connection *connection = container_of(timer, struct connection, wake);
    (void)shard;
    connection_move_cancel(connection);
    connection_resume(connection);
}

/* When it is closed if nothing happens. A partial frame has its own limit from its first byte on,
 * so that an occasional byte does not keep the connection open. */
static int64_t idle_deadline_ms(const struct connection *connection)
{
    int64_t idle_ms = connection->shard->runtime->settings.idle_ms;
    if (connection->state == CONNECTION_REJECTED) return connection->muted_until_ms;
    int64_t deadline_ms = connection->active_ms + idle_ms;
    if (connection->frame_start_ms != 0 && connection->input.buf != NULL) {
        int64_t received = connection->input.end - connection->input.at;
        int64_t slowest_ms = received * 1000 / NET_SLOWEST_BYTES_PER_S;
        deadline_ms = MIN(deadline_ms, connection->frame_start_ms + idle_ms + slowest_ms);
    }
    return deadline_ms;
}

static void idle_fired(struct shard *shard, struct shard_timer *timer)
{
    struct connection *connection = container_of(timer, struct connection, idle);
    if (reconnect_timer_fired(connection)) return;
    if (shard->runtime->settings.idle_ms <= 0 && connection->state != CONNECTION_REJECTED) return;
    int64_t deadline_ms = idle_deadline_ms(connection);
    if (deadline_ms > io_now_ms(shard->io)) {
        shard_timer_set(shard, timer, deadline_ms);
        return;
    }
    if (connection->state != CONNECTION_REJECTED)
        metric_add(&shard->metrics, METRIC_CONNECTIONS_IDLE_CLOSED, 1);
    connection_close(connection, NULL);
}

void connection_reject(struct connection *connection, int64_t until_ms)
{
    struct shard *shard = connection->shard;
    if (connection->state == CONNECTION_CLOSED) return;
    metric_add(&shard->metrics, METRIC_CONNECTIONS_THROTTLED, 1);
    if (shard->connections->rejected_count >= NET_REJECTED_MAX) {
        connection_close(connection, NULL);
        return;
    }
    connection_set_state(connection, CONNECTION_REJECTED);
    connection->muted_until_ms = until_ms;
    shard_timer_set(shard, &connection->idle, until_ms);
    input_watch(connection);
}

/* ---- opening --------------------------------------------------------------------------------- */

void connection_attach(struct connection *connection)
{
    struct shard *shard = connection->shard;
    connection_set_state(connection, CONNECTION_OPEN);
    connection->id = watermark_connection_id(shard, ++shard->connections->serial);
    list_append(&shard->connections->open, &connection->link);
    shard->connections->count++;
    if (shard->runtime->settings.idle_ms > 0)
        shard_timer_set(shard, &connection->idle, idle_deadline_ms(connection));
    if (connection->muted_until_ms > io_now_ms(shard->io))
        shard_timer_set(shard, &connection->wake, connection->muted_until_ms);
}

void connection_detach(struct connection *connection)
{
    shard_timer_cancel(&connection->wake);
    shard_timer_cancel(&connection->idle);
    list_remove(&connection->flush);
    list_remove(&connection->resume);
    input_wait_clear(connection);
    connection_set_write_blocked(connection, false);
    connection_walk_detach(connection);
    list_remove(&connection->link);
    connection->shard->connections->count--;
}

/* A new connection has reached its home shard. */
static void start(struct connection *connection)
{
    struct shard *shard = connection->shard;
    if (say_on(shard->say, SAY_DEBUG, SAY_IN_NET))
        say(shard->say, SAY_DEBUG, SAY_IN_NET, "connection from %s:%u on %s opened",
            connection->address->host, connection->port, connection->listener->name);
    connection->read_ms = connection->active_ms = io_now_ms(shard->io);
    connection->affinity.last_move_s = (uint32_t)(connection->read_ms / 1000);
    connection_attach(connection);
    connection->want = IO_READABLE;
    io_stream_watch(shard->io, connection->transport.stream, IO_READABLE, &input_events,
                    connection);
    if (!authentication_open(connection))
        connection_close(connection, "not enough memory for authentication");
    connection_start_tls(connection);
}

static void arrived(void *owner, struct letter *letter)
{
    struct connection *connection = container_of(letter, struct connection, transfer);
    struct shard *shard = owner;
    assert(connection->shard == shard);
    io_stream_take(shard->io, connection->transport.stream);
    watermark_received(shard, shard->peers[connection->other_shard]);
    start(connection);
    if (shard->runtime->state == RUNTIME_DISCONNECTED) connection_close(connection, NULL);
}

struct connection *connection_open(struct listener *listener,
                                   struct shard *owner,
                                   const struct connection_source *source)
{
    struct shard *shard = listener->shard;
    struct connection *connection = mem_get(shard->mem, sizeof(*connection));
    if (connection == NULL) return NULL;
    connection->address = connection_counts_add(listener, source->peer->host, owner->index);
    if (connection->address == NULL) return mem_put(shard->mem, connection, sizeof(*connection));
    connection->state = CONNECTION_IN_TRANSIT;
    connection->shard = owner;
    connection->affinity.home = (uint8_t)owner->index;
    connection->listener = listener;
    connection->transport.stream = source->stream;
    connection->pausable = listener_is_for_clients(listener);
    connection->port = source->peer->port;
    connection->muted_until_ms = source->muted_until_ms;
    list_init(&connection->link);
    list_init(&connection->flush);
    list_init(&connection->resume);
    list_init(&connection->held);
    list_init(&connection->requests);
    list_init(&connection->output);
    shard_timer_init(&connection->wake, wake_fired);
    shard_timer_init(&connection->idle, idle_fired);
    watermark_accepted(shard);
    if (owner == shard) {
        start(connection);
        return connection;
    }
    watermark_handed_off(shard, owner, shard->watermark->last_start_ms);
    io_stream_give(shard->io, source->stream);
    connection->other_shard = (uint8_t)shard->index;
    connection->transfer.open = arrived;
    runtime_send(shard, owner, &connection->transfer);
    return connection;
}

/* ---- closing --------------------------------------------------------------------------------- */

static void say_closed(const struct connection *connection, const char *why)
{
    struct shard *shard = connection->shard;
    uint32_t dropped;
    char note[SAY_DROPPED_NOTE_BYTES];
    if (why == NULL) {
        say(shard->say, SAY_DEBUG, SAY_IN_NET, "connection from %s:%u on %s ended",
            connection->address->host, connection->port, connection->listener->name);
        return;
    }
    if (!say_allowed(&shard->connections->close_log_limit, io_now_ms(shard->io), &dropped)) return;
    say(shard->say, SAY_WARN, SAY_IN_NET, "connection from %s:%u on %s closed: %s%s",
        connection->address->host, connection->port, connection->listener->name, why,
        say_dropped_note(dropped, note));
}

/* On the listener's shard. */
static void uncount(struct connection *connection)
{
    if (connection->peer == CONNECTION_PEER_BROKER)
        connection_counts_change_brokers(connection->listener, connection->address, -1);
    connection_counts_remove(connection->listener, connection->address, connection->affinity.home);
    connection->address = NULL;
}

void connection_close(struct connection *connection, const char *why)
{
    if (connection->state == CONNECTION_CLOSED) return;
    struct shard *shard = connection->shard;
    struct connections *all = shard->connections;
    uint32_t role = connection->listener->kind == WIRE_CONTROLLER;
    connection_set_state(connection, CONNECTION_CLOSED);
    metric_add(&shard->metrics, METRIC_CONNECTIONS_CLOSED, 1);
    say_closed(connection, why);
    transport_close(shard->io, &connection->transport);
    connection_detach(connection);
    authentication_close(connection);
    list_append(&all->closed, &connection->link);
    if (connection->listener->shard == shard) uncount(connection);
    input_buffer_drop(connection);
    output_drop(connection);
    while (!list_empty(&connection->requests))
        all->requests.orphan(connection_first_request(connection));
    if (all->on_close[role] != NULL) all->on_close[role](shard, connection->id);
}

uint32_t connection_retransmits(struct shard *shard, uint64_t connection_id)
{
    list_foreach (link, &shard->connections->open) {
        const struct connection *connection = container_of(link, struct connection, link);
        if (connection->id == connection_id && connection->transport.stream != NULL)
            return io_stream_retransmits(shard->io, connection->transport.stream);
    }
    return 0;
}

void connection_watch_closes(struct shard *shard,
                             enum wire_listener kind,
                             void (*closed)(struct shard *shard, uint64_t connection_id))
{
    shard->connections->on_close[kind == WIRE_CONTROLLER] = closed;
}

void connection_drain(struct connection *connection, const char *why)
{
    if (connection->state == CONNECTION_CLOSED) return;
    if (connection->state != CONNECTION_REJECTED) {
        connection_set_state(connection, CONNECTION_DRAINING);
        connection->drain_reason = why;
    }
    if (connection->request_count > 0) {
        input_watch(connection);
        return;
    }
    output_flush(connection); /* What the socket does not take now is lost. */
    connection_close(connection, why);
}

void connection_end(struct connection *connection, const char *why)
{
    /* A waiting fetch would return later records. Any other request gets its response, since it
     * may be the one that has caused this. */
    if (connection->fetches)
        connection_close(connection, why);
    else
        connection_drain(connection, why);
}

static void connection_free(struct connection *connection)
{
    connection_client_free(connection);
    mem_put(connection->shard->mem, connection, sizeof(*connection));
}

static void returned(void *owner, struct letter *letter)
{
    struct connection *connection = container_of(letter, struct connection, transfer);
    assert(owner == connection->listener->shard);
    uncount(connection);
    connection_free(connection);
}

void connection_release(struct connection *connection)
{
    assert(connection->state == CONNECTION_CLOSED);
    assert(list_empty(&connection->requests));
    assert(list_empty(&connection->output));
    assert(connection->input.buf == NULL);
    list_remove(&connection->link);
    if (connection->listener->shard == connection->shard) {
        connection_free(connection);
        return;
    }
    connection->transfer.open = returned;
    shard_post(connection->listener->shard, &connection->transfer);
}

/* ---- properties ------------------------------------------------------------------------------ */

void connection_identify(const struct request *request)
{
    struct connection *connection = request->connection;
    const struct shard_hooks *hooks = &connection->shard->runtime->hooks;
    assert(connection->peer == CONNECTION_PEER_UNKNOWN);
    connection_set_client_id(connection, request->client_id);
    if (connection->auth != NULL && connection->auth->state != AUTHENTICATION_READY) return;
    bool broker = connection->listener->inter_broker && hooks->is_from_broker != NULL &&
                  hooks->is_from_broker(request);
    connection->peer = broker ? CONNECTION_PEER_BROKER : CONNECTION_PEER_OTHER;
    if (broker) connection_counts_change_brokers(connection->listener, connection->address, 1);
}

void connection_local(struct connection *connection, struct io_address *out)
{
    *out = (struct io_address){0};
    if (connection->transport.stream != NULL)
        io_stream_local(connection->shard->io, connection->transport.stream, out);
}
