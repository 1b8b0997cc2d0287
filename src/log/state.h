/* state.h - what log/'s own files know of each other: logs, directories, logs' segments.
 *
 * Private to this folder. Invariants, in every state but LOG_OPENING (then a job owns the log):
 *   start <= durable <= written <= end of the last segment = the assigned end;
 *   segments rise by base, only the last one is appended to, at least one is there;
 *   a segment's durable_bytes <= written_bytes <= size_bytes;
 *   a segment with written_bytes > durable_bytes is on its directory's dirty list;
 *   all of a log's unsent bytes are in its writes, in order, at most one of them in flight. */
#pragma once

#include "base/map.h"
#include "log/directory/activity.h"
#include "log/directory/checkpointer.h"
#include "log/directory/commit.h"
#include "log/directory/removal.h"
#include "log/format/disk.h"
#include "log/format/index.h"
#include "log/format/scan.h"
#include "log/log_manager.h"
#include "log/partition/epochs.h"
#include "log/partition/failure.h"
#include "log/partition/producers.h"
#include "log/replica/outdated.h"
#include "log/retention/retention.h"
#include "log/shard/missing.h"
#include "log/sweep.h"
#include "record/sink.h"
#include "sys/memory.h"

/* ---- open files ------------------------------------------------------------------------------ */

/* Counted: the segment has one reference while it keeps the file, each range and write one. */
struct log_file {
    struct logs *logs;
    struct io_file *file;
    uint32_t references;
    uint32_t ranges;         /* References held by read ranges. */
    bool dirty;              /* Has unsynced bytes or a write in progress: occupies a write slot. */
    struct list lru;         /* On logs->files, the longest unused first. */
    struct segment *segment; /* The one that keeps it, or NULL: it lives for its readers only. */
};

/* ---- segments -------------------------------------------------------------------------------- */

/* The largest timestamp of some batches, and the last offset of the batch that has it. */
struct segment_times {
    int64_t max_timestamp_ms; /* -1: none. */
    int64_t max_offset;
};

struct segment {
    struct log *log;
    struct log_file *file;               /* NULL: not open now. */
    struct producers_snapshot *snapshot; /* At the next base offset, until it is sealed; or NULL. */
    int64_t base;
    uint32_t size_bytes; /* Assigned. */
    uint32_t written_bytes;
    uint32_t commit_bytes; /* What the commit in flight makes durable. */
    uint32_t durable_bytes;
    int64_t written_end; /* Offsets that belong to the three. */
    int64_t commit_end;
    int64_t durable_end;
    struct list dirty;
    struct list indexed; /* On logs->indexed: its indexes may be unloaded. */
    struct index offsets;
    struct index times;
    struct index txns;
    struct segment_times most;  /* Largest timestamp, last offset of the batch that has it. */
    int64_t first_timestamp_ms; /* MaxTimestamp of the first batch. */
    int64_t created_wall_ms;
    int64_t modified_wall_ms;
    int64_t jitter_ms;
    uint32_t since_index_bytes;
    uint32_t missed_bytes;  /* Where the end of a read was last not in the page cache; 0: never. */
    uint32_t resume_bytes;  /* So far its files have what a recovery needs (resume.c), */
    uint32_t resume_count;  /* and so many snapshots above its base. */
    uint32_t txns_unproved; /* Of `txns`, so many are a file's word: proved at their first use. */
    bool times_known;       /* `most` is set. */
    bool resume_lone;       /* Of those snapshots there is one, a clean stop's. */
    bool first_known;       /* first_timestamp_ms is set (or there is no batch). */
    bool swapping;          /* A compaction replaces it: its files may not be opened by name. */
    bool index_bad;         /* Its index files do not bear out: to be made anew. */
    bool made;              /* Its file exists. */
    bool sealed;            /* Not the last any more; its batches and index files are durable. */
    bool sealing;           /* A job reads its indexes: they do not change and are not unloaded. */
    bool seal_awaits_sync;  /* `sealing` only until its last bytes are durable. */
};

/* The wall time that a segment's age counts from. Needs `times_known`. */
static inline int64_t segment_largest_ms(const struct segment *segment)
{
    int64_t largest_ms = segment->most.max_timestamp_ms;
    return largest_ms >= 0 ? largest_ms : segment->modified_wall_ms;
}

/* ---- writes ---------------------------------------------------------------------------------- */

/* Bytes on their way to one segment's file, one behind the other. */
struct log_write {
    struct list link; /* On log->writes, or logs->spare_writes. */
    struct io_op op;
    struct log *log;
    struct segment *segment;
    struct log_file *file; /* Held while in flight. */
    uint32_t at_bytes;
    uint32_t size_bytes;
    int64_t offset_end; /* One past the last record in it. */
    uint32_t piece_count;
    bool in_flight;
    struct iovec iov[LOG_WRITE_PIECES_MAX];
    struct buf *bufs[LOG_WRITE_PIECES_MAX];
};

/* ---- background work on one log ----------------------------------------------------------------
 */

