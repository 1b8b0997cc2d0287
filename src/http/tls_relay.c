/* tls_relay.c - decrypts a connection for the HTTP library, through a socket pair.
 *
 * The library's own TLS would know nothing of the listener's ssl.* settings, its client
 * certificates, revocation lists and principal mapping, or of a key store that was replaced. */
#include <errno.h>
#include <unistd.h>

#include "http/server_inside.h"
#include "security/tls/tls_recheck.h"
#include "sys/clock.h"
#include "sys/platform/platform.h"

#define CIPHER_BYTES (TLS_RECORD_BYTES + TLS_RECORD_OVERHEAD_BYTES)
#define RECHECK_MS   1000

struct relay {
    struct http_peer *peer;
    struct tls_context *context;
    struct tls_session *session;
    struct tls_buffers buffers;
    int plain_fd;
    int idle_ms;
    int64_t recheck_ms; /* Of the client's certificate. INT64_MAX: it has none. */
    bool client_done;
    size_t request_at, request_bytes; /* Decrypted, and not yet passed on. */
    uint8_t request[TLS_RECORD_BYTES];
    uint8_t in[CIPHER_BYTES];
    uint8_t out[2 * CIPHER_BYTES];
};

static bool await(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    int ready = 0;
    do
        ready = platform_poll(fds, count, timeout_ms);
    while (ready < 0 && errno == EINTR);
    return ready > 0;
}

/* Sends all ciphertext. False: the client is gone, or does not read. */
static bool flush(struct relay *relay)
{
    struct pollfd client = {.fd = relay->peer->client_fd, .events = POLLOUT};
    for (size_t at = 0; at < relay->buffers.out_bytes;) {
        ssize_t sent =
            send(client.fd, relay->out + at, relay->buffers.out_bytes - at, MSG_NOSIGNAL);
        if (sent < 0 && (errno != EAGAIN || !await(&client, 1, relay->idle_ms))) return false;
        at += (size_t)MAX(sent, 0);
    }
    relay->buffers.out_bytes = 0;
    return true;
}

/* False: the client has closed its side. */
static bool receive(struct relay *relay)
{
    ssize_t size = recv(relay->peer->client_fd, relay->in, sizeof(relay->in), 0);
    relay->buffers.in = relay->in;
    relay->buffers.in_bytes = (size_t)MAX(size, 0);
    return size > 0 || (size < 0 && errno == EAGAIN);
}

static bool handshake(struct relay *relay)
{
    struct pollfd client = {.fd = relay->peer->client_fd, .events = POLLIN};
    enum tls_result result = TLS_AGAIN;
    while (result != TLS_OK && result != TLS_FAILED) {
        if (result == TLS_NEEDS_INPUT && (!await(&client, 1, relay->idle_ms) || !receive(relay)))
            return false;
        result = tls_handshake(relay->session, &relay->buffers);
        if (!flush(relay) && result != TLS_FAILED) return false;
    }
    if (result == TLS_OK && tls_session_principal(relay->session, relay->peer->certificate_user))
        return true;
    http_peer_log(relay->peer, "failed TLS handshake", tls_session_error(relay->session)->text);
    return false;
}

/* Passes on what the client has sent, as far as that needs no waiting. False: it has failed. */
static bool forward_request(struct relay *relay)
{
    enum tls_result result = TLS_OK;
    for (;;) {
        if (relay->request_at < relay->request_bytes) {
            ssize_t sent = send(relay->plain_fd, relay->request + relay->request_at,
                                relay->request_bytes - relay->request_at, MSG_NOSIGNAL);
            if (sent < 0 && errno == EAGAIN) return true;
            /* After an error the library may still have a response to deliver. */
            relay->request_at = sent < 0 ? relay->request_bytes : relay->request_at + (size_t)sent;
            continue;
        }
        if (result == TLS_NEEDS_INPUT || relay->client_done) break;
        relay->request_at = relay->request_bytes = 0;
        result = tls_read(relay->session, &relay->buffers, relay->request, sizeof(relay->request),
                          &relay->request_bytes);
        if (!flush(relay) || result == TLS_FAILED) return false;
        relay->client_done = result == TLS_CLOSED;
    }
    if (relay->client_done) shutdown(relay->plain_fd, SHUT_WR);
    return true;
}

