/* tls_renewal.h - whether stores whose files have changed may be used without anybody's command.
 *
 * The peers' stores are not known. So the old stores stand for them: a peer that has not changed
 * yet must still accept this node, and be accepted by it. Any thread; both functions block. */
#pragma once

#include "security/tls/tls.h"

/* How a node uses a context. */
struct tls_role {
    const char *host;     /* By which peers reach it; may be empty. */
    bool server;          /* It accepts connections. */
    bool client;          /* It connects to other nodes. */
    bool keeps_principal; /* Other nodes authorize it by its certificate. */
};

enum tls_renewal {
    TLS_RENEWAL_SAFE,
    TLS_RENEWAL_DOUBTFUL, /* It may be intended, but could lock peers out. */
    TLS_RENEWAL_UNUSABLE, /* A restart with these stores would do harm too. */
};

/* Includes tls_context_may_replace(). Unless the result is SAFE, `error` has the reason. */
enum tls_renewal tls_renewal_check(struct tls_context *old,
                                   struct tls_context *next,
                                   const struct tls_role *role,
                                   struct tls_error *error);

/* Sets `digest` from the settings and the present contents of their files, or to zeros if a file
 * cannot be read. Returns whether `context` was built from just those. */
bool tls_renewal_digest(const struct tls_context *context,
                        const struct tls_settings *settings,
                        uint8_t digest[TLS_DIGEST_BYTES]);
