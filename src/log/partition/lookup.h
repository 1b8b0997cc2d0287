/* lookup.h - jobs that bring into memory what a read needs. A log runs one at a time.
 *
 * Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"
#include "log/segment/batch_search.h"
#include "sys/memory.h"

/* Embedded in the job's own struct. */
struct lookup_job {
    struct io_op op;
    struct log *log;
    struct segment *segment; /* Only compared by lookup_end(): it may have been freed. */
    int64_t base;            /* The segment's. */
    bool read_only; /* Only reads an open file, so it need not run in order with other jobs. */
    struct memory_share memory;
};

/* Load the segment's indexes if necessary, and read the pages that `find` needs. LOG_LATER: repeat
 * the read after LOG_EVENT_READY. Otherwise LOG_E_MEMORY or -errno. */
MUST_USE int lookup_start(struct log *log,
                          struct segment *segment,
                          const struct batch_search *find);

/* May a lookup in `segment` begin? LOG_OK; LOG_LATER, followed by LOG_EVENT_READY; or, once, the
 * error of the last lookup. */
MUST_USE int lookup_admit(struct log *log, const struct segment *segment);

/* Call `run` on a worker thread with `job`, then `done`, which must call lookup_end(). */
void lookup_begin(struct lookup_job *job,
                  struct log *log,
                  struct segment *segment,
                  int64_t (*run)(struct io *io, void *argument),
                  void (*done)(struct io_op *op));

/* Returns the job's segment, or NULL if the log no longer has it. */
struct segment *lookup_end(struct lookup_job *job);
