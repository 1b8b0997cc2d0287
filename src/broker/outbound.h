/* outbound.h - connections from this node to other brokers and controllers. Thread: the shard's. */
#pragma once

#include "net/client/client.h"

struct node;

/* net_client_open() with the node's socket.connection.setup.timeout.ms and .max.ms. A nonzero
 * options.connect_timeout_max_ms caps both. 0, and the caller closes `*out`; or -ENOMEM. */
MUST_USE int outbound_open(struct node *node,
                           struct net_client_options options,
                           struct net_client **out);

/* Whether a broker's connections to other brokers have such a client id. Anybody can send one. */
bool outbound_is_broker_id(struct view client_id);
