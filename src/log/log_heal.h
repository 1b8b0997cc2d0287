/* log_heal.h - replaces the damaged ranges of a segment by batches from another copy.
 *
 * The segment is written again: its intact batches, and between them those that the caller puts, in
 * the order of their offsets. A hole between two segments gets a new segment. Nothing changes
 * before the commit, and the log serves reads and appends meanwhile.
 *
 * Offsets for which nothing is put stay damaged. If their loss is accepted, an empty batch takes
 * their place, so that no replica takes the gap for damage again. Invalid bytes that nothing
 * replaces are set aside first.
 *
 * A shard heals one segment at a time. Thread: the shard's. */
#pragma once

#include <errno.h>

#include "log/log_damage.h"
#include "record/sink.h"
#include "sys/memory.h"

/* A status: the new segment would lack unreadable offsets, whose loss nobody has accepted. */
#define LOG_HEAL_E_UNREADABLE (-EDOM)

/* A status: the disk did not return the new segment as it was written. The old one stays. */
#define LOG_HEAL_E_BAD_COPY (-EILSEQ)

/* Whether a checked range is a hole after the last batch of a segment, as a missing file leaves. */
bool log_heal_inserts(const struct log *log, const struct log_loss *range);

/* Look for a gap of compaction above `offset` in a ready log with a damaged range. LOG_OK: there is
 * one, or there may be. LOG_NOT_FOUND: there is none. LOG_LATER: a segment that this process has
 * neither written nor checked is checked first, which changes the log's list. O(segments). */
MUST_USE int log_find_later_gap(struct log *log, int64_t offset);

/* The offset below which compaction has cleaned the log, or -1. */
int64_t log_cleaned_end(const struct log *log);

/* Whether one of the log's producers has written a transaction. O(producers). */
bool log_has_transactions(const struct log *log);

/* Loading has built the producer state without some damaged batches below this offset; or 0. */
int64_t log_unreplayed_end(const struct log *log);

/* Begin to heal the segment of a checked range, for the ranges from that one on. LOG_OK; LOG_LATER:
 * the segment is not sealed yet or another job is in the way, so call again soon; LOG_E_FULL,
 * LOG_E_MEMORY, or a result of log_open(). */
MUST_USE int log_heal_begin(struct log *log, const struct log_loss *range);

/* LOG_NOT_FOUND: nothing has begun. LOG_LATER: a job runs. LOG_OK: it waits for the next call, or
 * has committed. Otherwise it has ended without a change: -ECANCELED if the log was needed for
 * something else, LOG_E_DAMAGED if there is more damage, LOG_E_FULL, LOG_E_MEMORY or -errno. */
int log_heal_status(const struct logs *logs);

/* Whether a put for this range, from `offset` on, belongs to the segment that is being healed. */
bool log_heal_covers(const struct logs *logs, const struct log_loss *range, int64_t offset);

/* The offsets from `start` to below `end`, all in one range, have exactly these batches. */
struct log_patch {
    int64_t start, end;
    struct buf *buf;     /* Holds the batches; a reference is taken. NULL if there are none. */
    struct view batches; /* The caller has verified their CRCs and offsets. */
    /* The source's log_cleaned_end(), or 0 if it is unknown. If this log's is higher, the segment
     * is compacted again. */
    int64_t cleaned_end;
};

/* These two need the status LOG_OK. */
void log_heal_put(struct logs *logs, const struct log_patch *patch);
void log_heal_commit(struct logs *logs);

/* Give up what is not committed. The status is LOG_LATER until that is undone, and then
 * LOG_NOT_FOUND. */
void log_heal_end(struct logs *logs);

/* Whether a batch is one that stands for an accepted loss. Any thread. */
bool log_heal_is_filler(const struct batch_header *header);

/* ---- batches in set-aside directories -------------------------------------------------------- */

/* Embedded by the caller, who sets the first part and keeps it until `done`. */
struct set_aside_read {
    struct uuid topic_id;
    int32_t partition;
    int32_t epoch; /* Of the batch at `offset`. A copy with another one is not this log's. */
    int64_t offset;
    void (*done)(struct set_aside_read *read); /* Called once, from io_turn(). */

    int result;          /* LOG_OK or -errno. */
    struct sink batches; /* Intact ones from `offset` on. The caller frees it before the struct. */
    int64_t next;        /* Without any: the next offset that a copy has, or INT64_MAX. */
    struct logs *logs;   /* This and the rest are private. */
    uint32_t directory;
    enum { SET_ASIDE_SAME_EPOCH, SET_ASIDE_LATER_EPOCH } pass;
    struct memory_share memory;
    struct io_op op;
};

/* Search the partition directories that are set aside in all log directories of the node. */
void log_set_aside_read(struct logs *logs, struct set_aside_read *read);
