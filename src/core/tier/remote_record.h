/* remote_record.h - the values of __remote_log_metadata. Their keys are null.
 *
 * A value is three unsigned varints (frame version 1, record type, record version 0) and a
 * RemoteLogSegmentMetadataRecord (type 0) or RemoteLogSegmentMetadataUpdateRecord (type 1). One
 * invalid value stops the metadata consumer of a Kafka broker for good, so encoding asserts what
 * decoding checks.
 *
 * The stamp is in the tagged fields StoredStamp and StoredDefaults of either record.
 *
 * Pure. Thread: any. */
#pragma once

#include "base/arena.h"
#include "core/tier/remote_fence.h"

#define REMOTE_METADATA_TOPIC "__remote_log_metadata"

/* REMOTE_COPY_STARTED adds a segment. Any other state updates one, and carries only its id, state
 * and custom metadata. */
struct remote_record {
    struct remote_partition partition;
    struct remote_segment segment;
    int64_t event_wall_ms;
    int32_t broker_id;
    struct remote_stamp stamp;
};

/* Views point into `value`, and the epochs into `arena`. False: the value is null, invalid or of
 * another type, or, if `arena->failed`, there is no memory. */
MUST_USE bool remote_record_decode(struct view value,
                                   struct arena *arena,
                                   struct remote_record *out);

/* The value, in `arena`. The null view without memory. */
MUST_USE struct view remote_record_encode(const struct remote_record *record, struct arena *arena);

/* The bytes that Kafka's partitioner hashes, as if they were the key: the records of a partition go
 * to the metadata partition that a producer would choose for them. */
void remote_record_partition_key(struct uuid topic_id, int32_t partition, uint8_t out[4]);
