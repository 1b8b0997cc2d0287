/* channel.c - see channel.h. */
#include "broker/controller/channel.h"

#include <errno.h>
#include <stdio.h>

#include "broker/controller/channel_inside.h"
#include "broker/outbound.h"
#include "broker/raft/raft.h"
#include "broker/security/authorizer.h"
#include "core/config.h"
#include "gen/allocate_producer_ids_request.h"
#include "gen/tags/console_session.h"
#include "net/listener.h"

#define DEFAULT_TIMEOUT_MS 60000
#define APPLY_WAIT_MS      2000
#define RETRY_MIN_MS       5
#define RETRY_MAX_MS       200

enum queue_kind { QUEUE_HEARTBEAT, QUEUE_BROKER, QUEUE_FORWARDING, QUEUE_CONSOLE, QUEUE_COUNT };

/* The calls of one connection. Only the first is ever in flight. */
struct channel_queue {
    struct channel *channel;
    struct list calls;
    struct net_client *client;
    struct net_call rpc;
    int32_t leader_id;     /* That it was last sent to. */
    int32_t epoch;         /* Of that leader. */
    int16_t inner_version; /* Of the request in the Envelope; -1: the controller has none. */
    int64_t retry_ms;      /* Send nothing to the same leader before then. */
    int64_t backoff_ms;
    int64_t expiry_ms; /* No call times out before then. */
};

struct channel {
    struct node *node;
    struct channel_queue queues[QUEUE_COUNT];
    struct list applying; /* Successful calls that wait for the image. */
    struct controller_validators validators;
    struct channel_stats stats;
    struct say_limit errors;
};

static bool is_local(const struct node *node)
{
    return node->process->controller != NULL && controller_active(node);
}

static struct controller_call *first_call(const struct channel_queue *queue)
{
    assert(!list_empty(&queue->calls));
    return container_of(queue->calls.next, struct controller_call, link);
}

static void enqueue(struct controller_call *call)
{
    struct channel_queue *queue = call->route.queue;
    list_append(&queue->calls, &call->link);
    queue->expiry_ms = MIN(queue->expiry_ms, call->route.deadline_ms);
    queue->channel->stats.waiting++;
    process_wake_metadata(queue->channel->node->process);
}

static struct controller_call *dequeue(struct controller_call *call)
{
    struct channel_queue *queue = call->route.queue;
    if (call == first_call(queue)) net_call_cancel(&queue->rpc);
    list_remove(&call->link);
    queue->channel->stats.waiting--;
    return call;
}

static void fail(struct controller_call *call, int16_t error)
{
    wire_defaults(wire_api(call->api_key)->response, call->out);
    call->done(dequeue(call), error);
}

/* ---- this node's controller ------------------------------------------------------------------ */

static void local_done(struct controller_call *call, int16_t error)
{
    struct channel *channel = call->route.queue->channel;
    call->done = call->route.done;
    if (error != KAFKA_NOT_CONTROLLER || raft_failure(channel->node->process->raft) != NULL) {
        call->done(call, error);
        return;
    }
    wire_defaults(wire_api(call->api_key)->response, call->out);
    channel->stats.retries++;
    enqueue(call);
}

static void send_local(struct node *node, struct controller_call *call)
{
    call->done = local_done;
    controller_submit_local(node, call);
}

/* ---- another node's controller --------------------------------------------------------------- */

static void back_off(struct channel_queue *queue)
{
    queue->backoff_ms = MIN(queue->backoff_ms * 2 + RETRY_MIN_MS, RETRY_MAX_MS);
    queue->retry_ms = io_now_ms(queue->channel->node->io) + queue->backoff_ms;
    queue->channel->stats.retries++;
}

static void deny_for_lack_of_groups(struct channel_queue *queue, struct controller_call *call)
{
    struct node *node = queue->channel->node;
    uint32_t dropped;
    if (say_allowed(&queue->channel->errors, io_now_ms(node->io), &dropped))
        say(node->say, SAY_WARN, SAY_IN_AUTHORIZER,
            "denied a %s request, because controller %d would ignore a DENY ACL of the client's groups; upgrade the controllers, or remove that ACL with `dohle acl remove`",
            wire_api(call->api_key)->name, queue->leader_id);
    fail(call, KAFKA_CLUSTER_AUTHORIZATION_FAILED);
}

