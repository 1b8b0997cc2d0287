/* remote_copies.h - checks that remote storage has the records that a follower is about to discard.
 *
 * The leader checked the copies before it deleted its own segments, but the store may have lost an
 * object since. A follower that was behind then has the last copy. Thread: the shard's. */
#pragma once

#include "broker/replica/replica.h"

struct remote_segment;

/* The progress of a check. Zeroed, it starts again. */
struct remote_copies {
    int64_t checked_end;
    struct uuid reading; /* The remote segment that was last read. */
};

/* Continue with the local offsets from `first` to the end of `last`. Of each copy it reads an
 * index, the last batch, and the batches that this broker has not verified; with
 * dohle.tier.verify.contents, all batches. The remote metadata must be loaded.
 *
 * LOG_OK; LOG_NOT_FOUND: a copy is missing, truncated or corrupt; LOG_LATER: call again when the
 * replica's waits are woken. Any other result: the store or `last` cannot be read. */
MUST_USE int remote_copies_check(struct remote_copies *check,
                                 struct replica *replica,
                                 int64_t first,
                                 const struct remote_segment *last);

/* Whether the result of a read shows that a remote segment cannot be used. */
static inline bool remote_copy_is_unusable(int result)
{
    return result == LOG_NOT_FOUND || result == LOG_E_REMOTE || result == LOG_E_DAMAGED;
}
