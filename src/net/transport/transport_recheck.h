/* transport_recheck.h - tls_recheck() for a transport. Thread: the shard's. */
#pragma once

#include "net/transport/transport.h"

/* Why the listener of this name no longer admits the peer's certificate, as constant text. NULL if
 * it does, and without TLS or during the handshake. */
const char *transport_recheck(const struct transport *transport, struct view listener);
