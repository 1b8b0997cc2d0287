/* journal_checkpoint.h - decides when a checkpoint starts, and how fast it flushes its segments.
 * Private to journal_commit.c, whose header describes checkpoints. Times are monotonic. */
#pragma once

#include "log/directory/journal_commit.h"

bool journal_checkpoint_is_needed(const struct journal_committer *committer);

/* One at a time, and between two commits, so that it covers every entry so far. */
bool journal_checkpoint_may_begin(const struct journal_committer *committer);

void journal_checkpoint_start(struct journal_committer *committer, int64_t now_ms);

/* Whether another shard has begun to sync the whole file system since the last call. That writes
 * this shard's segments too, so a checkpoint now costs little. */
bool journal_checkpoint_joins(struct journal_committer *committer);

/* Queue the next segments of the running checkpoint, if any. Returns when more are due. */
int64_t journal_checkpoint_continue(struct journal_committer *committer, int64_t now_ms);