static void remote_done(struct net_call *rpc, struct net_response *response)
{
    struct channel_queue *queue = container_of(rpc, struct channel_queue, rpc);
    struct node *node = queue->channel->node;
    struct controller_call *call = first_call(queue);
    int16_t error = KAFKA_NOT_CONTROLLER;
    uint32_t dropped;
    process_wake_metadata(node->process);
    if (response->status == NET_CALL_OK)
        error = channel_take_response(call, queue->inner_version, response);
    else if (response->status == NET_CALL_UNSUPPORTED_VERSION || queue->inner_version < 0)
        error = KAFKA_UNSUPPORTED_VERSION;
    if (error == KAFKA_NOT_CONTROLLER) {
        back_off(queue);
        return;
    }
    queue->backoff_ms = 0;
    if (error == KAFKA_NONE) {
        call->route.deadline_ms = io_now_ms(node->io) + APPLY_WAIT_MS;
        list_append(&queue->channel->applying, &dequeue(call)->link);
        return;
    }
    if (error == KAFKA_PRINCIPAL_DESERIALIZATION_FAILURE && call->client != NULL &&
        authorizer_needs_groups(call->client)) {
        deny_for_lack_of_groups(queue, call);
        return;
    }
    if (say_allowed(&queue->channel->errors, io_now_ms(node->io), &dropped))
        say(node->say, SAY_WARN, SAY_IN_BROKER, "%s request to controller %d failed: %s",
            wire_api(call->api_key)->name, queue->leader_id, kafka_error_name(error));
    /* An error of the Envelope concerns this broker, and would mislead its client. */
    if (error != KAFKA_UNSUPPORTED_VERSION) error = KAFKA_UNKNOWN_SERVER_ERROR;
    fail(call, error);
}

/* The oldest version that loses nothing of the request. */
static int16_t oldest_version(const struct controller_call *call)
{
    const struct wire_api *api = wire_api(call->api_key);
    int16_t version = (int16_t)MAX(call->version, api->served_min);
    while (version > api->served_min &&
           wire_unsupported(wire_form(api->request, (int16_t)(version - 1)), call->in) == NULL)
        version--;
    return version;
}

static const void *build_envelope(struct net_call *rpc, int16_t version, struct arena *scratch)
{
    struct channel_queue *queue = container_of(rpc, struct channel_queue, rpc);
    const struct controller_call *call = first_call(queue);
    int16_t oldest = oldest_version(call);
    (void)version;
    queue->inner_version = net_client_version(queue->client, call->api_key, oldest,
                                              (int16_t)MAX(call->version, oldest));
    return queue->inner_version < 0
               ? NULL
               : channel_envelope(queue->channel->node, call, queue->inner_version, scratch);
}

static void on_peer_event(void *process, enum net_peer_event event)
{
    if (event == NET_PEER_CLOSED) process_wake_metadata(process);
}

static bool connect_to(struct channel_queue *queue, const struct raft_leader *leader)
{
    struct node *node = queue->channel->node;
    char id[12];
    struct net_client_options options = {
        .endpoint = {leader->host, leader->port, VIEW("CONTROLLER")},
        .client_id = id,
        .backoff_max_ms = RETRY_MAX_MS,
    };
    struct view names = config_list(broker_setting(node, VIEW("controller.listener.names"))), name;
    if (config_list_next(&names, &name)) options.endpoint.listener = name;
    (void)snprintf(id, sizeof(id), "%d", node->options.node_id);
    if (queue->client == NULL && outbound_open(node, options, &queue->client) != 0) return false;
    net_client_watch(queue->client, on_peer_event, node->process);
    net_client_retarget(queue->client, &options.endpoint);
    return true;
}

static void send_remote(struct channel_queue *queue, const struct raft_leader *leader)
{
    struct controller_call *call = first_call(queue);
    int64_t timeout_ms =
        broker_setting_number(queue->channel->node, "controller.socket.timeout.ms");
    call->route.remote = true;
    queue->leader_id = leader->id;
    queue->epoch = quorum_epoch(raft_quorum(queue->channel->node->process->raft));
    queue->inner_version = 0;
    queue->rpc = (struct net_call){.timeout_ms = (int32_t)MAX(timeout_ms, 1), .done = remote_done};
    if (channel_enveloped(call)) {
        queue->rpc.api_key = API_ENVELOPE;
        queue->rpc.build = build_envelope;
    } else {
        queue->rpc.api_key = call->api_key;
        queue->rpc.version_min = oldest_version(call);
        queue->rpc.version_max = call->version;
        queue->rpc.request = call->in;
    }
    if (!connect_to(queue, leader) || net_client_send(queue->client, &queue->rpc) != 0)
        back_off(queue);
}

/* ---- routing --------------------------------------------------------------------------------- */

static void expire(struct channel_queue *queue, int64_t now_ms)
{
    struct list *next;
    queue->expiry_ms = INT64_MAX;
    for (struct list *link = queue->calls.next; link != &queue->calls; link = next) {
        struct controller_call *call = container_of(link, struct controller_call, link);
        next = link->next; /* A callback can only append. */
        if (call->route.deadline_ms > now_ms) {
            queue->expiry_ms = MIN(queue->expiry_ms, call->route.deadline_ms);
        } else {
            queue->channel->stats.timeouts++;
            fail(call, KAFKA_REQUEST_TIMED_OUT);
        }
    }
}

