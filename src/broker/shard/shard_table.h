/* shard_table.h - which shard of a node owns a partition.
 *
 * A formula over the topic's name and the partition's index proposes a shard. It spreads the
 * partitions of a topic that are consecutive, or that are a fixed distance apart. Other sets, such
 * as those of Kafka's shuffled placement, can overload a shard, so a new replica goes to the least
 * loaded shard instead if the proposed one has too many.
 *
 * The first answer for a partition holds until the process ends. The table has a fixed size:
 * partitions whose hashes collide share a shard, and count as one.
 *
 * Thread: any. */
#pragma once

#include "base/mem.h"
#include "base/view.h"

struct shard_table;

/* For 2 to 64 shards. The caller owns the result. NULL: no memory. */
MUST_USE struct shard_table *shard_table_new(struct mem *mem, uint32_t shard_count);
void shard_table_free(struct mem *mem, struct shard_table *table); /* Accepts NULL. */

/* The index of the partition's shard, whether or not the node has a replica of it. */
uint32_t shard_table_owner(struct shard_table *table, struct view topic, int32_t partition);

/* The same for a partition of which the node has a replica. It counts as load on that shard. */
uint32_t shard_table_place(struct shard_table *table, struct view topic, int32_t partition);

/* The node has no replica of the partition any more. Returns its shard, or SHARD_TABLE_NONE if it
 * was never given one. */
#define SHARD_TABLE_NONE UINT32_MAX
uint32_t shard_table_leave(struct shard_table *table, struct view topic, int32_t partition);
