/* log.h - one partition's log: append, read, look up and truncate.
 *
 * A record passes three end offsets: the log end offset (*assigned*), the *written* offset, below
 * which it can be read, and the *durable* offset, below which it survives a power failure and may
 * be acknowledged. Only a truncation lowers them. The caller sets the high watermark, and the last
 * stable offset follows from it.
 *
 * Nothing here blocks. A call that would (to load the log, or to read a page) starts a job and
 * returns LOG_LATER. The log's watchers then get LOG_EVENT_READY, and the caller repeats the call.
 * logs_turn() (log_manager.h) submits the writes and commits.
 *
 * Memory: the node's struct mem. Thread: the shard that owns the partition. Design: README.md. */
#pragma once

#include "base/buf.h"
#include "base/limits.h"
#include "base/list.h"
#include "io/io.h"
#include "log/log_config.h"
#include "record/batch_prepare.h"

struct log;      /* One replica of a partition. */
struct log_file; /* A reference-counted open file. */

/* Each function lists its results. Errors of the environment are -errno. */
enum log_result {
    LOG_OK = 0,
    LOG_LATER,       /* A job is running; repeat the call after LOG_EVENT_READY. */
    LOG_DUPLICATE,   /* An idempotent producer has resent a batch that the log has. */
    LOG_NOT_FOUND,   /* Nothing matches. */
    LOG_E_INVALID,   /* A batch or record is invalid; see log_appended.fault. */
    LOG_E_SEGMENT,   /* The batches exceed segment.bytes (RECORD_LIST_TOO_LARGE). */
    LOG_E_SEQUENCE,  /* Not the next sequence (OUT_OF_ORDER_SEQUENCE_NUMBER). */
    LOG_E_FENCED,    /* An older producer epoch (INVALID_PRODUCER_EPOCH). */
    LOG_E_TXN_STATE, /* Not transactional inside an open transaction (INVALID_TXN_STATE). */
    LOG_E_COORDINATOR_FENCED, /* A marker of an older coordinator epoch. */
    LOG_E_OUT_OF_RANGE,       /* Offset below the start or above the end (OFFSET_OUT_OF_RANGE). */
    LOG_E_ORDER,              /* A follower's batches do not continue the log. */
    LOG_E_FULL,               /* The log directory is full; retriable, and nothing has changed. */
    LOG_E_BUSY,               /* Too many unsynced bytes, or shutting down; retriable. */
    LOG_E_MEMORY,             /* Out of memory; retriable, and nothing has changed. */
    LOG_E_DAMAGED,            /* Flushed data is corrupt or missing. */
    LOG_E_DELETED,            /* The replica has been deleted; drop the pointer. */
    LOG_E_REMOTE,             /* The offset is only in remote storage (log_remote.h). */
};

/* ---- append ---------------------------------------------------------------------------------- */

enum log_origin {
    LOG_CLIENT,      /* Validated as for Produce; the log assigns offsets. */
    LOG_COORDINATOR, /* No record or sequence checks; the log assigns offsets. */
    LOG_FOLLOWER,    /* The leader's batches, with their offsets and epochs. */
};

struct log_append {
    struct buf *buf;      /* Holds the batches; a reference is kept until they are written. */
    uint32_t at_bytes;    /* Where in `buf` the first batch begins. */
    uint32_t size_bytes;  /* An incomplete last batch is dropped, as in Kafka. */
    int32_t leader_epoch; /* Stamped into each batch, outside its CRC. */
    int64_t wall_ms;      /* The current time, for the timestamp rules. */
    enum log_origin origin;
    /* Of the request, or INT16_MAX. Below 3, magic 0 and 1 messages become one batch. */
    int16_t produce_version;
    bool last_room;             /* Metadata that may free space, so a full directory accepts it. */
    bool preallocated;          /* Its blocks are allocated, so a full directory accepts it. */
    bool keeps_offsets;         /* A client's batches are checked and stored like a follower's. */
    int16_t marker_txn_version; /* Of WriteTxnMarkers: 2 asks for the stricter epoch rule. */
    /* Result of batch_prepare() for these bytes, borrowed; NULL: the log validates them itself. */
    const struct batch_prepared *prepared;
};

