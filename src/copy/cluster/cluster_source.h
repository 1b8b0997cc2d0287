/* cluster_source.h - fetches raw batches from any Kafka-compatible cluster, as a consumer does.
 *
 * A partition continues at its `end`. If the source may no longer continue that copy, the partition
 * begins a new generation at the source's log start offset. */
#pragma once

#include "copy/cluster/brokers.h"

struct cluster_source {
    struct brokers *brokers;
    struct copier *copier;
    struct backup_state *state;
    struct arena *arena; /* The state's. */
    /* Set by cluster_source_copy(): */
    int64_t goal_ms;     /* When it had read the goals; wall clock. */
    bool met_compaction; /* Records beyond a goal may have replaced some below it. */
};

/* Copies every partition up to its present high watermark. If some fail, it still copies the
 * others. */
MUST_USE enum copy_result cluster_source_copy(struct cluster_source *from);

/* Makes the partition an empty copy, which begins wherever the source's log does. */
void cluster_source_new_generation(const struct copy_job *job,
                                   struct backup_state *state,
                                   struct backup_partition *partition);

/* Whether compaction may have removed a tombstone that was written after this wall-clock time. */
bool cluster_source_outlived_tombstones(const struct copy_job *job,
                                        const struct backup_topic *topic,
                                        int64_t since_ms);
