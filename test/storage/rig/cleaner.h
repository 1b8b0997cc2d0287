/* cleaner.h - a log manager with two log directories on simulated time, for the tests of
 * compaction and retention. Results are read from the files, so that looking opens no log. */
#pragma once

#include "log/format/names.h"
#include "log/partition/partition_dir.h"
#include "test/storage/rig/script.h"

#define BACKOFF_MS 1000
#define NEVER_MS   INT64_C(1000000000)

struct bench {
    struct sim_world *world;
    struct sim_node *node;
    struct rig *rig;
    struct logs_moves moves;
    struct log *log;        /* Partition 0, with rig->config. */
    uint32_t assigned;      /* Its log directory. */
    bool follower;          /* Batches are appended as a follower's. */
    bool no_timestamps;     /* Records have none. */
    int64_t interval_ms;    /* log.retention.check.interval.ms, from the next start. */
    int64_t initial_ms;     /* log.initial.task.delay.ms, likewise. */
    uint32_t journal_bytes; /* Likewise; 0: no journal. */
    uint64_t iterations;    /* Of the event loop. */
};

static inline void bench_run(struct bench *bench, int64_t duration_ms)
{
    struct rig *rig = bench->rig;
    int64_t end_ms = io_now_ms(rig->io) + duration_ms;
    for (uint32_t i = 0; io_now_ms(rig->io) < end_ms; i++, bench->iterations++) {
        if (i == 200000) fail_msg("the event loop spins");
        io_turn(rig->io, sooner_ms(logs_turn(rig->logs), end_ms));
    }
}

static inline void bench_moved(void *context,
                               struct log *log,
                               enum log_move_event event,
                               uint32_t directory)
{
    struct bench *bench = context;
    if (event != LOG_MOVE_READY) return;
    bench->assigned = directory;
    logs_move_go(log, true);
}

/* Announce a partition of topic "t" without opening its log. */
static inline struct log *bench_replica(struct bench *bench, int32_t partition, bool is_new)
{
    struct rig *rig = bench->rig;
    uint32_t directory = partition == 0 ? bench->assigned : 0;
    struct logs_replica replica = {.topic = VIEW("t"),
                                   .partition = partition,
                                   .topic_id = {{0, 17, 34, 51}},
                                   .config = &rig->config,
                                   .directory = directory,
                                   .assigned = rig->ids[directory],
                                   .is_new = is_new};
    struct log *log;
    assert_int_equal(logs_replica(rig->logs, &replica, &log), LOG_OK);
    return log;
}

static inline void bench_start(struct bench *bench)
{
    struct rig *rig = bench->rig;
    const char *const paths[] = {rig->dir, rig->other};
    struct logs_options options = {.paths = paths,
                                   .path_count = 2,
                                   .node_id = 1,
                                   .config = LOG_CONFIG_DEFAULT,
                                   .unsynced_max_bytes = 4U << 20,
                                   .journal_bytes = bench->journal_bytes,
                                   .cleaner_backoff_ms = BACKOFF_MS,
                                   .retention_interval_ms = bench->interval_ms,
                                   .initial_delay_ms = bench->initial_ms,
                                   .say = rig_say,
                                   .context = rig};
    assert_int_equal(logs_open(rig->io, &options, &rig->logs), LOGS_OK);
    for (uint32_t i = 0; i < 2; i++) {
        struct log_dir_info info;
        logs_dir_info(rig->logs, i, &info);
        rig->ids[i] = info.directory_id;
    }
    bench->moves = (struct logs_moves){.told = bench_moved, .context = bench};
    logs_moves_follow(rig->logs, &bench->moves);
}

/* A compacted, empty partition 0. Retention is checked every `interval_ms`. */
static inline void bench_open(struct bench *bench, int64_t interval_ms)
{
    *bench =
        (struct bench){.world = rig_world(1), .interval_ms = interval_ms, .initial_ms = NEVER_MS};
    bench->node = sim_node_new(bench->world, "node");
    struct rig *rig = bench->rig = rig_on(bench->node);
    format(rig);
    assert_int_equal(io_disk_mkdir(rig->io, rig->other), 0);
    assert_int_equal(io_disk_sync_dir(rig->io, "/tmp"), 0);
    rig->config.segment_bytes = 64U << 20;
    rig->config.retention_ms = -1;
    rig->config.cleanup_compact = true;
    rig->config.cleanup_delete = false;
    rig->config.min_cleanable_dirty_permil = 0;
    bench_start(bench);
    bench->log = bench_replica(bench, 0, true);
}

static inline void bench_close(struct bench *bench)
{
    rig_stop(bench->rig);
    assert_int_equal(mem_used(io_mem(bench->rig->io)), 0);
    sim_world_free(bench->world);
    free(bench->rig);
}

static inline void bench_configure(struct bench *bench)
{
    log_configure(bench->log, &bench->rig->config);
}

static inline void bench_use(struct bench *bench, struct log *log)
{
    for (int i = 0; i < 1000 && log_open(log) == LOG_LATER; i++)
        bench_run(bench, 1);
    assert_int_equal(log_open(log), LOG_OK);
}

