/* removal.h - delayed unlinking of deleted segments and -delete directories.
 *
 * The delay is file.delete.delay.ms, or none while the disk is full. A directory goes in two steps.
 * Its segments go first, which needs no free space. The directory itself stays until a checkpoint
 * barrier has passed, because it tells the next start that the partition was deleted and not lost.
 * What cannot be removed is reported and left. Thread: the shard's. */
#pragma once

#include "io/io.h"

struct log;
struct log_directory;

struct log_removals {
    struct list delayed; /* In order of their deadlines. */
    struct list emptied; /* Directories that wait for their barrier. */
    bool busy;           /* A job runs. */
    int64_t retry_ms;    /* Monotonic: no job starts earlier. */
};

/* Remove the entry `name` of the log directory, or the .deleted files of a segment, at `at_ms`
 * (monotonic). False: no memory; the next start removes them. */
MUST_USE bool log_removal_add(struct log_directory *directory, const char *name, int64_t at_ms);
MUST_USE bool log_removal_add_segment(struct log *log, int64_t base, int64_t at_ms);

/* Start the next job. Returns the next deadline, in monotonic milliseconds. */
int64_t log_removal_turn(struct log_directory *directory, int64_t now_ms);
void log_removal_free(struct log_directory *directory);
