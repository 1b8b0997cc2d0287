/* acknowledged_file.h - dohle-acknowledged, the record of what a controller has told the quorum.
 *
 * The file has two copies of these big-endian fields, and the first valid one counts:
 *
 *   int64 end, int32 epoch, int32 node id, 16 bytes of directory id, CRC-32C of those 32 bytes
 *
 * `dir` is the path of __cluster_metadata-0. All calls block. */
#pragma once

#include "log/format/disk.h"

#define ACKNOWLEDGED_FILE "dohle-acknowledged"

struct acknowledged {
    int64_t end;   /* The log was durable below this offset, though perhaps not committed. */
    int32_t epoch; /* No record below `end` has a higher leader epoch. */
    int32_t node_id;
    struct uuid directory_id;
};

/* 0; -EBADMSG if both copies are corrupt or unreadable; or another -errno. `out` is all zero after
 * an error, and if the file is missing or its first write was interrupted. */
MUST_USE int acknowledged_file_read(struct io *io, const char *dir, struct acknowledged *out);

/* Overwrites and syncs the file, but does not sync `dir`. 0 or -errno. */
MUST_USE int acknowledged_file_write(struct io *io, const char *dir, const struct acknowledged *in);

/* The offset that a log must reach whose last record has `last_epoch`. Apache Kafka and earlier
 * releases truncate without updating the file, so it says nothing once a later epoch follows. */
static inline int64_t acknowledged_file_required_end(const struct acknowledged *file,
                                                     int32_t last_epoch)
{
    return last_epoch > file->epoch ? 0 : file->end;
}
