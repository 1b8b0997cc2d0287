/* subrequest.c - see subrequest.h.
 *
 * `transfer` carries a subrequest to its target and back. If the target still has something of it
 * when it ends (ranges, or a signal that may be in its mailbox), it goes there once more to be
 * freed. The signal arrives before that, because the origin posts both. */
#include <stdatomic.h>

#include "net/connection/range.h"
#include "net/request/requests.h"
#include "net/runtime/slice_queue.h"
#include "net/subrequest/subrequests.h"

#define RESPONSE_MEMORY_MAX_BYTES ((size_t)1 << 30)

static void set_state(struct subrequest *subrequest, enum subrequest_state state)
{
    static const uint8_t next[] = {
        [SUBREQUEST_NEW] = 1 << SUBREQUEST_SENT | 1 << SUBREQUEST_ENDED,
        [SUBREQUEST_SENT] = 1 << SUBREQUEST_RETURNED,
        [SUBREQUEST_RETURNED] = 1 << SUBREQUEST_ENDED,
        [SUBREQUEST_ENDED] = 0,
    };
    assert(next[subrequest->state] & 1 << state);
    subrequest->state = state;
}

/* `shard` is the caller's. */
static void destroy(struct shard *shard, struct subrequest *subrequest)
{
    assert(subrequest->state == SUBREQUEST_ENDED);
    assert(list_empty(&subrequest->request.ranges));
    if (subrequest->request.frame != REQUEST_FRAME_KEPT) subrequest->request.buf = NULL;
    request_release_memory(shard, &subrequest->request);
    arena_free(&subrequest->request.arena);
    mem_put(shard->mem, subrequest, sizeof(*subrequest));
}

static void transfer(struct subrequest *subrequest,
                     struct shard *from,
                     void (*receive)(void *owner, struct letter *letter))
{
    subrequest->transfer.open = receive;
    runtime_send(from, from == subrequest->origin ? subrequest->target : subrequest->origin,
                 &subrequest->transfer);
}

static void on_response(void *owner, struct letter *letter);

/* ---- on the target --------------------------------------------------------------------------- */

static void call_handler(struct request *request)
{
    request->subrequest->handle(request->shard, request);
}

static void on_request(void *owner, struct letter *letter)
{
    struct subrequest *subrequest = container_of(letter, struct subrequest, transfer);
    struct shard *shard = owner;
    assert(shard == subrequest->target);
    if (shard == subrequest->origin) shard->subrequests->local_pending--;
    subrequest->request.handled_ms = io_now_ms(shard->io);
    slice_begin(shard);
    request_call(&subrequest->request, call_handler);
}

static void deliver(struct request *request, void *response, const char *close_reason)
{
    struct subrequest *subrequest = request->subrequest;
    subrequest->response = response;
    subrequest->close_reason = close_reason;
    request->gone = NULL;
    request->hurry = NULL;
    transfer(subrequest, subrequest->target, on_response);
}

static void on_signal(void *owner, struct letter *letter)
{
    struct subrequest *subrequest = container_of(letter, struct subrequest, signal_transfer);
    struct request *request = &subrequest->request;
    assert(owner == subrequest->target);
    if (request->offloaded) return;
    void (*act)(struct request *) =
        subrequest->signal == SUBREQUEST_CANCEL ? request->gone : request->hurry;
    if (act != NULL) act(request); /* Both are NULL once it has ended. */
}

static void on_release(void *owner, struct letter *letter)
{
    struct subrequest *subrequest = container_of(letter, struct subrequest, transfer);
    assert(owner == subrequest->target);
    request_release_ranges(&subrequest->request);
    destroy(owner, subrequest);
}

static size_t total_bytes(struct request *request)
{
    struct subrequest *subrequest = request->subrequest;
    if (subrequest == NULL) return request->arena.used_bytes;
    size_t grown = request->arena.used_bytes - subrequest->counted_bytes;
    subrequest->counted_bytes = request->arena.used_bytes;
    return atomic_fetch_add(&subrequest->parent->subrequest_bytes, grown) + grown;
}

bool subrequest_limit_memory(struct request *request)
{
    if (total_bytes(request) > RESPONSE_MEMORY_MAX_BYTES) request->arena.failed = true;
    return !request->arena.failed;
}

/* ---- sending --------------------------------------------------------------------------------- */

