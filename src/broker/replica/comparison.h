/* comparison.h - the last leader's part in electing the most complete replica of a partition whose
 * eligible replicas have all crashed (core/replication/log_comparison.h).
 *
 * A round asks each other broker for its positions in all such partitions of this shard, then sends
 * one AlterPartition. Rounds repeat while a partition waits. Memory: the node's. Thread: the
 * shard's. */
#pragma once

#include "core/metadata/image.h"
#include "core/replication/log_comparison.h"

struct node;

/* Part of struct replica. */
struct comparison {
    int64_t since_ms;         /* When the search for a leader began. */
    struct log_choice choice; /* The latest. */
    uint32_t index;           /* Its item in the present round. */
    bool logged;              /* That it waits has been logged. */
};

struct comparisons {
    bool running;       /* A round is in progress. */
    int64_t scanned_ms; /* When the replicas were last searched for such partitions. */
    int64_t next_ms;    /* Of the next round. */
    int64_t pause_ms;   /* After that one. */
};

/* Call with every change of the image. */
void comparisons_follow(struct node *node, const struct image_change *change);

/* Start a round if one is due. Returns when to be called next, on the monotonic clock. */
int64_t comparisons_turn(struct node *node);
