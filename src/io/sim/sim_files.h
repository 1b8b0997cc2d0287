/* sim_files.h - a simulated disk as an operator or a checker sees it: from outside any process,
 * without faults, delays or trace. */
#pragma once

#include "io/sim/sim.h"

/* Borrowed during the call that is given it. */
struct sim_entry {
    const char *path;
    bool is_directory;
    struct view content; /* As a process reads it. */
    struct view synced;  /* What the worst power cut leaves. */
};

/* Visit everything below a directory, in the order of names, each directory before its entries.
 * `each` must not change the disk. A missing directory is empty. */
void sim_files_walk(struct sim_node *node,
                    const char *directory,
                    void (*each)(void *context, const struct sim_entry *entry),
                    void *context);

bool sim_files_exist(struct sim_node *node, const char *path);

/* These changes are durable at once. A process keeps the files that it has open. */

/* Create a directory, or a file with the entry's `content` in place of any old one. The parent must
 * exist. */
void sim_files_put(struct sim_node *node, const struct sim_entry *entry);

/* Remove a file, or a directory with all that it holds. False: there is none. */
bool sim_files_remove(struct sim_node *node, const char *path);

/* False: `from` is missing, or `to` exists. The parent of `to` must exist. */
bool sim_files_move(struct sim_node *node, const char *from, const char *to);

/* ---- destructive calls ----------------------------------------------------------------------- */

enum sim_removal_kind {
    SIM_REMOVAL_UNLINK,
    SIM_REMOVAL_TRUNCATE,
    SIM_REMOVAL_OVERWRITE, /* With other bytes. */
    SIM_REMOVAL_RENAME_OVER,
    SIM_REMOVAL_OBJECT_DELETE,
    SIM_REMOVAL_OBJECT_OVERWRITE,
};

/* A call of a process that destroys the bytes from `from` up to `to` of a file or an object. */
struct sim_removal {
    enum sim_removal_kind kind;
    struct sim_node *node;
    const char *name;    /* The key, or the path by which the file was opened. */
    struct view content; /* All of it, before the call. Valid in `before` only. */
    uint64_t from, to;
};

struct sim_removal_watch {
    /* Returns whether `after` is to be called once the call has taken effect. */
    bool (*before)(void *context, const struct sim_removal *removal);
    void (*after)(void *context, const struct sim_removal *removal);
    void *context;
};

/* Watch all nodes and the object store. The struct is copied. */
void sim_watch_removals(struct sim_world *world, const struct sim_removal_watch *watch);
