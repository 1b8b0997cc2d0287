/* tier_read.h - reads the records that a replica has only in remote storage.
 *
 * The calls mirror those of log/log.h and return an enum log_result. After LOG_LATER, the replica's
 * waits are woken when the call is worth repeating. Failures are logged with the object's key:
 * LOG_E_DAMAGED for a corrupt object, LOG_E_REMOTE for one that is missing or cannot be decoded
 * here, and -EIO if the store fails. The replica's log must be open; it need not be tiered.
 *
 * Memory: the node's. Thread: the shard's. */
#pragma once

#include "broker/replica/replica.h"
#include "tier/cache.h"

/* Create node->tier_reads. `store` is borrowed until tier_read_close(). False: no memory. */
MUST_USE bool tier_read_open(struct node *node, const struct tier_store *store);

/* Cancel the downloads. Run the event loop until tier_read_idle(), then call tier_read_close(),
 * then close the store. All three accept a node without tiered storage. */
void tier_read_stop(struct node *node);
bool tier_read_idle(const struct node *node);
void tier_read_close(struct node *node);

/* One index of a remote segment, such as the producer snapshot for a follower. After LOG_OK the
 * caller releases out->buf. */
MUST_USE int tier_read_index(struct replica *replica,
                             const struct remote_segment *segment,
                             enum tier_index index,
                             struct tier_bytes *out);

/* Make the next use of the segment download its objects again. */
void tier_read_forget(struct replica *replica, const struct remote_segment *segment);

/* The size of a remote segment's log object, as its manifest states it. */
MUST_USE int tier_read_stored_bytes(struct replica *replica,
                                    const struct remote_segment *segment,
                                    uint64_t *out);

/* At least one verified batch of a remote segment, even if the local log has those offsets too.
 * After LOG_OK the caller releases out->data.buf, which is NULL if the range has no batch. The
 * fetch quota does not apply. */
MUST_USE int tier_read_segment(struct replica *replica,
                               const struct remote_segment *segment,
                               const struct log_read *in,
                               struct tier_batches *out);

/* Whether the offset exists only in remote storage. */
bool tier_read_is_remote(const struct replica *replica, int64_t offset);

/* The batches of a `struct log_range` that has no file. */
struct tier_range {
    struct tier_bytes data; /* Empty if the range is local. See tier_read_release(). */
    bool transactional;     /* At least one of its batches is. */
};

/* log_read() for consumers: both tiers. Remote batches are verified, and count against
 * remote.log.manager.fetch.max.bytes.per.second. */
MUST_USE int tier_read_records(struct replica *replica,
                               const struct log_read *in,
                               struct log_range *range,
                               struct tier_range *remote);

/* The same for the node's own use. As in Kafka, the metric of requests counts only consumers. */
MUST_USE int tier_read_for_lookup(struct replica *replica,
                                  const struct log_read *in,
                                  struct log_range *range,
                                  struct tier_range *remote);

/* Read the remote copy of local offsets, to heal them. LOG_OK: the caller owns `out->buf`, which
 * may be NULL. LOG_NOT_FOUND: no copy is known to have the same records; once the loss is accepted,
 * one that was never compared will do. LOG_LATER: call again soon. Other results are those of a
 * failed read. */
MUST_USE int tier_read_copy(struct replica *replica,
                            const struct log_read *in,
                            struct tier_bytes *out);

/* Release the batches, if there are any. Only `used_bytes` of them stay charged to that limit. */
void tier_read_release(struct node *node, struct tier_range *remote, uint32_t used_bytes);

/* log_aborted_in() for what that has returned. */
MUST_USE int tier_read_aborted(struct replica *replica,
                               const struct log_read *in,
                               const struct tier_range *remote,
                               struct log_aborted *out,
                               uint32_t capacity,
                               uint32_t *count);

/* The remote part of a lookup by time. The caller sets `timestamp_ms` and zeroes the rest. */
struct tier_search {
    int64_t timestamp_ms;
    int64_t offset; /* No record below it qualifies. */
    bool index_used;
};

/* Continue the search below the local log start offset. LOG_OK, LOG_LATER, a failure, or
 * LOG_NOT_FOUND: search the local log, and come back if tier_read_is_remote() then holds for
 * search->offset. */
MUST_USE int tier_read_time(struct replica *replica,
                            struct tier_search *search,
                            struct tier_time_found *out);

/* Wake the replica's waits no later than `at_ms`. An earlier wake cancels this one. */
void tier_read_wake_at(struct replica *replica, int64_t at_ms);
