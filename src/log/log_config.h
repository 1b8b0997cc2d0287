/* log_config.h - the topic settings that a log uses, with Kafka's units and defaults.
 *
 * The caller has validated the values. A log copies the struct, and log_configure() replaces it for
 * the next append, roll or job. flush.ms and flush.messages are absent: acknowledged records are
 * durable without them (storage.md). */
#pragma once

#include "base/base.h"

/* compression.type: the codec of a batch attribute, or "as the producer sent it". */
#define LOG_COMPRESSION_PRODUCER (-1)

/* No limit, for retention_bytes and retention_ms. */
#define LOG_RETENTION_UNLIMITED (-1)

/* For local_retention_bytes and local_retention_ms: the same as the total retention. */
#define LOG_RETENTION_TOTAL (-2)

struct log_config {
    int64_t segment_ms;                  /* segment.ms */
    int64_t segment_jitter_ms;           /* segment.jitter.ms */
    int64_t retention_ms;                /* retention.ms; < 0: unlimited */
    int64_t retention_bytes;             /* retention.bytes; < 0: unlimited */
    int64_t local_retention_ms;          /* local.retention.ms; -1: unlimited */
    int64_t local_retention_bytes;       /* local.retention.bytes; -1: unlimited */
    int64_t remote_copy_lag_ms;          /* remote.copy.lag.ms; -1: the local retention */
    int64_t remote_copy_lag_bytes;       /* remote.copy.lag.bytes; -1: the local retention */
    int64_t delete_retention_ms;         /* delete.retention.ms: how long a tombstone is kept */
    int64_t file_delete_delay_ms;        /* file.delete.delay.ms */
    int64_t min_compaction_lag_ms;       /* min.compaction.lag.ms */
    int64_t max_compaction_lag_ms;       /* max.compaction.lag.ms */
    int64_t timestamp_before_max_ms;     /* message.timestamp.before.max.ms */
    int64_t timestamp_after_max_ms;      /* message.timestamp.after.max.ms */
    int64_t producer_id_expiration_ms;   /* producer.id.expiration.ms, of the broker */
    uint32_t segment_bytes;              /* segment.bytes */
    uint32_t segment_index_bytes;        /* segment.index.bytes */
    uint32_t index_interval_bytes;       /* index.interval.bytes */
    uint32_t max_message_bytes;          /* max.message.bytes: of a batch, with its 12 bytes */
    uint32_t max_decompressed_bytes;     /* max.decompressed.message.bytes; 0: no limit */
    uint32_t min_cleanable_dirty_permil; /* min.cleanable.dirty.ratio, in thousandths */
    int32_t compression_zstd_level;      /* compression.zstd.level */
    int8_t compression;                  /* compression.type: enum codec, or _PRODUCER */
    int8_t compression_gzip_level;       /* compression.gzip.level */
    int8_t compression_lz4_level;        /* compression.lz4.level */
    bool log_append_time;                /* message.timestamp.type = LogAppendTime */
    bool cleanup_compact;                /* cleanup.policy has `compact` */
    bool cleanup_delete;                 /* cleanup.policy has `delete` */
    bool header_only;                    /* dohle.produce.validation=header */
    bool preallocate;                    /* preallocate: blocks are reserved, the size is not */
    bool remote_storage;                 /* remote.storage.enable, and the topic may be tiered */
    bool remote_copy_disabled;           /* remote.log.copy.disable */
    bool remote_protected;               /* Not tiered, but remote offsets stay if it has any. */
    bool remote_held;                    /* Set by the log; see log_holds_remote(). */
};

#define LOG_CONFIG_DEFAULT                                                                         \
    ((struct log_config){                                                                          \
        .segment_ms = INT64_C(604800000),                                                          \
        .segment_jitter_ms = 0,                                                                    \
        .retention_ms = INT64_C(604800000),                                                        \
        .retention_bytes = LOG_RETENTION_UNLIMITED,                                                \
        .local_retention_ms = LOG_RETENTION_TOTAL,                                                 \
        .local_retention_bytes = LOG_RETENTION_TOTAL,                                              \
        .remote_copy_lag_bytes = -1,                                                               \
        .delete_retention_ms = INT64_C(86400000),                                                  \
        .file_delete_delay_ms = INT64_C(60000),                                                    \
        .min_compaction_lag_ms = 0,                                                                \
        .max_compaction_lag_ms = INT64_MAX,                                                        \
        .timestamp_before_max_ms = INT64_MAX,                                                      \
        .timestamp_after_max_ms = INT64_C(3600000),                                                \
        .producer_id_expiration_ms = INT64_C(86400000),                                            \
        .segment_bytes = 1073741824u,                                                              \
        .segment_index_bytes = 10485760u,                                                          \
        .index_interval_bytes = 4096u,                                                             \
        .max_message_bytes = 1048588u,                                                             \
        .min_cleanable_dirty_permil = 500u,                                                        \
        .compression = LOG_COMPRESSION_PRODUCER,                                                   \
        .compression_gzip_level = -1,                                                              \
        .compression_lz4_level = 9,                                                                \
        .compression_zstd_level = 3,                                                               \
        .log_append_time = false,                                                                  \
        .cleanup_compact = false,                                                                  \
        .cleanup_delete = true,                                                                    \
        .header_only = false,                                                                      \
        .preallocate = false,                                                                      \
    })

/* The limit that a local_retention_* value stands for, given the total one; < 0: unlimited. */
static inline int64_t log_local_retention(int64_t local, int64_t total)
{
    return local == LOG_RETENTION_TOTAL ? total : local;
}
