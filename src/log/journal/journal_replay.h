/* journal_replay.h - examines a journal that an unclean shutdown has left, and replays it.
 *
 * A replay writes the entries into their segment files, syncs those, and removes the journal. It
 * needs no log to be loaded and creates no file. Log recovery follows as after any crash, by Dohle
 * or by Apache Kafka. A partition has entries in only one journal, so journals are independent.
 *
 * A replay that is interrupted can be repeated: the journal is first verified, emptied only after
 * the segments are synced, and removed only after that. Calls block. Memory: from io_mem(). */
#pragma once

#include "log/journal/journal_files.h"

enum journal_state {
    JOURNAL_EMPTY,     /* No record depends on it. */
    JOURNAL_PENDING,   /* It must be replayed before the segments are used. */
    JOURNAL_STALE,     /* Another server has used the segments since, so it must not be replayed. */
    JOURNAL_UNGUARDED, /* Its guard is gone, so it may be stale. */
    JOURNAL_BLOCKED,   /* Found by a replay: a partition directory exists but lacks a segment. */
    JOURNAL_DAMAGED,
    JOURNAL_MISSING, /* Only its guard exists. */
    JOURNAL_NEWER,   /* Its format version is unknown. */
};

/* The caller sets the first five fields and zeroes the others. */
struct journal_replay {
    const char *directory;
    uint32_t index;
    bool clean;       /* The directory has, or had at startup, the clean shutdown file. */
    bool accept_loss; /* Replay what can be replayed safely, and give up the rest. */
    bool force;       /* The operator knows that a journal without a guard is not stale. */

    enum journal_state state;
    uint64_t entries;      /* Valid ones. */
    uint64_t size_bytes;   /* Of their batches, without those that are skipped. */
    uint64_t damage_bytes; /* Where in the file the damage begins. */
    uint64_t skipped;      /* Entries whose segment is missing or ends before them. */
    struct disk_path path; /* After -errno: the file that failed. Else one of those segments. */
};

/* Find the state without changing anything. 0 or -errno. */
MUST_USE int journal_examine(struct io *io, struct journal_replay *replay);

/* Examine it and, unless journal_is_refused(), replay it if needed and remove it. One that is
 * stale, damaged or blocked is kept as NAME.stray. The caller holds the directory's lock. 0 or
 * -errno. */
MUST_USE int journal_replay_run(struct io *io, struct journal_replay *replay);

/* Whether the directory cannot be used until an operator acts. */
bool journal_is_refused(const struct journal_replay *replay);

struct journal_message {
    char text[3 * DISK_PATH_MAX];
};

/* For the operator: the state and what to do about it; what a replay that was not refused did. */
struct journal_message journal_describe_state(const struct journal_replay *replay);
struct journal_message journal_describe_result(const struct journal_replay *replay);
