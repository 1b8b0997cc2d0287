/* disk_limit.c - see disk_limit.h. */
#include "log/retention/disk_limit.h"

#include "gen/problems.h"
#include "log/format/names.h"
#include "log/log_room.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/retention/retention.h"

#define SPACE_INTERVAL_MS 1000
#define SPACE_SOON_MS     20 /* A segment that was just rolled is soon sealed. */
#define SPACE_PATIENCE_MS 1000
#define SPACE_SEGMENT_MIN (64u * 1024u)

/* Logs examined in one event-loop iteration, and how many a deletion counts for. */
#define SPACE_SLICE_LOGS    4096u
#define SPACE_DELETION_COST 128u

/* The ranks in log_space_report.oldest. The lowest is deleted first, so a shard that has not
 * reported yet makes the others wait. */
#define RANK_UNKNOWN    UINT64_C(0)
#define RANK_NOT_TIERED (UINT64_C(1) << 63)
#define RANK_NONE       UINT64_MAX

void disk_limit_init(struct logs *logs)
{
    uint64_t max = logs->options.disk_max_bytes;
    logs->space.max = max;
    logs->space.account = logs_account(logs, &logs->limits->disk_bytes, max);
    logs->disk_limit->incoming = logs_account(logs, &logs->limits->incoming_bytes, max);
    logs->space.segment_max = INT32_MAX;
    if (max == 0) return;
    logs->space.segment_max = (uint32_t)MIN(MAX(max / 16, (uint64_t)SPACE_SEGMENT_MIN), INT32_MAX);
    /* This sizes the reserves. The directories share one sixteenth, however many there are. */
    uint64_t unsynced = MAX(max / 16, UINT64_C(1024) * 1024) / (logs_other_shards(logs) + 1) /
                        logs->options.path_count;
    logs->options.unsynced_max_bytes =
        (uint32_t)MIN((uint64_t)logs->options.unsynced_max_bytes, unsynced);
}

/* ---- what the shards tell each other --------------------------------------------------------- */

static struct log_space_report *own_report(const struct logs *logs)
{
    return &logs->limits->space[logs->space.account.shard];
}

static void report_oldest(struct logs *logs, uint64_t rank)
{
    if (own_report(logs)->oldest == rank) return;
    own_report(logs)->oldest = rank;
    budget_wake_others(&logs->space.account);
}

/* Whether this shard has reported the node's oldest deletable segment. */
static bool has_oldest(const struct logs *logs)
{
    uint64_t own = own_report(logs)->oldest;
    for (uint32_t i = 0; i <= logs_other_shards(logs); i++) {
        uint64_t rank = logs->limits->space[i].oldest;
        if (rank < own || (rank == own && i < logs->space.account.shard)) return false;
    }
    return own != RANK_UNKNOWN && own != RANK_NONE;
}

/* Whether all shards have reported, and another one has a segment to delete. */
static bool other_shard_deletes(const struct logs *logs)
{
    bool found = false;
    for (uint32_t i = 0; i <= logs_other_shards(logs); i++) {
        uint64_t rank = logs->limits->space[i].oldest;
        if (rank == RANK_UNKNOWN) return false;
        found |= rank != RANK_NONE;
    }
    return found && !has_oldest(logs);
}

/* Report this shard's usage. Returns whether the node has less spare room than it needs. */
static bool space_is_short(struct logs *logs)
{
    uint64_t spare = logs->space.max / 16;
    budget_set(&logs->space.account, logs->space.used);
    if (own_report(logs)->wanted_bytes != logs->space.wanted_bytes)
        own_report(logs)->wanted_bytes = logs->space.wanted_bytes;
    for (uint32_t i = 0; i <= logs_other_shards(logs); i++) {
        uint64_t wanted = logs->limits->space[i].wanted_bytes;
        spare = MAX(spare, wanted);
    }
    return logs_space_used(logs) > logs->space.max - MIN(spare, logs->space.max);
}

/* ---- incoming logs --------------------------------------------------------------------------- */

void log_set_incoming(struct log *log, bool incoming)
{
    if (log->incoming == incoming) return;
    uint64_t bytes = log_size_bytes(log);
    assert(*log_space_total(log) >= bytes);
    *log_space_total(log) -= bytes;
    log->incoming = incoming;
    *log_space_total(log) += bytes;
}

bool log_is_incoming(const struct log *log)
{
    return log->incoming;
}

