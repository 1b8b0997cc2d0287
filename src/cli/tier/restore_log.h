/* restore_log.h - writes restored batches into the empty log of a stopped node.
 *
 * Offsets, timestamps and records are kept. Leader epochs become 0, which every leader's epoch
 * follows. Producer ids are moved out of the range that the new cluster assigns, or a new producer
 * could be mistaken for an old one. Segments are staged under names that let a repeated command
 * reuse them. A node deletes them only if the log has records (log/recovery/load_files.c).
 *
 * Functions return 0 or -errno. */
#pragma once

#include "base/map.h"
#include "log/format/disk.h"
#include "record/batch.h"
#include "text/out.h"

struct restore_log {
    struct io *io;
    struct arena *arena;
    struct disk_path path;            /* Of the partition's directory. */
    int64_t offset_first, offset_end; /* Both -1 while it is empty. */
    int64_t start;                    /* The log start offset, if it is above `offset_first`. */
    bool has_old_formats;             /* Message formats 0 or 1. */
    uint64_t size_bytes;
    uint32_t reused;  /* Segments that an earlier run had staged. */
    uint32_t aborted; /* Transactions that restore_log_finish() has ended. */
    /* Private: */
    struct restore_staged *staged, *last_staged; /* `file` is the last one's. */
    struct io_file *file;
    uint64_t file_bytes;
    struct out pending;
    struct map producers;
    int64_t max_timestamp_ms;
};

/* A range of offsets of one remote segment, which becomes one local segment. */
struct restore_range {
    struct uuid segment_id;
    int64_t offset_first, offset_end;
};

/* Creates the directory if it is missing. -ENOTEMPTY: the log has or had records.
 * restore_log_close() is needed in any case. */
MUST_USE int restore_log_open(struct restore_log *log,
                              struct io *io,
                              struct arena *arena,
                              struct disk_path path,
                              struct uuid topic_id);

/* Appends a verified batch whose offsets follow the last one's. */
MUST_USE int restore_log_append(struct restore_log *log,
                                const struct batch_header *header,
                                struct view batch);

/* Appends the range, if an earlier run has staged it and it is still intact. */
MUST_USE int restore_log_reuse(struct restore_log *log,
                               const struct restore_range *range,
                               bool *reused);

/* Makes the current segment durable; the next batch starts another. `whole` is its range, or NULL
 * if it lacks a part of it. */
MUST_USE int restore_log_roll(struct restore_log *log, const struct restore_range *whole);

/* Aborts the transactions that have no marker, which would block read_committed for ever. */
MUST_USE int restore_log_finish(struct restore_log *log);

/* Hides the records below `start`. False: that would delete a whole segment, so nothing changes. */
MUST_USE bool restore_log_set_start(struct restore_log *log, int64_t start);

/* Replaces the empty log by the staged segments, and its line of log-start-offset-checkpoint. The
 * node must then recover it, so the caller removes the clean shutdown file first. */
MUST_USE int restore_log_commit(struct restore_log *log);

/* Deletes what is staged and cannot be reused. */
void restore_log_close(struct restore_log *log);
