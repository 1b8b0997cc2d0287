/* sync_group.h - files and directories of many partitions that become durable in one sync.
 *
 * A file stays open until then, because only the descriptor that wrote is sure to see a write-back
 * error. The members become durable in no particular order. Calls block: for jobs and shutdown. */
#pragma once

#include "io/io.h"

struct sync_group {
    struct io_sync *parts;
    uint32_t capacity;
    _Atomic uint32_t added; /* Includes what did not fit. */
};

/* Without memory the capacity is 0, which works but is slow. */
void sync_group_init(struct sync_group *group, struct mem *mem, uint32_t capacity);
void sync_group_free(struct sync_group *group, struct mem *mem); /* It must be empty. */

/* Add a member, from any thread. If `group` is NULL or full, it is synced at once. 0 or -errno.
 * The group owns `file` in every case. `path` is borrowed until the flush, which ignores a
 * directory that has been removed meanwhile. */
MUST_USE int sync_group_add_file(struct sync_group *group, struct io *io, struct io_file *file);
MUST_USE int sync_group_add_directory(struct sync_group *group, struct io *io, const char *path);

/* Create or overwrite a file and add it. 0 or -errno. */
MUST_USE int sync_group_write(struct sync_group *group,
                              struct io *io,
                              const char *path,
                              struct view bytes);

/* Sync all members and empty the group. 0, or -errno: then none of them counts as durable. */
MUST_USE int sync_group_flush(struct sync_group *group, struct io *io);
