/* healer.h - fetches the damaged ranges of a shard's replicas from other copies; see README.md.
 *
 * Memory: the node's. Thread: the shard's. */
#pragma once

#include "base/base.h"

struct node;

/* In each turn. Returns when to be called next, on the monotonic clock. */
int64_t healer_turn(struct node *node);

/* No request of the healer may be in flight. */
void healer_free(struct node *node);
