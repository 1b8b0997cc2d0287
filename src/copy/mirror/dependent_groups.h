/* dependent_groups.h - the groups whose offsets must never be ahead of any topic's records.
 *
 * An application that commits offsets in transactions, or keeps state with Kafka Streams, relies on
 * finding its output for all input that it has committed. In doubt, a group counts as one of them.
 */
#pragma once

#include "copy/cluster/brokers.h"

/* Private. */
struct dependent_groups {
    struct brokers *source;
    const topic_metadata *offsets; /* __consumer_offsets; NULL if the user may not describe it. */
    bool *is_plain; /* For each of its partitions: it is known to have no transactional producer. */
    bool is_described;     /* The user may read that. */
    bool has_transactions; /* Otherwise: the cluster has transactional ids, or that is unknown. */
    BACKUP_LIST(struct view) streams_topics;
};

/* Call it after the offsets were read. `out` is set even after a failure, and is valid while the
 * arena and the client's metadata are. */
MUST_USE enum copy_result dependent_groups_find(struct brokers *source,
                                                struct arena *arena,
                                                struct dependent_groups *out);

/* O(internal topics of Kafka Streams). */
bool dependent_groups_has(const struct dependent_groups *groups, struct view id);
