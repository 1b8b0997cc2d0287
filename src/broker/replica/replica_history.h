/* replica_history.h - what the metadata log shows about the past of the replicas of this shard.
 *
 * It is collected from the first metadata record on, before the replicas exist. Once the broker has
 * registered, only a replica that is out of sync, or the only one in sync, needs an entry.
 * Memory: the node's. Thread: the shard's. */
#pragma once

#include "base/map.h"
#include "core/replication/isr_history.h"

struct node;
struct replica;

struct histories {
    struct map by_key;
    bool scanned;     /* The metadata that was on the disk at startup has been examined. */
    bool disk_is_own; /* The broker that is registered in that metadata wrote it there. */
};

struct replica_history {
    struct isr_history isr;
    /* What the metadata on the disk showed at startup. */
    int32_t disk_leader_epoch; /* INT32_MAX: unknown. */
    bool disk_in_sync;         /* It was in the ISR or ELR, and `disk_is_own`. */

    int32_t in_sync_epoch; /* The leader epoch in which it left the ISR and ELR; 0: unknown. */
};

void replica_history_init(struct node *node);
void replica_history_free(struct node *node);

/* Call with every change of the image, from the first. */
void replica_history_follow(struct node *node, const struct image_change *change);

/* Never NULL. Valid until the image changes. */
const struct replica_history *replica_history_of(const struct replica *replica);

/* Whether it may have led with min.insync.replicas=1 since the metadata that was on the disk at
 * startup. True also if the metadata log does not show that. */
bool replica_history_may_have_committed_alone(const struct replica *replica);

/* The lowest delete.retention.ms since the replica left the ISR and ELR. INT64_MAX if it has not
 * left; 0 if a metadata snapshot hides a part of that time. */
int64_t replica_history_lowest_retention_ms(const struct replica *replica);

/* The replica's log is empty, so earlier values of delete.retention.ms do not matter. */
void replica_history_forget_retention(const struct replica *replica);
