/* journal_commit.c - see journal_commit.h. */
#include "log/directory/journal_commit.h"

#include <errno.h>

#include "log/directory/activity.h"
#include "log/directory/commit.h"
#include "log/journal/journal_files.h"
#include "log/partition/failure.h"
#include "sys/say.h"

#define RETRY_MS 20

#define VERIFY_INTERVAL_MS 100

/* The longest time between checkpoints. Each writes at least a page of every segment. */
#define CHECKPOINT_INTERVAL_MS 10000

/* A checkpoint that nothing waits for flushes so many segments at a time, and then pauses for as
 * long as that took. A commit shares the device with one such slice, not with all unsynced data.
 * Many more files at once would be synced together with their whole file system. */
#define SLICE_SEGMENTS     6U
#define SLICE_PAUSE_MAX_MS 20

/* A sync of less than this costs about the same whatever its size. */
#define GATHER_BYTES (64U * 1024U)

static struct journal_committer *committer_of(const struct log_directory *directory)
{
    assert(directory->journal != NULL);
    return container_of(directory->journal, struct journal_committer, journal);
}

static struct segment *segment_of(struct list *node)
{
    return container_of(node, struct segment, journal.link);
}

uint32_t log_journal_index(const struct log_directory *directory)
{
    const struct logs_part *part = directory->logs->options.part;
    return part == NULL ? 0 : part->index;
}

/* ---- commits --------------------------------------------------------------------------------- */

/* An error proves nothing, and the next check follows soon. Blocks. */
static bool is_displaced(struct io *io, const struct journal_committer *committer)
{
    const struct log_directory *directory = committer->directory;
    struct io_stat stat;
    if (!committer->verifying)
        return io_disk_stat(io, journal_path(directory->path, log_journal_index(directory)).text,
                            &stat) == -ENOENT;
    uint64_t written =
        committer->writing.payload_bytes == 0
            ? 0
            : journal_file_offset(&committer->journal.header, committer->writing_position);
    return journal_is_in_place(io, directory->path, log_journal_index(directory), committer->file,
                               written) == 0;
}

static int64_t commit_run(struct io *io, void *argument)
{
    struct journal_committer *committer = argument;
    const struct journal_header *on_disk = &committer->journal.header;
    int error = 0;
    if (committer->writing.payload_bytes > 0)
        error = journal_write_commit(io, committer->file, on_disk, committer->writing_position,
                                     &committer->writing);
    if (error == 0 && committer->writing_header.start != on_disk->start)
        error = journal_write_header(io, committer->file, &committer->writing_header);
    committer->found_displaced =
        error == 0 && !committer->journal.displaced && is_displaced(io, committer);
    committer->syncing = error == 0;
    return error < 0 ? error : io_disk_sync(io, committer->file);
}

static void commit_failed(struct journal_committer *committer, int64_t error)
{
    struct log_directory *directory = committer->directory;
    struct disk_path path = journal_path(directory->path, log_journal_index(directory));
    committer->retry_ms = io_now_ms(directory->logs->io) + RETRY_MS;
    if (committer->syncing)
        log_directory_fail(directory, error, "sync", path.text);
    else
        log_directory_error(directory, error, "write", path.text);
}

/* The segments in a commit are at the end of the list, among those with later entries. */
static void commit_acknowledge(struct journal_committer *committer)
{
    struct list *segments = &committer->journal.segments;
    for (struct list *node = segments->previous; node != segments; node = node->previous) {
        struct segment *segment = segment_of(node);
        if (segment->journal.position < committer->writing_position) break;
        segment->journal.durable_end = segment->journal.writing_end;
        log_journal_acknowledge(segment);
    }
    committer->writing.payload_bytes = 0;
    committer->total_commits++;
}

static void commit_found_displaced(struct journal_committer *committer)
{
    struct log_directory *directory = committer->directory;
    committer->journal.displaced = true;
    logs_say(directory->logs,
             "journal \"%s\" or its guard was removed or replaced while the node was running; its "
             "segments are synced now, and a new journal is created",
             journal_path(directory->path, log_journal_index(directory)).text);
}

