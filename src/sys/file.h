/* file.h - reads small files that settings name. Blocks. Any thread. */
#pragma once

#include "base/arena.h"

/* The whole of a regular file, in the arena and followed by NUL. 0 or -errno: -EFBIG above
 * `max_bytes`, -EISDIR for a directory, -ENXIO for a FIFO, socket or device. */
MUST_USE int file_read_all(const char *path,
                           uint32_t max_bytes,
                           struct arena *arena,
                           struct view *out);

/* The same for the rest of any open file, also a pipe. -EINTR: a signal ended the wait. */
MUST_USE int file_read_descriptor(int fd,
                                  uint32_t max_bytes,
                                  struct arena *arena,
                                  struct view *out);

/* As file_read_all(), by the rules of text/text_file.h. -EILSEQ: it is no text. */
MUST_USE int file_read_text(const char *path,
                            uint32_t max_bytes,
                            struct arena *arena,
                            struct view *out);

/* The message for an error of these functions. */
const char *file_error(int error);
