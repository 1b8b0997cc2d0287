/* workers.h - shares a shard's worker threads between the topics whose batches are being validated.
 *
 * The jobs of a topic divide one budget on the short lane. Those that need more all go to one
 * schema lane, which the topic has to itself unless more topics need one than there are lanes.
 * Thread: the shard's. */
#pragma once

#include "base/map.h"
#include "io/io.h"

#define WORKERS_LANES (IO_COMPUTE_SCHEMA_LAST - IO_COMPUTE_SCHEMA + 1)

/* Starts zeroed, with `mem` set and `topics` initialized. */
struct workers {
    struct mem *mem;
    struct map topics;                    /* Those that have a job. */
    uint32_t topic_counts[WORKERS_LANES]; /* That use each schema lane. */
};

struct workers_topic;

/* Counts a new job until workers_leave(). NULL: out of memory. */
MUST_USE struct workers_topic *workers_join(struct workers *workers, struct uuid topic_id);
/* Accepts NULL. */
void workers_leave(struct workers *workers, struct workers_topic *topic);

/* Any thread. The work budget (record/compress.h) of one of the topic's jobs on the short lane. */
uint64_t workers_short_budget(const struct workers_topic *topic);

/* The topic's schema lane, which it keeps while it has a job. */
enum io_compute_lane workers_lane(struct workers *workers, struct workers_topic *topic);
