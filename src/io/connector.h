/* connector.h - connects to whichever of several addresses accepts first (RFC 8305).
 *
 * The next address is tried when an attempt fails, or after IO_NEXT_ADDRESS_MS. Earlier attempts
 * continue. While one is pending, the addresses that have failed are tried again at that interval,
 * so that a silent address does not hide a server that has restarted. The owner sets the timeout.
 *
 * Thread: that of `io`. */
#pragma once

#include "io/resolve.h"

#define IO_NEXT_ADDRESS_MS 250

/* The owner sets the first five fields and zeroes the others. */
struct io_connector {
    struct io *io;
    const struct io_addresses *addresses; /* Borrowed, and unchanged while attempts are pending. */
    uint16_t port;
    const struct io_stream_events *events; /* They must call io_connector_event(). */
    void *context;

    int64_t next_ms; /* When io_connector_step() is due; INT64_MAX: after the next event. */
    uint32_t next;   /* The index of the next address, modulo their count. */
    uint32_t winner; /* The index of the address that has accepted. */
    int error;
    bool refused[IO_ADDRESSES_MAX]; /* By address: its last attempt ended with ECONNREFUSED. */
    struct io_stream *attempts[IO_ADDRESSES_MAX]; /* By address; NULL: none is pending. */
};

/* Starts the attempt that is due. Returns -EINPROGRESS while one is pending. Any other -errno means
 * that all addresses have failed; it is -ECONNREFUSED if one of them refused. */
MUST_USE int io_connector_step(struct io_connector *connector);

/* Handles an event of an attempt. 0: `stream` is connected and belongs to the caller, and the other
 * attempts are closed. Otherwise the -errno of this attempt; call io_connector_step() next. */
MUST_USE int io_connector_event(struct io_connector *connector,
                                struct io_stream *stream,
                                int ready);

/* Closes the pending attempts. Accepts a zeroed connector. */
void io_connector_cancel(struct io_connector *connector);