static void inherit(struct request *request, const struct request *parent)
{
    request->api = parent->api;
    request->version = parent->version;
    request->correlation_id = parent->correlation_id;
    request->client_id = parent->client_id;
    request->message = parent->message;
    request->buf = parent->buf;
    request->frame = parent->frame;
    request->body = parent->body;
    request->frame_bytes = parent->frame_bytes;
    request->arrived_ms = parent->arrived_ms;
    request->cpu_weight = parent->cpu_weight;
    request->principal = parent->principal;
    request->connection_id = parent->connection_id;
    request->listener = parent->listener;
    if (parent->peer.host == NULL) return;
    request->peer.host = request->principal.host; /* The connection's copy may go first. */
    request->peer.port = parent->peer.port;
}

/* Fill a zeroed subrequest, except for its arena. It takes no reference to the frame. */
static void init(struct subrequest *subrequest, struct request *parent, struct shard *target)
{
    subrequest->parent = parent;
    subrequest->origin = parent->shard;
    subrequest->target = target;
    struct request *request = &subrequest->request;
    inherit(request, parent);
    request->shard = target;
    request->subrequest = subrequest;
    request->deliver = deliver;
    list_init(&request->link);
    list_init(&request->ranges);
    list_init(&request->output);
}

struct subrequest *subrequest_new(struct request *parent, struct shard *target)
{
    struct subrequest *subrequest = mem_get(parent->shard->mem, sizeof(*subrequest));
    if (subrequest == NULL) return NULL;
    init(subrequest, parent, target);
    if (parent->frame == REQUEST_FRAME_KEPT) buf_hold(subrequest->request.buf);
    arena_init(&subrequest->request.arena, target->mem, 0);
    return subrequest;
}

void subrequest_send(struct subrequest *subrequest)
{
    set_state(subrequest, SUBREQUEST_SENT);
    request_add_part(subrequest->parent);
    if (subrequest->request.frame == REQUEST_FRAME_RELEASABLE) subrequest->parent->frame_readers++;
    if (subrequest->target == subrequest->origin) subrequest->origin->subrequests->local_pending++;
    transfer(subrequest, subrequest->origin, on_request);
}

bool subrequest_local_pending(const struct shard *shard)
{
    return shard->subrequests->local_pending > 0;
}

static void send_signal(struct subrequest *subrequest, enum subrequest_signal signal)
{
    if (subrequest->state != SUBREQUEST_SENT || subrequest->signal != SUBREQUEST_NO_SIGNAL) return;
    subrequest->signal = signal;
    subrequest->signal_transfer.open = on_signal;
    runtime_send(subrequest->origin, subrequest->target, &subrequest->signal_transfer);
}

void subrequest_hurry(struct subrequest *subrequest)
{
    send_signal(subrequest, SUBREQUEST_HURRY);
}

void subrequest_cancel(struct subrequest *subrequest)
{
    send_signal(subrequest, SUBREQUEST_CANCEL);
}

/* ---- the response ---------------------------------------------------------------------------- */

static void on_response(void *owner, struct letter *letter)
{
    struct subrequest *subrequest = container_of(letter, struct subrequest, transfer);
    const struct request *request = &subrequest->request;
    struct request *parent = subrequest->parent;
    assert(owner == subrequest->origin);
    set_state(subrequest, SUBREQUEST_RETURNED);
    if (request->frame == REQUEST_FRAME_RELEASABLE) request_frame_returned(parent);
    parent->errors_counted = parent->errors_counted || request->errors_counted;
    parent->charged = parent->charged || request->charged;
    parent->patience_ms = MAX(parent->patience_ms, request->patience_ms);
    request_throttle(parent, request->throttle_ms);
    parent->cpu_ns += request->cpu_ns;
    if (!request->applied) request_applied(parent);
    slice_begin(owner);
    /* Merging the response is work for the parent too. The node's own requests have no quota. */
    struct requests *all = subrequest->origin->requests;
    if (parent->connection != NULL || parent->subrequest != NULL) {
        request_work(parent);
        all->working = parent;
    }
    subrequest->done(subrequest);
    if (all->working != NULL) request_rest(all->working);
    all->working = NULL;
}

/* Free it if it has ended and the parent has sent its ranges. */
static void release_if_unused(struct subrequest *subrequest)
{
    if (subrequest->state != SUBREQUEST_ENDED || subrequest->ranges_lent > 0) return;
    if (list_empty(&subrequest->request.ranges) && subrequest->signal == SUBREQUEST_NO_SIGNAL) {
        destroy(subrequest->origin, subrequest);
        return;
    }
    transfer(subrequest, subrequest->origin, on_release);
}

/* The parent's copy of one of the target's ranges. */
struct lent_range {
    struct net_range range;
    struct subrequest *subrequest;
};

static void lent_range_done(struct net_range *range)
{
    struct subrequest *subrequest = container_of(range, struct lent_range, range)->subrequest;
    assert(subrequest->ranges_lent > 0);
    subrequest->ranges_lent--;
    release_if_unused(subrequest);
}

