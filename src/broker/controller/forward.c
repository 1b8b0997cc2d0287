/* forward.c - hands a client's request to the controller and sends its response. */
#include "broker/broker.h"
#include "broker/controller/controller_steps.h"

struct forwarded {
    struct controller_call call;
    struct request *request;
    void (*finish)(struct request *request, void *response);
};

static void forwarded_done(struct controller_call *call, int16_t error)
{
    struct forwarded *forwarded = container_of(call, struct forwarded, call);
    struct request *request = forwarded->request;
    if (error != KAFKA_NONE)
        if (!controller_step_refuse(node_api(node_of(request->shard), call->api_key), call->out,
                                    error)) {
            /* Clients ask for the metadata anew when a connection ends, and come back. */
            request_close(request, "the controller is not active");
            return;
        }
    if (error != KAFKA_NONE) request_error(request, error);
    forwarded->finish(request, call->out);
}

void controller_forward(struct request *request,
                        const void *in,
                        void (*finish)(struct request *request, void *response))
{
    struct forwarded *forwarded = broker_array(request, 1, sizeof(*forwarded));
    void *out = request_response(request);
    if (forwarded == NULL || out == NULL) {
        request_close(request, "not enough memory for a controller request");
        return;
    }
    forwarded->request = request;
    forwarded->finish = finish;
    forwarded->call = (struct controller_call){
        .api_key = request->api->key,
        .version = request->version,
        .in = in,
        .out = out,
        .arena = &request->arena,
        .arrived_ms = request->arrived_ms,
        .client = request,
        .forwarded = request->listener->kind == WIRE_BROKER,
        .done = forwarded_done,
    };
    controller_submit(node_of(request->shard), &forwarded->call);
}

void handle_forwarded(struct shard *shard, struct request *request)
{
    (void)shard;
    controller_forward(request, request->message, request_reply);
}
