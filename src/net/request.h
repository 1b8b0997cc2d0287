/* request.h - one request of a client: what came, and the ways to end it.
 *
 * A handler gets a decoded request and ends it exactly once, at once or later:
 *
 *   request_reply   the response goes to the client, in the order of the connection
 *   request_finish  there is nothing to answer (Produce with acks=0)
 *   request_close   the client broke the protocol: the connection is closed
 *
 * A request that is not ended when its handler returns is parked: it stays as it is, with its arena
 * and buffer, until somebody ends it. When its connection goes meanwhile, `gone` (if set) is called
 * once, so that what waits may stop waiting; the request must be ended all the same, and ending it
 * is then harmless: nothing is sent. A client that disconnects causes this only for Fetch,
 * JoinGroup and SyncGroup; other requests run to their end first (hangup.c).
 *
 * Memory: `message` and the views in it lie in `arena` and `buf`. A handler may take more from
 * `arena` (it is charged to the request), and may take a reference on `buf` to keep bytes longer
 * than the request. Thread: the shard that owns the connection. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/list.h"
#include "base/view.h"
#include "io/io.h"
#include "net/principal.h"
#include "net/slice.h"
#include "wire/wire.h"

struct connection;
struct errand;
struct net_range;
struct listener;
struct shard;

/* Gets the response in place of request_reply, request_reply_owned or request_finish (NULL), and
 * must end the request itself. It is called once; request_close bypasses it. */
struct request_filter {
    void (*respond)(struct request_filter *filter, void *response);
};

struct request {
    /* What came; the handler reads. */
    const struct wire_api *api;
    int16_t version;
    int32_t correlation_id;
    struct view client_id; /* Null stays null; quotas and metrics take it as empty. */
    const void *message;   /* The decoded request: the struct of api->request. */
    struct buf *buf;       /* Holds the frame; a produce request's batches are views into it. */
    struct view body;      /* The encoded body, in `buf`. */
    struct arena arena;    /* Lives until the request is ended and its answer is sent. */
    uint32_t frame_bytes;  /* Header and body, without the four length bytes. */
    int64_t arrived_ms;    /* When the last byte of the frame was received (io_now_ms). */
    int64_t handled_ms;    /* When the handler was called. */
    int64_t local_ms;      /* Its local time (latency.h). A handler may raise it. */

    /* Who sent it. */
    struct principal principal; /* Valid until the request has ended. */
    const struct listener *listener;
    struct {
        const char *host; /* Numeric; NULL once the connection is gone. */
        uint16_t port;
    } peer;
    uint64_t connection_id;        /* Unique in the node, never 0 or reused (watermark.h). */
    struct connection *connection; /* NULL once it is gone, and of an errand. */
    struct errand *errand; /* It is done for a request of another shard (errand.h); NULL: none. */

    /* The handler may set. */
    void (*gone)(struct request *request);  /* The connection went while this was parked. */
    void (*hurry)(struct request *request); /* End now with what there is; for errands. Or NULL. */
    void *parked;                           /* The handler's own: what it waits on. */
    int64_t patience_ms; /* How long the client asked to wait: not counted as slow. */
    bool exclusive;      /* No later request of the connection starts until this one has ended. */
    struct request_filter *filter; /* Set only by fault injection. */

    /* The rest is net's. */
    struct shard *shard;
    struct buf *principal_buf; /* Holds the views of `principal`, or NULL. */
    struct list link;          /* In the connection's queue, in order of arrival. */
    uint8_t state;             /* enum request_state */
    bool errors_counted;       /* request_error was called. */
    bool charged;              /* Its handler has charged the client's quotas itself. */
    int64_t throttle_ms;       /* Mute the connection for so long after the answer. */
    int64_t cpu_ns;           /* Processor time of its handler so far, if the shard charges time. */
    int64_t work_ns;          /* When the work at hand began, by the same clock; 0: none is. */
    int64_t paused_ms;        /* When it last yielded or went to a worker thread. */
    uint64_t pipelined_bytes; /* The frames before it, since its connection was last idle. */
    uint32_t deep_parts;      /* Its partitions, if it is beyond NET_PIPELINE_MIN; else 0. */
    uint8_t deep_slot;        /* Stands for the first of them (pipeline.c). */
    struct list ranges;       /* of struct net_range, not released yet */
    struct list answer;       /* Encoded output that waits for its turn. */

