/* peer_refresh.h - looks up the names of the other brokers and the voters in the background.
 *
 * A failover opens connections to nodes that this one has never connected to. Their addresses must
 * be in the peer table (net/client/peer_table.h) before DNS fails.
 *
 * Thread: the first shard's. */
#pragma once

#include "broker/broker.h"

/* Starts the lookups that are due. Returns when to be called next, or INT64_MAX if the node has no
 * peers. Call it also after the registration of a node has changed. */
int64_t peer_refresh(struct node *node);
