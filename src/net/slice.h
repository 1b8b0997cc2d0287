/* slice.h - long work on a shard, done in slices so that other clients are served in between.
 *
 * Work is counted, not timed, so a simulation replays exactly. One unit is about a microsecond of
 * an optimized build; an estimate within a factor of three is good enough. A handler, a subrequest
 * and a task each start with a budget that is not exhausted, so this loop always makes progress:
 *
 *     static void describe_some(struct request *request)
 *     {
 *         struct cursor *cursor = request->parked;        // In request->arena.
 *         for (; cursor->next < cursor->count; cursor->next++) {
 *             if (request_yield_if_due(request, describe_some)) return;
 *             slice_spend(request->shard, describe_one(request, cursor));
 *         }
 *         request_reply(request, cursor->response);
 *     }
 *
 * Anything may change between two slices. Keep keys and indexes instead of pointers to topics,
 * groups or replicas, and copy the strings of the response into the request's arena.
 *
 * Thread: the shard's. */
#pragma once

#include "base/list.h"

#define SLICE_UNITS     1000u /* The budget of a slice. */
#define SLICE_UNITS_MIN 100u  /* The budget when many clients or tasks share an iteration. */

struct shard;

/* Count work against the current slice. Also useful in a handler that never yields: the next
 * pipelined request of its connection then waits for the next iteration. */
void slice_spend(struct shard *shard, uint64_t units);

/* Whether the current slice has used its budget. */
bool slice_exhausted(const struct shard *shard);

/* Sliced work that belongs to no request (requests: request_yield). Embedded in its owner, who
 * cancels it before freeing it. A scheduled task does not affect shard_quiet(). */
struct slice_task {
    struct list link;
    struct shard *shard; /* Where it is scheduled; NULL: it is not. */
    void (*run)(struct shard *shard, struct slice_task *task);
};

/* Call `run` once with a new budget, never inside this call, and at most once per iteration. Tasks
 * run in the order of scheduling, before hooks.turn_end. The loop does not sleep while one is
 * scheduled, so do not poll with it. A zeroed task is valid; a scheduled one keeps its place. */
void slice_schedule(struct shard *shard,
                    struct slice_task *task,
                    void (*run)(struct shard *shard, struct slice_task *task));

/* Harmless if the task is not scheduled. */
void slice_cancel(struct slice_task *task);