    struct slice_task slice;
    void (*resume)(struct request *request); /* Set while it has yielded. */
    bool yielded;                            /* At least once. */
    bool offloaded;                          /* A worker thread is using it. */
    struct errand *errands;                  /* Ended with it (errand_keep). */
};

enum request_state {
    REQUEST_RUNNING,  /* With its handler, or parked. */
    REQUEST_ANSWERED, /* Its answer waits for the answers before it. */
    REQUEST_SENDING,  /* Its answer is in the connection's output. */
};

/* Answer with this response struct (of request->api->response). Encoded before this returns; ranges
 * are sent later. Ends the request: it must not be touched any more. If there is no memory for the
 * answer, or was none for a part of it (the request's arena has failed), or the connection is gone,
 * ranges are released and the connection is closed.
 *
 * The response to a subrequest (errand.h) is read later, on another shard: it must be in the
 * request's arena, never on the stack. */
void request_reply(struct request *request, void *response);

/* As request_reply, for a response that lies in the request's arena and points only to that arena,
 * the frame, kept subrequests (errand_keep) or constants. A large one is encoded on a worker
 * thread. */
void request_reply_owned(struct request *request, void *response);

/* Call `run`, then `resume`: inside this call, or, if `large`, `run` on a worker thread and
 * `resume` later on the shard. `run` may use only the request's message, arena and `parked`. No
 * later request of the connection starts meanwhile. `gone` must be NULL, or request_finish to skip
 * `resume` when the connection has closed. */
void request_offload(struct request *request,
                     bool large,
                     void (*run)(struct request *request),
                     void (*resume)(struct request *request));

/* Work for a request that was parked begins, and pauses (or it is ended): its processor time counts
 * as the request's. Not needed inside the handler, nor while no time is charged. */
void request_work(struct request *request);
void request_rest(struct request *request);

/* Park the request and call `resume` with a new budget (slice.h) after other clients were served.
 * `resume` is called even if the connection has closed, at the latest inside shard_disconnect(),
 * unless the request is ended first: a read-only handler sets `gone = request_finish` to stop
 * early. Works for subrequests (errand.h) too. Later Produce or Heartbeat requests of the same
 * connection can start meanwhile. Each `resume` must make progress: do not poll with it. */
void request_yield(struct request *request, void (*resume)(struct request *request));

/* request_yield() if the slice is exhausted. True: it has yielded and the caller must return. */
MUST_USE bool request_yield_if_due(struct request *request,
                                   void (*resume)(struct request *request));

/* End without an answer. */
void request_finish(struct request *request);

/* End, and close the connection. `why` is a literal for the log line: "unknown api key". */
void request_close(struct request *request, const char *why);

/* As request_close, for an injected fault: it does not count as a protocol violation. */
void request_drop(struct request *request);

/* request_reply in two steps, for a client's request. In between, the request is parked, and only
 * request_send may end it. */
void request_encode(struct request *request, void *response);
void request_send(struct request *request);

/* Count one error code of the answer, for metrics and the request log. Call it once for each item
 * that carries an error; none called: the request counts as NONE. */
void request_error(struct request *request, int16_t error_code);

/* After the answer, read nothing from the connection for `throttle_ms` (the largest call counts).
 * A response that has the field ThrottleTimeMs carries the number. */
void request_throttle(struct request *request, int64_t throttle_ms);

/* A zeroed struct of the response, with the schema's defaults, in the arena; NULL: no memory (then
 * request_close(request, "no memory") is right). */
MUST_USE void *request_response(struct request *request);

/* Zeroed state of `size_bytes` for a read-only handler that yields: sets `parked` to it, and `gone`
 * to request_finish. NULL: no memory, and the request has been closed. */
MUST_USE void *request_cursor(struct request *request, size_t size_bytes);

/* The value of a bytes or records field of this request's response: the bytes of these ranges, from
 * `first` on (NULL: the empty value). From here on the ranges are the request's: each is released
 * once, even if the value is not used. Once per range. */
struct view request_ranges(struct request *request, struct net_range *first);
