/* load.h - the state of the load job, shared by load*.c.
 *
 * The job has three steps. load_inspect() reads the files and builds the log in memory, plan.h
 * decides, and load_apply() changes the files. Only load_apply.c writes, and no decision depends on
 * what it has written, so a preview omits it.
 *
 * The job owns the log's segments, offsets, epochs and producers while it runs. Functions return 0
 * or -errno unless they say otherwise. */
#pragma once

#include "log/format/gap_evidence.h"
#include "log/format/loss_marker.h"
#include "log/format/scan.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/loss_list.h"
#include "log/partition/loss/unaccepted.h"
#include "log/partition/salvage.h"
#include "log/recovery/plan.h"

#define LOAD_INDEX_MAX (512U * 1024U * 1024U)

enum load_file_kind {
    LOAD_LOG = 1,
    LOAD_OFFSETS = 2,
    LOAD_TIMES = 4,
    LOAD_TXNS = 8,
    LOAD_SNAPSHOT = 16,
};
#define LOAD_INDEXES   (LOAD_OFFSETS | LOAD_TIMES | LOAD_TXNS)
#define LOAD_ALL_KINDS (LOAD_LOG | LOAD_INDEXES | LOAD_SNAPSHOT)

/* The files of one base offset, as sets of load_file_kind. */
struct load_base {
    int64_t base;
    int kinds;    /* Those that belong to the log. */
    int swapped;  /* Of these, the ones that still have the suffix .swap. */
    int replaced; /* To be removed before that suffix is. */
    int obsolete; /* To be removed afterwards. */
    int dropped;  /* Those of a segment that the plan sets aside. */
};

/* The files that a partition directory may have besides. */
enum load_extra_file {
    LOAD_LOSS_MARKER = 1,
    LOAD_MISSING_SEGMENTS = 2,
    LOAD_VERIFIED_OFFSET = 4,
    LOAD_PARTITION_STATE = 8,
};

/* Changes that lose no record, and are due whatever the plan is. */
enum load_fix {
    LOAD_FIX_TOPIC_ID = 1,  /* Write partition.metadata. */
    LOAD_FIX_LEFTOVERS = 2, /* Remove the files of load_is_leftover(). */
    LOAD_FIX_SWAPS = 4,     /* Complete a compaction. */
    LOAD_FIX_EPOCHS = 8,    /* Write `corrected_epochs`. */
    LOAD_FIX_SNAPSHOT = 16, /* Record that the first producer snapshot is lost. */
    LOAD_FIX_VERIFIED = 32, /* Remove VERIFIED_OFFSET_NAME. */
};

enum load_directory {
    LOAD_DIR_ABSENT,
    LOAD_DIR_UNREAD, /* It may still have the suffix -future or -stray. */
    LOAD_DIR_OWN,
    LOAD_DIR_FOREIGN,   /* It belongs to another topic of the same name, */
    LOAD_DIR_SET_ASIDE, /* and has been renamed. */
};

/* What PARTITION_STATE_NAME says. */
struct load_stored {
    struct loss_list ranges;
    struct unaccepted_losses unaccepted;
    struct held_offsets held;
    struct offset_span restored;                     /* See log_losses.restored. */
    struct offset_span unproven_holes;               /* Covers them all. */
    int64_t scrubbed_wall_ms, scrub_end, sparse_end; /* 0 without their lines. */
    int64_t scrub_offset, emptied_end;               /* -1 without their lines. */
    int64_t unreplayed_end;                          /* See log_unreplayed_end(). */
    int32_t emptied_epoch;
};

/* The progress of replaying batches. */
struct load_replay {
    struct producers *fresh; /* During a replay without a snapshot. */
    int64_t epochs_from;  /* While the epochs are extended: where the file's first entry starts. */
    int64_t skipped_end;  /* See log_unreplayed_end(). */
    int64_t unstable_end; /* For the log's field of that name. */
    int32_t previous_epochs[2]; /* Of the last batch and the one before it; 0: none. */
    uint32_t resume_bytes;      /* Where recovery begins in its first segment. */
    bool gap_in_transaction;    /* It has passed removed batches with a transaction open. */

    struct log_obstacle skipped; /* The damage that ends at `skipped_end`. */
    bool may_lack_transaction;   /* One may have begun there, so the log goes offline. */
};

/* The segment that recovery has read last. The bytes between the two positions may not be synced.
 */
struct load_unsynced {
    int64_t base, modified_wall_ms;
    uint32_t at_bytes, end_bytes;
};

/* What log_reload_start() passes on. Zero for any other load. */
struct load_reload {
    bool keeps_epochs; /* The checkpoint file has them all, so no batch changes them. */
    struct offset_span
        unchecked; /* Covers the base of each segment without SEGMENT_EPOCHS_AGREE. */
};

