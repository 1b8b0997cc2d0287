/* forward.c - hands a client's request to the controller and sends its response. */
#include "broker/api_error.h"
#include "broker/broker.h"
#include "broker/controller/forward_configs.h"
#include "broker/raft/raft.h"

struct forwarded {
    struct controller_call call;
    struct request *request;
    struct forward_configs *configs; /* NULL unless the broker has validated a part itself. */
    void (*finish)(struct request *request, void *response);
};

/* The controller's mutation quota has set the throttle time; the broker enforces it. */
static void apply_throttle(struct request *request, const void *response)
{
    int32_t throttle_ms;
    if (request->api->throttle_at == WIRE_NO_THROTTLE) return;
    memcpy(&throttle_ms, (const uint8_t *)response + request->api->throttle_at,
           sizeof(throttle_ms));
    request_throttle(request, throttle_ms);
}

static void forwarded_done(struct controller_call *call, int16_t error)
{
    struct forwarded *forwarded = container_of(call, struct forwarded, call);
    struct request *request = forwarded->request;
    if (error != KAFKA_NONE) {
        api_error_reply(request, error);
    } else if (forwarded->configs != NULL && !forward_configs_merge(forwarded->configs, call)) {
        request_close(request, "not enough memory for the controller's response");
    } else {
        if (call->route.remote) apply_throttle(request, call->out);
        forwarded->finish(request, call->out);
    }
}

static bool validates_configs(const struct request *request)
{
    int16_t key = request->api->key;
    return (key == API_ALTER_CONFIGS || key == API_INCREMENTAL_ALTER_CONFIGS) &&
           request->listener->kind == WIRE_BROKER &&
           !raft_sole_voter(node_of(request->shard)->process->raft);
}

/* With several voters, a new controller would get every waiting request again. A broker's configs
 * are validated against those that are committed. */
static bool may_share_commit(const struct request *request, const void *in)
{
    int16_t key = request->api->key;
    if (!raft_sole_voter(node_of(request->shard)->process->raft)) return false;
    return (key != API_ALTER_CONFIGS && key != API_INCREMENTAL_ALTER_CONFIGS) ||
           !forward_configs_name_a_broker(in);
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
        .applies = may_share_commit(request, in),
        .done = forwarded_done,
    };
    if (validates_configs(request) &&
        (forwarded->configs = forward_configs_split(&forwarded->call)) == NULL)
        request_close(request, "not enough memory for a controller request");
    else
        controller_submit(node_of(request->shard), &forwarded->call);
}

void handle_forwarded(struct shard *shard, struct request *request)
{
    (void)shard;
    controller_forward(request, request->message, request_reply);
}
