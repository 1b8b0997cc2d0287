/* clean_select.c - see clean_select.h. */
#include "log/compaction/clean_select.h"

#include "log/compaction/cleaner.h"
#include "log/log_damage.h"
#include "log/partition/jobs.h"
#include "log/partition/segment_list.h"
#include "log/partition/time_query.h"
#include "log/retention/retention.h"

#define RETRY_DOUBLINGS_MAX 8U

/* Records with old timestamps are overdue at once, and must not cause one pass after the other. So
 * the cleaner rolls a segment only once it has this age, unless the lag is shorter. */
#define ROLL_AGE_MS INT64_C(600000)

/* Whether the segment is sealed, below the last stable offset, and old enough. */
static bool clean_segment_allowed(const struct log *log, uint32_t i, int64_t wall_ms)
{
    const struct segment *segment = log->segments[i];
    if (i + 1 >= log->segment_count || !segment->sealed || segment->sealing) return false;
    if (log->segments[i + 1]->base > log_last_stable(log)) return false;
    int64_t lag_ms = log->config.min_compaction_lag_ms;
    return lag_ms <= 0 || wall_ms - segment_largest_ms(segment) >= lag_ms;
}

/* Is any closed dirty segment too old, whether or not it may be cleaned yet? */
static bool clean_overdue(const struct log *log, int64_t dirty_from, int64_t wall_ms)
{
    int64_t lag_ms = log->config.max_compaction_lag_ms;
    if (lag_ms == INT64_MAX) return false;
    for (uint32_t i = 0; i + 1 < log->segment_count; i++) {
        const struct segment *segment = log->segments[i];
        if (log->segments[i + 1]->base <= dirty_from || segment->size_bytes == 0) continue;
        int64_t first_ms = segment->first_timestamp_ms;
        if (first_ms < 0) first_ms = segment_largest_ms(segment);
        if (wall_ms - first_ms > lag_ms) return true;
    }
    return false;
}

/* Without an append, nothing else closes the active segment. A later sweep compacts it. */
static void clean_roll_if_overdue(struct log *log, int64_t wall_ms)
{
    const struct segment *active = log_active(log);
    int64_t lag_ms = log->config.max_compaction_lag_ms;
    int64_t first_ms = active->first_timestamp_ms;
    if (first_ms < 0) first_ms = active->created_wall_ms;
    if (active->size_bytes == 0 || wall_ms - first_ms <= lag_ms ||
        wall_ms - active->created_wall_ms <= MIN(lag_ms, ROLL_AGE_MS))
        return;
    (void)log_roll(log);
    rounds_cancel_pass(&log->logs->cleaner->round);
}

static struct clean_range clean_range_of(const struct log *log, int64_t wall_ms)
{
    struct clean_range range = {.dirty_from = log->checkpoint.cleaner};
    /* A pass also removes tombstones below the log start offset, so it must map their keys. */
    if (range.dirty_from < log->segments[0]->base || range.dirty_from > log->end)
        range.dirty_from = log->segments[0]->base;
    range.dirty_end = range.dirty_from;
    for (uint32_t i = 0; i < log->segment_count; i++) {
        const struct segment *segment = log->segments[i];
        bool dirty = i + 1 == log->segment_count || log->segments[i + 1]->base > range.dirty_from;
        if (!dirty) {
            if (!segment->sealed || segment->sealing) break;
            range.clean_bytes += segment->size_bytes;
            continue;
        }
        if (!clean_segment_allowed(log, i, wall_ms)) break;
        range.dirty_bytes += segment->size_bytes;
        range.dirty_end = log->segments[i + 1]->base;
    }
    range.overdue = clean_overdue(log, range.dirty_from, wall_ms);
    return range;
}

static bool clean_is_due(const struct log *log, const struct clean_range *range)
{
    uint64_t all = range->clean_bytes + range->dirty_bytes;
    if (range->dirty_bytes == 0 || range->dirty_end <= range->dirty_from) return false;
    return range->overdue ||
           range->dirty_bytes * 1000 > all * log->config.min_cleanable_dirty_permil;
}

