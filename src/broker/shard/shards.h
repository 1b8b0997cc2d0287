/* shards.h - the shards of a node among themselves: who owns what, and what they tell each other.
 *
 * Every shard has a `struct node` of its own: its partitions' logs, replicas and coordinators, its
 * fetch sessions, its image. The first one also has what a node has once: the control part, the
 * broker's lifecycle, producer ids, the directories' common files. Nothing is shared but what a
 * letter carries, and what does not change after the opening (options, cluster id, peers).
 *
 * A partition belongs to the shard that its topic's name and its index say, on this node for good;
 * a group to the shard of its partition of __consumer_offsets. spread.h brings requests there.
 *
 * Thread: the shard of the `node` that is given. */
#pragma once

#include "base/buf.h"
#include "broker/broker.h"

/* Index of the shard that owns a partition. */
uint32_t shards_owner(const struct node *node, struct view topic, int32_t partition);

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
