/* file_slots.h - shares the file cache between writers, readers and jobs.
 *
 * Three kinds of files cannot be closed. Each is limited, so any number of partitions fits any
 * descriptor limit:
 *
 * - Dirty files, because a sync must use the descriptor that wrote. They get half of the cache.
 *   Further logs wait in the write queue, in order, for a commit to free a slot. A file whose
 *   unsynced bytes are all in the journal needs none (log_journal_free_slot()).
 * - Files held by read ranges get a quarter. Beyond it, only reads that must return a batch get a
 *   new file. Nothing waits for these, because a client decides how long they are held.
 * - Files held by jobs get the rest. Further readers and writers wait for a job to end.
 *
 * A directory whose sync stalls may keep all write slots. The others then get another quarter, and
 * its own logs leave the write queue until that sync ends. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

/* May the log open a file for reading? If not, it gets LOG_EVENT_READY later. */
MUST_USE bool log_files_admit_read(struct log *log);

/* May another file be held by a read range that the caller can do without? */
bool log_files_admit_range(const struct logs *logs);

/* May the log write to `file` (NULL: one that is not open)? If not, it is queued, and
 * log_writes_submit() is called when it has a slot. */
MUST_USE bool log_files_admit_write(struct log *log, const struct log_file *file);

/* Resume queued writers and readers. */
void log_files_turn(struct logs *logs);