/* One after the other per log; `run` is a job (NULL: there is none), `finish` is back in the shard
 * and frees the work. */
struct log_work {
    struct list link;
    struct io_op op;
    struct log *log;
    struct memory_share memory;
    struct list deferred; /* On logs->deferred while the job cannot start yet. */
    int64_t retry_ms;     /* Monotonic: when a failed job runs again; 0: it has not failed. */
    bool retry_shortage; /* `run` is idempotent: repeat it after a descriptor or memory shortage. */
    bool retry_full;     /* Repeat it after ENOSPC as well. */
    bool grouped; /* A recovery that load_group.c runs; `deferred` is on logs->recovery_queue. */
    struct producers_snapshot *snapshot;  /* Completed in slices before `run`; may be NULL. */
    void (*begin)(struct log_work *work); /* In the shard, before `run`; may be NULL. */
    int64_t (*run)(struct io *io, void *work);
    void (*finish)(struct log_work *work, int64_t result);
};

/* ---- logs ------------------------------------------------------------------------------------ */

enum log_state {
    LOG_CLOSED,  /* Nothing is known but names and checkpoints. */
    LOG_OPENING, /* A job owns everything below `segments`. */
    LOG_READY,
    LOG_CHANGING, /* Being truncated or restarted. */
    LOG_BROKEN,   /* `error` says why; not served any more. */
    LOG_GONE,     /* Deleted. */
};

/* Where a batch begins, remembered from an append or a lookup. */
struct log_hint {
    struct segment *segment; /* NULL: no hint. */
    int64_t offset;          /* All batches before `at_bytes` end below it, */
    uint32_t at_bytes;       /* the one here holds it or begins above it. */
    uint32_t batch_bytes;    /* Its size, and its offsets; 0: not known. */
    int64_t base_offset;
    int64_t last_offset;
};
#define LOG_HINTS 8u

/* A node has one for each of its partitions, most of them idle: what only a read or an append needs
 * is not in it. */
struct log {
    struct map_node node; /* Key: topic, then the partition as four bytes; of a copy a byte more. */
    struct logs *logs;
    struct log_directory *directory;
    struct log_config config;
    struct view topic; /* Of `key`. */
    int32_t partition;
    struct uuid topic_id;
    enum log_state state;
    int error;      /* If broken: an enum log_result or -errno. */
    int open_error; /* Of the last opening that may be tried again; told once. */
    int load_error; /* The same as -errno, until the next attempt starts. */
    /* What is so, together: there are many logs, and each alone would take eight bytes. */
    bool has_folder;       /* On disk. */
    bool future;           /* The copy that a move makes: its folder is named *-future. */
    bool promoted;         /* Its folder is still named so: the opening renames it. */
    bool frozen;           /* Its move ends: nothing is appended, deleted or compacted. */
    bool unlisted;         /* Not in the checkpoint files: the metadata log. */
    bool recover;          /* Not yet recovered after an unclean stop. */
    bool touched;          /* Opened since the start: closing has something to write. */
    bool metadata_checked; /* partition.metadata holds topic_id. */
    bool commit_eager;     /* log_commit_eagerly */
    bool names_dirty;      /* Its folder has names that are not durable yet. */
    bool making;           /* A work makes the folder. */
    bool working;          /* The first of `works` runs, or is being finished. */
    bool epochs_flushing;  /* A work writes leader-epoch-checkpoint. */
    bool resuming;         /* A work writes what a recovery needs (resume.c). */
    bool retain_failed;    /* Files that retention took remain: no more is deleted, none is read. */
    bool times_loading;    /* A work reads the closed segments' last times. */
    bool looking;          /* A lookup job is in flight. */
    bool unclean;          /* Its batches do not hold: not compacted any more. */
    bool background;       /* Opened for a task only: may be closed again. */
    bool configured;       /* Has its topic's config. Until then no record may be deleted. */
    bool duplicate;        /* Another log directory has a directory of the same name. */
    bool unsyncable;       /* Its directory could not be synced: `durable` stays. */
    bool write_queued;     /* `ready` is on logs->write_queue. */
    bool move_target;      /* A future replica that a move points to. */
    bool leaving;          /* `node` is in logs->leaving. */
    bool gone_stray;       /* Its folder is kept, as -stray. */
    bool gone_running;     /* The deletion. */
    bool gone_finished;
    bool gone_waits; /* Its folder's new name found no room on the disk, until gone_round. */

    int change_error;            /* Why a truncation stopped half done: the caller repeats it. */
    uint32_t retentions;         /* Retention jobs whose renames are not durable yet. */
    struct list read_queue;      /* On logs->read_queue. */
    struct log_move *move;       /* To another directory (move.c); or NULL. */
    int64_t checkpoint_recovery; /* From the checkpoints, until opened. */
    int64_t checkpoint_start;    /* -1: none. */
    int64_t checkpoint_watermark;
    int64_t checkpoint_cleaner; /* First dirty offset; -1: none. */

