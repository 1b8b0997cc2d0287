/* replica_request.h - runs a request that does one independent operation per partition.
 *
 * For each partition it holds the replica, waits for the log to open and for a pending sync, checks
 * leadership, and reports a deletion with Kafka's error. It works in slices, sends the response
 * after the last partition, and handles a closed connection.
 *
 * Memory: the request's arena. Thread: the shard's. */
#pragma once

#include "broker/replica/replica.h"
#include "gen/errors.h"
#include "log/log_damage.h"
#include "log/log_remote.h"
#include "net/request.h"

struct replica_request;

/* One partition. The first member of the API's own struct, whose other members start as zero. */
struct replica_item {
    struct replica_wait wait; /* wait.replica is open during `step`. */
    struct request *request;
    bool needs_sync;  /* Set by `locate`: the high watermark must cover acknowledged records. */
    bool applied;     /* Set by `step`: it only waits for a commit (request_applied). */
    uint64_t barrier; /* Of replica_item_confirm(); 0: none has begun. */
    /* Private. */
    struct replica_request *owner;
    struct list link;
    int64_t sync_offset;
    bool in_job;
};

enum replica_step {
    REPLICA_STEP_DONE,
    REPLICA_STEP_MORE, /* Call again, after yielding if the slice is exhausted. */
    REPLICA_STEP_WAIT, /* Call again after the replica's next event. */
    REPLICA_STEP_JOB,  /* A job uses the item; call again after replica_item_resume(). */
};

/* Callbacks get the response, and `state`: state_bytes of zeroed memory per request. If the arena
 * fails in one of them, no further one is called and the connection is closed. */
struct replica_request_type {
    size_t item_bytes;
    size_t state_bytes;
    int16_t timeout_error;
    bool followers_serve; /* Otherwise `step` runs only on the leader. */
    /* Add topic `t` of the request to the response. Returns its number of partitions. */
    int32_t (*topic)(struct request *request, void *response, void *state, int32_t t);
    /* Add partition `p` of that topic to the response and find its replica. Returns Kafka's error
     * code. NONE without a replica skips the partition. */
    int16_t (*locate)(struct replica_item *item, void *state, int32_t p, struct replica **out);
    enum replica_step (*step)(struct replica_item *item);
    /* Store an error in the partition's response. */
    void (*fail)(struct replica_item *item, int16_t error);
};

/* Run and end the request. `timeout_ms` limits the waits for logs, not the work itself. */
void replica_request_start(struct request *request,
                           const struct replica_request_type *type,
                           int32_t topic_count,
                           int32_t timeout_ms);

/* For `step`: store and count an error. Returns REPLICA_STEP_DONE. */
enum replica_step replica_item_fail(struct replica_item *item, int16_t error);

/* For `step` on the leader: prove that it still leads. False: `step` must return `*next`, because
 * the barrier is pending or the item has failed. */
MUST_USE bool replica_item_confirm(struct replica_item *item, enum replica_step *next);

/* The item's job has finished. Not from inside `step`. */
void replica_item_resume(struct replica_item *item);

/* As replica_error(), for the result of reading records at `offset` (-1: not known) from an open
 * log. Clients retry KAFKA_STORAGE_ERROR, and give up at CORRUPT_MESSAGE. `replica` may be NULL. */
static inline int16_t replica_read_error(const struct replica *replica,
                                         int64_t offset,
                                         int log_result)
{
    if (log_result != LOG_E_DAMAGED) return replica_error(log_result);
    bool is_local = replica != NULL && replica->log != NULL &&
                    (offset < 0 || offset >= log_local_start(replica->log));
    return is_local && log_may_heal(replica->log, offset) ? KAFKA_KAFKA_STORAGE_ERROR
                                                          : KAFKA_CORRUPT_MESSAGE;
}

/* Where a client should send its request instead (KIP-951). Valid until the image changes. */
struct replica_hint {
    int32_t leader, leader_epoch;          /* -1: unknown. */
    const struct image_endpoint *endpoint; /* For the request's listener. NULL: none, or fenced. */
    struct view rack;
};

/* `topic` may be NULL. */
struct replica_hint replica_hint(const struct request *request,
                                 const struct image_topic *topic,
                                 int32_t partition);

/* Make room for element `count` of an array in the request's arena that starts as NULL and only
 * grows through this function. Returns the array, which may have moved, or NULL without memory. */
MUST_USE void *replica_request_grow(struct request *request,
                                    void *items,
                                    int32_t count,
                                    size_t item_bytes);
