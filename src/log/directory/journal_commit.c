/* journal_commit.c - see journal_commit.h. */
#include "log/directory/journal_commit.h"

#include <errno.h>

#include "log/directory/activity.h"
#include "log/directory/journal_checkpoint.h"
#include "log/journal/journal_files.h"
#include "log/partition/failure.h"
#include "sys/say.h"

#define RETRY_MS 20

#define VERIFY_INTERVAL_MS 100

/* The longest time between checkpoints. Each writes at least a page of every segment. */
#define CHECKPOINT_INTERVAL_MS 10000

#define LEAD_SECTORS_MAX     (UINT64_C(2) * 1024 * 1024 / JOURNAL_SECTOR_BYTES)
#define GROWTH_WRITE_SECTORS 32U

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

/* ---- growth ---------------------------------------------------------------------------------- */

uint64_t log_journal_lead_sectors(const struct log_journal *journal)
{
    return MIN(journal->full_sectors / 2 / JOURNAL_PAGE_SECTORS * JOURNAL_PAGE_SECTORS,
               LEAD_SECTORS_MAX);
}

static bool may_grow(const struct journal_committer *committer)
{
    const struct log_journal *journal = &committer->journal;
    return journal->header.ring_sectors < journal->full_sectors && !journal->displaced &&
           !committer->directory->full && !committer->directory->logs->stopping;
}

/* To what size the commit that starts now extends the ring. */
static uint64_t growth_target(const struct journal_committer *committer)
{
    const struct log_journal *journal = &committer->journal;
    uint64_t lead = log_journal_lead_sectors(journal);
    if (!may_grow(committer) || committer->ring_written >= journal->head + lead)
        return committer->ring_written;
    return committer->ring_written +
           MAX(lead / 8, UINT64_C(2) * journal_commit_sectors(committer->writing.payload_bytes));
}

/* Blocks. */
static int grow(struct io *io, struct journal_committer *committer)
{
    uint8_t sectors[GROWTH_WRITE_SECTORS * JOURNAL_SECTOR_BYTES];
    struct journal_buffer scratch = {.sectors = sectors, .sectors_max = GROWTH_WRITE_SECTORS};
    struct journal_header full = {.ring_sectors = committer->journal.full_sectors};
    uint64_t until = committer->ring_writing;
    committer->ring_writing = committer->ring_written;
    return journal_write_empty(io, committer->journal.file, &full, &scratch,
                               &committer->ring_writing, until);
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
    return journal_is_in_place(io, directory->path, log_journal_index(directory),
                               committer->journal.file, written) == 0;
}

static int64_t commit_run(struct io *io, void *argument)
{
    struct journal_committer *committer = argument;
    const struct journal_header *on_disk = &committer->journal.header;
    int error = 0;
    if (committer->writing.payload_bytes > 0)
        error = journal_write_commit(io, committer->journal.file, on_disk,
                                     committer->writing_position, &committer->writing);
    if (error == 0 && committer->ring_writing > committer->ring_written)
        error = grow(io, committer);
    if (error == 0 && (committer->writing_header.start != on_disk->start ||
                       committer->writing_header.ring_sectors != on_disk->ring_sectors))
        error = journal_write_header(io, committer->journal.file, &committer->writing_header);
    committer->found_displaced =
        error == 0 && !committer->journal.displaced && is_displaced(io, committer);
    committer->syncing = error == 0;
    return error < 0 ? error : io_disk_sync(io, committer->journal.file);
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
    int64_t now_us = io_now_us(logs->io);
    histogram_observe(&logs->sync_stats->durations, now_us - committer->started_us);
    pace_ended(&committer->pace, committer->started_us, now_us, journal->filling.payload_bytes > 0);
    committer->ring_written = committer->ring_writing;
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
    const struct log_journal *journal = &committer->journal;
    return journal->filling.payload_bytes > 0 || committer->writing.payload_bytes > 0 ||
           committer->flushed_position > journal->header.start ||
           (may_grow(committer) &&
            journal->header.ring_sectors < journal->head + journal->filling.sectors_max);
}

static int64_t commit_turn(struct journal_committer *committer, int64_t now_ms)
{
    struct logs *logs = committer->directory->logs;
    if (committer->running || !commit_is_needed(committer)) return INT64_MAX;
    if (now_ms < committer->retry_ms) {
        logs->retry = true; /* A shutdown does not wait for ever. */
        return committer->retry_ms;
    }
    int64_t until_ms = 0;
    if (pace_waits(&committer->pace, committer->directory, committer->journal.filling.payload_bytes,
                   &until_ms))
        return until_ms;
    if (committer->writing.payload_bytes == 0) commit_take_entries(committer);
    committer->writing_header = committer->journal.header;
    committer->writing_header.start = committer->flushed_position;
    committer->writing_header.ring_sectors = committer->ring_written;
    committer->ring_writing = growth_target(committer);
    committer->verifying = now_ms - committer->verified_ms >= VERIFY_INTERVAL_MS;
    if (committer->verifying) committer->verified_ms = now_ms;
    committer->running = true;
    committer->started_ms = now_ms;
    committer->started_us = io_now_us(logs->io);
    committer->op.done = commit_done;
    committer->op.disk = (uint8_t)committer->directory->index;
    logs->in_flight++;
    io_compute(logs->io, &committer->op, IO_COMPUTE_JOURNAL, commit_run, committer);
    return INT64_MAX;
}

/* ---- the turn -------------------------------------------------------------------------------- */

int64_t log_journal_turn(struct log_directory *directory, int64_t now_ms)
{
    struct journal_committer *committer = committer_of(directory);
    const struct log_journal *journal = &committer->journal;
    if (directory->error != 0) return INT64_MAX;
    int64_t due_ms = journal->oldest_ms + CHECKPOINT_INTERVAL_MS;
    bool used = !list_empty(&journal->segments);
    committer->checkpoint_due = used && now_ms >= due_ms;
    committer->checkpoint_wanted |= journal_checkpoint_joins(committer);
    committer->checkpoint_wanted =
        used && (committer->checkpoint_wanted || directory->commit_wanted);
    directory->commit_wanted = false; /* With a journal, the group commit is never delayed. */
    int64_t next_ms = journal_checkpoint_continue(committer, now_ms);
    int64_t commit_ms = commit_turn(committer, now_ms);
    if (log_journal_needs_turn(directory)) {
        journal_checkpoint_start(committer, now_ms);
        (void)journal_checkpoint_continue(committer, now_ms);
        return now_ms; /* Its segments may be flushed already. */
    }
    next_ms = MIN(next_ms, commit_ms);
    return used && !committer->checkpoint_due ? MIN(next_ms, due_ms) : next_ms;
}

bool log_journal_needs_turn(const struct log_directory *directory)
{
    const struct journal_committer *committer = committer_of(directory);
    return directory->error == 0 && journal_checkpoint_may_begin(committer) &&
           journal_checkpoint_is_needed(committer);
}

bool log_journal_idle(const struct log_directory *directory)
{
    const struct journal_committer *committer = committer_of(directory);
    return !commit_is_needed(committer) && journal_checkpoint_may_begin(committer) &&
           !journal_checkpoint_is_needed(committer);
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