struct log_appended {
    int64_t offset_first; /* Of the first record; for LOG_DUPLICATE, the original's. */
    int64_t offset_end;   /* One past the last record. */
    /* For the response: `wall_ms` under LogAppendTime, the stored batch's MaxTimestamp for
     * LOG_DUPLICATE, otherwise -1. */
    int64_t append_time_ms;
    /* If LOG_E_INVALID: the rule that failed, and the records that failed it (borrowed from
     * `prepared`; empty without it, and for rules that are not about single records). */
    enum record_fault fault;
    const struct batch_record_error *errors;
    int32_t error_count; /* In `errors`. */
    int32_t error_total; /* Including those that are not in `errors`. */
};

/* Validate the batches, assign their offsets, and queue their write to the active segment.
 *
 * Either all are appended or none. After a failure the bytes may have been patched, but can be
 * passed again. LOG_OK only fixes their place in the log: see log_end_written() and
 * log_end_durable().
 *
 * - LOG_OK: `out` is set. Without a complete batch, offset_first equals offset_end.
 * - LOG_DUPLICATE: `out` has the offsets and the time of the original append.
 * - LOG_LATER: the log is being loaded, truncated or moved.
 * - LOG_E_INVALID, LOG_E_SEGMENT, LOG_E_SEQUENCE, LOG_E_FENCED, LOG_E_TXN_STATE,
 *   LOG_E_COORDINATOR_FENCED: the batch is rejected.
 * - LOG_E_ORDER: a follower's first batch begins below the log end offset.
 * - LOG_E_FULL, LOG_E_BUSY, LOG_E_MEMORY: retriable.
 * - LOG_E_DAMAGED, LOG_E_DELETED, -errno: the log or its directory is offline or deleted.
 *
 * O(size_bytes). Only recompression allocates more than a small block. */
MUST_USE int log_append(struct log *log, const struct log_append *in, struct log_appended *out);

/* The rules that log_append() validates `in` by. The log need not be open. */
void log_batch_rules(const struct log *log, const struct log_append *in, struct batch_rules *out);

/* ---- offsets --------------------------------------------------------------------------------- */

/* The base offset and modification time of segment `index`, counted from the oldest, for
 * ListOffsets v0. False: there is no such segment. */
bool log_segment_age(const struct log *log, uint32_t index, int64_t *base, int64_t *modified_ms);

/* These need an open log. The log start offset is the lowest that may be read. */
int64_t log_start(const struct log *log);
int64_t log_end_assigned(const struct log *log); /* The log end offset. */
int64_t log_end_written(const struct log *log);
int64_t log_end_durable(const struct log *log); /* All below may be acknowledged. */
int64_t log_high_watermark(const struct log *log);
int64_t log_last_stable(const struct log *log); /* The limit for read_committed. */

/* Commit this log's appends without delay, even under LOG_ACK_REPLICATED. For the metadata log. */
void log_commit_eagerly(struct log *log);

/* As io_job(), on the thread that runs this log's jobs. See logs_options.has_peers. */
void log_job(struct log *log,
             struct io_op *op,
             int64_t (*run)(struct io *io, void *argument),
             void *argument);

/* Set the high watermark, clamped between the log start and end offsets. It is checkpointed in the
 * background. */
void log_set_high_watermark(struct log *log, int64_t offset);

/* Start to load the log if necessary, with recovery after an unclean shutdown. LOG_OK, LOG_LATER,
 * LOG_E_DAMAGED, LOG_E_DELETED or -errno. LOG_E_MEMORY, LOG_E_FULL and -EMFILE are returned once,
 * and the next call tries again. */
MUST_USE int log_open(struct log *log);

