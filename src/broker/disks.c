/* disks.c - see disks.h. */
#include "broker/disks.h"

#include <stdatomic.h>

#include "broker/broker.h"
#include "broker/growth.h"
#include "gen/problems.h"
#include "log/directory/activity.h"

#define STALLED_MS         2000 /* A sync that runs for this long no longer pauses the sockets. */
#define JOB_PROBE_MS       2000 /* Jobs that run for this long without a commit may be hung. */
#define LATENCY_KEPT_MS    5000
#define SHUTDOWN_WARN_MS   3000
#define SHUTDOWN_REPEAT_MS 10000
#define REFRESH_MS         400
#define TESTED_MS                                                                                  \
    1500 /* Longer than the gap between the probes that a broker's requests cause.                 \
          */

struct disk {
    struct disk_health health;
    int64_t idle_ms;                        /* When it last had no job. */
    enum disk_condition condition, symptom; /* Of all shards, as of the last turn. */

    /* Other shards read these. */
    _Atomic uint8_t shared_condition, shared_symptom;
    _Atomic bool shared_no_space; /* In the file system. */
    _Atomic bool shared_probing;  /* See disk_report.probing. */
    _Atomic bool shared_overdue;  /* See disk_health_is_overdue(). */
    _Atomic int32_t shared_latency_ms;
    _Atomic int64_t shared_measured_ms, shared_synced_ms;
};

struct disks {
    struct logs_sync_watch watch;
    struct node *node;
    enum disk_condition worst;
    bool resting; /* At the last poll, all were healthy and idle. No sync has ended since. */
    uint32_t changes;
    int64_t refresh_ms;       /* The next one is not earlier. */
    int64_t shutdown_warn_ms; /* The same for the warning; 0: the node is not stopping. */
    _Atomic bool changed;     /* A shard has a new condition or symptom. */
    struct growth growth;
    uint32_t count;
    struct disk items[];
};

static size_t disks_size(uint32_t count)
{
    return sizeof(struct disks) + count * sizeof(struct disk);
}

static void synced(struct logs_sync_watch *watch, uint32_t directory, int64_t duration_ms)
{
    struct disks *disks = container_of(watch, struct disks, watch);
    atomic_store_explicit(&disks->items[directory].shared_probing, false, memory_order_relaxed);
    disks->resting = false;
    disk_health_synced(&disks->items[directory].health, io_now_ms(disks->node->io), duration_ms);
}

bool disks_open(struct node *node)
{
    uint32_t count = node_dir_count(&node->options);
    struct disks *disks = mem_get(node->mem, disks_size(count));
    if (disks == NULL) return false;
    struct disk_health_options options = {
        .slow_ms = broker_setting_number(node, "dohle.disk.slow.ms"),
        .slow_window_ms = broker_setting_number(node, "dohle.disk.slow.window.ms"),
        .hung_ms = broker_setting_number(node, "dohle.disk.hung.ms"),
        .recovery_ms = broker_setting_number(node, "dohle.disk.recovery.ms"),
    };
    disks->watch.synced = synced;
    disks->node = node;
    disks->count = count;
    for (uint32_t i = 0; i < count; i++) {
        disk_health_init(&disks->items[i].health, &options);
        disks->items[i].shared_measured_ms = INT64_MIN;
        disks->items[i].shared_synced_ms = INT64_MIN;
        disks->items[i].idle_ms = INT64_MAX;
    }
    logs_watch_syncs(node->logs, &disks->watch);
    io_set_disks(node->io, node->options.log_dirs, count);
    node->disks = disks;
    return true;
}

void disks_close(struct node *node)
{
    if (node->disks == NULL) return;
    io_set_disks(node->io, NULL, 0);
    growth_close(&node->disks->growth, node);
    node->disks = mem_put(node->mem, node->disks, disks_size(node->disks->count));
}

