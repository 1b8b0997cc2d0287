/* sim_object.h - the simulated object store: one per world, shared by all nodes, kept across their
 * crashes. It draws from its own random stream, and only when it is used. */
#pragma once

#include "io/object.h"
#include "io/sim/sim.h"

#define SIM_OBJECT_PART_BYTES 4096u /* Unless the config names another size. */

/* All zero: a healthy store. */
struct sim_object_faults {
    struct sim_range delay;       /* Of an operation [200, 20000]. */
    uint32_t fail_per_million;    /* Operations that fail with -EIO and change nothing. */
    uint32_t lost_per_million;    /* Writes and deletions that take effect, but fail. */
    uint32_t late_per_million;    /* The same, but they take effect up to 5 s after the failure. */
    uint32_t stall_per_million;   /* Operations that take up to 10 s longer. */
    uint32_t corrupt_per_million; /* Reads that return one flipped bit. */
    int error;                    /* Not 0: every operation fails with this -errno. */
    bool hangs;                   /* Operations wait until this is cleared, or are cancelled. */
};

/* Replaces the faults (copied; NULL: none) of all nodes. */
void sim_object_set_faults(struct sim_world *world, const struct sim_object_faults *faults);

/* While it is cut off, this node's operations fail with -ETIMEDOUT. */
void sim_object_link(struct sim_node *node, bool up);

/* While the store is not mounted, the node's new operations reach its mount point instead: a store
 * of its own, which is empty at first and which only the next call sees. */
void sim_object_mount(struct sim_node *node, bool mounted);

/* Call `visit` for each object in the node's mount point, unless the mounted store hides them. The
 * arguments are borrowed for the call. No fault, delay or trace. */
void sim_object_walk_mount_point(struct sim_node *node,
                                 void (*visit)(void *context, const char *key, struct view bytes),
                                 void *context);

/* For checkers and set-up: no fault, delay or trace. What they return is borrowed until the store
 * changes. */
struct view sim_object_peek(struct sim_world *world, const char *key); /* Null if missing. */
void sim_object_write(struct sim_world *world, const char *key, struct view bytes);
bool sim_object_remove(struct sim_world *world, const char *key); /* False if missing. */
uint32_t sim_object_count(struct sim_world *world);
const char *sim_object_key(struct sim_world *world, uint32_t index); /* In byte order. */

struct sim_object_counts {
    uint64_t gets, puts, deletes, lists; /* Submitted; each part counts as a put. */
    uint64_t get_bytes, put_bytes;
    uint64_t failures;
};
struct sim_object_counts sim_object_counts(struct sim_world *world);
