/* log_manager.h - all logs of one shard, with their directories, commits and checkpoints.
 *
 * Shards share the log directories. Each has its own `struct logs` for the partitions that it owns
 * (struct logs_part). The first shard also holds the locks and writes meta.properties, the clean
 * shutdown file and the checkpoint files; the others send it their checkpoint lines.
 *
 * logs_open() lists the partitions without loading any. The shard then calls logs_turn() before
 * each io_turn(), and finally logs_stop() and logs_close().
 *
 * Memory: from io_mem(). Thread: the shard's. */
#pragma once

#include "log/log.h"
#include "log/log_removal.h"
#include "sys/say.h"

struct logs;

enum log_ack {
    LOG_ACK_SYNC,       /* dohle.ack.durability=sync: commit at once. */
    LOG_ACK_REPLICATED, /* =replicated: commit by size and age; written records are acknowledged. */
};

/* One shard's lines of a checkpoint file, without the header. */
struct logs_lines {
    uint32_t part; /* The sending shard. */
    uint32_t directory;
    uint32_t kind; /* An enum checkpoint_kind. */
    uint32_t count;
    uint64_t barrier; /* The sender's latest checkpoint barrier that the lines cover. */
    struct view text; /* Borrowed for the call. */
    uint64_t round;   /* In which they were collected (log_rounds.h); 0: at startup or shutdown. */
};

struct logs_part {
    uint32_t index; /* 0 is the first shard. */
    uint32_t count;
    struct logs *first; /* On the others: the first shard's logs, which outlive them. */
    /* Whether this shard owns the partition. The answer must not change. */
    bool (*owns)(void *context, struct view topic, int32_t partition);
    /* On the other shards, called from logs_turn(): pass these lines to logs_take_lines() on the
     * first shard, in order. Lost lines are sent again. */
    void (*tell)(void *context, const struct logs_lines *lines);
    void *context;
};

struct logs_options {
    const char *const *paths; /* log.dirs, absolute. Borrowed for the call; paths are copied. */
    uint32_t path_count;      /* 1 .. LOG_DIRS_MAX. */
    bool last_is_metadata; /* The last path is a separate metadata.log.dir: it has no replicas. */
    bool has_peers; /* Other nodes may wait: commits and the metadata log get their own threads. */
    int32_t node_id;
    enum log_ack ack;
    uint32_t open_files_max;     /* Size of the file cache. 0: from io_disk_files_max(). */
    uint32_t unsynced_max_bytes; /* This shard's, per directory. 0: from LOG_UNSYNCED_MAX. */
    bool start_reserve;          /* Keep space for a start on a full disk. */
    uint64_t journal_bytes; /* Per directory, of all shards. 0: no journal. Needs LOG_ACK_SYNC. */
    /* 0: the journal is created at startup. Otherwise only on XFS, ext4 and APFS, once segments are
     * synced this often for small appends. */
    uint32_t journal_syncs_per_s;
    uint64_t disk_max_bytes; /* dohle.disk.max.bytes: of all segments together. 0: no bound. */
    int64_t retention_interval_ms;  /* log.retention.check.interval.ms. 0: 300000. */
    int64_t initial_delay_ms;       /* log.initial.task.delay.ms: of the first check. 0: 30000. */
    int64_t expiry_interval_ms;     /* producer.id.expiration.check.interval.ms. 0: 600000. */
    int64_t checkpoint_interval_ms; /* log.flush.offset.checkpoint.interval.ms. 0: 60000. */
    /* Growth of an active segment between two resume points. 0: LOG_RESUME_BYTES. */
    uint32_t resume_bytes;
    int64_t high_watermark_interval_ms; /* replica.high.watermark.checkpoint.interval.ms. 0: 5000 */
    int64_t cleaner_backoff_ms;         /* log.cleaner.backoff.ms. 0: 15000. */
    uint32_t cleaner_map_bytes; /* log.cleaner.dedupe.buffer.size. 0: LOG_CLEANER_MAP_BYTES. */
    bool cleaner_off;           /* log.cleaner.enable=false, for tests. */
    struct log_config config;   /* For partitions that nobody has configured yet. */

