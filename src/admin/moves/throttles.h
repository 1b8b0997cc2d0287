/* throttles.h - the replication throttles of reassignments. The operator's own values are saved
 * before they are replaced. A function that returns false has reported an error. */
#pragma once

#include "admin/moves/saved_configs.h"
#include "core/balance/balance_batch.h"

/* Sets both rates on each available broker that does not have them yet. One that cannot be reached
 * is left out with a warning. */
MUST_USE bool throttles_limit_brokers(struct talk *talk,
                                      struct saved_configs *saved,
                                      int64_t bytes_per_s);

/* Brokers count the replication of new records against the rates. This adds the host's traffic to
 * the rates set above, so that `bytes_per_s` is left for the copies. A failure is reported, and the
 * next call tries again. */
void throttles_allow_traffic(struct talk *talk,
                             struct saved_configs *saved,
                             const struct balance_host *host,
                             int64_t bytes_per_s);

/* For partitions of one topic, adds the present replicas to the senders' list and the new ones to
 * the receivers'. */
MUST_USE bool throttles_limit_topic(struct talk *talk,
                                    struct saved_configs *saved,
                                    const struct balance_partition *const *partitions,
                                    int32_t count);

MUST_USE bool throttles_restore_topics(struct talk *talk, struct saved_configs *saved);

/* The saved rates of a broker that is unavailable stay in the cluster, for a later call. */
MUST_USE bool throttles_restore_brokers(struct talk *talk, struct saved_configs *saved);

/* Whether the two functions above have something to do. */
bool throttles_restorable(const struct talk *talk, const struct saved_configs *saved);

/* Deletes the throttles of all topics and available brokers, whoever has set them. */
MUST_USE bool throttles_remove_all(struct talk *talk);