    struct segment **segments;
    uint32_t segment_count;
    uint32_t segment_capacity;
    struct epochs epochs;
    struct producers producers;
    int64_t start;
    int64_t end;
    int64_t written;
    int64_t durable;
    int64_t watermark;
    int64_t epochs_flushed_end; /* Below this, the checkpoint file knows all epochs. */
    uint64_t size_bytes;
    struct log_recovery recovery;

    struct list writes; /* struct log_write, in order. */
    struct list ready;  /* On logs->ready: something to hand over in this turn. */
    struct list watches;
    struct list telling;    /* On logs->telling. */
    int events;             /* To be told. */
    uint32_t holds;         /* Jobs and tasks that point here: it is not freed before they end. */
    struct list works;      /* struct log_work; `working`: the first one is. */
    int times_error;        /* Of the last `times_loading`; told once. */
    int look_error;         /* Of the last `looking`; told once. */
    struct list queries;    /* struct log_query that wait for the opening. */
    struct list names;      /* On directory->names. */
    struct list changing;   /* On logs->changing, until its change can start. */
    struct list retaining;  /* On logs->retaining. */
    struct list recovering; /* On logs->recovering, as long as `recover`. */
    struct list expiring;   /* On logs->expiring. */
    struct clean *cleaning; /* A compaction works on it; or NULL. */
    struct log_task *change_task;  /* Being truncated or restarted; or NULL. */
    uint64_t change_barrier;       /* The checkpoint barrier that `change_task` waits for, or 0. */
    int64_t lost_end;              /* The end of synced records that a load found missing, or 0. */
    int64_t keep_deletions_ms;     /* See log_keep_deletions(). */
    int64_t recovery_cap;          /* The recovery point is told no higher. */
    struct list gone;              /* On logs->gone. */
    struct log_task *gone_task;    /* Who waits for the deletion; or NULL. */
    struct uuid aside_id;          /* For the name of its folder when it is put aside. */
    struct io_file *metadata_file; /* partition.metadata, until it is durable. */
    struct log_hint *hints;        /* LOG_HINTS of them from the first one on; or NULL. */
    uint32_t gone_round;           /* gone_waits ends when the ballast moves on from this round. */
    uint32_t hint_next;
    uint32_t clean_waits;    /* Sweeps that found it cleanable since its last compaction. */
    uint32_t clean_failures; /* Compactions that failed in a row. */
    int64_t unstable_end;    /* Below this high watermark, the last stable offset is unknown. */
    int64_t clean_retry_ms;  /* Monotonic: no compaction starts earlier. */
    uint8_t key[];           /* Of node.key's size, and perhaps a byte more. */
};

static inline uint32_t log_hint_count(const struct log *log)
{
    return log->hints == NULL ? 0 : LOG_HINTS;
}

/* ---- moves ----------------------------------------------------------------------------------- */

enum log_move_state {
    MOVE_OPENING, /* It waits for its turn, or one of the two is being opened. */
    MOVE_COPYING, /* Slice by slice, beside everything else. */
    MOVE_FROZEN,  /* The log takes no appends: the rest is copied and becomes durable. */
    MOVE_TELLING, /* All is there. The owner records it, and says logs_move_go(). */
    MOVE_GOING,   /* Told. Nobody reads: the folders are renamed as soon as no job runs. */
};

struct log_move {
    struct list link; /* On logs->moves; the first one is worked on. */
    struct logs *logs;
    struct log *log;    /* From here, */
    struct log *future; /* to here. */
    enum log_move_state state;
    struct io_op op; /* A read, or a job. */
    bool busy;       /* That is in flight: the struct stays. */
    bool dropped;    /* And the move is over. */
    bool resumed;    /* The future replica was found at startup. */
    bool skips;      /* Behind the copied end there are offsets but no batches. */
    struct log_range range;
    struct buf *buf; /* A slice that was read, or is being read. */
    struct iovec iov;
    int64_t pause_until_ms;   /* After something that may get better. */
    int64_t read_ms;          /* Monotonic: when the last throttled slice was read, */
    uint32_t read_bytes;      /* and its size; 0: the throttle allows the next one. */
    uint32_t next_directory;  /* What was asked for meanwhile; LOG_DIRECTORY_ANY: nothing. */
    int64_t checkpoint_start; /* The future replica's log start offset that `barrier` covers. */
    uint64_t barrier;         /* Checkpoint barrier in the target directory; 0: none. */
    int64_t barrier_ms;       /* Monotonic: when it was requested. */
    struct producers_snapshot snapshot; /* At the log end offset, and the epochs: for the job. */
    struct sink epochs;
    struct index aborted; /* Of the future replica's active segment, for the job. */
    struct move_paths *paths;
};

/* Whether a move has begun to copy the log. Compaction must then wait: it could remove a tombstone
 * or a marker that is not copied yet, whose records are. */
static inline bool log_is_being_copied(const struct log *log)
{
    return log->move != NULL && log->move->state != MOVE_OPENING;
}

/* ---- directories ----------------------------------------------------------------------------- */