    /* NULL if there is only one shard. Borrowed, with its context, for the life of the logs. */
    const struct logs_part *part;

    /* Whether another broker has the partition's records. A journal then does not wait for its
     * missing files. Called only within logs_open(). May be NULL. */
    bool (*has_other_copy)(void *context, struct view topic, int32_t partition);
    void *copy_context;

    /* Receives messages for the operator, in lower case and without a full stop. May be NULL. */
    void (*say)(void *context, const char *text);
    void *context;
    const struct say *tell; /* Receives debug messages. May be NULL. */
};

enum logs_result {
    LOGS_OK = 0,
    LOGS_E_LOCKED,      /* Another process holds the directory. */
    LOGS_E_FORMAT,      /* No directory has a meta.properties. */
    LOGS_E_META,        /* A meta.properties is invalid or belongs to another node or cluster. */
    LOGS_E_DIRECTORIES, /* No directory is usable. */
    LOGS_E_MEMORY,      /* Out of memory or file descriptors. */
};

/* Open all directories. One that cannot be read goes offline. One without meta.properties is
 * formatted, if another has the file. Journals that a crash has left are replayed, whatever the
 * options are. Problems are reported through `say`. Returns an enum logs_result. Blocks:
 * O(partitions + journal size). */
MUST_USE int logs_open(struct io *io, const struct logs_options *options, struct logs **out);

/* Submit writes, start commits and run due tasks. Returns the deadline for io_turn(), in monotonic
 * milliseconds. O(logs used in this turn). */
int64_t logs_turn(struct logs *logs);

/* Set log.cleaner.backoff.ms. */
void logs_clean_every(struct logs *logs, int64_t backoff_ms);

/* From now on the node's offset maps take at most `map_bytes` together, and its compactions read
 * and write at most `bytes_per_second` on average (0: no limit). Call it on every shard. */
void logs_clean_limit(struct logs *logs, uint32_t map_bytes, uint64_t bytes_per_second);

/* Set log.cleaner.threads: so many shards compact at a time, with equal offset maps. */
void logs_clean_threads(struct logs *logs, uint32_t count);

/* Nothing is in flight and all records are durable. After logs_stop(), they are also flushed. */
bool logs_idle(const struct logs *logs);

/* Clean shutdown. After logs_stop(), appends get LOG_E_BUSY; keep calling logs_turn() and io_turn()
 * until logs_idle(). logs_close() then writes the indexes, producer snapshots, checkpoints and
 * clean shutdown files, and frees everything. It blocks. If the logs are not idle, it writes
 * nothing, like a crash. `broker_epoch` goes into the clean shutdown file; -1 if unknown. Both
 * accept NULL. */
void logs_stop(struct logs *logs);
void logs_close(struct logs *logs, int64_t broker_epoch);

/* logs_close() for the other shards, before the first one's and while no shard runs. A directory
 * gets its clean shutdown file only if every shard has closed it cleanly. */
void logs_close_part(struct logs *logs);

/* On the first shard: replace another shard's checkpoint lines. False: no memory, and the old lines
 * stay. */
MUST_USE bool logs_take_lines(struct logs *logs, const struct logs_lines *lines);

/* Free everything without writing, as a crash would. No job may be in flight. */
void logs_abandon(struct logs *logs);

/* ---- directories ----------------------------------------------------------------------------- */

struct log_dir_info {
    const char *path;         /* Lives as long as the logs. */
    struct uuid directory_id; /* Zero if it could not be read. */
    int error;                /* 0: online; else -errno of the failure that took it offline. */
    bool full;                /* Appends get LOG_E_FULL. */
    bool clean;               /* It had the clean shutdown file at startup. */
    bool cordoned;            /* Gets no new replicas. */
    uint32_t partitions;      /* Replicas in it. */
    uint32_t unrecovered;     /* Of these, not yet recovered after an unclean shutdown. */
    uint64_t unsynced_bytes;  /* Appended and not yet flushed. */
    uint64_t commits;         /* Completed group commits, including those of the journal. */
    uint64_t commit_files;    /* Files that they have synced. */
    uint64_t journal_commits;
    uint64_t bypassed_commits; /* They synced segments, because the journal was saturated. */
    uint64_t journal_bytes;    /* On the first shard: the size of the journal. 0: there is none. */
};

