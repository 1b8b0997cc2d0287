/* cleanup.c - see cleanup.h. */
#include "sim/cluster/cleanup.h"

#include <stdlib.h>

#include "broker/broker.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "sim/cluster/storage.h"

#define LOOKAHEAD_MS    3500
#define INTERVAL_MS_MAX 5000
#define PATIENCE_US     20000000
#define TICKS_PER_CHECK 10

/* One log, and the time on its node's wall clock by which deadlines are judged. */
struct subject {
    struct sim_node *machine;
    const struct log *log;
    int64_t wall_ms;
};

struct segment_age {
    int64_t first_ms, largest_ms;
};

static struct batch_scan scan_segment(const struct subject *subject, uint32_t i)
{
    return batch_scan_of(
        storage_peek_segment(subject->machine, subject->log, subject->log->segments[i]->base));
}

static int64_t segment_end(const struct log *log, uint32_t i)
{
    return i + 1 < log->segment_count ? log->segments[i + 1]->base : log->end;
}

static struct segment_age age_of(const struct subject *subject, uint32_t i)
{
    struct segment_age age = {-1, -1};
    struct batch_scan scan = scan_segment(subject, i);
    struct batch_header header;
    struct view batch;
    for (bool first = true; batch_next(&scan, &header, &batch); first = false) {
        if (first) age.first_ms = header.max_timestamp;
        age.largest_ms = MAX(age.largest_ms, header.max_timestamp);
    }
    if (age.largest_ms < 0) age.largest_ms = subject->log->segments[i]->modified_wall_ms;
    return age;
}

static const char *retention_problem(const struct subject *subject)
{
    const struct log *log = subject->log;
    const struct log_config *config = &log->config;
    uint32_t size_bytes = log->segments[0]->size_bytes;
    bool only = log->segment_count == 1;
    if (segment_end(log, 0) > log->watermark || (only && size_bytes == 0)) return NULL;
    if (!only && segment_end(log, 0) <= log->start) return "a segment stays below the log start";
    if (!config->cleanup_delete) return NULL;
    if (config->retention_bytes >= 0 &&
        log->size_bytes - size_bytes >= (uint64_t)config->retention_bytes)
        return "it stays above retention.bytes";
    if (config->retention_ms >= 0 &&
        subject->wall_ms - age_of(subject, 0).largest_ms > config->retention_ms)
        return "a segment stays past retention.ms";
    return NULL;
}

static const char *compaction_problem(const struct subject *subject)
{
    const struct log *log = subject->log;
    const struct log_config *config = &log->config;
    int64_t dirty_from = MAX(log->checkpoint.cleaner, log->start);
    uint64_t clean_bytes = 0;
    uint64_t dirty_bytes = 0;
    if (log->cleaner.uncleanable) return "it is uncleanable";
    for (uint32_t i = 0; i + 1 < log->segment_count; i++) {
        uint32_t size_bytes = log->segments[i]->size_bytes;
        if (segment_end(log, i) <= dirty_from) {
            clean_bytes += size_bytes;
            continue;
        }
        struct segment_age age = age_of(subject, i);
        int64_t min_lag_ms = config->min_compaction_lag_ms;
        if (segment_end(log, i) > log_last_stable(log)) break;
        if (min_lag_ms > 0 && subject->wall_ms - age.largest_ms < min_lag_ms) break;
        if (age.first_ms >= 0 && subject->wall_ms - age.first_ms > config->max_compaction_lag_ms)
            return "a segment stays dirty past max.compaction.lag.ms";
        dirty_bytes += size_bytes;
    }
    bool dirty =
        dirty_bytes * 1000 > (clean_bytes + dirty_bytes) * config->min_cleanable_dirty_permil;
    return dirty ? "it stays above min.cleanable.dirty.ratio" : NULL;
}

/* ---- duplicate keys ---- */

struct keys {
    struct compress_work work;
    uint64_t *hashes;
    size_t count;
};

static void add_keys(struct keys *keys,
                     const struct log *log,
                     const struct batch_header *header,
                     struct view batch)
{
    if ((header->attributes & BATCH_CONTROL) != 0 || header->record_count == 0) return;
    size_t room = keys->count + (size_t)header->record_count;
    uint64_t *hashes = realloc(keys->hashes, room * sizeof(hashes[0]));
    if (hashes == NULL) abort();
    keys->hashes = hashes;
    struct record_iter iter;
    struct record record;
    record_iter_begin(&iter, &keys->work, header, batch);
    while (record_next(&iter, &record))
        if (!record.key.null && record.offset >= log->start &&
            record.offset < log->checkpoint.cleaner)
            hashes[keys->count++] = map_hash(0, record.key);
    if (record_iter_end(&iter) != RECORD_OK) abort();
}

