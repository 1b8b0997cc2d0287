/* tier_read.h - reads the records that a replica has only in remote storage.
 *
 * The calls mirror those of log/log.h and return an enum log_result. After LOG_LATER, the replica's
 * waits are woken when the call is worth repeating. Failures are logged with the object's key:
 * LOG_E_DAMAGED for a corrupt object, -ENOENT for a missing one, -ENOKEY for one that cannot be
 * decoded here, and -EIO if the store fails. The replica's log must be open.
 *
 * Memory: the node's. Thread: the shard's. */
#pragma once

#include "broker/replica/replica.h"
#include "tier/cache.h"

/* Create node->tier_reader. `store` is borrowed until tier_read_close(). False: no memory. */
MUST_USE bool tier_read_open(struct node *node, const struct tier_store *store);

/* Cancel the downloads. Run the event loop until tier_read_idle(), then call tier_read_close(),
 * then close the store. All three accept a node without a reader. */
void tier_read_stop(struct node *node);
bool tier_read_idle(const struct node *node);
void tier_read_close(struct node *node);

/* One index of a remote segment, such as the producer snapshot for a follower. After LOG_OK the
 * caller releases out->buf. */
MUST_USE int tier_read_index(struct replica *replica,
                             const struct remote_segment *segment,
                             enum tier_index index,
                             struct tier_bytes *out);
