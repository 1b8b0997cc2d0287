/* activity.h - sync times and probes of a log directory, from which the broker derives its health.
 * Times are monotonic milliseconds. Thread: the shard's. */
#pragma once

#include "base/histogram.h"
#include "io/io.h"

struct log_directory;
struct logs;

struct log_activity {
    struct log_directory *directory;
    int64_t probe_started_ms;
    struct io_op probe;
};

struct log_sync_stats {
    struct histogram durations;    /* Of the file syncs of each commit. */
    struct logs_sync_watch *watch; /* Or NULL. */
};

struct logs_sync_watch {
    /* A commit or a probe has ended. The duration does not include waiting for a thread. */
    void (*synced)(struct logs_sync_watch *watch, uint32_t directory, int64_t duration_ms);
};

/* Borrowed for the life of the logs. */
void logs_watch_syncs(struct logs *logs, struct logs_sync_watch *watch);

/* When the oldest running commit or probe began. INT64_MAX: none runs. */
int64_t logs_dir_sync_started_ms(const struct logs *logs, uint32_t index);

struct io_device *logs_dir_device(const struct logs *logs, uint32_t index);

/* Whether this shard rejects clients' appends because of dohle.disk.max.bytes. */
bool logs_at_limit(const struct logs *logs);

/* Write and sync a temporary file, to time that and to see whether the disk is full. Does nothing
 * while a probe runs, while the logs stop, or if the directory is offline. */
void logs_dir_probe(struct logs *logs, uint32_t index);

/* New replicas go to the directories with the lowest `rank`, which is 0 at first. The backlog of a
 * `stalled` one does not make logs_dir_busy() true: that would stop the other directories too. */
void logs_dir_judge(struct logs *logs, uint32_t index, uint8_t rank, bool stalled);
bool logs_dir_stalled(const struct logs *logs, uint32_t index);

/* Private to src/log: a commit or a probe has ended. */

void log_directory_synced(struct log_directory *directory, int64_t duration_us);
