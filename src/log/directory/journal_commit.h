/* journal_commit.h - a shard's part in the commits of a log directory's journal.
 *
 * One commit is in flight for all shards, and what is written meanwhile joins the next. Any shard
 * may start it, and submits it to the kernel or to its own JOURNAL thread. Each shard then
 * acknowledges its own records. journal/journal_ring.h has the rules that the shards share.
 *
 * A failed journal takes the log directory offline on every shard, and so does a shard whose log
 * directory fails for another reason. Thread: the shard's. */
#pragma once

#include "log/directory/journal_write_back.h"
#include "log/directory/pace.h"
#include "log/partition/journaling.h"

/* What the commit writes that a shard has started. */
enum journal_job { JOURNAL_JOB_NONE, JOURNAL_JOB_HEADER, JOURNAL_JOB_ENTRIES };

struct journal_committer {
    struct log_journal journal; /* log_directory.journal points here while it is attached. */
    struct log_directory *directory;

    struct io_op op;
    enum journal_job job;
    uint64_t total_commits; /* Its jobs with entries. */
    uint64_t commits_seen;  /* journal_progress.commits_ended, as last acted on. */
    uint32_t commit_bytes;  /* The payload of `op`, as far as this shard knew. */
    struct commit_pace pace;
    struct journal_write_back write_back;

    uint64_t erase_end; /* The entries below it may hold removed records; 0: none waits. */
    int64_t erase_ms;   /* Monotonic: when the shard asks the ring to erase them. */

    /* journal_checkpoint.c */
    uint64_t joined_end; /* The checkpoint_end of the last checkpoint that the shard has joined. */
    bool slice_running;
    int64_t slice_ms; /* Monotonic: when the running slice began, or else when the next may. */
    bool warned;      /* About the limit of open files. */
};

/* These are for directories with a journal. */

/* Act on the commits that have ended. Call it before the logs' events are delivered. */
void log_journal_update(struct log_directory *directory);

/* Start the commit, checkpoint and erasure that are due. Call it before log_commit_turn(). Returns
 * the next deadline, in monotonic milliseconds. */
int64_t log_journal_turn(struct log_directory *directory, int64_t now_ms);

/* Whether log_journal_turn() has more to do now, because something has asked for a checkpoint. */
bool log_journal_needs_turn(const struct log_directory *directory);

/* No commit or checkpoint is running or asked for. While the logs stop, the shard then has no
 * entries. */
bool log_journal_idle(const struct log_directory *directory);

/* When the running commit began, in monotonic milliseconds, if this shard waits for it. Otherwise
 * INT64_MAX. */
int64_t log_journal_started_ms(const struct log_directory *directory);

/* How many commits with entries this shard has run. */
uint64_t log_journal_commits(const struct log_directory *directory);
