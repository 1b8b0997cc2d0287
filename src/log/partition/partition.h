/* partition.h - one partition's log: its state, its offsets and its watchers.
 *
 * While it is loaded:
 * - start <= local_start <= watermark <= end, and
 *   flushed <= durable <= written <= end;
 * - it has at least one segment, their base offsets rise, and only the last is appended to;
 * - every byte that is not written yet is in `writes`, in order.
 *
 * Only update.c changes the offsets, `epochs` and `producers`. Thread: the shard's, except that the
 * load job owns the segments, offsets, epochs and producers of a LOG_LOADING log. */
#pragma once

#include "log/format/gap_evidence.h"
#include "log/partition/epochs.h"
#include "log/partition/producers.h"
#include "log/segment/segment.h"
#include "log/shard/shard.h"

/* partition.c has the table of transitions. */
enum log_state : uint8_t {
    LOG_CLOSED,     /* Only its name and its checkpointed offsets are known. */
    LOG_LOADING,    /* A job reads its files; callers wait. */
    LOG_READY,      /* Serves reads and appends. */
    LOG_FROZEN,     /* A move copies its last records: it serves reads, and changes wait. */
    LOG_SWAPPING,   /* The same while the move renames its directory, so paths are unstable. */
    LOG_TRUNCATING, /* Callers wait, and then it is loaded again. */
    LOG_OFFLINE,    /* Failed with `error`, until the node restarts. */
    LOG_DELETED,    /* Freed as soon as nothing uses it. */
};
#define LOG_STATES (LOG_DELETED + 1)

enum log_kind : uint8_t {
    LOG_KIND_REPLICA,
    LOG_KIND_METADATA, /* The metadata log. It is not in the checkpoint files. */
    LOG_KIND_FUTURE,   /* The copy that a move makes, in a -future directory. */
    LOG_KIND_PROMOTED, /* A former future replica: loading renames its directory. */
};

/* The position of a batch, remembered from an append or a read. */
struct log_hint {
    struct segment *segment; /* NULL: unused. */
    int64_t offset;          /* All batches before `at_bytes` end below this offset. */
    uint32_t at_bytes;       /* The batch here contains `offset` or begins above it. */
    uint32_t batch_bytes;    /* 0: its size and its offsets are not known. */
    int64_t base_offset;
    int64_t last_offset;
};
#define LOG_HINTS 8u

/* How a file compares with memory, once the queued jobs have run. */
enum log_file_state : uint8_t { LOG_FILE_ABSENT, LOG_FILE_CURRENT, LOG_FILE_OUTDATED };

/* What an operator has asked of the next load. */
enum log_next_load : uint8_t {
    LOG_LOAD_PLAIN,
    LOG_LOAD_PUT_BACK,  /* First rename its -stray directory, by `suffix_id`. */
    LOG_LOAD_ACCEPTING, /* Go on without what is missing. */
};

/* See log_topic_id.h. */
enum log_identity : uint8_t { LOG_IDENTITY_KNOWN, LOG_IDENTITY_ASSUMED };

/* Values of log_task.kind. */
enum log_truncation_kind { LOG_TRUNCATE_TO, LOG_TRUNCATE_FULLY, LOG_RESTORE_SNAPSHOT };

/* A node has one for each partition, and most are idle. It must not grow: a node that an earlier
 * release has filled would have no memory left to respond. */
struct log {
    struct map_node node; /* In logs->map; a future replica's key has one more byte. */
    struct logs *logs;
    struct log_directory *directory;
    struct log_config config;
    struct view topic; /* A view of the key. */
    int32_t partition;
    struct uuid topic_id;
    struct uuid suffix_id; /* The UUID in its -future, -delete or -stray name. */
    enum log_identity identity;
    enum log_kind kind;
    enum log_state state;
    int error;          /* If offline: an enum log_result or -errno. */
    uint32_t jobs;      /* Private to jobs.c. */
    uint32_t holds;     /* Jobs and queries that point to it. It is not freed before they end. */
    bool has_dir;       /* Its directory exists. */
    bool configured;    /* It has its topic's config. No record is deleted before that. */
    bool modified;      /* A clean shutdown has files to write for it. */
    bool background;    /* Only a periodic task has used it, so it may be closed again. */
    bool marked_new;    /* It has a creation marker (format/creation_marker.h). */
    bool has_copies;    /* See log_set_has_copies(). */
    bool incoming;      /* See log_set_incoming(). */
    bool queue_running; /* The first of `works` runs or is finishing. */
    enum log_file_state missing_file; /* See missing_head.h. */
    enum log_next_load next_load;

