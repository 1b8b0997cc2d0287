/* dial_stream.c - the bytes of a command's connection, in plaintext or through TLS. See dial.h. */
#include "client/dial.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "sys/clock.h"
#include "sys/platform/platform.h"

struct dial_tls {
    struct tls_session *session;
    struct tls_buffers buffers;
    uint8_t in[TLS_RECORD_BYTES];
    uint8_t out[TLS_RECORD_BYTES + TLS_RECORD_OVERHEAD_BYTES];
};

bool dial_wait(int fd, short events, int64_t limit_ms)
{
    for (;;) {
        int64_t left_ms = limit_ms - clock_now_ms();
        struct pollfd one = {fd, events, 0};
        int ready = platform_poll(&one, 1, (int)MAX(left_ms, 0));
        if (ready > 0) return true;
        if (ready == 0 && left_ms <= 0) return false;
    }
}

static enum dial_result failed(struct dial *dial, int error)
{
    dial->error = error;
    return error == ECONNRESET || error == EPIPE ? DIAL_CLOSED : DIAL_FAILED;
}

static enum dial_result send_raw(struct dial *dial, struct view bytes, int64_t limit_ms)
{
    uint32_t at = 0;
    while (at < bytes.size) {
        ssize_t sent = send(dial->fd, bytes.data + at, bytes.size - at, MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN && errno != EINTR) return failed(dial, errno);
        if (sent < 0 && !dial_wait(dial->fd, POLLOUT, limit_ms)) return DIAL_SILENT;
        if (sent > 0) at += (uint32_t)sent;
    }
    return DIAL_OK;
}

/* Receives at least one byte, and adds the count to `*got`. */
static enum dial_result receive_raw(struct dial *dial,
                                    uint8_t *out,
                                    size_t room,
                                    int64_t limit_ms,
                                    size_t *got)
{
    ssize_t size;
    while ((size = recv(dial->fd, out, room, 0)) < 0) {
        if (errno != EAGAIN && errno != EINTR) return failed(dial, errno);
        if (!dial_wait(dial->fd, POLLIN, limit_ms)) return DIAL_SILENT;
    }
    *got += (size_t)size;
    return size == 0 ? DIAL_CLOSED : DIAL_OK;
}

/* Moves the ciphertext that a call of the session produced or asked for. */
static enum dial_result serve_tls(struct dial *dial, enum tls_result state, int64_t limit_ms)
{
    struct dial_tls *tls = dial->tls;
    enum dial_result result =
        send_raw(dial, view_of(tls->out, (uint32_t)tls->buffers.out_bytes), limit_ms);
    tls->buffers.out_bytes = 0;
    if (state == TLS_FAILED) {
        const struct tls_error *error = tls_session_error(tls->session);
        dial->tls_problem = error->problem;
        (void)snprintf(dial->reason, sizeof(dial->reason), "failed the TLS handshake: %s",
                       error->text);
        return DIAL_TLS_FAILED;
    }
    if (state == TLS_CLOSED) return DIAL_CLOSED;
    if (result != DIAL_OK || state != TLS_NEEDS_INPUT) return result;
    tls->buffers.in = tls->in;
    return receive_raw(dial, tls->in, sizeof(tls->in), limit_ms, &tls->buffers.in_bytes);
}

enum dial_result dial_start_tls(struct dial *dial)
{
    if (dial->security == NULL || dial->security->tls == NULL || dial->tls != NULL) return DIAL_OK;
    assert(dial->host[0] != '\0'); /* It would not be verified. */
    struct dial_tls *tls = dial->tls = mem_get(dial->mem, sizeof(*tls));
    if (tls != NULL) tls->session = tls_session_new(dial->security->tls, dial->host);
    if (tls == NULL || tls->session == NULL) {
        dial_close(dial);
        return failed(dial, ENOMEM);
    }
    tls->buffers = (struct tls_buffers){.out = tls->out, .out_capacity = sizeof(tls->out)};
    int64_t limit_ms = dial_limit_ms(dial);
    enum dial_result result = DIAL_OK;
    for (enum tls_result state = TLS_AGAIN; state != TLS_OK && result == DIAL_OK;) {
        state = tls_handshake(tls->session, &tls->buffers);
        result = serve_tls(dial, state, limit_ms);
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

enum dial_result dial_send(struct dial *dial, struct view bytes, int64_t limit_ms)
{
    enum dial_result result = dial_start_tls(dial);
    if (result == DIAL_OK && dial->tls == NULL) return send_raw(dial, bytes, limit_ms);
    for (uint32_t at = 0; result == DIAL_OK && at < bytes.size; at += TLS_RECORD_BYTES) {
        struct view record = view_of(bytes.data + at, MIN(bytes.size - at, TLS_RECORD_BYTES));
        bool written = tls_write(dial->tls->session, &dial->tls->buffers, record);
        result = serve_tls(dial, written ? TLS_OK : TLS_FAILED, limit_ms);
    }
    return result;
}

enum dial_result dial_receive(struct dial *dial,
                              uint8_t *out,
                              uint32_t size,
                              int64_t limit_ms,
                              uint32_t *got)
{
    enum dial_result result = DIAL_OK;
    struct dial_tls *tls = dial->tls;
    size_t at = 0;
    while (at < size && result == DIAL_OK)
        result =
            tls == NULL
                ? receive_raw(dial, out + at, size - at, limit_ms, &at)
                : serve_tls(dial, tls_read(tls->session, &tls->buffers, out, size, &at), limit_ms);
    *got = (uint32_t)at;
    return result;
}

void dial_close(struct dial *dial)
{
    struct dial_tls *tls = dial->tls;
    if (tls != NULL && tls->session != NULL) {
        tls_shutdown(tls->session, &tls->buffers);
        (void)send(dial->fd, tls->out, tls->buffers.out_bytes, MSG_NOSIGNAL);
        tls_session_free(tls->session);
    }
    dial->tls = mem_put(dial->mem, tls, sizeof(*tls));
    if (dial->fd >= 0) close(dial->fd);
    dial->fd = -1;
    dial->unread_count = 0;
}
