/* segment_check.h - reads one segment with its indexes, and lists its damaged ranges.
 *
 * It runs in slices on the thread for cold reads, and locks nothing. If the segment is deleted or
 * replaced meanwhile, its findings are dropped. Wrong indexes are rebuilt.
 *
 * Thread: the shard's, except for segment_check_run(). */
#pragma once

#include "log/format/batch_walk.h"
#include "log/partition/loss/damage.h"
#include "sys/memory.h"

enum segment_check_state {
    CHECK_READING,    /* It waits for its next slice. */
    CHECK_RUNNING,    /* The job owns the struct, apart from `state` and `outdated`. */
    CHECK_REBUILDING, /* The findings are in the log's list, and an index is being rebuilt. */
    CHECK_DONE,
    CHECK_ABANDONED, /* The segment has changed, or a shortage has ended the check. */
};

struct segment_check {
    struct io_op op;
    struct log *log; /* Held. */
    enum segment_check_state state;
    bool outdated;            /* The segment was healed meanwhile. */
    uint32_t positions_epoch; /* The log's, at the start. */
    uint32_t compactions;     /* The segment's, at the start. */
    int64_t slice_ms;         /* Monotonic: when the last slice began. */
    int64_t busy_ms;          /* What all slices have taken. */
    uint32_t counted_bytes;   /* Its position, as the scrubber last saw it. */
    bool last;                /* The segment was the active one. */
    uint32_t attempts;        /* To start a rebuild. */

    /* Input of the job. */
    struct memory_share memory;
    struct disk_path folder;
    struct io_file *file; /* Its own descriptor; NULL: there is no file. */
    struct scan scan;
    struct batch_walk walk;
    bool sealed;
    bool checks_snapshot; /* The one at its base is complete, and the log can do without it. */
    struct index txns;    /* A copy of the transaction index in memory. */
    struct epochs epochs; /* The same of the leader epochs. */
    bool trusts_epochs;   /* The segment has SEGMENT_EPOCHS_AGREE. */
    /* The segment had unreadable batches, which loading may have skipped. */
    bool collects_producers;
    uint32_t slice_bytes; /* The limit of the next slice, and then what it has read. */

    /* Progress of the job. */
    bool begun;
    struct index offsets, times; /* From their files. */
    uint32_t next_offset_entry, next_time_entry;
    uint32_t reached_entries; /* Offset entries whose position was the start of a batch. */
    int64_t max_timestamp_ms;
    int32_t epoch_before;     /* Of the batch before `previous`. */
    struct log_loss previous; /* The offsets, position and epoch of the last intact batch. */
    uint32_t batch_count, gap_count, abort_count;

    /* Its findings. */
    struct loss_list found;
    struct producers producers; /* See `collects_producers`. Without transactional batches. */
    bool index_bad, txns_bad;
    bool epochs_differ; /* A batch contradicts `epochs`. */
    /* The first offsets whose batches agree on an epoch that `epochs` does not have for them. */
    struct epoch_finding {
        int64_t start, end;
        int32_t epoch;
    } epochs_bad;
    struct epoch_finding lone_epoch; /* The same of one batch, which counts if no two agree. */
};

/* `direct`: read past the page cache. LOG_OK; LOG_LATER: the log or the segment is busy;
 * LOG_E_MEMORY or -errno. */
MUST_USE int segment_check_new(struct segment *segment, bool direct, struct segment_check **out);

/* In CHECK_READING, read about `bytes` more. In CHECK_REBUILDING, go on with that. */
void segment_check_step(struct segment_check *check, uint32_t bytes);

/* Whether the segment is still what the check has begun with, and the logs are not stopping. */
bool segment_check_applies(const struct segment_check *check);

/* Whether compaction has replaced the segment, or retention has deleted it. */
bool segment_check_was_superseded(const struct segment_check *check);

/* Not in CHECK_RUNNING. Returns NULL. */
struct segment_check *segment_check_free(struct segment_check *check);

/* For a preview: check the whole segment in `folder` at once, and list its damaged ranges in the
 * log. No file changes. `*walked` is the completed walk, without a scan. 0 or -errno; LOG_LATER: it
 * has corrected the log's epochs, so check it again. Blocks. */
MUST_USE int segment_check_now(struct segment *segment,
                               const char *folder,
                               struct batch_walk *walked);

/* segment_check_job.c: one slice, on a worker thread. LOG_OK at the end, LOG_LATER or -errno. */
int64_t segment_check_run(struct io *io, void *argument);
