/* accept.c - whether a new connection is admitted, and which shard gets it.
 *
 * The limits are checked in Kafka's order: the listener's, the node's, the client address's. Where
 * Kafka stops accepting until there is room, a connection above a limit is closed at once. A full
 * node makes room for an inter-broker connection by closing the least active connection that this
 * shard has on another listener. */
#include "net/connection/connection_state.h"
#include "net/listener/listeners.h"
#include "net/watchdog.h"

/* False: there is no client connection to close. */
static bool evict_idlest(struct shard *shard)
{
    struct connection *idlest = NULL;
    list_foreach (node, &shard->connections->open) {
        struct connection *connection = container_of(node, struct connection, link);
        if (connection->listener->inter_broker || connection->listener->kind == WIRE_CONTROLLER)
            continue;
        if (idlest == NULL || connection->active_ms < idlest->active_ms) idlest = connection;
    }
    if (idlest == NULL) return false;
    connection_close(idlest, "evicted for an inter-broker connection at max.connections");
    return true;
}

static uint32_t host_max(const struct shard_limits *limits, const char *host)
{
    for (uint32_t i = 0; i < limits->host_count; i++)
        if (view_is(limits->hosts[i].host, host)) return limits->hosts[i].connections_max;
    return limits->connections_per_ip;
}

/* Why the connection is refused, or NULL. */
static const char *refusal(struct listener *listener, const char *host)
{
    const struct shard_limits *limits = &listener->shard->runtime->settings.limits;
    if (listener->connections >= listener->connections_max)
        return "the listener's max.connections is reached";
    if (connection_counts_of_role(listener) >= limits->connections_max &&
        !(listener->inter_broker && evict_idlest(listener->shard)))
        return "max.connections is reached";
    if (connection_counts_of_host(listener, host) >= host_max(limits, host))
        return "max.connections.per.ip is reached";
    return NULL;
}

/* The shard with the fewest connections. Those of a controller listener stay on its shard. */
static struct shard *choose_owner(const struct listener *listener)
{
    struct shard *shard = listener->shard, *best = shard;
    for (uint32_t i = 0; i < shard->count && listener->kind == WIRE_BROKER; i++)
        if (connection_counts_of_shard(listener, i) <
                connection_counts_of_shard(listener, best->index) &&
            !watchdog_is_blocked(shard, i))
            best = shard->peers[i];
    return best;
}

/* False: no memory. */
static bool admit(struct listener *listener,
                  struct io_stream *stream,
                  const struct io_address *peer)
{
    struct shard *shard = listener->shard;
    const struct shard_hooks *hooks = &shard->runtime->hooks;
    struct shard_admission admission = {0};
    if (hooks->admit != NULL) admission = hooks->admit(shard, listener, peer);
    struct connection_source source = {stream, peer, io_now_ms(shard->io) + admission.wait_ms};
    struct connection *connection =
        connection_open(listener, admission.close ? shard : choose_owner(listener), &source);
    if (connection == NULL) return false;
    metric_add(&shard->metrics, METRIC_CONNECTIONS_ACCEPTED, 1);
    if (admission.close)
        connection_reject(connection, source.muted_until_ms);
    else if (admission.wait_ms > 0)
        metric_add(&shard->metrics, METRIC_CONNECTIONS_DELAYED, 1);
    return true;
}

static void accepted(void *context, struct io_stream *stream, const struct io_address *peer)
{
    struct listener *listener = context;
    struct shard *shard = listener->shard;
    const char *why = refusal(listener, peer->host);
    if (why == NULL && admit(listener, stream, peer)) return;
    if (why == NULL) why = "not enough memory; see dohle.memory.max";
    io_stream_close(shard->io, stream);
    metric_add(&shard->metrics, METRIC_CONNECTIONS_REFUSED, 1);
    uint32_t dropped;
    char note[SAY_DROPPED_NOTE_BYTES];
    if (say_allowed(&shard->listeners->refusal_log_limit, io_now_ms(shard->io), &dropped))
        say(shard->say, SAY_WARN, SAY_IN_NET, "connection from %s refused: %s%s", peer->host, why,
            say_dropped_note(dropped, note));
}

const struct io_accept_events listener_accept_events = {.accepted = accepted};
