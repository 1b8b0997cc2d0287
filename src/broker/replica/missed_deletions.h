/* missed_deletions.h - deletes the replicas of topics that were deleted while the broker was down.
 *
 * A starting broker replays the metadata log before it has replicas. It notes the deletions that it
 * reads, and applies them once its metadata is current. Only a record proves a deletion, so a topic
 * that a snapshot merely lacks is set aside by replicas_settle(). Thread: the shard's. */
#pragma once

#include "broker/replica/replica.h"

/* For every change of a partition before replicas_loaded(). Without memory, nothing is noted. */
void missed_deletions_follow(struct node *node, const struct image_change *change);

/* Delete the logs that have the ID of a deleted topic, and forget the deletions. Blocks. */
void missed_deletions_apply(struct node *node);

void missed_deletions_free(struct node *node);
