/* journal_replay.h - examines a journal that an unclean shutdown has left, and replays it.
 *
 * A replay writes the entries into their segment files, syncs those, and removes the journal. It
 * needs no log to be loaded and creates no segment. Log recovery follows as after any crash, by
 * Dohle or by Apache Kafka. A partition has entries in only one journal.
 *
 * No entry is written before all were compared with their segments (journal_targets.h). Entries
 * that may have been acknowledged are given up only with `accept_loss` or `has_other_copy`, or if
 * the journal is stale. The journal is then kept, and the replicas that may lack records get a loss
 * marker.
 *
 * A replay that is interrupted can be repeated: the journal is first verified, emptied only after
 * the segments are synced, and removed only after that. Calls block. Memory: from io_mem(). */
#pragma once

#include "log/journal/journal_files.h"
#include "log/journal/journal_targets.h"

enum journal_state {
    JOURNAL_EMPTY,     /* No record depends on it. */
    JOURNAL_PENDING,   /* It must be replayed before the segments are used. */
    JOURNAL_STALE,     /* Another server has started here, and has written to the segments. */
    JOURNAL_UNGUARDED, /* Another server may have started here, and nothing shows what it did. */
    JOURNAL_BLOCKED,   /* A segment is missing, or is not the one that its entries continue. */
    JOURNAL_FOREIGN,   /* It belongs to another log directory. */
    JOURNAL_LEFTOVER,  /* The same, but this one was emptied and formatted again. */
    JOURNAL_DAMAGED,
    JOURNAL_MISSING, /* Only its guard or its notice exists. */
    JOURNAL_NEWER,   /* Its format version is unknown. */
};

/* The caller sets the first group of fields and zeroes the others. */
struct journal_replay {
    const char *directory;
    uint32_t index;
    const char *const *others; /* The node's log directories, if known; may include `directory`. */
    uint32_t other_count;
    bool accept_loss; /* Replay what can be replayed safely, and give up the rest. */
    bool force;       /* The operator knows that it is this directory's, and is not stale. */
    bool superseded;  /* Another journal of the directory is stale. */
    /* Whether another broker has the partition's records. If so, the entries for its missing files
     * are given up without `accept_loss`. May be NULL. */
    bool (*has_other_copy)(void *context, struct view topic, int32_t partition);
    void *copy_context;
    /* journal_examine() calls this for each segment that lacks records of a pending journal. `name`
     * is that of its struct journal_target, and is valid for the call. May be NULL. */
    void (*note_incomplete)(void *context, const struct journal_entry *name);
    void *context;

    enum journal_state state;
    enum journal_guard guard;
    uint64_t entries;         /* Valid ones. */
    uint64_t size_bytes;      /* Of the batches of those that fit. */
    uint64_t skipped;         /* Entries that do not fit their segment. */
    enum journal_fit fit;     /* Why, for the segment `path`. */
    uint64_t unfit_bytes;     /* Where in that segment the first of them belongs. */
    uint64_t damage_bytes;    /* Where in the file the damage begins. */
    bool unreadable;          /* The disk reports an error there. */
    bool kept;                /* It was set aside, */
    struct disk_path kept_as; /* under this name. */
    uint32_t marked;          /* Replicas that got a loss marker. */
    struct disk_path path;    /* After -errno: the file that failed. */
};

/* Find the state without changing anything. 0 or -errno. */
MUST_USE int journal_examine(struct io *io, struct journal_replay *replay);

/* Examine it and, unless journal_is_refused(), replay it if needed and remove it. The caller holds
 * the locks of all the directories. 0 or -errno. */
MUST_USE int journal_replay_run(struct io *io, struct journal_replay *replay);

/* Write the entries of a set-aside journal that fit their segments now, because missing files have
 * been put back. `name` is in `replay->directory`, and the file stays as it is. The caller holds
 * the locks of all the directories. 0; -EPROTO: its format version is unknown; or another -errno.
 */
MUST_USE int journal_replay_set_aside(struct io *io,
                                      struct journal_replay *replay,
                                      const char *name);

/* Whether the directory cannot be used until an operator acts. */
bool journal_is_refused(const struct journal_replay *replay);

/* Whether a start sets it aside by itself. */
static inline bool journal_is_obsolete(const struct journal_replay *replay)
{
    return replay->state == JOURNAL_STALE || replay->state == JOURNAL_LEFTOVER;
}