/* Recount the ballast and the journal. Segment bytes are counted wherever a log's size changes. */
static void space_count_ballast(struct logs *logs)
{
    assert(logs->space.used >= logs->disk_limit->ballast_bytes);
    logs->space.used -= logs->disk_limit->ballast_bytes;
    logs->disk_limit->ballast_bytes = 0;
    for (uint32_t i = 0; i < logs->directory_count && logs_is_first_shard(logs); i++)
        logs->disk_limit->ballast_bytes +=
            reserve_size_bytes(logs->directories[i].reserve) + logs->directories[i].journal_bytes;
    logs->space.used += logs->disk_limit->ballast_bytes;
}

static void publish_sizes(struct logs *logs)
{
    budget_set(&logs->space.account, logs->space.used);
    budget_set(&logs->disk_limit->incoming, logs->space.incoming);
}

static bool measure_file(void *context, const char *name)
{
    struct log *log = context;
    int64_t base;
    struct io_stat stat;
    const char *suffix = names_parse_segment_file(name, &base);
    if (suffix != NULL && strcmp(suffix, ".log") == 0 &&
        io_disk_stat(log->logs->io, log_path(log, name).text, &stat) == 0)
        log_set_unloaded_size(log, log->unloaded_bytes + stat.size_bytes);
    return true;
}

void disk_limit_measure(struct log *log)
{
    if (!logs_counts_space(log->logs)) return;
    /* The load reports an error. */
    (void)io_disk_list(log->logs->io, log_dir_path(log).text, measure_file, log);
    publish_sizes(log->logs);
}

uint64_t logs_stored_bytes(struct logs *logs)
{
    assert(logs_counts_space(logs));
    space_count_ballast(logs);
    publish_sizes(logs); /* First, so that one of two shards sees what both have appended. */
    return budget_total(&logs->disk_limit->incoming) + logs_space_used(logs);
}

bool logs_have_room(struct logs *logs, uint64_t bytes)
{
    uint64_t max = logs->space.max;
    return max == 0 || logs_stored_bytes(logs) + bytes <= max - max / 16 - max / 32;
}

/* ---- room for restores and mirrors ----------------------------------------------------------- */

static struct disk_limit *shared_limit(const struct logs *logs)
{
    return log_directory_shared(&logs->directories[0])->logs->disk_limit;
}

/* Two segments ahead, so that the copy rarely has to wait. */
void logs_request_room(struct logs *logs, uint32_t bytes)
{
    uint64_t wanted_bytes = bytes + logs->space.max / 8;
    if (logs_have_room(logs, wanted_bytes)) return;
    int64_t now_ms = io_now_ms(logs->io);
    if (now_ms < logs->disk_limit->eviction.next_request_ms) return;
    logs->disk_limit->eviction.next_request_ms = now_ms + SPACE_SOON_MS;
    shared_limit(logs)->eviction.wanted_bytes = wanted_bytes;
    shared_limit(logs)->eviction.requests++;
    budget_wake_others(&logs->space.account);
}

static void evict_visit(void *context, struct map_node *node)
{
    uint32_t *spent = context;
    struct log *log = container_of(node, struct log, node);
    if (log->incoming || !log->config.remote_storage) return;
    while (*spent < SPACE_SLICE_LOGS && log_oldest_segment_deletable(log) &&
           !logs_have_room(log->logs, shared_limit(log->logs)->eviction.wanted_bytes) &&
           log_delete_oldest_segment(log))
        *spent += SPACE_DELETION_COST;
}

/* True: there is more to do. */
static bool evict_step(struct logs *logs)
{
    struct disk_limit *limit = logs->disk_limit;
    if (!limit->eviction.sweep.active) {
        uint64_t requests = shared_limit(logs)->eviction.requests;
        if (requests == limit->eviction.served) return false;
        limit->eviction.served = requests;
        limit->eviction.sweep = LOG_SWEEP_START;
    }
    struct log_sweep before = limit->eviction.sweep;
    uint32_t spent = 0;
    (void)log_sweep_step(&limit->eviction.sweep, &logs->map, evict_visit, &spent);
    if (spent >= SPACE_SLICE_LOGS) limit->eviction.sweep = before;
    return limit->eviction.sweep.active;
}

/* ---- deleting -------------------------------------------------------------------------------- */

