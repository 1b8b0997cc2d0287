/* write.h - writes appended batches to their segment files.
 *
 * The appends of one turn, and those made while a write is in flight, become one vectored write. A
 * log has one write in flight, so after ENOSPC the same bytes can be written again before any that
 * follow them. Written segments go on their directory's dirty list, unless the journal takes the
 * write (journaling.h). Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

/* Consecutive bytes for one segment file. */
struct log_write {
    struct list link;    /* On log->writes, or on log_queues.spare_writes. */
    struct list waiting; /* On log_directory.unjournaled. It is still `in_flight` then. */
    struct io_op op;
    struct log *log;
    struct segment *segment;
    struct log_file *file; /* Held while in flight. */
    uint32_t at_bytes;
    uint32_t size_bytes;
    int64_t offset_end; /* One past its last record. */
    int64_t probe_ms;   /* While it is `waiting`: see log_writes_want_probe(). 0: not set. */
    uint32_t piece_count;
    bool in_flight;
    struct iovec iov[LOG_WRITE_PIECES_MAX];
    struct buf *bufs[LOG_WRITE_PIECES_MAX];
};

static inline bool log_write_in_flight(const struct log *log)
{
    return !list_empty(&log->writes) &&
           container_of(log->writes.next, struct log_write, link)->in_flight;
}

/* Make sure that the next log_write_room() cannot fail. False: no memory. */
MUST_USE bool log_write_reserve(struct logs *logs);

/* A queued write with room for one more piece, which the caller must add; NULL: no memory. */
MUST_USE struct log_write *log_write_room(struct log *log, struct segment *segment);

/* Add `piece`, which lies in `buf`. The write takes its own reference. */
void log_write_put(struct log_write *write,
                   struct buf *buf,
                   struct iovec piece,
                   int64_t offset_end);

/* A segment gets its file after its predecessor is flushed, so a power failure cannot leave a gap
 * between them. Returns the predecessor that it must wait for, or NULL. */
struct segment *log_unflushed_predecessor(const struct segment *segment);

/* Start the log's first write if nothing prevents it; start those of all ready logs. */
void log_writes_submit(struct log *log);
void logs_submit_writes(struct logs *logs);

/* Complete the writes for which the journal has room now. Returns whether there were any. */
bool log_writes_resume(struct log_directory *directory);

/* Whether the first write that waits for the journal has been first for so long that the disk may
 * be hung. There is such a write. True at most twice a second. */
bool log_writes_want_probe(struct log_directory *directory, int64_t now_ms);

/* The logs are being freed: discard the writes that wait for the journal. */
void log_writes_abandon(struct log_directory *directory);

/* Submit again in a later turn. */
void log_writes_retry(struct log *log);

/* Discard the writes that are not in flight. */
void log_writes_drop(struct log *log);

/* Have the segment's written bytes flushed without delay. This starts no checkpoint. */
void log_segment_flush(struct segment *segment);

/* Have the next commit sync the log's directory. */
void log_names_dirty(struct log *log);

/* The segment is being deleted: its unflushed bytes need no commit. */
void log_unsynced_drop(struct segment *segment);
