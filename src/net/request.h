/* request.h - a decoded request, and the ways to end it.
 *
 * A handler ends its request exactly once, immediately or later:
 *
 *   request_reply   the response is sent, in the order of the connection's requests
 *   request_finish  there is no response (Produce with acks=0)
 *   request_close   the client broke the protocol: the connection is closed
 *
 * A request that has not ended when its handler returns is parked, and keeps its arena and buffer.
 * If its connection closes meanwhile, `gone` (if set) is called once, so that the handler can stop
 * waiting. The request must still be ended; nothing is sent then. A client that disconnects causes
 * this only for Fetch, JoinGroup and SyncGroup; other requests complete first (hangup.c).
 *
 * Memory: `message` and its views are in `arena` and `buf`. A handler may allocate from `arena`,
 * and may take a reference to `buf` to keep bytes for longer. Thread: that of `shard`. */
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
struct listener;
struct net_range;
struct request;
struct shard;
struct subrequest;

/* Gets the response in place of request_reply, request_reply_owned or request_finish (NULL), and
 * must end the request itself. It is called once; request_close bypasses it. */
struct request_filter {
    void (*respond)(struct request_filter *filter, void *response);
};

/* Something that lives until a request is freed, such as the response of a subrequest. */
struct request_attachment {
    struct request_attachment *next;
    size_t size_bytes; /* Of the data that the request's response may point to. */
    void (*release)(struct request_attachment *attachment);
};

enum request_state : uint8_t {
    REQUEST_RUNNING,   /* With its handler, or parked. */
    REQUEST_COMPLETED, /* Its response waits for those before it. */
    REQUEST_SENDING,   /* Its response is in the connection's output. */
};

/* Whether a request needs the bytes that it arrived in. */
enum request_frame : uint8_t {
    REQUEST_FRAME_KEPT,       /* Until it is freed. */
    REQUEST_FRAME_RELEASABLE, /* Until its handlers have called request_release_frame(), or ended.
                               */
    REQUEST_FRAME_RELEASED,   /* `buf` is NULL. Of a view into it, only the size may be used. */
};

struct request {
    /* The request, for the handler to read. */
    const struct wire_api *api;
    int16_t version;
    int32_t correlation_id;
    struct view client_id; /* Null stays null; quotas and metrics take it as empty. */
    const void *message;   /* The decoded request: the struct of api->request. */
    struct buf *buf;       /* Holds the frame; a produce request's batches are views into it. */
    struct view body;      /* The encoded body, in `buf`. */
    struct arena arena;    /* Lives until the request has ended and its response is sent. */
    uint32_t frame_bytes;  /* Header and body, without the four length bytes. */
    int64_t arrived_ms;    /* When the last byte of the frame was received (io_now_ms). */
    int64_t handled_ms;    /* When the handler was called. */
    int64_t local_ms;      /* Its local time (latency.h). A handler may raise it. */
    struct shard *shard;
    const uint32_t *record_counts; /* Of each partition of a Produce, unless its frame is KEPT. */
    enum request_frame frame;

    /* Who sent it. */
    struct principal principal; /* Valid until the request has ended. */
    const struct listener *listener;
    struct {
        const char *host; /* Numeric; NULL once the connection has closed. */
        uint16_t port;
    } peer;
    uint64_t connection_id;        /* Unique in the node, never 0 or reused (watermark.h). */
    struct connection *connection; /* NULL once it has closed, and in a subrequest. */
    struct subrequest *subrequest; /* The subrequest that this is (subrequest.h), or NULL. */

    /* The handler may set. */
    void (*gone)(struct request *request);  /* The connection closed while this was parked. */
    void (*hurry)(struct request *request); /* A subrequest should respond with what it has. */
    void *parked;                           /* The handler's own state. */
    int64_t patience_ms; /* How long the client asked to wait: not counted as slow. */
    bool exclusive;      /* No later request of the connection starts until this one has ended. */
    bool charged;        /* The handler has charged the client's quotas itself. */
    int64_t cpu_ns;      /* Processor time so far, if it is measured. */
    uint32_t cpu_weight; /* For hooks.observe: `cpu_ns` stands for so many requests; 0: for none. */
    struct request_filter *filter; /* Set only by fault injection. */

