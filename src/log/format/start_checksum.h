/* start_checksum.h - protects log-start-offset-checkpoint, in which one flipped bit can delete
 * records on every replica.
 *
 * The hidden file holds "SIZE CRC" and a newline: the size and the CRC-32C of the checkpoint that
 * Dohle has written last, or was about to write. Other servers replace the checkpoint and ignore
 * this file, so a mismatch proves nothing unless exactly one bit explains it. Calls block. */
#pragma once

#include "log/format/disk.h"

#define START_CHECKSUM_NAME ".dohle-start-checksum"

/* Replace the checkpoint in the log directory `path` durably, after its checksum. 0 or -errno. */
MUST_USE int start_checksum_replace(struct io *io, const char *path, struct view checkpoint);

/* If one bit of `checkpoint` has flipped, restore it and return true. */
bool start_checksum_correct(struct io *io, const char *path, struct disk_bytes *checkpoint);
