/* replica_status.h - the states of one replica on a broker, and their transitions.
 *
 * src/broker/replica/README.md has the table. Pure. */
#pragma once

#include "base/base.h"

enum replica_status {
    REPLICA_OPENING,   /* Its log has not been opened yet. */
    REPLICA_WAITING,   /* It has no role in the current leader epoch yet. */
    REPLICA_LEADING,   /* It is the leader, and its log has begun the leader epoch. */
    REPLICA_FOLLOWING, /* Another broker leads, or none does. */
    REPLICA_DAMAGED,   /* Its files were missing or corrupt when it was opened. */
    REPLICA_OFFLINE,   /* It has no log, because its log directory is offline. */
    REPLICA_DELETED,   /* Seen only by the waits that are told of its deletion. */
    REPLICA_STATUSES,
};

/* Whether a replica may go from one state to the other. Staying is not a transition. */
bool replica_status_may_change(enum replica_status from, enum replica_status to);

/* Whether a replica in this state has opened its log. The log may be reloading or have failed. */
static inline bool replica_status_is_opened(enum replica_status status)
{
    return status >= REPLICA_WAITING && status <= REPLICA_FOLLOWING;
}
