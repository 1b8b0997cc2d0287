/* rpc.c - see rpc.h. All state is allocated on first use. */
#include "broker/shard/rpc.h"

#include "broker/outbound.h"
#include "broker/shard/shards.h"
#include "net/client/client.h"
#include "net/subrequest.h"

/* A peer handles one request of a connection at a time, and most of these wait for replication. */
#define CONNECTIONS_MAX 4u
#define BATCH_CALLS_MAX 128u
#define QUEUE_CALLS_MAX 65536u

struct channel_connection {
    struct channel *channel;
    struct net_client *client; /* NULL until it is needed. */
    struct net_call net;
    struct list calls; /* In the request in flight. */
};

/* The calls of one type to one broker. Types do not share connections, because a request of one may
 * wait at the peer for a request of another. */
struct channel {
    struct list link;
    struct node *node;
    const struct rpc_type *type;
    int32_t broker_id;
    uint32_t queued;
    struct list queue;
    struct channel_connection connections[CONNECTIONS_MAX];
};

struct rpc {
    struct list channels;
    struct list local_calls;
    struct request requester; /* Local calls are its subrequests. */
    struct listener listener;
    struct setting_number timeout_ms;
    struct say_limit endpoint_log;
    bool stopped;
};

/* ---- targets --------------------------------------------------------------------------------- */

