/* producers.h - the state of idempotent and transactional producers (ProducerStateManager).
 *
 * For each producer ID it keeps the epoch, the last five batches and the open transaction. An
 * append calls producers_check(), then producers_reserve(), then producers_apply(), which cannot
 * fail. A producer with epoch -1 is only such a reservation. A log's own state is changed only
 * through update.h.
 *
 * The *first unstable offset* is the lowest first offset of a transaction that is open, or whose
 * marker is at or above the high watermark.
 *
 * A .snapshot file is named for the offset after the last batch that it covers. It has a header and
 * `count` entries, all big-endian:
 *
 * | Part   | Bytes | Fields                                                                |
 * | ------ | ----- | --------------------------------------------------------------------- |
 * | Header | 10    | i16 version 1, u32 CRC-32C of all that follows, i32 count             |
 * | Entry  | 46    | i64 producer ID, i16 epoch, i32 last sequence, i64 last offset,       |
 * |        |       | i32 offset delta, i64 timestamp, i32 coordinator epoch,               |
 * |        |       | i64 first offset of the open transaction or -1                        |
 *
 * An entry describes only the producer's latest batch. Without one, the sequence and offset are -1
 * and the delta is 0. The file is valid if its version, CRC and size are right. */
#pragma once

#include "base/limits.h"
#include "base/list.h"
#include "base/map.h"
#include "base/reader.h"
#include "log/format/index.h"
#include "log/log.h"
#include "log/sweep.h"
#include "record/batch.h"
#include "record/sink.h"

struct producer_batch {
    int64_t offset_last;
    int64_t timestamp_ms; /* The batch's maximum. */
    int32_t sequence_last;
    int32_t offset_delta; /* Last offset - first offset. */
};

struct producer {
    struct map_node node;
    int64_t id;
    int64_t timestamp_ms;     /* Of the last batch or marker; expiry counts from it. */
    int64_t txn_offset_first; /* -1: no open transaction. */
    int32_t coordinator_epoch;
    int16_t epoch;       /* -1: unknown. */
    uint8_t batch_count; /* Of `batches`, the oldest first. */
    bool mark;           /* Differs from producers.mark while the snapshot in progress lacks it. */
    struct producer_batch batches[LOG_PRODUCER_BATCHES];
    uint32_t crcs[LOG_PRODUCER_BATCHES]; /* Of `batches`. 0: unknown, as after a snapshot. */
};

/* A transaction from its first batch until the high watermark has passed its marker. */
struct producer_txn {
    struct list link; /* On `open` or `ended`, by offset_first. */
    int64_t producer_id;
    int64_t offset_first;
    int64_t offset_last; /* The marker's; -1 while open. */
    int64_t opened_ms;   /* producers.append_ms at its first batch. */
};

struct producers {
    struct mem *mem;
    struct map map;
    struct list open;
    struct list ended;
    struct list spare;    /* Reserved transactions. */
    int64_t offset_end;   /* All batches below this offset have been applied. */
    int64_t append_ms;    /* Monotonic time of the latest append, set by the owner; 0: none. */
    int64_t snapshot_end; /* Of the newest snapshot file; -1: none. */
    struct producers_snapshot *snapshot; /* In progress; or NULL. */
    bool mark;
};

/* The state at one offset, serialized in slices while appends continue: a producer that is about to
 * change is written out first. Zeroed, it is empty and complete. */
struct producers_snapshot {
    struct producers *of; /* NULL once it is complete. */
    struct log_sweep sweep;
    struct sink bytes; /* `fault` tells whether memory ran out. */
};

/* The contents of a transaction marker. */
struct producer_marker {
    bool is_marker;
    bool commit;
    int32_t coordinator_epoch;
    int16_t txn_version; /* Of WriteTxnMarkers; 0 in a replay. */
};

void producers_init(struct producers *producers, struct mem *mem, uint64_t seed);

/* Forget all producers, and set `offset_end` to `offset`. */
void producers_clear(struct producers *producers, int64_t offset);
void producers_free(struct producers *producers);

/* The known producer of that id, or NULL. O(1). */
const struct producer *producers_find(const struct producers *producers, int64_t id);

/* Read the marker in a control batch (whole, magic 2). A control batch without records, or of
 * another type, is no marker. False: a marker that cannot be read. */
MUST_USE bool producers_marker(const struct batch_header *header,
                               struct view batch,
                               struct producer_marker *out);

