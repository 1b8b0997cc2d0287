/* space.c - dohle.disk.max.bytes: a bound for what the segments of all logs take together.
 *
 * Above fifteen sixteenths of it the oldest closed segments go, of whatever log whose policy is to
 * delete, by when they were written last, before any rule of retention asks for them; their files
 * are unlinked at once. So that there are closed segments, none grows beyond a sixteenth. What is
 * not to be deleted stays: the last segment of a log, what is not below the high watermark,
 * compacted topics. What comes faster than segments can be closed and deleted waits (LOG_E_BUSY).
 * If nothing may go for SPACE_PATIENCE_MS, clients' appends are refused (LOG_E_FULL) until there is
 * room; coordinators and the controller go on.
 *
 * Counted are the segments' own bytes and the ballast; indexes come on top, about a hundredth. Of
 * several shards each has its share. Logs are all opened at start, and stay so, to be counted. */
#include "log/state.h"

#define SPACE_INTERVAL_MS 1000
#define SPACE_SOON_MS     20 /* A segment that was just closed is not to be deleted yet. */
#define SPACE_PATIENCE_MS 1000
#define SPACE_SEGMENT_MIN (64u * 1024u)

/* Logs examined in one event-loop iteration, and how many a deletion counts for. */
#define SPACE_SLICE_LOGS    4096u
#define SPACE_DELETION_COST 128u

void logs_space_open(struct logs *logs)
{
    const struct logs_part *part = logs->options.part;
    uint64_t max = logs->options.disk_max_bytes / (part == NULL ? 1 : part->count);
    logs->space_max = max;
    logs->segment_max = INT32_MAX;
    if (max == 0) return;
    logs->segment_max = (uint32_t)MIN(MAX(max / 16, (uint64_t)SPACE_SEGMENT_MIN), INT32_MAX);
    logs->options.unsynced_max_bytes =
        (uint32_t)MIN((uint64_t)logs->options.unsynced_max_bytes, MAX(max / 16, 1024 * 1024));
}

/* Segment bytes are counted wherever a log's size changes. */
static void space_count_ballast(struct logs *logs)
{
    assert(logs->space_used >= logs->space_ballast);
    logs->space_used -= logs->space_ballast;
    logs->space_ballast = 0;
    for (uint32_t i = 0; i < logs->directory_count; i++)
        logs->space_ballast += logs->directories[i].ballast_bytes;
    logs->space_used += logs->space_ballast;
}

void log_set_size(struct log *log, uint64_t size_bytes)
{
    assert(log->logs->space_used >= log->size_bytes);
    log->logs->space_used = log->logs->space_used - log->size_bytes + size_bytes;
    log->size_bytes = size_bytes;
}

static void space_visit(void *context, struct map_node *node)
{
    struct logs *logs = context;
    struct log *log = container_of(node, struct log, node);
    if (!log_first_may_go(log)) return;
    int64_t modified_ms = log->segments[0]->modified_wall_ms;
    if (logs->space_oldest != NULL && modified_ms >= logs->space_oldest_ms) return;
    logs->space_oldest = log;
    logs->space_oldest_ms = modified_ms;
}

static void space_say(struct logs *logs, bool full)
{
    if (full == logs->space_full) return;
    logs->space_full = full;
    if (full)
        logs_say(logs,
                 "the log segments have reached dohle.disk.max.bytes and none can be deleted: "
                 "Produce requests are rejected until space is freed");
    else
        logs_say(logs, "disk usage is below dohle.disk.max.bytes again");
}

/* Delete until `target` is reached, or nothing more may go now. False: the slice is used up. */
static bool space_make(struct logs *logs, uint64_t target)
{
    uint32_t step_cost = MIN(logs->map.bucket_count, LOG_SWEEP_BUCKETS) + SPACE_DELETION_COST;
    for (uint32_t spent = 0; logs->space_used > target; spent += step_cost) {
        if (spent >= SPACE_SLICE_LOGS) return false;
        if (!logs->space_sweep.active) {
            logs->space_sweep = LOG_SWEEP_START;
            logs->space_oldest = NULL;
        }
        if (log_sweep_step(&logs->space_sweep, &logs->map, space_visit, logs)) continue;
        struct log *log = logs->space_oldest;
        if (log == NULL) break;
        bool unchanged =
            log_first_may_go(log) && log->segments[0]->modified_wall_ms == logs->space_oldest_ms;
        if (unchanged && !log_first_goes(log)) break;
    }
    logs->space_sweep.active = false;
    return true;
}

int64_t logs_space_turn(struct logs *logs, int64_t now_ms)
{
    if (logs->space_max == 0) return INT64_MAX;
    uint64_t spare = MAX(logs->space_max / 16, (uint64_t)logs->space_wanted_bytes);
    uint64_t target = logs->space_max - MIN(spare, logs->space_max);
    bool short_of = logs->space_used > target;
    if (now_ms < logs->next_space_ms && (!short_of || logs->space_stuck_ms != 0))
        return logs->next_space_ms;
    space_count_ballast(logs);
    if (!space_make(logs, target)) {
        logs->next_space_ms = now_ms;
        return now_ms;
    }
    short_of = logs->space_used > target;
    if (short_of && logs->space_stuck_ms == 0) logs->space_stuck_ms = now_ms;
    if (!short_of) logs->space_stuck_ms = 0;
    space_say(logs, short_of && now_ms - logs->space_stuck_ms >= SPACE_PATIENCE_MS);
    if (!short_of || logs->space_full)
        logs->space_wanted_bytes = 0; /* They get on, or an answer. */
    bool soon = short_of && !logs->space_full;
    logs->next_space_ms = now_ms + (soon ? SPACE_SOON_MS : SPACE_INTERVAL_MS);
    return logs->next_space_ms;
}

int logs_space_admit(struct logs *logs, const struct log_append *in)
{
    if (logs->space_max == 0 || in->origin != LOG_CLIENT) return LOG_OK;
    if (logs->space_used + in->size_bytes <= logs->space_max) return LOG_OK;
    if (logs->space_full || in->size_bytes > logs->space_max / 2) return LOG_E_FULL;
    logs->space_wanted_bytes = MAX(logs->space_wanted_bytes, in->size_bytes);
    return LOG_E_BUSY;
}
