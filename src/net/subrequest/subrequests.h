/* subrequests.h - a shard's state for the subrequests that it sends. Thread: the shard's. */
#pragma once

#include "net/subrequest.h"

struct subrequests {
    uint32_t local_pending; /* Sent to the shard itself, and still in its mailbox. */
};
