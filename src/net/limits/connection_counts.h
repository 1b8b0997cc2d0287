/* connection_counts.h - the node's open connections by listener, role, address and shard.
 *
 * The shard that listens keeps the counts for all shards.
 *
 * Each shard of a broker has its own connections to each peer. They stop counting against the
 * limits once they are known as a broker's, so a limit need not grow with the number of shards.
 *
 * Thread: the listener's shard. */
#pragma once

#include "base/limits.h"
#include "base/map.h"
#include "net/shard.h"

/* A client address with open connections. Any thread may read `host` of an open connection. */
struct client_address {
    struct map_node node;
    char host[sizeof(((struct io_address *)0)->host)];
    uint32_t count;
    uint32_t controller;      /* Of these, on controller listeners. */
    uint32_t inter_broker;    /* Of these, on the inter-broker listener. */
    _Atomic uint32_t brokers; /* Of the latter, from other brokers. */
};

struct connection_counts {
    struct map addresses; /* of struct client_address */
    uint32_t total;
    uint32_t controller;               /* Of these, on controller listeners. */
    _Atomic uint32_t brokers;          /* Of these, from other brokers. */
    uint32_t by_shard[NET_SHARDS_MAX]; /* Of these, by the shard that got them first. */
};

void connection_counts_init(struct shard *shard);
void connection_counts_free(struct shard *shard);

/* Count a new connection of shard `owner`. Returns its address, which is valid until the connection
 * is removed. NULL: no memory. */
MUST_USE struct client_address *connection_counts_add(struct listener *listener,
                                                      const char *host,
                                                      uint32_t owner);
void connection_counts_remove(struct listener *listener,
                              struct client_address *address,
                              uint32_t owner);

/* A counted connection is another broker's (`change` 1), or such a one is about to be removed (-1).
 * Any thread may add. */
void connection_counts_change_brokers(struct listener *listener,
                                      struct client_address *address,
                                      int change);

/* Those that count against a limit. As in Kafka, a combined node counts each role separately, so
 * that clients cannot shut out the quorum. Nor do they shut out a broker with their address, if
 * they use another listener. */
uint32_t connection_counts_of_role(const struct listener *listener);
uint32_t connection_counts_of_host(const struct listener *listener, const char *host);
uint32_t connection_counts_of_listener(const struct listener *listener);

uint32_t connection_counts_of_shard(const struct listener *listener, uint32_t index);