    /* Offsets, leader epochs and producers (update.c). */
    int64_t start;       /* Log start offset: the lowest that clients may read. */
    int64_t local_start; /* Local log start offset: the lowest of those in a local segment. */
    int64_t remote_end;  /* See log_set_remote_end(). */
    struct {             /* See log_recheck_offset(). */
        int64_t wanted_end, passed_end;
    } recheck;
    int64_t watermark;    /* High watermark. */
    int64_t flushed;      /* All below is synced in segment files. Bounds the recovery point. */
    int64_t durable;      /* All below survives a power failure and may be acknowledged. */
    int64_t written;      /* All below is in the page cache and may be read. */
    int64_t end;          /* Log end offset. */
    int64_t unstable_end; /* Below this high watermark, the last stable offset is unknown. */
    struct {
        int64_t end;         /* See log_verified_end(). */
        int64_t trusted_end; /* `end` before healing lowered it; see log_trusted_end(). */
        int64_t stored;  /* The offset that its file has or is being given; 0: write it again. */
        uint64_t copies; /* See log_verified_copies(). */
    } verified;
    struct epochs epochs;
    int64_t epochs_flushed_end; /* leader-epoch-checkpoint has all epochs below this offset. */
    struct producers producers;

    /* Its entries in the checkpoint files while it is not loaded (checkpoint_offsets.c). */
    struct {
        int64_t recovery_point;
        int64_t start; /* -1: none. */
        int64_t watermark;
        int64_t cleaner; /* The first dirty offset, also while it is loaded; -1: none. */
    } checkpoint;

    /* While `start` is above the one in its checkpoint file (stored_start.c). */
    struct {
        struct list link;
        int64_t stored;  /* A restart finds at least this log start offset, */
        int64_t storing; /* and this one once the directory's barrier has passed. */
    } unstored_start;

    /* Segments (segment_list.c). */
    struct segment **segments;
    uint32_t segment_count;
    uint32_t segment_capacity;
    uint64_t unloaded_bytes; /* See log_set_unloaded_size(). */
    uint64_t size_bytes;
    struct log_hint *hints; /* LOG_HINTS entries, or NULL. */
    uint32_t hint_next;
    uint32_t positions_epoch; /* Changes when all its segments are unloaded or replaced. */

    /* Writes (write.c, file_slots.c). */
    bool write_queued;             /* `ready` is on the write queue. */
    bool commit_eager;             /* See log_commit_eagerly(). */
    bool names_dirty;              /* It has directory entries that no commit covers yet. */
    bool unsyncable;               /* Its directory could not be synced: `flushed` stays. */
    uint32_t journaled_segments;   /* Those with entries in the journal. */
    struct list writes;            /* struct log_write, in order. */
    struct list ready;             /* On log_queues.ready or on the write queue. */
    struct list names;             /* On directory->names, or in a commit. */
    struct io_file *metadata_file; /* partition.metadata, until it is synced. */

    /* Reads and events. */
    struct list read_queue; /* On log_queues.read_queue. */
    struct list queries;    /* struct log_query that have not started. */
    struct list watches;    /* struct log_watch. */
    struct list notifying;  /* On log_queues.notifying. */
    int events;             /* Not delivered yet. */
    int lookup_error;       /* Of the last lookup; reported once. */
    int times_error;        /* Of the last log_times_load(); reported once. */
    int32_t emptied_epoch;  /* See log_emptied_epoch(). */

    /* The job queue (jobs.c). */
    struct list works; /* struct log_work. */

    /* The progress of jobs in higher layers: recovery, truncation, retention, compaction, moves. */
    struct log_recovery recovery;
    struct list recovering;    /* Linked while it needs recovery. */
    struct log_losses *losses; /* NULL unless it has lost something (damage.h). */
    struct {                   /* See healing/scrub.c. */
        struct list link;
        int64_t end; /* A scrub that has begun reads the segments that begin below it; else 0. */
        int64_t oldest_wall_ms;   /* Of a closed log: see log_oldest_file_ms(). */
        int64_t done_wall_ms;     /* When its last scrub ended; 0: none has. */
        int64_t offset;           /* That the next one has reached; -1: it has not begun. */
        int64_t sparse_end;       /* See log_sparse_end(). */
        struct held_offsets held; /* Below the active segment. */
        int64_t unreplayed_end;   /* See log_unreplayed_end(). */
    } scrub;
    int64_t
        reload_end; /* Until a load that this process has caused ends: no write below is torn. */
    int open_error; /* The result of a failed load that may be repeated; reported once. */
    int load_error; /* The same as -errno, until the next attempt starts. */
    struct {
        struct list link;
        struct log_task *task; /* NULL: there is no truncation. */
        int64_t recovery_cap;  /* Upper bound of the recovery point. */
    } truncation;
    struct {
        struct list link;
        struct list expiring; /* Linked while its producer IDs are being expired. */
        bool failed;          /* Files of deleted segments remain, so no more are deleted. */
        bool epochs_stale;    /* The stored leader epochs may begin in a deleted segment. */
    } retention;
    struct {
        int64_t keep_deletions_ms; /* See log_keep_deletions(). */
        int64_t retry_ms;          /* Monotonic: no compaction starts earlier. */
        uint32_t waits;            /* Sweeps that found it cleanable since its last compaction. */
        uint16_t failures;         /* Consecutive failed compactions. */
        bool uncleanable;          /* Not compacted until it is healed or the node restarts. */
    } cleaner;
    struct log_move *move; /* Its move to another log directory, or NULL. */
};

