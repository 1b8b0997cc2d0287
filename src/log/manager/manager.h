/* manager.h - allocates the state of every layer, and connects the layers. Thread: the shard's. */
#pragma once

#include "log/compaction/cleaner.h"
#include "log/directory/activity.h"
#include "log/directory/ballast.h"
#include "log/directory/checkpointer.h"
#include "log/directory/commit.h"
#include "log/directory/flush.h"
#include "log/directory/journal_commit.h"
#include "log/directory/journal_open.h"
#include "log/directory/presence.h"
#include "log/directory/shards.h"
#include "log/healing/healing.h"
#include "log/recovery/recovery.h"
#include "log/replica/replica.h"
#include "log/retention/disk_limit.h"
#include "log/retention/producer_expiry.h"
#include "log/retention/retention.h"
#include "log/segment/file_cache.h"
#include "log/segment/index_cache.h"
#include "log/truncation/truncation.h"

/* What the opaque pointers of a struct log_directory point to. */
struct managed_directory {
    struct log_commit commit, background;
    struct journal_committer journal;
    struct journal_creator journal_creator;
    struct journal_ring journal_ring; /* Only the first shard's is used. */
    struct log_ballast ballast;
    struct log_activity activity;
    struct checkpointer checkpointer;
    struct log_presence presence;
    struct directory_shards shards;
    struct io_file *lock;  /* On the first shard. */
    bool offline_reported; /* To `watches`. */
};

/* The same for struct logs. */
struct log_manager {
    struct logs logs;
    struct file_cache files;
    struct index_cache indexes;
    struct log_queues queues;
    struct log_retention retention;
    struct disk_limit disk_limit;
    struct producer_expiry expiry;
    struct log_recoveries recoveries;
    struct log_cleaner cleaner;
    struct log_healing healing;
    struct log_replicas replicas;
    struct log_truncations truncations;
    struct log_flusher flusher;
    struct log_sync_stats sync_stats;
    struct logs_limits limits;             /* Only the first shard's are used. */
    struct managed_directory *directories; /* One for each of logs.directories. */
    struct list watches;                   /* struct logs_watch. */
    int64_t stop_retry_ms; /* Monotonic: a shutdown waits out a shortage until then; or 0. */
};

static inline struct log_manager *log_manager_of(struct logs *logs)
{
    return container_of(logs, struct log_manager, logs);
}

/* A manager without logs, or NULL. It touches no file. logs_abandon() frees it. */
MUST_USE struct logs *logs_new(struct io *io, const struct logs_options *options);

/* Read how the last run ended and the checkpoint files as a start does, but change no file. Each
 * partition that they name gets a closed log. 0 or -errno. Blocks. */
MUST_USE int log_directory_inspect(struct log_directory *directory);