struct log_commit {
    struct io_op durable;
    struct io_op names;
    int64_t started_us;      /* Of `durable`, on the monotonic clock. */
    int64_t gather_until_us; /* Monotonic: the next commit may wait for appends until then; or 0. */
    uint64_t gathered_bytes; /* Unsynced at the last iteration of that wait. */
    uint32_t waiting;        /* Of the two, how many are in flight. */
    bool running;
    bool stalled;            /* The last commit could not open a directory to sync it. */
    int64_t retry_ms;        /* Monotonic: when a stalled commit is repeated. */
    const char *failed_path; /* Set by the job: the directory that it could not open; or NULL. */
    struct io_file **files;
    uint32_t file_capacity;
    uint32_t file_count;
    struct list segments; /* struct segment, by `dirty`, that are in this commit. */
    struct list logs;     /* struct log, by `names`, whose names are in this commit. */
    char *folders;        /* Their paths, NUL-terminated, one behind the other, for the job. */
    uint32_t folders_size;
    struct log_directory *directory;
};

struct log_directory {
    struct logs *logs;
    uint32_t index;
    char path[DISK_PATH_MAX / 2];
    struct uuid id;
    int error;
    bool full;
    bool clean;
    bool cordoned;
    bool told_offline;
    _Atomic bool entries_synced; /* A recovery has synced the entries that were there at startup. */
    int64_t previous_epoch;      /* Of the clean mark; -1: none. */
    struct io_file *lock;
    uint32_t partitions;
    uint32_t unrecovered;
    uint64_t unsynced_bytes;
    uint64_t unmarked_bytes; /* Durable since the recovery points were last written. */
    uint64_t unsynced_max;   /* The options' cap, or less if the ballast had to be smaller. */
    uint64_t commits;
    uint64_t commit_files;
    bool commit_wanted;     /* A log that cannot wait has written: the next commit is due. */
    int64_t dirty_since_ms; /* Monotonic: since when something waits for a commit. */
    struct list dirty;      /* struct segment. */
    struct list names;      /* struct log with names_dirty. */
    struct log_commit commit;
    struct log_activity activity;
    uint64_t ballast_bytes;       /* Reserved blocks, given up when the disk is full. */
    uint64_t reserve_bytes;       /* While full: space known to be available to internal logs. */
    bool ballast_starting;        /* The first reservation is being made. */
    bool ballast_sized;           /* unsynced_max has been reserved once, so it fits this disk. */
    _Atomic uint32_t full_shards; /* On the first shard: how many shards have `full` set. */
    bool ballast_busy;
    struct io_op ballast_op;
    int64_t ballast_next_ms; /* When to try for it again: no failure moves it, only a try. */
    uint32_t ballast_round;  /* Grows when it was given up or tried for. */
    uint32_t ballast_tries;  /* While stopping. */
    struct checkpointer checkpointer;
    struct log_missing missing;
    struct parts_lines *others; /* Of the first of several parts: 4 kinds of each part. Or NULL. */
    bool unasked;          /* The metadata log, which is not listed, lies there since an unclean
                              stop, and nobody has asked for it. */
    uint32_t others_told;  /* Other parts that have told their last lines at their end, */
    uint32_t others_clean; /* and have closed it cleanly. */
    bool closed;           /* Not of the first part: by logs_close_part(), cleanly. */
    struct log_removals removals;
    struct list outdated; /* See directory/outdated.h. */
};