static int64_t queue_turn(struct channel_queue *queue)
{
    struct node *node = queue->channel->node;
    int64_t now_ms = io_now_ms(node->io);
    if (queue->expiry_ms <= now_ms) expire(queue, now_ms);
    while (!list_empty(&queue->calls) && is_local(node))
        send_local(node, dequeue(first_call(queue)));
    if (list_empty(&queue->calls)) return INT64_MAX;
    struct raft_leader leader = raft_leader(node->process->raft);
    if (leader.id < 0 || leader.id == node->options.node_id || leader.host.size == 0)
        return queue->expiry_ms;
    if (leader.id != queue->leader_id) { /* The previous leader may never respond. */
        net_call_cancel(&queue->rpc);
        queue->retry_ms = queue->backoff_ms = 0;
    }
    if (!net_call_pending(&queue->rpc) && queue->retry_ms <= now_ms) send_remote(queue, &leader);
    return net_call_pending(&queue->rpc) ? queue->expiry_ms
                                         : MIN(queue->expiry_ms, queue->retry_ms);
}

/* Returns the next deadline. */
static int64_t finish_applied(struct channel *channel, int64_t now_ms)
{
    int64_t next_ms = INT64_MAX;
    struct list *next;
    for (struct list *link = channel->applying.next; link != &channel->applying; link = next) {
        struct controller_call *call = container_of(link, struct controller_call, link);
        next = link->next;
        if (call->route.deadline_ms > now_ms && !channel_applied(channel->node->image, call)) {
            next_ms = MIN(next_ms, call->route.deadline_ms);
        } else {
            list_remove(link);
            call->done(call, KAFKA_NONE);
        }
    }
    return next_ms;
}

int64_t channel_turn(struct node *node)
{
    struct channel *channel = node->process->channel;
    int64_t next_ms = finish_applied(channel, io_now_ms(node->io));
    if (raft_failure(node->process->raft) != NULL) {
        channel_stop(node);
        return INT64_MAX;
    }
    for (uint32_t i = 0; i < QUEUE_COUNT && channel->stats.waiting > 0; i++)
        next_ms = sooner_ms(next_ms, queue_turn(&channel->queues[i]));
    return next_ms;
}

static enum queue_kind queue_for(const struct controller_call *call)
{
    if (channel_enveloped(call) || call->api_key == API_CREATE_TOPICS) return QUEUE_FORWARDING;
    if (call->api_key == API_BROKER_HEARTBEAT || call->api_key == API_BROKER_REGISTRATION)
        return QUEUE_HEARTBEAT;
    if (call->api_key == API_ALLOCATE_PRODUCER_IDS &&
        console_session_request_present(
            ((const struct allocate_producer_ids_request *)call->in)->tags))
        return QUEUE_CONSOLE;
    return QUEUE_BROKER;
}

void controller_submit(struct node *node, struct controller_call *call)
{
    assert(node->index == 0);
    if (call->client != NULL && call->client->listener->kind == WIRE_CONTROLLER) {
        controller_submit_local(node, call);
        return;
    }
    call->route = (struct controller_route){
        .queue = &node->process->channel->queues[queue_for(call)],
        .deadline_ms =
            io_now_ms(node->io) + (call->timeout_ms > 0 ? call->timeout_ms : DEFAULT_TIMEOUT_MS),
        .done = call->done,
    };
    if (is_local(node) && list_empty(&call->route.queue->calls))
        send_local(node, call);
    else
        enqueue(call);
}

const struct controller_validators *channel_validators(const struct node *node)
{
    return &node->process->channel->validators;
}

int channel_open(struct node *node, struct controller_validators validators)
{
    struct channel *channel = mem_get(node->mem, sizeof(*channel));
    if (channel == NULL) return -ENOMEM;
    channel->node = node;
    channel->validators = validators;
    list_init(&channel->applying);
    for (uint32_t i = 0; i < QUEUE_COUNT; i++) {
        channel->queues[i].channel = channel;
        list_init(&channel->queues[i].calls);
    }
    node->process->channel = channel;
    return 0;
}

void channel_stop(struct node *node)
{
    (void)finish_applied(node->process->channel, INT64_MAX);
    for (uint32_t i = 0; i < QUEUE_COUNT; i++) {
        struct channel_queue *queue = &node->process->channel->queues[i];
        while (!list_empty(&queue->calls))
            fail(first_call(queue), KAFKA_NOT_CONTROLLER);
        queue->client = net_client_close(queue->client);
    }
}

void channel_close(struct node *node)
{
    struct channel *channel = node->process->channel;
    if (channel == NULL) return;
    assert(channel->stats.waiting == 0);
    node->process->channel = mem_put(node->mem, channel, sizeof(*channel));
}

bool channel_lacks_heartbeat_connection(const struct node *node)
{
    const struct channel_queue *queue = &node->process->channel->queues[QUEUE_HEARTBEAT];
    int32_t leader_id = raft_leader(node->process->raft).id;
    if (leader_id < 0 || leader_id == node->options.node_id) return false;
    return queue->client == NULL || !net_client_status(queue->client).connected ||
           queue->epoch != quorum_epoch(raft_quorum(node->process->raft));
}

bool channel_standalone(const struct node *node)
{
    return raft_sole_voter(node->process->raft) && image_count(node->image, IMAGE_BROKER) <= 1;
}

struct channel_stats channel_stats(const struct node *node)
{
    return node->process->channel->stats;
}
