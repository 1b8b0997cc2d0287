/* log_remote.h - the local side of a log whose older records are in remote storage (KIP-405).
 *
 * With log_config.remote_storage, the offsets from log_start() to below log_local_start() exist
 * only in remote storage, and log_read() answers LOG_E_REMOTE for them. The log keeps their leader
 * epochs. It applies the local retention, and only to segments below log_remote_end(). The caller
 * applies the total retention with log_delete_records(). Switching remote_storage off raises the
 * log start offset to the local one, unless remote_protected is set.
 *
 * Unless stated, each function needs an open log. Memory: the node's. Thread: the shard's. */
#pragma once

#include "log/log.h"

/* log_config.remote_storage. The log need not be open. */
bool log_is_tiered(const struct log *log);

/* The log has remote offsets, and a config with remote_protected: the node's metadata may lack
 * a change that enabled tiering. So it stays tiered, without copying or retention, until it
 * is configured again without one of the two. The log need not be open. */
bool log_holds_remote(const struct log *log);

/* The local log start offset: at least log_start(). */
int64_t log_local_start(const struct log *log);

/* Confirm that every record from the log start offset to below `end` is in a finished remote
 * segment of this log's leader epochs, so that its local copy may be deleted. `end` is the highest
 * remote offset plus one, and may be lower than before. It is not stored: it is 0 after a restart,
 * a truncation, and whenever the log is not tiered. Leaders and followers must both set it. */
void log_set_remote_end(struct log *log, int64_t end);
int64_t log_remote_end(const struct log *log);

/* The store may lose a copy while its local segment is kept. So when the local retention expires a
 * segment, it waits for the caller to check the copy again. The disk limit does not wait. Returns
 * the next offset whose copy is to be checked, or -1. Watchers are called when a wait begins. */
int64_t log_recheck_offset(const struct log *log);

/* A copy of the offsets from `first` to below `end` has passed that check. */
void log_recheck_passed(struct log *log, int64_t first, int64_t end);

/* A copy has not passed. The checks that no deletion has used yet are to be repeated. */
void log_recheck_failed(struct log *log);

/* The local records below this offset were found to be the same in remote storage. After a restart
 * or a truncation it is at most the value of the last log_store_verified_end(). */
int64_t log_verified_end(const struct log *log);

/* Below this offset, the remote copies have no other records than the log. Healing lowers
 * log_verified_end(), because they may lack the healed ones, but not this. */
int64_t log_trusted_end(const struct log *log);
void log_raise_verified_end(struct log *log, int64_t end);

/* The caller's name for the remote segments that log_verified_end() applies to. It is stored with
 * that offset. When they change, lower the offset to `end` at most. */
uint64_t log_verified_copies(const struct log *log);
void log_set_verified_copies(struct log *log, uint64_t copies, int64_t end);

/* Write both values in the background, with the offset rounded down to the base of a segment. If
 * the log is busy, nothing happens, so call it again from time to time. */
void log_store_verified_end(struct log *log);

/* ---- leader epochs --------------------------------------------------------------------------- */

struct log_epoch {
    int32_t epoch;
    int64_t start; /* Its first offset. */
};

/* The leader epoch cache, oldest first. Epochs and offsets rise strictly. The last epoch may start
 * at the log end offset. The first starts at the log start offset, unless compaction has removed
 * the oldest records or they have no epoch. A log whose remote offsets have none is offline. */
uint32_t log_epoch_count(const struct log *log);
struct log_epoch log_epoch_get(const struct log *log, uint32_t index);

/* Compaction can remove the first records of an epoch, or all of them, so a replica that fetched
 * the rest knows other start offsets than its leader. If the log has no record from
 * `epochs[0].start` to below `end`, and the epochs fit between those of its neighbouring records,
 * it adopts them for those offsets. `epochs` are in ascending order. LOG_OK; LOG_NOT_FOUND: nothing
 * was changed; or a result of log_read(). */
MUST_USE int log_adopt_gap_epochs(struct log *log,
                                  const struct log_epoch *epochs,
                                  uint32_t count,
                                  int64_t end);

/* ---- copying segments ------------------------------------------------------------------------ */

struct log_segment_info {
    int64_t base;
    int64_t end;         /* The next segment's base offset, or the log end offset. */
    int64_t largest_ms;  /* Its largest timestamp; without timestamps, its modification time. */
    uint32_t size_bytes; /* May be 0 for a segment that is not active, after compaction. */
    bool has_timestamps;
    bool active;
    bool sealed; /* It is complete on disk, so log_export_start() accepts it. */
};

/* Describe local segment `index`, counted from the oldest and below log_segments(). LOG_OK;
 * LOG_LATER while the log or its timestamps are loaded; LOG_NOT_FOUND; LOG_E_MEMORY; or a result of
 * log_open(). The log need not be open. After LOG_OK for index 0, all calls in the same turn
 * succeed. */
