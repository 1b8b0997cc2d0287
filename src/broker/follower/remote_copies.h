/* remote_copies.h - checks that remote storage has the records that a follower is about to discard.
 *
 * The leader checked the copies before it deleted its own segments, but the store may have lost an
 * object since. A follower that was behind then has the last copy. Thread: the shard's. */
#pragma once

#include "broker/replica/replica.h"

/* The progress of a check. Zeroed, it starts again. */
struct remote_copies {
    int64_t checked_end;
    struct uuid reading; /* The remote segment that was last read. */
};

/* Continue with the local offsets from `first` to below `end`. It reads the last batch of each
 * copy, or all batches with dohle.tier.verify.contents. The remote metadata must be loaded.
 *
 * LOG_OK; LOG_NOT_FOUND: a copy is missing, truncated or corrupt; LOG_LATER: call again when the
 * replica's waits are woken; -EIO: the store fails. */
MUST_USE int remote_copies_check(struct remote_copies *check,
                                 struct replica *replica,
                                 int64_t first,
                                 int64_t end);
