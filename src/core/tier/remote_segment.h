/* remote_segment.h - a segment in remote storage as __remote_log_metadata describes it, and whether
 * its records belong to a replica's log.
 *
 * After an unclean election, remote storage can hold two branches of a partition. Leader epochs
 * tell them apart: two logs that have the same epoch at an offset are equal up to that offset.
 *
 * Pure. Thread: any. */
#pragma once

#include "base/view.h"

/* Kafka's codes. The valid steps are 0-1, 0-2, 1-2 and 2-3. */
enum remote_state {
    REMOTE_COPY_STARTED,
    REMOTE_COPY_FINISHED,
    REMOTE_DELETE_STARTED,
    REMOTE_DELETE_FINISHED,
};

/* How this process has learned of a segment. */
enum remote_origin : uint8_t {
    REMOTE_ORIGIN_UNKNOWN, /* It was recorded before this process had read the metadata. */
    REMOTE_ORIGIN_RECENT,  /* It was recorded later, but the record may be an old one. */
    REMOTE_ORIGIN_OWN,     /* This process has uploaded it. */
};

/* An epoch covers the offsets from `start` to the next entry's start. */
struct remote_epoch {
    int64_t start;
    int32_t epoch;
};

/* A limit by age and one by size. Negative: unlimited. */
struct remote_limits {
    int64_t ms, bytes;
};

struct remote_partition {
    struct view topic;
    struct uuid topic_id;
    int32_t partition;
};

struct remote_segment {
    struct uuid id;
    int64_t offset_first;
    int64_t offset_end; /* Exclusive: Kafka's end offset plus one. */
    int64_t max_timestamp_ms;
    struct view custom_metadata;       /* Of the storage plugin; usually null. */
    const struct remote_epoch *epochs; /* At least one, in ascending order. */
    uint32_t epoch_count;
    uint32_t size_bytes;  /* Of the batches, before compression or encryption by the plugin. */
    uint32_t content_crc; /* Of the offsets and CRCs of all batches; 0: it is not recorded. */
    uint32_t upload_s;    /* The wall time in its first record, in seconds. */
    uint8_t state;        /* enum remote_state */
    bool txn_index_empty; /* True: it has no abort marker. False: it may have. */
    enum remote_origin origin;
    bool stamped;         /* Its first record has a stamp (remote_fence.h), with this epoch: */
    int32_t leader_epoch; /* Of the broker that copied it. */
};

/* The history of one replica's log. */
struct remote_lineage {
    const struct remote_epoch *epochs; /* Its leader epoch cache, in ascending order. */
    uint32_t epoch_count;
    int64_t log_end;
};

/* The offset up to which (exclusive) the segment's records are those of the lineage. It is
 * `offset_end` for a segment that belongs to the log entirely, and `offset_first` for one that has
 * nothing in common with it or lies below its first epoch. */
int64_t remote_segment_common_end(const struct remote_segment *segment,
                                  const struct remote_lineage *lineage);

/* The leader epoch of `offset` in the segment, or -1 if the segment does not contain it. */
int32_t remote_segment_epoch_at(const struct remote_segment *segment, int64_t offset);
