/* load.h - the state of the load job, shared by load*.c.
 *
 * The job owns the log's segments, offsets, epochs and producers while it runs. */
#pragma once

#include "log/format/missing_segments.h"
#include "log/format/scan.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/loss_list.h"
#include "log/partition/salvage.h"

enum load_file_kind {
    LOAD_LOG = 1,
    LOAD_OFFSETS = 2,
    LOAD_TIMES = 4,
    LOAD_TXNS = 8,
    LOAD_SNAPSHOT = 16,
};

/* The files that exist for one base offset. */
struct load_base {
    int64_t base;
    int kinds; /* Set of load_file_kind. */
};

struct load {
    struct log_work work;
    struct log *log;
    struct io *io;            /* The job's own. */
    struct mem *mem;          /* The job's memory. */
    struct sync_group *syncs; /* Flushed before the log is served; NULL: sync at once. */
    struct scan scan;
    int64_t epochs_from;  /* While the epochs are extended: where the file's first entry starts. */
    int64_t epochs_start; /* Of the first entry in leader-epoch-checkpoint; -1: none. */
    struct producers *fresh; /* During a replay without a snapshot. */
    struct load_base *bases; /* By base, rising. */
    uint32_t base_count;
    uint32_t base_capacity;
    int64_t wall_ms;
    int64_t recovery_point; /* From the checkpoint: all below was durable. */
    int64_t reload_end;     /* As in struct log. */
    int32_t previous_epoch; /* Of the batch that was replayed last; 0: none. */
    int64_t unreplayed_end; /* See log_unreplayed_end(). */
    int64_t recover_from;   /* Segments from this base on are scanned; INT64_MAX: none. */
    int64_t unstable_end;   /* For the log's field of that name. */
    int64_t end;            /* One past the last offset found so far. */
    uint32_t
        resume_bytes;    /* Where reading the first segment to be recovered begins; 0: its base. */
    bool has_dir;        /* The partition directory exists. */
    bool epochs_rebuild; /* leader-epoch-checkpoint is missing or invalid. */
    bool epochs_flipped; /* It had a flipped bit, which was corrected. */
    bool configured;     /* `config` is the topic's. */
    bool has_copies;     /* See log_set_has_copies(). Assumed until the metadata is known. */
    bool tiered;         /* log_may_be_tiered(). */
    bool lost_snapshot;  /* See log_lost_snapshot(). */
    bool found_at_start; /* Its directory is older than this process. */
    bool unclean;        /* After an unclean shutdown. */
    bool after_clean_shutdown; /* See log_evidence.clean, */
    bool head_is_known;        /* and the field of this name. */
    bool damaged;    /* It cannot go on at `end`: a flushed batch is corrupt, or unreadable. */
    bool unreadable; /* The reason is the latter. */
    bool renamed;    /* The directory has its final name; see LOG_KIND_PROMOTED. */
    bool gap_in_transaction;  /* The replay has passed removed batches with a transaction open. */
    bool stray;               /* The directory was another topic's and has been renamed. */
    struct uuid asked;        /* The expected topic ID; zero: any. */
    struct uuid topic_id;     /* As found; zero: none. */
    struct disk_path path;    /* The file or directory last used, for error messages. */
    struct log_config config; /* A copy: the shard may reconfigure the log meanwhile. */

    bool puts_back;         /* See LOG_LOAD_PUT_BACK. */
    bool accepts_damage;    /* See log_accept_damage(). */
    int64_t empty_base;     /* With that: an empty last segment that follows a hole, or 0. */
    bool has_loss_marker;   /* The directory lists one. */
    bool marked_lost;       /* It applies, or this load has written it. */
    int64_t lost_watermark; /* The checkpointed high watermark if the log ends below it, or 0. */

    bool has_missing_file;                    /* The directory lists MISSING_SEGMENTS_NAME, */
    struct missing_segments missing_segments; /* which says this. */
    bool missing_damaged;                     /* That file must be written again. */
    bool missing_unknown;                     /* That file is invalid, or may not be read. */

    bool has_verified_file; /* The directory lists VERIFIED_OFFSET_NAME. */

    bool has_state_file; /* The directory lists PARTITION_STATE_NAME. */
    bool was_emptied;    /* By an earlier recovery, according to that file. */
    bool seeks_holes;
    struct held_offsets held;
    struct loss_list found;  /* The suspected ranges, and at the end the log's other losses. */
    bool missing_is_current; /* See struct log_verdict. */
    int64_t scrubbed_wall_ms, scrub_offset; /* From the state file; 0 and -1 without it. */
    int64_t scrub_end;                      /* The same, or 0. */
    int64_t sparse_end;                     /* The same; 0 without it. */

