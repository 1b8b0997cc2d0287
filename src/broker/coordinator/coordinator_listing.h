/* coordinator_listing.h - whether ListGroups and ListTransactions may leave a partition out.
 *
 * A client joins the lists of all brokers, and cannot tell that a partition is in none of them. So
 * a leader that has not loaded its partition must return an error. */
#pragma once

#include "broker/coordinator/coordinator.h"

/* `part` is a result of coordinator_at(), including the final NULL. NONE: list the partition.
 * NOT_COORDINATOR: this shard has nothing to list. Any other error fails the request. */
MUST_USE enum kafka_error coordinator_listing_status(const struct coordinator *coordinator,
                                                     const struct coordinator_part *part);
