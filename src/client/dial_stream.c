/* dial_stream.c - the bytes of a command's connection, in plaintext or through TLS. See dial.h. */
#include "client/dial_step.h"

#include <errno.h>
#include <stdio.h>

struct dial_tls {
    struct tls_session *session;
    struct tls_buffers buffers;
    bool established;
    size_t out_at; /* How much of `out` has been sent. */
    uint8_t in[TLS_RECORD_BYTES];
    uint8_t out[2 * TLS_RECORD_BYTES]; /* Reading can add to a record that waits here. */
};

static enum dial_result failed(struct dial *dial, int error)
{
    dial->error = error;
    return error == ECONNRESET || error == EPIPE ? DIAL_CLOSED : DIAL_FAILED;
}

static enum dial_result pending(struct dial *dial, short event)
{
    dial->events = (short)(dial->events | event);
    return DIAL_PENDING;
}

static enum dial_result send_raw(struct dial *dial, struct view bytes, size_t *at)
{
    while (*at < bytes.size) {
        ssize_t sent = TRANSPORT(dial_transport(dial), send, dial->fd,
                                 view_of(bytes.data + *at, bytes.size - (uint32_t)*at));
        if (sent < 0) return sent == -EAGAIN ? pending(dial, POLLOUT) : failed(dial, (int)-sent);
        *at += (size_t)sent;
        dial->moved_bytes += (size_t)sent;
    }
    return DIAL_OK;
}

/* Receives at least one byte, and adds the count to `*got`. */
static enum dial_result receive_raw(struct dial *dial, uint8_t *out, size_t room, size_t *got)
{
    ssize_t size = TRANSPORT(dial_transport(dial), receive, dial->fd, out, room);
    if (size < 0) return size == -EAGAIN ? pending(dial, POLLIN) : failed(dial, (int)-size);
    *got += (size_t)size;
    dial->moved_bytes += (size_t)size;
    return size == 0 ? DIAL_CLOSED : DIAL_OK;
}

static enum dial_result flush_tls(struct dial *dial)
{
    struct dial_tls *tls = dial->tls;
    enum dial_result result =
        send_raw(dial, view_of(tls->out, (uint32_t)tls->buffers.out_bytes), &tls->out_at);
    if (result != DIAL_PENDING) tls->buffers.out_bytes = tls->out_at = 0;
    return result;
}

/* Moves the ciphertext that a call of the session produced or asked for. */
static enum dial_result serve_tls(struct dial *dial, enum tls_result state)
{
    struct dial_tls *tls = dial->tls;
    enum dial_result result = flush_tls(dial);
    if (state == TLS_FAILED) {
        const struct tls_error *error = tls_session_error(tls->session);
        dial->tls_problem = error->problem;
        (void)snprintf(dial->reason, sizeof(dial->reason), "failed the TLS handshake: %s",
                       error->text);
        return DIAL_TLS_FAILED;
    }
    if (state == TLS_CLOSED) return DIAL_CLOSED;
    /* A broker that cannot send its responses stops reading, so reading never waits for sending. */
    if ((result != DIAL_OK && result != DIAL_PENDING) || state != TLS_NEEDS_INPUT) return result;
    tls->buffers.in = tls->in;
    return receive_raw(dial, tls->in, sizeof(tls->in), &tls->buffers.in_bytes);
}

static bool open_tls(struct dial *dial)
{
    assert(dial->host[0] != '\0'); /* It would not be verified. */
    struct dial_tls *tls = dial->tls = mem_get(dial->mem, sizeof(*tls));
    if (tls == NULL) return false;
    tls->session = tls_session_new(dial->security->tls, dial->host);
    tls->buffers = (struct tls_buffers){.out = tls->out, .out_capacity = sizeof(tls->out)};
    if (tls->session == NULL) dial->tls = mem_put(dial->mem, tls, sizeof(*tls));
    return dial->tls != NULL;
}

static enum dial_result handshake_step(struct dial *dial)
{
    if (dial->security == NULL || dial->security->tls == NULL) return DIAL_OK;
    if (dial->tls == NULL && !open_tls(dial)) return failed(dial, ENOMEM);
    struct dial_tls *tls = dial->tls;
    enum dial_result result = DIAL_OK;
    while (!tls->established && result == DIAL_OK) {
        enum tls_result state = tls_handshake(tls->session, &tls->buffers);
        tls->established = state == TLS_OK;
        result = serve_tls(dial, state);
    }
    if (result != DIAL_CLOSED) return result;
    dial->tls_problem = TLS_PROBLEM_NOT_TLS;
    (void)snprintf(dial->reason, sizeof(dial->reason),
                   "closed the connection during the TLS handshake; check security.protocol");
    return DIAL_TLS_FAILED;
}

const struct tls_session *dial_tls_session(const struct dial *dial)
{
    return dial->tls == NULL ? NULL : dial->tls->session;
}

enum dial_result dial_send_step(struct dial *dial, struct view bytes, size_t *at)
{
    enum dial_result result = handshake_step(dial);
    if (result != DIAL_OK) return result;
    if (dial->tls == NULL) return send_raw(dial, bytes, at);
    for (result = flush_tls(dial); result == DIAL_OK && *at < bytes.size;) {
        struct view record =
            view_of(bytes.data + *at, (uint32_t)MIN(bytes.size - *at, TLS_RECORD_BYTES));
        bool written = tls_write(dial->tls->session, &dial->tls->buffers, record);
        *at += record.size;
        result = serve_tls(dial, written ? TLS_OK : TLS_FAILED);
    }
    return result;
}

enum dial_result dial_receive_step(struct dial *dial, uint8_t *out, size_t size, size_t *at)
{
    enum dial_result result = DIAL_OK;
    struct dial_tls *tls = dial->tls;
    while (*at < size && result == DIAL_OK)
        result = tls == NULL
                     ? receive_raw(dial, out + *at, size - *at, at)
                     : serve_tls(dial, tls_read(tls->session, &tls->buffers, out, size, at));
    return result == DIAL_PENDING && *at == size ? DIAL_OK : result;
}

enum dial_result dial_send(struct dial *dial, struct view bytes, int64_t limit_ms)
{
    enum dial_result result;
    size_t at = 0;
    do
        result = dial_send_step(dial, bytes, &at);
    while (dial_await(dial, &result, limit_ms));
    return result;
}

enum dial_result dial_start_tls(struct dial *dial)
{
    return dial_send(dial, VIEW_EMPTY, dial_limit_ms(dial));
}

enum dial_result dial_receive(struct dial *dial,
                              uint8_t *out,
                              uint32_t size,
                              int64_t limit_ms,
                              uint32_t *got)
{
    enum dial_result result;
    size_t at = 0;
    do
        result = dial_receive_step(dial, out, size, &at);
    while (dial_await(dial, &result, limit_ms));
    *got = (uint32_t)at;
    return result;
}

void dial_close_socket(struct dial *dial)
{
    struct dial_tls *tls = dial->tls;
    int error = dial->error;
    dial_authenticate_cancel(dial);
    /* Bytes that still wait are dropped, because the caller takes their request for unsent. */
    if (tls != NULL && tls->buffers.out_bytes == 0) {
        tls_shutdown(tls->session, &tls->buffers);
        (void)flush_tls(dial);
    }
    if (tls != NULL) tls_session_free(tls->session);
    dial->tls = mem_put(dial->mem, tls, sizeof(*tls));
    if (dial->fd >= 0) TRANSPORT(dial_transport(dial), close, dial->fd);
    dial->fd = -1;
    dial->error = error;
}