/* False: the library has closed the connection, or the client is gone. */
static bool forward_response(struct relay *relay)
{
    uint8_t plain[TLS_RECORD_BYTES];
    ssize_t size = recv(relay->plain_fd, plain, sizeof(plain), 0);
    if (size <= 0) return size < 0 && errno == EAGAIN;
    return tls_write(relay->session, &relay->buffers, view_of(plain, (uint32_t)size)) &&
           flush(relay);
}

/* A busy client never lets its connection become idle, so it could outlast its certificate. */
static bool is_still_admitted(struct relay *relay)
{
    const struct http_server_options *options = &relay->peer->server->options;
    if (clock_now_ms() < relay->recheck_ms) return true;
    relay->recheck_ms = clock_now_ms() + RECHECK_MS;
    struct tls_context *current = options->find_tls(options->handler.context);
    const char *why = current != NULL ? tls_recheck(relay->session, current) : NULL;
    tls_context_release(current);
    if (why != NULL) http_peer_log(relay->peer, "closed connection", why);
    return why == NULL;
}

static void forward(struct relay *relay)
{
    struct tls_certificate unused;
    relay->recheck_ms =
        tls_session_peer(relay->session, &unused) ? clock_now_ms() + RECHECK_MS : INT64_MAX;
    while (forward_request(relay)) {
        bool backlog = relay->request_at < relay->request_bytes;
        bool reading = !backlog && !relay->client_done;
        struct pollfd fds[] = {
            {.fd = relay->peer->client_fd, .events = reading ? POLLIN : 0               },
            {.fd = relay->plain_fd,        .events = backlog ? POLLIN | POLLOUT : POLLIN},
        };
        /* The library closes an idle connection, and a request may take longer than that. */
        if (!await(fds, ARRAY_SIZE(fds), -1) || (fds[0].revents & (POLLHUP | POLLERR)) != 0) return;
        if ((fds[1].revents & ~POLLOUT) != 0 && !forward_response(relay)) return;
        if (fds[0].revents != 0 && !is_still_admitted(relay)) return;
        if (fds[0].revents != 0 && !receive(relay)) relay->client_done = true;
    }
}

void *http_tls_relay(void *peer)
{
    struct relay relay;
    int pair[2];
    memset(&relay, 0, offsetof(struct relay, request));
    relay.peer = peer;
    relay.buffers = (struct tls_buffers){.out = relay.out, .out_capacity = sizeof(relay.out)};
    const struct http_server_options *options = &relay.peer->server->options;
    relay.idle_ms = (int)options->handler.idle_s * 1000;
    relay.context = options->find_tls(options->handler.context);
    if (relay.context != NULL) relay.session = tls_session_new(relay.context, NULL);
    if (relay.session != NULL && handshake(&relay) &&
        platform_socket_pair(pair, PLATFORM_NONBLOCKING)) {
        relay.plain_fd = pair[0];
        http_peer_set_state(relay.peer, PEER_WAITING); /* Its time for the request begins. */
        http_peer_serve(relay.peer, pair[1]);
        forward(&relay);
        close(relay.plain_fd);
        relay.buffers.out_bytes = 0;
        tls_shutdown(relay.session, &relay.buffers);
        (void)send(relay.peer->client_fd, relay.out, relay.buffers.out_bytes, MSG_NOSIGNAL);
    }
    tls_session_free(relay.session);
    tls_context_release(relay.context);
    http_peer_release(relay.peer, true);
    return NULL;
}
