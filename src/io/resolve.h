/* resolve.h - DNS lookups that block neither the event loop, nor disk work, nor shutdown.
 *
 * The system's resolver cannot be interrupted, so each lookup has a detached thread that shares
 * nothing with the handle. That is why the result is polled. Any shard of the node may do so. */
#pragma once

#include "io/io.h"

#define IO_HOST_BYTES    256u /* With the terminator. */
#define IO_ADDRESSES_MAX 8u

struct io_lookup;

struct io_addresses {
    struct io_address items[IO_ADDRESSES_MAX]; /* In the resolver's order; the ports are 0. */
    uint32_t count;
};

/* The index of the numeric address `host`, or -1. */
int io_addresses_find(const struct io_addresses *addresses, const char *host);

/* Starts a lookup of `host` (copied). 0, or -ENOMEM if memory or threads have run out. */
int io_resolve(struct io *io, const char *host, struct io_lookup **out);

/* 0 and at least one address; -EINPROGRESS; -ENOENT for an unknown name; -EIO if DNS failed.
 * A numeric address is ready at once. */
int io_resolve_result(struct io *io, struct io_lookup *lookup, struct io_addresses *out);

/* Abandons the lookup if it still runs. Accepts NULL. Returns NULL. */
struct io_lookup *io_resolve_free(struct io *io, struct io_lookup *lookup);
