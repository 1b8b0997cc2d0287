/* jobs.h - background jobs on a log: which may run beside which, and the log's job queue.
 *
 * The rules are one table in jobs.c. Jobs in the queue also run one after the other, in order. A
 * job uses only its inputs and its own share of memory. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"
#include "sys/memory.h"

enum log_job_kind {
    /* These follow from the log's fields. */
    LOG_JOB_WRITE,   /* Appended bytes are not written yet. */
    LOG_JOB_COMMIT,  /* Records or directory entries are not flushed yet. */
    LOG_JOB_JOURNAL, /* A replay of the journal would write to its files. */
    LOG_JOB_QUEUED,  /* The queue is not empty. */
    LOG_JOB_MOVE,    /* It has a move, which may still wait for its turn. */

    /* These count as running while they are in the queue. */
    LOG_JOB_LOAD,
    LOG_JOB_CREATE_DIR,
    LOG_JOB_RENAME_DIR,
    LOG_JOB_SEAL,
    LOG_JOB_STORE_EPOCHS,
    LOG_JOB_STORE_MISSING,
    LOG_JOB_STORE_VERIFIED,
    LOG_JOB_STORE_STATE,
    LOG_JOB_RESUME_POINT,
    LOG_JOB_READ_TIMES,
    LOG_JOB_RETENTION,
    LOG_JOB_MOVE_SEED,
    LOG_JOB_EXPORT,
    LOG_JOB_ACCEPT_LOSS,
    LOG_JOB_TRUNCATION, /* And from its request until the log is loaded again. */

    /* These run from log_job_begin() to log_job_end(). */
    LOG_JOB_LOOKUP,
    LOG_JOB_COMPACTION,  /* Or healing, which replaces a sealed segment too. */
    LOG_JOB_MOVE_COPY,   /* A move has begun to copy it. */
    LOG_JOB_MOVE_TARGET, /* A move fills this future replica. */
    LOG_JOB_MOVE_SWAP,   /* A move renames its directory. */
    LOG_JOB_DELETION,    /* Until its directory is renamed. */

    /* These are steps that only have to wait for others. */
    LOG_JOB_RESEAL, /* A periodic sweep queues the seals that have failed. */
    LOG_JOB_COMPACTION_STEP,
    LOG_JOB_HEALING, /* It runs as LOG_JOB_COMPACTION, but removes no records, so a move may go on.
                      */
    LOG_JOB_MOVE_PREPARE,
    LOG_JOB_CLOSE,    /* Closing an unused log. */
    LOG_JOB_SHUTDOWN, /* Closing it at shutdown. */
    LOG_JOB_KINDS,
};

/* An entry of the queue, embedded in the job's own struct. */
struct log_work {
    /* Set by the caller. */
    enum log_job_kind kind;
    bool retry_shortage; /* `run` is idempotent: repeat it after a descriptor or memory shortage. */
    bool retry_full;     /* Repeat it after ENOSPC as well. */
    bool grouped;        /* A recovery that recovery/load_group.c runs together with others. */
    struct list *parallel; /* Or NULL. It waits there for log_works_run_parallel(), once. */
    struct producers_snapshot *snapshot;       /* Completed in slices before `run`; may be NULL. */
    void (*begin)(struct log_work *work);      /* On the shard, before `run`; may be NULL. */
    int64_t (*run)(struct io *io, void *work); /* On a worker thread. */
    void (*finish)(struct log_work *work, int64_t result); /* On the shard; frees the job. */

    struct log *log;
    struct memory_share memory; /* For `run`. */
    struct list link;           /* On log->works. */
    struct list deferred;       /* On log_queues.deferred or log_queues.grouped. */
    int64_t retry_ms;           /* Monotonic: when a failed job runs again; 0: it has not failed. */
    struct rounds *rounds;      /* That wait for it, or NULL. */
    struct round_job round;
    struct io_op op;
};

/* Whether the log's state and its running jobs let this job start. */
bool log_job_may_start(const struct log *log, enum log_job_kind kind);
bool log_job_is_running(const struct log *log, enum log_job_kind kind);
void log_job_begin(struct log *log, enum log_job_kind kind);
void log_job_end(struct log *log, enum log_job_kind kind);

/* Queue a job. It starts at once if the queue is empty. */
void log_work_add(struct log *log, struct log_work *work);

/* The same after a backoff, if the previous attempt failed with `error` (-errno, or 0). */
void log_work_add_retry(struct log *log, struct log_work *work, int error);

/* Run these jobs of different logs several at a time, so that their syncs share the device's
 * flushes. Each may open two files at once. Empties the list. */
void log_works_run_parallel(struct list *works);

/* Continue deferred jobs. Returns the next deadline, in monotonic milliseconds. */
int64_t log_works_turn(struct logs *logs, int64_t now_ms);
