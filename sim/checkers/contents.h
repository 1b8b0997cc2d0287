/* contents.h - the committed records of one partition by key, and the rules of compaction.
 *
 * The ledger passes each new committed batch to contents_add(), before any replica can have
 * compacted it. Replicas and consumers are then compared with this complete copy:
 *
 * - A record never changes, and no record appears that was not committed.
 * - Compaction removes only expired tombstones, markers, aborted records, and records whose key has
 * a later committed record.
 * - A replica that lacks a key's last tombstone has none of its older values, and one that has a
 *   record of a finished transaction has its marker.
 *
 * A restarted replica acts on a marker above its high watermark, as in Kafka. That is safe, because
 * the coordinator has decided, so such evidence is checked when the marker commits. */
#pragma once

#include "record/batch.h"
#include "sim/checkers/history.h"

enum contents_outcome { CONTENTS_COMMITTED, CONTENTS_ABORTED, CONTENTS_OPEN };

struct contents_record {
    int64_t offset, timestamp_ms;
    uint64_t value_hash, headers_hash;
    uint32_t key;        /* Index in `keys`; not used for markers. */
    int32_t transaction; /* Index in `transactions`, or -1. */
    uint32_t pass;       /* The last contents_pass() in which a witness had it. */
    bool tombstone, marker;
    const char *lost_by; /* A witness that lacks it, while an open transaction may excuse that. */
};

/* Zeroed but for `history` and `name`, it is empty. */
struct contents {
    struct history *history;
    const char *name;                /* Borrowed. */
    struct contents_record *records; /* By offset. */
    struct contents_key {
        uint64_t hash;
        int64_t latest; /* The offset of its last committed record, or -1. */
        uint32_t pass;  /* The last one that found a committed record of it in a replica. */
    } *keys;
    struct contents_transaction {
        int64_t producer_id, first_offset, marker_offset;
        enum contents_outcome outcome;
        enum contents_outcome served; /* What a consumer was told before the marker committed. */
    } *transactions;
    uint32_t record_count, key_count, transaction_count;
    uint32_t pass;
    bool keeps_tombstones; /* delete.retention.ms is longer than the run. */
    bool may_be_copy;      /* A new batch may be empty, or compacted in another cluster. */
    struct mem mem;
    struct compress_work work;
};

void contents_free(struct contents *contents);

/* `out` becomes an independent copy of the records below `end`. The caller sets its `name`. */
void contents_copy_below(struct contents *out, const struct contents *from, int64_t end);

/* Append the next committed batch. */
void contents_add(struct contents *contents, const struct batch_header *header, struct view batch);

/* Begin to look at one replica or response: no record has been seen in it yet. */
void contents_pass(struct contents *contents);

/* `witness` has this committed batch, which may have been compacted. */
void contents_witness(struct contents *contents,
                      const char *witness,
                      const struct batch_header *header,
                      struct view batch);

/* This pass has seen all that `witness` has in [from, to). Returns how many records it lacks. */
uint32_t contents_check_range(struct contents *contents,
                              const char *witness,
                              int64_t from,
                              int64_t to);

/* A read_committed consumer has received the record at this offset, and must skip it if `aborted`.
 */
void contents_check_outcome(struct contents *contents,
                            const char *witness,
                            int64_t offset,
                            bool aborted);

/* This pass has seen a whole in-sync replica at one moment, from its log start offset on. */
void contents_check_replica(struct contents *contents, const char *witness, int64_t start);

/* The index of the first record at or above `offset`; `record_count` if there is none. */
uint32_t contents_find(const struct contents *contents, int64_t offset);

/* Whether compaction may remove the record. */
bool contents_removable(const struct contents *contents, const struct contents_record *record);

/* The last stable offset that belongs to this high watermark. */
int64_t contents_last_stable(const struct contents *contents, int64_t high_watermark);

/* The hash of a value, as in `value_hash`. */
uint64_t contents_hash(struct view bytes);

/* Before contents_check_replica(): allow a deleted key in this pass if its tombstone, or the value
 * that the replica serves, lies from offset `start` to below `end`. */
void contents_excuse_deleted_keys(struct contents *contents, int64_t start, int64_t end);
