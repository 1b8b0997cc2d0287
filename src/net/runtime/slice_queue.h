/* slice_queue.h - the state behind slice.h, and what the event loop does with it. */
#pragma once

#include "net/slice.h"

struct slice_queue {
    struct list tasks; /* of struct slice_task */
    uint32_t task_count;
    uint64_t spent; /* Units in this phase of the iteration. */
    uint64_t limit; /* The value of `spent` at which the current slice ends. */
};

void slice_init(struct shard *shard);
void slice_reset(struct shard *shard);         /* An iteration starts. */
void slice_begin(struct shard *shard);         /* Work for another client starts. */
uint32_t slice_run_tasks(struct shard *shard); /* Returns how many ran. */

/* The first scheduled task that would call `run`, or NULL. O(tasks). */
struct slice_task *slice_find(struct shard *shard,
                              void (*run)(struct shard *shard, struct slice_task *task));
