/* transfer_size.h - how many bytes a connection can carry without delaying other requests. Pure. */
#pragma once

#include "base/base.h"

#define TRANSFER_BYTES_MIN (16 << 10)
#define TRANSFER_BYTES_MAX (4 << 20)

struct transfer_size {
    int64_t bytes;
    int64_t round_trip_ms; /* The shortest exchange so far. */
};
#define TRANSFER_SIZE_INITIAL ((struct transfer_size){64 << 10, INT32_MAX})

struct transfer {
    int64_t bytes, duration_ms;
};

/* Adapts the size to a finished exchange. A short one only measures the round trip. */
void transfer_size_update(struct transfer_size *size, struct transfer transfer);

/* The limit to use instead of `bytes` with a broker that cuts a batch there, as Kafka does. The
 * part must be fetched again, so it asks for one batch of this size, or for many. The size may be
 * 0. */
int32_t transfer_size_limit(int64_t bytes, uint32_t batch_bytes);
