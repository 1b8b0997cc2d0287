/* freshness.h - notices when brokers respond without an error, but from outdated metadata.
 *
 * Each check asks all brokers of the client's metadata at once, and returns COPY_OK or COPY_RETRY.
 * A broker that does not respond is no failure, so that a degraded cluster can still be copied. */
#pragma once

#include "copy/cluster/brokers.h"

/* Whether every broker still lists the others. One that is cut off goes on serving its old logs as
 * their leader, while its successor acknowledges new records and knows that it has been fenced. */
MUST_USE enum copy_result freshness_check(struct brokers *brokers);

/* Before a copy that is to be complete: whether the client's metadata has the current leaders. If a
 * broker is out of reach, it could be a successor, so the controller quorum must confirm that.
 * Where the cluster does not let this user ask the quorum, it warns and returns COPY_OK. `advice`
 * ends the reason for COPY_RETRY, and says how to go on without the check. */
MUST_USE enum copy_result freshness_confirm(struct brokers *brokers, const char *advice);

/* Whether the leaders of this internal topic know that they lead, and have no successors. While a
 * coordinator moves, no broker lists its groups or transactions, so check before and after. */
MUST_USE enum copy_result freshness_check_coordinators(struct brokers *brokers, const char *topic);
