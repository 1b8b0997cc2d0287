/* moves.h - carries out a plan of reassignments in throttled batches, and elects the preferred
 * leaders.
 *
 * The cluster holds all state: the reassignments, the operator's throttles, and the command that
 * is at work. So the same command continues after its process was killed.
 *
 * These functions call talk_renew(). After a failure they have reported an error. */
#pragma once

#include <signal.h>

#include "admin/moves/layout.h"
#include "admin/moves/moves_lock.h"

struct moves_progress {
    int32_t done, running, total; /* Partitions. */
    int64_t copied_bytes, total_bytes;
    bool stalled; /* The time left is unknown. */
};

struct moves {
    /* Set by the caller; the rest starts zeroed. */
    struct talk *talk;
    const char *command;      /* What the user has asked for, such as "cluster decommission 4". */
    int64_t bytes_per_s;      /* For each broker; 0: the throttle configs are left alone. */
    int64_t patience_ms;      /* How long a broker or the controller may be down. */
    int64_t stall_timeout_ms; /* How long the moves may make no progress; 0: no limit. */
    const volatile sig_atomic_t *interrupted; /* Once set, unfinished moves are cancelled. */
    /* Called after each poll, and with NULL when the run ends. */
    void (*show)(struct moves *moves, const struct moves_progress *progress);

    struct saved_configs saved;
    struct moves_lock lock;
    bool found_command; /* moves_cancel() has found a running command, or what one has left. */
    bool started;       /* It has run a batch, and may have throttles to restore. */
    bool left_running;  /* Moves could not be cancelled, so their throttles stay. */
};

enum moves_result {
    MOVES_DONE,
    MOVES_PARTLY,  /* Some have failed, and each was reported. */
    MOVES_STOPPED, /* Interrupted, or there is no use in going on. */
};

/* Waits for another command that is running. Fails if reassignments are in progress then, unless
 * `command` has started them: then it waits for them to end. With `read_only` it never waits.
 * moves_end() must follow in either case. */
MUST_USE bool moves_begin(struct moves *moves, bool read_only);

/* To be called every few seconds. False: another command has stopped this one. */
MUST_USE bool moves_keep_lock(struct moves *moves);

/* With `may_start_empty`, a partition that has no leader gets its new replica as one, by an unclean
 * election. Its records are lost. */
MUST_USE enum moves_result moves_run(struct moves *moves,
                                     const struct balance_plan *plan,
                                     bool may_start_empty);

/* Puts the operator's throttles back, also those that an earlier process has saved. */
MUST_USE bool moves_restore(struct moves *moves);

/* Releases the lock and frees its memory; with `restore`, after moves_restore(). */
MUST_USE bool moves_end(struct moves *moves, bool restore);

/* In place of moves_begin(): stops a running `command`, and cancels the reassignments that remove a
 * replica from `broker`. If that is negative, it stops and cancels all. Returns how many other
 * commands and reassignments remain, or -1. */
MUST_USE int32_t moves_cancel(struct moves *moves, int32_t broker);
