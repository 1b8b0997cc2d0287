/* least_epoch.h - raising a leader epoch above the epochs in a replica's log.
 *
 * After metadata was lost, a log can have later epochs than its partition. Epochs must never fall
 * along a log, so such a replica takes no role. It sends an AlterPartition with a tagged field,
 * and a Dohle controller names the same leader again until the epoch is that high. It answers
 * FENCED_LEADER_EPOCH. Apache Kafka ignores the field.
 *
 * Pure. */
#pragma once

#include "base/copy_ranges.h"
#include "gen/tags/least_epoch.h"

/* A log that is further ahead of the metadata is taken for corrupt, because no CRC covers a batch's
 * epoch, and each epoch costs a metadata record. The replica then takes its role as in Kafka. */
#define LEAST_EPOCH_GAP_MAX 10000

#define LEAST_EPOCH_RANGES_MAX 4 /* A failover and the way back. */

/* Whether the lost metadata may have had a promotion or a demotion: a log's epoch is near the start
 * of one of the next ranges (base/copy_ranges.h). The controller gets there with one record. */
static inline bool least_epoch_is_in_later_range(int32_t log_epoch, int32_t leader_epoch)
{
    int32_t ahead = copy_range_of(log_epoch) - copy_range_of(leader_epoch);
    return ahead > 0 && ahead <= LEAST_EPOCH_RANGES_MAX &&
           log_epoch % COPY_RANGE_EPOCHS < LEAST_EPOCH_GAP_MAX;
}
