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

/* A node with a lower memory limit makes no large commits. */
#define LARGE_COMMITS_MEMORY_MIN (UINT64_C(512) << 20U)

static struct journal_member *member_of(const struct journal_creator *creator)
{
    return &creator->committer->journal.member;
}

static uint64_t ring_sectors(const struct logs *logs)
{
    uint64_t bytes = logs->options.journal_bytes;
    if (logs_counts_space(logs)) bytes = MIN(bytes, logs->space.max / 16);
    return MAX(bytes, (uint64_t)RING_BYTES_MIN) / JOURNAL_PAGE_BYTES * JOURNAL_PAGE_SECTORS;
}

static uint64_t file_bytes(const struct journal_creator *creator)
{
    return JOURNAL_PAGE_BYTES + creator->full_sectors * JOURNAL_SECTOR_BYTES;
}

/* A commit must leave room in the ring, and its two buffers must suit a small memory limit. What
 * only large commits use is not resident before the first one. */
static bool allocate_buffers(const struct journal_creator *creator)
{
    const struct log_directory *directory = creator->committer->directory;
    uint64_t unsynced_max = directory->unsynced_max * (logs_other_shards(directory->logs) + 1);
    uint64_t sectors = MIN(creator->full_sectors / 4, (uint64_t)JOURNAL_COMMIT_SECTORS_MAX);
    uint64_t memory_max = directory->logs->mem->limit_bytes;
    /* A small machine or disk has lowered the limit on unsynced data. */
    if (unsynced_max > LOG_UNSYNCED_MAX / 8 * 7 &&
        (memory_max == 0 || memory_max >= LARGE_COMMITS_MEMORY_MIN))
        sectors = MAX(sectors, MIN(creator->full_sectors / 8, (uint64_t)JOURNAL_LARGE_SECTORS_MAX));
    sectors = MIN(sectors, unsynced_max / 16 / JOURNAL_SECTOR_BYTES);
    return journal_ring_allocate(member_of(creator)->ring, directory->logs->mem,
                                 MAX((uint32_t)sectors / JOURNAL_PAGE_SECTORS, 1U) *
                                     JOURNAL_PAGE_SECTORS);
}

/* ---- attaching ------------------------------------------------------------------------------- */

static void close_witness(struct journal_committer *committer)
{
    struct logs *logs = committer->directory->logs;
    if (!logs_is_first_shard(logs)) io_disk_close(logs->io, committer->journal.witness);
    committer->journal.witness = NULL;
}

/* A shard that cannot open the journal syncs its segments directly, and tries again after that. */
static void attach(struct journal_creator *creator)
{
    struct journal_committer *committer = creator->committer;
    struct log_directory *directory = committer->directory;
    struct log_journal *journal = &committer->journal;
    assert(directory->journal == NULL);
    if (logs_is_first_shard(directory->logs))
        journal->witness = journal->member.ring->file;
    else if (io_disk_open(directory->logs->io,
                          journal_path(directory->path, JOURNAL_RING_INDEX).text, IO_OPEN_READ,
                          &journal->witness) != 0)
        return;
    if (!journal_ring_attach(&journal->member)) {
        close_witness(committer);
        return;
    }
    journal->latest = journal->seal_position = committer->joined_end = committer->erase_end = 0;
    journal->acknowledged = journal->member.progress.durable;
    committer->commits_seen = journal->member.progress.commits_ended;
    directory->journal = journal;
    directory->journal_creator = NULL;
}

void log_journal_detach(struct log_directory *directory)
{
    struct journal_committer *committer =
        container_of(directory->journal, struct journal_committer, journal);
    assert(!committer->op.in_flight);
    assert(list_empty(&committer->journal.segments));
    journal_ring_detach(&committer->journal.member);
    close_witness(committer);
    io_disk_awaits_sync(directory->logs->io, directory->index, 0);
    directory->journal = NULL;
    directory->journal_bytes = 0;
}

/* ---- creation -------------------------------------------------------------------------------- */

/* The journal must not be what fills the disk, least of all if nobody asked for it. Blocks. */
static bool has_room(struct io *io, const struct journal_creator *creator)
{
    const struct log_directory *directory = creator->committer->directory;
    uint64_t factor = directory->logs->options.journal_syncs_per_s > 0 ? 8 : 2;
    struct io_space space;
    return io_disk_space(io, directory->path, &space) != 0 || space.total_bytes == 0 ||
           space.free_bytes / factor >= file_bytes(creator);
}

