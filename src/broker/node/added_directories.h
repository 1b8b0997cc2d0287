/* added_directories.h - decides that a log directory which a start has formatted is a new one.
 *
 * Such a directory has the file LOG_AUTO_FORMAT_NAME, because it may be the mount point of a
 * missing disk. The file is removed once the metadata shows that no partition waits for a disk.
 * Otherwise the directory would pass for the mount point of every disk that is lost later. The same
 * goes for LOG_NEW_DIRECTORY_NAME. Thread: the first shard's. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct node;

/* Starts zeroed. */
struct added_directories {
    bool settled;         /* No log directory has the file any more. */
    int64_t image_offset; /* Of the metadata that was last checked. */
    int64_t next_ms;      /* Monotonic: no check runs earlier. */
};

/* Call once the replicas are loaded. Returns when to call again, on the monotonic clock. */
int64_t added_directories_turn(struct node *node, struct added_directories *added);
