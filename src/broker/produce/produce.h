/* produce.h - one shard's state for Produce and InitProducerId.
 *
 * Memory: the node's. Thread: the shard's. */
#pragma once

#include "base/limits.h"
#include "base/list.h"
#include "base/map.h"
#include "broker/produce/first_batch.h"
#include "record/compress.h"

struct node;
struct replica;
struct request;
struct shard;

/* The block of producer ids that the controller has allocated to this broker. */
struct producer_ids {
    int64_t next, end; /* Unused ids: [next, end). */
    struct list waits; /* InitProducerId requests that wait for a block. */
    bool requested;
};

struct produce_part;

/* A further check of batches that have passed Kafka's rules. `check` leaves the part as it is to
 * accept it, fails it, or starts a job for it (produce_internal.h). It may use what is left of the
 * budget of `work` on the event loop; `work` is NULL if there is none. */
struct produce_validator {
    void (*check)(struct produce_validator *validator,
                  struct produce_part *part,
                  struct compress_work *work);
};

struct produces {
    struct map queues; /* By connection id: its oldest request with unvalidated batches. */
    struct list busy[LOG_DIRS_MAX]; /* Appends that wait for room in a directory, oldest first. */
    uint32_t busy_directories;      /* One bit for each of these lists that may have any. */
    struct list stalled; /* The same for directories whose sync stalls; others overtake them. */
    struct list orphans; /* Unfinished requests whose connection has closed. */
    struct compress_work compress; /* For validation on the event loop. */
    uint64_t inline_units;         /* Budget units that it has spent in the iteration */
    int64_t inline_at_ms;          /* that started at this time. */
    uint64_t verifying_bytes;      /* Records that wait for a transaction coordinator. */
    struct producer_ids ids;
    struct first_batches first_batches;  /* Only the first shard's are used. */
    struct verifications *verifications; /* NULL until a transaction needs it. */
    struct produce_validator *validator; /* May be NULL. Owned by validation/. */
    /* For batches of internal topics: coordinator_check_batch(), which is in a higher layer. */
    int (*check_internal)(struct replica *replica, struct view batch, const char **problem);
    bool stopped;
};

/* The caller owns the result and stores it in node->produces. NULL: no memory. */
MUST_USE struct produces *produces_new(struct node *node);

/* All requests must have ended. Accepts NULL. */
void produces_free(struct node *node, struct produces *produces);

/* Call before shard_disconnect(): from now on, a request without a connection is abandoned. */
void produces_stop(struct node *node);

/* shard_hooks.admit_produce. Without memory, the request's arena fails. */
void produce_admit_request(struct shard *shard, struct request *request);

/* Whether an append may be waiting for room in a log directory. */
bool produces_blocked(const struct node *node);

/* Retry those appends. Call at the end of an event-loop iteration. */
void produces_retry(struct node *node);

/* Handle an InitProducerId request without a transactional id, on the first shard. */
void producer_ids_allocate(struct request *request);
