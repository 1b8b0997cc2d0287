/* run.h - keeps read-only copies of another cluster's topics. */
#pragma once

#include "copy/mirror/mirror.h"

struct mirror_round {
    uint64_t number;        /* From 1. */
    int64_t began_ms;       /* The copy has all that the source had then; wall clock. Or 0. */
    uint32_t problem_count; /* Topics and partitions that are not copied. */
};

/* Called whenever the copy has caught up. False ends the run as a failure. */
typedef bool mirror_observer(void *context,
                             struct mirror *mirror,
                             const struct mirror_round *round);

/* After mirror_prepare_copy(): follows the source until the job is stopped. With an interval of 0,
 * it copies only what the source has now. Returns an enum job_result. */
MUST_USE int mirror_run(struct mirror *mirror,
                        int64_t interval_ms,
                        mirror_observer *observer,
                        void *context);