static bool clean_eligible(const struct log *log)
{
    return log->configured && log->config.cleanup_compact && log->has_dir &&
           log->kind != LOG_KIND_FUTURE && !log->cleaner.uncleanable &&
           log_damaged_range(log, 0) == NULL && log->directory->error == 0 &&
           !log->directory->full && log_job_may_start(log, LOG_JOB_COMPACTION);
}

/* The highest rank goes first: the log that has waited longest, and of those the dirtiest. An
 * overdue log may jump the queue, but not right after another, so every log gets its turn. */
static uint64_t clean_rank(const struct log *log, const struct clean_range *range)
{
    bool jumps = range->overdue && !log->logs->cleaner->was_overdue;
    uint64_t permil = range->dirty_bytes * 1000 / (range->clean_bytes + range->dirty_bytes);
    return (uint64_t)jumps << 48 | (uint64_t)log->cleaner.waits << 16 | permil;
}

/* Apply retention, as Kafka's cleaner does for compacted logs. That also opens a log that nobody
 * has used and loads its timestamps; it is then considered in a later sweep. Returns whether it is
 * ready. */
static bool clean_retain(struct log *log)
{
    if (!log->configured || !log->config.cleanup_compact || !log->has_dir) return false;
    if (log->kind == LOG_KIND_FUTURE || log->directory->error != 0) return false;
    if (log_needs_recovery(log)) {
        rounds_cancel_pass(&log->logs->cleaner->round);
        return false;
    }
    log_retention_reseal(log);
    int result = log_is_readable(log) ? log_retention_run(log) : LOG_LATER;
    if (result == LOG_LATER) log_retention_schedule(log);
    bool ready = log_is_readable(log) && log_times_load(log) == LOG_OK;
    if (!ready && log->state != LOG_OFFLINE) rounds_cancel_pass(&log->logs->cleaner->round);
    return ready;
}

static void clean_consider(void *context, struct map_node *node)
{
    struct logs *logs = context;
    struct log *log = container_of(node, struct log, node);
    if (!clean_retain(log) || !clean_eligible(log)) return;
    if (io_now_ms(logs->io) < log->cleaner.retry_ms) return;
    clean_roll_if_overdue(log, expiry_clock_log_ms(log));
    struct clean_range range = clean_range_of(log, expiry_clock_log_ms(log));
    if (!clean_is_due(log, &range)) return;
    log->cleaner.waits++;
    uint64_t rank = clean_rank(log, &range);
    if (logs->cleaner->best != NULL && rank <= logs->cleaner->best_rank) return;
    logs->cleaner->best = log;
    logs->cleaner->best_rank = rank;
}

bool clean_select_step(struct logs *logs)
{
    if (!logs->cleaner->sweep.active) {
        logs->cleaner->sweep = LOG_SWEEP_START;
        rounds_begin_pass(logs_rounds(logs, BACKGROUND_COMPACTION), &logs->cleaner->round);
    }
    return log_sweep_step(&logs->cleaner->sweep, &logs->map, clean_consider, logs);
}

/* Checked again, because the log may have changed since it was visited. */
struct log *clean_select_result(struct logs *logs, struct clean_range *range)
{
    struct log *log = logs->cleaner->best;
    logs->cleaner->best = NULL;
    if (log != NULL) clean_consider(logs, &log->node);
    log = logs->cleaner->best;
    logs->cleaner->best = NULL;
    if (log == NULL) return NULL;
    *range = clean_range_of(log, expiry_clock_log_ms(log));
    log->cleaner.waits = 0;
    logs->cleaner->was_overdue = range->overdue;
    return log;
}

void clean_select_failed(struct log *log)
{
    int64_t delay_ms = CLEAN_RETRY_MS << MIN(log->cleaner.failures, RETRY_DOUBLINGS_MAX);
    log->cleaner.failures++;
    log->cleaner.retry_ms = io_now_ms(log->logs->io) + delay_ms;
}
