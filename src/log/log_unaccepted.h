/* log_unaccepted.h - the certain losses with which a partition's only replica has gone on leading.
 *
 * New records and checkpoints erase the evidence of such a loss. So the log keeps it in its state
 * file, until an operator accepts it or the records are restored. Even after it is accepted, new
 * records get no offset of a lost tail. Thread: the shard's. */
#pragma once

#include "log/log.h"

enum unaccepted_kind {
    UNACCEPTED_HEAD,
    UNACCEPTED_TAIL,
    UNACCEPTED_SEGMENTS,  /* Only their indexes were left. The offsets are unknown. */
    UNACCEPTED_DIRECTORY, /* The replica has started empty. The offsets are unknown. */
    UNACCEPTED_COPIED,    /* It is a copy of a replica with such a loss. */
    UNACCEPTED_KINDS,
};

/* Several losses of one kind are merged. */
struct unaccepted_loss {
    bool present;
    int64_t start, end; /* The offsets, without `end`. Both 0: unknown. */
};

/* The open log has no other replica: remember what loading has found to be lost. */
void log_unaccepted_record(struct log *log);

/* The partition was offline, and the loss of the offsets below this one has been accepted. The log
 * need not be open. Without memory, nothing happens. */
void log_unaccepted_skip_to(struct log *log, int64_t offset);

/* Once a log with other replicas is open: store the offset that it was given while it was not. */
void log_unaccepted_store_skip(struct log *log);

/* The log copies a leader that has such a loss. Without memory, nothing happens. */
void log_unaccepted_inherit(struct log *log);

/* A loss from before this process is known only once the log has been opened. */
struct unaccepted_loss log_unaccepted_loss(const struct log *log, enum unaccepted_kind kind);
bool log_unaccepted_exists(const struct log *log);

/* An operator has accepted them. After a crash in the next moment, they are reported again. */
void log_unaccepted_clear(struct log *log);
