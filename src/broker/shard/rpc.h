/* rpc.h - requests that a broker sends on its own behalf to a partition leader or a coordinator.
 *
 * The target may be this shard, another shard or another broker. Within the node, the API's handler
 * gets the request struct without encoding and without routing, so everything in the request must
 * belong to the target shard. Other brokers are reached on the inter-broker listener, through a few
 * connections per broker and API. If the broker has connection limits (peer_limits.h), these are
 * the first shard's, whose thread then reads the request. Calls are neither ordered nor retried.
 *
 * Thread: the sending shard's. */
#pragma once

#include "broker/broker.h"

struct rpc_target {
    int32_t broker_id;
    uint32_t shard; /* 0 on another broker. */
};

/* The leader of a partition according to this shard's metadata. NONE, UNKNOWN_TOPIC_OR_PARTITION or
 * LEADER_NOT_AVAILABLE. */
MUST_USE enum kafka_error rpc_find_leader(const struct node *node,
                                          struct view topic,
                                          int32_t partition,
                                          struct rpc_target *out);

/* The coordinator of a key in an internal topic. NONE or COORDINATOR_NOT_AVAILABLE. */
MUST_USE enum kafka_error rpc_find_coordinator(const struct node *node,
                                               struct view topic,
                                               struct view key,
                                               struct rpc_target *out);

/* Static, and shared by all calls of one kind. */
struct rpc_type {
    int16_t api_key;
    int16_t version_min, version_max;
    /* For a request that consists of one array: the size of an element and the array's offset. Each
     * call then has one element, and calls that queue for a broker are sent as one request. */
    uint32_t item_bytes; /* 0: no batching. */
    uint32_t items_at;
};

/* Embedded in the caller's state. It and the request are borrowed until `done`. */
struct rpc_call {
    const struct rpc_type *type;
    const void *request;
    struct buf *records;   /* Of a Produce request: holds its batches. Otherwise NULL. */
    struct view batch_key; /* Calls with equal keys are never in one batch. */
    bool keep;             /* File ranges of a local response stay valid until rpc_release(). */
    /* Of the partitions whose replication it waits for, so that a stalled one does not hold up the
     * calls for others. 0 in all calls of a type, or in none. */
    uint64_t partitions_hash;
    /* `error` is NONE, UNSUPPORTED_VERSION or NETWORK_EXCEPTION (the outcome is unknown, also after
     * request.timeout.ms). `response` is NULL on an error and valid only during the callback. It is
     * that of the whole batch, and a peer may have left anything out. */
    void (*done)(struct rpc_call *call, enum kafka_error error, const void *response);

    /* Private. */
    struct list link;
    struct subrequest *subrequest;
};

/* True: `done` is called once, never inside this call. False: the node is stopping, memory or the
 * queue is exhausted, or the broker has no inter-broker endpoint. */
MUST_USE bool rpc_send(struct node *node, struct rpc_target target, struct rpc_call *call);

/* As rpc_send(), to the coordinator of a key. Sets `partitions_hash`. False also if there is none.
 */
MUST_USE bool rpc_send_to_coordinator(struct node *node,
                                      struct view topic,
                                      struct view key,
                                      struct rpc_call *call);

/* End a call with `keep`, in `done` or later. `call` may be a copy. Must precede rpc_close(). */
void rpc_release(struct rpc_call *call);

/* Whether this node sent the request to itself. It has no principal and needs no authorization. */
static inline bool rpc_is_local(const struct request *request)
{
    return request->subrequest != NULL && request->connection_id == 0;
}

/* The rest is called by the coordinator runtime. */

/* Fail the calls to a broker that was fenced, without waiting for their timeout, and apply changed
 * connection limits. */
void rpc_follow(struct node *node, const struct image_change *change);

/* Fail remote calls and ask local ones to end. Run the event loop until rpc_idle(). */
void rpc_stop(struct node *node);
bool rpc_idle(const struct node *node);
void rpc_close(struct node *node);
