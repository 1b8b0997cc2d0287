/* least_epoch.h - raising a leader epoch above the epochs in a replica's log.
 *
 * After metadata was lost, a log can have later epochs than its partition. Epochs must never fall
 * along a log, so such a replica takes no role. It sends an AlterPartition with a tagged field,
 * and a Dohle controller names the same leader again until the epoch is that high. It answers
 * FENCED_LEADER_EPOCH. Apache Kafka ignores the field.
 *
 * Pure. */
#pragma once

#include "gen/tags/least_epoch.h"

/* A log that is further ahead of the metadata is taken for corrupt, because no CRC covers a batch's
 * epoch, and each epoch costs a metadata record. The replica then takes its role as in Kafka. */
#define LEAST_EPOCH_GAP_MAX 10000
