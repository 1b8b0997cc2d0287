/* verified_offset.h - the file that keeps log_verified_end() across restarts. Blocks; any thread.
 *
 * It holds one line with the three numbers of struct verified_offset in decimal, separated by
 * spaces. Losing it only causes another comparison. */
#pragma once

#include "log/format/disk.h"

#define VERIFIED_OFFSET_NAME "dohle-verified-offset"

struct verified_offset {
    int64_t offset; /* The end of a sealed segment. */
    /* The modification time of that segment's file. Kafka and earlier releases do not update
     * VERIFIED_OFFSET_NAME, but they change this time if they truncate the log below `offset`. */
    int64_t modified_wall_ms;
    uint64_t copies; /* See log_verified_copies(). */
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
                                   const struct verified_offset *verified);