    int64_t deleted_max;    /* Highest base offset of a .deleted file, or -1. */
    uint32_t missing_count; /* Segments of which only indexes remain. */
    int64_t missing_first;  /* Base offset of the first of them. */
    int64_t missing_last;   /* Base offset of the last of them. */
    bool lacks_segments;    /* One of them is no hole between two other segments. */

    struct log_salvage salvage; /* What the job has cut off and kept, */
    enum log_removal_reason salvage_reason;
    int64_t salvage_first; /* from this offset on. */
};

/* The path of `name` in the partition directory, or of the directory for NULL. Valid until the next
 * call, and named in the message if loading fails. */
const char *load_path(struct load *load, const char *name);

/* Whether a file that reading has failed on with `error` counts as missing, if it can be derived.
 */
static inline bool load_may_rebuild(int error)
{
    return disk_is_bad_path(error) || disk_is_unreadable(error) || error == -EFBIG;
}

/* load_files.c. Each returns 0 or -errno. */
MUST_USE int load_list(struct load *load);
MUST_USE int load_settle_swaps(struct load *load);
MUST_USE int load_metadata(struct load *load, bool *stray);
MUST_USE int load_delete_segment(struct load *load, int64_t base);

/* load_scan.c. Each returns 0 or -errno. */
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
MUST_USE int load_segment_recover(struct load *load, struct segment *segment, bool *cut);
MUST_USE int load_epochs_rebuild(struct load *load);
/* Add the epochs from the log start offset to the first entry: the file is cut when that offset
 * rises. A crash can set it back, and the metadata log does not store it at all. */
MUST_USE int load_epochs_extend(struct load *load);
MUST_USE int load_producers_replay(struct load *load, int64_t from, int64_t to);
/* After the replay: end the transactions whose markers compaction has removed. */
MUST_USE int load_end_compacted_transactions(struct load *load);
MUST_USE int load_producers_snapshot(struct load *load, int64_t at_most);

/* Walk over the batch headers from offset `from` to below `to`, until `feed` returns other than 0.
 * That result, or -errno. */
MUST_USE int load_each(struct load *load, int64_t from, int64_t to, int (*feed)(struct load *load));

/* load.c: the log start offset, given the checkpointed one or 0. */
int64_t load_start(const struct load *load, int64_t checkpointed);

/* load_loss.c: once the log's end is known, set `marked_lost` and `lost_watermark`. 0 or -errno.
 * The second call is on the shard. */
MUST_USE int load_check_loss(struct load *load);

/* Recovery has cut the log below its start offset. Store that: after another restart, the empty log
 * would look as if all its records were deleted, and could win an election. */
MUST_USE int load_store_emptied(struct load *load, int64_t start);
void load_report_loss(const struct load *load);

/* load_remote.c, once the log end offset is known: set log->verified. 0 or -errno. */
MUST_USE int load_verified_end(struct load *load);

/* Read MISSING_SEGMENTS_NAME, if the directory lists it. 0 or -errno. */
MUST_USE int load_read_missing_head(struct load *load);

/* load_loss.c, the job's last step: judge the evidence, and complete `found`. 0 or -errno. */
MUST_USE int load_judge(struct load *load);

/* load_loss.c, on the shard, before the log is ready or closed: give it the losses that were found.
 * False: no memory, and nothing has changed. */
MUST_USE bool load_adopt_losses(const struct load *load);

/* load_loss.c: add a suspected range to `found`, unless it is there. 0 or -ENOMEM. */
MUST_USE int load_suspect(struct load *load, struct log_loss range);

/* load_holes.c: once the log has its segments and offsets, add its holes to `found`. 0 or -errno.
 */
MUST_USE int load_find_holes(struct load *load);

/* load_remote.c: these set `lost_snapshot`. Call the first after opening the segments, and the
 * second before a replay without a producer snapshot. 0 or -errno. */
MUST_USE int load_check_first_snapshot(struct load *load);
MUST_USE int load_check_replay(struct load *load);

/* load_resume.c: prepare to recover `segment`, the first one. Sets `resume_bytes` and `end`, and
 * loads its indexes below that position and the producer snapshot. 0 or -errno. */
MUST_USE int load_resume(struct load *load, struct segment *segment);

/* load_unstable.c: after the producers are loaded, add the transactions that ended between the high
 * watermark and the producer snapshot, or set `unstable_end`. 0 or -errno. */
MUST_USE int load_unstable_transactions(struct load *load);
