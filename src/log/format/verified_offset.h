/* verified_offset.h - the file that keeps log_verified_end() across restarts. Blocks; any thread.
 *
 * It holds the offset and a CRC in decimal, separated by a space, and a newline. It is in the
 * partition's directory, so that a backup restores it together with the records. Losing it only
 * causes another comparison. */
#pragma once

#include "log/format/disk.h"

#define VERIFIED_OFFSET_NAME "dohle-verified-offset"

/* Kafka and earlier releases do not update the file when they truncate the log. The CRC reveals
 * that they have replaced the records. */
struct verified_offset {
    int64_t offset;
    uint32_t last_crc; /* Of the batch that contains or follows `offset` - 1. */
};

/* `folder` is a partition directory. 0 or -errno. out->offset is 0 if the file is missing, invalid
 * or may not be read. */
MUST_USE int verified_offset_read(struct io *io,
                                  struct mem *mem,
                                  const char *folder,
                                  struct verified_offset *out);

/* Replace the file durably. 0 or -errno. */
MUST_USE int verified_offset_write(struct io *io,
                                   const char *folder,
                                   struct verified_offset verified);
