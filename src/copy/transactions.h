/* transactions.h - decides which transactions a restore point has. No I/O.
 *
 * The end offsets of several partitions cannot be read at one instant. So all of them are read
 * twice: first each partition's `cut`, then its `goal`, up to which it is copied. A producer
 * commits only after its records are acknowledged. So if a transaction has a commit marker below
 * any cut, all its records are below the goals. Exactly those transactions count as committed:
 *
 * - Where the marker of such a transaction is beyond the goal, a restore adds one.
 * - A commit marker of any other transaction is revoked: a restore writes an abort marker instead.
 *
 * With transaction version 2 (KIP-890), a producer's epoch identifies a transaction in all
 * partitions, and its markers have the next epoch. Older producers keep their epoch, so each
 * partition decides alone: its markers stay, and what is open is aborted. */
#pragma once

#include "copy/backup_model.h"
#include "record/batch.h"

/* Call it when the cuts are set: all that was copied before is below them. */
void transactions_begin(struct backup_state *state);

/* Call it for each copied batch, in its partition's order. The arena is the state's. */
void transactions_note(struct backup_state *state,
                       struct arena *arena,
                       struct backup_partition *partition,
                       const struct batch_header *header,
                       struct view batch);

/* Call it when all partitions have reached their goal. It completes `open` and `revoked`, and drops
 * the producers that the next restore point does not need. */
void transactions_decide(struct backup_state *state, struct arena *arena);

/* ---- extending a restore point with some of the later batches -------------------------------- */

/* transactions_note() for an added batch. It revokes each commit that the point does not have. */
void transactions_extend(struct backup_state *state,
                         struct arena *arena,
                         struct backup_partition *partition,
                         const struct batch_header *header,
                         struct view batch);

/* Notes a transaction that may have records which are not added. */
void transactions_exclude(struct backup_state *state,
                          struct arena *arena,
                          struct backup_transaction transaction);

/* Restores each producer's commits before its first excluded or open transaction. */
void transactions_decide_extension(struct backup_state *state, struct arena *arena);
