/* copy_ranges.h - the leader epochs and producer ids of a cluster with mirrored or restored topics.
 *
 * A client that outlives a failover still has the source's numbers, so a copy uses other ones.
 *
 * Leader epochs are divided into ranges. A topic starts in range 0. A copy is in an odd range above
 * its source's, and moves to an even range when it becomes writable. So clients never see an epoch
 * fall, and the log's epochs show where the copied records end. Pure. */
#pragma once

#include "base/base.h"

#define COPY_RANGE_EPOCHS 1000000
#define COPY_RANGE_LAST   2000 /* Leaves room for elections below INT32_MAX. */

/* Clusters count producer ids from 0. At its first copy, a cluster continues at a random id of at
 * least this. Ids stay below 2^53, so that JSON readers keep them exact. */
#define COPY_RANGE_PRODUCER_ID_MIN (1LL << 52)

/* An unknown epoch, -1, is in range 0. */
static inline int32_t copy_range_of(int32_t leader_epoch)
{
    return MAX(leader_epoch, 0) / COPY_RANGE_EPOCHS;
}

static inline bool copy_range_is_writable(int32_t range)
{
    return range % 2 == 0;
}
