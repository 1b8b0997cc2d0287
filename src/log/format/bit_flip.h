/* bit_flip.h - corrects a flipped bit in a small file whose format has no checksum.
 *
 * The CRC is an attribute of the file itself. Kafka and older releases replace these files by a
 * rename, so their changes leave no stale CRC.
 *
 * A file may have been edited in place, so a wrong CRC proves nothing unless exactly one bit
 * explains it. */
#pragma once

#include "log/format/disk.h"

/* `bytes` were just written to `file` at `path`. If it is a new checkpoint file,
 * partition.metadata or dohle-missing-segments, attach their CRC (io/file_checksum.h). Blocks. */
void bit_flip_protect(struct io *io, struct io_file *file, const char *path, struct view bytes);

/* `bytes` were read from such a file, or from a .txnindex. `*difference` is the XOR of their CRC
 * and the file's, or 0 if the file has none. Returns 0 or -errno. Blocks. */
MUST_USE int bit_flip_detect(struct io *io,
                             const char *path,
                             struct view bytes,
                             uint32_t *difference);

/* `bytes` were read from such a file. 1: a bit of them was corrected; 0; or -errno. Blocks. */
MUST_USE int bit_flip_correct(struct io *io, const char *path, struct disk_bytes *bytes);

/* The same for recovery points and high watermarks, but a bit that has lowered an offset stays. A
 * lower one is safe, and may be right: an older backup may have been written over the file. */
MUST_USE int bit_flip_correct_unless_lower(struct io *io,
                                           const char *path,
                                           struct disk_bytes *bytes);

/* Attach the CRC of the file's present bytes. False: it could not be read. Blocks. */
bool bit_flip_stamp(struct io *io, const char *path);

/* Another program may have changed the file in place: replace a wrong CRC, unless one flipped bit
 * explains it. Best effort. Blocks. */
void bit_flip_renew(struct io *io, const char *path);
