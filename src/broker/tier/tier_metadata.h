/* tier_metadata.h - one shard's client of one partition of __remote_log_metadata.
 *
 * A *sync* asks the leader for the partition's end offset and applies every record below it. Syncs
 * are numbered from 1, run one at a time, and are retried until they succeed. Nothing polls between
 * them. Only records of partitions that this shard would own are kept.
 *
 * Private to this folder. */
#pragma once

#include "broker/shard/partition_client.h"
#include "broker/tier/tier_inside.h"
#include "core/tier/remote_survey.h"

struct tier_metadata {
    struct tier *tier;
    int32_t index;
    struct list partitions; /* The tier_partitions whose records are here. */
    struct list writes;
    int64_t next_offset, end_offset;
    uint64_t started, completed; /* Syncs. */
    bool caught_up; /* One has completed since reading began at the start of the partition. */
    int64_t started_ms;
    bool wanted;   /* Another sync is to follow the running one. */
    bool busy;     /* A request or a file read is in flight. */
    bool outdated; /* Its response belongs to a state from before a reset. */
    int16_t error; /* Of the last attempt; a Kafka error code. */
    int64_t failing_since_ms;
    const char *logged; /* The problem last logged since then, or NULL. */
    struct shard_timer timer;
    /* Not NULL: all records go here instead, and `surveyed` follows each sync. */
    struct remote_survey *survey;
    void (*surveyed)(struct tier_metadata *metadata);
    struct partition_reader reader;
};

/* For a client that is not one of tier.metadata. It must not be in a sync. */
void tier_metadata_init(struct tier_metadata *metadata, struct tier *tier, int32_t index);

/* The client for the records of a partition, or by its own index. NULL: no memory. */
struct tier_metadata *tier_metadata_of(struct tier *tier, const struct remote_partition *partition);
struct tier_metadata *tier_metadata_at(struct tier *tier, int32_t index);

/* Request a sync that starts after this call, and return its number. When it has completed, the
 * partitions that wait for it are woken. */
uint64_t tier_metadata_sync(struct tier_metadata *metadata);

/* Request a sync unless one runs or has started within `age_ms`. */
void tier_metadata_refresh(struct tier_metadata *metadata, int64_t age_ms);

/* Forget all that was read, and fail the writes. */
void tier_metadata_reset(struct tier_metadata *metadata);

/* Why syncs have been failing for a while, as static text; NULL: they have not. */
const char *tier_metadata_problem(const struct tier_metadata *metadata);

/* The leader of the metadata partition, or the reason why it cannot be used. */
MUST_USE enum kafka_error tier_metadata_leader(const struct tier_metadata *metadata,
                                               struct rpc_target *out);

/* ---- tier_metadata_write.c ------------------------------------------------------------------- */

/* Embedded by the caller, which sets `done`. */
struct tier_write {
    /* NONE: the record is committed and applied to this shard's index. After any other error code
     * it may still be written. Never called inside tier_metadata_write(). */
    void (*done)(struct tier_write *write, int16_t error);

    /* Private. */
    struct tier_metadata *metadata;
    struct list link;
    struct buf *batch;
    struct shard_timer timer;
    int64_t until_ms;
    uint64_t sync; /* That reads the record back; 0: it is not committed yet. */
    int16_t error;
    bool in_flight, failed;
    struct partition_writer writer;
};

/* Produce the record with acks=all, retrying for a while. A retry can repeat it, which is harmless.
 * False: no memory, and no `done` follows. */
MUST_USE bool tier_metadata_write(struct tier_metadata *metadata,
                                  const struct remote_record *record,
                                  struct tier_write *write);

/* Complete the writes that a finished sync has read back. */
void tier_metadata_writes_synced(struct tier_metadata *metadata);

/* Fail all writes: at once, or when their requests return. */
void tier_metadata_writes_fail(struct tier_metadata *metadata);
