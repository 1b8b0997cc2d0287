/* verification.h - KIP-890: before a transaction's first write to a partition, the leader has the
 * coordinator verify or add that partition. Otherwise a delayed write could begin a transaction
 * that no marker ever ends.
 *
 * A marker may arrive between the coordinator's response and the append. Each write therefore takes
 * a guard beforehand, which that marker invalidates:
 *
 *   verification_include() for each partition, verification_start(), verification_admit(), append
 *
 * Memory: the request's arena. Thread: the shard's. */
#pragma once

#include "broker/shard/rpc.h"
#include "core/transaction/transaction.h"

/* Partitions of one transaction in one request. They are sorted on the event loop. */
#define VERIFICATION_PARTITIONS_MAX 65536u

/* By the version of the client's request. */
enum verification_mode {
    VERIFICATION_LEGACY, /* Verify. The client does not know TRANSACTION_ABORTABLE. */
    VERIFICATION_VERIFY,
    VERIFICATION_ADD, /* Transaction version 2. */
};

/* One write. It starts zeroed. */
struct verification_guard {
    int16_t error; /* The result of the verification. */

    /* Private. */
    bool unverified;
    int32_t sequence;
    int32_t leader_epoch;
    uint64_t token; /* 0: the transaction was open already. */
    struct view key;
    const struct verification *verification;
    struct verification_guard *next;
};

/* The writes of one request. It starts zeroed. */
struct verification {
    struct request *request;
    struct view transactional_id;
    struct transaction_producer producer;
    enum verification_mode mode;
    void (*done)(struct verification *verification);

    /* Private. */
    struct verification_guard *guards; /* Those that need the coordinator. */
    struct transaction_partitions partitions;
    int16_t *errors; /* By position in `partitions`. */
    struct rpc_call call;
    struct shard_timer retry;
    int64_t started_ms;
};

struct replica;

/* Add a write to a partition that this shard leads. `sequence` is its first, or 0 without any. */
void verification_include(struct verification *verification,
                          struct verification_guard *guard,
                          struct replica *replica,
                          int32_t sequence);

/* False: all guards have their result already. True: they have it when `done` is called, later;
 * the request must not end before. A coordinator that cannot be reached, for whatever reason, gives
 * COORDINATOR_LOAD_IN_PROGRESS. */
MUST_USE bool verification_start(struct verification *verification);

/* Immediately before the append to the open log: NONE, or the write's error. */
MUST_USE int16_t verification_admit(const struct verification_guard *guard,
                                    struct replica *replica);

/* A marker of that transaction version was appended. */
void verification_marker_appended(struct replica *replica,
                                  int64_t producer_id,
                                  int16_t producer_epoch,
                                  int16_t version);

/* The transactional id (its first 256 bytes) and start time of the transaction that begins at this
 * offset, if this shard admitted it; else the null view. Valid until the next call of this header.
 */
struct view verification_owner(const struct replica *replica,
                               int64_t producer_id,
                               int64_t first_offset,
                               int64_t *start_wall_ms);

/* Free a shard's state, which is allocated on first use. Accepts NULL. */
struct verifications;
void verifications_free(struct verifications *all);