/* Deleting a tiered log's segment loses no record, so those go first. Then the oldest. */
static uint64_t space_rank(const struct log *log)
{
    if (log->incoming || !log_oldest_segment_deletable(log)) return RANK_NONE;
    int64_t modified_ms = MIN(MAX(log->segments[0]->modified_wall_ms, 1), INT64_MAX - 1);
    return (uint64_t)modified_ms + (log->config.remote_storage ? 0 : RANK_NOT_TIERED);
}

static void space_visit(void *context, struct map_node *node)
{
    struct disk_limit *limit = context;
    struct log *log = container_of(node, struct log, node);
    uint64_t rank = space_rank(log);
    if (rank >= limit->oldest_rank) return;
    limit->oldest = log;
    limit->oldest_rank = rank;
}

static void space_set_full(struct logs *logs, bool full)
{
    if (full == logs->space.full) return;
    logs->space.full = full;
    _Atomic uint32_t *count = &logs->limits->shards_at_disk_limit;
    if (full ? (*count)++ > 0 : --*count > 0) return; /* The node logs it once. */
    if (full)
        logs_say(logs,
                 "the log segments have reached dohle.disk.max.bytes and none can be deleted: "
                 "Produce requests are rejected until space is freed" SEE_DISK_FULL);
    else
        logs_say(logs, "disk usage is below dohle.disk.max.bytes again");
}

/* Delete segments while space is short and this shard has the oldest. False: the slice is used up.
 */
static bool space_free_up(struct logs *logs)
{
    struct disk_limit *limit = logs->disk_limit;
    uint32_t step_cost = MIN(logs->map.bucket_count, LOG_SWEEP_BUCKETS) + SPACE_DELETION_COST;
    for (uint32_t spent = 0; space_is_short(logs); spent += step_cost) {
        if (spent >= SPACE_SLICE_LOGS) return false;
        if (!limit->sweep.active) {
            limit->sweep = LOG_SWEEP_START;
            limit->oldest = NULL;
            limit->oldest_rank = RANK_NONE;
        }
        if (log_sweep_step(&limit->sweep, &logs->map, space_visit, limit)) continue;
        report_oldest(logs, limit->oldest_rank);
        /* In this order: another shard publishes what it has freed before its next segment. */
        if (!has_oldest(logs) || !space_is_short(logs)) break;
        bool unchanged = space_rank(limit->oldest) == limit->oldest_rank;
        if (unchanged && !log_delete_oldest_segment(limit->oldest)) break;
    }
    limit->sweep.active = false;
    return true;
}

static int64_t space_turn(struct logs *logs, int64_t now_ms)
{
    struct disk_limit *limit = logs->disk_limit;
    publish_sizes(logs);
    bool reported = own_report(logs)->oldest != RANK_UNKNOWN;
    bool urgent = space_is_short(logs) ? !reported || has_oldest(logs)
                                       : reported || logs->space.wanted_bytes > 0;
    if (now_ms < limit->next_ms && !urgent) return limit->next_ms;
    space_count_ballast(logs);
    if (!space_free_up(logs)) {
        limit->next_ms = now_ms;
        return now_ms;
    }
    bool short_of = space_is_short(logs);
    if (!short_of) report_oldest(logs, RANK_UNKNOWN);
    bool stuck = short_of && !other_shard_deletes(logs);
    if (stuck && limit->stuck_ms == 0) limit->stuck_ms = now_ms;
    if (!stuck) limit->stuck_ms = 0;
    space_set_full(logs, stuck && now_ms - limit->stuck_ms >= SPACE_PATIENCE_MS);
    if (!short_of || logs->space.full) { /* Waiting appends now succeed or fail. */
        logs->space.wanted_bytes = 0;
        own_report(logs)->wanted_bytes = 0;
    }
    bool soon = short_of && !logs->space.full;
    limit->next_ms = now_ms + (soon ? SPACE_SOON_MS : SPACE_INTERVAL_MS);
    return limit->next_ms;
}

int64_t disk_limit_turn(struct logs *logs, int64_t now_ms)
{
    if (logs->space.max == 0) return INT64_MAX;
    bool is_evicting = evict_step(logs);
    int64_t next_ms = space_turn(logs, now_ms);
    return is_evicting ? now_ms : next_ms;
}

void disk_limit_forget(const struct log *log)
{
    struct disk_limit *limit = log->logs->disk_limit;
    if (limit->oldest != log) return;
    limit->oldest = NULL;
    limit->sweep.active = false; /* Search again. */
}
