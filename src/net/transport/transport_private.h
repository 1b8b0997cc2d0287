/* transport_private.h - shared by transport.c (records) and transport_handshake.c. */
#pragma once

#include "net/runtime/runtime.h"
#include "net/transport/transport.h"
#include "security/tls/tls.h"

/* Bytes per system call. Plaintext and ciphertext together stay in the L2 cache. */
#define TRANSPORT_PLAIN_BYTES  (8u * TLS_RECORD_BYTES)
#define TRANSPORT_CIPHER_BYTES (TRANSPORT_PLAIN_BYTES + 2u * TLS_RECORD_OVERHEAD_BYTES)

/* Ciphertext that waits. Zeroed: none. */
struct transport_backlog {
    struct buf *buf;
    uint32_t at;
};

struct transport_tls {
    struct shard *shard;
    struct io_stream *stream;
    struct handshake *handshake; /* Until established; */
    struct tls_session *session; /* from then on. */
    const struct io_stream_events *events;
    void *owner;
    struct list readable;
    struct transport_backlog in;
    struct transport_backlog out;
    int want;
    int end; /* What recv returns after the last byte, if `input_ended`. */
    bool input_ended;
    bool byte_withheld; /* Encrypted, but not yet reported as sent. */
};

/* transport.c */
uint8_t *transport_scratch(const struct transport_tls *tls); /* TRANSPORT_CIPHER_BYTES */
MUST_USE bool transport_backlog_add(struct mem *mem,
                                    struct transport_backlog *backlog,
                                    const uint8_t *bytes,
                                    size_t size);
struct view transport_backlog_view(const struct transport_backlog *backlog);
void transport_backlog_skip(struct transport_backlog *backlog, size_t size);
int transport_flush(struct transport_tls *tls); /* Sends `out`. 0, -EAGAIN or another -errno. */

/* transport_handshake.c */
/* Takes the reference to the context, also on failure. */
MUST_USE bool transport_handshake_start(struct transport_tls *tls,
                                        const struct transport_tls_options *options);
void transport_handshake_cancel(struct handshake *handshake);
