/* validation.h - schema validation of produced records, for the topics that ask for it.
 *
 * Thread: the shard's. */
#pragma once

#include "base/view.h"

struct node;

/* Installs the shard's produce_validator if the node has a registry. The first shard must have
 * opened the registry's store, and opens first. 0 or -ENOMEM. */
MUST_USE int validation_open(struct node *node);

/* All requests must have ended. Does nothing if it is not open. */
void validation_close(struct node *node);

/* NULL, or a constant warning: the topic's config `name` is one of schema validation, and has no
 * effect on this node. It needs only the node's image and settings. */
const char *validation_config_problem(const struct node *node, struct view topic, struct view name);
