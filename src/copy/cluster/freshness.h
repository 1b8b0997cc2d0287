/* freshness.h - notices that a cluster's metadata has come from a broker that is cut off.
 *
 * Such a broker goes on serving its old logs and group offsets as their leader, while its successor
 * acknowledges new ones. The successor knows that the broker has been fenced. */
#pragma once

#include "copy/cluster/brokers.h"

/* Asks all brokers of the metadata at once. COPY_RETRY: one of them no longer lists another. One
 * that does not respond is passed over, so that a degraded cluster can still be copied. */
MUST_USE enum copy_result freshness_check(struct brokers *brokers);
