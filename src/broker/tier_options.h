/* tier_options.h - how a broker's tiered storage is configured. Immutable; all shards share it. */
#pragma once

#include "io/object.h"
#include "tier/format.h"

struct tier_options {
    struct io_object_config store;
    struct tier_format format;
    uint64_t cache_bytes;   /* For the whole node. */
    bool verifies_contents; /* dohle.tier.verify.contents */
    /* For creating __remote_log_metadata; 0: not given. */
    int32_t metadata_partitions;
    int16_t metadata_replication;
    int16_t metadata_min_isr;
    int64_t metadata_retention_ms; /* -1 unless given. */
};
