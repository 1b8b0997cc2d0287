/* rpc_relay.c - calls that the first shard sends for another shard, to a peer with limits.
 *
 * A relay travels to the first shard and back. The request and the response are not copied, because
 * both shards only read them. */
#include "broker/shard/rpc_private.h"
#include "net/shard_message.h"

struct rpc_shared_response {
    _Atomic uint32_t references;
    enum peer_server server;
    struct net_kept_response kept;
};

struct relay {
    struct letter letter;
    struct node *origin;
    struct rpc_call *call; /* Only the origin uses it. */
    struct rpc_call copy;  /* What the first shard sends. */
    int32_t broker_id;
    enum kafka_error error;               /* If there is no response. */
    struct rpc_shared_response *response; /* Counted, or NULL. */
};

struct rpc_shared_response *rpc_relay_keep(struct mem *mem,
                                           struct net_response *response,
                                           enum peer_server server)
{
    struct rpc_shared_response *shared = mem_get(mem, sizeof(*shared));
    if (shared == NULL) return NULL;
    shared->references = 1;
    shared->server = server;
    net_response_keep(response, &shared->kept);
    return shared;
}

struct rpc_shared_response *rpc_relay_release(struct mem *mem, struct rpc_shared_response *shared)
{
    if (shared == NULL || --shared->references > 0) return NULL;
    net_response_release(&shared->kept);
    return mem_put(mem, shared, sizeof(*shared));
}

/* On the origin. */
static void relay_returned(void *owner, struct letter *letter)
{
    struct relay *relay = container_of(letter, struct relay, letter);
    struct node *node = relay->origin;
    assert(owner == node->shard);
    assert(node->rpc->relayed_count > 0);
    node->rpc->relayed_count--;
    if (relay->response == NULL || node->rpc->stopped) {
        relay->call->done(relay->call, relay->error, NULL);
    } else {
        peer_limits_learn(&node->rpc->limits, node, relay->broker_id, relay->response->server);
        relay->call->done(relay->call, KAFKA_NONE, relay->response->kept.body);
    }
    rpc_relay_release(node->mem, relay->response);
    mem_put(node->mem, relay, sizeof(*relay));
}

/* On the first shard. */
static void relay_done(struct rpc_call *copy, enum kafka_error error, const void *response)
{
    struct relay *relay = container_of(copy, struct relay, copy);
    const struct node *first = relay->origin->process->peers[0];
    relay->error = error != KAFKA_NONE ? error : KAFKA_NETWORK_EXCEPTION;
    if (response != NULL && first->rpc->response != NULL) {
        relay->response = first->rpc->response;
        assert(relay->response->kept.body == response);
        relay->response->references++;
    }
    relay->letter.open = relay_returned;
    shard_send(first->shard, relay->origin->shard, &relay->letter);
}

/* On the first shard. */
static void relay_arrived(void *owner, struct letter *letter)
{
    struct relay *relay = container_of(letter, struct relay, letter);
    if (!rpc_send_shared(node_of(owner), relay->broker_id, &relay->copy))
        relay_done(&relay->copy, KAFKA_NETWORK_EXCEPTION, NULL);
}

bool rpc_relay_send(struct node *node, int32_t broker_id, struct rpc_call *call)
{
    assert(node->index > 0);
    struct relay *relay = mem_get(node->mem, sizeof(*relay));
    if (relay == NULL) return false;
    *relay = (struct relay){.letter.open = relay_arrived,
                            .origin = node,
                            .call = call,
                            .copy = *call,
                            .broker_id = broker_id};
    relay->copy.done = relay_done;
    list_init(&relay->copy.link);
    node->rpc->relayed_count++;
    shard_send(node->shard, node->process->shards[0], &relay->letter);
    return true;
}
