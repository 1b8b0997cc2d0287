/* producer_expiry.c - see producer_expiry.h. */
#include "log/retention/producer_expiry.h"

#include "log/partition/jobs.h"
#include "log/partition/update.h"

#define BUCKETS_PER_TURN (4u * LOG_SWEEP_BUCKETS)

void producer_expiry_init(struct logs *logs)
{
    list_init(&logs->expiry->due);
    logs->expiry->next_ms = logs->started_ms + logs->options.expiry_interval_ms;
}

void producer_expiry_schedule(struct log *log)
{
    struct list *link = &log->retention.expiring;
    if (list_empty(link)) list_append(&log->logs->expiry->due, link);
}

static void visit_log(void *context, struct map_node *node)
{
    struct log *log = container_of(node, struct log, node);
    if (log_is_readable(log) && log->configured && log->producers.map.count > 0)
        producer_expiry_schedule(log);
}

/* Returns whether more remains. */
static bool expire_some(struct logs *logs)
{
    struct producer_expiry *expiry = logs->expiry;
    bool more = log_sweep_step(&expiry->sweep, &logs->map, visit_log, NULL);
    for (uint32_t spent = 0; !list_empty(&expiry->due); spent++) {
        struct log *log = container_of(expiry->due.next, struct log, retention.expiring);
        bool deleted = log->state == LOG_DELETED && !log_job_is_running(log, LOG_JOB_DELETION);
        if (spent >= BUCKETS_PER_TURN) return true;
        if (!expiry->producer_sweep.active) expiry->producer_sweep = LOG_SWEEP_START;
        if (log_is_readable(log) || deleted) {
            int64_t after_ms = deleted ? INT64_MIN : log->config.producer_id_expiration_ms;
            spent += MIN(log->producers.map.bucket_count, LOG_SWEEP_BUCKETS);
            if (log_expire_producers(log, &expiry->producer_sweep, after_ms)) continue;
        }
        more |= deleted; /* The next turn frees it. */
        expiry->producer_sweep.active = false;
        list_remove(&log->retention.expiring);
    }
    return more;
}

int64_t producer_expiry_turn(struct logs *logs, int64_t now_ms)
{
    struct producer_expiry *expiry = logs->expiry;
    if (now_ms >= expiry->next_ms && !expiry->sweep.active) {
        expiry->next_ms = now_ms + logs->options.expiry_interval_ms;
        expiry->sweep = LOG_SWEEP_START;
    }
    return expire_some(logs) ? now_ms : expiry->next_ms;
}
