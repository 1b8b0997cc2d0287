/* ignored_configs.h - logs the topic, group and dynamic broker configs that have no effect.
 *
 * Kafka's responses cannot carry a warning, and refusing such a config would break tools that copy
 * topics. Values are never logged. Thread: the first shard's. */
#pragma once

struct node;

/* Log the ignored configs in the metadata image, and from now on each one that is set. Call it
 * once the image has caught up. Does nothing on other shards, or if it is already open. */
void ignored_configs_open(struct node *node);

/* Call before the image is freed. Does nothing if it is not open. */
void ignored_configs_close(struct node *node);
