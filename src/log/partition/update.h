/* update.h - the only code that changes a log's offsets, leader epochs and producer state.
 *
 * An append applies each batch here, and so does a move, which appends to the future replica.
 * Loading replays the stored batches through the same rules. A truncation changes the files and
 * then loads the log, so its result is what a restart would load. test/storage/log/run-test fails
 * if another file changes these fields. Thread: whoever owns the log. */
#pragma once

#include "log/format/scan.h"
#include "log/partition/partition.h"

/* ---- batches --------------------------------------------------------------------------------- */

/* Apply a batch of the active segment, and move the log end offset past it. Room for its epoch,
 * producer and transaction index entry must be reserved. */
void log_apply_batch(struct log *log, const struct batch_header *header, struct view batch);

/* Apply the leader epoch of the batch just scanned, unless it is known. Below `recovery_point` the
 * known epochs are trusted. 0 or -ENOMEM. */
MUST_USE int log_replay_epoch(struct log *log, const struct scan *scan, int64_t recovery_point);

/* Apply the batch just scanned to the producers, as replay_batch() does. */
MUST_USE int log_replay_producer(struct log *log, struct scan *scan, struct index *txns);

/* Apply an earlier batch, unless it is transactional or its producer has a later one. It adds a
 * producer only if its timestamp is above `expired_ms`. False: no memory. */
MUST_USE bool log_restore_producer(struct log *log,
                                   const struct batch_header *header,
                                   int64_t expired_ms);

/* Give the producers the verified batches of a damaged range, which recovery may have skipped.
 * If it has, this starts to store log_losses.restored. False: no memory. */
MUST_USE bool log_restore_producers(struct log *log, struct view batches);

/* The same for the state that a replay of batches outside transactions has given. Later state
 * stays, and expired producers do not return. False: no memory; the call can be repeated. */
MUST_USE bool log_merge_producers(struct log *log, const struct producers *replayed);

/* The producers reflect all batches below `offset`. */
void log_replayed_to(struct log *log, int64_t offset);

/* ---- offsets --------------------------------------------------------------------------------- */

/* The segment files have everything below `offset`: in the page cache, or synced. */
void log_mark_written(struct log *log, int64_t offset);
void log_mark_flushed(struct log *log, int64_t offset);

/* The records below `offset` are flushed or in the journal, and may be acknowledged. */
void log_mark_durable(struct log *log, int64_t offset);

/* Raise the log start offset, and drop the epochs and ended transactions below it. */
void log_raise_start(struct log *log, int64_t offset);

/* The segments below `offset` are being deleted. The log start offset rises too, unless remote
 * storage has their records. */
void log_raise_local_start(struct log *log, int64_t offset);

/* Give a future replica the log start offset and the leader epochs of its tiered log, also for the
 * offsets that it does not copy. False: no memory. */
MUST_USE bool log_adopt_remote_history(struct log *future, const struct log *log);

/* Move the end of a flushed log to the base of its empty active segment. */
void log_skip_to_active_segment(struct log *log);

/* ---- leader epochs --------------------------------------------------------------------------- */

/* Drop the epochs that start at or above the log end offset. */
void log_truncate_epochs_from_end(struct log *log);

/* Drop the epochs that end at or below the log start offset. */
void log_truncate_epochs_from_start(struct log *log);

/* Give the offsets from `epochs[0].start` to below `end` these epochs. False: no memory. */
struct log_epoch;
MUST_USE bool log_replace_epochs(struct log *log,
                                 const struct log_epoch *epochs,
                                 uint32_t count,
                                 int64_t end);

void log_clear_epochs(struct log *log);

/* The epochs below the log end offset are being written to leader-epoch-checkpoint. */
void log_epochs_storing(struct log *log);

/* That write has succeeded, for the log end offset `end` that it had, or has failed. */
void log_epochs_stored(struct log *log, int64_t end);
void log_epochs_not_stored(struct log *log);

/* ---- producers ------------------------------------------------------------------------------- */

/* The producer snapshot at `offset` is on disk. */
void log_snapshot_stored(struct log *log, int64_t offset);

/* One step of producers_expire_step(). Returns whether the sweep is still active. */
bool log_expire_producers(struct log *log, struct log_sweep *sweep, int64_t expiration_ms);

/* ---- loading --------------------------------------------------------------------------------- */

/* Start with no producers. */
void log_update_begin_load(struct log *log, uint64_t hash_seed);

/* Allocate producers from `mem`: the load job's share, and afterwards the shard's memory again. */
void log_update_use_memory(struct log *log, struct mem *mem);

/* Free the epochs and producers. */
void log_update_unload(struct log *log);

/* Replace the epochs by those of a leader-epoch-checkpoint. Results as epochs_read(). */
MUST_USE int log_load_epochs(struct log *log, struct mem *mem, struct view text);

/* To replay earlier epochs: take all epochs out, and then put them back after the replayed ones.
 * log_attach_epochs() frees `later`. 0 or -ENOMEM. */
struct epochs log_detach_epochs(struct log *log);
MUST_USE int log_attach_epochs(struct log *log, struct mem *mem, struct epochs *later);

/* Forget all producers. A replay continues at `offset`. */
void log_clear_producers(struct log *log, int64_t offset);

/* Load the producer snapshot taken at `offset`. Results as producers_read(). */
MUST_USE int log_load_producers(struct log *log,
                                struct view snapshot,
                                int64_t offset,
                                int64_t wall_ms,
                                int64_t expiration_ms);

/* Correct the open transactions by a separate replay; see producers_adopt_transactions(). */
void log_adopt_open_transactions(struct log *log, const struct producers *replayed, int64_t from);

/* Take over the ended transactions of a separate replay. */
void log_adopt_ended_transactions(struct log *log, struct producers *replayed);

/* The segments are known and flushed up to `end`. `start` may be below the first of them. */
void log_load_offsets(struct log *log, int64_t start, int64_t end);

/* Back on the shard: restore the high watermark from the checkpoint. */
void log_update_end_load(struct log *log, int64_t unstable_end);
