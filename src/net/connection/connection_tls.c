/* connection_tls.c - TLS on an inbound connection. */
#include "net/connection/connection_inside.h"

/* Not rate-limited: one client must not hide the rejected certificates of others. */
static void log_failure(const struct connection *connection,
                        const struct transport_handshake *result)
{
    struct shard *shard = connection->shard;
    /* Health checks connect and close all day. */
    say(shard->say, result->rejected ? SAY_INFO : SAY_DEBUG, SAY_IN_NET,
        "failed authentication with %s:%u on %s: TLS handshake failed: %s",
        connection->address->host, connection->port, connection->listener->name, result->error);
}

static void established(void *owner, const struct transport_handshake *result)
{
    struct connection *connection = owner;
    struct metrics *metrics = &connection->shard->metrics;
    if (result->error != NULL) {
        if (result->rejected) metric_add(metrics, METRIC_TLS_HANDSHAKES_FAILED, 1);
        log_failure(connection, result);
        connection_close(connection, NULL);
        return;
    }
    metric_add(metrics, METRIC_TLS_HANDSHAKES, 1);
    if (connection->listener->protocol == LISTENER_SASL_SSL) authentication_begin(connection);
    authentication_recheck(connection); /* The stores may have changed during the handshake. */
    if (result->principal == NULL || connection->state == CONNECTION_CLOSED) return;
    struct principal principal = {.type = PRINCIPAL_USER,
                                  .name = view_of_string(result->principal)};
    if (!authentication_set_principal(connection, &principal))
        connection_close(connection, "not enough memory for authentication");
}

void connection_start_tls(struct connection *connection)
{
    const struct listener *listener = connection->listener;
    if (connection->state == CONNECTION_CLOSED || !listener_uses_tls(listener->protocol)) return;
    struct transport_tls_options options = {.want_principal = listener->protocol == LISTENER_SSL,
                                            .listener = connection->listener,
                                            .start_ms = connection->muted_until_ms,
                                            .established = established,
                                            .events = &input_events,
                                            .owner = connection};
    if (!transport_find_tls(connection->shard, view_of_string(listener->name), &options.context) ||
        options.context == NULL)
        connection_close(connection, "the listener has no certificate");
    else if (!transport_start_tls(connection->shard, &connection->transport, &options))
        connection_close(connection, "not enough memory for TLS");
}
