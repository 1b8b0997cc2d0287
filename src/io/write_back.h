/* write_back.h - chooses when the kernel writes a file's dirty pages. Thread: any. */
#pragma once

#include "io/io.h"

/* A hint to begin writing the first `size` bytes, which is not 0. It makes nothing durable, and
 * leaves any error to the next sync. May block, but does not wait for the writes. */
void io_disk_write_back(struct io *io, struct io_file *file, uint64_t size);
