/* share_topics.h - which partitions of a share group have state at the share coordinator: the
 * latest ShareGroupStatePartitionMetadata record of the group. Pure. */
#pragma once

#include "core/step.h"
#include "gen/share_group_state_partition_metadata_value.h"

/* Zeroed: the group has no such record. */
struct share_topics {
    struct share_group_state_partition_metadata_value *value; /* One block; NULL: none. */
    size_t size_bytes;
};

/* Replace it by a deep copy of `value`, which may point into the present one. NULL frees it.
 * False: no memory, nothing has changed. */
bool share_topics_store(struct share_topics *topics,
                        struct mem *mem,
                        const struct share_group_state_partition_metadata_value *value);

/* The initialized partitions of a topic, in any order, or NULL. Valid until the next store.
 * O(topics). */
const struct share_group_state_partition_metadata_value_topic_partitions_info *
share_topics_initialized(const struct share_topics *topics, struct uuid topic_id);
