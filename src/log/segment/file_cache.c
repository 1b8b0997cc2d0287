/* file.c - the cache of open segment files, sized from the descriptor limit.
 *
 * The least recently used idle file is closed to make room. Three kinds of files cannot be closed,
 * and each is bounded so that any number of partitions fits any limit:
 *
 *   dirty           a sync must use the handle that wrote. Half of the cache; further logs wait in
 *                   the write queue, in order, for a commit to free a slot.
 *   held by ranges  a quarter; then only reads that must return a batch (min_one) get a new file.
 *                   Nothing waits for these, because a client decides how long they are held.
 *   held by jobs    the rest; further readers and writers wait for a job to end.
 *
 * A directory whose sync stalls may keep all write slots. The others then get another quarter, and
 * its own logs leave the write queue until that sync ends. */
#include "log/state.h"

#define FILES_MIN 4u
#define FILES_MAX 65536u

/* Queued logs that are resumed in one event-loop iteration. */
#define RESUMED_MAX 256u

void log_files_resize(struct logs *logs)
{
    uint32_t max = logs->options.open_files_max;
    if (max == 0) max = MIN(io_disk_files_max(logs->io), FILES_MAX);
    logs->files_max = MAX(max, FILES_MIN);
}

/* Close idle files until at most `max` are open. False: too many remain and a job holds one. */
static bool files_trim(struct logs *logs, uint32_t max)
{
    bool jobs = logs->recovery_files > 0;
    uint32_t others = logs->metadata_files + logs->recovery_files;
    for (uint32_t left = logs->file_count; logs->file_count + others > max; left--) {
        if (left == 0) return !jobs;
        struct log_file *file = container_of(logs->files.next, struct log_file, lru);
        if (file->segment != NULL && file->references == 1 && !file->dirty) {
            log_file_drop(file->segment);
            continue;
        }
        /* A compaction can hold its files for as long as the disk is full. */
        bool swapping = file->segment != NULL && file->segment->swapping;
        bool stalled = file->segment != NULL && file->segment->log->directory->activity.stalled;
        jobs |= !file->dirty && file->ranges == 0 && !swapping && !stalled;
        log_file_used(file);
    }
    return true;
}

void log_files_shed(struct logs *logs)
{
    log_files_resize(logs);
    (void)files_trim(logs, 0);
}

int log_file_open(struct logs *logs, struct segment *segment, const char *path, bool create)
{
    assert(segment->file == NULL);
    struct log_file *file = mem_get(logs->mem, sizeof(*file));
    if (file == NULL) return LOG_E_MEMORY;
    int flags = IO_OPEN_WRITE | (create ? IO_OPEN_CREATE | IO_OPEN_TRUNCATE : 0);
    (void)files_trim(logs, logs->files_max - 1);
    int error = io_disk_open(logs->io, path, flags, &file->file);
    if (io_is_shortage(error)) {
        log_files_shed(logs);
        error = io_disk_open(logs->io, path, flags, &file->file);
    }
    if (error < 0) {
        mem_put(logs->mem, file, sizeof(*file));
        return error;
    }
    file->logs = logs;
    file->references = 1;
    file->segment = segment;
    list_init(&file->lru);
    list_append(&logs->files, &file->lru);
    logs->file_count++;
    segment->file = file;
    return LOG_OK;
}

void log_file_hold(struct log_file *file)
{
    assert(file->references > 0);
    file->references++;
}

void log_file_release(struct log_file *file)
{
    assert(file->references > 0);
    if (--file->references > 0) return;
    assert(file->segment == NULL);
    list_remove(&file->lru);
    file->logs->file_count--;
    io_disk_close(file->logs->io, file->file);
    mem_put(file->logs->mem, file, sizeof(*file));
}

void log_file_drop(struct segment *segment)
{
    struct log_file *file = segment->file;
    if (file == NULL) return;
    log_file_set_dirty(file, false);
    segment->file = NULL;
    file->segment = NULL;
    log_file_release(file);
}

void log_file_used(struct log_file *file)
{
    list_remove(&file->lru);
    list_append(&file->logs->files, &file->lru);
}

void log_file_set_dirty(struct log_file *file, bool dirty)
{
    if (file->dirty == dirty) return;
    file->dirty = dirty;
    if (dirty)
        file->logs->dirty_files++;
    else
        file->logs->dirty_files--;
}

void log_metadata_close(struct log *log)
{
    if (log->metadata_file == NULL) return;
    io_disk_close(log->logs->io, log->metadata_file);
    log->metadata_file = NULL;
    assert(log->logs->metadata_files > 0);
    log->logs->metadata_files--;
}

/* ---- admission ------------------------------------------------------------------------------- */

bool log_files_admit_read(struct log *log)
{
    struct logs *logs = log->logs;
    if (log->unlisted || files_trim(logs, logs->files_max - 1)) return true;
    if (list_empty(&log->read_queue)) list_append(&logs->read_queue, &log->read_queue);
    return false;
}

bool log_files_admit_range(const struct logs *logs)
{
    return logs->range_files < logs->files_max / 4;
}

uint32_t log_files_reserve_recovery(struct logs *logs, uint32_t wanted)
{
    logs->recovery_files = MIN(wanted, logs->files_max / 4);
    (void)files_trim(logs, logs->files_max);
    return logs->recovery_files;
}

static uint32_t write_slots(const struct log *log)
{
    const struct logs *logs = log->logs;
    for (uint32_t i = 0; i < logs->directory_count && !log->directory->activity.stalled; i++)
        if (logs->directories[i].activity.stalled) return logs->files_max / 2 + logs->files_max / 4;
    return logs->files_max / 2;
}

static bool write_slot_free(const struct log *log)
{
    struct logs *logs = log->logs;
    if (log->directory->commit.stalled && log->directory->error == 0) return false;
    return logs->dirty_files + logs->metadata_files < write_slots(log) &&
           files_trim(logs, logs->files_max - 1);
}

bool log_files_admit_write(struct log *log, const struct log_file *file)
{
    struct logs *logs = log->logs;
    if (log->unlisted || logs->write_granted == log) return true;
    /* A dirty file queues behind the others too, or a busy partition would keep its slot. */
    bool has_slot = file != NULL && file->dirty && !log->directory->commit.stalled;
    if (list_empty(&logs->write_queue) && (has_slot || write_slot_free(log))) return true;
    if (log->write_queued) return false;
    log->write_queued = true;
    list_remove(&log->ready);
    list_append(&logs->write_queue, &log->ready);
    return false;
}

void log_files_turn(struct logs *logs)
{
    for (uint32_t i = 0; i < RESUMED_MAX && !list_empty(&logs->write_queue); i++) {
        struct log *log = container_of(logs->write_queue.next, struct log, ready);
        if (log->directory->activity.stalled) {
            list_append(&log->directory->activity.parked, list_pop(&logs->write_queue));
            continue;
        }
        if (!write_slot_free(log)) break;
        log->write_queued = false;
        logs->write_granted = log;
        log_writes_submit(log);
        /* These need their directory before any write. */
        if (log->future || log->change_task != NULL) log_make_start(log);
        logs->write_granted = NULL;
    }
    bool room = files_trim(logs, logs->files_max - !list_empty(&logs->read_queue));
    uint32_t readers = room ? MIN(RESUMED_MAX, logs->files_max / 4) : 0;
    for (; readers > 0 && !list_empty(&logs->read_queue); readers--)
        log_tell(container_of(list_pop(&logs->read_queue), struct log, read_queue),
                 LOG_EVENT_READY);
}
