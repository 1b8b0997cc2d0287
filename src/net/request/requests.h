/* requests.h - the state of a shard's requests, and what net's layers do with a request.
 *
 *   frame -> RUNNING -> COMPLETED -> SENDING -> freed
 *
 * Responses leave in the order of arrival. A request that completes behind a running one keeps its
 * encoded response in its arena. The usual response is first in the queue and has no file ranges:
 * it is encoded straight into the connection's output, and the request is freed at once.
 *
 * Thread: the shard's. */
#pragma once

#include "net/connection/connection_state.h"
#include "net/latency.h"

/* Sizes above which work leaves the event loop. Each takes a millisecond or two. */
#define OFFLOAD_FRAME_BYTES  (2U * 1024U * 1024U) /* A frame to decode. */
#define OFFLOAD_ARENA_BYTES  (1024U * 1024U)      /* Structs to decode into or to encode from. */
#define OFFLOAD_MEMORY_BYTES (8U * 1024U * 1024U) /* Memory to free. */

#define BYTES_PER_SLICE_UNIT 512U /* Of decoded structs or of an encoded response. */

/* Which requests are timed for hooks.observe: one in `period`, on average. */
struct request_sampling {
    uint32_t period;
    uint32_t skip_count;  /* Requests before the next one that is timed. */
    uint32_t timed_count; /* Since `start_ms`, when `period` was set. */
    int64_t start_ms;
};

struct requests {
    uint32_t count;          /* Of clients, in any state. */
    uint32_t yielded_count;  /* Requests and subrequests that wait for their next slice. */
    struct request *working; /* The one that request_call() is running, unless it was freed. */
    struct list spares;      /* Freed requests that keep their arena. */
    uint32_t spare_count;
    uint64_t waiting_bytes;                /* What requests keep while they wait for a commit. */
    uint64_t deep_parts;                   /* The sum of request.deep_parts. */
    uint32_t deep_requests[UINT8_MAX + 1]; /* Requests that have some, by request.deep_slot. */
    struct latency latency;
    struct request_sampling sampling;
    struct say_limit slow_log_limit;
};

/* ---- request.c ------------------------------------------------------------------------------- */

extern const struct connection_request_ops requests_ops; /* For connections_init(). */

void requests_init(struct shard *shard);
void requests_free(struct shard *shard);

/* A request for a frame of `frame_bytes` in `buf`, not queued yet. NULL: no memory. */
MUST_USE struct request *request_new(struct connection *connection,
                                     struct buf *buf,
                                     uint32_t frame_bytes);
void request_free(struct request *request);

/* Take it off the connection's queue, so that later requests may start. */
void request_dequeue(struct request *request);

/* Detach it from its connection, which will send no response for it. */
void request_orphan(struct request *request);

/* Release the ranges that were not sent. */
void request_release_ranges(struct request *request);

/* ---- request_decode.c ------------------------------------------------------------------------ */

/* Decode a whole frame in `buf` and call its handler. */
void request_begin(struct connection *connection, struct buf *buf, struct view frame);

/* ---- request_accounting.c -------------------------------------------------------------------- */

/* Tell the other shards how much memory this one's requests take beside their frames. */
void pipeline_publish(struct shard *shard);

/* The shard is observed: decide whether this new request is timed. */
void request_sample(struct request *request);

/* Whether its processor time is measured, for a quota or as a sample. */
static inline bool request_is_timed(const struct request *request)
{
    return request->shard->runtime->charging == SHARD_CHARGE_TIME || request->cpu_weight > 0;
}

/* Call a function that may end the request, and count its processor time. */
void request_call(struct request *request, void (*function)(struct request *request));

/* End a request that has a `deliver` function, and stop counting its processor time. */
void request_deliver(struct request *request, void *response, const char *close_reason);

/* It ends: charge its quotas, and put the throttle time in `response` unless that is NULL. */
void request_charge(struct request *request, void *response);

/* It ends: count it, and log it if that is asked for. */
void request_account(struct request *request);

/* ---- request_yield.c ------------------------------------------------------------------------- */

void request_cancel_yield(struct request *request); /* Harmless if it has not yielded. */
void requests_finish_yielded(struct shard *shard);  /* Resume requests until none yields. */

/* ---- request_offload.c ----------------------------------------------------------------------- */

/* Release the request's frame and empty its arena. `shard` is the caller's. */
void request_release_memory(struct shard *shard, struct request *request);

/* Release only the frame of a client's request, and its share of the receive budget. It must be
 * RELEASABLE, and no subrequest may read it. */
void request_free_frame(struct request *request);

/* ---- request_frame.c ------------------------------------------------------------------------- */

/* One of the subrequests that borrow the frame is done with it. */
void request_frame_returned(struct request *parent);

/* ---- pipeline.c ------------------------------------------------------------------------------ */

/* Whether this frame may start now. The connection has requests in flight. */
bool pipeline_admits(const struct connection *connection, struct view frame);

static inline void pipeline_append(struct connection *connection, struct request *request)
{
    if (connection->request_count > 0)
        request->pipelined_bytes = connection_last_request(connection)->pipelined_bytes +
                                   connection_last_request(connection)->frame_bytes;
    list_append(&connection->requests, &request->link);
    connection->request_count++;
    connection->unapplied_count++;
}

static inline void pipeline_remove(struct request *request)
{
    struct connection *connection = request->connection;
    assert(connection->request_count > 0);
    list_remove(&request->link);
    connection->request_count--;
    connection->unapplied_count -= !request->applied;
}

/* Count the memory of a completed request that waits behind another. */
void pipeline_count_waiting(struct request *request);
/* Mark a queued request as applied, and let the next one try to start. */
void pipeline_advance(struct request *request);
/* Count a decoded Produce request beyond NET_PIPELINE_MIN, and release one with `deep_parts`. */
void pipeline_charge(struct request *request);
void pipeline_release(struct request *request);

/* ---- api_versions.c -------------------------------------------------------------------------- */

/* Respond to an ApiVersions request of a version that is not served. */
void net_api_versions_unsupported(struct request *request);
