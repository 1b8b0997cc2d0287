/* stored_start.c - see stored_start.h. */
#include "log/partition/stored_start.h"

static bool is_unstored(const struct log *log)
{
    return !list_empty(&log->unstored_start.link);
}

int64_t log_stored_start(const struct log *log)
{
    return is_unstored(log) ? MIN(log->unstored_start.stored, log->start) : log->start;
}

static void enqueue(struct log *log, int64_t stored)
{
    log->unstored_start.stored = log->unstored_start.storing = stored;
    list_append(&log->directory->checkpoints.unstored_starts, &log->unstored_start.link);
}

void log_start_will_rise(struct log *log)
{
    if (log->kind != LOG_KIND_REPLICA) return;
    if (!is_unstored(log)) enqueue(log, log->start);
    /* A truncation may have lowered it since the barrier was requested. */
    log->unstored_start.stored = MIN(log->unstored_start.stored, log->start);
    log->unstored_start.storing = MIN(log->unstored_start.storing, log->start);
}

void log_start_moved(struct log *log)
{
    if (!is_unstored(log)) return;
    list_remove(&log->unstored_start.link);
    enqueue(log, log->unstored_start.stored);
}

/* The load job owns `start`, and takes it from the log's checkpoint entry. */
static int64_t start_of(const struct log *log)
{
    return log_is_loaded(log) ? log->start : log->checkpoint.start;
}

void log_starts_turn(struct log_directory *directory)
{
    struct checkpoint_requests *requests = &directory->checkpoints;
    if (!log_checkpoint_passed(directory, requests->starts_barrier)) return;
    list_foreach (node, &requests->unstored_starts) {
        struct log *log = container_of(node, struct log, unstored_start.link);
        if (log->unstored_start.storing > log->unstored_start.stored)
            log_notify(log, LOG_EVENT_START);
        log->unstored_start.stored = log->unstored_start.storing;
        log->unstored_start.storing = start_of(log);
        if (log->unstored_start.stored >= log->unstored_start.storing) list_remove(node);
    }
    if (!list_empty(&requests->unstored_starts))
        requests->starts_barrier = log_checkpoint_file_barrier(directory, CHECKPOINT_OF_STARTS);
}
