/* auth_lanes.h - which worker thread runs a step of a TLS handshake or of a SASL exchange.
 *
 * Each kind of connection has a lane, and also uses the next one when its own is busier:
 *
 *   0  outbound connections and controller listeners
 *   1  the inter-broker listener, which clients may share
 *   2  other listeners
 *
 * So no step is queued ahead of the steps of a more important kind. Thread: the shard's. */
#pragma once

#include "net/shard.h"

/* As runtime_job_start(). `listener` is NULL for an outbound connection. The op's `done` must call
 * auth_lanes_done(). */
void auth_lanes_start(struct shard *shard,
                      const struct listener *listener,
                      struct io_op *op,
                      int64_t (*run)(struct io *io, void *argument),
                      void *argument);
void auth_lanes_done(struct shard *shard, const struct io_op *op);

/* The same for a step of the node's own login that may block, as on the KDC. Logins to one peer
 * share a lane. So while one of them waits for a ticket, those that have a ticket go on. */
void auth_lanes_start_blocking(struct shard *shard,
                               uint64_t peer_hash,
                               struct io_op *op,
                               int64_t (*run)(struct io *io, void *argument),
                               void *argument);
