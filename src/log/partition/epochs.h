/* epochs.h - the leader epoch cache: which epoch wrote which offsets.
 *
 * An entry covers the offsets from its start to the next entry's start. Epochs and starts both rise
 * strictly. The last entry may start at the log end offset, for a leader that has not appended yet.
 * The cache is stored in leader-epoch-checkpoint. Recovery adds what the file lacks from the batch
 * headers. A log's own cache is changed only through update.h. Thread: whoever owns the log. */
#pragma once

#include "base/mem.h"
#include "base/view.h"
#include "log/log.h"
#include "record/sink.h"

struct epoch_entry {
    int64_t start;
    int32_t epoch;
};

struct epochs {
    struct epoch_entry *entries;
    uint32_t count;
    uint32_t capacity;
    bool dirty; /* The file is out of date. */
};

/* Reserve room for `more` entries. False: no memory. */
MUST_USE bool epochs_reserve(struct mem *mem, struct epochs *epochs, uint32_t more);

/* Records from `start` on have this epoch; both are >= 0. Does nothing if it is already the latest
 * epoch and began earlier. Otherwise conflicting entries are dropped. Room must be reserved. */
void epochs_assign(struct epochs *epochs, int32_t epoch, int64_t start);

/* Drop the entries that start at or above `end` (Kafka's truncateFromEnd). */
void epochs_cut_end(struct epochs *epochs, int64_t end);

/* Drop the entries below `start`, except the one that covers it (Kafka's truncateFromStart). */
void epochs_cut_start(struct epochs *epochs, int64_t start);

/* Fill the empty `to`. False: no memory. */
MUST_USE bool epochs_copy(struct mem *mem, struct epochs *to, const struct epochs *from);

void epochs_clear(struct epochs *epochs);
void epochs_free(struct mem *mem, struct epochs *epochs);

/* Newest epoch, -1 if none; epoch at an offset, -1 if unknown. O(log n). */
int32_t epochs_latest(const struct epochs *epochs);
int32_t epochs_at(const struct epochs *epochs, int64_t offset);

/* The epochs of the offsets from `start` to below `end`. O(log n). */
struct log_range_epochs epochs_of_range(const struct epochs *epochs, int64_t start, int64_t end);

/* Kafka's OffsetForLeaderEpoch: the largest known epoch <= `epoch` and where it ends; -1 and -1 if
 * unknown. `log_end` ends the newest. */
void epochs_end(const struct epochs *epochs,
                struct epoch_entry asked_and_log_end,
                struct epoch_entry *out);

/* Encode the entries that start below `end` as a checkpoint file. */
void epochs_write(const struct epochs *epochs, int64_t end, struct sink *out);

/* That text is being written. `dirty` stays set if it leaves an entry out. */
void epochs_written(struct epochs *epochs, int64_t end);

/* Parse a checkpoint file. LOG_OK, LOG_E_DAMAGED or LOG_E_MEMORY; after a failure there are no
 * entries. */
MUST_USE int epochs_read(struct mem *mem, struct epochs *epochs, struct view text);
