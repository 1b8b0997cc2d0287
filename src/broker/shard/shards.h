/* shards.h - the shards of a node among themselves: who owns what, and what they tell each other.
 *
 * Every shard has a `struct node` of its own, with its partitions' logs, replicas and coordinators,
 * and its image. What a node has once is in `struct process` (broker/process.h).
 *
 * A partition keeps its shard until the process ends (shard_table.h). A group belongs to the shard
 * of its partition of __consumer_offsets. spread.h brings requests there.
 *
 * Thread: the shard of the `node` that is given. */
#pragma once

#include "base/buf.h"
#include "broker/broker.h"

/* Index of the shard that owns a partition. */
uint32_t shards_owner(const struct node *node, struct view topic, int32_t partition);

/* The node has a replica of the partition, or has none any more. Every shard may say so, and more
 * than once. True: the partition is this shard's. */
bool shards_place(const struct node *node, struct view topic, int32_t partition);
bool shards_leave(const struct node *node, struct view topic, int32_t partition);

/* The partition of a key: the absolute value of Java's string hash, modulo `partitions`. */
uint32_t shards_key_partition(struct view key, uint32_t partitions);

/* Index of the shard that owns `key` in a coordinator's topic; its own if the topic does not exist.
 * A null key belongs to the first shard. */
uint32_t shards_key_owner(const struct node *node, struct view topic_name, struct view key);

/* The first shard has registered the broker: node->broker_epoch is known. False: no memory. */
MUST_USE bool shards_registered(struct node *first);

/* What the logs of a shard are to know of the others (struct logs_part), and hear of them. */
void shards_logs_part(struct node *node, struct logs_part *out);

/* Tell the other shards when a directory goes offline. `watch` is borrowed until the logs close. */
struct shards_watch {
    struct logs_watch watch;
    struct node *node;
};
void shards_logs_watch(struct node *node, struct shards_watch *watch);
