/* list_times.h - the private field RecordTimes of ListOffsets (core/record_times.h), for one
 * partition.
 *
 * Memory: the request's arena; nothing else is held between steps. Thread: the shard's. */
#pragma once

#include "broker/replica/replica_request.h"

struct list_times;

/* NULL: `tags` do not ask for times, or the arena has failed. Tiered storage is waited for until
 * `remote_until_ms`. */
MUST_USE struct list_times *list_times_new(struct request *request,
                                           struct view tags,
                                           int64_t remote_until_ms);

/* The result for one offset; RECORD_TIME_NONE if it needs a read. The replica leads, and its log is
 * open. */
int64_t list_times_recall(const struct replica *replica, int64_t offset);

/* Reads at most one batch. Sets the response's tags when it returns REPLICA_STEP_DONE. */
enum replica_step list_times_step(struct list_times *list,
                                  struct replica_item *item,
                                  struct view *out_tags);