MUST_USE int log_segment_describe(struct log *log, uint32_t index, struct log_segment_info *out);

/* The header of the local batch that contains or follows `offset`. LOG_OK, LOG_NOT_FOUND, or a
 * result of log_read(). */
MUST_USE int log_read_header(struct log *log, int64_t offset, struct batch_header *out);

/* The CRC-32C of the offset and the CRC of every batch in a range of offsets. It does not depend on
 * where segments end. */
struct log_content_crc {
    int64_t offset; /* Where the next batch is expected. At first, the start of the range. */
    uint32_t value; /* At first 0. */
};

void log_content_crc_add(struct log_content_crc *crc, const struct batch_header *batch);

/* Add the next few megabytes of local batches that start below `end`. The CRC is complete when its
 * offset has reached `end`. LOG_OK: the offset has risen. Otherwise a result of log_read(). */
MUST_USE int log_content_crc_advance(struct log *log, struct log_content_crc *crc, int64_t end);

struct index; /* log/format/index.h */

/* Sets `*found` if a transaction that began at or after the log start offset has its abort marker
 * at a local offset from `first` to below `end`, and the transaction index `listed` lacks it.
 * LOG_OK, or a result of log_aborted_in(). */
MUST_USE int log_has_other_aborts(struct log *log,
                                  int64_t first,
                                  int64_t end,
                                  const struct index *listed,
                                  bool *found);

/* Everything that is uploaded for one segment. The caller embeds it. */
struct log_export {
    /* Set by the caller. */
    struct log *log;
    int64_t base;                            /* Of a sealed segment. */
    void (*done)(struct log_export *export); /* Called once, from io_turn() or logs_turn(). */

    /* LOG_OK; LOG_NOT_FOUND: the log no longer has that sealed segment; LOG_E_DAMAGED: a batch is
     * corrupt, or the segment has a damaged range (log_damage.h); LOG_E_BUSY: try again later;
     * LOG_E_MEMORY; LOG_E_DELETED; -errno. */
    int result;

    /* For LOG_OK, valid until log_export_release(), even if the segment or the log is deleted. A
     * truncation of the log may shorten the file, so stop when the replica stops leading. */
    struct log_segment_info info;
    struct io_file *file; /* The .log file, for io_read(): `info.size_bytes` from position 0. */
    uint32_t file_crc;    /* CRC-32C of those bytes, as they were verified. */
    uint32_t content_crc; /* See struct log_content_crc. */
    bool has_gap; /* No batch has some of its offsets. Only a check can tell if that is damage. */
    struct view offset_index;
    struct view time_index;
    struct view txn_index;         /* Empty if the segment has no abort marker. */
    struct view producer_snapshot; /* At `info.end`; rebuilt if its file is missing or corrupt. */
    struct view leader_epochs;     /* Checkpoint text: from the log start offset to `info.end`. */

    struct log_watch watch; /* This and the next are private to the log. */
    void *work;
};

/* Verify the batches of a segment, and build its indexes from them, in short jobs. It cannot be
 * cancelled: the caller keeps `export` until `done`. The log need not be open. */
void log_export_start(struct log_export *export);

/* Free what a completed export holds, whatever its result. Must precede logs_close(). */
void log_export_release(struct log_export *export);

/* ---- starting from remote storage ------------------------------------------------------------ */

/* The state of a log at the end of a remote segment. */
struct log_remote_state {
    int64_t start;                 /* The log start offset; at most `end`. */
    int64_t end;                   /* One past the segment's last offset. */
    struct view producer_snapshot; /* The segment's, as uploaded. */
    struct view leader_epochs;     /* Likewise. */
};

/* As log_restart() at `state->end`, but with that log start offset, producer state and leader
 * epochs. `state` and its bytes are borrowed until `task` is done. Its result is LOG_E_INVALID,
 * with nothing changed, if either file is invalid or the log is not tiered. A crash leaves a prefix
 * of the old log, an empty log at the log start offset, or the new state. */
void log_restart_from_remote(struct log *log,
                             const struct log_remote_state *state,
                             struct log_task *task);

/* ---- a lost producer snapshot ---------------------------------------------------------------- */

/* The base offset of the first segment, if the log has transactions, needs the producer snapshot
 * there and lacks it; else 0. The local transaction indexes may then omit aborts of remote records,
 * so log_remote_end() stays 0 and nothing may be copied. It lasts, also across restarts, until the
 * snapshot is restored or the log start offset reaches it. */
int64_t log_lost_snapshot(const struct log *log);

/* Store that snapshot, and load the log again, rebuilding all indexes and the producer state. As in
 * a truncation, other calls return LOG_LATER meanwhile. `state->end` is log_lost_snapshot(); only
 * its snapshot is used, and borrowed until `task` is done. LOG_E_INVALID: it is not valid. */
void log_restore_snapshot(struct log *log,
                          const struct log_remote_state *state,
                          struct log_task *task);
