/* unaccepted.h - stores and loads the losses of log/log_unaccepted.h.
 *
 * While a lost tail is being stored, the recovery point stays above the log's end and writes wait,
 * so that the next start finds the loss again after a crash. Thread: the shard's. */
#pragma once

#include "log/format/partition_state.h"
#include "log/log_unaccepted.h"

/* Starts zeroed. */
struct unaccepted_losses {
    struct unaccepted_loss of[UNACCEPTED_KINDS];
    int32_t reuse_epoch; /* New batches in a lost tail's offsets have at least this epoch. */
    int64_t next_offset; /* The end of a lost tail that is accepted; 0: none. */
    uint32_t changes, stored_changes; /* They differ while the state file is outdated. */
};

/* Take one of their lines in the state file, and append them all. The log's files reach at least
 * to `flushed`. Any thread. */
void unaccepted_losses_read(struct unaccepted_losses *losses, struct partition_state_line line);
void unaccepted_losses_print(const struct unaccepted_losses *losses,
                             int64_t flushed,
                             struct sink *text);

bool log_unaccepted_has_lines(const struct log *log);

/* After a load: take those of the state file, except the restored ones. False: no memory. */
MUST_USE bool log_unaccepted_adopt(struct log *log, const struct unaccepted_losses *stored);

/* This new log replaces one whose log directory is gone. Without memory, nothing happens. */
void log_unaccepted_record_directory(struct log *log);

/* The log begins to lead in this epoch. */
void log_unaccepted_begin_epoch(struct log *log, int32_t epoch);

/* No new record may get an offset below this one. */
int64_t log_unaccepted_next_offset(const struct log *log);

/* The state file has been removed or left behind: write the losses again, if there are any. */
void log_unaccepted_store_again(struct log *log);

bool log_unaccepted_is_unstored(const struct log *log);

/* The recovery point that keeps the evidence of a lost tail which is not stored yet, or 0. */
int64_t log_unaccepted_recovery_point(const struct log *log);
