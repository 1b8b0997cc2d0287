/* commit.h - the group commits of a log directory. Thread: the shard's. */
#pragma once

#include "base/histogram.h"
#include "io/io.h"
#include "log/directory/pace.h"

struct logs;

/* Paths for a job: each NUL-terminated, and the last one empty. */
struct commit_paths {
    char *text; /* NULL: none. */
    uint32_t size_bytes;
    uint32_t used_bytes;
};

enum commit_kind {
    COMMIT_DIRECT,     /* Syncs what acknowledgements wait for. */
    COMMIT_BACKGROUND, /* Syncs segments whose records are durable in the journal. */
};

struct log_commit {
    struct log_directory *directory;
    enum commit_kind kind;
    struct list *queue;     /* The directory's list of segments that wait for it. */
    struct io_op files_op;  /* Syncs `files`. */
    struct io_op closed_op; /* Syncs `closed`. */
    struct io_op names_op;  /* Syncs `dirs` and the log directory. */
    uint32_t waiting;       /* How many of the three are in flight. */
    bool running;
    int64_t started_ms, started_us; /* Monotonic. */
    struct commit_pace pace;
    int64_t retry_ms;        /* Monotonic: when a postponed commit is repeated. */
    const char *failed_path; /* Set by the job: the directory that it could not open, or NULL. */

    struct list segments; /* struct segment in this commit, by `dirty`. */
    struct io_file **files;
    uint32_t file_capacity;
    uint32_t file_count;
    uint64_t bytes;             /* What it flushes. */
    struct commit_paths closed; /* Segments that are synced without their descriptors. */
    struct io_file *witness;    /* For those: the journal. */
    struct list logs;           /* struct log whose directories are in this commit, by `names`. */
    struct commit_paths dirs;

    /* Of both kinds, kept by the direct one. */
    uint64_t total_commits;
    uint64_t total_files;
    uint64_t total_small;    /* Syncs of a segment that a journal would have saved. */
    uint64_t total_crowded;  /* Of those: those that shared a commit, or kept writes waiting. */
    uint64_t unmarked_bytes; /* Flushed since the recovery points were last written. */
};

/* For both commits of the directory. */
void log_commit_init(struct log_directory *directory);
void log_commit_free(struct log_directory *directory);

/* Start a commit of that kind if one is due. These return the next deadline, in monotonic
 * milliseconds. */
int64_t log_commit_turn(struct log_directory *directory, int64_t now_ms);
int64_t log_commit_background_turn(struct log_directory *directory, int64_t now_ms);

/* How long the file syncs of each commit took. Borrowed for the life of the logs. */
const struct histogram *log_sync_durations(const struct logs *logs);
