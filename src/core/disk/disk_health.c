/* disk_health.c - see disk_health.h. */
#include "core/disk/disk_health.h"

#define POLL_MS         250
#define POLL_GAP_MAX_MS 1000
#define PROBE_GAP_MS    200
#define HOLD_FACTOR_MAX 64
/* A directory that stays healthy for this many times its `hold_ms` starts anew. */
#define STABLE_FACTOR 10

void disk_health_init(struct disk_health *health, const struct disk_health_options *options)
{
    assert(options->slow_ms >= 0 && options->hung_ms >= 0 && options->recovery_ms >= 0);
    assert(options->slow_window_ms > 0);
    *health = (struct disk_health){
        .options = *options,
        .hold_ms = options->recovery_ms,
        .synced_ms = INT64_MIN,
        .sync_started_ms = DISK_NO_SYNC,
    };
}

void disk_health_synced(struct disk_health *health, int64_t now_ms, int64_t duration_ms)
{
    const struct disk_health_options *options = &health->options;
    assert(duration_ms >= 0);
    int64_t counted_ms = MIN(duration_ms, (options->slow_window_ms + 3) / 4);
    health->average_ms =
        health->synced_ms == INT64_MIN ? counted_ms : (3 * health->average_ms + counted_ms) / 4;
    health->synced_ms = now_ms;
    if (options->slow_ms > 0 && duration_ms >= options->slow_ms)
        health->score_ms = MIN(health->score_ms + counted_ms, options->slow_window_ms);
    else
        health->score_ms = MAX(health->score_ms - (options->slow_ms + 1) / 2, 0);
    health->slow =
        health->score_ms == options->slow_window_ms || (health->slow && health->score_ms > 0);
}

static void observe_running(struct disk_health *health, const struct disk_facts *facts)
{
    if (facts->sync_started_ms == DISK_NO_SYNC || facts->sync_started_ms != health->sync_started_ms)
        health->running_ms = 0;
    else
        health->running_ms += MIN(facts->now_ms - health->polled_ms, POLL_GAP_MAX_MS);
    health->sync_started_ms = facts->sync_started_ms;
    health->polled_ms = facts->now_ms;
}

static enum disk_condition symptom_of(const struct disk_health *health, bool full)
{
    if (health->options.hung_ms > 0 && health->running_ms >= health->options.hung_ms)
        return DISK_HUNG;
    if (full) return DISK_FULL;
    return health->slow ? DISK_SLOW : DISK_HEALTHY;
}

static void begin_incident(struct disk_health *health, int64_t now_ms)
{
    int64_t first_ms = health->options.recovery_ms;
    bool relapse =
        health->incidents > 0 && now_ms - health->changed_ms < STABLE_FACTOR * health->hold_ms;
    health->hold_ms = relapse ? MIN(2 * health->hold_ms, HOLD_FACTOR_MAX * first_ms) : first_ms;
    health->incidents++;
}

static enum disk_condition condition_of(const struct disk_health *health, int64_t now_ms)
{
    bool held = now_ms - health->clear_ms < health->hold_ms;
    if (health->condition == DISK_HEALTHY || health->symptom > health->condition)
        return health->symptom;
    return held ? health->condition : health->symptom;
}

int64_t disk_health_poll(struct disk_health *health, const struct disk_facts *facts)
{
    int64_t now_ms = facts->now_ms;
    bool running = facts->sync_started_ms != DISK_NO_SYNC;
    observe_running(health, facts);
    enum disk_condition before = health->symptom;
    health->symptom = symptom_of(health, facts->full);
    /* A sync that is taking long may be the next hang, so the hold does not end during it. */
    bool doubtful = health->condition == DISK_HUNG && health->running_ms >= POLL_GAP_MAX_MS &&
                    health->running_ms >= health->options.hung_ms / 2;
    if (health->symptom < before || health->symptom >= health->condition || doubtful)
        health->clear_ms = now_ms;
    enum disk_condition condition = condition_of(health, now_ms);
    if (condition != health->condition) {
        if (health->condition == DISK_HEALTHY) begin_incident(health, now_ms);
        health->condition = condition;
        health->changed_ms = now_ms;
    }
    assert(health->condition >= health->symptom);
    bool suspect = health->score_ms > 0 || health->condition == DISK_HUNG;
    health->wants_probe =
        suspect && !running && !facts->full && health->synced_ms <= now_ms - PROBE_GAP_MS;
    return running || suspect || health->condition != DISK_HEALTHY ? now_ms + POLL_MS : INT64_MAX;
}

int64_t disk_health_latency_ms(const struct disk_health *health)
{
    return MAX(health->average_ms, health->running_ms);
}

bool disk_health_is_overdue(const struct disk_health *health)
{
    return health->running_ms >= POLL_MS && health->running_ms > 2 * health->average_ms;
}

const char *disk_condition_name(enum disk_condition condition)
{
    static const char *const names[] = {"healthy", "slow", "full", "hung"};
    assert((size_t)condition < ARRAY_SIZE(names));
    return names[condition];
}
