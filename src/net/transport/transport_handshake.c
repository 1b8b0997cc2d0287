/* transport_handshake.c - the TLS handshake. The shard moves the bytes and a worker thread runs
 * each step. OpenSSL's state is created only when there is something to process.
 *
 * A listener gives the workers only a few first steps at a time. Its other new handshakes wait in
 * its own queue, without a timeout. So begun handshakes and other listeners overtake them, and an
 * overloaded node completes the handshakes that it begins. */
#include "net/transport/transport_private.h"

#include <errno.h>
#include <stdio.h>

#include "io/resolve.h"
#include "net/runtime/auth_lanes.h"
#include "net/transport/proxy_header.h"

#define HANDSHAKE_TIMEOUT_MS  30000
#define HANDSHAKE_INPUT_BYTES (128u * 1024u)

#define FIRST_STEPS_MAX 8U /* Of one listener on one shard. */

enum handshake_phase {
    HANDSHAKE_DELAYED,    /* Until options.start_ms. */
    HANDSHAKE_NEW,        /* Inbound, and nothing has arrived. */
    HANDSHAKE_WAITING,    /* In its listener's queue. */
    HANDSHAKE_FIRST_STEP, /* Counted in that queue's `running`. */
    HANDSHAKE_BEGUN,
};

/* Exists while a step runs. */
struct step {
    struct transport_backlog input;
    struct tls_buffers buffers;
    char principal[TLS_NAME_BYTES];
    uint8_t out[TLS_RECORD_BYTES];
};

struct handshake {
    struct io_op op;
    struct shard *shard;
    struct transport_tls *tls; /* Dangling once `cancelled`. */
    struct transport_tls_options options;
    char host[IO_HOST_BYTES];
    struct shard_timer timer;
    uint32_t input_bytes;
    enum tls_result result; /* Of the last step. */
    enum handshake_phase phase;
    struct list link; /* While it is WAITING. */
    _Atomic bool cancelled;
    /* The worker's while `op` is in flight. */
    struct tls_session *session;
    struct step *step;
};

static void free_step(struct handshake *handshake)
{
    if (handshake->step == NULL) return;
    buf_release(handshake->step->input.buf);
    handshake->step = mem_put(handshake->shard->mem, handshake->step, sizeof(*handshake->step));
}

static struct listener_handshakes *queue_of(const struct handshake *handshake)
{
    return &handshake->options.listener->handshakes[handshake->shard->index];
}

static void leave_queue(struct handshake *handshake)
{
    list_remove(&handshake->link);
    handshake->options.listener->waiting_handshakes--;
    handshake->phase = HANDSHAKE_NEW;
}

void transport_handshake_cancel(struct handshake *handshake)
{
    if (handshake->phase == HANDSHAKE_WAITING) leave_queue(handshake);
    handshake->cancelled = true;
    shard_timer_cancel(&handshake->timer);
    if (handshake->op.in_flight) return;
    free_step(handshake);
    tls_session_free(handshake->session);
    tls_context_release(handshake->options.context);
    mem_put(handshake->shard->mem, handshake, sizeof(*handshake));
}

/* Calls the owner and frees the handshake. */
static void finish(struct handshake *handshake, const char *error, bool rejected)
{
    struct transport_tls *tls = handshake->tls;
    struct transport_handshake result = {.error = error, .rejected = rejected};
    tls->handshake = NULL;
    if (error == NULL) {
        tls->session = handshake->session;
        handshake->session = NULL;
        if (handshake->options.want_principal) result.principal = handshake->step->principal;
        io_stream_watch(tls->shard->io, tls->stream, tls->want, tls->events, tls->owner);
        transport_tls_want(tls, tls->want);
    }
    handshake->options.established(tls->owner, &result);
    transport_handshake_cancel(handshake);
}

static int64_t run_step(struct io *io, void *argument)
{
    struct handshake *handshake = argument;
    if (handshake->cancelled) return TLS_FAILED;
    if (handshake->session == NULL)
        handshake->session = tls_session_new(handshake->options.context, handshake->options.host);
    if (handshake->session == NULL) return TLS_FAILED;
    enum tls_result result = tls_handshake(handshake->session, &handshake->step->buffers);
    if (result == TLS_OK && handshake->options.want_principal &&
        !tls_session_principal(handshake->session, handshake->step->principal))
        return TLS_FAILED;
    return result;
}

static void submit_step(struct handshake *handshake)
{
    struct shard *shard = handshake->shard;
    struct step *step = handshake->step = mem_take(shard->mem, sizeof(*step));
    if (step == NULL) {
        finish(handshake, "not enough memory", false);
        return;
    }
    step->input = handshake->tls->in;
    handshake->tls->in = (struct transport_backlog){0};
    struct view input = transport_backlog_view(&step->input);
    step->buffers = (struct tls_buffers){input.data, input.size, step->out, 0, sizeof(step->out)};
    io_stream_want(shard->io, handshake->tls->stream, 0);
    if (handshake->phase == HANDSHAKE_NEW) {
        handshake->phase = HANDSHAKE_FIRST_STEP;
        queue_of(handshake)->running++;
    }
    auth_lanes_start(shard, handshake->options.listener, &handshake->op, run_step, handshake);
}