struct disk_report disks_report(const struct node *node, uint32_t index)
{
    struct log_dir_info info;
    logs_dir_info(node->logs, index, &info);
    struct disk_report report = {
        .id = info.directory_id,
        .path = view_of_string(node->options.log_dirs[index]),
        .latency_ms = DISK_LATENCY_UNKNOWN,
        .has_replicas = index < node->options.log_dir_count,
        .has_metadata = index == node->options.metadata_dir,
    };
    bool no_space = false, synced_lately = false;
    for (uint32_t i = 0; i < node->count && info.error == 0; i++) {
        const struct disk *disk = &node->process->peers[i]->disks->items[index];
        enum disk_condition condition = disk->shared_condition, symptom = disk->shared_symptom;
        int32_t latency_ms = disk->shared_latency_ms;
        no_space |= disk->shared_no_space;
        synced_lately |= disk->shared_synced_ms > io_now_ms(node->io) - TESTED_MS;
        report.untested |= disk->shared_overdue;
        report.probing |= disk->shared_probing;
        report.symptom = MAX(report.symptom, symptom);
        report.condition = MAX(report.condition, MAX(condition, symptom));
        if (disk->shared_measured_ms > io_now_ms(node->io) - LATENCY_KEPT_MS)
            report.latency_ms = MAX(report.latency_ms, latency_ms);
    }
    report.untested |= !synced_lately;
    report.at_limit = report.symptom == DISK_FULL && !no_space;
    return report;
}

enum disk_condition disks_worst(const struct node *node)
{
    return node->disks->worst;
}

int64_t disks_slow_ms(const struct node *node)
{
    return node->disks->items[0].health.options.slow_ms;
}

int64_t disks_growth_bytes_per_hour(const struct node *node, const struct log *log)
{
    return growth_bytes_per_hour(&node->disks->growth, node, log);
}

uint32_t disks_changes(const struct node *node)
{
    return node->disks->changes;
}

void disks_refresh(struct node *node)
{
    struct disks *disks = node->disks;
    if (io_now_ms(node->io) < disks->refresh_ms) return;
    disks->refresh_ms = io_now_ms(node->io) + REFRESH_MS;
    for (uint32_t i = 0; i < disks->count; i++) {
        if (logs_dir_full(node->logs, i)) continue;
        disks->items[i].shared_probing = true;
        logs_dir_probe(node->logs, i);
    }
}

int64_t disks_watch_shutdown(struct node *node)
{
    struct disks *disks = node->disks;
    int64_t now_ms = io_now_ms(node->io);
    if (disks == NULL) return INT64_MAX;
    if (disks->shutdown_warn_ms == 0) disks->shutdown_warn_ms = now_ms + SHUTDOWN_WARN_MS;
    if (now_ms < disks->shutdown_warn_ms) return disks->shutdown_warn_ms;
    for (uint32_t i = 0; i < disks->count; i++)
        if (io_disk_job_count(node->io, i) > 0 ||
            logs_dir_sync_started_ms(node->logs, i) != DISK_NO_SYNC)
            say(node->say, SAY_WARN, SAY_IN_LOG,
                "the shutdown is waiting for directory \"%s\"; if its disk is hung, kill the process" SEE_DISK_HUNG,
                node->options.log_dirs[i]);
    disks->shutdown_warn_ms = now_ms + SHUTDOWN_REPEAT_MS;
    return disks->shutdown_warn_ms;
}

static void publish(struct node *node, struct disk *disk, int64_t now_ms)
{
    const struct disk_health *health = &disk->health;
    /* One lucky sync must not make a disk look fast to a broker with an equally slow one. */
    int64_t latency_ms =
        MAX(disk_health_latency_ms(health), health->score_ms > 0 ? health->options.slow_ms : 0);
    int64_t measured_ms = health->running_ms >= REFRESH_MS ? now_ms : health->synced_ms;
    atomic_store_explicit(&disk->shared_latency_ms, (int32_t)MIN(latency_ms, INT32_MAX),
                          memory_order_relaxed);
    atomic_store_explicit(&disk->shared_measured_ms, measured_ms, memory_order_relaxed);
    atomic_store_explicit(&disk->shared_synced_ms, health->synced_ms, memory_order_relaxed);
    atomic_store_explicit(&disk->shared_overdue, disk_health_is_overdue(health),
                          memory_order_relaxed);
    if (disk->shared_condition == health->condition && disk->shared_symptom == health->symptom)
        return;
    disk->shared_condition = (uint8_t)health->condition;
    disk->shared_symptom = (uint8_t)health->symptom;
    for (uint32_t i = 0; i < node->count; i++) {
        struct node *peer = node->process->peers[i];
        peer->disks->changed = true;
        if (peer != node) io_wake(peer->io);
    }
}

/* Only commits and probes are timed, so a job that hangs is noticed through a probe. */
static int64_t watch_jobs(struct node *node, uint32_t index, int64_t now_ms)
{
    struct disk *disk = &node->disks->items[index];
    if (io_disk_job_count(node->io, index) == 0) {
        disk->idle_ms = INT64_MAX;
        return INT64_MAX;
    }
    disk->idle_ms = MIN(disk->idle_ms, now_ms);
    int64_t due_ms = MAX(disk->idle_ms, disk->health.synced_ms) + JOB_PROBE_MS;
    if (now_ms < due_ms) return due_ms;
    if (logs_dir_sync_started_ms(node->logs, index) == DISK_NO_SYNC)
        logs_dir_probe(node->logs, index);
    return INT64_MAX;
}

