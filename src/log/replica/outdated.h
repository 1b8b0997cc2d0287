/* outdated.h - the previous copy of a replica that is being fetched again from the start.
 *
 * The partition directory is kept as TOPIC-PARTITION.UUID-stray until the new copy is complete, in
 * case the leader is lost first. Its UUID is the bytes "oldlog", two random bytes and the copy's
 * high watermark, big-endian, so the next start recognizes it. Kafka ignores such a directory.
 * Memory: the node's. Thread: the shard's. */
#pragma once

#include "log/log_manager.h"

struct log_directory;

struct log_outdated {
    struct view topic; /* A very long name is cut after a restart. */
    int32_t partition;
    int64_t high_watermark;
};

/* As logs_delete(), but keeps the files unless an earlier copy is kept already or the disk lacks
 * room for both. The log must be open. */
void logs_outdate(struct logs *logs, struct log *log);

/* Delete the copies for which `needed` returns false. Returns whether any remain. O(copies). */
bool logs_outdated_review(struct logs *logs,
                          bool (*needed)(void *context,
                                         const struct log_outdated *copy,
                                         bool disk_full),
                          void *context);

/* ---- private to src/log ---------------------------------------------------------------------- */

/* Register the -stray directory `name` if it is such a copy. False: no memory. */
MUST_USE bool log_outdated_add(struct log_directory *directory, const char *name);

/* In a job: whether the log is an outdated copy for which its directory has no room. */
bool log_outdated_lacks_room(struct io *io, const struct log *log);

void log_outdated_free(struct log_directory *directory);
