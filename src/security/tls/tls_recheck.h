/* tls_recheck.h - whether the certificate of an established session has been withdrawn since.
 *
 * A certificate or a revocation list that has merely expired does not count: that would disconnect
 * all clients and brokers at one moment which nobody has chosen. */
#pragma once

#include "base/base.h"

struct tls_context;
struct tls_session;

/* Why `current`, the listener's context now, no longer admits the session's peer, as constant text.
 * NULL if it does, or if the peer has no certificate. Reads no file. Thread: the session's. */
const char *tls_recheck(const struct tls_session *session, const struct tls_context *current);

bool tls_recheck_has_lists(const struct tls_context *context);

/* Loads the revocation lists again if their file has changed, which blocks. Returns how often they
 * have been loaded; 0 without any. Any thread. */
uint32_t tls_recheck_refresh_lists(const struct tls_context *context);