static void commit_done(struct io_op *op)
{
    struct journal_committer *committer = container_of(op, struct journal_committer, op);
    struct log_journal *journal = &committer->journal;
    struct logs *logs = committer->directory->logs;
    logs->in_flight--;
    committer->running = false;
    log_directory_synced(committer->directory, op->took_us);
    if (op->result < 0) commit_failed(committer, op->result);
    if (op->result < 0 || committer->directory->error != 0) return;
    int64_t now_us = io_now_us(logs->io), took_us = now_us - committer->started_us;
    histogram_observe(&logs->sync_stats->durations, took_us);
    committer->gather_until_us = journal->filling.payload_bytes > 0 ? now_us + took_us : 0;
    committer->gathered_bytes = 0;
    if (committer->found_displaced) commit_found_displaced(committer);
    if (journal->displaced) committer->writing.payload_bytes = 0;
    if (committer->writing.payload_bytes > 0) commit_acknowledge(committer);
    journal->header = committer->writing_header;
    list_foreach (node, &journal->segments) {
        if (segment_of(node)->journal.position >= journal->header.start) break;
        log_journal_release(segment_of(node));
    }
}

static void commit_take_entries(struct journal_committer *committer)
{
    struct log_journal *journal = &committer->journal;
    struct journal_buffer empty = committer->writing;
    committer->writing = journal->filling;
    journal->filling = empty;
    committer->writing_position = journal->head;
    journal->head += journal_commit_sectors(committer->writing.payload_bytes);
    struct list *segments = &journal->segments;
    for (struct list *node = segments->previous; node != segments; node = node->previous) {
        struct segment *segment = segment_of(node);
        if (segment->journal.position < committer->writing_position) break;
        segment->journal.writing_end = segment->journal.added_end;
    }
}

static bool commit_is_needed(const struct journal_committer *committer)
{
    return committer->journal.filling.payload_bytes > 0 || committer->writing.payload_bytes > 0 ||
           committer->flushed_position > committer->journal.header.start;
}

/* As in commit.c: let the producers that were just acknowledged join the next commit. */
static bool commit_gathers(struct journal_committer *committer)
{
    uint32_t bytes = committer->journal.filling.payload_bytes;
    bool grew = bytes > committer->gathered_bytes;
    committer->gathered_bytes = bytes;
    return committer->gather_until_us != 0 && grew && bytes < GATHER_BYTES &&
           io_now_us(committer->directory->logs->io) < committer->gather_until_us;
}

static int64_t commit_turn(struct journal_committer *committer, int64_t now_ms)
{
    struct logs *logs = committer->directory->logs;
    if (committer->running || !commit_is_needed(committer)) return INT64_MAX;
    if (now_ms < committer->retry_ms) {
        logs->retry = true; /* A shutdown does not wait for ever. */
        return committer->retry_ms;
    }
    if (commit_gathers(committer)) return now_ms;
    if (committer->writing.payload_bytes == 0) commit_take_entries(committer);
    committer->writing_header = committer->journal.header;
    committer->writing_header.start = committer->flushed_position;
    committer->verifying = now_ms - committer->verified_ms >= VERIFY_INTERVAL_MS;
    if (committer->verifying) committer->verified_ms = now_ms;
    committer->running = true;
    committer->started_ms = now_ms;
    committer->started_us = io_now_us(logs->io);
    committer->op.done = commit_done;
    committer->op.disk = (uint8_t)committer->directory->index;
    logs->in_flight++;
    /* Not io_durable(): a checkpoint's flush would hold it up. */
    io_compute(logs->io, &committer->op, IO_COMPUTE_COMMIT, commit_run, committer);
    return INT64_MAX;
}

/* ---- checkpoints ----------------------------------------------------------------------------- */

/* Whether so many quarters of the ring, or of the limit of unsynced data, are in use. */
static bool uses_quarters(const struct journal_committer *committer, uint64_t quarters)
{
    const struct log_journal *journal = &committer->journal;
    const struct log_directory *directory = committer->directory;
    return directory->unsynced_bytes >= directory->unsynced_max / 4 * quarters ||
           journal->head - journal->header.start >= journal->header.ring_sectors / 4 * quarters;
}

/* Whether something waits for a flush or for an empty journal, or soon will. */
static bool checkpoint_is_urgent(const struct journal_committer *committer)
{
    const struct log_directory *directory = committer->directory;
    const struct logs *logs = directory->logs;
    return committer->checkpoint_wanted || directory->commit_wanted || directory->full ||
           committer->journal.displaced || logs->stopping ||
           !list_empty(&logs->queues->write_queue) || uses_quarters(committer, 3);
}

static bool checkpoint_is_needed(const struct journal_committer *committer)
{
    return !list_empty(&committer->journal.segments) &&
           (committer->checkpoint_due || uses_quarters(committer, 2) ||
            checkpoint_is_urgent(committer));
}

/* One at a time, and between two commits, so that it covers every entry so far. */
static bool checkpoint_may_begin(const struct journal_committer *committer)
{
    return committer->checkpoint_position == committer->journal.header.start &&
           committer->journal.filling.payload_bytes == 0;
}

