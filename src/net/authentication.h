/* authentication.h - the identity of an inbound connection. Thread: the connection's shard. */
#pragma once

#include "base/buf.h"
#include "net/principal.h"

struct connection;

/* Only connections of secured listeners have one. */
struct authentication {
    struct buf *principal; /* Type, then name; requests hold it too. NULL: anonymous. */
    uint32_t type_bytes;
    bool token_authenticated;
    uint32_t frame_max_bytes; /* A larger frame closes the connection. */
};

/* A connection has reached its shard. False: no memory. */
MUST_USE bool authentication_open(struct connection *connection);
void authentication_close(struct connection *connection);

/* Later requests of the connection carry a copy of this type, name and token flag. The listener
 * must not be PLAINTEXT. False: no memory; the caller closes the connection. */
MUST_USE bool authentication_set_principal(struct connection *connection,
                                           const struct principal *principal);
