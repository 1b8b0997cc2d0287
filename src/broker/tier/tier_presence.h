/* tier_presence.h - looks for the objects of one remote segment, and records in the index what it
 * has found (enum remote_objects).
 *
 * The caller embeds a `struct tier_presence`, sets its first members, and keeps it and the segment
 * until `done`. Thread: the shard's. */
#pragma once

#include "broker/tier/tier_inside.h"

#define TIER_PRESENCE_PROBLEM_BYTES (TIER_ERROR_BYTES + 512U)

struct tier_presence {
    struct tier_partition *partition;
    const struct remote_segment *segment;
    /* Read the manifest from the store, even if the log object has the segment's size. With
     * dohle.tier.verify.contents, read the batches too. */
    bool thorough;
    /* Called once, never inside tier_presence_start(). It may free the check. */
    void (*done)(struct tier_presence *check);

    enum tier_presence_state {
        TIER_PRESENCE_IDLE,
        TIER_PRESENCE_GETTING,  /* One byte of `object`. */
        TIER_PRESENCE_MANIFEST, /* For the size that the log object must have. */
        TIER_PRESENCE_ABORTS,   /* For the aborted transactions that the log knows. */
        TIER_PRESENCE_BATCHES,  /* From `offset` on. */
        /* At `done`: */
        TIER_PRESENCE_FOUND,
        TIER_PRESENCE_ABSENT, /* `object` does not exist. */
        TIER_PRESENCE_TRUNCATED,
        TIER_PRESENCE_CORRUPT,
        TIER_PRESENCE_LACKS_ABORTS,
        TIER_PRESENCE_FAILED,   /* `object` could not be read. */
        TIER_PRESENCE_CANCELED, /* The node stops, or the replica is gone. */
    } state;

    /* Private. */
    struct io_object_op get;
    enum tier_object object;
    uint64_t log_bytes;
    int64_t offset;
    const char *failure;
    uint8_t byte;
};

/* Of an unfinished segment, only the log object is looked for. */
void tier_presence_start(struct tier_presence *check);

/* Call it after each review of the partition, and when the node stops. It may call `done`, and does
 * nothing unless the check is running. */
void tier_presence_review(struct tier_presence *check);

/* After `done`, unless it was canceled: update the index. Unless the state is TIER_PRESENCE_FAILED,
 * the store must have been identified since. Returns NULL, or `problem` with the object's key and
 * the remedy. */
const char *tier_presence_record(const struct tier_presence *check,
                                 char problem[TIER_PRESENCE_PROBLEM_BYTES]);

/* Whether a check that has ended has found the log object to be absent. */
bool tier_presence_records_are_gone(const struct tier_presence *check);
