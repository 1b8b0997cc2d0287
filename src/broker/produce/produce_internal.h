/* produce_internal.h - a Produce request in progress.
 *
 * Each partition of the request is a part with these states:
 *
 *   NEW -> VALIDATING -> QUEUED -> WAITING or CONFIRMING -> DONE      (any state may be skipped)
 *
 * produce.c starts the parts of a connection one at a time, in order of arrival. produce_validate.c
 * validates their batches, on a worker if that is expensive. produce_append.c appends them in the
 * order in which they reach a partition. Together this keeps idempotent sequences in order, while
 * one connection's slow batch does not delay another connection's append to the same partition.
 *
 * Memory: the request's arena. Thread: the shard's, except for `struct produce_job`. */
#pragma once

#include <stdatomic.h>

#include "broker/broker.h"
#include "broker/produce/condition.h"
#include "broker/produce/produce.h"
#include "broker/produce/verification.h"
#include "broker/replica/replica.h"
#include "gen/produce_request.h"
#include "gen/produce_response.h"
#include "record/batch_prepare.h"

enum produce_state {
    PRODUCE_NEW,
    PRODUCE_VALIDATING, /* A job has its batch. */
    PRODUCE_QUEUED,     /* Validated; its log is not open yet or has no room. */
    PRODUCE_WAITING,    /* Appended; not yet acknowledgeable. */
    PRODUCE_CONFIRMING, /* Refused; the error waits for a leadership barrier. */
    PRODUCE_DONE,
};

struct produce_part {
    struct replica_wait wait;
    struct list opening; /* In replica->opening while QUEUED. */
    struct list busy;    /* In produces->busy or ->stalled. */
    struct produce *produce;
    struct view records;
    const struct verification_guard *guard; /* NULL unless its batch is transactional. */
    struct produce_condition condition;
    struct batch_prepared prepared;
    int64_t offset_end; /* Of its records, once appended. */
    uint64_t barrier;   /* While CONFIRMING. */
    enum produce_state state;
    uint32_t restore_crc; /* With `keeps_offsets`: see RestorePosition. */
    bool needs_followers; /* While WAITING: it waits for the high watermark. */
    bool has_sequence;    /* While WAITING: the log would recognize a retry. */
    bool needs_frame;     /* Its records are neither written nor refused yet. */
    bool keeps_offsets;   /* It writes at given offsets. */
    bool internal;        /* Its topic belongs to a coordinator. */
    bool stored;          /* It waits only for followers. */
    struct produce_response_partition_produce_response *out;
};

/* The asynchronous work on a VALIDATING part, embedded in its owner. The request outlives it. */
struct produce_job {
    struct io_op op;
    struct produce_part *part;
    int64_t cpu_ns;
    atomic_bool cancelled; /* The result is not needed, so the work may end early. */
};

struct produce {
    struct request *request;
    struct node *node;
    struct produce_response *response;
    struct produce_part *parts;
    struct produce_transaction *transaction; /* NULL without a transactional id. */
    uint32_t part_count;
    uint32_t started;         /* Parts below this index are initialized. */
    uint32_t pending;         /* Started parts that are not DONE. */
    uint32_t unwritten;       /* Those of them with `needs_frame`. */
    int32_t topic, partition; /* Position of the next part in the request. */
    int16_t acks;
    int16_t abort_error;     /* Not NONE: the error for all parts that have not started. */
    bool starting;           /* Some parts have not been handed to their partition yet. */
    bool leading;            /* It is in produces->queues. */
    uint8_t validator_state; /* For produces->validator. Starts as 0. */
    struct map_node by_connection;
    struct list queue;            /* Ring of the connection's requests that are starting. */
    struct list orphan;           /* In produces->orphans. */
    struct produce_part *blocker; /* The next part starts when this one is no longer QUEUED. */
    struct produce_job *job;      /* While a part is VALIDATING. */
    struct shard_timer timeout;
    int64_t deadline_ms; /* Monotonic. */
};

/* ---- produce.c: both may end the request ----------------------------------------------------- */

