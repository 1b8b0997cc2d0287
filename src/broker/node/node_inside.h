/* node_inside.h - one shard's part of the node, as process.c creates and frees it. */
#pragma once

#include "broker/broker.h"

extern const struct api api_table[API_KEY_END];

/* Allocate the state of shard `index`; `first` is NULL for the first. NULL without memory. */
MUST_USE struct node *node_new(const struct node_options *options,
                               struct node *first,
                               uint32_t index);

/* Open its logs, event loop and coordinators. 0, -ENOMEM, or another -errno that was logged. */
MUST_USE int node_open_shard(struct node *node);

/* Free what node_new() allocated. */
void node_free(struct node *node);

/* The hook that completes an ApiVersions response: see struct shard_hooks. */
int16_t node_api_versions(struct shard *shard, struct request *request, void *response);
