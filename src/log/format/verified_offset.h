/* verified_offset.h - the file that keeps log_verified_end() across restarts. Blocks; any thread.
 *
 * It holds the offset in decimal, and a newline. It is in the partition's directory, so that a
 * backup restores it together with the records. Losing it only causes another comparison. */
#pragma once

#include "log/format/disk.h"

#define VERIFIED_OFFSET_NAME "dohle-verified-offset"

/* `folder` is a partition directory. Returns the offset; 0 if the file is missing, invalid or may
 * not be read; or -errno. */
MUST_USE int64_t verified_offset_read(struct io *io, struct mem *mem, const char *folder);

/* Replace the file durably. 0 or -errno. */
MUST_USE int verified_offset_write(struct io *io, const char *folder, int64_t offset);
