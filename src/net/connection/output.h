/* output.h - a connection's unsent responses: pieces of memory and of files, in order.
 *
 * Thread: the connection's shard. */
#pragma once

#include "net/connection/connection_state.h"
#include "net/connection/range.h"

/* Bytes, or a range of a file. A chunk is a piece that is followed by its own memory, which several
 * responses fill. Other pieces are in the arena of their request. */
struct output_piece {
    struct list link;
    const uint8_t *bytes; /* What is left to send, if `file` is NULL. */
    struct io_file *file;
    uint64_t offset;
    uint32_t size_bytes;     /* Left to send. */
    uint32_t cached_bytes;   /* Of a file: so many are in the page cache. */
    uint32_t room_bytes;     /* Of a chunk: what it may hold behind the struct. 0: no chunk. */
    struct net_range *range; /* Released when it is sent. */
    struct request *request; /* Freed when it is sent: the last piece of a response. */
};

/* Room for `size_bytes` at the end of the output, which count as output at once. NULL: no memory.
 */
MUST_USE uint8_t *output_reserve(struct connection *connection, uint32_t size_bytes);

/* Move all of `pieces` to the end of the output. */
void output_append(struct connection *connection, struct list *pieces);

/* Flush at the end of the iteration. */
void output_schedule(struct connection *connection);

/* Send what the stream takes now. May close the connection. */
void output_flush(struct connection *connection);

/* Release everything that is unsent. */
void output_drop(struct connection *connection);

/* Release a list of pieces, with their ranges and requests. */
void output_release_all(struct shard *shard, struct list *pieces);

/* The bytes of a range are sent, or never will be. */
void output_range_done(struct net_range *range);

void output_free_spares(struct shard *shard);