/* Whether log_open() would return LOG_OK. Starts nothing. */
bool log_is_ready(const struct log *log);

/* Why the log is offline; LOG_OK if it is not, or if its whole directory is. */
int log_failure(const struct log *log);

/* For an open log that has other replicas: if loading found that it lost durable records, take it
 * offline and return LOG_E_DAMAGED. Otherwise LOG_OK. */
MUST_USE int log_require_complete(struct log *log);

/* What recovery has set aside from the end of a log, after a crash that explains the damage. */
struct log_torn_tail {
    struct uuid suffix_id; /* In the name of its -stray directory. */
    int64_t start;
    int64_t high_watermark; /* The log's before the crash. */
    int32_t epoch;          /* None of its records has a lower leader epoch. */
};

/* What recovery found; all zero after a clean shutdown. */
struct log_recovery {
    uint64_t scanned_bytes;
    uint64_t cut_bytes;    /* Truncated after the last valid batch. */
    int64_t durable_lost;  /* Offsets below the recovery point that are missing. */
    uint32_t segments;     /* Scanned. */
    uint32_t index_errors; /* Missing or invalid indexes that were rebuilt. */
    bool set_aside;        /* What was truncated may have had committed records, and was kept. */
    struct log_torn_tail *torn_tail; /* The log owns it, until log_end_torn_tail(). NULL: none. */
};
const struct log_recovery *log_recovered(const struct log *log);

enum log_event {
    LOG_EVENT_WRITTEN = 1, /* The written offset rose. */
    LOG_EVENT_DURABLE = 2, /* The durable offset rose. */
    LOG_EVENT_READY = 4,   /* A call that returned LOG_LATER may be repeated. */
    LOG_EVENT_START = 8,   /* The log start offset rose. */
    LOG_EVENT_FAILED = 16, /* The directory went offline, or the log is damaged or deleted. */
    LOG_EVENT_DAMAGE = 32, /* Its damaged ranges have changed (log_damage.h). */
};

struct log_watch {
    struct list link;
    void (*moved)(struct log_watch *watch, struct log *log, int events); /* Of enum log_event. */
};

/* The callback runs from io_turn() or logs_turn(), never inside another call on the log. The caller
 * owns the watch. A callback may remove it. */
void log_watch_add(struct log *log, struct log_watch *watch);
void log_watch_remove(struct log_watch *watch);

/* Call the watchers in the next logs_turn() with no event, for a caller whose own state has
 * changed. */
void log_nudge(struct log *log);

/* ---- read ------------------------------------------------------------------------------------ */

struct log_read {
    int64_t offset; /* The first offset wanted. */
    /* Exclusive, at a batch boundary: the high watermark, the last stable offset, or INT64_MAX. */
    int64_t offset_end;
    uint32_t max_bytes;
    bool min_one; /* Return the first batch even if it exceeds max_bytes. */
};

/* Whole batches in a segment file, starting with the one that contains or follows `offset`. The
 * range stays readable until it is released, even if the segment is deleted or compacted. */
struct log_range {
    struct log_file *hold;  /* The caller's reference, or NULL if it is empty. */
    struct io_file *file;   /* For io_stream_send_file, io_read. */
    uint64_t at_bytes;      /* The position in the file. */
    uint32_t size_bytes;    /* 0: nothing below offset_end, or the first batch did not fit. */
    int64_t offset_first;   /* Base offset of the first batch; `offset` if empty. */
    int64_t offset_next;    /* Where the next read continues. */
    uint32_t batch_too_big; /* If empty because of max_bytes: the size of the first batch. */
    /* These three do not depend on max_bytes. They are zero if no batch was found. */
    uint32_t first_batch_bytes;
    uint32_t available_bytes; /* From the first batch to offset_end, or to the segment's end. */
    bool continues;           /* A later segment has offsets below offset_end. */
    /* Its reader sets this if the bytes were invalid or unreadable. See log_suspect(). */
    bool suspect;
    /* The first and the last leader epoch of its batches; zero if they are not known. */
    struct log_range_epochs {
        int32_t first, last;
        int64_t first_start, first_end, last_start; /* Offsets. */
    } epochs;
};

