/* holes.h - the offsets that an archive has lost of one partition, and the transactions that were
 * open there. No I/O.
 *
 * A hole may have held a transaction's marker. The producer's next marker would then decide it, and
 * could commit aborted records. So each such transaction gets a marker at an offset of the hole.
 * That marker commits only if intact batches prove the commit. If the hole is too small, the
 * producer's next marker aborts instead.
 *
 * Nothing changes before a partition's first hole, so a restore that has stopped there can
 * continue. */
#pragma once

#include "copy/backup_model.h"
#include "record/batch.h"

struct hole {
    int64_t start, end;
    bool may_have_markers;
};

struct hole_transaction {
    int64_t producer_id, epoch;
    int64_t start, end, time_ms; /* Of its intact records. */
    enum {
        HOLE_OPEN,         /* It has met no hole that may have a marker. */
        HOLE_UNMARKED,     /* It has met one, and has no marker yet. */
        HOLE_NEW_MARKER,   /* `marker` is in a hole. */
        HOLE_LATER_MARKER, /* `marker` is intact, and may be that of a later transaction. */
    } state;
    struct backup_marker marker;
    /* With transaction version 2, a commit marker with the next epoch is this transaction's. */
    bool has_version_2, has_commit;
    bool is_merged; /* It shares its marker with records of another epoch, or that marker aborts. */
};

/* Zeroed at first. Its lists are in the arena that the functions get. */
struct holes {
    BACKUP_LIST(struct hole) ranges;
    uint32_t passed_count; /* Of the ranges; later ones can still grow. */
    BACKUP_LIST(struct hole_transaction) open;
    BACKUP_LIST(struct hole_transaction) doubtful; /* By the offsets of their markers. */
};

/* A commit that the restore point has. */
struct hole_commit {
    int64_t producer_id, epoch; /* Of the marker. */
    bool has_version_2;         /* It ends records of the previous epoch. */
};

/* Call these two in the order of the offsets. True: the batch is the commit in `out`. */
void holes_add(struct holes *holes, struct arena *arena, struct hole hole);
bool holes_note(struct holes *holes,
                struct arena *arena,
                const struct backup_partition *partition,
                struct view batch,
                struct hole_commit *out);

/* At the partition's end: completes `doubtful`. */
void holes_finish(struct holes *holes, struct arena *arena);

/* Takes a commit in any partition as evidence. */
void holes_weigh(struct hole_transaction *transaction, struct hole_commit commit);
bool holes_commits(const struct hole_transaction *transaction);

/* After all evidence: changes the partition's `open` and `revoked` for the transactions without a
 * new marker. */
void holes_decide(const struct holes *holes,
                  struct arena *arena,
                  struct backup_partition *partition);

bool holes_contain(const struct holes *holes, int64_t offset);