/* Excludes a separate metadata directory, whose index is this number. */
uint32_t logs_dir_count(const struct logs *logs);
void logs_dir_info(const struct logs *logs, uint32_t index, struct log_dir_info *out);
void logs_dir_cordon(struct logs *logs, uint32_t index, bool cordoned);

/* For BrokerRegistration: the broker epoch in the clean shutdown files, if every directory is
 * online and has the same one. Otherwise -1. */
int64_t logs_previous_broker_epoch(const struct logs *logs);

/* Called once for each directory that goes offline, from logs_turn(). */
struct logs_watch {
    struct list link;
    void (*offline)(struct logs_watch *watch, uint32_t directory);
};
void logs_watch_add(struct logs *logs, struct logs_watch *watch);

/* Take the directory offline because it has failed on another shard with `error` (-errno). */
void logs_dir_fail(struct logs *logs, uint32_t index, int error);

/* True: appends to this directory would still get LOG_E_BUSY. False: they are worth repeating. */
bool logs_dir_busy(const struct logs *logs, uint32_t index);

/* On the first shard: the startup has failed to write to this full directory, so release some of
 * the space that is kept for it. True: try again soon. False: none is left. Blocks. */
bool logs_dir_release_start_reserve(struct logs *logs, uint32_t index);

/* On the first shard: the node has started, so keep that space for the next start. Blocks. */
void logs_started(struct logs *logs);

/* As log_dir_info.full. The first shard is woken when the answer changes. */
bool logs_dir_full(const struct logs *logs, uint32_t index);

/* ---- partitions ------------------------------------------------------------------------------ */

#define LOG_DIRECTORY_ANY UINT32_MAX

/* An empty file in a log directory that a start has formatted, and that may therefore be the mount
 * point of a missing disk. The operator removes it to give that disk up. */
#define LOG_AUTO_FORMAT_NAME "dohle-formatted-at-startup"

/* An empty file in a log directory that was added to used ones, and may replace a lost disk. */
#define LOG_NEW_DIRECTORY_NAME ".dohle-new-directory"

struct logs_replica {
    struct view topic;
    int32_t partition;
    struct uuid topic_id;            /* Zero: not checked (and not written to a new one). */
    const struct log_config *config; /* NULL: the default. Copied. */
    /* Index, or LOG_DIRECTORY_ANY: the online, not cordoned one with the fewest partitions. Only
     * for a new replica. */
    uint32_t directory;
    struct uuid assigned; /* Its directory ID in the cluster metadata, or zero. */
    bool is_new;          /* The controller has just assigned it, so it has no files. */
    bool sole;            /* The partition has no other replica. */
    bool not_replaced;    /* `assigned` is a real log directory, and no new one replaces it. */
    bool on_disk;         /* It is the metadata log, whose directory exists but is not listed. */
    bool recover;         /* With `on_disk`: recover it even after a clean shutdown. */
};

/* Find the replica's log, or create one whose files appear with its first append. A directory with
 * another topic ID is renamed to -stray when the log is loaded, and the log starts empty.
 *
 * - LOG_OK: `*out` is set, and valid until logs_remove().
 * - LOG_E_DAMAGED: the partition is lost: it is not new, a checkpoint names it, and it has no
 *   directory, not even a -delete one. Or its directory was set aside as unassigned. Or it is
 *   the sole replica, and its log directory may be unmounted (LOG_AUTO_FORMAT_NAME) or was
 *   dropped from log.dirs.
 * - LOG_E_MEMORY.
 * - -errno: its directory, or every directory, is offline. */
MUST_USE int logs_replica(struct logs *logs, const struct logs_replica *in, struct log **out);

/* A partition for which logs_replica() returned LOG_E_DAMAGED has been deleted: drop it from the
 * checkpoints. Does nothing for any other partition. */
