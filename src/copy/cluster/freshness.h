/* freshness.h - notices when brokers respond without an error, but from outdated metadata.
 *
 * Each check asks all brokers of the client's metadata at once, and returns COPY_OK or COPY_RETRY.
 * A broker that does not respond is passed over, so that a degraded cluster can still be copied. */
#pragma once

#include "copy/cluster/brokers.h"

/* Whether every broker still lists the others. One that is cut off goes on serving its old logs as
 * their leader, while its successor acknowledges new records and knows that it has been fenced. */
MUST_USE enum copy_result freshness_check(struct brokers *brokers);

/* Whether the leaders of this internal topic know that they lead, and have no successors. While a
 * coordinator moves, no broker lists its groups or transactions, so check before and after. */
MUST_USE enum copy_result freshness_check_coordinators(struct brokers *brokers, const char *topic);
