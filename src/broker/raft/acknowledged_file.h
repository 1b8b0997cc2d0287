/* acknowledged_file.h - dohle-acknowledged, the record of what a controller has told the quorum.
 *
 * The file has two copies of these big-endian fields, and the first valid one counts:
 *
 *   int64 end, int32 epoch, int32 node id, 16 bytes of directory id, CRC-32C of those 32 bytes
 *
 * `dir` is the path of __cluster_metadata-0. Reading and writing block. */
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

/* What a start finds beside the file. */
struct acknowledged_evidence {
    struct view quorum_state; /* The text of that file; empty if it is missing. */
    int32_t last_epoch;       /* Of the log's last record. */
    bool has_invalid_tail;    /* Invalid bytes follow that record, or did at a refused start. */
    bool has_spare;           /* See acknowledged_file_finds_spare(). */
};

/* Whether quorum-state.tmp exists. A voter leaves one after each write of quorum-state, and only
 * releases up to 0.4.0 remove it at startup. */
bool acknowledged_file_finds_spare(struct io *io, const char *dir);

/* The offset that the log must reach. 0 if Apache Kafka or a release up to 0.4.0 may have truncated
 * the log, which they do without updating the file. Pure. */
int64_t acknowledged_file_required_end(const struct acknowledged *file,
                                       const struct acknowledged_evidence *seen);
