/* connection_move.c - moving an open connection to another shard.
 *
 * A MOVING connection starts no request. Once the earlier ones have ended and their responses are
 * sent, its shard has no reference to it, and it travels with its buffered input, TLS session,
 * principal and idle time. It gets a new id, so to the rest of the node the client has reconnected.
 * The connection limits keep counting it for its home shard. */
#include <stdatomic.h>

#include "net/connection/connection_inside.h"
#include "net/limits/receive_budget.h"

/* The session of a member or a broker is tracked by connection id (watermark.h), a SASL exchange
 * has state on its shard, and so has a throttled client. */
static bool is_movable(const struct connection *connection)
{
    const struct authentication *auth = connection->auth;
    return connection->listener->kind == WIRE_BROKER && !connection->pinned &&
           connection->reconnect == RECONNECT_NONE && !connection->input_ended &&
           !connection->growing && !connection->wait.has_session &&
           connection->muted_until_ms <= io_now_ms(connection->shard->io) &&
           (auth == NULL || (auth->state == AUTHENTICATION_READY && auth->session == NULL)) &&
           frames_first_of_session(connection).null;
}

bool connection_move_begin(struct connection *connection, uint32_t target)
{
    struct shard *shard = connection->shard;
    assert(target < shard->count && target != shard->index);
    if (connection->state != CONNECTION_OPEN || !is_movable(connection)) return false;
    connection_set_state(connection, CONNECTION_MOVING);
    connection->other_shard = (uint8_t)target;
    shard_timer_set(shard, &connection->wake, io_now_ms(shard->io) + CONNECTION_MOVE_WAIT_MS);
    connection_resume(connection);
    return true;
}

void connection_move_cancel(struct connection *connection)
{
    if (connection->state != CONNECTION_MOVING) return;
    connection_set_state(connection, CONNECTION_OPEN);
    shard_timer_cancel(&connection->wake);
    connection_resume(connection);
}

static void arrived(void *owner, struct letter *letter)
{
    struct connection *connection = container_of(letter, struct connection, transfer);
    struct shard *shard = owner;
    assert(connection->shard == shard);
    watermark_received(shard, shard->peers[connection->other_shard]);
    bool usable = transport_take(shard, &connection->transport, &input_events, connection);
    if (connection->input.buf != NULL)
        receive_budget_charge_buffer(shard, connection->input.buf->size_bytes);
    connection_attach(connection);
    connection_resume(connection);
    metric_add(&shard->metrics, METRIC_CONNECTIONS_MOVED, 1);
    if (!usable)
        connection_close(connection, "not enough memory for TLS");
    else if (shard->runtime->state == RUNTIME_DISCONNECTED)
        connection_close(connection, NULL);
    else if (atomic_load_explicit(&connection->listener->removed, memory_order_relaxed))
        connection_drain(connection, CONNECTION_LISTENER_REMOVED); /* It has missed the drain. */
    else if (connection_walk_missed(connection))
        connection_end(connection, "it changed shards while an administrator closed connections");
    else
        authentication_recheck(connection); /* Both shards may have checked during the move. */
}

static void depart(struct connection *connection)
{
    struct shard *shard = connection->shard, *target = shard->peers[connection->other_shard];
    assert(connection->prefetch == NULL && connection->output_bytes == 0);
    say(shard->say, SAY_DEBUG, SAY_IN_NET, "connection from %s:%u moves from shard %u to shard %u",
        connection->address->host, connection->port, shard->index, target->index);
    connection_set_state(connection, CONNECTION_IN_TRANSIT);
    connection_detach(connection);
    if (connection->client != NULL) connection->client->ended_ms = shard->connections->ended_ms;
    input_wait_watch_changes(connection, 0);
    connection->want = connection->holds = 0;
    transport_give(shard, &connection->transport);
    receive_budget_reader_done(shard, connection);
    if (connection->input.buf != NULL)
        receive_budget_release_buffer(shard, connection->input.buf->size_bytes);
    watermark_handed_off(shard, target, shard->watermark->last_start_ms);
    connection->shard = target;
    connection->other_shard = (uint8_t)shard->index;
    connection->transfer.open = arrived;
    runtime_send(shard, target, &connection->transfer);
}

bool connection_move_continue(struct connection *connection)
{
    assert(connection->state == CONNECTION_MOVING);
    if (!is_movable(connection)) {
        connection_move_cancel(connection);
        return false;
    }
    if (connection->request_count > 0 || !list_empty(&connection->output)) return false;
    depart(connection);
    return true;
}
