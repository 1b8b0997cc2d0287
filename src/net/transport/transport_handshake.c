/* transport_handshake.c - the TLS handshake. The shard moves the bytes and a worker thread runs
 * each step. OpenSSL's state is created only when there is something to process. */
#include "net/transport/transport_private.h"

#include <errno.h>
#include <stdio.h>

#include "io/resolve.h"

#define HANDSHAKE_TIMEOUT_MS  30000
#define HANDSHAKE_INPUT_BYTES (128u * 1024u)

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
    bool started;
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

void transport_handshake_cancel(struct handshake *handshake)
{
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
    runtime_job_start(shard, &handshake->op, IO_COMPUTE_AUTH, run_step, handshake);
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
    runtime_job_done(handshake->shard);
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

static void receive(struct handshake *handshake)
{
    struct transport_tls *tls = handshake->tls;
    int64_t got =
        io_stream_recv(tls->shard->io, tls->stream, transport_scratch(tls), TLS_RECORD_BYTES);
    if (got == -EAGAIN) return;
    if (got > 0) handshake->input_bytes += (uint32_t)got;
    if (got <= 0)
        finish(handshake, got == 0 ? "the peer closed the connection" : say_errno((int)got), false);
    else if (handshake->input_bytes > HANDSHAKE_INPUT_BYTES)
        finish(handshake, "the handshake is larger than 128 KiB", true);
    else if (!transport_backlog_add(tls->shard->mem, &tls->in, transport_scratch(tls), (size_t)got))
        finish(handshake, "not enough memory", false);
    else
        submit_step(handshake);
}

static void stream_ready(void *context, struct io_stream *stream, int ready)
{
    struct handshake *handshake = context;
    bool idle = handshake->started && !handshake->op.in_flight;
    if (ready & IO_HANGUP)
        finish(handshake, "the peer reset the connection", false);
    else if (idle && handshake->tls->out.buf != NULL)
        advance(handshake);
    else if (idle && (ready & IO_READABLE))
        receive(handshake);
}

static void timer_fired(struct shard *shard, struct shard_timer *timer)
{
    struct handshake *handshake = container_of(timer, struct handshake, timer);
    if (handshake->started) {
        finish(handshake, "timed out", false);
        return;
    }
    handshake->started = true;
    shard_timer_set(shard, timer, io_now_ms(shard->io) + HANDSHAKE_TIMEOUT_MS);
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
