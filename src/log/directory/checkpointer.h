/* checkpointer.h - writes the four offset checkpoint files of a log directory.
 *
 * It serves the requests in directory->checkpoints. The lines are collected in slices. The first
 * shard then writes the file in a job; the others send it their lines (shards.h). A failed write is
 * repeated. Thread: the shard's. */
#pragma once

#include "io/io.h"
#include "log/format/checkpoint.h"
#include "log/log_rounds.h"
#include "log/sweep.h"
#include "record/sink.h"

struct log_directory;

struct checkpointer_file {
    struct io_op op;
    struct log_directory *directory;
    enum checkpoint_kind kind;
    bool busy;         /* Lines are being collected or written. */
    int64_t retry_ms;  /* Monotonic: no pass starts earlier. */
    int64_t resend_ms; /* Monotonic: when lines sent to the first shard are presumed lost. */
    struct log_sweep sweep;
    uint32_t buckets;  /* Of the map of logs when the pass began. */
    uint32_t restarts; /* checkpoint_requests.restarts at that time. */
    struct sink text;  /* Room for the header, then the lines. */
    uint32_t count;
    uint64_t barrier;           /* The latest barrier that this pass covers. */
    uint64_t durable;           /* On the first shard: the latest barrier on disk. */
    uint64_t round;             /* In which the oldest lines of this pass were collected. */
    struct round_member member; /* On the first shard, for files that each interval writes. */
};

struct checkpointer {
    struct checkpointer_file files[CHECKPOINT_KINDS];
};

void log_checkpoint_init(struct log_directory *directory);
void log_checkpoint_free(struct log_directory *directory);
const char *log_checkpoint_name(enum checkpoint_kind kind);

/* As log_checkpoint_barrier(), but it also waits for the cleaner checkpoint. */
uint64_t log_checkpoint_cleaner_barrier(struct log_directory *directory);

/* Advance the files that are due. Returns the next deadline, in monotonic milliseconds. */
int64_t log_checkpoint_turn(struct log_directory *directory, int64_t now_ms);

/* In one step, O(partitions): append this shard's lines and return their number; append the whole
 * file; write it (blocks; 0 or -errno). */
uint32_t log_checkpoint_lines(struct log_directory *directory,
                              enum checkpoint_kind kind,
                              struct sink *out);
void log_checkpoint_text(struct log_directory *directory,
                         enum checkpoint_kind kind,
                         struct sink *out);
MUST_USE int log_checkpoint_write(struct log_directory *directory, enum checkpoint_kind kind);
