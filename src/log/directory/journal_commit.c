/* journal_commit.c - see journal_commit.h. */
#include "log/directory/journal_commit.h"

#include <errno.h>

#include "log/directory/activity.h"
#include "log/directory/commit.h"
#include "log/journal/journal_files.h"
#include "log/partition/failure.h"
#include "log/replica/replica.h"
#include "log/truncation/truncation.h"

#define RING_BYTES_MIN (32U * 1024U)
#define RETRY_MS       20

/* The longest time between checkpoints. Each writes at least a page of every segment. */
#define CHECKPOINT_INTERVAL_MS 10000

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

static uint32_t journal_index(const struct log_directory *directory)
{
    const struct logs_part *part = directory->logs->options.part;
    return part == NULL ? 0 : part->index;
}

/* ---- commits --------------------------------------------------------------------------------- */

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
    committer->syncing = error == 0;
    return error < 0 ? error : io_disk_sync(io, committer->file);
}

static void commit_failed(struct journal_committer *committer, int64_t error)
{
    struct log_directory *directory = committer->directory;
    struct disk_path path = journal_path(directory->path, journal_index(directory));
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

/* Whether something waits for a flush or for an empty journal, or soon will. */
static bool checkpoint_is_needed(const struct journal_committer *committer)
{
    const struct log_journal *journal = &committer->journal;
    const struct log_directory *directory = committer->directory;
    const struct logs *logs = directory->logs;
    if (list_empty(&journal->segments)) return false;
    return committer->checkpoint_wanted || directory->commit_wanted || directory->full ||
           logs->stopping || !list_empty(&logs->truncations->waiting) ||
           !list_empty(&logs->replicas->deleted) || !list_empty(&logs->queues->write_queue) ||
           directory->unsynced_bytes >= directory->unsynced_max / 2 ||
           journal->head - journal->header.start >= journal->header.ring_sectors / 2;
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
           segment->log->state != LOG_DELETED;
}

static void checkpoint_start(struct journal_committer *committer, int64_t now_ms)
{
    struct log_journal *journal = &committer->journal;
    committer->checkpoint_wanted = false;
    committer->checkpoint_position = journal->head;
    journal->oldest_ms = now_ms;
    list_foreach (node, &journal->segments) {
        struct segment *segment = segment_of(node);
        segment->journal.checkpoint_bytes = segment->written_bytes;
        if (awaits_flush(segment) && list_empty(&segment->dirty))
            list_append(&committer->directory->dirty, &segment->dirty);
    }
}

static void checkpoint_note_flushes(struct journal_committer *committer)
{
    if (committer->flushed_position == committer->checkpoint_position) return;
    if (committer->directory->commit->running) return; /* A turn follows its completion. */
    list_foreach (node, &committer->journal.segments)
        if (awaits_flush(segment_of(node))) return;
    committer->flushed_position = committer->checkpoint_position;
}

int64_t log_journal_turn(struct log_directory *directory, int64_t now_ms)
{
    struct journal_committer *committer = committer_of(directory);
    const struct log_journal *journal = &committer->journal;
    if (directory->error != 0) return INT64_MAX;
    int64_t due_ms = journal->oldest_ms + CHECKPOINT_INTERVAL_MS;
    committer->checkpoint_wanted =
        !list_empty(&journal->segments) &&
        (committer->checkpoint_wanted || directory->commit_wanted || now_ms >= due_ms);
    directory->commit_wanted = false; /* With a journal, the group commit is never delayed. */
    checkpoint_note_flushes(committer);
    int64_t next_ms = commit_turn(committer, now_ms);
    if (log_journal_needs_turn(directory)) {
        checkpoint_start(committer, now_ms);
        return now_ms; /* Its segments may be flushed already. */
    }
    if (list_empty(&journal->segments) || committer->checkpoint_wanted) return next_ms;
    return MIN(next_ms, due_ms);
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

/* ---- opening and closing --------------------------------------------------------------------- */

static uint64_t ring_sectors(const struct logs *logs)
{
    uint64_t bytes = logs->options.journal_bytes / (logs_other_shards(logs) + 1);
    if (logs_counts_space(logs)) bytes = MIN(bytes, logs->space.max / 16);
    return MAX(bytes, (uint64_t)RING_BYTES_MIN) / JOURNAL_PAGE_BYTES * JOURNAL_PAGE_SECTORS;
}

/* A commit must leave room in the ring, and its two buffers must suit a small memory limit. */
static uint32_t commit_sectors_max(const struct log_directory *directory, uint64_t ring)
{
    uint64_t sectors = MIN(ring / 4, directory->unsynced_max / 16 / JOURNAL_SECTOR_BYTES);
    sectors = MIN(sectors, (uint64_t)JOURNAL_COMMIT_SECTORS_MAX);
    return MAX((uint32_t)sectors / JOURNAL_PAGE_SECTORS, 1U) * JOURNAL_PAGE_SECTORS;
}

/* The journal must not be what fills the disk. */
static bool has_room(const struct log_directory *directory, uint64_t size_bytes)
{
    struct io_space space;
    if (directory->full) return false;
    return io_disk_space(directory->logs->io, directory->path, &space) != 0 ||
           space.total_bytes == 0 || space.free_bytes / 2 >= size_bytes;
}

int log_journal_open(struct log_directory *directory, struct journal_committer *committer)
{
    struct logs *logs = directory->logs;
    struct log_journal *journal = &committer->journal;
    if (logs->options.journal_bytes == 0 || logs->options.ack != LOG_ACK_SYNC ||
        directory->index >= logs_dir_count(logs))
        return 0;
    journal->header = (struct journal_header){ring_sectors(logs), JOURNAL_FIRST_POSITION};
    journal->head = committer->checkpoint_position = committer->flushed_position =
        JOURNAL_FIRST_POSITION;
    list_init(&journal->segments);
    committer->directory = directory;
    directory->journal = journal;
    uint64_t size_bytes = JOURNAL_PAGE_BYTES + journal->header.ring_sectors * JOURNAL_SECTOR_BYTES;
    uint32_t sectors = commit_sectors_max(directory, journal->header.ring_sectors);
    int error = has_room(directory, size_bytes) ? 0 : -ENOSPC;
    if (error == 0 && !(journal_buffer_init(&journal->filling, logs->mem, sectors) &&
                        journal_buffer_init(&committer->writing, logs->mem, sectors)))
        error = -ENOMEM;
    if (error == 0)
        error = journal_create(logs->io, directory->path, journal_index(directory),
                               &journal->header, &committer->writing, &committer->file);
    if (error == 0) {
        directory->journal_bytes = size_bytes;
        return 0;
    }
    log_journal_free(directory);
    if (!disk_is_full(error)) return error;
    /* What stays behind has no entries, and the next start removes it. */
    (void)!journal_remove(logs->io, directory->path, journal_index(directory), false);
    logs_say(logs,
             "log directory \"%s\" has too little space for a journal of %llu bytes; segments are "
             "synced directly until the next start",
             directory->path, (unsigned long long)size_bytes);
    return 0;
}

void log_journal_close(struct log_directory *directory)
{
    if (directory->error != 0 || !list_empty(&directory->journal->segments)) return;
    log_journal_free(directory);
    uint32_t index = journal_index(directory);
    int error = journal_remove(directory->logs->io, directory->path, index, false);
    if (error < 0)
        logs_say(directory->logs, "could not remove the empty journal \"%s\": %s",
                 journal_path(directory->path, index).text, say_errno(error));
}

void log_journal_free(struct log_directory *directory)
{
    struct journal_committer *committer = committer_of(directory);
    assert(!committer->running);
    assert(list_empty(&committer->journal.segments));
    journal_buffer_free(&committer->journal.filling, directory->logs->mem);
    journal_buffer_free(&committer->writing, directory->logs->mem);
    io_disk_close(directory->logs->io, committer->file);
    committer->file = NULL;
    directory->journal = NULL;
}