struct load {
    struct log_work work;
    struct log *log;
    struct io *io;            /* The job's own. */
    struct mem *mem;          /* The job's memory. */
    struct sync_group *syncs; /* Flushed before the log is served; NULL: sync at once. */
    struct scan scan;
    struct disk_path path; /* The file or directory last used, for error messages. */
    enum { LOAD_CHANGING, LOAD_READING } failed_step; /* If the job has failed. */

    /* Input. */
    const char *folder; /* The partition directory; NULL: log_dir_path(). */
    struct log_policy policy;
    struct log_config config; /* A copy: the shard may reconfigure the log meanwhile. */
    enum log_next_load request;
    struct uuid asked; /* The expected topic ID; zero: any. */
    int64_t wall_ms;
    int64_t empty_base; /* An empty last segment that follows an accepted hole, or 0. */
    struct load_reload reload;

    /* What the inspection has found. */
    struct log_evidence seen;
    enum load_directory directory;
    enum log_identity identity;
    struct uuid topic_id;    /* Zero: none. */
    struct load_base *bases; /* By base, rising. */
    uint32_t base_count, base_capacity;
    int extra_files;     /* Set of load_extra_file. */
    int64_t cleaned_min; /* The lowest base offset of a .cleaned file, or INT64_MAX. */
    enum { LOAD_MISSING_VALID, LOAD_MISSING_RECOVERED, LOAD_MISSING_INVALID } missing_file;
    struct { /* Lost segments of which only indexes remain, and their base offsets. */
        uint32_t count;
        int64_t first, last;
    } orphans;
    struct offset_span unflushed_head; /* The same for the oldest ones, above the recovery point. */
    struct offset_span shortened;      /* Covers the lost ends of recovered segments. */
    struct load_stored stored;
    int64_t recover_from; /* Segments from this base on are scanned; INT64_MAX: none. */
    struct load_replay replay;
    struct loss_list found; /* The suspected ranges, and at the end the plan's losses. */

    /* What is to be applied. */
    struct log_plan plan;
    int fixes;                          /* Set of load_fix. */
    struct disk_bytes corrected_epochs; /* leader-epoch-checkpoint, if it has a flipped bit. */
    struct load_unsynced unsynced;
    uint64_t dropped_bytes; /* Of the segments that the plan sets aside. */
    struct log_salvage salvage;
    struct { /* An offset index that is stored only if the log opens. Owned; width 0: none. */
        int64_t base;
        struct index offsets;
    } deferred;
};

/* Whether a file that reading has failed on with `error` counts as missing, if it can be derived.
 */
static inline bool load_may_rebuild(int error)
{
    return disk_is_bad_path(error) || disk_is_unreadable(error) || error == -EFBIG;
}

/* ---- load_inspect.c -------------------------------------------------------------------------- */

/* Recovery has reached the segment at `base`. `previous` is the one that it has completed, or NULL.
 * Its rebuilt indexes are freed afterwards, so that memory does not grow with the log. */
typedef int load_boundary(struct load *load, struct segment *previous, int64_t base);

/* Set `seen` and `plan`, and give the log the state that the plan describes. `at_boundary` may be
 * NULL. */
MUST_USE int load_inspect(struct load *load, load_boundary *at_boundary);

/* ---- load_apply.c ---------------------------------------------------------------------------- */

/* Before the inspection: give a -future or -stray directory the name of the replica. */
MUST_USE int load_promote(struct load *load);

/* A load_boundary: store the indexes and the producer snapshot. It removes no record. */
MUST_USE int load_apply_boundary(struct load *load, struct segment *previous, int64_t base);

MUST_USE int load_apply(struct load *load);

/* ---- load_files.c ---------------------------------------------------------------------------- */

/* The path of `name` in the partition directory, or of the directory for NULL. Valid until the next
 * call, and named in the message if loading fails. */
const char *load_path(struct load *load, const char *name);

/* The same for a segment's file, under its present name. */
const char *load_file_path(struct load *load, int64_t base, enum load_file_kind kind);

/* NULL: no file has this base offset. */
struct load_base *load_base_at(const struct load *load, int64_t base);

/* Take these kinds of files out of the log, to be removed. */
static inline void load_discard(struct load_base *at, int kinds)
{
    at->obsolete |= at->kinds & kinds;
    at->kinds &= ~kinds;
}

/* Set `directory`, `identity` and `topic_id`. */
MUST_USE int load_identify(struct load *load);

/* Once `plan` is final: confirm an assumed topic ID if possible, or else keep it from being
 * written. */
MUST_USE int load_review_identity(struct load *load);

/* Set `bases` to the files as they will be once an interrupted compaction is completed. */
MUST_USE int load_list(struct load *load);

/* After load_list(): whether an interrupted operation has left this file, and nothing needs it.
 * The first is for .swap files, and the second for all others. */
bool load_is_invalid_swap(struct load *load, const char *name);
bool load_is_leftover(struct load *load, const char *name);

/* ---- load_scan.c ----------------------------------------------------------------------------- */