enum kafka_error rpc_find_leader(const struct node *node,
                                 struct view topic,
                                 int32_t partition,
                                 struct rpc_target *out)
{
    const struct image_topic *found = image_topic(node->image, topic);
    const struct image_partition *state = found == NULL ? NULL : image_partition(found, partition);
    if (state == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (state->leader == IMAGE_NO_LEADER) return KAFKA_LEADER_NOT_AVAILABLE;
    out->broker_id = state->leader;
    out->shard = state->leader == node->options.node_id ? shards_owner(node, topic, partition) : 0;
    return KAFKA_NONE;
}

enum kafka_error rpc_find_coordinator(const struct node *node,
                                      struct view topic,
                                      struct view key,
                                      struct rpc_target *out)
{
    const struct image_topic *found = image_topic(node->image, topic);
    if (found == NULL || found->partition_count <= 0) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    int32_t partition = (int32_t)shards_key_partition(key, (uint32_t)found->partition_count);
    bool led = rpc_find_leader(node, topic, partition, out) == KAFKA_NONE;
    return led ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

/* ---- within the node ------------------------------------------------------------------------- */

static void local_done(struct subrequest *subrequest)
{
    struct rpc_call *call = subrequest->context;
    bool keep = call->keep;
    list_remove(&call->link);
    call->done(call, subrequest->response != NULL ? KAFKA_NONE : KAFKA_NETWORK_EXCEPTION,
               subrequest->response);
    if (!keep) subrequest_end(subrequest);
}

void rpc_release(struct rpc_call *call)
{
    assert(call->keep);
    subrequest_end(call->subrequest);
    call->subrequest = NULL;
}

static bool local_send(struct node *node, uint32_t shard, struct rpc_call *call)
{
    struct request *requester = &node->rpc->requester;
    requester->api = wire_api(call->type->api_key);
    requester->version = call->type->version_max;
    requester->message = call->request;
    requester->arrived_ms = io_now_ms(node->io);
    call->subrequest = subrequest_new(requester, node->process->shards[shard]);
    if (call->subrequest == NULL) return false;
    call->subrequest->handle = node_api(node, call->type->api_key)->net.handle;
    if (call->records != NULL) {
        buf_release(call->subrequest->request.buf);
        call->subrequest->request.buf = buf_hold(call->records);
    }
    call->subrequest->done = local_done;
    call->subrequest->context = call;
    list_append(&node->rpc->local_calls, &call->link);
    subrequest_send(call->subrequest);
    return true;
}

/* ---- other brokers --------------------------------------------------------------------------- */

static void calls_move(struct list *from, struct list *to)
{
    for (struct list *link; (link = list_pop(from)) != NULL;)
        list_append(to, link);
}

static void calls_complete(struct list *calls, enum kafka_error error, const void *response)
{
    for (struct list *link; (link = list_pop(calls)) != NULL;) {
        struct rpc_call *call = container_of(link, struct rpc_call, link);
        call->done(call, error, response);
    }
}

static bool batch_has(const struct list *calls, struct view key)
{
    list_foreach (link, calls)
        if (view_equal(container_of(link, struct rpc_call, link)->batch_key, key)) return true;
    return false;
}

static void connection_take(struct channel_connection *connection)
{
    list_append(&connection->calls, list_pop(&connection->channel->queue));
    connection->channel->queued--;
}

/* The connection has one call. Those that have queued meanwhile join it. */
static const void *connection_build(struct net_call *net, int16_t version, struct arena *scratch)
{
    struct channel_connection *connection = container_of(net, struct channel_connection, net);
    struct channel *channel = connection->channel;
    const struct rpc_type *type = channel->type;
    const void *first = container_of(connection->calls.next, struct rpc_call, link)->request;
    size_t count = 1;
    for (; type->item_bytes > 0 && channel->queued > 0 && count < BATCH_CALLS_MAX; count++) {
        const struct rpc_call *next = container_of(channel->queue.next, struct rpc_call, link);
        if (batch_has(&connection->calls, next->batch_key)) break;
        connection_take(connection);
    }
    if (count == 1) return first;
    uint32_t request_bytes = wire_api(type->api_key)->request->size_bytes;
    uint8_t *request = arena_take(scratch, request_bytes);
    uint8_t *item = arena_take(scratch, count * type->item_bytes);
    if (request == NULL || item == NULL) return NULL;
    struct wire_array array = {item, (int32_t)count};
    memcpy(request, first, request_bytes);
    memcpy(request + type->items_at, &array, sizeof(array));
    list_foreach (link, &connection->calls) {
        const uint8_t *one = container_of(link, struct rpc_call, link)->request;
        memcpy(&array, one + type->items_at, sizeof(array));
        assert(array.count == 1 && count > 0);
        memcpy(item, array.items, type->item_bytes);
        item += type->item_bytes;
        count--;
    }
    return request;
}

static void connection_done(struct net_call *net, struct net_response *response);

static void connection_send(struct channel_connection *connection)
{
    struct channel *channel = connection->channel;
    int64_t timeout_ms = broker_setting_kept(channel->node, &channel->node->rpc->timeout_ms);
    connection->net = (struct net_call){
        .api_key = channel->type->api_key,
        .version_min = channel->type->version_min,
        .version_max = channel->type->version_max,
        .timeout_ms = (int32_t)MAX(timeout_ms, 1),
        .build = connection_build,
        .done = connection_done,
    };
    connection_take(connection);
    int result = net_client_send(connection->client, &connection->net);
    assert(result == 0); /* It is the client's only call. */
}

static void connection_done(struct net_call *net, struct net_response *response)
{
    struct channel_connection *connection = container_of(net, struct channel_connection, net);
    struct channel *channel = connection->channel;
    enum kafka_error error = KAFKA_NONE;
    struct list ended;
    list_init(&ended);
    calls_move(&connection->calls, &ended);
    if (response->status !=
        NET_CALL_OK) { /* The senders of queued calls may find another target. */
        error = response->status == NET_CALL_UNSUPPORTED_VERSION ? KAFKA_UNSUPPORTED_VERSION
                                                                 : KAFKA_NETWORK_EXCEPTION;
        calls_move(&channel->queue, &ended);
        channel->queued = 0;
    }
    if (channel->queued > 0) connection_send(connection);
    calls_complete(&ended, error, response->body);
}

static struct channel *channel_get(struct node *node,
                                   int32_t broker_id,
                                   const struct rpc_type *type)
{
    list_foreach (link, &node->rpc->channels) {
        struct channel *channel = container_of(link, struct channel, link);
        if (channel->broker_id == broker_id && channel->type == type) return channel;
    }
    struct channel *channel = mem_get(node->mem, sizeof(*channel));
    if (channel == NULL) return NULL;
    channel->node = node;
    channel->type = type;
    channel->broker_id = broker_id;
    list_init(&channel->queue);
    for (uint32_t i = 0; i < CONNECTIONS_MAX; i++) {
        channel->connections[i].channel = channel;
        list_init(&channel->connections[i].calls);
    }
    list_append(&node->rpc->channels, &channel->link);
    return channel;
}

static bool find_endpoint(struct node *node, int32_t broker_id, struct net_endpoint *out)
{
    const char *listener = node->rpc->listener.name;
    const struct image_node *broker = image_broker(node->image, broker_id);
    const struct image_endpoint *endpoint =
        broker == NULL ? NULL : image_endpoint(broker, view_of_string(listener));
    uint32_t dropped;
    if (endpoint != NULL)
        *out = (struct net_endpoint){endpoint->host, endpoint->port, endpoint->name};
    else if (say_allowed(&node->rpc->endpoint_log, io_now_ms(node->io), &dropped))
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "broker %d does not advertise the listener \"%s\"; inter.broker.listener.name must be the same on all brokers",
            broker_id, listener);
    return endpoint != NULL;
}

static bool remote_send(struct node *node, int32_t broker_id, struct rpc_call *call)
{
    struct net_client_options options = {.client_id = "dohle-coordinator"};
    if (!find_endpoint(node, broker_id, &options.endpoint)) return false;
    struct channel *channel = channel_get(node, broker_id, call->type);
    if (channel == NULL || channel->queued == QUEUE_CALLS_MAX) return false;
    struct channel_connection *idle = NULL;
    for (uint32_t i = 0; idle == NULL && i < CONNECTIONS_MAX; i++)
        if (list_empty(&channel->connections[i].calls)) idle = &channel->connections[i];
    if (idle != NULL && idle->client == NULL && outbound_open(node, options, &idle->client) != 0)
        return false;
    list_append(&channel->queue, &call->link);
    channel->queued++;
    if (idle == NULL) return true;
    net_client_retarget(idle->client, &options.endpoint);
    connection_send(idle);
    return true;
}

void rpc_follow(struct node *node, const struct image_change *change)
{
    if (node->rpc == NULL || change->kind != IMAGE_BROKER || change->before == NULL) return;
    if (change->now != NULL && !((const struct image_node *)change->now)->fenced) return;
    list_foreach (link, &node->rpc->channels) {
        struct channel *channel = container_of(link, struct channel, link);
        if (channel->broker_id != ((const struct image_node *)change->before)->id) continue;
        for (uint32_t i = 0; i < CONNECTIONS_MAX; i++) {
            struct channel_connection *connection = &channel->connections[i];
            if (list_empty(&connection->calls))
                connection->client = net_client_close(connection->client);
            else
                net_client_disconnect(connection->client, "the broker was fenced");
        }
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

static struct rpc *rpc_new(struct node *node)
{
    struct rpc *rpc = mem_get(node->mem, sizeof(*rpc));
    if (rpc == NULL) return NULL;
    rpc->requester.buf = buf_new(node->mem, 0);
    if (rpc->requester.buf == NULL) return mem_put(node->mem, rpc, sizeof(*rpc));
    rpc->requester.shard = node->shard;
    rpc->requester.listener = &rpc->listener;
    rpc->listener.kind = WIRE_BROKER;
    for (uint32_t i = 0; i < node->options.listener_count; i++)
        if (node->options.listeners[i].inter_broker)
            memcpy(rpc->listener.name, node->options.listeners[i].name, sizeof(rpc->listener.name));
    rpc->timeout_ms.name = "request.timeout.ms";
    list_init(&rpc->channels);
    list_init(&rpc->local_calls);
    return rpc;
}

bool rpc_send(struct node *node, struct rpc_target target, struct rpc_call *call)
{
    if (process_closing(node->process)) return false;
    if (node->rpc == NULL) node->rpc = rpc_new(node);
    if (node->rpc == NULL || node->rpc->stopped) return false;
    return target.broker_id == node->options.node_id ? local_send(node, target.shard, call)
                                                     : remote_send(node, target.broker_id, call);
}

void rpc_stop(struct node *node)
{
    if (node->rpc == NULL) return;
    node->rpc->stopped = true;
    list_foreach (link, &node->rpc->local_calls)
        subrequest_cancel(container_of(link, struct rpc_call, link)->subrequest);
    for (struct list *link; (link = list_pop(&node->rpc->channels)) != NULL;) {
        struct channel *channel = container_of(link, struct channel, link);
        for (uint32_t i = 0; i < CONNECTIONS_MAX; i++) {
            (void)net_client_close(channel->connections[i].client);
            calls_move(&channel->connections[i].calls, &channel->queue);
        }
        calls_complete(&channel->queue, KAFKA_NETWORK_EXCEPTION, NULL);
        mem_put(node->mem, channel, sizeof(*channel));
    }
}

bool rpc_idle(const struct node *node)
{
    return node->rpc == NULL || list_empty(&node->rpc->local_calls);
}

void rpc_close(struct node *node)
{
    if (node->rpc == NULL) return;
    assert(node->rpc->stopped && rpc_idle(node));
    buf_release(node->rpc->requester.buf);
    node->rpc = mem_put(node->mem, node->rpc, sizeof(*node->rpc));
}
