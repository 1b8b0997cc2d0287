/* bit_flip.h - corrects a flipped bit in a small file whose format has no checksum.
 *
 * A file may have been edited on purpose, so a wrong CRC proves nothing unless exactly one bit
 * explains it. */
#pragma once

#include "log/format/disk.h"

/* If flipping one bit gives `bytes` this CRC-32C, do that and return true. O(size). */
bool bit_flip_undo(struct disk_bytes *bytes, uint32_t expected_crc);

/* `bytes` were just written to `file` at `path`. If it is a new leader-epoch-checkpoint, attach
 * their CRC (io/file_checksum.h). Blocks. */
void bit_flip_protect(struct io *io, struct io_file *file, const char *path, struct view bytes);
