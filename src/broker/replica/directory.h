/* directory.h - the log directory that the metadata names for a replica, and the one that it should
 * name. Collects the facts for core/replication/directory_choice.h. Thread: the shard's. */
#pragma once

#include "broker/replica/replica.h"

/* What the metadata has for this broker's replica. Zero: nothing. `topic` may be NULL. */
struct uuid directory_recorded(const struct node *node,
                               const struct image_topic *topic,
                               int32_t partition);

/* False for the ids that stand for a state of the replica, such as UNASSIGNED. */
bool directory_is_real(struct uuid id);

/* Whether metadata.version is recent enough for the metadata to name directories. */
bool directory_is_supported(const struct node *node);

/* What the metadata should have. False: there is nothing to assign. */
bool directory_wanted(const struct replica *replica, struct uuid *out);

/* See directory_choice_is_in_doubt(). The partition must be in the image. */
bool directory_is_in_doubt(const struct replica *replica);

/* The partition must be in the image. */
enum replacement_mark directory_mark(const struct replica *replica);

/* See directory_choice_condition(). The partition is in the image. */
enum copy_condition directory_condition(const struct replica *replica);
