/* comparison.h - the last leader's part in electing the most complete replica of a partition whose
 * eligible replicas have all crashed (core/replication/log_comparison.h).
 *
 * A round asks each other broker for its positions in all such partitions of this shard, then sends
 * one AlterPartition. Rounds repeat while a partition waits. Memory: the node's. Thread: the
 * shard's. */
#pragma once

#include "base/map.h"
#include "core/metadata/image.h"

struct node;

struct comparisons {
    /* The partitions that this broker led with no other replica in the ISR, according to the
     * metadata that was on its own disk at startup, and that no other has joined since. */
    struct map led_alone;
    bool scanned;       /* `led_alone` has been filled. */
    bool running;       /* A round is in progress. */
    int64_t scanned_ms; /* When the replicas were last searched for such partitions. */
    int64_t next_ms;    /* Of the next round. */
    int64_t pause_ms;   /* After that one. */
};

void comparisons_init(struct node *node);
void comparisons_free(struct node *node);

/* Call with every change of the image, from the first. */
void comparisons_follow(struct node *node, const struct image_change *change);

/* Start a round if one is due. Returns when to be called next, on the monotonic clock. */
int64_t comparisons_turn(struct node *node);