/* Add to the input what has arrived. False: the handshake has failed, and is freed. */
static bool receive(struct handshake *handshake)
{
    struct transport_tls *tls = handshake->tls;
    int64_t got =
        io_stream_recv(tls->shard->io, tls->stream, transport_scratch(tls), TLS_RECORD_BYTES);
    if (got == -EAGAIN) return true;
    const char *problem = got > 0 && handshake->input_bytes == 0
                              ? proxy_header_problem(view_of(transport_scratch(tls), (uint32_t)got))
                              : NULL;
    if (got > 0) handshake->input_bytes += (uint32_t)got;
    if (got <= 0)
        finish(handshake, got == 0 ? "the peer closed the connection" : say_errno((int)got), false);
    else if (problem != NULL)
        finish(handshake, problem, true);
    else if (handshake->input_bytes > HANDSHAKE_INPUT_BYTES)
        finish(handshake, "the handshake is larger than 128 KiB", true);
    else if (!transport_backlog_add(tls->shard->mem, &tls->in, transport_scratch(tls), (size_t)got))
        finish(handshake, "not enough memory", false);
    else
        return true;
    return false;
}

static void start_timeout(struct handshake *handshake)
{
    struct shard *shard = handshake->shard;
    shard_timer_set(shard, &handshake->timer, io_now_ms(shard->io) + HANDSHAKE_TIMEOUT_MS);
}

static void submit_or_wait(struct handshake *handshake)
{
    if (handshake->phase != HANDSHAKE_NEW || queue_of(handshake)->running < FIRST_STEPS_MAX) {
        submit_step(handshake);
        return;
    }
    handshake->phase = HANDSHAKE_WAITING;
    handshake->options.listener->waiting_handshakes++;
    list_append(&queue_of(handshake)->waiting, &handshake->link);
    shard_timer_cancel(&handshake->timer);
    io_stream_want(handshake->shard->io, handshake->tls->stream, 0);
}

/* Reading once more finds the clients that have given up, before they cost any cryptography. */
static void first_step_done(struct handshake *handshake)
{
    struct listener_handshakes *queue = queue_of(handshake);
    handshake->phase = HANDSHAKE_BEGUN;
    queue->running--;
    while (queue->running < FIRST_STEPS_MAX && !list_empty(&queue->waiting)) {
        struct handshake *next = container_of(queue->waiting.next, struct handshake, link);
        leave_queue(next);
        start_timeout(next);
        if (receive(next)) submit_step(next);
    }
}

static void advance(struct handshake *handshake)
{
    struct transport_tls *tls = handshake->tls;
    int flushed = transport_flush(tls);
    if (handshake->result != TLS_OK) free_step(handshake);
    if (flushed == -EAGAIN)
        io_stream_want(tls->shard->io, tls->stream, IO_WRITABLE);
    else if (flushed != 0)
        finish(handshake, say_errno(flushed), false);
    else if (handshake->result == TLS_OK)
        finish(handshake, NULL, false);
    else if (handshake->result == TLS_AGAIN)
        submit_step(handshake);
    else
        io_stream_want(tls->shard->io, tls->stream, IO_READABLE);
}

static void step_done(struct io_op *op)
{
    struct handshake *handshake = container_of(op, struct handshake, op);
    struct mem *mem = handshake->shard->mem;
    const struct tls_buffers *buffers = &handshake->step->buffers;
    auth_lanes_done(handshake->shard, op);
    if (handshake->phase == HANDSHAKE_FIRST_STEP) first_step_done(handshake);
    handshake->result = (enum tls_result)op->result;
    if (handshake->cancelled)
        transport_handshake_cancel(handshake);
    else if (handshake->session == NULL ||
             !transport_backlog_add(mem, &handshake->tls->in, buffers->in, buffers->in_bytes) ||
             !transport_backlog_add(mem, &handshake->tls->out, buffers->out, buffers->out_bytes))
        finish(handshake, "not enough memory", false);
    else if (handshake->result == TLS_FAILED)
        finish(handshake, tls_session_error(handshake->session)->text, true);
    else
        advance(handshake);
}

static void stream_ready(void *context, struct io_stream *stream, int ready)
{
    struct handshake *handshake = context;
    bool idle = (handshake->phase == HANDSHAKE_NEW || handshake->phase == HANDSHAKE_BEGUN) &&
                !handshake->op.in_flight;
    uint32_t input_bytes = handshake->input_bytes;
    if (ready & IO_HANGUP)
        finish(handshake, "the peer reset the connection", false);
    else if (idle && handshake->tls->out.buf != NULL)
        advance(handshake);
    else if (idle && (ready & IO_READABLE) && receive(handshake) &&
             handshake->input_bytes > input_bytes)
        submit_or_wait(handshake);
}

static void timer_fired(struct shard *shard, struct shard_timer *timer)
{
    struct handshake *handshake = container_of(timer, struct handshake, timer);
    if (handshake->phase != HANDSHAKE_DELAYED) {
        finish(handshake, "timed out", false);
        return;
    }
    handshake->phase = handshake->options.listener != NULL ? HANDSHAKE_NEW : HANDSHAKE_BEGUN;
    start_timeout(handshake);
    advance(handshake);
}

bool transport_handshake_start(struct transport_tls *tls,
                               const struct transport_tls_options *options)
{
    static const struct io_stream_events events = {.ready = stream_ready};
    struct shard *shard = tls->shard;
    struct handshake *handshake = tls->handshake = mem_get(shard->mem, sizeof(*handshake));
    if (handshake == NULL) {
        tls_context_release(options->context);
        return false;
    }
    handshake->op.done = step_done;
    handshake->shard = shard;
    handshake->tls = tls;
    handshake->options = *options;
    handshake->result = options->host == NULL ? TLS_NEEDS_INPUT : TLS_AGAIN;
    if (options->host != NULL) {
        (void)snprintf(handshake->host, sizeof(handshake->host), "%s", options->host);
        handshake->options.host = handshake->host;
    }
    shard_timer_init(&handshake->timer, timer_fired);
    shard_timer_set(shard, &handshake->timer, MAX(options->start_ms, io_now_ms(shard->io)));
    io_stream_watch(shard->io, tls->stream, 0, &events, handshake);
    return true;
}
