/* fault_inject.c - see fault_inject.h. A request for which a rule has fired goes through:
 *
 *   delay -> disconnect, error or handler -> change the response -> delay (with `apply`) -> send */
#include "broker/fault/fault_inject.h"

#include "broker/api_error.h"
#include "broker/fault/fault_error.h"
#include "broker/outbound.h"
#include "broker/partition_filter.h"
#include "broker/shard/spread.h"
#include "broker/share/share.h"
#include "gen/fetch_request.h"
#include "gen/produce_request.h"

#define REMOVAL_CHECK_MS 10 /* A delay ends early when its rule is removed. */
#define SESSIONLESS      (-1)

/* In the request's arena. */
struct fault {
    struct partition_filter hooks;
    struct request *request;
    uint64_t id;
    struct fault_rule rule;
    const void *named; /* The request's message, with the partitions of its share session. */
    struct fault_error error;
    struct shard_timer timer;
    int64_t until_ms;
    void (*resume)(struct request *request);
};

static struct fault *fault_of(const struct request *request)
{
    return container_of(request->filter, struct fault, hooks.filter);
}

static struct fault_state *state_of(const struct request *request)
{
    return node_of(request->shard)->options.faults;
}

static void call_handler(struct request *request)
{
    const struct node *node = node_of(request->shard);
    if (request->api->key == net_api_versions.api_key)
        net_api_versions.handle(request->shard, request);
    else
        spread_handler(node_api(node, request->api->key), node->count)(request->shard, request);
}

/* ---- delays ---------------------------------------------------------------------------------- */

static void delay_check(struct shard *shard, struct shard_timer *timer)
{
    struct fault *fault = container_of(timer, struct fault, timer);
    struct request *request = fault->request;
    int64_t now_ms = io_now_ms(shard->io);
    if (now_ms < fault->until_ms && fault_rule_find(state_of(request), fault->id) != NULL) {
        shard_timer_set(shard, timer, MIN(fault->until_ms, now_ms + REMOVAL_CHECK_MS));
        return;
    }
    request->gone = NULL;
    request->arrived_ms = request->handled_ms = now_ms; /* As if the network had delayed it. */
    request_yield(request, fault->resume);
}

static void delay_cancel(struct request *request)
{
    struct fault *fault = fault_of(request);
    shard_timer_cancel(&fault->timer);
    if (fault->resume == request_send)
        request_send(request);
    else
        request_drop(request);
}

static void delay(struct fault *fault, void (*resume)(struct request *request))
{
    struct request *request = fault->request;
    int64_t now_ms = io_now_ms(request->shard->io);
    request->filter = &fault->hooks.filter;
    request->gone = delay_cancel;
    fault->resume = resume;
    fault->until_ms = now_ms + fault->rule.action.delay_ms + 1; /* The clock is rounded down. */
    shard_timer_init(&fault->timer, delay_check);
    shard_timer_set(request->shard, &fault->timer, now_ms + 1);
}

/* ---- responses ------------------------------------------------------------------------------- */

static bool has_response(const struct request *request)
{
    return request->api->key != API_PRODUCE ||
           ((const struct produce_request *)request->message)->acks != 0;
}

static void respond(struct request_filter *filter, void *response)
{
    struct fault *fault = container_of(filter, struct fault, hooks.filter);
    struct request *request = fault->request;
    const struct fault_action *action = &fault->rule.action;
    bool late = action->apply && action->delay_ms > 0;
    /* Without a response, closing the connection is how Kafka reports an error. */
    bool lost = action->lose_response || (action->error != KAFKA_NONE && !has_response(request));
    if (request->connection == NULL || (lost && !late)) {
        request_drop(request);
    } else if (lost) {
        delay(fault, request_drop);
    } else if (response == NULL) {
        request_finish(request);
    } else if (action->error != KAFKA_NONE &&
               (response = fault_error_merge(&fault->error, request, response)) == NULL) {
        request_close(request, "not enough memory for the response");
    } else if (!late) {
        request_reply(request, response);
    } else {
        request_encode(request, response);
        delay(fault, request_send);
    }
}

/* ---- requests -------------------------------------------------------------------------------- */

static int16_t partition_error(struct partition_filter *hooks, struct view topic, int32_t partition)
{
    const struct fault_rule *rule = &container_of(hooks, struct fault, hooks)->rule;
    if (rule->action.apply || !fault_matches_partition(&rule->match, topic, partition))
        return KAFKA_NONE;
    return rule->action.error;
}

