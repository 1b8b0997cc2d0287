/* activity.h - the syncs of a log directory, for whoever judges its disk, and what follows from the
 * judgement. Times are monotonic milliseconds. Thread: the logs' shard. */
#pragma once

#include "io/io.h"

struct log_directory;
struct logs;

/* Part of a struct log_directory. */
struct log_activity {
    int64_t commit_started_ms, probe_started_ms;
    struct io_op probe;
    uint8_t rank;
    bool stalled;       /* Until the running sync ends. */
    struct list parked; /* Logs taken out of logs->write_queue meanwhile. */
};

struct logs_sync_watch {
    /* A commit or a probe has ended. The duration does not include waiting for a thread. */
    void (*synced)(struct logs_sync_watch *watch, uint32_t directory, int64_t duration_ms);
};

/* Borrowed for the life of the logs. */
void logs_watch_syncs(struct logs *logs, struct logs_sync_watch *watch);

/* When the oldest running commit or probe began. INT64_MAX: none runs. */
int64_t logs_dir_sync_started_ms(const struct logs *logs, uint32_t index);

/* Whether dohle.disk.max.bytes makes this shard refuse the appends of clients. */
bool logs_at_limit(const struct logs *logs);

/* Write and sync a temporary file, to time that and to see whether the disk is full. Does nothing
 * while a probe runs, while the logs stop, or if the directory is offline. */
void logs_dir_probe(struct logs *logs, uint32_t index);

/* New replicas go to the directories with the lowest `rank`, which is 0 at first. The backlog of a
 * `stalled` one does not make logs_dir_busy() true: that would stop the other directories too. */
void logs_dir_judge(struct logs *logs, uint32_t index, uint8_t rank, bool stalled);
bool logs_dir_stalled(const struct logs *logs, uint32_t index);

/* The rest is for this folder. */

void log_directory_synced(struct log_directory *directory, int64_t duration_us);

/* io_job() on the directory's own worker thread. */
void log_directory_job(struct log_directory *directory,
                       struct io_op *op,
                       int64_t (*run)(struct io *io, void *argument),
                       void *argument);
