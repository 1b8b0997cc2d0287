/* released_writers.c - see released_writers.h. */
#include "log/shard/released_writers.h"

/* A vain wait delays every append of the commit, so commits wait only if two in three succeed. */
#define CREDIT_MAX     16U
#define CREDIT_TO_WAIT 8U
#define LATE_COST      2U

void released_writers_judge(struct released_writers *writers, bool in_time)
{
    if (in_time)
        writers->credit = MIN(writers->credit + 1, CREDIT_MAX);
    else
        writers->credit -= MIN(writers->credit, LATE_COST);
}

void released_writers_begin_commit(struct released_writers *writers)
{
    writers->committing += writers->appended;
    writers->appended = 0;
}

void released_writers_end_commit(struct released_writers *writers, int64_t until_us)
{
    if (writers->awaited > 0) released_writers_judge(writers, false);
    writers->awaited = until_us > 0 ? writers->committing : 0;
    writers->committing = 0;
    writers->until_us = until_us;
}

bool released_writers_are_due(const struct released_writers *writers, bool writing, struct io *io)
{
    return (writers->awaited > 0 || writing) && writers->credit >= CREDIT_TO_WAIT &&
           io_now_us(io) < writers->until_us;
}