struct logs {
    struct io *io;
    struct mem *mem;
    struct logs_options options; /* `paths` is not kept. */
    struct log_directory *directories;
    uint32_t directory_count;
    struct histogram sync_durations;
    struct logs_sync_watch *sync_watch; /* Or NULL. */
    struct map map;                     /* struct log. */
    struct map leaving;                 /* Deleted logs whose directory has not been renamed yet. */
    uint32_t leaving_unmapped;          /* Such logs that are not in the map. */
    struct list deferred;               /* struct log_work. */
    struct list write_queue;            /* Logs waiting for a write slot, by `ready` (file.c). */
    struct list read_queue;             /* Logs waiting to open a segment for reading. */
    struct list changing;               /* Logs that wait for their change to start. */
    struct list retaining;              /* Logs whose retention is due. */
    struct list recovering;             /* Logs not yet recovered. */
    struct list recovery_queue;         /* struct log_work: recoveries in or waiting for a group. */
    struct list gone;                   /* Deleted logs that something still points to. */
    struct list moves;                  /* struct log_move. */
    const struct logs_moves *mover;     /* Who is told of them; or NULL. */
    struct list ready;
    struct list telling;
    struct list watches;
    struct list files;   /* struct log_file, the longest unused first. */
    struct list indexed; /* struct segment with loaded indexes in files, longest unused first. */
    uint64_t indexed_bytes;
    uint32_t file_count;
    uint32_t files_max;      /* Limit for file_count + metadata_files + recovery_files. */
    uint32_t dirty_files;    /* Of file_count. */
    uint32_t range_files;    /* Of file_count: held by a read range. */
    uint32_t metadata_files; /* partition.metadata files being created or not yet synced. */
    uint32_t recovery_files; /* Reserved for the running recovery group. */
    struct list spare_writes;
    uint32_t spare_write_count;
    struct compress_work compress;
    uint32_t in_flight;        /* Operations of any kind. */
    uint32_t loading;          /* Of them, logs that are being opened. */
    struct clean *cleaning;    /* The compaction that runs; or NULL. */
    struct clean *clean_again; /* Its swap met a full disk or a shortage, and is repeated. */
    uint64_t cleaned;          /* Passes that ended well. */
    uint64_t space_max;        /* Of this shard's segments (space.c); 0: no bound. */
    uint64_t space_used;       /* Sizes of all logs, plus space_ballast. */
    uint64_t space_ballast;    /* Bytes of ballast, as last counted. */
    struct log *space_oldest;  /* Has the oldest deletable segment that space_sweep has seen. */
    int64_t space_oldest_ms;   /* That segment's modification time. */
    uint32_t segment_max;      /* No segment grows beyond. */
    int64_t next_space_ms;
    int64_t space_stuck_ms;      /* Since when nothing could be deleted; 0: something could. */
    uint32_t space_wanted_bytes; /* Of the largest append that waits for room. */
    bool space_full;             /* Said, and not yet taken back. */
    bool recovery_running;       /* A recovery group is in flight. */
    bool stopping;
    const struct log *write_granted; /* The log just taken from write_queue; or NULL. */
    bool watermarks_moved;           /* Since replication-offset-checkpoint was written. */
    bool recovery_moved;             /* Write recovery-point-offset-checkpoint soon. */
    bool resumes_wanted; /* For its bytes: let the logs that grew write where to resume. */
    bool starts_moved;   /* Since log-start-offset-checkpoint was. */
    bool cleaner_moved;  /* Since cleaner-offset-checkpoint was. */
    bool retry;          /* Something could not be handed over for want of descriptors or memory. */
    int64_t stop_retry_ms; /* While stopping: until when it is tried again; 0: not since. */
    int64_t started_ms;    /* Monotonic. */
    int64_t next_retention_ms;
    int64_t
        retention_wait_ms; /* Until then the first of `retaining` is waited for; 0: it is not. */
    int64_t next_checkpoint_ms;
    int64_t next_watermark_ms;
    int64_t next_clean_ms;
    int64_t next_expiry_ms;
    int64_t next_recovery_ms; /* Background recovery backs off after a failure. */
    int64_t next_warning_ms;  /* Repeating warnings are rate limited. */
    struct log_sweep flush_sweep, retention_sweep, expiry_sweep, clean_sweep, space_sweep;
    uint32_t flushes;                /* Logs for which flush_sweep has started a job. */
    bool flush_timed;                /* flush_sweep was started by the checkpoint interval. */
    struct list expiring;            /* Logs whose producer ids are being expired. */
    struct log_sweep expiring_sweep; /* Over the producers of the first of them. */
    struct log *clean_best;          /* The most urgent log that clean_sweep has seen; or NULL. */
    uint64_t clean_best_rank;
    uint64_t clean_rate;        /* Bytes per second; 0: no limit. */
    uint64_t clean_slice_bytes; /* Read and written by the last slice of a compaction, */
    int64_t clean_slice_ms;     /* which began at this monotonic time. */
    bool clean_was_overdue;     /* The last log was chosen with max.compaction.lag.ms passed. */
};

/* ---- shared helpers, by file ------------------------------------------------------------------
 */

/* log.c */
struct segment *log_active(const struct log *log);
uint32_t log_segment_floor(const struct log *log, int64_t offset); /* Index; UINT32_MAX: none. */
MUST_USE int log_usable(struct log *log); /* LOG_OK when READY; else what to answer. */
void log_tell(struct log *log, int events);
void log_fail(struct log *log, int error); /* The log is broken from now on. */
void log_hint_add(struct log *log, const struct log_hint *hint);
void log_hints_drop(struct log *log, const struct segment *segment); /* NULL: all. */
struct disk_path log_folder(const struct log *log);
struct disk_path log_path(const struct log *log, const char *name);
void log_raise_start(struct log *log, int64_t offset);
void log_deliver(struct log *log);

/* segment.c */
struct segment_name {
    char text[64];
};
struct segment_name segment_file_name(int64_t base, const char *suffix);
/* The other way: the suffix of a name that begins with an offset in 20 digits; else NULL. */
MUST_USE const char *segment_name_read(const char *name, int64_t *base);
MUST_USE struct segment *segment_new(struct mem *mem, struct log *log, int64_t base);
void segment_free(struct mem *mem, struct segment *segment); /* Also drops its file. */
void segment_snapshot_free(struct mem *mem, struct segment *segment);
MUST_USE bool segment_push(struct mem *mem, struct log *log, struct segment *segment);
struct disk_path segment_path(const struct segment *segment); /* Of its .log file. */
/* Create the .log file of a segment that nothing writes to, and sync its name. 0 or -errno. Blocks.
 */
