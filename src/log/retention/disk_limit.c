/* disk_limit.c - see disk_limit.h. */
#include "log/retention/disk_limit.h"

#include "log/retention/retention.h"

#define SPACE_INTERVAL_MS 1000
#define SPACE_SOON_MS     20 /* A segment that was just rolled is soon sealed. */
#define SPACE_PATIENCE_MS 1000
#define SPACE_SEGMENT_MIN (64u * 1024u)

/* Logs examined in one event-loop iteration, and how many a deletion counts for. */
#define SPACE_SLICE_LOGS    4096u
#define SPACE_DELETION_COST 128u

void disk_limit_init(struct logs *logs)
{
    const struct logs_part *part = logs->options.part;
    uint64_t max = logs->options.disk_max_bytes / (part == NULL ? 1 : part->count);
    logs->space.max = max;
    logs->space.segment_max = INT32_MAX;
    if (max == 0) return;
    logs->space.segment_max = (uint32_t)MIN(MAX(max / 16, (uint64_t)SPACE_SEGMENT_MIN), INT32_MAX);
    logs->options.unsynced_max_bytes =
        (uint32_t)MIN((uint64_t)logs->options.unsynced_max_bytes, MAX(max / 16, 1024 * 1024));
}

/* Recount the ballast and the journal. Segment bytes are counted wherever a log's size changes. */
static void space_count_ballast(struct logs *logs)
{
    assert(logs->space.used >= logs->disk_limit->ballast_bytes);
    logs->space.used -= logs->disk_limit->ballast_bytes;
    logs->disk_limit->ballast_bytes = 0;
    for (uint32_t i = 0; i < logs->directory_count; i++)
        logs->disk_limit->ballast_bytes +=
            logs->directories[i].ballast_bytes + logs->directories[i].journal_bytes;
    logs->space.used += logs->disk_limit->ballast_bytes;
}

/* Deleting a tiered log's segment loses no record, so those go first. Then the oldest. */
static bool space_goes_before(const struct disk_limit *limit, const struct log *log)
{
    if (limit->oldest == NULL) return true;
    if (log->config.remote_storage != limit->oldest->config.remote_storage)
        return log->config.remote_storage;
    return log->segments[0]->modified_wall_ms < limit->oldest_ms;
}

static void space_visit(void *context, struct map_node *node)
{
    struct logs *logs = context;
    struct log *log = container_of(node, struct log, node);
    if (!log_oldest_segment_deletable(log) || !space_goes_before(logs->disk_limit, log)) return;
    logs->disk_limit->oldest = log;
    logs->disk_limit->oldest_ms = log->segments[0]->modified_wall_ms;
}

static void space_set_full(struct logs *logs, bool full)
{
    if (full == logs->space.full) return;
    logs->space.full = full;
    if (full)
        logs_say(logs,
                 "the log segments have reached dohle.disk.max.bytes and none can be deleted: "
                 "Produce requests are rejected until space is freed");
    else
        logs_say(logs, "disk usage is below dohle.disk.max.bytes again");
}

/* Delete segments until usage is at `target` or none is deletable. False: the slice is used up. */
static bool space_free_up(struct logs *logs, uint64_t target)
{
    uint32_t step_cost = MIN(logs->map.bucket_count, LOG_SWEEP_BUCKETS) + SPACE_DELETION_COST;
    for (uint32_t spent = 0; logs->space.used > target; spent += step_cost) {
        if (spent >= SPACE_SLICE_LOGS) return false;
        if (!logs->disk_limit->sweep.active) {
            logs->disk_limit->sweep = LOG_SWEEP_START;
            logs->disk_limit->oldest = NULL;
        }
        if (log_sweep_step(&logs->disk_limit->sweep, &logs->map, space_visit, logs)) continue;
        struct log *log = logs->disk_limit->oldest;
        if (log == NULL) break;
        bool unchanged = log_oldest_segment_deletable(log) &&
                         log->segments[0]->modified_wall_ms == logs->disk_limit->oldest_ms;
        if (unchanged && !log_delete_oldest_segment(log)) break;
    }
    logs->disk_limit->sweep.active = false;
    return true;
}

int64_t disk_limit_turn(struct logs *logs, int64_t now_ms)
{
    if (logs->space.max == 0) return INT64_MAX;
    uint64_t spare = MAX(logs->space.max / 16, (uint64_t)logs->space.wanted_bytes);
    uint64_t target = logs->space.max - MIN(spare, logs->space.max);
    bool short_of = logs->space.used > target;
    if (now_ms < logs->disk_limit->next_ms && (!short_of || logs->disk_limit->stuck_ms != 0))
        return logs->disk_limit->next_ms;
    space_count_ballast(logs);
    if (!space_free_up(logs, target)) {
        logs->disk_limit->next_ms = now_ms;
        return now_ms;
    }
    short_of = logs->space.used > target;
    if (short_of && logs->disk_limit->stuck_ms == 0) logs->disk_limit->stuck_ms = now_ms;
    if (!short_of) logs->disk_limit->stuck_ms = 0;
    space_set_full(logs, short_of && now_ms - logs->disk_limit->stuck_ms >= SPACE_PATIENCE_MS);
    if (!short_of || logs->space.full)
        logs->space.wanted_bytes = 0; /* Waiting appends now succeed or fail. */
    bool soon = short_of && !logs->space.full;
    logs->disk_limit->next_ms = now_ms + (soon ? SPACE_SOON_MS : SPACE_INTERVAL_MS);
    return logs->disk_limit->next_ms;
}

void disk_limit_forget(const struct log *log)
{
    struct disk_limit *limit = log->logs->disk_limit;
    if (limit->oldest != log) return;
    limit->oldest = NULL;
    limit->sweep.active = false; /* Search again. */
}
