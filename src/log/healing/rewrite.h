/* rewrite.h - the state of log/log_heal.h. Private to this folder.
 *
 * The job owns the struct while it runs, apart from `state` and `dropped`. */
#pragma once

#include "log/log_heal.h"
#include "log/partition/loss/damage.h"
#include "log/partition/salvage.h"
#include "record/control.h"

enum rewrite_state {
    REWRITE_WAITING,  /* For the caller's next put or commit. */
    REWRITE_COPYING,  /* Jobs copy intact batches, up to the patch or to the end. */
    REWRITE_COPIED,   /* The swap waits for `barrier`. */
    REWRITE_SWAPPING, /* A job syncs the new files and renames them. */
    REWRITE_ADOPTING, /* They are in place, and the log's list of segments needs memory. */
    REWRITE_UNDOING,  /* A job removes them. */
    REWRITE_ENDED,    /* With `result`. It no longer holds its log. */
};

struct rewrite {
    struct io_op op;
    struct logs *logs;
    struct log *log;
    enum rewrite_state state;
    bool dropped; /* The caller has called log_heal_end(). */
    int result;
    int64_t cleaned_end;   /* The lowest of the patches so far. */
    uint64_t barrier;      /* Of the checkpoints that the new segment relies on, or 0. */
    struct log_file *held; /* The segment's old file, for its readers during the swap. */

    /* Input of the jobs. */
    struct memory_share memory;
    struct disk_path folder;
    int64_t source;      /* The base offset of the segment that has the ranges, */
    uint32_t size_bytes; /* and its size. 0 if the result is a new segment. */
    bool inserts;        /* The result is a new segment after `source`. */
    int64_t base;        /* Of the result; -1 until the first patch of a new segment. */
    int64_t end;         /* Its batches end below this offset. */
    int64_t log_start;
    int64_t unreplayed_end; /* See log_unreplayed_end(). */
    int64_t modified_wall_ms;
    uint32_t interval_bytes; /* index.interval.bytes */
    uint32_t segment_bytes;  /* A new segment is committed once it has this size. */
    struct loss_list ranges;
    bool replays; /* The producer state is needed: for a new segment, or for lost markers. */
    struct index aborted; /* Then a copy of the transaction index, unless the segment is new, */
    int64_t *bases;       /* and the base offsets of the segments before it. */
    uint32_t base_count;
    struct epochs epochs;   /* A copy of the log's. */
    bool trusts_epochs;     /* The segment has SEGMENT_EPOCHS_AGREE. */
    struct log_patch patch; /* For the commit, it is empty and starts at INT64_MAX. */

    /* Progress of the jobs. */
    struct io_file *file; /* The source. */
    struct scan scan;
    uint32_t at_bytes;          /* In the source. */
    uint32_t next_range;        /* In `ranges`. */
    int64_t next;               /* All below is written or given up. */
    bool range_is_short;        /* Something of `next_range` was given up. */
    bool source_bad;            /* It has damage that is not in `ranges`. */
    bool replaced;              /* The new .log file has its final name. */
    struct producers producers; /* At `next`, if it `replays`. */
    struct log_salvage salvage;
    struct loss_list left;            /* What stays damaged. */
    int64_t healed_count, lost_count; /* Offsets that got batches, or whose loss was accepted. */
    uint32_t healed_ranges;

    /* The result. */
    struct io_file *out;
    struct sink buffer;      /* Not written yet. */
    uint32_t out_bytes;      /* Including the buffer. */
    uint32_t verified_bytes; /* Read back. */
    uint32_t unverified_crc; /* Of what was written after them. */
    uint32_t since_index_bytes;
    bool has_abort_marker;
    bool creates_next; /* See segment_create_successor(). */
    struct index offsets, times, txns;
    struct segment_times max_time;
    int64_t first_timestamp_ms;
};

/* rewrite_job.c, on the log directory's worker thread. Each returns LOG_OK or -errno. Copying
 * returns LOG_LATER until it has written the patch, or for the commit everything. */
int64_t rewrite_copy(struct io *io, void *argument);
int64_t rewrite_swap(struct io *io, void *argument);
int64_t rewrite_undo(struct io *io, void *argument);

/* lost_markers.c: the first marker among the range's offsets from `job->next` to below `end`.
 * LOG_OK, LOG_NOT_FOUND or -errno. */
MUST_USE int lost_markers_first(struct rewrite *job,
                                const struct log_loss *range,
                                int64_t end,
                                struct control_marker_batch *out);

struct lost_sequence {
    int64_t producer_id;
    int16_t epoch;
    struct producer_batch batch; /* Its offset is -1 if only its last sequence is known. */
};

/* lost_sequences.c: append one of these to `out` for each producer whose sequence advanced in the
 * range's offsets from `job->next` to below `end`. 0 or -errno. */
MUST_USE int lost_sequences_find(struct rewrite *job,
                                 const struct log_loss *range,
                                 int64_t end,
                                 struct sink *out);

/* Remove the one with the lowest offset. False: none is below `end`. O(list). */
bool lost_sequences_take(struct sink *list, int64_t end, struct lost_sequence *out);
