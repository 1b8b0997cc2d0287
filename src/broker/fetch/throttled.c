/* throttled.c - see throttled.h. As with `dohle top`, a principal sees its own clients, and all
 * with Describe on the cluster. */
#include "broker/fetch/throttled.h"

#include "broker/fetch/fetches.h"
#include "broker/private_operation.h"
#include "broker/security/auth.h"
#include "broker/shard/spread.h"
#include "gen/describe_cluster_response.h"
#include "gen/tags/throttled_consumers.h"

#define CLIENTS_MAX 128U  /* Of a shard. The one whose delay ended first makes room. */
#define LATELY_MS   30000 /* A consumer at its quota alternates between bursts and delays. */

struct throttled_client {
    uint64_t principal_hash, hash; /* The latter covers the client id and the host too. */
    int64_t until_ms;
    uint8_t client_id_bytes, host_bytes;
    uint8_t client_id[UINT8_MAX], host[64];
};

struct throttled {
    uint64_t seed;
    uint32_t count;
    struct throttled_client clients[CLIENTS_MAX];
};

static uint64_t principal_hash(const struct throttled *all, const struct request *request)
{
    return map_hash(map_hash(all->seed, request->principal.type), request->principal.name);
}

static struct throttled_client *place_of(struct throttled *all, uint64_t hash)
{
    struct throttled_client *first = all->clients;
    for (struct throttled_client *at = all->clients; at < all->clients + all->count; at++) {
        if (at->hash == hash) return at;
        if (at->until_ms < first->until_ms) first = at;
    }
    return all->count < CLIENTS_MAX ? &all->clients[all->count++] : first;
}

static uint8_t keep(uint8_t *to, size_t room_bytes, struct view text)
{
    size_t size = MIN(text.size, room_bytes);
    if (size > 0) memcpy(to, text.data, size);
    return (uint8_t)size;
}

void throttled_note(struct node *node, const struct request *request)
{
    struct throttled *all = node->fetches->throttled;
    if (all == NULL) {
        all = node->fetches->throttled = mem_get(node->mem, sizeof(*all));
        if (all == NULL) return;
        all->seed = io_random(node->io, IO_RANDOM_HASH);
    }
    struct view host = view_of_string(request->peer.host);
    uint64_t principal = principal_hash(all, request);
    uint64_t hash = map_hash(map_hash(principal, request->client_id), host);
    struct throttled_client *client = place_of(all, hash);
    client->principal_hash = principal;
    client->hash = hash;
    client->until_ms = io_now_ms(node->io) + request->throttle_ms;
    client->client_id_bytes =
        keep(client->client_id, sizeof(client->client_id), request->client_id);
    client->host_bytes = keep(client->host, sizeof(client->host), host);
}

void throttled_free(struct mem *mem, struct throttled *throttled)
{
    if (throttled != NULL) mem_put(mem, throttled, sizeof(*throttled));
}

void handle_throttled_consumers(struct shard *shard, struct request *request)
{
    struct node *node = node_of(shard);
    const struct throttled *all = node->fetches->throttled;
    struct throttled_consumer found[CLIENTS_MAX];
    uint32_t count = 0;
    bool sees_all = auth_probe(request, AUTH_DESCRIBE, AUTH_CLUSTER, AUTH_CLUSTER_NAME);
    for (uint32_t i = 0; all != NULL && i < all->count; i++) {
        const struct throttled_client *client = &all->clients[i];
        if (io_now_ms(node->io) - client->until_ms <= LATELY_MS &&
            (sees_all || client->principal_hash == principal_hash(all, request)))
            found[count++] =
                (struct throttled_consumer){view_of(client->client_id, client->client_id_bytes),
                                            view_of(client->host, client->host_bytes)};
    }
    struct describe_cluster_response *response = request_response(request);
    if (response != NULL)
        response->tags = throttled_consumers_encode(
            &request->arena, throttled_consumer_list(&request->arena, found, count));
    broker_answer(request, response, !request->arena.failed);
}

/* Any thread. */
void *throttled_join(struct spread *spread)
{
    return spread_join_entries(spread, throttled_consumers_read, throttled_consumers_encode);
}
