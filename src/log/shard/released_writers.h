/* released_writers.h - whether the writers that a commit has released will soon append again.
 *
 * A producer has a fixed number of batches in flight, and sends one for each acknowledgement. If a
 * commit starts before they have all arrived, they fall into two groups that wait for each other's
 * syncs. So the next commit waits for as many appends as the previous one had. It does so only
 * while they keep arriving in time, which is observed whether it waits or not.
 *
 * Times are monotonic. Thread: the shard's. */
#pragma once

#include "io/io.h"

/* Of a log directory. Zeroed at first. */
struct released_writers {
    uint32_t appended;   /* Since the last commit began. */
    uint32_t committing; /* In the commits that have begun since the last one ended. */
    uint32_t awaited;    /* Of those that the last commit has released. */
    uint32_t credit;     /* Rises when they arrive in time, and falls when they do not. */
    int64_t until_us;    /* When they are late. */
};

/* For released_writers_appended(). */
void released_writers_judge(struct released_writers *writers, bool in_time);

static inline void released_writers_appended(struct released_writers *writers, struct io *io)
{
    writers->appended++;
    if (writers->awaited > 0 && --writers->awaited == 0)
        released_writers_judge(writers, io_now_us(io) <= writers->until_us);
}

/* A commit takes the appends so far. */
void released_writers_begin_commit(struct released_writers *writers);

/* The commit has ended. Waiting for its writers pays off until `until_us`; 0: it does not. */
void released_writers_end_commit(struct released_writers *writers, int64_t until_us);

/* Whether the next commit should wait, at most until `until_us`. `writing`: some appends are not
 * written yet, so a commit would miss them. */
bool released_writers_are_due(const struct released_writers *writers, bool writing, struct io *io);