void logs_forget_missing(struct logs *logs, struct view topic, int32_t partition);

/* The partition's log, or NULL. O(1). */
struct log *logs_find(const struct logs *logs, struct view topic, int32_t partition);

/* The future replica of a partition that is being moved, or NULL. O(1). */
struct log *logs_find_future(const struct logs *logs, struct view topic, int32_t partition);

/* Call `each` for every log, in a deterministic order, until it returns false. It may delete the
 * log. */
void logs_each(struct logs *logs, bool (*each)(void *context, struct log *log), void *context);

/* Remove a replica, and report it. If the reason keeps the files, its directory is renamed to
 * -stray and left for the operator. Otherwise it is renamed to -delete, and removed after
 * file.delete.delay.ms (at once on a full disk). Either way it is dropped from the checkpoints, and
 * its watchers get LOG_EVENT_FAILED. The pointer is invalid once `task`, which may be NULL, is
 * done. The name may be used again at once. */
void logs_remove(struct logs *logs,
                 struct log *log,
                 enum log_removal_reason reason,
                 struct log_task *task);

/* The topic of `deleted` was deleted before its logs were used. Delete the partition's log and its
 * future replica after `delay_ms`, but only those whose directory has that topic ID. Blocks. */
void logs_remove_if_of_topic(struct logs *logs,
                             const struct logs_replica *deleted,
                             int64_t delay_ms);

/* ---- moves ----------------------------------------------------------------------------------- */

/* AlterReplicaLogDirs (KIP-113). A future replica in the target directory is filled while appends
 * continue. When it has caught up, appends pause, the rest is copied, the listener records the new
 * directory, and both directories are renamed. A move continues after a restart. A shard copies one
 * replica at a time. */

enum log_move_event {
    LOG_MOVE_BEGUN,  /* Started or resumed. */
    LOG_MOVE_READY,  /* The copy is complete: record the directory, then call logs_move_go(). */
    LOG_MOVE_DONE,   /* log_directory() is the new one. */
    LOG_MOVE_ENDED,  /* Cancelled: the log stays, and the future replica is deleted. */
    LOG_MOVE_FAILED, /* The log stays, because a directory or a read has failed. */
};

struct logs_moves {
    /* `directory` is the target. Called from logs_turn() and from the functions below. It may call
     * logs_move_go(). */
    void (*told)(void *context, struct log *log, enum log_move_event event, uint32_t directory);
    /* replica.alter.log.dirs.io.max.bytes.per.second, which all shards share. */
    int64_t (*bytes_per_second)(void *context);
    void *context;
};

/* Set the listener, borrowed for the life of the logs. Without one, moves are not throttled and
 * complete by themselves. */
void logs_moves_follow(struct logs *logs, const struct logs_moves *moves);

/* Move the replica to this directory. A running move to another one is cancelled, or completed
 * first if it is already being recorded.
 *
 * - LOG_OK: the move has begun, or there is nothing to do.
 * - LOG_E_INVALID: the name of the -future directory would exceed 255 bytes.
 * - LOG_E_BUSY: a deleted topic of the same name is still finishing its move.
 * - LOG_E_MEMORY, LOG_E_DELETED, or -errno if either directory is offline. */
MUST_USE int logs_move(struct logs *logs, struct log *log, uint32_t directory);

/* Whether the name of the -future directory fits into 255 bytes. */
bool logs_move_name_fits(struct view topic, int32_t partition);

/* The answer to LOG_MOVE_READY. If the directory could not be recorded, the event is repeated
 * later. Does nothing if the move has ended. */
void logs_move_go(struct log *log, bool recorded);

/* The target directory of its move, or LOG_DIRECTORY_ANY. */
uint32_t log_move_target(const struct log *log);

/* Whether its move is renaming the directories. The target has been recorded, the move can no
 * longer be cancelled, and appends wait for both disks. */
bool log_move_is_swapping(const struct log *log);

/* How many offsets a future replica is behind its log; -1 if there is no such log. */
int64_t log_future_lag(const struct log *future);