static int compare_hashes(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a;
    uint64_t y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static bool has_duplicate_key(const struct subject *subject)
{
    const struct log *log = subject->log;
    struct mem mem;
    memory_init(&mem, 0);
    struct keys keys = {0};
    compress_work_init(&keys.work, &mem);
    for (uint32_t i = 0; i < log->segment_count && log->segments[i]->base < log->checkpoint.cleaner;
         i++) {
        struct batch_scan scan = scan_segment(subject, i);
        struct batch_header header;
        struct view batch;
        while (batch_next(&scan, &header, &batch))
            add_keys(&keys, log, &header, batch);
    }
    bool found = false;
    if (keys.count > 0) qsort(keys.hashes, keys.count, sizeof(keys.hashes[0]), compare_hashes);
    for (size_t i = 1; i < keys.count; i++)
        found |= keys.hashes[i] == keys.hashes[i - 1];
    free(keys.hashes);
    compress_work_free(&keys.work);
    return found;
}

/* ---- all logs ---- */

static const char *log_problem(const struct subject *subject)
{
    const struct log *log = subject->log;
    const struct logs_options *options = &log->logs->options;
    if (!log->configured || log->kind == LOG_KIND_METADATA || log->kind == LOG_KIND_FUTURE ||
        !log->has_dir)
        return NULL;
    if (log->state == LOG_OFFLINE || log->directory->error != 0) return NULL;
    bool compacts = log->config.cleanup_compact && !options->cleaner_off &&
                    options->cleaner_backoff_ms <= INTERVAL_MS_MAX;
    if (!compacts && options->retention_interval_ms > INTERVAL_MS_MAX) return NULL;
    if (!log_is_readable(log)) return "it is not opened";
    const char *problem = retention_problem(subject);
    if (problem != NULL || !compacts) return problem;
    problem = compaction_problem(subject);
    if (problem != NULL || log_job_is_running(log, LOG_JOB_COMPACTION)) return problem;
    return has_duplicate_key(subject) ? "its compacted part has a key twice" : NULL;
}

static void trace_log(const struct world *world, const struct log *log)
{
    world_trace(world, "cleaner checkpoint %lld, %u failed passes",
                (long long)log->checkpoint.cleaner, log->cleaner.failures);
    for (uint32_t i = 0; log_is_readable(log) && i < log->segment_count; i++) {
        const struct segment *segment = log->segments[i];
        world_trace(
            world, "segment %lld: %u bytes, %s, timestamps %lld to %lld", (long long)segment->base,
            segment->size_bytes, segment->sealed ? "sealed" : "not sealed",
            (long long)segment->first_timestamp_ms, (long long)segment->max_time.max_timestamp_ms);
    }
}

static bool shard_settled(struct world *world,
                          struct server *server,
                          struct logs *logs,
                          int64_t ahead_ms,
                          bool required)
{
    map_foreach (node, &logs->map) {
        const struct log *log = container_of(node, struct log, node);
        struct subject subject = {server->base.machine, log, io_wall_ms(logs->io) + ahead_ms};
        const char *problem = log_problem(&subject);
        if (problem == NULL) continue;
        if (required) trace_log(world, log);
        if (required)
            history_violation(&world->history, "I23: %s does not clean up %s: %s", server->name,
                              log_dir_path(log).text, problem);
        return false;
    }
    return true;
}

static bool all_settled(struct world *world, int64_t ahead_ms, bool required)
{
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        const struct process *process = server->base.node;
        if (process == NULL || process->state != PROCESS_SERVING) continue;
        for (uint32_t k = 0; k < process->shard_count; k++)
            if (!shard_settled(world, server, process->peers[k]->logs, ahead_ms, required))
                return false;
    }
    return true;
}

void cleanup_await(struct world *world)
{
    int64_t start_us = sim_now_us(world->sim);
    if (!history_violated(&world->history)) world_trace(world, "phase: cleanup");
    while (!history_violated(&world->history)) {
        int64_t elapsed_us = sim_now_us(world->sim) - start_us;
        if (all_settled(world, LOOKAHEAD_MS - elapsed_us / 1000, elapsed_us >= PATIENCE_US)) return;
        for (int i = 0; i < TICKS_PER_CHECK; i++)
            world_tick(world);
    }
}
