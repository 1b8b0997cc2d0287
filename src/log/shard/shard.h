/* shard.h - what the logs of one shard share: I/O, memory, options and the log directories.
 *
 * Higher layers keep their own state behind the opaque pointers in these structs. They are not
 * called from below: a lower layer queues a request here, and logs_turn() serves it. The two
 * callbacks in `struct logs` are the only exceptions. Thread: the shard's. */
#pragma once

#include <pthread.h>

#include "base/map.h"
#include "io/budget.h"
#include "io/device.h"
#include "log/format/checkpoint.h"
#include "log/format/disk.h"
#include "log/log_manager.h"
#include "log/log_removal.h"
#include "log/log_rounds.h"
#include "log/shard/backpressure.h"
#include "log/shard/last_writer.h"
#include "log/shard/missing.h"
#include "log/shard/released_writers.h"
#include "log/shard/removal_queue.h"
#include "log/shard/reserve.h"

/* Requests to write a directory's checkpoint files, served by directory/checkpointer.c. */
struct checkpoint_requests {
    bool due[CHECKPOINT_KINDS];
    uint32_t restarts;                   /* Calls of log_checkpoint_restart(). */
    uint64_t barrier;                    /* The latest barrier requested. */
    uint64_t passed;                     /* The latest barrier known to be on disk. */
    uint64_t included[CHECKPOINT_KINDS]; /* The latest barrier that waits for each file. */
    struct list unstored_starts; /* struct log whose log start offset has risen above the file's. */
    uint64_t starts_barrier;     /* The latest barrier that was requested for those. */
};

/* One entry of log.dirs, as one shard sees it. */
struct log_directory {
    struct logs *logs;
    uint32_t index;
    struct uuid id;
    int error;           /* 0, or the -errno that took it offline. */
    bool full;           /* This shard has noticed that the reserve is not whole. */
    bool stalled;        /* The running sync is too slow; other directories must not wait for it. */
    bool cordoned;       /* Takes no new replicas. */
    uint8_t rank;        /* New replicas go to the directories with the lowest rank. */
    uint32_t partitions; /* Of this shard. Changed by log_directory_count(). */
    _Atomic uint32_t node_partitions; /* On the first shard: of all shards. */

    /* Found at startup. */
    enum last_writer last_writer;
    bool clean;                  /* It had the clean shutdown file. */
    bool durable_watermarks;     /* Its high watermarks covered only durable records. */
    bool auto_formatted;         /* It has the file LOG_AUTO_FORMAT_NAME. */
    bool marked_new;             /* It has the file LOG_NEW_DIRECTORY_NAME. */
    bool metadata_unrecovered;   /* It holds a metadata log that nobody has asked to recover. */
    _Atomic bool entries_synced; /* A recovery has synced the entries that it had. */
    int64_t previous_epoch;      /* The broker epoch in the clean shutdown file, or -1. */
    uint32_t unrecovered;        /* Logs that still need recovery. */

    /* Input of the next group commit. */
    struct list dirty;        /* struct segment with written bytes that are not flushed. */
    struct list covered;      /* The same, in the journal too, for the background commit. */
    struct list unjournaled;  /* struct log_write that waits for room in the journal. */
    struct list names;        /* struct log with directory entries that are not synced. */
    int64_t dirty_since_ms;   /* Monotonic: since when something waits for a commit. */
    uint64_t unsynced_bytes;  /* Appended and not flushed. */
    uint64_t unwritten_bytes; /* Of those: not in the page cache yet. */
    uint64_t unsynced_max;  /* This shard's share of the limit. At most its share of the reserve. */
    uint64_t unsynced_told; /* What `unsynced_total` has of this shard. */
    _Atomic uint64_t unsynced_total; /* On the first shard: of all shards, roughly. */
    bool commit_wanted;              /* Flush everything without delay. */
    bool commit_postponed; /* The last commit could not open a directory and is repeated. */
    struct list parked;    /* Logs that have left the write queue while it is `stalled`. */

    /* Published by directory/journal_open.c. */
    struct journal_creator *journal_creator; /* Not NULL while it may get a journal. */
    struct log_journal *journal;             /* NULL: it has none. */
    uint64_t journal_bytes;                  /* On the first shard: the size of its file. */
    bool records_removed; /* Records have left a log, so the journal must erase its copies. */

