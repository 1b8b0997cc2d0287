/* event_loop.h - the state of a shard's event loop. The public calls are in shard.h. */
#pragma once

#include "net/utilization.h"

struct event_loop {
    bool _Atomic stopped; /* Set by any thread. */
    struct utilization utilization;
};
