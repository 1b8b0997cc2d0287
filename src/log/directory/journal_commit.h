/* journal_commit.h - writes a log directory's journal, and empties it by checkpoints.
 *
 * One commit is in flight, and what is written meanwhile joins the next. A commit is one job that
 * writes and syncs the journal. Its completion makes the records durable.
 *
 * A journal that is created under load starts with a part of its ring. Commits append empty sectors
 * a little ahead of their own, and the commit after that sync puts the new size in the header.
 *
 * A checkpoint hands every segment with entries to the background commit: a few at a time, or all
 * at once if something waits. Once those are flushed, the next commit also moves the start in the
 * header past their entries. Only when that is synced may the ring be overwritten there, and the
 * segments be changed.
 *
 * Every commit checks that the journal's name exists, and one in 100 ms that it is the same file
 * and has its guard. If not, the commit acknowledges nothing, and a checkpoint starts at once.
 *
 * A failed sync takes the log directory offline, and the next start replays the journal. A write
 * that lacks space or memory is repeated. Thread: the shard's. */
#pragma once

#include "log/directory/pace.h"
#include "log/partition/journaling.h"

struct journal_committer {
    struct log_journal journal; /* log_directory.journal points here while it is open. */
    struct log_directory *directory;

    /* The commit. Its job reads these while `running`. */
    struct io_op op;
    bool running;
    bool syncing;                  /* Set by the job: its writes have succeeded. */
    bool verifying;                /* The job also checks the guard and the content. */
    bool found_displaced;          /* Set by the job. */
    struct journal_buffer writing; /* Kept after a failed write. May be empty. */
    uint64_t writing_position;
    struct journal_header writing_header;
    uint64_t ring_written, ring_writing; /* Sectors in the file: synced, and after this commit. */

    int64_t started_ms, started_us; /* Monotonic. */
    int64_t verified_ms;            /* Monotonic: when the last commit that verified began. */
    int64_t retry_ms;               /* Monotonic: no commit starts earlier. */
    struct commit_pace pace;

    bool checkpoint_wanted; /* Something waits for the next checkpoint. */
    bool checkpoint_due;    /* The interval has passed. */
    bool hurried;           /* The running checkpoint does not pause. */
    uint32_t whole_round;   /* log_directory.whole_checkpoints, as last seen. */
    bool slice_running;
    int64_t slice_ms; /* Monotonic: when the running slice began, or else when the next may. */
    uint64_t checkpoint_position; /* The latest checkpoint covers the commits below this. */
    uint64_t flushed_position;    /* The segments are flushed for the commits below this. */
    uint64_t total_commits;
    bool warned; /* About the limit of open files. */
};

/* The number in the name of this shard's journal. */
uint32_t log_journal_index(const struct log_directory *directory);

/* With how many sectors a growing ring starts. So many are then kept ahead of the commits. */
uint64_t log_journal_lead_sectors(const struct log_journal *journal);

/* The rest is for directories with a journal. */

/* Start the commit and the checkpoint that are due. Call it before log_commit_turn(). Returns the
 * next deadline, in monotonic milliseconds. */
int64_t log_journal_turn(struct log_directory *directory, int64_t now_ms);

/* Whether something has asked for a checkpoint that log_journal_turn() could start now. */
bool log_journal_needs_turn(const struct log_directory *directory);

/* No commit or checkpoint is running or asked for. While the logs stop, the journal is then empty.
 */
bool log_journal_idle(const struct log_directory *directory);

/* When the running commit began, in monotonic milliseconds, or INT64_MAX. */
int64_t log_journal_started_ms(const struct log_directory *directory);

/* How many commits with entries have completed. */
uint64_t log_journal_commits(const struct log_directory *directory);
