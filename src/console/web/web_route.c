/* web_route.c - which listener and address the console connects to.
 *
 * The browser names only a broker id. Addresses come from the brokers' registrations. */
#include "broker/clock/clock_check.h"
#include "broker/security/authorizer.h"
#include "broker/security/sasl_node.h"
#include "console/web/web_call.h"
#include "core/metadata/image.h"
#include "net/listener.h"
#include "sys/clock.h"

struct lookup {
    struct web_call *call;
    int32_t broker_id;
    const char *error;
};

/* The unfenced broker with the lowest id above `after_id`, or NULL. */
static const struct image_node *next_broker(const struct node *node, int32_t after_id)
{
    const struct image_node *best = NULL;
    const struct image_object *object = NULL;
    while ((object = image_next(node->image, IMAGE_BROKER, object)) != NULL) {
        const struct image_node *broker = (const struct image_node *)object;
        if (!broker->fenced && broker->id > after_id && (best == NULL || broker->id < best->id))
            best = broker;
    }
    return best;
}

/* This node if it is a broker, else the first unfenced one. */
static const struct image_node *default_broker(const struct node *node)
{
    return node->options.controller_only ? next_broker(node, -1)
                                         : image_broker(node->image, node->options.node_id);
}

/* For a call that any broker can serve. See web_refusal_status(). */
static const struct image_node *any_broker(const struct node *node, const struct web_call *call)
{
    const struct image_node *other = NULL;
    if (call->login.mechanism == SASL_OAUTHBEARER && clock_now_ms() < call->web->detour_end_ms) {
        other = next_broker(node, call->web->refusing_broker_id);
        if (other == NULL) other = next_broker(node, -1);
    }
    return other != NULL ? other : default_broker(node);
}

/* If two nodes disagree, the earlier time lets neither end a valid session. */
static int64_t clock_lead_ms(const struct node *node)
{
    struct clock_difference difference = clock_check_difference(node);
    return difference.node_id >= 0 ? MAX(difference.ahead_ms, 0) : 0;
}

/* A node in a container often cannot reach its own advertised address. */
static void use_bound_address(const struct node *node, struct web_route *route)
{
    for (uint32_t i = 0; i < node->options.listener_count; i++) {
        if (node->listeners[i] == NULL ||
            strcmp(node->options.listeners[i].name, route->listener) != 0)
            continue;
        const struct io_address *bound = &node->listeners[i]->bound[0];
        const char *loopback = strchr(node->options.listeners[i].host, ':') ? "::1" : "127.0.0.1";
        bool any = bound->host[strspn(bound->host, "0.:")] == '\0';
        (void)snprintf(route->address.name, sizeof(route->address.name), "%s",
                       any ? loopback : bound->host);
        route->address.port = bound->port;
    }
}

static const char *find(const struct node *node, struct web_call *call, int32_t broker_id)
{
    struct web_route *route = &call->route;
    const struct image_node *broker = default_broker(node);
    if (broker == NULL || node->process->state != PROCESS_SERVING)
        return "the node is not ready, or the cluster has no broker; see /readyz";
    const struct image_endpoint *listener = web_listener_choose(call, broker);
    if (listener == NULL) return "dohle.console.listener.name names no broker listener";
    broker =
        broker_id == WEB_ANY_BROKER ? any_broker(node, call) : image_broker(node->image, broker_id);
    if (broker == NULL) return "the cluster has no such broker";
    const struct image_endpoint *endpoint = image_endpoint(broker, listener->name);
    int16_t protocol = listener->security_protocol;
    if (endpoint == NULL || endpoint->security_protocol != protocol || endpoint->host.size == 0)
        return "a broker lacks the console's listener; set dohle.console.listener.name";
    *route = (struct web_route){
        .node_id = node->options.node_id,
        .broker_id = broker->id,
        .any_broker = broker_id == WEB_ANY_BROKER,
        .has_host_acls = authorizer_has_host_acls(node),
        .clock_lead_ms = clock_lead_ms(node),
        .shard_count = node->process->shard_count,
        .tls = protocol == LISTENER_SSL || protocol == LISTENER_SASL_SSL,
        .sasl = protocol == LISTENER_SASL_PLAINTEXT || protocol == LISTENER_SASL_SSL,
        .profile = sasl_node_profile(node->process, endpoint->name),
        .apis = node->process->apis,
        .stopping = &node->process->stop_requested,
        .address.port = endpoint->port,
    };
    (void)snprintf(route->listener, sizeof(route->listener), "%.*s", (int)endpoint->name.size,
                   endpoint->name.data);
    (void)snprintf(route->name, sizeof(route->name), "%.*s", (int)endpoint->host.size,
                   endpoint->host.data);
    memcpy(route->address.name, route->name, sizeof(route->name));
    if (broker->id == route->node_id) use_bound_address(node, route);
    return route->name[0] == '\0' ? "a broker has registered an invalid host" : NULL;
}

/* A dedicated controller lacks the brokers' listener, but validates tokens with its settings. */
static void open_profile(struct node *node, struct web *web, struct web_route *route)
{
    struct node_listener listener = {.protocol = LISTENER_SASL_SSL};
    if (!node->options.controller_only || !route->sasl || web->sso.id.size == 0 ||
        web->profile_requested)
        return;
    web->profile_requested = true;
    memcpy(listener.name, route->listener, sizeof(listener.name));
    if (sasl_node_listen(node, &listener) == 0)
        route->profile = sasl_node_profile(node->process, view_of_string(listener.name));
}

static void fill(struct shard *shard, void *argument)
{
    struct lookup *lookup = argument;
    lookup->error = find(node_of(shard), lookup->call, lookup->broker_id);
    if (lookup->error == NULL)
        open_profile(node_of(shard), lookup->call->web, &lookup->call->route);
}

bool web_route(struct web_call *call, int32_t broker_id)
{
    struct lookup lookup = {.call = call, .broker_id = broker_id};
    if (!console_on_shard(call->http, 0, fill, &lookup))
        lookup.error = "the node is not responding";
    if (lookup.error != NULL) return console_fail(call->http, 503, "%s", lookup.error);
    if (call->has_chosen_listener) web_listener_store(call->web->settings, call->route.listener);
    call->has_chosen_listener = false;
    if (call->http->maybe_remote && !call->route.sasl &&
        settings_value(call->web->settings, "dohle.console.listener.name").size == 0)
        return console_fail(
            call->http, 403,
            "other machines can reach this address, and no listener has SASL; to let users in without a login, name a listener in dohle.console.listener.name");
    return true;
}
