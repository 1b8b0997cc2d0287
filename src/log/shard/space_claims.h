/* space_claims.h - whether an append fits on the disk, by the levels of reserve.h.
 *
 * Records that have offsets must be written. So each shard's unwritten bytes either lie within its
 * share of half the reserve, or it has claimed them from the disk's free space. On a full disk, it
 * claims them from what is left of the reserve. Thread: the shard's. */
#pragma once

#include "log/shard/shard.h"

/* Who may append to a full directory. */
enum log_claim {
    LOG_CLAIM_PRODUCER, /* Never. */
    LOG_CLAIM_REPLICA,  /* A follower's records, behind which a transaction marker may wait. */
    LOG_CLAIM_INTERNAL,
    LOG_CLAIM_METADATA,
};

static inline bool log_directory_is_full(const struct log_directory *directory)
{
    return directory->full || directory->reserve->full;
}

/* Set it for all shards, and log the change. */
void log_directory_set_full(struct log_directory *directory, bool full);

/* On a full disk: may so many bytes be appended? */
bool log_claim_reserve(struct log_directory *directory, enum log_claim claim, uint32_t bytes);

/* On a disk that is not full: do so many bytes fit, or the files of a new segment? If not, the
 * directory becomes full. */
bool log_claim_free_bytes(struct log_directory *directory, uint32_t bytes);
bool log_claim_free_inodes(struct log_directory *directory, uint32_t segments_being_created);

/* Give up the claims of bytes that have been written. Call it in every turn if there are any. */
void log_claims_settle(struct log_directory *directory);

/* What must be free before the directory stops being full. */
uint64_t log_claims_wanted_bytes(struct log_directory *directory);
