/* missing_segments.h - the file by which a replica remembers that its oldest segments are missing.
 *
 * It is in the partition directory, where Apache Kafka ignores it. It holds "START END" and a
 * newline: the former log start offset, and the base offset of the oldest segment that is left.
 * They are equal if no wanted record is missing, but the stored leader epochs do not show the log
 * start offset yet.
 *
 * Nothing else tells deleted offsets from lost ones, so a second file has the same text. Releases
 * up to 0.3.0 do not update that copy. Calls block. */
#pragma once

#include "log/format/disk.h"

#define MISSING_SEGMENTS_NAME      "dohle-missing-segments"
#define MISSING_SEGMENTS_COPY_NAME "dohle-missing-segments.copy"

/* The offsets from `start` to below `end`. Both are 0 if there is no file. */
struct missing_segments {
    int64_t start, end;
};

/* Read the file or its copy. Returns 0, 1 if a flipped bit was corrected, or -errno. -EBADMSG: the
 * file is invalid or may not be read, so the range is unknown. */
MUST_USE int missing_segments_read(struct io *io,
                                   struct mem *mem,
                                   const char *path,
                                   struct missing_segments *out);

/* Replace both files durably, or remove them if `range.end` is 0. 0 or -errno. */
MUST_USE int missing_segments_write(struct io *io,
                                    const char *folder,
                                    struct missing_segments range);