    /* On the first shard: counts the calls of log_set_aside_changed() on all shards. */
    _Atomic uint32_t set_aside_changes;

    struct reserve *reserve; /* That of all shards. */
    uint64_t claimed_bytes;  /* What reserve->claimed_bytes has of this shard. */

    /* Published by directory/ballast.c. */
    uint32_t ballast_round; /* Incremented by each attempt to release or refill the reserve. */
    bool ballast_busy;      /* Such an attempt is running, and writes wait for it. */

    struct backpressure backpressure;
    struct released_writers writers;
    struct io_device *device;
    struct checkpoint_requests checkpoints;
    struct log_missing missing;
    struct log_removals removals;
    struct list strays; /* Private to replica/strays.c. */

    struct log_commit *commit;
    struct log_commit *background;
    struct log_ballast *ballast;
    struct log_activity *activity;
    struct checkpointer *checkpointer;
    struct log_presence *presence;
    struct directory_shards *shards;

    char path[DISK_PATH_MAX / 2];
};

/* Which offsets have changed since their checkpoint files were last scheduled. */
struct changed_offsets {
    bool recovery_points, start_offsets, high_watermarks, cleaner_offsets;
};

/* dohle.disk.max.bytes, enforced by retention/disk_limit.c. */
struct log_space {
    uint64_t max;                  /* Of the node. 0: no limit. */
    uint64_t used;                 /* Sizes of this shard's logs, plus the reserves on the first. */
    struct budget_account account; /* Tells the other shards of `used`, if there is a limit. */
    uint64_t incoming;             /* Sizes of its incoming logs (log_room.h). Not in `used`. */
    uint32_t segment_max;          /* No segment grows beyond this. */
    uint32_t wanted_bytes;         /* The largest append that waits for space. */
    bool full;                     /* Nothing can be deleted, so clients' appends are rejected. */
};

/* What one shard tells the others while the node is near dohle.disk.max.bytes. */
struct log_space_report {
    _Atomic uint64_t oldest; /* The rank of its oldest deletable segment; see disk_limit.c. */
    _Atomic uint32_t wanted_bytes;
};

/* The limits of the node, on which the logs of all shards draw. The first shard allocates them. */
struct logs_limits {
    struct budget compaction_bytes, index_bytes, disk_bytes, incoming_bytes;
    struct rate_limit compaction_rate, move_rate, scrub_rate;
    _Atomic int64_t scrub_reserved_ms; /* Monotonic: until then, only requested scrubs read. */
    struct log_space_report space[NET_SHARDS_MAX];
    _Atomic uint32_t shards_at_disk_limit;
    struct log_move *_Atomic room_holder; /* The move between directories that may use the room. */
    _Atomic uint64_t copy_bytes;          /* Reserved by replica/copy_room.c. */
    _Atomic uint64_t set_aside_bytes;     /* As last listed by replica/inventory.c. */
    _Atomic bool awaits_disk;      /* Partitions are offline until a disk is mounted or given up. */
    _Atomic uint32_t clock_source; /* Private to retention/expiry_clock.c. */
    _Atomic int64_t clock_offset_ms;
    struct rounds rounds[BACKGROUND_TASKS];
    pthread_mutex_t
        placement_lock; /* Held from choosing a new replica's directory to counting it. */
};

struct logs {
    struct io *io;
    struct mem *mem;
    struct logs_options options; /* `paths` is NULL. */
    struct log_directory *directories;
    uint32_t directory_count;
    struct map map;            /* struct log, by log_key(). */
    struct map deleted;        /* Deleted logs whose directory has not been renamed yet. */
    uint32_t deleted_unmapped; /* Such logs that could not be added to the map. */
    uint32_t in_flight;        /* I/O operations and jobs of any kind. */
    struct list feeds;         /* struct logs_feed (directory/pace.h). */
    bool stopping;
    bool retry;              /* Something lacked descriptors or memory: run the next turn soon. */
    int64_t started_ms;      /* Monotonic. */
    int64_t next_warning_ms; /* Monotonic: repeated warnings are suppressed until then. */
    /* Searches by timestamp that the event loop has made itself, and at which monotonic time. */
    uint32_t cached_queries;
    int64_t cached_queries_ms;
    struct changed_offsets changed;
    struct log_space space;
    struct logs_limits *limits;
    uint64_t removal_counts[LOG_REMOVAL_REASONS];

