/* subrequest.h - the part of a request that another shard handles.
 *
 * A handler whose partitions or groups belong to another shard sends a subrequest there. The
 * target's handlers see an ordinary request with the same API, version and principal, a message
 * that the sender chose, and no connection. They end it like any other. Its response is not
 * encoded: the origin reads the struct.
 *
 *   origin  subrequest_new; set `handle`, `done` and `request.message`; subrequest_send
 *   target  handle(target, &subrequest->request), then request_reply, _finish or _close
 *   origin  done(subrequest): read `response` and respond to the parent
 *   origin  subrequest_end or subrequest_keep
 *
 * Subrequests from one shard to another arrive in the order in which they were sent. The parent and
 * the message must live until `done`; if the client disconnects, call subrequest_cancel() and wait.
 *
 * Thread: the origin's, except that the target owns `request` while the state is SENT. */
#pragma once

#include "net/request.h"
#include "sys/mailbox.h"

enum subrequest_state {
    SUBREQUEST_NEW,
    SUBREQUEST_SENT,     /* `done` was not called yet. */
    SUBREQUEST_RETURNED, /* `response` may be read. */
    SUBREQUEST_ENDED,    /* It lives until the parent has sent its ranges. */
};

/* What the origin has asked of a subrequest in flight. Only the first such call has an effect. */
enum subrequest_signal {
    SUBREQUEST_NO_SIGNAL,
    SUBREQUEST_HURRY,
    SUBREQUEST_CANCEL,
};

struct subrequest {
    struct request request; /* For the target's handlers. */
    struct request *parent;
    void (*handle)(struct shard *target, struct request *request);
    void (*done)(struct subrequest *subrequest);
    void *context;            /* The sender's own. */
    void *response;           /* Of request.api->response; NULL: it ended without one. */
    const char *close_reason; /* Why the client's connection must be closed, or NULL. */

    /* Private to net. */
    enum subrequest_state state;
    enum subrequest_signal signal;
    struct shard *origin, *target;
    struct letter transfer;
    struct letter signal_transfer;
    struct letter frame_transfer;         /* Tells the origin of request_release_frame(). */
    struct letter applied_transfer;       /* The same for request_applied(), */
    size_t applied_bytes;                 /* with the size of its arena. */
    struct request_attachment attachment; /* After subrequest_keep(). */
    uint32_t ranges_lent;                 /* To the parent, and not sent yet. */
    size_t counted_bytes;                 /* Its part of the parent's `subrequest_bytes`. */
};

/* A subrequest with the parent's message. `target` may be the parent's own shard. NULL: no memory.
 */
MUST_USE struct subrequest *subrequest_new(struct request *parent, struct shard *target);

/* Have `handle` on shard `target` handle the whole of a client's request and respond for it. This
 * costs less than a subrequest of the caller's own, because it uses the request's arena and
 * allocates nothing else. The response must have no ranges. The caller must not touch the request
 * afterwards. False: no memory, and nothing has happened. */
MUST_USE bool subrequest_forward(struct request *request,
                                 struct shard *target,
                                 void (*handle)(struct shard *target, struct request *request));

/* `done` is called later, never inside this call. */
void subrequest_send(struct subrequest *subrequest);

/* Whether the shard has sent itself a subrequest that has not reached its handler yet. */
bool subrequest_local_pending(const struct shard *shard);

/* On the target, for an API in which a small request can name a large object many times. Fails the
 * arena if this request and its parent's other subrequests, as of their last calls, have taken more
 * than 1 GiB. False: the arena has failed. `request` need not be a subrequest. */
bool subrequest_limit_memory(struct request *request);

/* Ask it to respond with what it has: calls request.hurry on the target, if that is set. */
void subrequest_hurry(struct subrequest *subrequest);

/* Nobody wants its response: calls request.gone on the target, if that is set. `done` is still
 * called. */
void subrequest_cancel(struct subrequest *subrequest);

/* Turn a bytes or records value of the response into one for the parent's response, once per value.
 * Ranges are lent to the parent. Other bytes are copied if the parent is a subrequest too, because
 * its response outlives this one. Without memory, the empty view. */
struct view subrequest_value(struct subrequest *subrequest, struct view value);

/* The response is not needed any more, or it was never sent. NULL is fine. */
void subrequest_end(struct subrequest *subrequest);

/* Instead of subrequest_end: the response stays valid until the parent, which must be a client's
 * request, is freed. */
void subrequest_keep(struct subrequest *subrequest);
