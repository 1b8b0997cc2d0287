/* transaction.h - the transaction coordinator's state machine, for one partition of
 * __transaction_state.
 *
 *   Empty, CompleteCommit, CompleteAbort -> Ongoing -> PrepareCommit -> CompleteCommit
 *                                                   -> PrepareAbort  -> CompleteAbort
 *
 * Decisions add records to a step (core/step.h), and only transactions_apply() and
 * transactions_load() change a transaction. Kafka's pending states do not exist: the caller applies
 * a record when it is appended, and sends responses and markers only when it is committed.
 *
 * Besides Kafka's errors, any decision can return:
 *
 *   COORDINATOR_NOT_AVAILABLE      no memory; the step has no record
 *   COORDINATOR_LOAD_IN_PROGRESS   repeat it after transactions_supply_producer_id()
 *   CONCURRENT_TRANSACTIONS        commit the step, and repeat it after transaction_complete()
 *
 * Pure. Thread: one. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "core/step.h"
#include "gen/errors.h"

#define TRANSACTION_TOPIC "__transaction_state"

/* The numbers are those of the log. No transaction here is in one of the last two. */
enum transaction_state {
    TRANSACTION_EMPTY,
    TRANSACTION_ONGOING,
    TRANSACTION_PREPARE_COMMIT,
    TRANSACTION_PREPARE_ABORT,
    TRANSACTION_COMPLETE_COMMIT,
    TRANSACTION_COMPLETE_ABORT,
    TRANSACTION_DEAD,
    TRANSACTION_PREPARE_EPOCH_FENCE,
    TRANSACTION_STATES
};

/* "PrepareCommit". Static. */
const char *transaction_state_name(enum transaction_state state);

/* ---- sets of partitions ---------------------------------------------------------------------- */

/* A key is a topic name, a zero byte and a big-endian partition index. */
struct transaction_partitions {
    struct view *keys; /* Sorted and distinct. */
    uint32_t count;
};

/* In the arena. Check arena->failed. */
struct view transaction_key(struct arena *arena, struct view topic, int32_t partition);
struct view transaction_key_topic(struct view key);
int32_t transaction_key_partition(struct view key);

/* Make a set of keys that are in any order. O(n log n). */
void transaction_partitions_sort(struct transaction_partitions *set);

/* The position of a key, or -1. O(log n). */
int32_t transaction_partitions_find(struct transaction_partitions set, struct view key);

struct transaction_topic {
    struct view name; /* Points into a key. */
    int32_t *partitions;
    int32_t count;
};

/* The set as `*count` topics, in the arena. Without memory there are none and the arena fails. */
struct transaction_topic *transaction_topics(struct arena *arena,
                                             struct transaction_partitions set,
                                             int32_t *count);

/* ---- state ----------------------------------------------------------------------------------- */

struct transaction_producer {
    int64_t id;
    int16_t epoch;
};

struct transaction_metadata {
    struct transaction_producer producer;
    int64_t previous_producer_id; /* Before the last record; -1: unknown. */
    int64_t next_producer_id;     /* Replaces an exhausted one at the completion; or -1. */
    int64_t start_wall_ms;        /* -1: Empty. */
    int64_t update_wall_ms;
    struct transaction_partitions partitions;
    int32_t timeout_ms; /* INT32_MAX: never, for two-phase commit. */
    int16_t last_epoch; /* Recognizes a repeated InitProducerId; or -1. */
    int16_t version;    /* The transaction version that the client used. */
    enum transaction_state state;
};

/* Read-only for the caller, except `completion`. It is freed only in a state without markers. */
struct transaction {
    struct map_node by_id; /* The key is the transactional id. */
    struct list link;
    struct transaction_metadata now;
    void *completion; /* The caller's, see transaction_begin_completion(). */
};

struct transaction_options {
    int64_t abort_interval_ms; /* Between two checks for timeouts. */
    int64_t expiration_ms;
    int64_t expiration_interval_ms;
    int16_t version; /* The finalized transaction.version. */
};