/* The part's job has ended. The part is VALIDATING if it may be appended, or else DONE. */
void produce_validated(struct produce_part *part);

/* A QUEUED, WAITING or CONFIRMING part may have changed its state. */
void produce_part_changed(struct produce_part *part);

/* ---- produce_validate.c ---------------------------------------------------------------------- */

/* Check a NEW part. It becomes DONE (an error), VALIDATING (produce_validated() follows later), or
 * stays NEW and is ready for produce_append(). `topic` is NULL if it does not exist. */
void produce_validate(struct produce_part *part, const struct image_topic *topic, struct view name);

/* The batch of a part that was prepared without a fault, and is not empty. An old message set has
 * been converted. Otherwise the original is cheaper to read, or as cheap. */
static inline struct view produce_batch_of(const struct produce_part *part)
{
    const struct buf *rebuilt = part->prepared.rebuilt;
    if (part->records.data[BATCH_AT_MAGIC] < 2) return view_of(rebuilt->data, rebuilt->size_bytes);
    return view_of(part->records.data, part->prepared.verdict.size_bytes);
}

/* Make the part VALIDATING. Later batches of its connection wait until produce_validated(). */
void produce_job_begin(struct produce_job *job, struct produce_part *part);

/* Charge the job to its request. The caller then frees it, and calls produce_validated(). */
void produce_job_end(struct produce_job *job);

/* Whether the part can still be appended, so that more work on it is useful. */
bool produce_job_wanted(const struct produce_job *job);

/* ---- produce_transaction.c ------------------------------------------------------------------- */

static inline bool produce_is_transactional(struct view records)
{
    struct batch_header header;
    if (records.size < BATCH_HEADER_BYTES ||
        !(load_be16(records.data + BATCH_AT_ATTRIBUTES) & BATCH_TRANSACTIONAL))
        return false;
    return batch_header_load(records, &header) == RECORD_OK && header.magic == 2;
}

/* For a request with a transactional id. False: no memory. */
MUST_USE bool produce_transaction_allocate(struct produce *produce);

/* True: the parts may start. Otherwise `resume` is called later, and calls this again. */
MUST_USE bool produce_transaction_verify(struct produce *produce,
                                         void (*resume)(struct request *request));

/* Set the guard of a transactional part, and return the error of its verification. */
MUST_USE int16_t produce_transaction_check(struct produce_part *part);

/* Check that guard immediately before the append. False: the part has failed. */
MUST_USE bool produce_transaction_admit(struct produce_part *part);

/* ---- produce_restore.c ----------------------------------------------------------------------- */

/* Set `keeps_offsets` if the partition's `tags` ask for it, and remove the mark from the batch. */
void produce_restore_detach(struct produce_part *part, struct view tags);

/* produce_validate() for a part with `keeps_offsets`. It becomes DONE or stays NEW. */
void produce_restore_validate(struct produce_part *part,
                              const struct image_topic *topic,
                              struct view name);

/* Immediately before the append of such a part, or of any part to a topic that is being restored.
 * False: the part has failed. */
MUST_USE bool produce_restore_admit(struct produce_part *part);

/* Write the outcome of its append to the audit trail. */
void produce_restore_audit(const struct produce_part *part, int16_t error);

/* ---- produce_append.c ------------------------------------------------------------------------ */

/* Try to append a validated part. It is QUEUED, WAITING, CONFIRMING or DONE afterwards. */
void produce_append(struct produce_part *part);

/* Make the part DONE with an error. */
void produce_fail(struct produce_part *part, int16_t error);

/* produce_fail() for an error from the open log. If a successor with a longer log might accept the
 * batch, the part is first CONFIRMING. */
void produce_refuse(struct produce_part *part, int16_t error);

/* The barrier of a CONFIRMING part will not pass: make it DONE with a retriable error. */
void produce_fail_unconfirmed(struct produce_part *part);

/* The callback of a part's replica_wait. */
void produce_wake(struct replica_wait *wait, struct replica *replica, int events);