/* Write and install the file, with as much of the ring as its header says. 0 or -errno. Blocks. */
static int write_file(struct io *io, const struct journal_creator *creator)
{
    struct journal_ring *ring = member_of(creator)->ring;
    if (!has_room(io, creator)) return -ENOSPC;
    int error = journal_create(io, ring->directory, JOURNAL_RING_INDEX, &ring->file);
    if (error < 0) return error;
    /* XFS would allocate beyond the end of a file that grows. The writes report any error. */
    (void)io_disk_reserve(io, ring->file, 0, file_bytes(creator));
    error = journal_write_header(io, ring->file, &creator->header);
    if (error == 0) error = journal_write_empty(io, ring->file, 0, creator->header.ring_sectors);
    if (error == 0) error = io_disk_sync(io, ring->file);
    return error < 0 ? error : journal_install(io, ring->directory, JOURNAL_RING_INDEX);
}

/* What stays behind has no entries, and the next start removes it. Blocks. */
static void remove_incomplete(struct io *io, struct journal_ring *ring)
{
    io_disk_close(io, ring->file);
    ring->file = NULL;
    (void)journal_remove(io, ring->directory, JOURNAL_RING_INDEX, false);
}

static void publish(struct journal_creator *creator)
{
    journal_ring_open(member_of(creator), &creator->header, creator->full_sectors);
    attach(creator);
    creator->committer->directory->journal_bytes = file_bytes(creator);
}

static void give_up(struct journal_creator *creator)
{
    struct log_directory *directory = creator->committer->directory;
    journal_ring_free(member_of(creator)->ring, directory->logs->io);
    journal_ring_set_state(member_of(creator), JOURNAL_RING_ABSENT);
    directory->journal_creator = NULL;
}

static void warn_about_space(const struct journal_creator *creator)
{
    const struct log_directory *directory = creator->committer->directory;
    logs_say(directory->logs,
             "log directory \"%s\" has too little space for a journal of %llu bytes; segments are "
             "synced directly until the next start",
             directory->path, (unsigned long long)file_bytes(creator));
}

static int create_at_startup(struct journal_creator *creator)
{
    struct log_directory *directory = creator->committer->directory;
    int error = directory->full ? -ENOSPC : 0;
    creator->header.ring_sectors = creator->full_sectors;
    if (error == 0 && !allocate_buffers(creator)) error = -ENOMEM;
    if (error == 0) error = write_file(directory->logs->io, creator);
    if (error == 0) {
        publish(creator);
        return 0;
    }
    give_up(creator);
    if (!disk_is_full(error)) return error;
    remove_incomplete(directory->logs->io, member_of(creator)->ring);
    warn_about_space(creator);
    return 0;
}

/* Job. */
static int64_t creation_run(struct io *io, void *argument)
{
    const struct journal_creator *creator = argument;
    struct journal_ring *ring = member_of(creator)->ring;
    if (creator->replacing) { /* The file may be somebody else's. */
        int error = journal_remove(io, ring->directory, JOURNAL_RING_INDEX, true);
        if (error < 0) return error;
    }
    int result = creator->cancelled ? -ECANCELED : write_file(io, creator);
    if (result < 0) remove_incomplete(io, ring);
    return result;
}

static void creation_done(struct io_op *op)
{
    struct journal_creator *creator = container_of(op, struct journal_creator, op);
    struct log_directory *directory = creator->committer->directory;
    struct logs *logs = directory->logs;
    logs->in_flight--;
    struct disk_path path = journal_path(directory->path, JOURNAL_RING_INDEX);
    if (op->result == 0) {
        publish(creator);
        if (logs->options.tell != NULL && !creator->replacing)
            say(logs->options.tell, SAY_INFO, SAY_IN_LOG,
                "created the journal \"%s\" because small appends are frequent (dohle.journal.enable=auto)",
                path.text);
        return;
    }
    give_up(creator);
    if (op->result == -ECANCELED && logs->stopping) return;
    if (op->result == -ECANCELED || disk_is_full(op->result))
        warn_about_space(creator);
    else if (op->result == -EIO || op->result == -EROFS)
        log_directory_fail(directory, op->result, "create", path.text);
    else
        logs_say(
            logs,
            "could not create the journal \"%s\": %s; segments are synced directly until the next start",
            path.text, say_errno((int)op->result));
}

static void creation_start(struct journal_creator *creator)
{
    struct log_directory *directory = creator->committer->directory;
    creator->header.ring_sectors = journal_ring_lead_sectors(creator->full_sectors);
    creator->cancelled = directory->full || directory->logs->stopping;
    creator->op.done = creation_done;
    creator->op.disk = (uint8_t)directory->index;
    directory->journal_creator = NULL;
    directory->logs->in_flight++;
    io_compute(directory->logs->io, &creator->op, IO_COMPUTE_JOURNAL, creation_run, creator);
}

