/* peer_limits.c - see peer_limits.h. */
#include "broker/peer_limits.h"

#include "core/config.h"
#include "net/client/client.h"

/* PEER_LIMIT_HIGH takes at most so many times the connections of PEER_LIMIT_LOW: there are two
 * kinds of fetchers, and each fetcher may have a spare connection. */
#define HIGH_LIMIT_FACTOR 4

#define OVERRIDES "max.connections.per.ip.overrides"

struct dohle_peer {
    struct dohle_peer *next;
    int32_t id;
    int64_t epoch; /* Of the registration in which it ran Dohle. */
};

/* ---- settings -------------------------------------------------------------------------------- */

/* The override for the address that this broker has registered on the listener; -1: none. */
static int64_t own_override(const struct node *node, const char *listener)
{
    const struct image_node *broker = image_broker(node->image, node->options.node_id);
    const struct image_endpoint *endpoint =
        broker != NULL ? image_endpoint(broker, view_of_string(listener)) : NULL;
    struct view rest = config_list(broker_setting(node, VIEW(OVERRIDES)));
    struct view item, host, number;
    int64_t limit;
    while (endpoint != NULL && config_list_next(&rest, &item)) {
        if (!config_map_entry(item, &host, &number)) continue;
        if (host.size > 2 && host.data[0] == '[') host = view_of(host.data + 1, host.size - 2);
        if (view_equal(host, endpoint->host) && config_parse_int64(number, &limit)) return limit;
    }
    return -1;
}

uint32_t peer_limits_settings(const struct node *node,
                              struct peer_limit_setting out[PEER_LIMIT_SETTINGS_MAX])
{
    const char *listener = NULL;
    for (uint32_t i = 0; i < node->options.listener_count; i++)
        if (node->options.listeners[i].inter_broker) listener = node->options.listeners[i].name;
    int64_t others = (int64_t)image_count(node->image, IMAGE_BROKER) - 1;
    if (listener == NULL || others < 1) return 0;

    uint32_t count = 0;
    int64_t limit = own_override(node, listener);
    const char *name = limit >= 0 ? OVERRIDES : "max.connections.per.ip";
    if (limit < 0) limit = broker_setting_number(node, name);
    if (limit < INT32_MAX) out[count++] = (struct peer_limit_setting){name, limit, 1};
    name = "max.connections";
    limit = broker_setting_number(node, name);
    if (limit < INT32_MAX) out[count++] = (struct peer_limit_setting){name, limit, others};
    if (broker_listener_number(node, listener, name, &limit) && limit < INT32_MAX)
        out[count++] = (struct peer_limit_setting){"the inter-broker listener's max.connections",
                                                   limit, others};
    return count;
}

int64_t peer_limits_needed(const struct node *node, int64_t shard_count)
{
    assert(shard_count > 0);
    int64_t fetchers = MAX(broker_setting_number(node, "num.replica.fetchers"), 1);
    return (fetchers + shard_count - 1) / shard_count * shard_count + PEER_CALL_GROUPS;
}

static enum peer_limit limit_from_settings(const struct node *node)
{
    struct peer_limit_setting settings[PEER_LIMIT_SETTINGS_MAX];
    uint32_t count = peer_limits_settings(node, settings);
    int64_t high = HIGH_LIMIT_FACTOR * peer_limits_needed(node, node->count);
    for (uint32_t i = 0; i < count; i++)
        if (settings[i].connections < high * settings[i].brokers) return PEER_LIMIT_LOW;
    /* An override may be for an address of this broker other than the registered one. */
    bool has_overrides = broker_setting(node, VIEW(OVERRIDES)).size > 0;
    return count > 0 || has_overrides ? PEER_LIMIT_HIGH : PEER_LIMIT_NONE;
}

static enum peer_limit kafka_limit(struct peer_limits *limits, const struct node *node)
{
    uint64_t broker_count = image_count(node->image, IMAGE_BROKER);
    if (limits->config_changes != node->config_changes || limits->broker_count != broker_count) {
        limits->config_changes = node->config_changes;
        limits->broker_count = broker_count;
        limits->kafka_limit = limit_from_settings(node);
    }
    return limits->kafka_limit;
}

/* ---- peers ----------------------------------------------------------------------------------- */

static struct dohle_peer *find_peer(const struct peer_limits *limits, int32_t id)
{
    struct dohle_peer *peer = limits->dohle_peers;
    while (peer != NULL && peer->id != id)
        peer = peer->next;
    return peer;
}

enum peer_limit peer_limits_of(struct peer_limits *limits, const struct node *node, int32_t id)
{
    enum peer_limit limit = kafka_limit(limits, node);
    const struct dohle_peer *peer = limit != PEER_LIMIT_NONE ? find_peer(limits, id) : NULL;
    const struct image_node *broker = peer != NULL ? image_broker(node->image, id) : NULL;
    return broker != NULL && broker->epoch == peer->epoch ? PEER_LIMIT_NONE : limit;
}

/* No Kafka offers both of these versions of Fetch. */
enum peer_server peer_limits_server(const struct net_client *client)
{
    if (net_client_version(client, API_FETCH, 0, 18) < 0) return PEER_SERVER_UNKNOWN;
    bool is_dohle = net_client_version(client, API_FETCH, 0, 3) >= 0 &&
                    net_client_version(client, API_FETCH, 18, 18) >= 0;
    return is_dohle ? PEER_SERVER_DOHLE : PEER_SERVER_KAFKA;
}

void peer_limits_learn(struct peer_limits *limits,
                       const struct node *node,
                       int32_t id,
                       enum peer_server server)
{
    if (server == PEER_SERVER_UNKNOWN || kafka_limit(limits, node) == PEER_LIMIT_NONE) return;
    const struct image_node *broker = image_broker(node->image, id);
    struct dohle_peer *peer = find_peer(limits, id);
    if (server == PEER_SERVER_KAFKA || broker == NULL) {
        if (peer != NULL) peer->epoch = -1;
        return;
    }
    if (peer == NULL) {
        peer = mem_get(node->mem, sizeof(*peer));
        if (peer == NULL) return;
        *peer = (struct dohle_peer){.next = limits->dohle_peers, .id = id};
        limits->dohle_peers = peer;
    }
    peer->epoch = broker->epoch;
}

void peer_limits_free(struct peer_limits *limits, struct mem *mem)
{
    while (limits->dohle_peers != NULL) {
        struct dohle_peer *peer = limits->dohle_peers;
        limits->dohle_peers = peer->next;
        mem_put(mem, peer, sizeof(*peer));
    }
}
