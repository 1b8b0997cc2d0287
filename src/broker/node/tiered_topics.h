/* tiered_topics.h - refuses replicas of topics that Apache Kafka keeps in tiered storage. */
#pragma once

#include "broker/broker.h"

/* False, after logging an error, if the image assigns such a replica to this node. As its leader,
 * the node would report its local start offset as the log's, and Kafka would delete the remote
 * segments before it. Uses only the node's image, id and logger. */
MUST_USE bool tiered_topics_check(const struct node *node);
