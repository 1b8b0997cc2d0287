/* journal_open.c - see journal_open.h. */
#include "log/directory/journal_open.h"

#include <errno.h>

#include "log/directory/commit.h"
#include "log/journal/journal_files.h"
#include "log/partition/failure.h"
#include "sys/say.h"

#define RING_BYTES_MIN (32U * 1024U)

/* The journal is created as soon as the syncs that the rate allows in this time are used up. */
#define WINDOW_MS 3000

static uint64_t ring_sectors(const struct logs *logs)
{
    uint64_t bytes = logs->options.journal_bytes;
    if (logs_counts_space(logs)) bytes = MIN(bytes, logs->space.max / 16);
    bytes /= logs_other_shards(logs) + 1;
    return MAX(bytes, (uint64_t)RING_BYTES_MIN) / JOURNAL_PAGE_BYTES * JOURNAL_PAGE_SECTORS;
}

static uint64_t file_bytes(const struct journal_committer *committer)
{
    return JOURNAL_PAGE_BYTES + committer->journal.full_sectors * JOURNAL_SECTOR_BYTES;
}

/* A commit must leave room in the ring, and its two buffers must suit a small memory limit. */
static uint32_t commit_sectors_max(const struct log_directory *directory, uint64_t ring)
{
    uint64_t sectors = MIN(ring / 4, directory->unsynced_max / 16 / JOURNAL_SECTOR_BYTES);
    sectors = MIN(sectors, (uint64_t)JOURNAL_COMMIT_SECTORS_MAX);
    return MAX((uint32_t)sectors / JOURNAL_PAGE_SECTORS, 1U) * JOURNAL_PAGE_SECTORS;
}

static bool buffers_init(struct journal_committer *committer)
{
    struct log_directory *directory = committer->directory;
    uint32_t sectors = commit_sectors_max(directory, committer->journal.full_sectors);
    return journal_buffer_init(&committer->journal.filling, directory->logs->mem, sectors) &&
           journal_buffer_init(&committer->writing, directory->logs->mem, sectors);
}

static void committer_free(struct journal_committer *committer)
{
    struct logs *logs = committer->directory->logs;
    assert(!committer->running);
    assert(list_empty(&committer->journal.segments));
    journal_buffer_free(&committer->journal.filling, logs->mem);
    journal_buffer_free(&committer->writing, logs->mem);
    io_disk_close(logs->io, committer->journal.file);
    committer->journal.file = NULL;
}

/* ---- creation -------------------------------------------------------------------------------- */

/* The journals of all shards must not be what fills the disk, least of all if nobody asked for
 * them. Blocks. */
static bool has_room(struct io *io, const struct journal_committer *committer)
{
    const struct logs *logs = committer->directory->logs;
    uint64_t all_bytes = file_bytes(committer) * (logs_other_shards(logs) + 1);
    uint64_t factor = logs->options.journal_syncs_per_s > 0 ? 8 : 2;
    struct io_space space;
    return io_disk_space(io, committer->directory->path, &space) != 0 || space.total_bytes == 0 ||
           space.free_bytes / factor >= all_bytes;
}

/* 0 or -errno. Blocks. */
static int create_file(struct io *io, struct journal_committer *committer)
{
    if (!has_room(io, committer)) return -ENOSPC;
    int error = journal_create(io, committer->directory->path,
                               log_journal_index(committer->directory), &committer->journal.file);
    /* XFS would allocate beyond the end of a file that grows. The writes report any error. */
    if (error == 0) (void)!io_disk_reserve(io, committer->journal.file, 0, file_bytes(committer));
    return error;
}

/* Write and install the file, with as much of the ring as its header says. 0 or -errno. Blocks. */
static int write_file(struct io *io, struct journal_committer *committer)
{
    struct log_journal *journal = &committer->journal;
    committer->ring_written = 0;
    int error = create_file(io, committer);
    if (error == 0)
        error = journal_write_empty(io, journal->file, &journal->header, &committer->writing,
                                    &committer->ring_written, UINT64_MAX);
    if (error == 0) error = io_disk_sync(io, journal->file);
    return error < 0 ? error
                     : journal_install(io, committer->directory->path,
                                       log_journal_index(committer->directory));
}

/* What stays behind has no entries, and the next start removes it. Blocks. */
static void remove_incomplete(struct io *io, struct journal_committer *committer)
{
    io_disk_close(io, committer->journal.file);
    committer->journal.file = NULL;
    (void)!journal_remove(io, committer->directory->path, log_journal_index(committer->directory),
                          false);
}

static void publish(struct journal_committer *committer)
{
    assert(committer->directory->journal == NULL);
    committer->directory->journal = &committer->journal;
    committer->directory->journal_bytes = file_bytes(committer);
}

static void warn_about_space(const struct journal_committer *committer)
{
    logs_say(committer->directory->logs,
             "log directory \"%s\" has too little space for a journal of %llu bytes; segments are "
             "synced directly until the next start",
             committer->directory->path, (unsigned long long)file_bytes(committer));
}

static int create_at_startup(struct journal_creator *creator)
{
    struct journal_committer *committer = creator->committer;
    struct log_directory *directory = committer->directory;
    int error = directory->full ? -ENOSPC : 0;
    if (error == 0 && !buffers_init(committer)) error = -ENOMEM;
    if (error == 0) error = write_file(directory->logs->io, committer);
    if (error == 0) {
        publish(committer);
        return 0;
    }
    committer_free(committer);
    if (!disk_is_full(error)) return error;
    remove_incomplete(directory->logs->io, committer);
    warn_about_space(committer);
    return 0;
}