/* Find the file range that answers a read.
 *
 * - LOG_OK: `out` is set, and may be empty.
 * - LOG_E_OUT_OF_RANGE: the offset is below the log start or above the log end offset.
 * - LOG_E_REMOTE: it is below the local log start offset.
 * - LOG_LATER: an index or a page must be read first.
 * - LOG_E_DAMAGED: the batch at this offset is corrupt, or in a damaged range (log_damage.h).
 * - LOG_E_DELETED, LOG_E_MEMORY.
 * - -errno: this read failed, or the directory is offline.
 *
 * No I/O at the tail; otherwise a binary search, and the first batch and a few kilobytes from the
 * page cache. */
MUST_USE int log_read(struct log *log, const struct log_read *in, struct log_range *out);

/* Release the range's file, if it has one, and make the range empty. */
void log_range_release(struct log_range *range);

/* Returns false to end a walk. */
struct batch_header;
typedef bool log_batch_visit(void *context, const struct batch_header *header);

/* Call `visit` for each batch of a range that log_read() has just returned, and that is not empty.
 * A batch is checked as by scan_next_verified(), and one without records also by its CRC.
 *
 * - LOG_OK: the range has ended, or `visit` has ended the walk.
 * - LOG_LATER: a page is not cached. LOG_EVENT_READY follows.
 * - LOG_E_DAMAGED, LOG_E_MEMORY, -errno.
 *
 * It reads a few kilobytes from the page cache for each batch. */
MUST_USE int log_range_walk(struct log *log,
                            const struct log_range *range,
                            log_batch_visit *visit,
                            void *context);

struct log_aborted {
    int64_t producer_id;
    int64_t offset_first; /* Of the transaction. */
};

/* The aborted transactions that a read_committed consumer of [offset, offset_end) needs. At most
 * `capacity` are stored; `*count` is their total. LOG_OK, LOG_LATER, LOG_E_MEMORY or -errno. */
MUST_USE int log_aborted_in(struct log *log,
                            const struct log_read *in,
                            struct log_aborted *out,
                            uint32_t capacity,
                            uint32_t *count);

/* ---- lookups --------------------------------------------------------------------------------- */

/* A lookup of an offset by time. The caller embeds it and keeps it until `done`. */
struct log_query {
    struct log *log;
    int64_t timestamp_ms; /* First record at or after this; or LOG_MAX_TIMESTAMP. */
    void (*done)(struct log_query *query); /* Called once, from io_turn() or logs_turn(). */
    int result;                            /* LOG_OK, LOG_NOT_FOUND, other results, or -errno. */
    int64_t offset; /* Of the record; this and the next two are -1 if none is found. */
    int64_t found_timestamp_ms;
    int32_t leader_epoch;
    struct list link; /* This and the rest are private to the log. */
    struct io_op op;
    void *work;
};
#define LOG_MAX_TIMESTAMP (-3) /* The first record that holds the largest timestamp. */

/* Start the query. The caller sets `log`, `timestamp_ms` and `done`. It searches all written
 * records from the local log start offset, so the caller must compare the result with the high
 * watermark. */
void log_query_start(struct log_query *query);

struct log_epoch_end {
    int32_t epoch; /* The largest known epoch up to the requested one, or -1. */
    int64_t end;   /* Where it ends; -1: unknown. */
};

/* Kafka's answer to OffsetForLeaderEpoch. Needs an open log. O(log n). */
struct log_epoch_end log_epoch_end(const struct log *log, int32_t epoch);

/* Epoch of the record at `offset`, -1 if unknown; the newest epoch, -1 if there is none. */
int32_t log_epoch_at(const struct log *log, int64_t offset);
int32_t log_epoch_latest(const struct log *log);

