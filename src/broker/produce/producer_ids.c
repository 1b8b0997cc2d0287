/* producer_ids.c - InitProducerId for idempotent producers, from blocks of the controller.
 *
 * A block of 1,000 ids is asked of the controller; requests that come while it is on its way wait
 * for it. The transaction coordinator gets its ids here too. */
#include "broker/broker.h"
#include "broker/controller/controller.h"
#include "broker/produce/produce.h"
#include "broker/security/auth.h"
#include "broker/shard/rpc.h"
#include "core/metadata/copies.h"
#include "gen/allocate_producer_ids_request.h"
#include "gen/allocate_producer_ids_response.h"
#include "gen/init_producer_id_request.h"
#include "gen/init_producer_id_response.h"

/* The block being asked for, one at a time per node. */
struct block_call {
    struct controller_call call;
    struct node *node;
    struct arena arena;
    struct allocate_producer_ids_request in;
    struct allocate_producer_ids_response out;
};

struct id_wait {
    struct list link;
    struct request *request;
    struct init_producer_id_response *response;
};

static void id_give(struct node *node, struct id_wait *wait)
{
    wait->response->producer_id = node->produces->ids.next++;
    wait->response->producer_epoch = 0;
    request_reply(wait->request, wait->response);
}

static void ids_refuse(struct node *node, int16_t error)
{
    struct list *link;
    while ((link = list_pop(&node->produces->ids.waits)) != NULL) {
        struct id_wait *wait = container_of(link, struct id_wait, link);
        wait->response->error_code = error;
        request_error(wait->request, error);
        request_reply(wait->request, wait->response);
    }
}

static bool block_ask(struct node *node);

static void block_done(struct controller_call *call, int16_t error)
{
    struct block_call *block = container_of(call, struct block_call, call);
    struct node *node = block->node;
    if (error == KAFKA_NONE) error = block->out.error_code;
    node->produces->ids.requested = false;
    if (error == KAFKA_NONE) {
        node->produces->ids.next = block->out.producer_id_start;
        node->produces->ids.end = block->out.producer_id_start + block->out.producer_id_len;
    }
    arena_free(&block->arena);
    mem_put(node->mem, block, sizeof(*block));
    if (error != KAFKA_NONE) {
        ids_refuse(node,
                   KAFKA_COORDINATOR_LOAD_IN_PROGRESS); /* Retriable for every client, as Kafka. */
        return;
    }
    struct list *link;
    while (node->produces->ids.next < node->produces->ids.end &&
           (link = list_pop(&node->produces->ids.waits)) != NULL)
        id_give(node, container_of(link, struct id_wait, link));
    if (!list_empty(&node->produces->ids.waits) && !block_ask(node))
        ids_refuse(node, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
}

static bool block_ask(struct node *node)
{
    if (node->produces->ids.requested) return true;
    struct block_call *block = mem_get(node->mem, sizeof(*block));
    if (block == NULL) return false;
    block->node = node;
    arena_init(&block->arena, node->mem, 0);
    wire_defaults(&wire_allocate_producer_ids_request, &block->in);
    wire_defaults(&wire_allocate_producer_ids_response, &block->out);
    block->in.broker_id = node->options.node_id;
    block->in.broker_epoch = node->broker_epoch;
    block->call = (struct controller_call){
        .api_key = wire_allocate_producer_ids_request.api_key,
        .in = &block->in,
        .out = &block->out,
        .arena = &block->arena,
        .arrived_ms = io_now_ms(node->io),
        .done = block_done,
    };
    node->produces->ids.requested = true;
    controller_submit(node, &block->call);
    return true;
}

static void id_gone(struct request *request)
{
    struct id_wait *wait = request->parked;
    list_remove(&wait->link);
    request_finish(request);
}

void producer_ids_allocate(struct request *request)
{
    const struct init_producer_id_request *in = request->message;
    struct node *node = node_of(request->shard);
    struct init_producer_id_response *out = request_response(request);
    struct id_wait *wait = broker_array(request, 1, sizeof(*wait));
    if (out == NULL || wait == NULL) {
        request_close(request, "not enough memory for the response");
        return;
    }
    *wait = (struct id_wait){.request = request, .response = out};
    list_init(&wait->link);
    out->producer_id = -1;
    out->producer_epoch = -1;
    if (request->version >= 3 && (in->producer_id < 0) != (in->producer_epoch < 0))
        out->error_code = KAFKA_INVALID_REQUEST; /* Both are known, or neither. */
    else if (!rpc_is_local(request) &&
             !auth_probe(request, AUTH_IDEMPOTENT_WRITE, AUTH_CLUSTER, AUTH_CLUSTER_NAME) &&
             !auth_allows_any(request, AUTH_WRITE, AUTH_TOPIC))
        out->error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    if (out->error_code != KAFKA_NONE) {
        request_error(request, out->error_code);
        request_reply(request, out);
        return;
    }
    if (node->produces->ids.next < node->produces->ids.end &&
        node->produces->ids.next >= copies_producer_id_min(node->image)) {
        id_give(node, wait);
        return;
    }
    request->parked = wait;
    request->gone = id_gone;
    list_append(&node->produces->ids.waits, &wait->link);
    if (!block_ask(node)) ids_refuse(node, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
}
