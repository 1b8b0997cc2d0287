/* formation_link.h - a polled connection between nodes that are forming a cluster.
 *
 * The owner calls io_turn(), and then formation_link_pump() on each link. Nothing blocks. */
#pragma once

#include "io/connector.h"
#include "record/sink.h"
#include "security/tls/tls.h"

/* For each step of a connection: connecting, a request or a response. */
#define FORMATION_STEP_MS 2000

enum formation_link_state {
    FORMATION_LINK_CLOSED, /* Also the zeroed link. What it has received stays in `in`. */
    FORMATION_LINK_CONNECTING,
    FORMATION_LINK_OPEN,
};

/* It must not be moved while it is open. */
struct formation_link {
    struct io *io;
    struct io_stream *stream;
    enum formation_link_state state;
    int64_t deadline_ms;
    bool connected; /* It has been open. */
    bool timed_out;
    bool tls_failed;
    struct sink in; /* Received plaintext that the owner has not consumed. */

    /* Private: */
    struct io_connector connector;
    struct sink out; /* Not sent yet. */
    struct sink ciphertext;
    struct tls_session *tls;
    bool tls_established;
};

/* The first takes `stream`. After the second, the link is closed if the attempt failed at once.
 * It borrows `addresses` until it has connected. Call formation_link_free() after either. */
void formation_link_accept(struct formation_link *link, struct io *io, struct io_stream *stream);
void formation_link_connect(struct formation_link *link,
                            struct io *io,
                            const struct io_addresses *addresses,
                            uint16_t port);

/* After a link has connected: the index of the address that accepted. */
uint32_t formation_link_address(const struct formation_link *link);

/* Closes the link and frees its buffers. Accepts a zeroed link. */
void formation_link_free(struct formation_link *link);

/* Sends and receives what it can. Closes the link after an error, the peer's close, or
 * FORMATION_STEP_MS without progress. */
void formation_link_pump(struct formation_link *link);

/* Queues a copy of at most TLS_RECORD_BYTES. */
void formation_link_send(struct formation_link *link, struct view bytes);
bool formation_link_has_sent_all(const struct formation_link *link);

/* Drops the first bytes of `in`. */
void formation_link_consume(struct formation_link *link, uint32_t size_bytes);

/* Becomes a TLS server, for which `in` is the start of the handshake. A NULL context fails. */
void formation_link_serve_tls(struct formation_link *link, struct tls_context *context);
