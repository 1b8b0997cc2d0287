/* rpc.c - see rpc.h. All state is allocated on first use.
 *
 * A request that has waited for STALLED_MS does not count towards REQUESTS_MAX. Further calls for
 * its partitions wait for it, and calls for other partitions get another connection. */
#include "broker/shard/rpc.h"

#include "broker/outbound.h"
#include "broker/shard/rpc_private.h"
#include "broker/shard/shards.h"
#include "net/subrequest.h"

/* A peer handles one request of a connection at a time, and most of these wait for replication. */
#define REQUESTS_MAX      4u
#define CONNECTIONS_MAX   32u
#define STALLED_MS        500
#define SHORT_QUEUE_CALLS 16u
#define BATCH_CALLS_MAX   128u
#define QUEUE_CALLS_MAX   65536u

struct channel_connection {
    struct channel *channel;
    struct net_client *client; /* NULL until it is needed. */
    struct net_call net;
    struct list calls;  /* In the request in flight. */
    struct list behind; /* Not sent: they need the same partitions as that stalled request. */
    int64_t sent_ms;
};

/* The calls of one type to one broker. Types do not share connections, because a request of one may
 * wait at the peer for a request of another. For a peer with connection limits, the first shard has
 * shared channels instead, each for one group of calls of all shards. */