MUST_USE int segment_create_empty(struct io *io, const struct log *log, int64_t base);
/* Open the segment's file. LOG_OK, LOG_E_MEMORY, -errno, or LOG_LATER: jobs hold the whole file
 * cache, and LOG_EVENT_READY follows. */
MUST_USE int segment_file(struct segment *segment, bool create);
/* The same for callers that bound their own files: never LOG_LATER. */
MUST_USE int segment_file_now(struct segment *segment, bool create);

/* What the index rules work on: a segment's own, or a job's. */
struct segment_indexes {
    int64_t base;
    struct index *offsets;
    struct index *times;
    struct segment_times *most;
};
/* Take in a batch at `at_bytes`; `due`: it gets an entry. Room for one entry each is reserved. */
void segment_index_batch(const struct segment_indexes *indexes,
                         const struct batch_header *header,
                         uint32_t at_bytes,
                         bool due);
void segment_index_last_time(const struct segment_indexes *indexes); /* The closing entry. */
void segment_note(struct segment *segment, const struct batch_header *header, uint32_t at_bytes);
/* The same for a job, which may not read the log's config. */
void segment_note_every(struct segment *segment,
                        uint32_t interval_bytes,
                        const struct batch_header *header,
                        uint32_t at_bytes);
MUST_USE bool segment_note_reserve(struct mem *mem, struct segment *segment, uint32_t batches);
void segment_finish_times(struct segment *segment);
int64_t segment_jitter(struct log *log);
uint32_t segment_relative(const struct segment *segment, int64_t offset);

/* file.c */
void log_file_hold(struct log_file *file);
void log_file_release(struct log_file *file);
void log_file_drop(struct segment *segment); /* The segment keeps it no longer. */
MUST_USE int log_file_open(struct logs *logs,
                           struct segment *segment,
                           const char *path,
                           bool create);
void log_file_used(struct log_file *file);
void log_file_set_dirty(struct log_file *file, bool dirty);
void log_metadata_close(struct log *log); /* Close `metadata_file` if it is open. */
/* Reread the descriptor limit. */
void log_files_resize(struct logs *logs);
/* After a shortage: close every idle file. */
void log_files_shed(struct logs *logs);
/* May the log open a file for reading? If not it gets LOG_EVENT_READY later. */
MUST_USE bool log_files_admit_read(struct log *log);
/* May another file be held by a read range that the caller can do without? */
bool log_files_admit_range(const struct logs *logs);
/* May the log write to `file` (NULL: one that is not open)? If not it is queued, and
 * log_writes_submit() is called in its turn. */
MUST_USE bool log_files_admit_write(struct log *log, const struct log_file *file);
/* Make room for up to `wanted` files of a recovery group. Returns how many, at least 1. */
uint32_t log_files_reserve_recovery(struct logs *logs, uint32_t wanted);
void log_files_turn(struct logs *logs);

/* work.c */
void log_work_add(struct log *log, struct log_work *work);
/* The same after a backoff, if the previous attempt failed with `error` (-errno, or 0). */
void log_work_add_retry(struct log *log, struct log_work *work, int error);
int64_t log_works_turn(struct logs *logs, int64_t now_ms); /* Returns the next deadline. */

/* load.c */
MUST_USE int log_load_start(struct log *log);
bool log_load_is_grouped(const struct log *log); /* Would its next load join a recovery group? */

/* load_group.c */
#define LOG_RECOVERY_GROUP_MAX 512u
void logs_recovery_turn(struct logs *logs); /* logs->recovery_queue must not be empty. */

/* look.c, read.c */
struct read_find {
    bool by_position;  /* First batch that ends behind `position`; else */
    uint32_t position; /* the first whose last offset is at least `offset`. */
    int64_t offset;
    int64_t expect_last; /* If >= 0: last offset of the first batch, as the index has it. */
    int64_t least;       /* No base offset lies below. */
    int64_t end;         /* All batches end below this offset; 0: not known. */
    uint32_t at_bytes;   /* Found: where it begins, its size, its offsets. */
    uint32_t batch_bytes;
    int64_t base_offset;
    int64_t last_offset;
    uint32_t prefetch_bytes; /* A job first reads this much in front of `at_bytes`. */
};
#define READ_BAD_INDEX 1000 /* Of read_walk(): the first batch is not the index entry's. */
/* log_read() of a ready log, also below its start offset. */
MUST_USE int log_read_segments(struct log *log, const struct log_read *in, struct log_range *out);
MUST_USE int read_walk(struct scan *scan, struct read_find *find);
MUST_USE int look_start(struct log *log, struct segment *segment, const struct read_find *find);

/* A log's lookup job, at most one at a time; lives in the struct of who runs it. */
struct look_job {
    struct io_op op;
    struct log *log;
    struct segment *segment; /* To be found again by look_ended, not used by the job. */
    int64_t base;            /* The segment's. */
    bool read_only; /* Only reads an open file, so it need not run in order with other jobs. */
    struct memory_share memory;
};

