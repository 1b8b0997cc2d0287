/* checkpointer.h - writes the four offset checkpoint files of a log directory.
 *
 * The lines are collected in slices. The first shard then writes the file in a job; other shards
 * send their lines to it (parts.c). A failed write is repeated.
 *
 * A barrier tells any shard when the recovery points, log start offsets and high watermarks on disk
 * reflect its state at the time of the request, or a later one. Thread: the shard's. */
#pragma once

#include "io/io.h"
#include "log/sweep.h"
#include "record/sink.h"

struct log;
struct log_directory;

enum checkpoint_kind {
    CHECKPOINT_OF_RECOVERY,
    CHECKPOINT_OF_STARTS,
    CHECKPOINT_OF_WATERMARKS,
    CHECKPOINT_OF_CLEANER,
};
#define CHECKPOINT_KINDS 4u

struct checkpointer_file {
    struct io_op op;
    struct log_directory *directory;
    enum checkpoint_kind kind;
    bool due;          /* Another pass is needed. */
    bool busy;         /* Lines are being collected or written. */
    int64_t retry_ms;  /* Monotonic: no pass starts earlier. */
    int64_t resend_ms; /* Monotonic: when lines sent to the first shard are presumed lost. */
    struct log_sweep sweep;
    uint32_t buckets; /* Of the map of logs when the pass began. */
    struct sink text; /* Room for the header, then the lines. */
    uint32_t count;
    uint64_t barrier; /* The latest one that this pass covers. */
    uint64_t durable; /* On the first shard: the latest one on disk. */
};

struct checkpointer {
    struct checkpointer_file files[CHECKPOINT_KINDS];
    uint64_t barrier; /* The latest one requested. */
    uint64_t passed;  /* The latest one known to be on disk. */
};

void log_checkpoint_init(struct log_directory *directory);
void log_checkpoint_free(struct log_directory *directory);
const char *log_checkpoint_name(enum checkpoint_kind kind);

/* Advance the files that are due. Returns the next deadline, in monotonic milliseconds. */
int64_t log_checkpoint_turn(struct log_directory *directory, int64_t now_ms);

/* Restart the passes in progress: a log has changed its key or directory and could be missed. */
void log_checkpoint_restart(struct log_directory *directory);

/* Request a barrier, and test it. Barrier 0 has always passed. The shard is woken until it has. */
uint64_t log_checkpoint_barrier(struct log_directory *directory);
bool log_checkpoint_passed(const struct log_directory *directory, uint64_t barrier);

/* Keep the offsets of an open log for the checkpoints, before it is closed or goes offline. */
void log_checkpoint_remember(struct log *log);

/* In one step, O(partitions): append this shard's lines and return their number; append the whole
 * file; write it (blocks; 0 or -errno). */
uint32_t log_checkpoint_lines(struct log_directory *directory,
                              enum checkpoint_kind kind,
                              struct sink *out);
void log_checkpoint_text(struct log_directory *directory,
                         enum checkpoint_kind kind,
                         struct sink *out);
MUST_USE int log_checkpoint_write(struct log_directory *directory, enum checkpoint_kind kind);
