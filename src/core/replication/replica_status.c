/* replica_status.c - see replica_status.h. */
#include "core/replication/replica_status.h"

#define TO(status) (1U << (status))

/* A role changes only through REPLICA_WAITING. A repair creates a new replica. */
static const uint8_t transitions[REPLICA_STATUSES] = {
    [REPLICA_OPENING] = TO(REPLICA_WAITING) | TO(REPLICA_DAMAGED) | TO(REPLICA_OFFLINE),
    [REPLICA_WAITING] = TO(REPLICA_LEADING) | TO(REPLICA_FOLLOWING),
    [REPLICA_LEADING] = TO(REPLICA_WAITING),
    [REPLICA_FOLLOWING] = TO(REPLICA_WAITING),
};

bool replica_status_may_change(enum replica_status from, enum replica_status to)
{
    assert(from < REPLICA_STATUSES && to < REPLICA_STATUSES);
    if (to == REPLICA_DELETED) return from != REPLICA_DELETED;
    return (transitions[from] & TO(to)) != 0;
}