/* LOG_NOT_FOUND: the segment needs recovery. */
MUST_USE int load_segment_open(struct load *load,
                               struct segment *segment,
                               const struct load_base *at);
/* Does not validate the entries. LOG_NOT_FOUND: the file is missing or too large. */
MUST_USE int load_index(struct load *load, struct segment *segment, struct index *index);
MUST_USE int load_first(struct load *load, struct segment *segment, struct io_file *file);

/* Find the largest timestamp up to position `end`. LOG_NOT_FOUND: the time index contradicts the
 * batches. */
MUST_USE int load_times(struct load *load,
                        struct segment *segment,
                        struct io_file *file,
                        uint32_t end);
MUST_USE int load_open_file(struct load *load, int64_t base, int flags, struct io_file **file);
void load_close_file(struct load *load, struct io_file *file);
/* Index and replay its batches. Sets `unsynced`, and `seen.stop` at damage that cannot be skipped.
 */
MUST_USE int load_segment_recover(struct load *load, struct segment *segment);
MUST_USE int load_epochs_rebuild(struct load *load);
/* Add the epochs from the log start offset to the first entry: the file is cut when that offset
 * rises. A crash can set it back, and the metadata log does not store it at all. */
MUST_USE int load_epochs_extend(struct load *load);
MUST_USE int load_producers_replay(struct load *load, int64_t from, int64_t to);
/* After the replay: apply `stored.restored`, or clear it if no producer needs it any more. */
MUST_USE int load_restored_producers(struct load *load);
/* After the replay: end the transactions whose markers compaction has removed. */
MUST_USE int load_end_compacted_transactions(struct load *load);
MUST_USE int load_producers_snapshot(struct load *load, int64_t at_most);

/* Walk over the batch headers from offset `from` to below `to`, until `feed` returns other than 0.
 * That result, or -errno. */
MUST_USE int load_each(struct load *load, int64_t from, int64_t to, int (*feed)(struct load *load));

/* ---- load_loss.c ----------------------------------------------------------------------------- */

/* Widen log_evidence.lacking to these offsets. */
void load_note_lacking(struct load *load, struct offset_span offsets);

/* After load_list(): read PARTITION_STATE_NAME and MISSING_SEGMENTS_NAME, and judge the orphans. */
MUST_USE int load_read_losses(struct load *load);

/* Once the log has its final segments: where they end, and whether a loss marker applies to that.
 */
struct log_tail load_tail(const struct load *load);
MUST_USE int load_read_loss_marker(struct load *load);

/* Add a suspected range to `found`, unless it is there. */
MUST_USE int load_suspect(struct load *load, struct log_loss range);

/* Add the stored ranges and the losses of the plan to `found`. */
MUST_USE int load_collect_losses(struct load *load);

/* On the shard, before the log is ready or closed: give it the losses that were found.
 * False: no memory, and nothing has changed. */
MUST_USE bool load_adopt_losses(const struct load *load);
void load_report_loss(const struct load *load);

/* ---- other steps of the inspection ----------------------------------------------------------- */

/* load_holes.c: once the log has its segments and offsets, add its holes to `found`. */
MUST_USE int load_find_holes(struct load *load);

/* load_holes.c: after an inactive segment is recovered, and before its index files are replaced.
 * Sets `shortened` and `lacks_segments` if they name records that it no longer has. */
MUST_USE int load_check_segment_end(struct load *load,
                                    const struct segment *segment,
                                    int64_t next_base);

/* load_holes.c: after that check of the segment at index `at`. A roll at a gap creates a segment
 * above the log end offset, and a crash can lose its batch. This then sets `seen.stop` before the
 * gap, as for a torn write: another replica may have records there, which this one would never
 * fetch. A gap stays if it is known to be durable, or if the next segment has an index, as after a
 * truncation or a move. */
MUST_USE int load_stop_at_unwritten_gap(struct load *load, uint32_t at);

/* load_remote.c, once the log end offset is known: set log->verified. */
MUST_USE int load_verified_end(struct load *load);

/* load_remote.c: these set `lacks_snapshot`. Call the first after opening the segments, and the
 * second before a replay without a producer snapshot. */
MUST_USE int load_check_first_snapshot(struct load *load);
MUST_USE int load_check_replay(struct load *load);

/* load_resume.c: prepare to recover `segment`, the first one. Sets `resume_bytes` and `end`, and
 * loads its indexes below that position and the producer snapshot. */
MUST_USE int load_resume(struct load *load, struct segment *segment);

/* load_unstable.c: after the producers are loaded, add the transactions that ended between the high
 * watermark and the producer snapshot, or set `unstable_end`. */
MUST_USE int load_unstable_transactions(struct load *load);

/* ---- read_failure.c -------------------------------------------------------------------------- */

/* A read error has made the load fail. `stop` is NULL if the batch is not known. Without memory,
 * the log stays offline. Thread: the shard's. */
void read_failure_note(struct log *log, const struct log_obstacle *stop);
