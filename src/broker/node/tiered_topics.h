/* tiered_topics.h - refuses replicas of tiered topics on a node without tiered storage. */
#pragma once

#include "broker/broker.h"

/* False, after logging an error, if the image assigns such a replica to this node. As its leader,
 * the node could neither serve the remote records nor copy new ones. A node that is only a
 * controller holds no replicas. Uses only the node's image, id, roles, `options.tier` and logger.
 */
MUST_USE bool tiered_topics_check(const struct node *node);
