/* log_rounds.h - counts the finished rounds of a node's background tasks.
 *
 * A task has members, such as shards or partitions. Each makes passes on its own schedule. A round
 * finishes when every member has completed a pass that began in that round, and the jobs that were
 * started meanwhile have ended. The next round begins at once. So after the count has risen by two,
 * every member has made a whole pass.
 *
 * Rounds only observe: they start nothing, and wake no shard.
 *
 * Thread: any shard's. A member or job is used by one shard. */
#pragma once

#include <pthread.h>

#include "base/base.h"

enum background_task {
    BACKGROUND_RETENTION,
    BACKGROUND_COMPACTION,
    BACKGROUND_CHECKPOINT,
    BACKGROUND_TIERING,
    BACKGROUND_HEALING,
    BACKGROUND_TASKS,
};

/* Private. Only the current round and the next one wait for anything, so the lowest bit of a
 * round's number serves as its slot. */
struct rounds {
    pthread_mutex_t lock;
    _Atomic uint64_t finished;
    uint32_t members[2], jobs[2]; /* By slot. */
};

/* Both are embedded by the caller, and start zeroed. */
struct round_member {
    bool joined;
    bool in_pass; /* In one that counts for the current round. */
    uint8_t slot;
};

struct round_job {
    bool running;
    uint8_t slot;
};

struct rounds_status {
    uint64_t finished;
    bool active; /* It has members or jobs. Otherwise no round will finish. */
};

struct logs;

/* The same for all shards of a node. */
struct rounds *logs_rounds(const struct logs *logs, enum background_task task);
const char *rounds_task_name(enum background_task task);

void rounds_init(struct rounds *rounds);
struct rounds_status rounds_status(struct rounds *rounds);

/* The number of the current round, from 1. */
uint64_t rounds_current(const struct rounds *rounds);

/* Every call below may be repeated, and an end without a beginning has no effect. */

void rounds_join(struct rounds *rounds, struct round_member *member);
void rounds_leave(struct rounds *rounds, struct round_member *member);

/* Joins, if necessary. The pass does not count if the member has completed one in this round. */
void rounds_begin_pass(struct rounds *rounds, struct round_member *member);
void rounds_end_pass(struct rounds *rounds, struct round_member *member);

/* The pass has had to skip something, so the round waits for another. */
static inline void rounds_cancel_pass(struct round_member *member)
{
    member->in_pass = false;
}

void rounds_begin_job(struct rounds *rounds, struct round_job *job);
void rounds_end_job(struct rounds *rounds, struct round_job *job);
