/* outbound.c - see outbound.h. */
#include "broker/outbound.h"

#include "broker/broker.h"

static int32_t timeout_setting(const struct node *node, const char *name, int32_t max_ms)
{
    int64_t ms = broker_setting_number(node, name);
    return ms < 1 ? 1 : (int32_t)MIN(ms, max_ms);
}

int outbound_open(struct node *node, struct net_client_options options, struct net_client **out)
{
    int32_t cap_ms =
        options.connect_timeout_max_ms > 0 ? options.connect_timeout_max_ms : INT32_MAX;
    options.connect_timeout_ms =
        timeout_setting(node, "socket.connection.setup.timeout.ms", cap_ms);
    options.connect_timeout_max_ms =
        timeout_setting(node, "socket.connection.setup.timeout.max.ms", cap_ms);
    return net_client_open(node->shard, &options, out);
}

/* The ids of follower/fetcher.c and shard/rpc.c. */
bool outbound_is_broker_id(struct view client_id)
{
    if (view_is(client_id, "dohle-coordinator")) return true;
    if (client_id.size < 7 || memcmp(client_id.data, "broker-", 7) != 0) return false;
    uint32_t at = 7;
    while (at < client_id.size && client_id.data[at] >= '0' && client_id.data[at] <= '9')
        at++;
    return client_id.size - at > 9 && memcmp(client_id.data + at, "-fetcher-", 9) == 0;
}
