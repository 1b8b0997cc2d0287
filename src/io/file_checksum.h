/* file_checksum.h - a checksum that a file carries beside its bytes, as the extended attribute
 * user.dohle.crc32c. It follows a rename, and other programs ignore it.
 *
 * It is absent on a file system without such attributes, and from most copies. Calls block. */
#pragma once

#include "io/io.h"

/* Best effort. */
void io_disk_set_checksum(struct io *io, struct io_file *file, uint32_t checksum);

/* False: the file has none. */
MUST_USE bool io_disk_checksum(struct io *io, struct io_file *file, uint32_t *out);