/* The replica becomes leader in this epoch, from the log end offset on. LOG_OK, LOG_LATER,
 * LOG_E_MEMORY, LOG_E_DAMAGED, LOG_E_DELETED or -errno. */
MUST_USE int log_epoch_begin(struct log *log, int32_t epoch);

struct log_producer {
    int64_t producer_id;
    int64_t last_timestamp_ms;
    int64_t txn_offset_first;  /* Of the open transaction; -1: none. */
    int32_t last_sequence;     /* -1: none. */
    int32_t coordinator_epoch; /* -1: none. */
    int16_t epoch;
};

/* Call `each` for about 256 of the log's producers, or until it returns false (DescribeProducers).
 * `*cursor` is 0 before the first step and after the last. A producer that exists throughout is
 * reported exactly once. LOG_OK, or a result of log_open(). */
MUST_USE int log_producers_step(struct log *log,
                                uint32_t *cursor,
                                bool (*each)(void *context, const struct log_producer *producer),
                                void *context);

/* ---- deleting, truncating and rolling -------------------------------------------------------- */

/* Raise the log start offset, for DeleteRecords or to follow a leader. LOG_OK; LOG_E_OUT_OF_RANGE
 * above the high watermark; or a result of log_open(). The checkpoint is written in the background,
 * and the next retention check deletes the segments below it. */
MUST_USE int log_delete_records(struct log *log, int64_t offset);

/* The completion of a truncation or a deletion. Embedded by the caller. */
struct log_task {
    struct list link;                    /* Private to the log, as are those from `offset` on. */
    void (*done)(struct log_task *task); /* Called once, from io_turn() or logs_turn(). */
    int result;                          /* LOG_OK or a failure; set before `done`. */
    /* Set by the caller of log_truncate(): records above the high watermark may be committed too,
     * so they are set aside like those below it. */
    bool maybe_committed;
    /* Set by the caller of log_truncate(): an archive has the records, so none is set aside. */
    bool is_saved;
    /* Set by the caller of log_truncate(): no other replica exists, so the log stays online if its
     * batches at the offset cannot be read. */
    bool is_only_copy;
    /* Set by the caller of log_restart(): so many offsets below the new start were not deleted, but
     * are missing on the leader (log_missing_head.h). */
    int64_t missing_count;
    int64_t offset;
    const struct log_remote_state *remote;
    uint64_t barrier; /* The checkpoint barrier that a truncation waits for, or 0. */
    int error;        /* Why a truncation stopped halfway. The caller repeats it. */
    uint8_t kind;
};

/* Truncate the log, with its epochs and producer state, to `offset` or the batch boundary below it.
 * An offset at or above the end removes no record. One that is only in remote storage empties the
 * log at its start offset. Other calls return LOG_LATER meanwhile. */
void log_truncate(struct log *log, int64_t offset, struct log_task *task);

/* Delete all records and start again at `offset` (Kafka's truncateFullyAndStartAt). */
void log_restart(struct log *log, int64_t offset, struct log_task *task);

/* Roll a new segment unless the active one is empty. LOG_OK, LOG_E_FULL, LOG_E_MEMORY, or a result
 * of log_open(). */
MUST_USE int log_roll(struct log *log);

/* Use another configuration from now on. It is copied. */
void log_configure(struct log *log, const struct log_config *config);

/* ---- properties ------------------------------------------------------------------------------ */

struct view log_topic(const struct log *log); /* Lives as long as the log. */
int32_t log_partition(const struct log *log);
uint32_t log_directory(const struct log *log);  /* Index among the manager's directories. */
bool log_has_files(const struct log *log);      /* Its directory exists. */
uint64_t log_size_bytes(const struct log *log); /* Of the segments' batches; 0 until opened. */
uint32_t log_segments(const struct log *log);   /* 0 until opened. */
bool log_is_future(const struct log *log);      /* It is the future replica of a move. */

/* Milliseconds since startup if the log still needs recovery; otherwise 0. */
int64_t log_unrecovered_ms(const struct log *log);