/* Job. */
static int64_t creation_run(struct io *io, void *argument)
{
    struct journal_creator *creator = argument;
    struct journal_committer *committer = creator->committer;
    const struct log_directory *directory = committer->directory;
    if (creator->replacing) { /* The file may be somebody else's. */
        int error = journal_remove(io, directory->path, log_journal_index(directory), true);
        if (error < 0) return error;
    }
    int result = creator->cancelled ? -ECANCELED : write_file(io, committer);
    if (result < 0) remove_incomplete(io, committer);
    return result;
}

static void creation_done(struct io_op *op);

static void creation_start(struct journal_creator *creator)
{
    struct log_directory *directory = creator->committer->directory;
    struct log_journal *journal = &creator->committer->journal;
    journal->header.ring_sectors = log_journal_lead_sectors(journal);
    creator->cancelled = directory->full || directory->logs->stopping;
    creator->op.done = creation_done;
    creator->op.disk = (uint8_t)directory->index;
    directory->logs->in_flight++;
    io_compute(directory->logs->io, &creator->op, IO_COMPUTE_JOURNAL, creation_run, creator);
}

static void creation_done(struct io_op *op)
{
    struct journal_creator *creator = container_of(op, struct journal_creator, op);
    struct journal_committer *committer = creator->committer;
    struct log_directory *directory = committer->directory;
    struct logs *logs = directory->logs;
    logs->in_flight--;
    struct disk_path path = journal_path(directory->path, log_journal_index(directory));
    if (op->result == 0) {
        publish(committer);
        if (logs->options.tell != NULL && !creator->replacing)
            say(logs->options.tell, SAY_INFO, SAY_IN_LOG,
                "created the journal \"%s\" because small appends are frequent (dohle.journal.enable=auto)",
                path.text);
        return;
    }
    committer_free(committer);
    if (op->result == -ECANCELED && logs->stopping) return;
    if (op->result == -ECANCELED || disk_is_full(op->result))
        warn_about_space(committer);
    else if (op->result == -EIO || op->result == -EROFS)
        log_directory_fail(directory, op->result, "create", path.text);
    else
        logs_say(
            logs,
            "could not create the journal \"%s\": %s; segments are synced directly until the next start",
            path.text, say_errno((int)op->result));
}

void log_journal_watch(struct log_directory *directory, int64_t now_ms)
{
    struct journal_creator *creator = directory->journal_creator;
    const struct logs *logs = directory->logs;
    const struct log_commit *commit = directory->commit;
    /* Without a journal of the file system, syncs are cheap as long as they overlap. */
    uint64_t syncs = creator->filesystem == IO_FILESYSTEM_JOURNALED ? commit->total_small
                                                                    : commit->total_crowded;
    bool due = syncs - creator->window_syncs >=
               (uint64_t)logs->options.journal_syncs_per_s * WINDOW_MS / 1000;
    if (!due && now_ms - creator->window_started_ms < WINDOW_MS) return;
    creator->window_started_ms = now_ms;
    creator->window_syncs = syncs;
    if (!due) return;
    if (directory->error != 0 || directory->full || logs->stopping) return;
    if (!buffers_init(creator->committer)) {
        committer_free(creator->committer); /* The next window tries again. */
        return;
    }
    directory->journal_creator = NULL;
    creation_start(creator);
}

static void begin_empty(struct journal_committer *committer)
{
    struct log_journal *journal = &committer->journal;
    const struct log_directory *directory = committer->directory;
    journal->header = (struct journal_header){.ring_sectors = ring_sectors(directory->logs),
                                              .start = JOURNAL_FIRST_POSITION,
                                              .directory_id = directory->id};
    journal->head = committer->checkpoint_position = committer->flushed_position =
        JOURNAL_FIRST_POSITION;
    journal->full_sectors = journal->header.ring_sectors;
    journal->seal_position = 0;
    journal->displaced = false;
    list_init(&journal->segments);
}

void log_journal_replace_displaced(struct log_directory *directory, struct journal_creator *creator)
{
    struct journal_committer *committer = creator->committer;
    const struct log_journal *journal = directory->journal;
    if (!journal->displaced || directory->error != 0 || committer->running ||
        !list_empty(&journal->segments) || !log_journal_idle(directory))
        return;
    io_disk_close(directory->logs->io, committer->journal.file);
    committer->journal.file = NULL;
    directory->journal = NULL;
    directory->journal_bytes = 0;
    begin_empty(committer);
    creator->replacing = true;
    creation_start(creator);
}

int log_journal_open(struct log_directory *directory,
                     struct journal_creator *creator,
                     struct journal_committer *committer)
{
    struct logs *logs = directory->logs;
    if (logs->options.journal_bytes == 0 || logs->options.ack != LOG_ACK_SYNC ||
        directory->index >= logs_dir_count(logs))
        return 0;
    committer->directory = directory;
    begin_empty(committer);
    creator->committer = committer;
    if (logs->options.journal_syncs_per_s == 0) return create_at_startup(creator);
    creator->window_started_ms = io_now_ms(logs->io);
    creator->filesystem = io_disk_filesystem(logs->io, directory->path);
    if (creator->filesystem != IO_FILESYSTEM_OTHER) directory->journal_creator = creator;
    return 0;
}

/* ---- closing --------------------------------------------------------------------------------- */

void log_journal_close(struct log_directory *directory)
{
    if (directory->error != 0 || !list_empty(&directory->journal->segments)) return;
    log_journal_free(directory);
    uint32_t index = log_journal_index(directory);
    int error = journal_remove(directory->logs->io, directory->path, index, false);
    if (error < 0)
        logs_say(directory->logs, "could not remove the empty journal \"%s\": %s",
                 journal_path(directory->path, index).text, say_errno(error));
}

void log_journal_free(struct log_directory *directory)
{
    committer_free(container_of(directory->journal, struct journal_committer, journal));
    directory->journal = NULL;
}
