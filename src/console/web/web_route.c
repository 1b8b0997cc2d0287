/* web_route.c - which listener and address the console connects to.
 *
 * The browser names only a broker id. Addresses come from the brokers' registrations. */
#include <strings.h>

#include "broker/security/authorizer.h"
#include "broker/security/sasl_node.h"
#include "console/web/web_call.h"
#include "core/metadata/image.h"
#include "net/listener.h"

struct lookup {
    struct web_call *call;
    int32_t broker_id;
    const char *error;
    bool host_acls;
};

/* This node if it is a broker, else the unfenced broker with the lowest id. */
static const struct image_node *default_broker(const struct node *node)
{
    if (!node->options.controller_only) return image_broker(node->image, node->options.node_id);
    const struct image_node *best = NULL;
    const struct image_object *object = NULL;
    while ((object = image_next(node->image, IMAGE_BROKER, object)) != NULL) {
        const struct image_node *broker = (const struct image_node *)object;
        if (!broker->fenced && (best == NULL || broker->id < best->id)) best = broker;
    }
    return best;
}

static bool is_named(const struct image_endpoint *endpoint, struct view name)
{
    return name.size > 0 && endpoint->name.size == name.size &&
           strncasecmp((const char *)endpoint->name.data, (const char *)name.data, name.size) == 0;
}

/* The strongest protocol wins, so that an open internal listener is no way around a login. */
static const struct image_endpoint *choose_listener(const struct settings *settings,
                                                    const struct image_node *broker)
{
    struct view wanted = settings_value(settings, "dohle.console.listener.name");
    struct view internal = settings_value(settings, "inter.broker.listener.name");
    const struct image_endpoint *best = NULL;
    for (uint32_t i = 0; i < broker->endpoint_count; i++) {
        const struct image_endpoint *next = &broker->endpoints[i];
        if (wanted.size > 0 && !is_named(next, wanted)) continue;
        if (best == NULL || next->security_protocol > best->security_protocol ||
            (next->security_protocol == best->security_protocol && is_named(best, internal)))
            best = next;
    }
    return best;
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
    const struct image_endpoint *listener = choose_listener(call->web->settings, broker);
    if (listener == NULL) return "dohle.console.listener.name names no broker listener";
    if (broker_id != WEB_ANY_BROKER) broker = image_broker(node->image, broker_id);
    if (broker == NULL) return "the cluster has no such broker";
    const struct image_endpoint *endpoint = image_endpoint(broker, listener->name);
    int16_t protocol = listener->security_protocol;
    if (endpoint == NULL || endpoint->security_protocol != protocol || endpoint->host.size == 0)
        return "a broker lacks the console's listener; set dohle.console.listener.name";
    *route = (struct web_route){
        .node_id = node->options.node_id,
        .broker_id = broker->id,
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
    lookup->host_acls = authorizer_has_host_acls(node_of(shard));
}

bool web_route(struct web_call *call, int32_t broker_id)
{
    struct lookup lookup = {.call = call, .broker_id = broker_id};
    if (!console_on_shard(call->http, 0, fill, &lookup))
        lookup.error = "the node is not responding";
    if (lookup.error != NULL) return console_fail(call->http, 503, "%s", lookup.error);
    if (call->http->remote && !call->route.sasl &&
        settings_value(call->web->settings, "dohle.console.listener.name").size == 0)
        return console_fail(
            call->http, 403,
            "no listener has SASL; to let remote users in without a login, name a listener in dohle.console.listener.name");
    if (lookup.host_acls && call->http->remote)
        return console_fail(
            call->http, 403,
            "some ACLs name a host, and brokers would see this node's address instead of yours; open the console on the node, or through an SSH tunnel");
    return true;
}
