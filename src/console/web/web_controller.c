/* web_controller.c - see web_controller.h. */
#include "console/web/web_controller.h"

#include <stdlib.h>

#include "broker/broker.h"
#include "broker/controller/controller.h"
#include "broker/raft/raft.h"
#include "gen/allocate_producer_ids_request.h"
#include "gen/allocate_producer_ids_response.h"
#include "sys/clock.h"
#include "sys/memory.h"
#include "sys/platform/platform.h"

/* The console's thread and the first shard share it, and the last of them frees it. */
struct exchange {
    struct controller_call call;
    struct allocate_producer_ids_request in;
    struct allocate_producer_ids_response out;
    struct mem mem;
    struct arena arena;

    pthread_mutex_t lock; /* For the rest. */
    pthread_cond_t completed;
    enum { EXCHANGE_PENDING, EXCHANGE_COMPLETE, EXCHANGE_ABANDONED } state;
    int16_t error;
};

static void exchange_free(struct exchange *exchange)
{
    arena_free(&exchange->arena);
    pthread_cond_destroy(&exchange->completed);
    pthread_mutex_destroy(&exchange->lock);
    free(exchange);
}

static void complete(struct controller_call *call, int16_t error)
{
    struct exchange *exchange = container_of(call, struct exchange, call);
    pthread_mutex_lock(&exchange->lock);
    assert(exchange->state != EXCHANGE_COMPLETE);
    bool abandoned = exchange->state == EXCHANGE_ABANDONED;
    exchange->state = EXCHANGE_COMPLETE;
    exchange->error = error;
    pthread_cond_signal(&exchange->completed);
    pthread_mutex_unlock(&exchange->lock);
    if (abandoned) exchange_free(exchange);
}

static void submit(struct shard *shard, void *argument)
{
    struct controller_call *call = argument;
    struct node *node = node_of(shard);
    call->arrived_ms = io_now_ms(node->io);
    if (node->process->state > PROCESS_DRAINING || raft_failure(node->process->raft) != NULL) {
        complete(call, KAFKA_NOT_CONTROLLER);
    } else {
        controller_submit(node, call);
    }
}

/* False: the shard now owns the exchange. */
static bool await(struct exchange *exchange, int64_t until_ms)
{
    pthread_mutex_lock(&exchange->lock);
    while (exchange->state == EXCHANGE_PENDING && clock_now_ms() < until_ms)
        (void)platform_condition_wait(&exchange->completed, &exchange->lock, until_ms);
    bool completed = exchange->state == EXCHANGE_COMPLETE;
    if (!completed) exchange->state = EXCHANGE_ABANDONED;
    pthread_mutex_unlock(&exchange->lock);
    return completed;
}

enum web_controller_result web_controller_send(struct web_call *call,
                                               const struct console_session_request *request,
                                               struct web_deadlines deadlines,
                                               struct console_session *out)
{
    struct exchange *exchange = calloc(1, sizeof(*exchange));
    if (exchange == NULL) return WEB_CONTROLLER_UNKNOWN;
    pthread_mutex_init(&exchange->lock, NULL);
    platform_condition_init(&exchange->completed);
    memory_init(&exchange->mem, 0);
    arena_init(&exchange->arena, &exchange->mem, 0);
    wire_defaults(&wire_allocate_producer_ids_response, &exchange->out);
    exchange->in = (struct allocate_producer_ids_request){
        .broker_id = -1,
        .broker_epoch = -1,
        .tags = console_session_request_encode(&exchange->arena, request)};
    exchange->call = (struct controller_call){.api_key = wire_allocate_producer_ids_request.api_key,
                                              .in = &exchange->in,
                                              .out = &exchange->out,
                                              .arena = &exchange->arena,
                                              .timeout_ms = deadlines.delivery_ms,
                                              .done = complete};
    bool sent = !exchange->arena.failed && console_on_shard(call->http, 0, submit, &exchange->call);
    if (sent && !await(exchange, clock_now_ms() + deadlines.wait_ms)) return WEB_CONTROLLER_UNKNOWN;
    enum web_controller_result result = WEB_CONTROLLER_UNKNOWN;
    if (sent && exchange->error == KAFKA_NONE) {
        struct view tags = arena_copy(&call->arena, exchange->out.tags);
        if (!call->arena.failed)
            result = console_session_read(tags, out) ? WEB_CONTROLLER_DONE : WEB_CONTROLLER_REFUSED;
    }
    exchange_free(exchange);
    return result;
}
