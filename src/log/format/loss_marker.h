/* loss_marker.h - the file by which a replica remembers that it may have lost acknowledged records.
 *
 * It is in the partition directory, where Apache Kafka ignores it. It holds "BASE SIZE" and a
 * newline: the base offset and the size of the last segment with records when the loss was found.
 * It no longer applies once the log has grown beyond that, because the records were restored or the
 * replica has been used since. Calls block. */
#pragma once

#include "log/format/disk.h"

#define LOSS_MARKER_NAME "dohle-lost-records"

/* The last segment of a partition directory that is not empty. Both are 0 if there is none. */
struct log_tail {
    int64_t base;
    uint64_t size_bytes;
};

/* `folder` is a partition directory. These return 0 or -errno. */
MUST_USE int log_tail_find(struct io *io, const char *folder, struct log_tail *out);
MUST_USE int loss_marker_write(struct io *io, const char *folder, struct log_tail tail);
MUST_USE int loss_marker_remove(struct io *io, const char *folder);

/* Whether there is a marker that applies to a log that ends at `now`. One that cannot be parsed
 * does. 1, 0 or -errno. */
MUST_USE int loss_marker_applies(struct io *io,
                                 struct mem *mem,
                                 const char *folder,
                                 struct log_tail now);