static bool awaits_flush(const struct segment *segment)
{
    return segment->flushed_bytes < segment->journal.checkpoint_bytes &&
           (segment->log->state != LOG_DELETED || segment->journal.kept);
}

/* Hand at most `count` segments of the checkpoint to the group commit. False: all are flushed. */
static bool checkpoint_flush(struct journal_committer *committer, uint32_t count)
{
    bool remains = false;
    list_foreach (node, &committer->journal.segments) {
        struct segment *segment = segment_of(node);
        if (!awaits_flush(segment)) continue;
        remains = true;
        if (count-- == 0) break;
        if (list_empty(&segment->dirty)) list_append(&committer->directory->dirty, &segment->dirty);
    }
    return remains;
}

static void warn_about_descriptors(struct journal_committer *committer)
{
    const struct logs *logs = committer->directory->logs;
    if (committer->warned || logs->options.tell == NULL || list_empty(&logs->queues->write_queue))
        return;
    committer->warned = true;
    say(logs->options.tell, SAY_WARN, SAY_IN_LOG,
        "the journal of \"%s\" saves few syncs because too few files may be open; raise ulimit -n to "
        "eight times the number of partitions that are written",
        committer->directory->path);
}

static void checkpoint_start(struct journal_committer *committer, int64_t now_ms)
{
    struct log_journal *journal = &committer->journal;
    warn_about_descriptors(committer);
    committer->hurried = checkpoint_is_urgent(committer);
    committer->checkpoint_wanted = committer->checkpoint_due = false;
    committer->checkpoint_position = journal->head;
    committer->slice_running = false;
    committer->slice_ms = journal->oldest_ms = now_ms;
    list_foreach (node, &journal->segments)
        segment_of(node)->journal.checkpoint_bytes = segment_of(node)->written_bytes;
}

/* Returns when its next slice is due. */
static int64_t checkpoint_continue(struct journal_committer *committer, int64_t now_ms)
{
    if (committer->flushed_position == committer->checkpoint_position) return INT64_MAX;
    committer->hurried = committer->hurried || checkpoint_is_urgent(committer);
    if (committer->directory->commit->running) return INT64_MAX; /* A turn follows its end. */
    if (committer->slice_running) {
        committer->slice_running = false;
        committer->slice_ms = now_ms + MIN(now_ms - committer->slice_ms, SLICE_PAUSE_MAX_MS);
    }
    if (!committer->hurried && now_ms < committer->slice_ms) return committer->slice_ms;
    committer->slice_running =
        checkpoint_flush(committer, committer->hurried ? UINT32_MAX : SLICE_SEGMENTS);
    committer->slice_ms = now_ms;
    if (!committer->slice_running) committer->flushed_position = committer->checkpoint_position;
    return INT64_MAX;
}

int64_t log_journal_turn(struct log_directory *directory, int64_t now_ms)
{
    struct journal_committer *committer = committer_of(directory);
    const struct log_journal *journal = &committer->journal;
    if (directory->error != 0) return INT64_MAX;
    int64_t due_ms = journal->oldest_ms + CHECKPOINT_INTERVAL_MS;
    bool used = !list_empty(&journal->segments);
    committer->checkpoint_due = used && now_ms >= due_ms;
    committer->checkpoint_wanted =
        used && (committer->checkpoint_wanted || directory->commit_wanted);
    directory->commit_wanted = false; /* With a journal, the group commit is never delayed. */
    int64_t next_ms = checkpoint_continue(committer, now_ms);
    int64_t commit_ms = commit_turn(committer, now_ms);
    if (log_journal_needs_turn(directory)) {
        checkpoint_start(committer, now_ms);
        (void)checkpoint_continue(committer, now_ms);
        return now_ms; /* Its segments may be flushed already. */
    }
    next_ms = MIN(next_ms, commit_ms);
    return used && !committer->checkpoint_due ? MIN(next_ms, due_ms) : next_ms;
}

bool log_journal_needs_turn(const struct log_directory *directory)
{
    const struct journal_committer *committer = committer_of(directory);
    return directory->error == 0 && checkpoint_may_begin(committer) &&
           checkpoint_is_needed(committer);
}

bool log_journal_idle(const struct log_directory *directory)
{
    const struct journal_committer *committer = committer_of(directory);
    return !commit_is_needed(committer) && checkpoint_may_begin(committer) &&
           !checkpoint_is_needed(committer);
}

int64_t log_journal_started_ms(const struct log_directory *directory)
{
    const struct journal_committer *committer = committer_of(directory);
    return committer->running ? committer->started_ms : INT64_MAX;
}

uint64_t log_journal_commits(const struct log_directory *directory)
{
    return committer_of(directory)->total_commits;
}
