/* move.h - moves a replica to another log directory while it is in use (KIP-113).
 *
 * Only flushed bytes are copied, so after a power failure the future replica has no bytes that the
 * log lacks, and the move can continue. The future replica counts on its own only if the metadata
 * names its directory. That is recorded while the log is frozen and both are equal. If the log may
 * have been truncated or compacted since, the copy starts again. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

/* A temporary failure leads back to MOVE_COPYING. */
enum log_move_state {
    MOVE_OPENING,   /* Waits for its turn; the future replica is created or recovered. */
    MOVE_COPYING,   /* Appends slices to the future replica, as a follower would. */
    MOVE_FROZEN,    /* The log is LOG_FROZEN. The rest is copied, and move_prepare() runs. */
    MOVE_RECORDING, /* The listener records the new directory, then calls logs_move_go(). */
    MOVE_SWAPPING,  /* The log is LOG_SWAPPING. move_swap() renames both directories. */
};

struct log_move {
    struct list link; /* On log_replicas.moves. */
    struct logs *logs;
    struct log *log;
    struct log *future;
    enum log_move_state state;
    struct io_op op;
    bool busy;    /* A read or a job is in flight, so the struct cannot be freed. */
    bool dropped; /* The move has ended meanwhile. */
    bool warned;  /* That it lacks room. */
    bool resumed; /* The future replica was found at startup. */
    bool skips;   /* After the copied end there are offsets but no batches. */
    bool renames; /* move_swap() has run, so the log's directory may have its -delete name. */
    struct log_range range;
    struct buf *buf; /* The slice that is being read or appended. */
    struct iovec iov;
    int64_t pause_until_ms;   /* Monotonic: backoff after a temporary failure. */
    bool throttled;           /* A slice was read, so the next step waits for the throttle. */
    uint32_t next_directory;  /* The target of a later request, or LOG_DIRECTORY_ANY. */
    int64_t checkpoint_start; /* The future replica's log start offset that `barrier` covers. */
    uint64_t barrier;         /* Checkpoint barrier in the target directory; 0: none. */
    int64_t barrier_ms;       /* Monotonic: when it was requested. */

    /* Input of the jobs in move_swap.c. */
    struct producers_snapshot snapshot; /* At the log end offset. */
    struct sink epochs;
    struct index aborted; /* Of the future replica's active segment. */
    struct move_paths *paths;
};

/* Advance the first move. Returns the next deadline, in monotonic milliseconds. */
int64_t logs_moves_turn(struct logs *logs, int64_t now_ms);

/* Continue with a future replica that was found at startup. Without memory, the next start does. */
void log_move_resume(struct log *log, struct log *future);

/* Cancel the log's move, unless its directories are being renamed at this moment. Then start a move
 * to `next_directory`, or none for LOG_DIRECTORY_ANY. */
void log_move_cancel(struct log *log, uint32_t next_directory);

/* Whether a move fills this future replica and has not begun to hand over to it. */
bool log_move_is_filling(const struct log *future);

/* Free all moves. No job may be in flight. */
void logs_moves_abandon(struct logs *logs);

/* ---- between move.c, move_seed.c and move_swap.c --------------------------------------------- */

/* End the move and free it. LOG_MOVE_ENDED deletes the future replica; LOG_MOVE_FAILED leaves it
 * for the next start. */
void log_move_end(struct log_move *move, enum log_move_event event);

/* The same after the swap, which has freed the future replica. */
void log_move_done(struct log_move *move);
void log_move_free(struct log_move *move);

/* Let a frozen or swapping log serve again. */
void log_unfreeze(struct log *log);

/* Let the empty, closed `future` start at the segment of `log` that holds the local log start
 * offset. LOG_OK, LOG_E_BUSY or LOG_E_MEMORY. */
MUST_USE int move_seed(const struct log *log, struct log *future);

/* After the future replica is loaded. False: it lacks a snapshot that a tiered log needs. */
MUST_USE bool move_seed_arrived(struct log *log, const struct log *future);

/* Whether compaction may have removed batches after `offset`. */
bool move_is_compacted(const struct log *log, int64_t offset);

/* Each starts a job or pauses the move. */
void move_prepare(struct log_move *move);
void move_swap(struct log_move *move);
void move_paths_free(struct log_move *move);