/* The caller may read `by_id`, `counts`, the lists and `producer_id_wanted`, and change `options`.
 */
struct transactions {
    struct mem *mem;
    struct transaction_options options;
    struct map by_id;
    uint32_t counts[TRANSACTION_STATES];
    struct list idle; /* In the order of their last records. */
    struct list ongoing, prepared, completing;
    int64_t abort_at_ms, expire_at_ms; /* The next checks, on the monotonic clock. */
    uint32_t unchecked;                /* Of `ongoing`, in the check in progress. */
    int64_t spare_producer_id;         /* -1: none. */
    int64_t producer_id_min;           /* Set by the owner. No new producer gets a lower id. */
    bool producer_id_wanted;
};

/* The struct must not move afterwards. */
void transactions_init(struct transactions *all,
                       struct mem *mem,
                       const struct transaction_options *options,
                       uint64_t seed);

/* Free up to `count` transactions. True: everything is freed. */
bool transactions_release(struct transactions *all, uint32_t count);

/* NULL: unknown. O(1). */
struct transaction *transactions_find(const struct transactions *all, struct view id);

/* Give the machine a producer id that was never used. */
void transactions_supply_producer_id(struct transactions *all, int64_t id);

enum transactions_result { TRANSACTIONS_OK, TRANSACTIONS_E_MEMORY, TRANSACTIONS_E_CORRUPT };

/* Replay a record, or apply those of a step. After an error, release the machine. */
MUST_USE enum transactions_result transactions_load(struct transactions *all,
                                                    struct arena *scratch,
                                                    struct view key,
                                                    struct view value);
MUST_USE enum transactions_result transactions_apply(struct transactions *all,
                                                     const struct step *step);

/* ---- decisions ------------------------------------------------------------------------------- */

struct transaction_request {
    struct view id;
    /* In: the client's, or -1 and -1 for a new instance. Out, on success: the one to use next. */
    struct transaction_producer producer;
    int16_t version; /* 2 if the request's version implies KIP-890's protocol, else 0. */
};

/* InitProducerId. */
MUST_USE enum kafka_error transaction_init(struct transactions *all,
                                           struct step *step,
                                           struct transaction_request *request,
                                           int32_t timeout_ms);

/* NONE if the producer may add partitions or have them verified. */
MUST_USE enum kafka_error transaction_check(const struct transactions *all,
                                            const struct transaction_request *request);

/* AddPartitionsToTxn and AddOffsetsToTxn. The keys must last as long as the step. */
MUST_USE enum kafka_error transaction_add(struct transactions *all,
                                          struct step *step,
                                          const struct transaction_request *request,
                                          struct transaction_partitions added);

/* EndTxn. */
MUST_USE enum kafka_error transaction_end(struct transactions *all,
                                          struct step *step,
                                          struct transaction_request *request,
                                          bool commit);

/* A prepared transaction whose markers nobody writes yet, or NULL. */
struct transaction *transactions_next_prepared(const struct transactions *all);

/* The caller writes its markers. `completion` stays set until the transaction is complete. */
void transaction_begin_completion(struct transactions *all,
                                  struct transaction *transaction,
                                  void *completion);

/* All its markers are committed. */
MUST_USE enum kafka_error transaction_complete(struct transactions *all,
                                               struct step *step,
                                               const struct transaction *transaction);

/* For tests: abort it as its timeout would. INVALID_TXN_STATE: it is not ongoing. */
MUST_USE enum kafka_error transaction_force_timeout(struct transactions *all,
                                                    struct step *step,
                                                    const struct transaction *transaction);

/* When to call transactions_tick(); INT64_MAX: never. */
int64_t transactions_deadline_ms(const struct transactions *all);

/* Check one transaction for its timeout, or expire one id as of `expiry_wall_ms`. False: nothing is
 * due. `*aborted` is the transaction that the step aborts, or NULL. If a step fails, the next check
 * repeats it. */
bool transactions_tick(struct transactions *all,
                       struct step *step,
                       int64_t expiry_wall_ms,
                       const struct transaction **aborted);
