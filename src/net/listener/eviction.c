/* eviction.c - closing a client's connection to make room for a broker's at max.connections.
 *
 * One message visits each shard that is not blocked, then the shard with the least active
 * connection, and returns. The broker's connection does not wait for it. */
#include "net/connection/connection_state.h"
#include "net/listener/listeners.h"
#include "net/watchdog.h"

static void search_next(struct shard *shard, struct eviction *eviction);

static struct connection *least_active(const struct shard *shard)
{
    struct connection *best = NULL;
    list_foreach (node, &shard->connections->open) {
        struct connection *connection = container_of(node, struct connection, link);
        if (!listener_is_for_clients(connection->listener)) continue;
        if (best == NULL || connection->active_ms < best->active_ms) best = connection;
    }
    return best;
}

static void search_begin(struct shard *shard)
{
    shard->listeners->eviction = (struct eviction){.origin = shard};
    search_next(shard, &shard->listeners->eviction);
}

static void on_return(void *owner, struct letter *letter)
{
    struct shard *shard = owner;
    assert(shard->listeners->evictions_due > 0);
    if (--shard->listeners->evictions_due > 0) search_begin(shard);
}

static void on_evict(void *owner, struct letter *letter)
{
    struct connection *connection = least_active(owner);
    if (connection != NULL)
        connection_close(connection, "evicted for an inter-broker connection at max.connections");
    letter->open = on_return;
    runtime_send(owner, container_of(letter, struct eviction, letter)->origin, letter);
}

static void on_search(void *owner, struct letter *letter)
{
    struct eviction *eviction = container_of(letter, struct eviction, letter);
    const struct connection *found = least_active(owner);
    if (found != NULL && (eviction->best == NULL || found->active_ms < eviction->best_active_ms)) {
        eviction->best = owner;
        eviction->best_active_ms = found->active_ms;
    }
    search_next(owner, eviction);
}

static void search_next(struct shard *shard, struct eviction *eviction)
{
    while (eviction->next_shard < shard->count) {
        uint32_t index = eviction->next_shard++;
        if (index != shard->index && watchdog_is_blocked(shard, index)) continue;
        eviction->letter.open = on_search;
        runtime_send(shard, shard->peers[index], &eviction->letter);
        return;
    }
    eviction->letter.open = eviction->best != NULL ? on_evict : on_return;
    runtime_send(shard, eviction->best != NULL ? eviction->best : eviction->origin,
                 &eviction->letter);
}

void eviction_request(struct shard *shard)
{
    if (shard->listeners->evictions_due++ == 0) search_begin(shard);
}
