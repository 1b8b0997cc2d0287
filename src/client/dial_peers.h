/* dial_peers.h - the process's record of each host and port that it connects to: the addresses of
 * its last successful DNS lookup, and the one to try first. It is the blocking counterpart of
 * net/client/peer_table.h.
 *
 * Thread: any. */
#pragma once

#include "client/dial.h"

/* As dial_resolve(), with the preferred address first. A host that has been resolved before is
 * looked up on another thread. If that fails, or takes over 100 ms, the known addresses are used.
 */
MUST_USE int dial_peers_resolve(const struct dial_host *host, struct dial_addresses *out);

/* Makes `address` (copied) the first one to try, for as long as the host resolves to it. */
void dial_peers_prefer(const struct dial_host *host, const struct dial_address *address);