    /* Private to net. */
    enum request_state state;
    uint8_t frame_readers;     /* Subrequests in flight whose frame is RELEASABLE. */
    bool errors_counted;       /* request_error was called. */
    bool yielded;              /* At least once. */
    bool offloaded;            /* A worker thread is using it. */
    bool applied;              /* See request_applied(). */
    uint8_t deep_slot;         /* A hash of the first of its `deep_parts` (pipeline.c). */
    uint32_t deep_parts;       /* Its partitions, if it is beyond NET_PIPELINE_MIN; else 0. */
    uint32_t later_parts;      /* The calls of request_applied() that precede its last one. */
    uint32_t waiting_bytes;    /* Its part of requests.waiting_bytes. */
    uint64_t pipelined_bytes;  /* The frames before it, since its connection was last idle. */
    struct buf *principal_buf; /* Holds the views of `principal`, or NULL. */
    struct list link;          /* In the connection's queue, in order of arrival. */
    int64_t throttle_ms;       /* Mute the connection for so long after the response. */
    int64_t work_ns;           /* The thread's processor time when work began; 0: it rests. */
    int64_t paused_ms;         /* When it last yielded or went to a worker thread. */
    struct list ranges;        /* of struct net_range, not released yet */
    struct list output;        /* The encoded response, while it is COMPLETED. */
    struct slice_task slice;
    void (*resume)(struct request *request); /* Set while it has yielded. */
    struct request_attachment *attachments;
    _Atomic size_t subrequest_bytes; /* See subrequest_limit_memory(). */
    /* If set, gets the result in place of a connection. Both arguments may be NULL. */
    void (*deliver)(struct request *request, void *response, const char *close_reason);
};

/* Respond with this struct of request->api->response, and end the request. The struct is encoded
 * before this returns; ranges are sent later. If the request's arena has failed or there is no
 * memory for the response, ranges are released and the connection is closed.
 *
 * The response to a subrequest is read later, on another shard: it must be in the request's arena,
 * never on the stack. */
void request_reply(struct request *request, void *response);

/* As request_reply, for a response that lies in the request's arena and points only to that arena,
 * the frame, kept subrequests (subrequest_keep) or constants. A large one is encoded on a worker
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

/* Start and stop counting processor time for a parked request. Ending it stops the count too. Not
 * needed inside the handler. */
void request_work(struct request *request);
void request_rest(struct request *request);

/* Park the request and call `resume` with a new budget (slice.h) after other clients were served.
 * `resume` is called even if the connection has closed, at the latest inside shard_disconnect(),
 * unless the request is ended first: a read-only handler sets `gone = request_finish` to stop
 * early. Works for subrequests too. If the API is pipelined, later requests of the same connection
 * can start meanwhile. Each `resume` must make progress: do not poll with it. */
void request_yield(struct request *request, void (*resume)(struct request *request));

/* The same for a request that has only waited. One that has yielded counts as large, so
 * request_reply_owned() would encode its response on a worker thread. */
void request_wake(struct request *request, void (*resume)(struct request *request));

/* request_yield() if the slice is exhausted. True: it has yielded and the caller must return. */
MUST_USE bool request_yield_if_due(struct request *request,
                                   void (*resume)(struct request *request));

/* Make the frame of a client's request RELEASABLE, before its handler is called. The caller has
 * copied to the arena whatever is read after the release, such as the client id. The request then
 * counts against the limit on pipelining with its arena and its `partition_count`. */
void request_allow_frame_release(struct request *request, uint32_t partition_count);

/* The handler reads the frame no more, but its response may take long. Works for subrequests too.
 * No effect unless the frame is RELEASABLE. */
void request_release_frame(struct request *request);

/* The request has made all its changes, and only waits until they are committed. The connection's
 * next request may start now, if it has the same API or both are for a coordinator, and so shares
 * the sync. Without this call, it starts after the response. Works for subrequests too. No effect
 * if the request is `exclusive` or throttled. */
void request_applied(struct request *request);

/* The request has one more part, so it is applied only after one more call of request_applied().
 * Subrequests are counted without this. */
static inline void request_add_part(struct request *request)
{
    request->later_parts++;
}

/* End without a response. */
void request_finish(struct request *request);

/* End, and close the connection. `why` is a literal for the log line: "unknown api key". */
void request_close(struct request *request, const char *why);

/* As request_close, for an injected fault: it does not count as a protocol violation. */
void request_drop(struct request *request);

/* request_reply in two steps, for a client's request. In between, the request is parked, and only
 * request_send may end it. */
void request_encode(struct request *request, void *response);
void request_send(struct request *request);

/* Count one error code of the response, for metrics and the request log. Call it once for each item
 * that has an error. Without any call, the request counts as NONE. */
void request_error(struct request *request, int16_t error_code);

/* After the response, mute the connection for `throttle_ms` (the largest call counts). A response
 * that has the field ThrottleTimeMs carries the number. */
void request_throttle(struct request *request, int64_t throttle_ms);

/* A response struct with the schema's defaults, in the arena. NULL: no memory; the caller closes
 * the request. */
MUST_USE void *request_response(struct request *request);

/* Zeroed state of `size_bytes` for a read-only handler that yields: sets `parked` to it, and `gone`
 * to request_finish. NULL: no memory, and the request has been closed. */
MUST_USE void *request_cursor(struct request *request, size_t size_bytes);

/* The value for a bytes or records field of the response, made of the ranges from `first` on (NULL:
 * the empty value). The request takes the ranges and releases each once, even if the value is not
 * used. */
struct view request_ranges(struct request *request, struct net_range *first);