/* The logs of a shard that wait for something in this layer. */
struct log_queues {
    struct list notifying;           /* Logs with events to deliver. */
    struct list ready;               /* Logs with writes to submit in this turn. */
    struct list write_queue;         /* Logs waiting for a write slot, by `ready`. */
    const struct log *write_granted; /* The log just taken from write_queue, or NULL. */
    struct list read_queue;          /* Logs waiting to open a segment for reading. */
    struct list deferred;            /* struct log_work that cannot start yet, by `retry_ms`. */
    struct list grouped;             /* struct log_work in or waiting for a recovery group. */
    struct list damaged;             /* struct log_losses that have ranges, or are unstored. */
    int64_t damaged_ms;              /* Monotonic: when one of them needs something. */
    struct list spare_writes;        /* struct log_write, for reuse. */
    uint32_t spare_write_count;
    struct compress_work compress; /* For batches that log_append() validates itself. */
};

/* Whether its segments, offsets, epochs and producers are valid. */
static inline bool log_is_loaded(const struct log *log)
{
    return log->state >= LOG_READY && log->state <= LOG_TRUNCATING;
}

/* Whether changes wait for a move. Reads do not: a hung disk can stall the move for any time, and
 * followers must still be able to catch up and take over. */
static inline bool log_is_frozen(const struct log *log)
{
    return log->state == LOG_FROZEN || log->state == LOG_SWAPPING;
}

static inline bool log_is_readable(const struct log *log)
{
    return log->state == LOG_READY || log_is_frozen(log);
}

/* Whether its log start offset may be below its first segment. Recovery can load a replica before
 * its topic's config is known, and must then preserve what a tiered one needs. */
static inline bool log_may_be_tiered(const struct log *log)
{
    return log->config.remote_storage || (!log->configured && log->kind == LOG_KIND_REPLICA) ||
           (log->config.remote_protected && log->checkpoint.start >= 0);
}

static inline bool log_needs_recovery(const struct log *log)
{
    return !list_empty(&log->recovering);
}

void log_queues_init(struct log_queues *queues, struct mem *mem);
void log_queues_free(struct log_queues *queues, struct mem *mem);

/* Initialize a zeroed log as closed. The caller sets its key, name and kind. */
void log_init(struct log *log, struct log_directory *directory);

/* Take it off every list and free what it owns. No job may be running. */
void log_destroy(struct log *log);

/* Free log_recovery.torn_tail, if there is one. Its directory stays. */
void log_forget_torn_tail(struct log *log);

/* The only way to change `state`. Asserts that the transition is allowed. */
void log_set_state(struct log *log, enum log_state state);

/* As log_open(), but a frozen log gives LOG_LATER too. */
MUST_USE int log_open_for_change(struct log *log);

/* Free its segments, epochs and producers, and make it LOG_CLOSED unless it is offline or deleted.
 */
void log_close(struct log *log);

/* The wall time at which its first segment was created, also once it is closed again. 0: it is
 * empty, or has not been loaded yet. */
int64_t log_oldest_file_ms(const struct log *log);

/* After loading or configuring it: drop the remote offsets of a log that is not tiered, and take a
 * tiered one offline if their leader epochs are lost. */
void log_apply_tiering(struct log *log);

/* Complete the task of a truncation, if there is one. */
void log_truncation_done(struct log *log, int result);

/* Queue a set of enum log_event for its watchers. logs_deliver_events() calls them. */
void log_notify(struct log *log, int events);
void logs_deliver_events(struct logs *logs);

/* Log "partition TOPIC-N " followed by the formatted text. */
void log_report(const struct log *log, const char *format, ...) PRINTF(2, 3);

/* The same at debug level. Not for the append path. */
void log_debug(const struct log *log, const char *format, ...) PRINTF(2, 3);

/* logs_report_removal() for the offsets [first, end) of this log, unless there are none. */
void log_report_removal(const struct log *log,
                        enum log_removal_reason reason,
                        int64_t offset_first,
                        int64_t offset_end,
                        const char *kept_as);
