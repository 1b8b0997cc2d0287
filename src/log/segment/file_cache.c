/* file_cache.c - see file_cache.h. */
#include "log/segment/file_cache.h"

#define FILES_MIN 4u
#define FILES_MAX 65536u

void log_files_resize(struct logs *logs)
{
    uint32_t max = logs->options.open_files_max;
    if (max == 0) max = MIN(io_disk_files_max(logs->io), FILES_MAX);
    logs->files->max = MAX(max, FILES_MIN);
}

bool log_files_trim(struct logs *logs, uint32_t max)
{
    bool jobs = logs->files->recovery > 0;
    uint32_t others = logs->files->metadata + logs->files->recovery;
    for (uint32_t left = logs->files->count; logs->files->count + others > max; left--) {
        if (left == 0) return !jobs;
        struct log_file *file = container_of(logs->files->lru.next, struct log_file, lru);
        if (file->segment != NULL && file->references == 1 && !file->dirty) {
            log_file_drop(file->segment);
            continue;
        }
        /* A compaction can hold its files for as long as the disk is full. */
        bool swapping = file->segment != NULL && file->segment->swapping;
        bool stalled = file->segment != NULL && file->directory->stalled;
        jobs |= !file->dirty && file->ranges == 0 && !swapping && !stalled;
        log_file_used(file);
    }
    return true;
}

void log_files_shed(struct logs *logs)
{
    log_files_resize(logs);
    (void)log_files_trim(logs, 0);
}

int log_file_open(struct log_directory *directory,
                  struct segment *segment,
                  const char *path,
                  bool create)
{
    struct logs *logs = directory->logs;
    assert(segment->file == NULL);
    struct log_file *file = mem_get(logs->mem, sizeof(*file));
    if (file == NULL) return LOG_E_MEMORY;
    int flags = IO_OPEN_WRITE | (create ? IO_OPEN_CREATE | IO_OPEN_TRUNCATE : 0);
    (void)log_files_trim(logs, logs->files->max - 1);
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
    file->directory = directory;
    file->references = 1;
    file->segment = segment;
    list_init(&file->lru);
    list_append(&logs->files->lru, &file->lru);
    logs->files->count++;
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
    file->logs->files->count--;
    io_disk_close(file->logs->io, file->file);
    trust_free(&file->trust, file->logs->mem);
    mem_put(file->logs->mem, file, sizeof(*file));
}

void log_file_drop(struct segment *segment)
{
    struct log_file *file = segment->file;
    if (file == NULL) return;
    if (file->journaled) segment->journal.closed_bytes = segment->written_bytes;
    log_file_set_dirty(file, false);
    segment->file = NULL;
    file->segment = NULL;
    log_file_release(file);
}

void log_file_used(struct log_file *file)
{
    list_remove(&file->lru);
    list_append(&file->logs->files->lru, &file->lru);
}

void log_file_set_dirty(struct log_file *file, bool dirty)
{
    file->journaled = false;
    if (file->dirty == dirty) return;
    file->dirty = dirty;
    if (dirty)
        file->logs->files->dirty++;
    else
        file->logs->files->dirty--;
}

uint32_t log_files_reserve_recovery(struct logs *logs, uint32_t wanted)
{
    logs->files->recovery = MIN(wanted, logs->files->max / 4);
    (void)log_files_trim(logs, logs->files->max);
    return logs->files->recovery;
}
