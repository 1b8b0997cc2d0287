/* activity.c - see activity.h. */
#include "log/directory/activity.h"

#include <stdio.h>

#include "log/directory/ballast.h"
#include "log/directory/commit.h"
#include "log/directory/journal_commit.h"
#include "log/partition/partition.h"

_Static_assert(LOG_DIRS_MAX <= IO_DISKS_MAX, "each directory has its own worker threads");

void logs_watch_syncs(struct logs *logs, struct logs_sync_watch *watch)
{
    logs->sync_stats->watch = watch;
}

void log_directory_synced(struct log_directory *directory, int64_t duration_us)
{
    struct logs_sync_watch *watch = directory->logs->sync_stats->watch;
    directory->stalled = false;
    for (struct list *link; (link = list_pop(&directory->parked)) != NULL;)
        list_append(&directory->logs->queues->write_queue, link);
    if (watch != NULL) watch->synced(watch, directory->index, duration_us / 1000);
}

struct io_device *logs_dir_device(const struct logs *logs, uint32_t index)
{
    assert(index < logs->directory_count);
    return logs->directories[index].device;
}

int64_t logs_dir_sync_started_ms(const struct logs *logs, uint32_t index)
{
    assert(index < logs->directory_count);
    const struct log_directory *directory = &logs->directories[index];
    const struct log_activity *activity = directory->activity;
    int64_t started_ms = directory->journal != NULL ? log_journal_started_ms(directory) : INT64_MAX;
    if (directory->commit->running) started_ms = MIN(started_ms, directory->commit->started_ms);
    if (directory->background->running)
        started_ms = MIN(started_ms, directory->background->started_ms);
    return activity->probe.in_flight ? MIN(started_ms, activity->probe_started_ms) : started_ms;
}

/* Named like a ballast file, so that the next start removes it after a crash. */
static int64_t probe_run(struct io *io, void *argument)
{
    const struct log_directory *directory = argument;
    const struct logs_part *part = directory->logs->options.part;
    char name[48];
    (void)snprintf(name, sizeof(name), ".dohle-ballast-probe-%u", part == NULL ? 0 : part->index);
    struct disk_path path = disk_join(directory->path, name);
    int error = disk_write_synced(io, path.text, VIEW("probe"));
    int removed = disk_unlink_if_there(io, path.text);
    return error != 0 ? error : removed;
}

/* Other errors are left to the logs' own I/O, which decides what goes offline. */
static void probe_done(struct io_op *op)
{
    struct log_directory *directory = container_of(op, struct log_activity, probe)->directory;
    directory->logs->in_flight--;
    log_directory_synced(directory, op->took_us);
    if (disk_is_full(op->result) && !directory->full && directory->error == 0)
        log_directory_full(directory);
}

bool logs_at_limit(const struct logs *logs)
{
    return logs->space.full;
}

void logs_dir_probe(struct logs *logs, uint32_t index)
{
    assert(index < logs->directory_count);
    struct log_directory *directory = &logs->directories[index];
    struct io_op *op = &directory->activity->probe;
    if (op->in_flight || logs->stopping || directory->error != 0) return;
    directory->activity->probe_started_ms = io_now_ms(logs->io);
    op->done = probe_done;
    op->disk = (uint8_t)index;
    logs->in_flight++;
    io_compute(logs->io, op, IO_COMPUTE_COMMIT, probe_run, directory);
}

void logs_dir_judge(struct logs *logs, uint32_t index, uint8_t rank, bool stalled)
{
    assert(index < logs->directory_count);
    logs->directories[index].rank = rank;
    logs->directories[index].stalled =
        stalled && logs_dir_sync_started_ms(logs, index) != INT64_MAX;
}

bool logs_dir_stalled(const struct logs *logs, uint32_t index)
{
    assert(index < logs->directory_count);
    return logs->directories[index].stalled;
}
