/* throttled.h - the consumers whose fetches a quota has delayed lately, for the private field
 * ThrottledConsumers.
 *
 * Memory: the node's; none before the first is throttled. Thread: the shard's. */
#pragma once

#include "net/request.h"

struct node;
struct throttled;

/* A quota has delayed this Fetch request by its `throttle_ms`. */
void throttled_note(struct node *node, const struct request *request);

/* Accepts NULL. */
void throttled_free(struct mem *mem, struct throttled *throttled);
