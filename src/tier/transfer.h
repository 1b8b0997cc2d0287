/* transfer.h - upload or delete the objects of one remote segment.
 *
 * The caller embeds a `struct tier_transfer`, sets its first members, and keeps it and all that it
 * points to until `done`. `done` is called once from a later io_turn(), never inside another call,
 * and may free the transfer. Wait for it before closing the store.
 *
 * Memory: io_mem(); an upload holds about one part of the store and one chunk. Thread: the store's.
 * Compression and encryption run on a worker thread. */
#pragma once

#include "tier/format.h"

/* What is uploaded. */
struct tier_source {
    struct io_file *file; /* The batches: segment->size_bytes from position 0. */
    uint32_t file_crc;    /* Their CRC-32C. If other bytes are read, the upload fails. */
    /* By enum tier_index. An empty transaction index is not uploaded. */
    struct view indexes[TIER_INDEX_COUNT];
    int32_t broker_id; /* For the description in the manifest. */
};

struct tier_transfer {
    const struct tier_store *store;
    const struct remote_partition *partition;
    const struct remote_segment *segment;
    void (*done)(struct tier_transfer *transfer);

    /* Set before `done`: */
    enum tier_result result;      /* TIER_OK, or TIER_E_STORE, _LOCAL, _MEMORY or _CANCELED. */
    char error[TIER_ERROR_BYTES]; /* After a failure: the key and the cause. */
    uint64_t stored_bytes;        /* After an upload: for tier_format_custom_metadata(). */

    struct tier_transfer_work *work; /* Private. NULL unless it is running. */
};

/* TIER_OK means that all objects are durable. After a failure some may exist: delete the segment.
 * `source` is copied; its file and bytes are borrowed. False: no memory, and no `done` follows. */
MUST_USE bool tier_transfer_upload(struct tier_transfer *transfer,
                                   const struct tier_source *source);

/* TIER_OK means that none of the objects exists. False: no memory, and no `done` follows. */
MUST_USE bool tier_transfer_delete(struct tier_transfer *transfer);

/* Ask for an early `done`, with TIER_E_CANCELED unless it has finished already. Does nothing if it
 * is not running. */
void tier_transfer_cancel(struct tier_transfer *transfer);
