/* group_share.h - the group coordinator creates and deletes the share state of its share groups.
 *
 * A change is committed to ShareGroupStatePartitionMetadata as initializing or deleting, then made
 * at the share coordinators, then committed as done. So an existing partition never has state that
 * no group lists. A group has one change at a time. Thread: the shard's; `part` is active. */
#pragma once

#include "broker/coordinator/coordinator.h"
#include "broker/share/share_bulk.h"
#include "core/share/share_draft.h"
#include "core/share_group/share_group.h"

struct group_share_change {
    struct share_bulk bulk;
    /* `error` is the group coordinator's; the bulk has those of partitions. The change is freed
     * when this returns. */
    void (*done)(struct group_share_change *change, enum kafka_error error);
    void *context;

    /* Valid from the begin to the start. */
    struct share_group_info info;
    bool exists;
    struct share_draft draft;
    bool needs_epoch; /* Set for a reset. Its new group epoch fences the earlier ones (KAFKA-20910).
                       */

    /* Private. */
    struct arena arena;
    struct step step;
    struct coordinator_part *part;
    uint64_t generation;
    struct coordinator_hold hold;
};

/* Begin an INITIALIZE or DELETE that names at most `topics_max` topics. The caller adds partitions
 * and starts it before returning to the event loop. NULL: another is in progress, or no memory. */
MUST_USE struct group_share_change *group_share_begin(struct coordinator_part *part,
                                                      struct view group,
                                                      enum share_operation operation,
                                                      uint32_t topics_max);

/* Add an existing partition to initialize; a topic to delete. False: the topic has no state. */
void group_share_add_partition(struct group_share_change *change,
                               struct share_key key,
                               int64_t start_offset,
                               void *context);
bool group_share_add_topic(struct group_share_change *change, struct uuid topic_id, void *context);

/* `done` is called once, possibly inside this call. With an `error` nothing is changed. */
void group_share_start(struct group_share_change *change, enum kafka_error error);

/* After a heartbeat: initialize the subscribed partitions that have no state, in the background. */
void group_share_initialize(struct coordinator_part *part,
                            struct view group,
                            struct arena *scratch);

/* Before a group is deleted. NULL and NONE: it has no share state of existing partitions, or it has
 * members. Otherwise the deletion of its state, to be started, or NULL and a retriable error. */
struct group_share_change *group_share_deletion(struct coordinator_part *part,
                                                struct view group,
                                                enum kafka_error *error);
