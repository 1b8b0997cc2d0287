/* listener_deferred.h - a listener that refuses connections until it is started. */
#pragma once

#include "net/shard.h"

/* Like shard_listen(), but only checks that the addresses can be bound. The port must not be 0. */
MUST_USE int listener_defer(struct shard *shard,
                            const struct listener_options *options,
                            struct listener **out);

/* Opens the sockets of a deferred listener; does nothing for an open one. 0 or -errno. */
MUST_USE int listener_start(struct listener *listener);