struct channel {
    struct list link;
    struct node *node;
    const struct rpc_type *type; /* NULL in a shared channel. */
    enum peer_call_group group;
    int32_t broker_id;
    uint32_t queued; /* In `queue` and in each `behind`. */
    struct list queue;
    struct shard_timer retry; /* While calls are in `queue`, and after a config change. */
    uint32_t count;  /* Of `connections`. Above REQUESTS_MAX if the calls have a partitions_hash. */
    uint32_t usable; /* So many of them may be opened. */
    struct channel_connection connections[];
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

/* -1: the topic does not exist. */
static int32_t partition_of_key(const struct node *node, struct view topic, struct view key)
{
    const struct image_topic *found = image_topic(node->image, topic);
    if (found == NULL || found->partition_count <= 0) return -1;
    return (int32_t)shards_key_partition(key, (uint32_t)found->partition_count);
}

enum kafka_error rpc_find_coordinator(const struct node *node,
                                      struct view topic,
                                      struct view key,
                                      struct rpc_target *out)
{
    int32_t partition = partition_of_key(node, topic, key);
    bool led = partition >= 0 && rpc_find_leader(node, topic, partition, out) == KAFKA_NONE;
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

static uint64_t hash_of(struct list *link)
{
    return container_of(link, struct rpc_call, link)->partitions_hash;
}

static const struct rpc_type *type_of(struct list *link)
{
    return container_of(link, struct rpc_call, link)->type;
}

static void connection_take(struct channel_connection *connection, struct list *link)
{
    list_remove(link);
    list_append(&connection->calls, link);
    connection->channel->queued--;
}

static bool is_stalled(const struct channel_connection *connection)
{
    return !list_empty(&connection->calls) && connection->channel->usable > REQUESTS_MAX &&
           io_now_ms(connection->channel->node->io) - connection->sent_ms >= STALLED_MS;
}

/* A stalled request that has only calls with this hash, or NULL. */
static struct channel_connection *stalled_on(struct channel *channel, uint64_t partitions_hash)
{
    for (uint32_t i = 0; i < channel->count; i++) {
        struct channel_connection *connection = &channel->connections[i];
        if (!is_stalled(connection)) continue;
        struct list *link = connection->calls.next;
        while (link != &connection->calls && hash_of(link) == partitions_hash)
            link = link->next;
        if (link == &connection->calls) return connection;
    }
    return NULL;
}

/* Beside a stalled request, a batch is for one set of partitions. A long queue is batched anyway,
 * because then the whole peer is slow. */
static bool may_mix_partitions(const struct channel *channel, uint64_t partitions_hash)
{
    uint32_t stalled = 0, others = 0;
    for (uint32_t i = 0; i < channel->count; i++)
        stalled += is_stalled(&channel->connections[i]);
    if (stalled == 0) return true;
    list_foreach (link, &channel->queue)
        if (hash_of(link) != partitions_hash && ++others > SHORT_QUEUE_CALLS) return true;
    return false;
}

/* The connection has one call. Those that have queued meanwhile join it. Returns the new count. */
static size_t connection_fill(struct channel_connection *connection)
{
    struct channel *channel = connection->channel;
    size_t count = 1;
    const struct rpc_type *type = type_of(connection->calls.next);
    if (type->item_bytes == 0 || list_empty(&channel->queue)) return count;
    uint64_t hash = hash_of(connection->calls.next);
    bool mixed = may_mix_partitions(channel, hash);
    list_foreach (link, &channel->queue) {
        const struct rpc_call *next = container_of(link, struct rpc_call, link);
        if (count == BATCH_CALLS_MAX || batch_has(&connection->calls, next->batch_key)) break;
        if (next->type != type || (!mixed && next->partitions_hash != hash)) continue;
        connection_take(connection, link);
        count++;
    }
    return count;
}

static enum peer_limit limit_of(struct node *node, int32_t broker_id)
{
    return peer_limits_of(&node->rpc->limits, node, broker_id);
}

/* Transaction calls are batched, so one connection is enough for them. */
static uint32_t usable_connections(const struct channel *channel)
{
    enum peer_limit limit = limit_of(channel->node, channel->broker_id);
    if (limit == PEER_LIMIT_NONE) return channel->count;
    bool batched =
        channel->group == PEER_CALLS_ADD_PARTITIONS || channel->group == PEER_CALLS_MARKERS;
    return limit == PEER_LIMIT_LOW || batched ? 1 : REQUESTS_MAX;
}

/* Close the idle connections that were opened before the peer's limit was set or lowered. */
static void close_excess_connections(struct channel *channel)
{
    if (limit_of(channel->node, channel->broker_id) == PEER_LIMIT_NONE) return;
    for (uint32_t i = channel->type == NULL ? channel->usable : 0; i < channel->count; i++) {
        struct channel_connection *connection = &channel->connections[i];
        if (list_empty(&connection->calls))
            connection->client = net_client_close(connection->client);
    }
}

static const void *connection_build(struct net_call *net, int16_t version, struct arena *scratch)
{
    struct channel_connection *connection = container_of(net, struct channel_connection, net);
    struct channel *channel = connection->channel;
    const struct rpc_type *type = type_of(connection->calls.next);
    const void *first = container_of(connection->calls.next, struct rpc_call, link)->request;
    peer_limits_learn(&channel->node->rpc->limits, channel->node, channel->broker_id,
                      peer_limits_server(connection->client));
    channel->usable = usable_connections(channel);
    connection->sent_ms = io_now_ms(channel->node->io);
    size_t count = connection_fill(connection);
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
    const struct rpc_type *type = type_of(channel->queue.next);
    connection->net = (struct net_call){
        .api_key = type->api_key,
        .version_min = type->version_min,
        .version_max = type->version_max,
        .timeout_ms = (int32_t)MAX(timeout_ms, 1),
        .build = connection_build,
        .done = connection_done,
    };
    connection->sent_ms = INT64_MAX; /* Connecting is no stall of a partition. */
    connection_take(connection, channel->queue.next);
    int result = net_client_send(connection->client, &connection->net);
    assert(result == 0); /* It is the client's only call. */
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

/* NULL: no further request may start now. */
static struct channel_connection *idle_connection(struct channel *channel)
{
    struct channel_connection *idle = NULL;
    uint32_t requests = 0;
    for (uint32_t i = channel->usable; i-- > 0;) {
        struct channel_connection *connection = &channel->connections[i];
        if (list_empty(&connection->calls))
            idle = connection;
        else
            requests += !is_stalled(connection);
    }
    return requests < REQUESTS_MAX ? idle : NULL;
}

/* False: no memory, or the broker has no endpoint. */
static bool connection_prepare(struct channel_connection *connection)
{
    struct channel *channel = connection->channel;
    struct net_client_options options = {.client_id = "dohle-coordinator"};
    if (!find_endpoint(channel->node, channel->broker_id, &options.endpoint)) return false;
    if (connection->client == NULL &&
        outbound_open(channel->node, options, &connection->client) != 0)
        return false;
    net_client_retarget(connection->client, &options.endpoint);
    return true;
}

/* Send the queued calls that may start. Completes none. False: a connection could not be opened. */
static bool channel_dispatch(struct channel *channel)
{
    struct node *node = channel->node;
    channel->usable = usable_connections(channel);
    while (!list_empty(&channel->queue)) {
        struct channel_connection *connection = stalled_on(channel, hash_of(channel->queue.next));
        if (connection != NULL) {
            list_append(&connection->behind, list_pop(&channel->queue));
            continue;
        }
        connection = idle_connection(channel);
        if (connection == NULL || !connection_prepare(connection)) {
            shard_timer_set(node->shard, &channel->retry, io_now_ms(node->io) + STALLED_MS / 4);
            close_excess_connections(channel);
            return connection == NULL;
        }
        connection_send(connection);
    }
    shard_timer_cancel(&channel->retry);
    close_excess_connections(channel);
    return true;
}

static void channel_take_queued(struct channel *channel, struct list *out)
{
    for (uint32_t i = 0; i < channel->count; i++)
        calls_move(&channel->connections[i].behind, out);
    calls_move(&channel->queue, out);
    channel->queued = 0;
}

static void retry_due(struct shard *shard, struct shard_timer *timer)
{
    struct channel *channel = container_of(timer, struct channel, retry);
    struct list failed;
    list_init(&failed);
    if (!channel_dispatch(channel)) channel_take_queued(channel, &failed);
    calls_complete(&failed, KAFKA_NETWORK_EXCEPTION, NULL);
}

static void connection_done(struct net_call *net, struct net_response *response)
{
    struct channel_connection *connection = container_of(net, struct channel_connection, net);
    struct channel *channel = connection->channel;
    struct node *node = channel->node;
    enum kafka_error error = KAFKA_NONE;
    struct list ended;
    list_init(&ended);
    calls_move(&connection->calls, &ended);
    calls_move(&connection->behind, &channel->queue);
    if (response->status != NET_CALL_OK) {
        error = response->status == NET_CALL_UNSUPPORTED_VERSION ? KAFKA_UNSUPPORTED_VERSION
                                                                 : KAFKA_NETWORK_EXCEPTION;
        if (error == KAFKA_NETWORK_EXCEPTION || channel->type != NULL)
            channel_take_queued(channel, &ended); /* Their senders may find another target. */
    } else if (channel->type == NULL) {
        node->rpc->response =
            rpc_relay_keep(node->mem, response, peer_limits_server(connection->client));
    }
    (void)channel_dispatch(channel); /* The timer tries again. */
    calls_complete(&ended, error, response->body);
    node->rpc->response = rpc_relay_release(node->mem, node->rpc->response);
}

static size_t channel_bytes(uint32_t connection_count)
{
    return sizeof(struct channel) + connection_count * sizeof(struct channel_connection);
}

static enum peer_call_group group_of(const struct rpc_call *call)
{
    int16_t key = call->type->api_key;
    if (key == API_ADD_PARTITIONS_TO_TXN) return PEER_CALLS_ADD_PARTITIONS;
    if (key == API_WRITE_TXN_MARKERS) return PEER_CALLS_MARKERS;
    if (key >= API_INITIALIZE_SHARE_GROUP_STATE && key <= API_READ_SHARE_GROUP_STATE_SUMMARY)
        return PEER_CALLS_SHARE_STATE;
    return PEER_CALLS_OTHER;
}

/* `type` is the call's, or NULL for a shared channel. NULL: no memory. */
static struct channel *channel_get(struct node *node,
                                   int32_t broker_id,
                                   const struct rpc_type *type,
                                   const struct rpc_call *call)
{
    enum peer_call_group group = group_of(call);
    list_foreach (link, &node->rpc->channels) {
        struct channel *channel = container_of(link, struct channel, link);
        if (channel->broker_id == broker_id && channel->type == type && channel->group == group)
            return channel;
    }
    uint32_t count = call->partitions_hash != 0 ? CONNECTIONS_MAX : REQUESTS_MAX;
    struct channel *channel = mem_get(node->mem, channel_bytes(count));
    if (channel == NULL) return NULL;
    channel->node = node;
    channel->type = type;
    channel->group = group;
    channel->broker_id = broker_id;
    channel->count = count;
    list_init(&channel->queue);
    shard_timer_init(&channel->retry, retry_due);
    for (uint32_t i = 0; i < count; i++) {
        channel->connections[i].channel = channel;
        list_init(&channel->connections[i].calls);
        list_init(&channel->connections[i].behind);
    }
    list_append(&node->rpc->channels, &channel->link);
    return channel;
}

static bool channel_send(struct channel *channel, struct rpc_call *call)
{
    if (channel == NULL || channel->queued == QUEUE_CALLS_MAX) return false;
    list_append(&channel->queue, &call->link);
    channel->queued++;
    if (channel_dispatch(channel)) return true;
    list_remove(&call->link); /* As the last, it is still queued. */
    channel->queued--;
    return false;
}

static bool remote_send(struct node *node, int32_t broker_id, struct rpc_call *call)
{
    if (limit_of(node, broker_id) == PEER_LIMIT_NONE)
        return channel_send(channel_get(node, broker_id, call->type, call), call);
    if (node->index == 0) return rpc_send_shared(node, broker_id, call);
    struct net_endpoint endpoint;
    return find_endpoint(node, broker_id, &endpoint) && rpc_relay_send(node, broker_id, call);
}

/* A connection limit may have changed. The new value can be read once the change is applied. */
static void follow_configs(struct node *node, const struct image_change *change)
{
    const struct image_configs *configs =
        (const struct image_configs *)(change->now != NULL ? change->now : change->before);
    if (configs->type != IMAGE_RESOURCE_BROKER) return;
    list_foreach (link, &node->rpc->channels)
        shard_timer_set(node->shard, &container_of(link, struct channel, link)->retry,
                        io_now_ms(node->io));
}

void rpc_follow(struct node *node, const struct image_change *change)
{
    if (node->rpc == NULL) return;
    if (change->kind == IMAGE_CONFIGS) follow_configs(node, change);
    if (change->kind != IMAGE_BROKER || change->before == NULL) return;
    if (change->now != NULL && !((const struct image_node *)change->now)->fenced) return;
    list_foreach (link, &node->rpc->channels) {
        struct channel *channel = container_of(link, struct channel, link);
        if (channel->broker_id != ((const struct image_node *)change->before)->id) continue;
        for (uint32_t i = 0; i < channel->count; i++) {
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

/* False: the node is stopping, or there is no memory. */
static bool ensure_open(struct node *node)
{
    if (process_closing(node->process)) return false;
    if (node->rpc == NULL) node->rpc = rpc_new(node);
    return node->rpc != NULL && !node->rpc->stopped;
}

bool rpc_send_shared(struct node *node, int32_t broker_id, struct rpc_call *call)
{
    assert(node->index == 0);
    return ensure_open(node) && channel_send(channel_get(node, broker_id, NULL, call), call);
}

bool rpc_send(struct node *node, struct rpc_target target, struct rpc_call *call)
{
    if (!ensure_open(node)) return false;
    return target.broker_id == node->options.node_id ? local_send(node, target.shard, call)
                                                     : remote_send(node, target.broker_id, call);
}

bool rpc_send_to_coordinator(struct node *node,
                             struct view topic,
                             struct view key,
                             struct rpc_call *call)
{
    struct rpc_target target;
    int32_t partition = partition_of_key(node, topic, key);
    if (partition < 0 || rpc_find_leader(node, topic, partition, &target) != KAFKA_NONE)
        return false;
    call->partitions_hash = (uint64_t)partition + 1;
    return rpc_send(node, target, call);
}

void rpc_stop(struct node *node)
{
    if (node->rpc == NULL) return;
    node->rpc->stopped = true;
    list_foreach (link, &node->rpc->local_calls)
        subrequest_cancel(container_of(link, struct rpc_call, link)->subrequest);
    for (struct list *link; (link = list_pop(&node->rpc->channels)) != NULL;) {
        struct channel *channel = container_of(link, struct channel, link);
        shard_timer_cancel(&channel->retry);
        for (uint32_t i = 0; i < channel->count; i++) {
            (void)net_client_close(channel->connections[i].client);
            calls_move(&channel->connections[i].calls, &channel->queue);
            calls_move(&channel->connections[i].behind, &channel->queue);
        }
        calls_complete(&channel->queue, KAFKA_NETWORK_EXCEPTION, NULL);
        mem_put(node->mem, channel, channel_bytes(channel->count));
    }
}

bool rpc_idle(const struct node *node)
{
    return node->rpc == NULL ||
           (list_empty(&node->rpc->local_calls) && node->rpc->relayed_count == 0);
}

void rpc_close(struct node *node)
{
    if (node->rpc == NULL) return;
    assert(node->rpc->stopped && rpc_idle(node));
    buf_release(node->rpc->requester.buf);
    peer_limits_free(&node->rpc->limits, node->mem);
    node->rpc = mem_put(node->mem, node->rpc, sizeof(*node->rpc));
}
