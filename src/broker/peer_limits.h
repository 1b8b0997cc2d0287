/* peer_limits.h - how many connections this broker may open to another one.
 *
 * Dohle exempts other brokers from its connection limits, but Kafka does not. A peer is taken to
 * have this node's limits, and to run Kafka until a connection to it shows otherwise.
 *
 * Each shard keeps its own fetchers under any limit. Kafka handles one request of a connection at a
 * time, so on a shared connection one shard's records would wait for another's long poll.
 *
 * Thread: the shard's. */
#pragma once

#include "broker/broker.h"

struct net_client;

/* The calls (rpc.h) that use the same connections to a peer with limits. A request may wait at the
 * peer for one of another group, but never for one of its own. */
enum peer_call_group {
    PEER_CALLS_ADD_PARTITIONS,
    PEER_CALLS_MARKERS,
    PEER_CALLS_SHARE_STATE,
    PEER_CALLS_OTHER,
    PEER_CALL_GROUPS,
};

enum peer_limit {
    PEER_LIMIT_NONE, /* No limit is set, or the peer runs Dohle. */
    PEER_LIMIT_HIGH, /* The first shard sends the calls of all shards. */
    /* Also, each group of calls has one connection, replicas outside the ISR have no fetchers of
     * their own, and a fetcher has no spare connection. */
    PEER_LIMIT_LOW,
};

/* A setting that limits the connections of the inter-broker listener. */
struct peer_limit_setting {
    const char *name; /* Static; for messages. */
    int64_t connections;
    int64_t brokers; /* How many share it. */
};

#define PEER_LIMIT_SETTINGS_MAX 3

/* Fills `out` with those that are set, and returns their number. */
uint32_t peer_limits_settings(const struct node *node,
                              struct peer_limit_setting out[PEER_LIMIT_SETTINGS_MAX]);

/* The most connections that a broker with so many shards has to one peer at PEER_LIMIT_LOW. */
int64_t peer_limits_needed(const struct node *node, int64_t shard_count);

/* What its owner has learned about the peers. Zeroed at first; the fields are private. */
struct peer_limits {
    struct dohle_peer *dohle_peers;
    enum peer_limit kafka_limit;
    uint32_t config_changes; /* As of `kafka_limit`, like the next field. */
    uint64_t broker_count;
};

enum peer_limit peer_limits_of(struct peer_limits *limits, const struct node *node, int32_t id);

enum peer_server { PEER_SERVER_UNKNOWN, PEER_SERVER_KAFKA, PEER_SERVER_DOHLE };

/* UNKNOWN unless the client is connected. */
enum peer_server peer_limits_server(const struct net_client *client);

/* Remember what a broker runs, until it registers again. No effect with UNKNOWN, without limits or
 * without memory. */
void peer_limits_learn(struct peer_limits *limits,
                       const struct node *node,
                       int32_t id,
                       enum peer_server server);

void peer_limits_free(struct peer_limits *limits, struct mem *mem);
