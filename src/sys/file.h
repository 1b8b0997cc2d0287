/* file.h - reads small files that settings name. Blocks. Any thread. */
#pragma once

#include "base/arena.h"

/* The whole of a regular file, in the arena and followed by NUL. 0 or -errno: -EFBIG above
 * `max_bytes`, -EISDIR for a directory, -ENXIO for a FIFO, socket or device. */
MUST_USE int file_read_all(const char *path,
                           uint32_t max_bytes,
                           struct arena *arena,
                           struct view *out);
MUST_USE int file_read_descriptor(int fd,
                                  uint32_t max_bytes,
                                  struct arena *arena,
                                  struct view *out);
