/* explain_address.c - `/address`: where a client on the node's machine reaches the broker. */
#include "broker/broker.h"
#include "broker/monitoring/explain.h"

/* Such a client has no login. It follows the advertised address, and only that of the inter-broker
 * listener is sure to work inside a container. */
static int rank_of(const struct node_listener *listener)
{
    if (listener->controller) return 0;
    return 1 + listener->inter_broker + 2 * (listener->protocol == LISTENER_PLAINTEXT);
}

int explain_address(struct shard *shard, struct view rest, struct out *out)
{
    const struct node *node = node_of(shard);
    const struct node_listener *all = node->options.listeners;
    uint32_t best = 0;
    for (uint32_t i = 1; i < node->options.listener_count; i++)
        if (rank_of(&all[i]) > rank_of(&all[best])) best = i;
    if (rest.size > 0 || node->options.controller_only) {
        out_text(out, "not found; use /address on a broker\n");
        return 404;
    }
    if (node->listeners[best] == NULL) {
        out_text(out, "the broker does not listen yet\n");
        return 503;
    }
    const struct io_address *bound = &node->listeners[best]->bound[0];
    bool is_any = strcmp(bound->host, "::") == 0 || strcmp(bound->host, "0.0.0.0") == 0;
    const char *host = is_any ? "127.0.0.1" : bound->host;
    out_format(out, strchr(host, ':') != NULL ? "[%s]:%u\n" : "%s:%u\n", host, bound->port);
    return 200;
}
