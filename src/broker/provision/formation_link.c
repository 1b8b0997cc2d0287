/* formation_link.c - see formation_link.h. */
#include "broker/provision/formation_link.h"

#include <errno.h>

#define BUFFER_BYTES_MAX (256U * 1024U) /* A certificate chain or a token fits. */
#define READ_BYTES       4096U
#define TLS_OUT_BYTES    (TLS_RECORD_BYTES + TLS_RECORD_OVERHEAD_BYTES)

static void note_ready(void *context, struct io_stream *stream, int ready)
{
    struct formation_link *link = context;
    if (link->state != FORMATION_LINK_CONNECTING ||
        io_connector_event(&link->connector, stream, ready) != 0)
        return;
    link->stream = stream;
    link->state = FORMATION_LINK_OPEN;
    link->connected = true;
}

static const struct io_stream_events events = {.ready = note_ready};

static void begin(struct formation_link *link, struct io *io)
{
    *link = (struct formation_link){.io = io, .deadline_ms = io_now_ms(io) + FORMATION_STEP_MS};
    sink_init(&link->in, io_mem(io), BUFFER_BYTES_MAX);
    sink_init(&link->out, io_mem(io), BUFFER_BYTES_MAX);
    sink_init(&link->ciphertext, io_mem(io), BUFFER_BYTES_MAX);
}

void formation_link_accept(struct formation_link *link, struct io *io, struct io_stream *stream)
{
    begin(link, io);
    link->stream = stream;
    link->state = FORMATION_LINK_OPEN;
    link->connected = true;
    io_stream_watch(io, stream, IO_READABLE, &events, link);
}

void formation_link_connect(struct formation_link *link,
                            struct io *io,
                            const struct io_addresses *addresses,
                            uint16_t port)
{
    begin(link, io);
    link->connector = (struct io_connector){
        .io = io, .addresses = addresses, .port = port, .events = &events, .context = link};
    if (io_connector_step(&link->connector) == -EINPROGRESS)
        link->state = FORMATION_LINK_CONNECTING;
}

uint32_t formation_link_address(const struct formation_link *link)
{
    assert(link->connected);
    return link->connector.winner;
}

static void close_stream(struct formation_link *link)
{
    io_connector_cancel(&link->connector);
    if (link->state == FORMATION_LINK_OPEN) io_stream_close(link->io, link->stream);
    link->state = FORMATION_LINK_CLOSED;
}

void formation_link_free(struct formation_link *link)
{
    if (link->io == NULL) return;
    close_stream(link);
    sink_free(&link->in);
    sink_free(&link->out);
    sink_free(&link->ciphertext);
    (void)tls_session_free(link->tls);
    *link = (struct formation_link){0};
}

static void drop_front(struct sink *sink, uint32_t size_bytes)
{
    assert(size_bytes <= sink->size_bytes);
    if (size_bytes == 0) return;
    sink->size_bytes -= size_bytes;
    memmove(sink->data, sink->data + size_bytes, sink->size_bytes);
}

void formation_link_consume(struct formation_link *link, uint32_t size_bytes)
{
    drop_front(&link->in, size_bytes);
}

/* ---- TLS ------------------------------------------------------------------------------------- */

/* `out` is NULL without memory. */
static struct tls_buffers tls_buffers_of(struct formation_link *link)
{
    return (struct tls_buffers){.in = link->ciphertext.data,
                                .in_bytes = link->ciphertext.size_bytes,
                                .out = sink_room(&link->out, TLS_OUT_BYTES),
                                .out_capacity = TLS_OUT_BYTES};
}

static enum tls_result tls_step(struct formation_link *link)
{
    uint8_t plaintext[READ_BYTES];
    size_t size = 0;
    struct tls_buffers buffers = tls_buffers_of(link);
    if (buffers.out == NULL) return TLS_FAILED;
    enum tls_result result =
        link->tls_established ? tls_read(link->tls, &buffers, plaintext, sizeof(plaintext), &size)
                              : tls_handshake(link->tls, &buffers);
    link->tls_established |= result == TLS_OK;
    sink_used(&link->out, (uint32_t)buffers.out_bytes);
    if (size > 0) sink_put(&link->in, plaintext, (uint32_t)size);
    drop_front(&link->ciphertext, link->ciphertext.size_bytes - (uint32_t)buffers.in_bytes);
    return result;
}

/* False: the session has ended. */
static bool decrypt(struct formation_link *link)
{
    enum tls_result result = TLS_OK;
    while (result == TLS_OK || result == TLS_AGAIN)
        result = tls_step(link);
    link->tls_failed = result == TLS_FAILED;
    return result == TLS_NEEDS_INPUT;
}

void formation_link_serve_tls(struct formation_link *link, struct tls_context *context)
{
    assert(link->tls == NULL);
    struct sink empty = link->ciphertext;
    link->ciphertext = link->in;
    link->in = empty;
    link->tls = context == NULL ? NULL : tls_session_new(context, NULL);
    link->tls_failed = link->tls == NULL;
    if (link->tls_failed || !decrypt(link)) close_stream(link);
}

/* ---- moving bytes ---------------------------------------------------------------------------- */

void formation_link_send(struct formation_link *link, struct view bytes)
{
    if (link->tls == NULL) {
        sink_put(&link->out, bytes.data, bytes.size);
        return;
    }
    struct tls_buffers buffers = tls_buffers_of(link);
    if (buffers.out != NULL && tls_write(link->tls, &buffers, bytes))
        sink_used(&link->out, (uint32_t)buffers.out_bytes);
    else
        close_stream(link);
}

bool formation_link_has_sent_all(const struct formation_link *link)
{
    return link->out.size_bytes == 0 && link->out.fault == SINK_OK;
}

/* These two return false if the connection has ended. */
static bool flush(struct formation_link *link)
{
    if (link->out.size_bytes == 0) return true;
    struct iovec part = {.iov_base = link->out.data, .iov_len = link->out.size_bytes};
    int64_t sent = io_stream_send(link->io, link->stream, &part, 1, false);
    if (sent > 0) drop_front(&link->out, (uint32_t)sent);
    return sent >= 0 || sent == -EAGAIN;
}

static bool receive(struct formation_link *link)
{
    uint8_t bytes[READ_BYTES];
    int64_t got = io_stream_recv(link->io, link->stream, bytes, sizeof(bytes));
    if (got <= 0) return got == -EAGAIN;
    link->deadline_ms = io_now_ms(link->io) + FORMATION_STEP_MS;
    sink_put(link->tls != NULL ? &link->ciphertext : &link->in, bytes, (uint32_t)got);
    return link->tls == NULL || decrypt(link);
}

void formation_link_pump(struct formation_link *link)
{
    if (link->state == FORMATION_LINK_CONNECTING &&
        io_connector_step(&link->connector) != -EINPROGRESS)
        close_stream(link);
    if (link->state == FORMATION_LINK_OPEN) {
        bool alive = receive(link) && flush(link) && link->in.fault == SINK_OK &&
                     link->out.fault == SINK_OK && link->ciphertext.fault == SINK_OK;
        if (alive)
            io_stream_want(link->io, link->stream,
                           IO_READABLE | (link->out.size_bytes > 0 ? IO_WRITABLE : 0));
        else
            close_stream(link);
    }
    if (link->state == FORMATION_LINK_CLOSED || io_now_ms(link->io) < link->deadline_ms) return;
    link->timed_out = true;
    close_stream(link);
}
