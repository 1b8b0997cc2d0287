/* commit.h - the group commit of a log directory. Thread: the shard's. */
#pragma once

#include "base/histogram.h"
#include "io/io.h"

struct logs;

struct log_commit {
    struct log_directory *directory;
    struct io_op files_op; /* Syncs `files`. */
    struct io_op names_op; /* Syncs `dirs` and the log directory. */
    uint32_t waiting;      /* How many of the two are in flight. */
    bool running;
    int64_t started_us;      /* Monotonic: when `files_op` began. */
    int64_t gather_until_us; /* Monotonic: the next commit may wait for appends until then; or 0. */
    uint64_t gathered_bytes; /* Unsynced at the last iteration of that wait. */
    int64_t retry_ms;        /* Monotonic: when a postponed commit is repeated. */
    const char *failed_path; /* Set by the job: the directory that it could not open, or NULL. */

    struct list segments; /* struct segment in this commit, by `dirty`. */
    struct io_file **files;
    uint32_t file_capacity;
    uint32_t file_count;
    struct list logs; /* struct log whose directories are in this commit, by `names`. */
    char *dirs;       /* Their paths, each NUL-terminated. */
    uint32_t dirs_size;

    uint64_t total_commits;
    uint64_t total_files;
    uint64_t total_small;    /* Syncs of a segment that a journal would have saved. */
    uint64_t unmarked_bytes; /* Flushed since the recovery points were last written. */
};

void log_commit_init(struct log_directory *directory);
void log_commit_free(struct log_directory *directory);

/* Start a commit if one is due. Returns the next deadline, in monotonic milliseconds. */
int64_t log_commit_turn(struct log_directory *directory, int64_t now_ms);

/* How long the file syncs of each commit took. Borrowed for the life of the logs. */
const struct histogram *log_sync_durations(const struct logs *logs);