/* Append the batch at `offset` as a follower does, and commit it. Releases `buf`. */
static inline void bench_replicate(struct bench *bench,
                                   struct log *log,
                                   struct buf *buf,
                                   int64_t offset)
{
    store_be64(buf->data, (uint64_t)offset);
    store_be32(buf->data + BATCH_FRAME_BYTES, 0); /* The leader epoch. */
    struct log_append in = {.buf = buf,
                            .size_bytes = buf->size_bytes,
                            .origin = LOG_FOLLOWER,
                            .wall_ms = io_wall_ms(bench->rig->io)};
    struct log_appended out;
    bench_use(bench, log);
    assert_int_equal(log_append(log, &in, &out), LOG_OK);
    buf_release(buf);
    log_set_high_watermark(log, log_end_assigned(log));
}

/* Append a batch with the current time, and commit it. */
static inline void bench_put(struct bench *bench, struct log *log, struct rig_batch what)
{
    int64_t wall_ms = io_wall_ms(bench->rig->io);
    what.timestamp_ms = bench->no_timestamps ? -1 : wall_ms;
    bench_use(bench, log);
    struct buf *buf = rig_batch(bench->rig, &what);
    if (bench->follower) {
        bench_replicate(bench, log, buf, log_end_assigned(log));
        return;
    }
    struct log_append in = {.buf = buf,
                            .size_bytes = buf->size_bytes,
                            .wall_ms = wall_ms,
                            .origin = LOG_CLIENT,
                            .produce_version = INT16_MAX};
    struct log_appended out;
    assert_int_equal(log_append(log, &in, &out), LOG_OK);
    buf_release(buf);
    log_set_high_watermark(log, log_end_assigned(log));
}

static inline void bench_key(struct bench *bench, struct log *log, int32_t key)
{
    bench_put(bench, log, (struct rig_batch){.count = 1, .key_from = key, .value_bytes = 1});
}

static inline void bench_roll(struct bench *bench, struct log *log)
{
    bench_use(bench, log);
    assert_int_equal(log_roll(log), LOG_OK);
}

/* A closed segment with two records of one key. */
static inline void bench_dirty(struct bench *bench, struct log *log)
{
    bench_key(bench, log, 1);
    bench_key(bench, log, 1);
    bench_roll(bench, log);
}

static inline void bench_truncated(struct log_task *task)
{
    assert_int_equal(task->result, LOG_OK);
}

static inline void bench_truncate(struct bench *bench, int64_t offset)
{
    struct log_task task = {.done = bench_truncated};
    log_truncate(bench->log, offset, &task);
    bench_run(bench, 300);
    assert_int_equal(task.result, LOG_OK);
}

/* What a partition's directory holds. */
struct bench_files {
    struct sim_node *node;
    struct disk_path folder;
    int64_t records, markers, segments, deleted, aborted;
};

static inline bool bench_count_file(void *context, const char *name)
{
    struct bench_files *files = context;
    int64_t base;
    const char *suffix = names_parse_segment_file(name, &base);
    if (suffix == NULL) return true;
    struct view bytes = sim_node_peek(files->node, disk_join(files->folder.text, name).text);
    files->deleted += strcmp(suffix, ".log.deleted") == 0;
    if (strcmp(suffix, ".txnindex") == 0) files->aborted += bytes.size / INDEX_TXN_BYTES;
    if (strcmp(suffix, ".log") != 0) return true;
    files->segments++;
    struct batch_scan scan = batch_scan_of(bytes);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        int64_t count = header.magic < 2 ? 1 : header.record_count;
        if (header.magic == 2 && (header.attributes & BATCH_CONTROL) != 0)
            files->markers += count;
        else
            files->records += count;
    }
    return true;
}

static inline struct bench_files bench_files(struct bench *bench, const struct log *log)
{
    struct bench_files files = {.node = bench->node, .folder = log_dir_path(log)};
    assert_int_equal(io_disk_list(bench->rig->io, files.folder.text, bench_count_file, &files), 0);
    return files;
}

static inline int64_t bench_records(struct bench *bench, const struct log *log)
{
    return bench_files(bench, log).records;
}

/* ---- what may happen to partition 0 between a write and its deadline ---- */

enum event { NOTHING, FOLLOWER, RESTART, KILL, POWER_CUT, MOVE, TRUNCATION, EVENTS };

static const char *const event_names[] = {"nothing",   "follower", "restart",   "kill",
                                          "power cut", "move",     "truncation"};

/* After a restart the log stays unopened. FOLLOWER is not an event but `bench->follower`. */
static inline void bench_event(struct bench *bench, enum event event)
{
    struct rig *rig = bench->rig;
    if (event == RESTART) rig_stop(rig);
    if (event == KILL || event == POWER_CUT) {
        sim_node_crash(bench->node, event == KILL ? SIM_CRASH_KILL : SIM_CRASH_WORST, 0);
        rig->io = sim_node_start(bench->node);
    }
    if (event == RESTART || event == KILL || event == POWER_CUT) {
        bench_start(bench);
        bench->log = bench_replica(bench, 0, false);
    }
    if (event == MOVE) {
        uint32_t target = 1 - bench->assigned;
        assert_int_equal(logs_move(rig->logs, bench->log, target), LOG_OK);
        bench_run(bench, 500);
        assert_int_equal(log_directory(bench->log), target);
    }
    if (event == TRUNCATION) {
        int64_t end = log_end_assigned(bench->log);
        bench_key(bench, bench->log, 999);
        bench_truncate(bench, end);
    }
}
