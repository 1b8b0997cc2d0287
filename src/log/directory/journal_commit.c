/* journal_commit.c - see journal_commit.h. */
#include "log/directory/journal_commit.h"

#include <errno.h>

#include "log/directory/activity.h"
#include "log/directory/journal_checkpoint.h"
#include "log/journal/journal_files.h"
#include "log/partition/failure.h"

/* The shard that has started a commit starts the next one too. In case it is busy, a shard with
 * entries for the next one looks again after so long. */
#define LOOK_AGAIN_MIN_MS 5
#define LOOK_AGAIN_MAX_MS 100

/* Removals share one erasure, and a busy ring overwrites its entries by itself meanwhile. */
#define ERASE_DELAY_MS 5000

static struct journal_committer *committer_of(const struct log_directory *directory)
{
    assert(directory->journal != NULL);
    return container_of(directory->journal, struct journal_committer, journal);
}

static struct disk_path path_of(const struct log_directory *directory)
{
    return journal_path(directory->path, JOURNAL_RING_INDEX);
}

/* A clean shutdown removes the file, so it need not be erased. */
static enum journal_upkeep upkeep_of(const struct log_directory *directory)
{
    if (directory->logs->stopping) return JOURNAL_NO_UPKEEP;
    return directory->full ? JOURNAL_MAY_ERASE : JOURNAL_MAY_GROW;
}

/* ---- the end of a commit --------------------------------------------------------------------- */

static void take_offline(struct log_directory *directory, const struct journal_progress *progress)
{
    if (progress->failed_action != NULL)
        log_directory_fail(directory, progress->error, progress->failed_action,
                           path_of(directory).text);
    else
        log_directory_fail(directory, progress->error, "use", directory->path);
}

static void settle(struct journal_committer *committer)
{
    struct log_directory *directory = committer->directory;
    struct log_journal *journal = &committer->journal;
    const struct journal_progress *progress = &journal->member.progress;
    if (progress->state == JOURNAL_RING_FAILED) take_offline(directory, progress);
    if (progress->commits_ended == committer->commits_seen) return;
    committer->commits_seen = progress->commits_ended;
    if (committer->job == JOURNAL_JOB_NONE &&
        (journal->latest >= journal->acknowledged || directory->stalled))
        log_directory_synced(directory, progress->last_ended_us - progress->last_started_us);
    pace_ended(&committer->pace, directory, progress->last_started_us, progress->last_ended_us,
               progress->filling_bytes > 0);
    if (directory->error == 0) log_journal_settle(journal);
}

void log_journal_update(struct log_directory *directory)
{
    journal_ring_look(&directory->journal->member);
    settle(committer_of(directory));
}

static int64_t commit_run(struct io *io, void *argument)
{
    return journal_ring_commit(argument, io);
}

static void commit_done(struct io_op *op)
{
    struct journal_committer *committer = container_of(op, struct journal_committer, op);
    struct log_directory *directory = committer->directory;
    struct logs *logs = directory->logs;
    logs->in_flight--;
    log_directory_synced(directory, op->took_us);
    log_journal_update(directory);
    bool had_entries = committer->job == JOURNAL_JOB_ENTRIES;
    committer->job = JOURNAL_JOB_NONE;
    if (directory->error != 0) return;
    if (op->result < 0) {
        log_directory_error(directory, op->result, "write", path_of(directory).text);
        return;
    }
    histogram_observe(&logs->sync_stats->durations, op->took_us);
    io_device_observe(directory->device,
                      (struct io_device_sync){
                          .files = 1, .bytes = committer->commit_bytes, .took_us = op->took_us},
                      io_now_ms(logs->io));
    committer->total_commits += had_entries;
    if (op->result == JOURNAL_RING_DISPLACED)
        logs_say(
            logs,
            "journal \"%s\" or its guard was removed or replaced while the node was running; its "
            "segments are synced now, and a new journal is created",
            path_of(directory).text);
}

static void commit_in_job(struct journal_committer *committer)
{
    committer->op.done = commit_done;
    io_compute(committer->directory->logs->io, &committer->op, IO_COMPUTE_JOURNAL, commit_run,
               committer->journal.member.ring);
}

static void submitted_done(struct io_op *op)
{
    struct journal_committer *committer = container_of(op, struct journal_committer, op);
    if (op->result == -EAGAIN) {
        commit_in_job(committer);
        return;
    }
    op->result = journal_ring_submitted_end(committer->journal.member.ring,
                                            committer->directory->logs->io, (int)op->result);
    commit_done(op);
}

/* ---- the start of a commit ------------------------------------------------------------------- */

static int64_t look_again_ms(const struct log_journal *journal, int64_t now_ms)
{
    const struct journal_progress *progress = &journal->member.progress;
    if (journal->latest < progress->head) return INT64_MAX;
    int64_t running_ms = now_ms - progress->started_us / 1000;
    return now_ms + MIN(MAX(running_ms, (int64_t)LOOK_AGAIN_MIN_MS), (int64_t)LOOK_AGAIN_MAX_MS);
}

