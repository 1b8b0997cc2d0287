/* copier.h - passes raw batches from a source to a destination, with a rate limit and progress.
 *
 * A source (cluster_source.h, archive_source.h) calls copier_pass() for each chunk, in the order of
 * each partition's offsets. It knows nothing of the destination (archive_destination.h,
 * cluster_destination.h). Both work on one struct backup_state. */
#pragma once

#include "copy/backup_model.h"
#include "copy/job.h"

enum copy_result {
    COPY_OK,
    COPY_RETRY,  /* A cluster has failed in a way that may pass. See brokers_retry(). */
    COPY_FAILED, /* The reason was printed, or a signal has stopped the command. */
};

/* What a cluster destination does with a partition that cannot continue. */
enum copy_policy {
    COPY_WHOLE_STATE,    /* It fails the step. */
    COPY_STOP_PARTITION, /* It sets its `stop`, and continues with the others. */
};

static inline enum copy_result copier_worse(enum copy_result a, enum copy_result b)
{
    return a > b ? a : b;
}

struct copier_destination {
    /* The arguments are borrowed for the call. The batches are whole, and their CRCs match.
     * It may overwrite them. */
    enum copy_result (*write)(struct copier_destination *destination,
                              const struct backup_chunk *chunk,
                              struct view batches);
    /* The source no longer has these offsets. NULL: the destination keeps no record of that. */
    void (*skip)(struct copier_destination *destination, const struct backup_missing *missing);
};

struct copier {
    struct copy_job *job;
    struct copier_destination *destination;
    long long bytes_per_second;           /* 0: no limit. */
    int64_t due_us;                       /* When the limit allows the next chunk; monotonic. */
    uint64_t offsets_total, offsets_done; /* For the progress line. The source sets the total. */
    uint64_t total_bytes;                 /* Since copier_init(). */
    struct copy_progress progress;
};

void copier_init(struct copy_job *job, struct copier *out);

MUST_USE enum copy_result copier_pass(struct copier *copier,
                                      const struct backup_chunk *chunk,
                                      struct view batches);

/* For a caller that does not wait: moves `*due_us` by the time that the rate limit gives to bytes
 * that were requested at the monotonic time `since_ms`. */
void copier_charge(const struct copier *copier,
                   int64_t *due_us,
                   int64_t since_ms,
                   uint32_t size_bytes);

/* Adds a chunk to the totals and the progress, as copier_pass() does. */
void copier_count(struct copier *copier, const struct backup_chunk *chunk, uint32_t size_bytes);