static void create_under_load(struct journal_creator *creator)
{
    const struct log_directory *directory = creator->committer->directory;
    if (!directory->full && allocate_buffers(creator)) {
        creation_start(creator);
        return;
    }
    journal_ring_free(member_of(creator)->ring, directory->logs->io);
    journal_ring_set_state(member_of(creator), JOURNAL_RING_WATCHING);
}

void log_journal_watch(struct log_directory *directory)
{
    struct journal_creator *creator = directory->journal_creator;
    struct journal_member *member = member_of(creator);
    const struct logs *logs = directory->logs;
    const struct log_commit *commit = directory->commit;
    if (commit->total_small == creator->small_syncs && !logs_is_first_shard(logs)) return;
    /* Without a journal of the file system, a lone sync is as fast as a commit of ours. */
    uint64_t syncs = member->ring->filesystem == IO_FILESYSTEM_JOURNALED
                         ? commit->total_small - creator->small_syncs
                         : commit->total_crowded - creator->crowded_syncs;
    creator->small_syncs = commit->total_small;
    creator->crowded_syncs = commit->total_crowded;
    if (directory->error != 0 || logs->stopping) return;
    journal_ring_look(member);
    if (member->progress.state == JOURNAL_RING_WATCHING && syncs > 0)
        journal_ring_count_syncs(member, syncs,
                                 (uint64_t)logs->options.journal_syncs_per_s * WINDOW_MS / 1000,
                                 WINDOW_MS);
    if (member->progress.state == JOURNAL_RING_WANTED && logs_is_first_shard(logs))
        create_under_load(creator);
    else if (member->progress.state == JOURNAL_RING_OPEN)
        attach(creator);
    else if (member->progress.state == JOURNAL_RING_ABSENT)
        directory->journal_creator = NULL;
}

void log_journal_drop_displaced(struct log_directory *directory, struct journal_creator *creator)
{
    struct journal_member *member = member_of(creator);
    struct logs *logs = directory->logs;
    if (member->progress.state != JOURNAL_RING_DISPLACED || directory->error != 0 ||
        directory->journal->latest != 0 || !log_journal_idle(directory) ||
        journal_commit_is_needed(&member->progress,
                                 logs->stopping ? JOURNAL_NO_UPKEEP : JOURNAL_MAY_ERASE) ||
        directory->commit->closed_op.in_flight || directory->background->closed_op.in_flight)
        return;
    if (logs_is_first_shard(logs) && !journal_ring_is_unused(member)) return;
    log_journal_detach(directory);
    directory->journal_creator = creator;
    if (!logs_is_first_shard(logs)) return;
    journal_ring_set_state(member, JOURNAL_RING_WANTED);
    io_disk_close(logs->io, member->ring->file);
    member->ring->file = NULL;
    creator->replacing = true;
    creation_start(creator);
}

int log_journal_open(struct log_directory *directory,
                     struct journal_creator *creator,
                     struct journal_committer *committer,
                     struct journal_ring *ring)
{
    struct logs *logs = directory->logs;
    if (logs->options.journal_bytes == 0 || logs->options.ack != LOG_ACK_SYNC ||
        directory->index >= logs_dir_count(logs))
        return 0;
    struct journal_member *member = &committer->journal.member;
    committer->directory = directory;
    creator->committer = committer;
    directory->journal_creator = creator;
    list_init(&committer->journal.segments);
    journal_ring_join(member, ring, logs_is_first_shard(logs) ? 0 : logs->options.part->index,
                      logs->io);
    if (!logs_is_first_shard(logs)) {
        if (member->progress.state == JOURNAL_RING_OPEN) attach(creator);
        return 0;
    }
    creator->full_sectors = ring_sectors(logs);
    creator->header =
        (struct journal_header){.start = JOURNAL_FIRST_POSITION, .directory_id = directory->id};
    ring->filesystem = io_disk_filesystem(logs->io, directory->path);
    if (logs->options.journal_syncs_per_s == 0) return create_at_startup(creator);
    if (ring->filesystem != IO_FILESYSTEM_OTHER)
        journal_ring_set_state(member, JOURNAL_RING_WATCHING);
    return 0;
}

/* ---- closing --------------------------------------------------------------------------------- */

void log_journal_close(struct log_directory *directory)
{
    struct logs *logs = directory->logs;
    struct journal_member *member = &directory->journal->member;
    if (directory->error != 0 || directory->journal->latest != 0) return;
    if (logs_is_first_shard(logs) && !journal_ring_is_unused(member)) return;
    log_journal_detach(directory);
    if (!logs_is_first_shard(logs)) return;
    journal_ring_free(member->ring, logs->io);
    int error = journal_remove(logs->io, directory->path, JOURNAL_RING_INDEX, false);
    if (error < 0)
        logs_say(logs, "could not remove the empty journal \"%s\": %s",
                 journal_path(directory->path, JOURNAL_RING_INDEX).text, say_errno(error));
}
