/* abandon.h - gives up what a stream has yet to deliver. */
#pragma once

#include "io/io.h"

/* After an ordinary close, TCP retransmits for minutes. After this call, io_stream_close() discards
 * all unacknowledged data instead, and sends a reset. Packets that are already under way can still
 * arrive. Thread: the handle's. */
void io_stream_abandon(struct io *io, struct io_stream *stream);
