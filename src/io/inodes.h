/* inodes.h - how many more files a file system can hold, and whether a file holds blocks. */
#pragma once

#include "io/io.h"

/* Both are UINT64_MAX if the file system has no such limit, or on an error. */
struct io_inodes {
    uint64_t total_count;
    uint64_t free_count; /* For who is not root. */
};

/* Of the file system that `path` lies on. Costs as much as io_disk_stat(). */
struct io_inodes io_disk_inodes(struct io *io, const char *path);

/* Whether the file is known to have no blocks, not even beyond its end. */
bool io_disk_lacks_blocks(struct io *io, const char *path);