/* May a lookup of `segment` begin? LOG_OK, or LOG_LATER: the end of what is in the way tells
 * (READY). LOG_E_MEMORY or -errno: how the last one failed, told once. */
MUST_USE int look_may(struct log *log, const struct segment *segment);

/* Begin: `run` in a job with `job->op`, then `done`, which calls look_ended. */
void look_begin(struct look_job *job,
                struct log *log,
                struct segment *segment,
                int64_t (*run)(struct io *io, void *argument),
                void (*done)(struct io_op *op));

/* The job has ended: the segment it was of; NULL: it is not there any more. */
struct segment *look_ended(struct look_job *job);

uint64_t look_bytes(const struct segment *segment);
void look_forget(struct segment *segment); /* Off the list of what may be unloaded. */
void look_trim(struct logs *logs);

/* look_txns.c: hold the segment's aborted transactions against its batches. LOG_LATER: READY tells;
 * then ask again. LOG_E_MEMORY, or -errno. */
MUST_USE int look_txns_start(struct log *log, struct segment *segment);

/* load.c */
void log_unload(struct log *log);
void log_load_report(struct log *log);

/* query.c */
void log_queries_turn(struct log *log);       /* Go on with what waits. */
MUST_USE int log_times_load(struct log *log); /* Know each segment's first and largest timestamp. */

/* roll.c */
MUST_USE int log_roll_to(struct log *log, int64_t base);
/* Make a new segment the active one, which the log then owns. False: no memory. */
MUST_USE bool log_roll_into(struct log *log, struct segment *segment);
void log_seal_if_synced(struct segment *segment); /* After its indexes or its bytes were synced. */
void log_seal_remaining(struct log *log); /* Segments whose sealing failed or was skipped. */
void log_make_start(struct log *log);     /* The folder and partition.metadata. */
#define LOG_METADATA_BYTES 64u
uint32_t log_metadata_print(struct uuid topic_id, char text[LOG_METADATA_BYTES]); /* Its size. */

/* append.c */
void log_take_batch(struct log *log, const struct batch_header *header, struct view batch);

/* names.c */
struct names_folder {
    enum { NAMES_PARTITION, NAMES_DELETE, NAMES_STRAY, NAMES_FUTURE, NAMES_SKIP, NAMES_BAD } kind;
    struct view topic; /* Of the name. */
    int32_t partition;
    struct uuid aside_id; /* Of what is not NAMES_PARTITION. */
};
struct names_folder names_parse(const char *name);
/* The part of `topic` that fits into the name of its -delete directory. */
struct view names_deleted_topic(struct view topic, int32_t partition);
struct disk_path log_aside(const struct log *log, const char *suffix); /* folder.UUID-suffix */

/* change.c */
enum change_kind { CHANGE_TRUNCATE, CHANGE_RESTART };
void logs_changes_turn(struct logs *logs);
void log_change_done(struct log *log, int result); /* Ends the log's change task, if it has one. */

/* space.c */
void logs_space_open(struct logs *logs);
void log_set_size(struct log *log, uint64_t size_bytes); /* Keeps logs->space_used in step. */
int64_t logs_space_turn(struct logs *logs, int64_t now_ms);
MUST_USE int logs_space_admit(struct logs *logs, const struct log_append *in);

static inline bool logs_counts_space(const struct logs *logs)
{
    return logs->space_max > 0;
}

/* replica.c */
/* A map key in `key`, which has room for TOPIC_NAME_MAX + 4 bytes. */
struct view log_key(uint8_t *key, struct view topic, int32_t partition);
/* A partition's folder gets another name: for its deletion, or as a stray's. */
struct log_put_aside {
    struct disk_path from, to;
    struct disk_path stand_in; /* Of a stray; else empty. */
    struct disk_path directory;
};
/* What a job needs. */
void log_put_aside_fill(struct log_put_aside *aside, const struct log *log, bool stray);
/* In a job. A checkpoint may still name a stray when a crash comes: until it is without the name an
 * empty folder NAME.UUID-delete stands in, which says so to the next start. It is there, durably,
 * before the folder has its new name. 0 or -errno. */
MUST_USE int log_put_aside_run(struct io *io, const struct log_put_aside *aside);
/* In the shard, afterwards: let what is to be deleted be deleted. False: no memory. */
MUST_USE bool log_put_aside_doom(const struct log *log, const struct log_put_aside *aside);
MUST_USE struct log *log_new(struct log_directory *directory, struct view topic, int32_t partition);
/* The same for the copy that a move makes. */
MUST_USE struct log *log_new_future(struct log_directory *directory,
                                    struct view topic,
                                    int32_t partition);
void log_free(struct log *log);
bool log_name_taken(const struct log *log);
bool logs_gone_turn(struct logs *logs); /* Returns whether more can be done now. */
void log_report_stray(const struct log *log);