    /* A closed log is being used: log_load_start(). */
    int (*load)(struct log *log);
    /* An operation has failed with ENOSPC: log_directory_full(). */
    void (*disk_full)(struct log_directory *directory);

    struct file_cache *files;
    struct index_cache *indexes;
    struct log_queues *queues;
    struct log_retention *retention;
    struct disk_limit *disk_limit;
    struct producer_expiry *expiry;
    struct log_recoveries *recoveries;
    struct log_cleaner *cleaner;
    struct log_healing *healing;
    struct log_replicas *replicas;
    struct log_truncations *truncations;
    struct log_flusher *flusher;
    struct log_sync_stats *sync_stats;
    struct log_inventory *inventory; /* On the first shard; NULL until it is used. */
};

/* `at_ms` + `delay_ms` (>= 0), or INT64_MAX, for never, on overflow. */
static inline int64_t log_after_ms(int64_t at_ms, int64_t delay_ms)
{
    return at_ms > INT64_MAX - delay_ms ? INT64_MAX : at_ms + delay_ms;
}

static inline bool logs_counts_space(const struct logs *logs)
{
    return logs->space.max > 0;
}

/* What counts against dohle.disk.max.bytes on all shards, without incoming logs. */
static inline uint64_t logs_space_used(const struct logs *logs)
{
    return budget_others(&logs->space.account) + logs->space.used;
}

/* A log was added to the directory (1) or removed from it (-1). */
void log_directory_count(struct log_directory *directory, int change);

/* Open this shard's account with one of logs->limits. */
struct budget_account logs_account(const struct logs *logs, struct budget *budget, uint64_t limit);

/* A partition's map key, built in `key`, which has room for TOPIC_NAME_MAX + 4 bytes. */
struct view log_key(uint8_t *key, struct view topic, int32_t partition);

/* Log a message for the operator. */
void logs_say(struct logs *logs, const char *format, ...) PRINTF(2, 3);

/* Log `could not ACTION "PATH"` for an error (-errno) that takes nothing offline. Rate limited. */
void log_warn(struct logs *logs, int64_t error, const char *action, const char *path);

/* The directory may have gained or lost set-aside records: the first shard lists it again. */
void log_set_aside_changed(struct log_directory *directory);

/* io_job() on the directory's own worker thread. */
void log_directory_job(struct log_directory *directory,
                       struct io_op *op,
                       int64_t (*run)(struct io *io, void *argument),
                       void *argument);

/* Request a barrier. It has passed once the recovery points, log start offsets and high watermarks
 * on disk reflect the present state or a later one. The shard is woken until then. Barrier 0 has
 * always passed. */
uint64_t log_checkpoint_barrier(struct log_directory *directory);
bool log_checkpoint_passed(const struct log_directory *directory, uint64_t barrier);

/* Request a barrier for just this file. It also waits for the earlier barriers. */
uint64_t log_checkpoint_file_barrier(struct log_directory *directory, enum checkpoint_kind kind);

/* Restart the checkpoints that are being collected: a log has changed its key or its directory. */
void log_checkpoint_restart(struct log_directory *directory);

/* Appends wait above so many unsynced bytes. A shard may also use what the others leave of their
 * shares, but only for written bytes: those need neither its memory nor the reserve. */
uint64_t log_unsynced_limit(const struct log_directory *directory);

/* Let the other shards know this one's unsynced bytes. Call it in every turn if there are any. */
void log_unsynced_publish(struct log_directory *directory);

/* The first shard holds the directory locks and writes the files that all shards share. */
bool logs_is_first_shard(const struct logs *logs);
uint32_t logs_other_shards(const struct logs *logs);
bool logs_owns(const struct logs *logs, struct view topic, int32_t partition);

/* The first shard's view of the directory. Other shards may use only atomic fields through it. */
struct log_directory *log_directory_shared(const struct log_directory *directory);
