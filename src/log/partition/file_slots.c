/* file_slots.c - see file_slots.h. */
#include "log/partition/file_slots.h"

#include "log/partition/loss/unaccepted.h"
#include "log/partition/partition_dir.h"
#include "log/partition/write.h"
#include "log/segment/file_cache.h"

/* Queued logs that are resumed in one event-loop iteration. */
#define RESUMED_MAX 256u

bool log_files_admit_read(struct log *log)
{
    struct logs *logs = log->logs;
    if (log->kind == LOG_KIND_METADATA || log_files_trim(logs, logs->files->max - 1)) return true;
    if (list_empty(&log->read_queue)) list_append(&logs->queues->read_queue, &log->read_queue);
    return false;
}

bool log_files_admit_range(const struct logs *logs)
{
    return logs->files->in_ranges < logs->files->max / 4;
}

/* The metadata log needs no slot, but its file may be one more that a stalled sync keeps dirty. */
static uint32_t write_slots(const struct log *log)
{
    const struct logs *logs = log->logs;
    for (uint32_t i = 0; i < logs->directory_count && !log->directory->stalled; i++)
        if (logs->directories[i].stalled) return logs->files->max / 2 + logs->files->max / 4 + 1;
    return logs->files->max / 2;
}

static bool write_slot_free(const struct log *log)
{
    struct logs *logs = log->logs;
    if (log->directory->commit_postponed && log->directory->error == 0) return false;
    return logs->files->dirty + logs->files->metadata < write_slots(log) &&
           log_files_trim(logs, logs->files->max - 1);
}

bool log_files_admit_write(struct log *log, const struct log_file *file)
{
    struct logs *logs = log->logs;
    if (log->kind == LOG_KIND_METADATA || logs->queues->write_granted == log) return true;
    /* A dirty file queues behind the others too, or a busy partition would keep its slot. */
    bool has_slot = file != NULL && file->dirty && !log->directory->commit_postponed;
    if (list_empty(&logs->queues->write_queue) && (has_slot || write_slot_free(log))) return true;
    if (log->write_queued) return false;
    log->write_queued = true;
    list_remove(&log->ready);
    list_append(&logs->queues->write_queue, &log->ready);
    return false;
}

void log_files_turn(struct logs *logs)
{
    for (uint32_t i = 0; i < RESUMED_MAX && !list_empty(&logs->queues->write_queue); i++) {
        struct log *log = container_of(logs->queues->write_queue.next, struct log, ready);
        if (log->directory->stalled) {
            list_append(&log->directory->parked, list_pop(&logs->queues->write_queue));
            continue;
        }
        if (!write_slot_free(log)) break;
        log->write_queued = false;
        logs->queues->write_granted = log;
        log_writes_submit(log);
        /* These need their directory before any write. */
        if (log->kind == LOG_KIND_FUTURE || log->truncation.task != NULL ||
            log_unaccepted_has_lines(log))
            log_dir_create(log);
        logs->queues->write_granted = NULL;
    }
    bool room = log_files_trim(logs, logs->files->max - !list_empty(&logs->queues->read_queue));
    uint32_t readers = room ? MIN(RESUMED_MAX, logs->files->max / 4) : 0;
    for (; readers > 0 && !list_empty(&logs->queues->read_queue); readers--)
        log_notify(container_of(list_pop(&logs->queues->read_queue), struct log, read_queue),
                   LOG_EVENT_READY);
}