static struct view lend_ranges(struct subrequest *subrequest, const struct net_range *range)
{
    struct net_range *first = NULL, **place = &first;
    uint32_t count = 0;
    for (; range != NULL; range = range->next, count++) {
        struct lent_range *lent = arena_get(&subrequest->parent->arena, sizeof(*lent));
        if (lent == NULL) return VIEW_EMPTY; /* The target's ranges go with the subrequest. */
        lent->subrequest = subrequest;
        lent->range = (struct net_range){.file = range->file,
                                         .offset = range->offset,
                                         .bytes = range->bytes,
                                         .size_bytes = range->size_bytes,
                                         .release = lent_range_done};
        list_init(&lent->range.link);
        *place = &lent->range;
        place = &lent->range.next;
    }
    subrequest->ranges_lent += count;
    return request_ranges(subrequest->parent, first);
}

struct view subrequest_value(struct subrequest *subrequest, struct view value)
{
    struct request *parent = subrequest->parent;
    assert(subrequest->state == SUBREQUEST_RETURNED);
    if (value.null || value.size == 0) return value;
    if (value.external)
        return value.data == NULL ? value : lend_ranges(subrequest, (const void *)value.data);
    if (parent->subrequest == NULL) return value;
    uint8_t *copy = arena_take(&parent->arena, value.size);
    if (copy == NULL) return VIEW_EMPTY;
    memcpy(copy, value.data, value.size);
    return view_of(copy, value.size);
}

void subrequest_end(struct subrequest *subrequest)
{
    if (subrequest == NULL) return;
    set_state(subrequest, SUBREQUEST_ENDED);
    release_if_unused(subrequest);
}

static void parent_freed(struct request_attachment *attachment)
{
    subrequest_end(container_of(attachment, struct subrequest, attachment));
}

void subrequest_keep(struct subrequest *subrequest)
{
    struct request *parent = subrequest->parent;
    assert(subrequest->state == SUBREQUEST_RETURNED);
    assert(parent->subrequest == NULL);
    subrequest->attachment =
        (struct request_attachment){.next = parent->attachments,
                                    .size_bytes = subrequest->request.arena.used_bytes,
                                    .release = parent_freed};
    parent->attachments = &subrequest->attachment;
}

/* ---- forwarding a whole request -------------------------------------------------------------- */

/* The subrequest lives in the parent's arena, and has that arena until it returns. */

static void forward_respond(void *owner, struct letter *letter)
{
    struct subrequest *subrequest = container_of(letter, struct subrequest, transfer);
    struct request *parent = subrequest->parent;
    assert(owner == subrequest->origin);
    assert(list_empty(&subrequest->request.ranges));
    set_state(subrequest, SUBREQUEST_ENDED);
    assert(parent->arena.used_bytes == 0);
    parent->arena = subrequest->request.arena;
    parent->handled_ms = MAX(parent->handled_ms, subrequest->request.handled_ms);
    parent->local_ms = MAX(parent->local_ms, subrequest->request.local_ms);
    parent->gone = NULL;
    parent->parked = NULL;
    bool cancelled = subrequest->signal == SUBREQUEST_CANCEL;
    if (!cancelled && subrequest->close_reason != NULL)
        request_close(parent, subrequest->close_reason);
    else if (!cancelled && subrequest->response != NULL)
        request_reply_owned(parent, subrequest->response);
    else
        request_finish(parent);
}

static void forward_signal_passed(void *owner, struct letter *letter)
{
    transfer(container_of(letter, struct subrequest, transfer), owner, forward_respond);
}

/* A signal may still be in the target's mailbox. The arena that holds it must stay until a later
 * message has been there. */
static void forward_done(struct subrequest *subrequest)
{
    if (subrequest->signal == SUBREQUEST_NO_SIGNAL)
        forward_respond(subrequest->origin, &subrequest->transfer);
    else
        transfer(subrequest, subrequest->origin, forward_signal_passed);
}

static void forward_parent_gone(struct request *parent)
{
    subrequest_cancel(parent->parked);
}

bool subrequest_forward(struct request *request,
                        struct shard *target,
                        void (*handle)(struct shard *target, struct request *request))
{
    assert(request->subrequest == NULL);
    struct subrequest *subrequest = arena_get(&request->arena, sizeof(*subrequest));
    if (subrequest == NULL) return false;
    init(subrequest, request, target);
    subrequest->request.arena = request->arena;
    arena_init(&request->arena, request->shard->mem, 0);
    subrequest->handle = handle;
    subrequest->done = forward_done;
    request->parked = subrequest;
    request->gone = forward_parent_gone;
    subrequest_send(subrequest);
    request_applied(request); /* Its own part. */
    return true;
}