/* May this batch be appended? Offsets in the header are not looked at.
 * LOG_OK; LOG_DUPLICATE and `*first_time` (client only); LOG_E_SEQUENCE, LOG_E_FENCED,
 * LOG_E_TXN_STATE, LOG_E_COORDINATOR_FENCED. O(1), changes nothing. */
MUST_USE int producers_check(const struct producers *producers,
                             const struct batch_header *header,
                             const struct producer_marker *marker,
                             enum log_origin origin,
                             struct producer_batch *first_time);

/* Reserve the memory for applying one batch of this producer. False: no memory. */
MUST_USE bool producers_reserve(struct producers *producers, int64_t producer_id);

/* Free unused reservations. */
void producers_trim(struct producers *producers);

/* A transaction that a marker ended. */
struct producer_ended {
    bool ended;
    bool aborted;
    int64_t offset_first;
    int64_t offset_last;
    int64_t last_stable; /* For the transaction index. */
};

/* Apply a batch that has its offsets, after producers_reserve(). O(1). */
void producers_apply(struct producers *producers,
                     const struct batch_header *header,
                     const struct producer_marker *marker,
                     struct producer_ended *out);

/* Parse a batch's marker, if it has one, and apply the batch. Returns whether it aborts a
 * transaction; `*aborted` is then the entry for the transaction index. */
bool producers_apply_batch(struct producers *producers,
                           const struct batch_header *header,
                           struct view batch,
                           struct index_txn *aborted);

/* A batch below `offset_end` that a replay may have skipped. If it is later than all that its
 * producer remembers, the producer's sequence continues after it. Transactions do not change. */
void producers_restore_batch(struct producers *producers, const struct batch_header *header);

/* Whether a transaction marker has been applied for any known producer. O(n). */
bool producers_have_markers(const struct producers *producers);

/* -1: none. O(ended transactions). */
int64_t producers_first_unstable(const struct producers *producers);

/* The high watermark has risen: forget ended transactions below it. */
void producers_watermark(struct producers *producers, int64_t offset);

/* The time since the producer's last batch, whose timestamp may be any number. */
static inline int64_t producers_age_ms(const struct producer *producer, int64_t wall_ms)
{
    int64_t age_ms = 0;
    if (!__builtin_sub_overflow(wall_ms, producer->timestamp_ms, &age_ms)) return age_ms;
    return producer->timestamp_ms < 0 ? INT64_MAX : INT64_MIN;
}

/* Forget producers without an open transaction that were silent for `expiration_ms`. O(n). */
void producers_expire(struct producers *producers, int64_t wall_ms, int64_t expiration_ms);

/* One step of the same. Returns whether the sweep is still active. */
bool producers_expire_step(struct producers *producers,
                           struct log_sweep *sweep,
                           int64_t wall_ms,
                           int64_t expiration_ms);

/* Begin a snapshot of the present state in `snapshot`, which must not move until it is complete.
 * Completes an earlier one that is still in progress. */
void producers_snapshot_begin(struct producers *producers, struct producers_snapshot *snapshot);

/* Serialize one slice. Returns whether more remain. */
bool producers_snapshot_step(struct producers_snapshot *snapshot);

/* The file's bytes, owned by the snapshot; empty if it was not begun or memory ran out. O(n).
 * Completes the snapshot if necessary; a job may call this on a complete one. */
struct view producers_snapshot_bytes(struct producers_snapshot *snapshot);
void producers_snapshot_free(struct producers_snapshot *snapshot);

/* End the open transactions that are not open in `other`. One that begins at or above `from`, and
 * later in `other`, is its producer's next one and takes that offset. O(open transactions squared).
 */
void producers_adopt_transactions(struct producers *producers,
                                  const struct producers *other,
                                  int64_t from);

/* Whether `bytes` are a valid snapshot file. O(n). */
bool producers_snapshot_is_valid(struct view bytes);

/* The first offset of the oldest open transaction in a snapshot file, or INT64_MAX if it has none.
 * The caller has verified the file's checksum. O(n). */
int64_t producers_snapshot_first_open(struct view bytes);

/* Load a snapshot into an empty state, without expired producers that have no open transaction.
 * LOG_OK, LOG_E_DAMAGED, or LOG_E_MEMORY after loading some of them. */
MUST_USE int producers_read(struct producers *producers,
                            struct view bytes,
                            int64_t wall_ms,
                            int64_t expiration_ms);