static int64_t commit_turn(struct journal_committer *committer, int64_t now_ms)
{
    struct log_directory *directory = committer->directory;
    struct logs *logs = directory->logs;
    struct journal_member *member = &committer->journal.member;
    const struct journal_progress *progress = &member->progress;
    if (committer->op.in_flight) return INT64_MAX;
    if (progress->commit == JOURNAL_COMMIT_RUNNING)
        return look_again_ms(&committer->journal, now_ms);
    bool awaited = logs_other_shards(logs) > 0 && progress->awaited & journal_member_bit(member);
    if (!awaited && !journal_commit_is_needed(progress, upkeep_of(directory))) return INT64_MAX;
    if (now_ms < progress->retry_ms) {
        logs->retry = true; /* A shutdown does not wait for ever. */
        return progress->retry_ms;
    }
    bool shared = __builtin_popcountll(progress->released) > 1;
    if (awaited && shared && pace_gathers(&committer->pace, directory))
        return INT64_MAX; /* The deferral ends the wait. */
    int64_t until_ms = 0;
    if (pace_waits(&committer->pace, directory, progress->filling_bytes, &until_ms))
        return until_ms;
    until_ms = pace_deadline_ms(&committer->pace) + shared; /* A shard may gather for that long. */
    committer->commit_bytes = progress->filling_bytes;
    if (!journal_ring_start_commit(member, upkeep_of(directory), until_ms)) {
        if (progress->commit == JOURNAL_COMMIT_RUNNING)
            return look_again_ms(&committer->journal, now_ms);
        return journal_commit_is_needed(progress, upkeep_of(directory)) ? MAX(until_ms, now_ms)
                                                                        : INT64_MAX;
    }
    committer->job = progress->durable < progress->head ? JOURNAL_JOB_ENTRIES : JOURNAL_JOB_HEADER;
    committer->op.done = submitted_done;
    committer->op.disk = (uint8_t)directory->index;
    logs->in_flight++;
    if (!journal_ring_submit(member->ring, logs->io, &committer->op)) commit_in_job(committer);
    return INT64_MAX;
}

/* ---- the turn -------------------------------------------------------------------------------- */

/* Records leave a log only after their entries are spent, but those can be anywhere in the ring. */
static int64_t erasure_turn(struct journal_committer *committer, int64_t now_ms)
{
    struct journal_member *member = &committer->journal.member;
    if (committer->directory->records_removed) {
        committer->directory->records_removed = false;
        if (committer->erase_end == 0) committer->erase_ms = now_ms + ERASE_DELAY_MS;
        committer->erase_end = member->progress.header.start;
    }
    if (committer->erase_end == 0) return INT64_MAX;
    if (now_ms < committer->erase_ms) return committer->erase_ms;
    journal_ring_request_erasure(member, committer->erase_end);
    committer->erase_end = 0;
    return INT64_MAX;
}

int64_t log_journal_turn(struct log_directory *directory, int64_t now_ms)
{
    struct journal_committer *committer = committer_of(directory);
    struct journal_member *member = &committer->journal.member;
    log_journal_update(directory);
    if (directory->error != 0) {
        if (member->progress.state != JOURNAL_RING_FAILED)
            journal_ring_fail(member, directory->error);
        return INT64_MAX;
    }
    int64_t next_ms = journal_checkpoint_turn(committer, now_ms);
    next_ms = sooner_ms(next_ms, erasure_turn(committer, now_ms));
    next_ms = sooner_ms(next_ms, commit_turn(committer, now_ms));
    journal_write_back_turn(&committer->write_back, directory);
    if (logs_other_shards(directory->logs) > 0) {
        int64_t started_ms = log_journal_started_ms(directory);
        io_disk_awaits_sync(directory->logs->io, directory->index,
                            started_ms == INT64_MAX ? 0 : started_ms);
    }
    return next_ms;
}

/* Any call on the ring may have brought news that the shard has not acted on. */
bool log_journal_needs_turn(const struct log_directory *directory)
{
    const struct journal_committer *committer = committer_of(directory);
    const struct journal_progress *progress = &committer->journal.member.progress;
    if (directory->error != 0) return progress->state != JOURNAL_RING_FAILED;
    return progress->commits_ended != committer->commits_seen || directory->records_removed ||
           journal_checkpoint_needs_turn(committer);
}

bool log_journal_idle(const struct log_directory *directory)
{
    const struct journal_committer *committer = committer_of(directory);
    const struct journal_member *member = &committer->journal.member;
    const struct journal_progress *progress = &member->progress;
    if (committer->op.in_flight || log_journal_needs_turn(directory)) return false;
    if (committer->journal.latest == 0 && logs_other_shards(directory->logs) > 0) return true;
    return progress->commit == JOURNAL_COMMIT_IDLE &&
           !journal_commit_is_needed(progress, upkeep_of(directory)) &&
           progress->checkpoint == JOURNAL_NO_CHECKPOINT &&
           progress->next_checkpoint == JOURNAL_NO_CHECKPOINT;
}

int64_t log_journal_started_ms(const struct log_directory *directory)
{
    const struct journal_committer *committer = committer_of(directory);
    const struct journal_progress *progress = &committer->journal.member.progress;
    bool waits = committer->op.in_flight || committer->journal.latest >= progress->durable;
    return waits && progress->commit == JOURNAL_COMMIT_RUNNING ? progress->started_us / 1000
                                                               : INT64_MAX;
}

uint64_t log_journal_commits(const struct log_directory *directory)
{
    return committer_of(directory)->total_commits;
}