/* parts.c: several shards with the same directories. */
struct parts_lines {
    uint8_t *text; /* NULL: none. */
    uint32_t size_bytes;
    uint32_t count;
    bool received;            /* The shard has sent lines since the start. */
    uint64_t barrier;         /* The shard's barrier that `text` covers, */
    uint64_t writing;         /* that the write in progress covers, */
    _Atomic uint64_t durable; /* and that is on disk. The shard itself reads this. */
};
bool parts_first(const struct logs *logs);      /* Has it what a directory has once? */
uint32_t parts_others(const struct logs *logs); /* How many parts there are beside this one. */
bool parts_owns(const struct logs *logs, struct view topic, int32_t partition);
MUST_USE bool parts_init(struct logs *logs);
void parts_free(struct logs *logs);
/* Not the first one, at start: take over what the first has found of the directories. */
void parts_inherit(struct logs *logs);
/* The first shard's copy of the directory. Other shards may use only its atomic fields. */
struct log_directory *parts_shared(const struct log_directory *directory);
/* The lines that the first shard keeps for shard `part`. */
struct parts_lines *parts_lines_of(const struct log_directory *directory,
                                   uint32_t kind,
                                   uint32_t part);
/* Not the first one, while all shards rest: give the first the lines of all files. */
MUST_USE bool parts_give(struct logs *logs);
/* Of the first: how many lines the others have in this file, and these. */
uint32_t parts_count(const struct log_directory *directory, uint32_t kind);
void parts_add(const struct log_directory *directory, uint32_t kind, struct sink *out);

/* tasks.c */
void logs_tasks_start(struct logs *logs, int64_t now_ms);
int64_t logs_tasks_turn(struct logs *logs, int64_t now_ms);
int64_t log_recovery_point(const struct log *log);
/* It waits for its recovery, before its first use or in the background; it has it behind it, or is
 * gone. As long as one waits there is no clean mark. */
void log_recover_later(struct log *log);
void log_recover_over(struct log *log);
void log_epochs_flush(struct log *log);

/* resume.c: let the log write what a recovery needs to begin near its end, if that is due; `timed`:
 * less growth is enough. Returns whether a work was started. */
bool log_resume_write(struct log *log, bool timed);

/* Unlink the snapshots below an offset that are no segment's, but the newest `keep`. Blocks. */
MUST_USE int log_resume_drop(struct io *io, const struct log *log, int64_t below, uint32_t keep);

/* move.c */
int64_t logs_moves_turn(struct logs *logs, int64_t now_ms);
void log_move_resume(struct log *log, struct log *future); /* No memory: at the next start. */
/* The log is deleted, or cut: its move is over, the copy goes. True: not before the renaming that
 * runs is done. */
bool log_move_abort(struct log *log);
void logs_moves_abandon(struct logs *logs);
void log_move_end(struct log_move *move, enum log_move_event event); /* The struct goes. */
void log_move_done(struct log_move *move); /* Well; the copy is no more. */
void log_move_free(struct log_move *move);
void log_thaw(struct log *log);

/* move_seed.c: let the empty, closed `future` start at the segment of `log` that holds the log
 * start offset. LOG_OK, LOG_E_BUSY or LOG_E_MEMORY. */
MUST_USE int move_seed(const struct log *log, struct log *future);
/* Whether compaction may have removed batches after `offset`. */
bool move_is_compacted(const struct log *log, int64_t offset);

/* move_swap.c: each starts a job, or lets the move pause. */
void move_paths_free(struct log_move *move);
void move_prepare(struct log_move *move);
void move_swap(struct log_move *move);

/* write.c */
MUST_USE bool log_write_reserve(struct logs *logs); /* The next log_write_room() cannot fail. */
MUST_USE struct log_write *log_write_room(struct log *log, struct segment *segment);
void log_write_put(struct log_write *write,
                   struct buf *buf,
                   struct iovec piece,
                   int64_t offset_end);
void log_writes_submit(struct log *log);
void log_writes_drop(struct log *log);
void log_writes_retry(struct log *log); /* Submit again in a later iteration. */

/* commit.c */
int64_t log_directory_turn(struct log_directory *directory, int64_t now_ms);
void log_names_dirty(struct log *log);
void log_unsynced_drop(struct segment *segment);

/* ballast.c */
void log_directory_full(struct log_directory *directory);
/* LOG_OK if the log directory has space for this append. */
MUST_USE int log_ballast_admit(const struct log *log, const struct log_append *in);
MUST_USE int log_ballast_take(struct log_directory *directory); /* At start. 0 or -errno. */
/* A plain file of the directory, at start: a ballast that another shard has left is removed. False:
 * the directory has failed. */
MUST_USE bool log_ballast_left(struct log_directory *directory,
                               const char *name);       /* Blocks: at start. */
void log_ballast_free(struct log_directory *directory); /* Blocks: at the end. */
int64_t log_ballast_turn(struct log_directory *directory, int64_t now_ms);

/* manager.c */
void logs_say(struct logs *logs, const char *format, ...) PRINTF(2, 3);
/* Not hot: of segments, not of appends. */
void log_debug(const struct log *log, const char *format, ...) PRINTF(2, 3);
