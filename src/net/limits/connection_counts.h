/* connection_counts.h - the node's open connections by listener, role, address and shard.
 *
 * The shard that listens keeps the counts for all shards.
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
};

struct connection_counts {
    struct map addresses; /* of struct client_address */
    uint32_t total;
    uint32_t controller;               /* Of these, on controller listeners. */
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

/* Those of the listener's role. As in Kafka, a combined node counts each role separately, so that
 * clients cannot shut out the quorum. */
uint32_t connection_counts_of_role(const struct listener *listener);
uint32_t connection_counts_of_host(const struct listener *listener, const char *host);
uint32_t connection_counts_of_shard(const struct listener *listener, uint32_t index);
