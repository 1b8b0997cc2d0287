/* background.c - tracks the logs that need recovery, and loads those that nobody has used yet. */
#include "log/recovery/recovery.h"
#include "log/segment/file_cache.h"

#define POLL_MS 100

void log_recovery_require(struct log *log)
{
    if (log_needs_recovery(log)) return; /* The future replica of a failed move. */
    log->directory->unrecovered++;
    list_append(&log->logs->recoveries->pending, &log->recovering);
}

void log_recovery_done(struct log *log)
{
    assert(log_needs_recovery(log));
    assert(log->directory->unrecovered > 0);
    log->directory->unrecovered--;
    list_remove(&log->recovering);
}

int64_t log_unrecovered_ms(const struct log *log)
{
    return log_needs_recovery(log) ? io_now_ms(log->logs->io) - log->logs->started_ms : 0;
}

/* One group of unrecovered logs at a time, so that a request does not wait for all of them. */
static void recover_some(struct logs *logs)
{
    if (logs->stopping || logs->recoveries->loading > 0 ||
        io_now_ms(logs->io) < logs->recoveries->next_ms)
        return;
    uint32_t count_max = MIN(LOG_RECOVERY_GROUP_MAX, logs->files->max / 4);
    list_foreach (node, &logs->recoveries->pending) {
        struct log *log = container_of(node, struct log, recovering);
        if (log->state != LOG_CLOSED || log->directory->error != 0) continue;
        bool grouped = log_load_is_grouped(log);
        if (log_open(log) != LOG_LATER) continue;
        log->background = grouped;
        list_remove(node); /* If it fails, the others go first. */
        list_append(&logs->recoveries->pending, node);
        if (!grouped || logs->recoveries->loading >= count_max) return;
    }
}

static bool any_unrecovered(const struct logs *logs)
{
    for (uint32_t i = 0; i < logs->directory_count; i++)
        if (logs->directories[i].error == 0 && logs->directories[i].unrecovered > 0) return true;
    return false;
}

int64_t logs_background_recovery_turn(struct logs *logs, int64_t now_ms)
{
    if (!any_unrecovered(logs)) return INT64_MAX;
    recover_some(logs);
    return now_ms + POLL_MS;
}
