/* migration_limits.h - whether brokers that still run Kafka would admit this node's connections. */
#pragma once

#include "broker/broker.h"

/* Log a warning for each connection limit that is too low for a broker with so many shards. The
 * other brokers are taken to have this node's limits. Needs the node's settings and image. */
void migration_limits_check(const struct node *node, int64_t shard_count);
