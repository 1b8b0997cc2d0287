/* recovery.h - loads logs from their files, and recovers them after an unclean shutdown.
 *
 * A log is loaded at its first use. Those that need recovery are also loaded in the background.
 * Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

#define LOG_RECOVERY_GROUP_MAX 512u

struct log_recoveries {
    struct list pending; /* Logs that need recovery, by `recovering`. */
    uint32_t loading;    /* Load jobs that are queued or running. */
    bool group_running;  /* A recovery group is in flight. */
    int64_t next_ms;     /* Monotonic: background recovery backs off until then. */
};

/* Load a closed log. LOG_OK if it has no directory, LOG_E_MEMORY, or LOG_LATER. */
MUST_USE int log_load_start(struct log *log);

/* Close a log whose leader-epoch-checkpoint has just been written, and load it again. It keeps its
 * leader epochs, and which segments have agreed with them. Returns as log_load_start(). */
MUST_USE int log_reload_start(struct log *log);

/* Load a closed log from `folder` at once, but do not apply the plan. The log becomes ready or
 * offline, and must start no job afterwards. A segment whose file still has the suffix .swap is
 * `swapping`. 0, or -errno about `*path`. Blocks. */
struct log_evidence;
struct log_plan;
MUST_USE int log_load_preview(struct log *log,
                              const char *folder,
                              struct log_evidence *seen,
                              struct log_plan *plan,
                              struct disk_path *path);

/* Whether its next load would join a recovery group. */
bool log_load_is_grouped(const struct log *log);

/* Its next load must recover it. No clean shutdown file is written before that. */
void log_recovery_require(struct log *log);

/* It has been recovered or deleted. */
void log_recovery_done(struct log *log);

/* Load some of the pending logs. Returns the next deadline, in monotonic milliseconds. */
int64_t logs_background_recovery_turn(struct logs *logs, int64_t now_ms);

/* Start the next recovery group. log_queues.grouped must not be empty. */
void logs_recovery_group_turn(struct logs *logs);

/* Write a resume point (resume.c) if the active segment has grown enough; less is enough if
 * `timed`. Returns whether a job was queued. */
bool log_resume_write(struct log *log, bool timed);

/* Unlink the snapshots below an offset that are at no segment's base, except the newest `keep`.
 * 0 or -errno. Blocks. */
MUST_USE int log_resume_drop(struct io *io, const struct log *log, int64_t below, uint32_t keep);