/* False: no memory. */
static bool prepare_error(struct fault *fault)
{
    request_error(fault->request, fault->rule.action.error);
    return fault_error_prepare(&fault->error, fault->request, fault->named, &fault->rule);
}

static void act(struct request *request)
{
    struct fault *fault = fault_of(request);
    const struct fault_action *action = &fault->rule.action;
    request_throttle(request, action->throttle_ms);
    if (action->disconnect || request->connection == NULL)
        request_drop(request);
    else if (action->error != KAFKA_NONE && !prepare_error(fault))
        request_close(request, "not enough memory for the response");
    else if (action->error == KAFKA_NONE || action->apply ||
             fault_error_split(&fault->error, request))
        call_handler(request);
    else
        request_reply(request, fault->error.response);
}

static void fire(struct request *request,
                 const void *named,
                 uint64_t id,
                 const struct fault_rule *rule)
{
    char client[80];
    say(request->shard->say, SAY_INFO, SAY_IN_REQUEST,
        "fault rule %llu fired for %s v%d of client \"%s\", id %d", (unsigned long long)id,
        request->api->name, request->version, say_bytes(request->client_id, client, sizeof(client)),
        request->correlation_id);
    struct fault *fault = arena_get(&request->arena, sizeof(*fault));
    if (fault == NULL) {
        request_close(request, "not enough memory for the request");
        return;
    }
    *fault = (struct fault){
        .hooks = {{respond}, partition_error},
        .request = request,
        .id = id,
        .rule = *rule,
        .named = named
    };
    request->filter = &fault->hooks.filter;
    request->exclusive = true; /* A pipelined request must not overtake it. */
    if (rule->action.delay_ms > 0 && !rule->action.apply)
        delay(fault, act);
    else
        act(request);
}

/* An incremental Fetch omits partitions, and a session would miss those that a rule leaves out. So
 * the client is made to fetch without a session. False: the request must be refused for that. */
static bool end_fetch_session(struct request *request)
{
    const struct fetch_request *in = request->message;
    if (in->session_epoch > 0) return false;
    struct fetch_request *copy = broker_array(request, 1, sizeof(*in));
    if (copy == NULL) return false;
    *copy = *in;
    copy->session_epoch = SESSIONLESS;
    request->message = copy;
    return true;
}

static bool is_from_node(const struct request *request)
{
    return request->listener->kind == WIRE_CONTROLLER || outbound_is_broker_id(request->client_id);
}

static void handle(struct shard *shard, struct request *request)
{
    struct fault_state *state = state_of(request);
    struct fault_request seen = {
        .wall_ms = io_wall_ms(shard->io),
        .node_id = node_of(shard)->options.node_id,
        .correlation_id = request->correlation_id,
        .api_key = request->api->key,
        .version = request->version,
        .from_node = is_from_node(request),
        .client_id = request->client_id,
        .principal_type = request->principal.type,
        .principal_name = request->principal.name,
        .body = request->body,
    };
    if ((seen.from_node && state->rule_count == 0) ||
        view_is(request->client_id, FAULT_CONTROL_CLIENT)) {
        call_handler(request);
        return;
    }
    struct fault_message message = {request->api->request, request->version, request->message,
                                    node_of(shard)->image};
    if (seen.api_key == API_SHARE_FETCH) message.value = share_fetch_with_session(request);
    struct fault_rule rule;
    struct out names;
    out_init(&names, shard->mem);
    fault_message_names(&message, &names);
    seen.names = out_so_far(&names);
    seen.no_place = fault_error_has_no_place(request, seen.names);
    bool refused = seen.api_key == API_FETCH && fault_rule_needs_topics(state, &seen) &&
                   !end_fetch_session(request);
    if (!refused) seen.rule = fault_rule_fire(state, &seen, &rule);
    if (!seen.from_node) fault_history_add(state, &seen);
    out_free(&names);
    if (refused)
        api_error_reply(request, KAFKA_FETCH_SESSION_ID_NOT_FOUND);
    else if (seen.rule != 0)
        fire(request, seen.api_key == API_SHARE_FETCH ? message.value : request->message, seen.rule,
             &rule);
    else
        call_handler(request);
}

void fault_inject_handlers(struct process *process)
{
    assert(process->handler_count < API_KEY_END);
    process->handlers[process->handler_count++] = net_api_versions;
    for (uint32_t i = 0; i < process->handler_count; i++)
        process->handlers[i].handle = handle;
}

bool fault_inject_wants_fence(const struct node *node)
{
    return node->options.faults != NULL &&
           node->options.faults->nodes[node->options.fault_index].fenced;
}