static int64_t poll_disk(struct node *node, uint32_t index, int64_t now_ms)
{
    struct disk *disk = &node->disks->items[index];
    int64_t next_ms = watch_jobs(node, index, now_ms);
    bool no_space = logs_dir_full(node->logs, index);
    bool at_limit = index < node->options.log_dir_count && logs_at_limit(node->logs);
    struct disk_facts facts = {.now_ms = now_ms,
                               .sync_started_ms = logs_dir_sync_started_ms(node->logs, index),
                               .full = no_space || at_limit};
    next_ms = sooner_ms(next_ms, disk_health_poll(&disk->health, &facts));
    if (disk->health.wants_probe) logs_dir_probe(node->logs, index);
    if (no_space && !disk->shared_no_space) disk->shared_no_space = true;
    publish(node, disk, now_ms);
    if (!no_space && disk->shared_no_space) disk->shared_no_space = false;
    return next_ms;
}

/* The log itself reports a full directory. */
static void log_change(const struct node *node, uint32_t index, const struct disk_report *report)
{
    const char *path = node->options.log_dirs[index];
    const char *kind = report->has_replicas ? "log" : "metadata log";
    if (report->condition == DISK_HEALTHY)
        say(node->say, SAY_INFO, SAY_IN_LOG, "%s directory \"%s\" is healthy again", kind, path);
    else if (report->condition == DISK_HUNG)
        say(node->say, SAY_ERROR, SAY_IN_LOG,
            "%s directory \"%s\" is hung: a sync has not returned for %d ms (dohle.disk.hung.ms); "
            "check the disk" SEE_DISK_HUNG,
            kind, path, report->latency_ms);
    else if (report->condition == DISK_SLOW)
        say(node->say, SAY_WARN, SAY_IN_LOG,
            "%s directory \"%s\" is slow: its syncs keep taking about %d ms (dohle.disk.slow.ms); "
            "check the disk and its load" SEE_DISK_SLOW,
            kind, path, report->latency_ms);
}

static void merge(struct node *node)
{
    struct disks *disks = node->disks;
    disks->worst = DISK_HEALTHY;
    disks->changes++;
    for (uint32_t i = 0; i < disks->count; i++) {
        struct disk *disk = &disks->items[i];
        struct disk_report report = disks_report(node, i);
        struct log_dir_info info;
        logs_dir_info(node->logs, i, &info);
        if (node->index == 0 && report.condition != disk->condition && info.error == 0)
            log_change(node, i, &report);
        disk->condition = report.condition;
        disk->symptom = report.symptom;
        if (report.has_replicas) disks->worst = MAX(disks->worst, report.condition);
    }
    if (node->index == 0) process_wake_metadata(node->process);
}

static bool has_activity(const struct node *node)
{
    for (uint32_t i = 0; i < node->disks->count; i++)
        if (logs_dir_sync_started_ms(node->logs, i) != DISK_NO_SYNC ||
            io_disk_job_count(node->io, i) > 0 || logs_dir_full(node->logs, i))
            return true;
    return logs_at_limit(node->logs);
}

int64_t disks_turn(struct node *node)
{
    struct disks *disks = node->disks;
    if (disks->resting && !disks->changed && !has_activity(node)) return INT64_MAX;
    int64_t now_ms = io_now_ms(node->io), next_ms = INT64_MAX;
    growth_turn(&disks->growth, node);
    for (uint32_t i = 0; i < disks->count; i++)
        next_ms = sooner_ms(next_ms, poll_disk(node, i, now_ms));
    if (disks->changed && atomic_exchange(&disks->changed, false)) {
        merge(node);
        next_ms = now_ms;
    }
    for (uint32_t i = 0; i < disks->count; i++) {
        const struct disk *disk = &disks->items[i];
        /* A directory that works again is better than one that does not. */
        uint8_t rank = (uint8_t)(disk->condition == DISK_HEALTHY ? 0 : 1 + disk->symptom);
        logs_dir_judge(node->logs, i, rank,
                       disk->health.running_ms >= STALLED_MS || disk->health.symptom == DISK_HUNG);
    }
    disks->resting = next_ms == INT64_MAX && !has_activity(node);
    return next_ms;
}
