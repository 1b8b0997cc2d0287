/* share_group.h - membership of share groups (KIP-932), a type of core/group_assignment.
 *
 * Several members may have a partition, so each moves to its target at once, without revocation.
 * Only partitions listed as initialized in ShareGroupStatePartitionMetadata are assigned. Pure. */
#pragma once

#include "core/group_assignment/engine_heartbeat.h"
#include "gen/share_group_state_partition_metadata_value.h"

struct image_topic;
struct share_group_describe_response_described_group;

extern const struct engine_type share_group_type;

/* Valid until the next record is applied. */
struct share_group_info {
    bool other_type; /* The id belongs to a group of another type. */
    int32_t epoch;   /* 1 if there is no such share group. */
    uint32_t member_count;
    const struct share_group_state_partition_metadata_value *partitions; /* NULL: no record. */
    int64_t partitions_applied_ms; /* When that record was applied or loaded, as step.now_ms. */
};

/* Always fills `out`. False: there is no such share group. O(1). */
bool share_group_find(const struct groups *groups, struct view id, struct share_group_info *out);

/* The existing topics that members of a share group subscribe to, sorted by name, in `arena`.
 * NULL: no such group, or no memory. */
const struct image_topic **share_group_topics(const struct groups *groups,
                                              struct arena *arena,
                                              struct view id,
                                              uint32_t *count);

/* Note that all subscribed partitions of an existing share group are initialized. The note ends
 * when a topic, the group's epoch or its ShareGroupStatePartitionMetadata changes. Both are O(1).
 */
void share_group_note_initialized(struct groups *groups, struct view id);
bool share_group_is_noted_initialized(const struct groups *groups, struct view id);

/* Add a ShareGroupStatePartitionMetadata record, encoded at once. Applying it creates a missing
 * group; `id` must not be a group of another type. False: no memory. */
MUST_USE bool share_group_put_partitions(
    struct groups *groups,
    struct step *step,
    struct view id,
    const struct share_group_state_partition_metadata_value *value);

/* After share_group_put_partitions(): add a record with the group's next epoch, and return that.
 * Check step->arena->failed. */
int32_t share_group_put_next_epoch(const struct groups *groups, struct step *step, struct view id);

/* Describe out->group_id, except for the authorized operations, in `arena`. False: no memory. */
MUST_USE bool share_group_describe(const struct groups *groups,
                                   struct arena *arena,
                                   struct share_group_describe_response_described_group *out);

/* A pass over all groups that removes deleted topics from ShareGroupStatePartitionMetadata. Kafka
 * would start a new group epoch with each heartbeat of a member that subscribes to one.
 *
 * A topic that is only missing stays, since the metadata may be an older copy, and the group would
 * lose its offsets when the topic is back. Until then it has Kafka's name for a missing topic,
 * "<UNKNOWN>", which matches no subscription. */
struct share_group_purge {
    struct groups_cursor cursor; /* Close it to start again. */
    bool (*was_deleted)(void *context, struct uuid topic_id);
    void *context;
};

/* One slice of the pass. STEP_MORE: append and apply the step, and call it again. */
MUST_USE enum step_result share_group_purge(struct groups *groups,
                                            struct step *step,
                                            struct share_group_purge *purge);
