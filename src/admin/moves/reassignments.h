/* reassignments.h - single requests about reassignments. Nothing is reported; after a failure,
 * talk->problem says what has failed. */
#pragma once

#include "admin/talk.h"
#include "core/balance/balance.h"
#include "gen/list_partition_reassignments_response.h"

typedef struct list_partition_reassignments_response reassignments;
typedef struct list_partition_reassignments_response_ongoing_partition_reassignment reassignment;

enum reassignments_result {
    REASSIGNMENTS_DONE,
    REASSIGNMENTS_UNKNOWN, /* The controller did not answer, so it may have been done. */
    REASSIGNMENTS_REFUSED, /* For this partition. */
    REASSIGNMENTS_DENIED,  /* For any. */
};

/* Those in progress, whoever has started them; in the client's arena. NULL: it has failed. */
MUST_USE const reassignments *reassignments_list(struct talk *talk);
int32_t reassignments_count(const reassignments *list);
const reassignment *reassignments_find(const reassignments *list,
                                       struct view topic,
                                       int32_t partition);

enum reassignments_side { REASSIGNMENTS_BEFORE, REASSIGNMENTS_AFTER };

/* The replicas before or after it, in `arena`. NULL: out of memory. */
int32_t *reassignments_replicas(struct arena *arena,
                                const reassignment *ongoing,
                                enum reassignments_side side,
                                int32_t *count);

/* Reassigns the partition to its `target`. If the plan keeps the replication factor, a controller
 * with version 1 of the request refuses to change it, whatever has happened since (KIP-860). */
MUST_USE enum reassignments_result reassignments_start(struct talk *talk,
                                                       const struct balance_partition *partition);

/* Succeeds also if the partition has no reassignment. */
MUST_USE enum reassignments_result reassignments_cancel(struct talk *talk,
                                                        struct view topic,
                                                        int32_t partition);

/* Tells a broker in which log directory to create a replica that it is about to get. */
MUST_USE bool reassignments_prefer_directory(struct talk *talk,
                                             int32_t broker,
                                             struct view topic,
                                             int32_t partition,
                                             struct view path);

/* Asks for the preferred leader, or for an unclean election. The metadata shows the outcome. */
void reassignments_elect(struct talk *talk, struct view topic, int32_t partition, bool unclean);
