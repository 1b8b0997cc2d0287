/* peer_probes.h - finds out which other brokers this one reaches (core/lifecycle/reachability.h).
 *
 * It has a `struct peer_watch` for each active broker. Only a new connection can fail a probe,
 * because an old one may have been lost by a firewall.
 *
 * A second connection is almost always idle, and tells a crash from a firewall. The kernel closes a
 * process's connection in order only if it has no unread input, and a firewall never does.
 *
 * Thread: the first shard's. */
#pragma once

#include "base/list.h"
#include "core/lifecycle/broker_lifecycle.h"

struct node;

struct peer_probes {
    struct node *node;
    const struct broker_lifecycle *life;
    struct list all;
    uint32_t count;
    bool enabled;
};

/* `node` and `life` are borrowed for as long as `probes` is used. */
void peer_probes_init(struct peer_probes *probes,
                      struct node *node,
                      const struct broker_lifecycle *life);

/* Closes the connections. Must precede shard_close(). */
void peer_probes_close(struct peer_probes *probes);

/* Sends the probes that are due, and fills in what the facts say about the other brokers.
 * Returns when to call it again, on the monotonic clock. A result calls process_wake_metadata(). */
int64_t peer_probes_turn(struct peer_probes *probes, struct broker_facts *facts);
