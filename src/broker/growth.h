/* growth.h - how fast a shard's logs grow, after retention and compaction.
 *
 * It keeps the sizes of the open logs from every ten minutes of the last hour, at 16 bytes for each
 * log that has records. It has no timer, and keeps nothing while the sizes stay the same.
 *
 * Thread: the shard's. */
#pragma once

#include "base/base.h"

#define GROWTH_SAMPLES 6

struct log;
struct node;

/* Starts zeroed. Private. */
struct growth {
    struct growth_sample *samples[GROWTH_SAMPLES]; /* The oldest first. Any may be NULL. */
    int64_t next_ms;
    uint64_t total_bytes; /* Of all logs, at the last look. */
};

/* Call while the shard uses its disks. O(1), except when a sample is due. Without memory, that
 * sample is left out. */
void growth_turn(struct growth *growth, struct node *node);
void growth_close(struct growth *growth, struct node *node);

/* Since the oldest sample that has the log. Negative: it has shrunk. 0 also if that is unknown. */
int64_t growth_bytes_per_hour(const struct growth *growth,
                              const struct node *node,
                              const struct log *log);
