/* jobs.h - a log with two log directories on a simulated disk, the operations that change
 * it, and a model of its batches. Shared by the reload test and the test of job pairs. */
#pragma once

#include "log/partition/loss/damage.h"
#include "log/partition/segment_list.h"
#include "test/storage/rig/script.h"

#define JOBS_BATCHES_MAX 1024
#define JOBS_KEYS        6
#define JOBS_TURNS_MAX   20000

enum entry_kind { PLAIN, TOMBSTONE, IDEMPOTENT, TRANSACTIONAL, COMMIT, ABORT };

/* A batch. With `count` above 1, its keys are unique. */
struct entry {
    enum entry_kind kind;
    int64_t producer_id;
    int32_t key, count;
    int64_t gap; /* Offsets skipped before it. */
    int64_t offset;
    bool found;
};

struct jobs {
    struct sim_world *world;
    struct sim_node *node;
    struct rig *rig;
    struct log *log;
    enum log_ack ack;
    struct logs_moves moves;
    int64_t move_rate;
    uint32_t resume_bytes; /* For the next start; 0: the default. */
    bool journal;          /* For the next start. */
    uint32_t limit_bytes;  /* dohle.disk.max.bytes, for the next start. */
    uint32_t assigned;
    struct log_task task;
    int32_t epoch, appends;
    int64_t committed; /* The highest high watermark so far. */
    bool lossy;        /* Committed records were truncated, so compaction may have lost keys. */
    struct entry entries[JOBS_BATCHES_MAX];
    uint32_t count;
    char context[128]; /* For failure messages. */
};

#define jobs_require(jobs, condition)                                                              \
    do {                                                                                           \
        if (!(condition)) fail_msg("%s: %s\n%s", (jobs)->context, #condition, (jobs)->rig->said);  \
    } while (0)

/* Run the log until the condition holds. */
#define jobs_await(jobs, condition)                                                                \
    do {                                                                                           \
        for (int turn = 0; turn < JOBS_TURNS_MAX && !(condition); turn++)                          \
            rig_turn((jobs)->rig);                                                                 \
        jobs_require(jobs, condition);                                                             \
    } while (0)

static inline void jobs_turns(struct jobs *jobs, int count)
{
    for (int i = 0; i < count; i++)
        rig_turn(jobs->rig);
}

static inline bool jobs_writable(struct jobs *jobs)
{
    return log_open(jobs->log) == LOG_OK && !log_is_frozen(jobs->log) &&
           !jobs->log->directory->full;
}

/* ---- life cycle ------------------------------------------------------------------------------ */

static inline void jobs_told(void *context, struct log *log, enum log_move_event event, uint32_t to)
{
    struct jobs *jobs = context;
    if (event != LOG_MOVE_READY) return;
    jobs->assigned = to;
    logs_move_go(log, true);
}

static inline int64_t jobs_rate(void *context)
{
    return ((struct jobs *)context)->move_rate;
}

/* Forget the batches that the log no longer has at its end. */
static inline void jobs_cut_model(struct jobs *jobs)
{
    while (jobs->count > 0 && jobs->entries[jobs->count - 1].offset >= jobs->log->end)
        jobs->count--;
    if (jobs->log->size_bytes == 0 && jobs->log->producers.map.count == 0) jobs->count = 0;
    jobs->lossy |= jobs->log->end < jobs->committed;
}

/* The cleaner is off until jobs_compact(). */
static inline void jobs_start_unloaded(struct jobs *jobs)
{
    struct rig *rig = jobs->rig;
    const char *const paths[] = {rig->dir, rig->other};
    rig->options = (struct logs_options){
        .paths = paths,
        .path_count = 2,
        .node_id = 1,
        .ack = jobs->ack,
        .config = rig->config,
        .unsynced_max_bytes = 4U << 20,
        .journal_bytes = jobs->journal ? RIG_JOURNAL_BYTES : 0,
        .cleaner_backoff_ms = 5,
        .cleaner_off = true,
        .retention_interval_ms = 5,
        .resume_bytes = jobs->resume_bytes,
        .disk_max_bytes = jobs->limit_bytes,
        .say = rig_say,
        .context = rig,
    };
    assert_int_equal(logs_open(rig->io, &rig->options, &rig->logs), LOGS_OK);
    jobs->moves = (struct logs_moves){jobs_told, jobs_rate, jobs};
    logs_moves_follow(rig->logs, &jobs->moves);
    struct logs_replica replica = {
        .topic = VIEW("t"),
        .topic_id = {{0, 17, 34, 51}},
        .config = &rig->config,
        .directory = LOG_DIRECTORY_ANY,
        .assigned = rig->logs->directories[jobs->assigned].id,
    };
    jobs_require(jobs, logs_replica(rig->logs, &replica, &jobs->log) == LOG_OK);
}

static inline void jobs_start(struct jobs *jobs)
{
    jobs_start_unloaded(jobs);
    jobs_await(jobs, log_open(jobs->log) == LOG_OK);
    jobs_require(jobs, log_loss_at(jobs->log, LOG_LOSS_TAIL) == NULL);
}

static inline struct jobs *jobs_new(uint64_t seed, enum log_ack ack, bool compact)
{
    struct jobs *jobs = calloc(1, sizeof(*jobs));
    jobs->world = rig_world(seed);
    jobs->node = sim_node_new(jobs->world, "n");
    jobs->rig = rig_on(jobs->node);
    jobs->ack = ack;
    jobs->move_rate = INT64_MAX;
    struct log_config *config = &jobs->rig->config;
    config->cleanup_compact = compact;
    config->retention_ms = LOG_RETENTION_UNLIMITED;
    config->delete_retention_ms = 0;
    config->min_cleanable_dirty_permil = 1;
    assert_int_equal(io_disk_mkdir(jobs->rig->io, jobs->rig->other), 0);
    format(jobs->rig);
    jobs_start(jobs);
    return jobs;
}

static inline void jobs_free(struct jobs *jobs)
{
    sim_world_free(jobs->world);
    free(jobs->rig);
    free(jobs);
}

static inline void jobs_stop(struct jobs *jobs)
{
    sim_node_heal(jobs->node);
    logs_stop(jobs->rig->logs);
    jobs_await(jobs, logs_idle(jobs->rig->logs));
    logs_close(jobs->rig->logs, 77);
}

static inline void jobs_stop_and_start(struct jobs *jobs)
{
    int64_t start = jobs->log->start, end = jobs->log->end;
    jobs_stop(jobs);
    jobs_start(jobs);
    jobs_require(jobs, jobs->log->start >= start && jobs->log->end == end);
}

static inline void jobs_crash_and_start(struct jobs *jobs, enum sim_crash kind, uint64_t choice)
{
    int64_t durable = jobs->task.result != LOG_OK ? 0 : jobs->log->durable;
    jobs->task.result = LOG_OK;
    sim_node_heal(jobs->node);
    sim_node_crash(jobs->node, kind, choice);
    jobs->rig->io = sim_node_start(jobs->node);
    jobs_start(jobs);
    jobs_require(jobs, jobs->log->end >= durable);
    jobs_cut_model(jobs);
}

/* ---- operations ------------------------------------------------------------------------------ */

static inline struct buf *jobs_batch(struct jobs *jobs, const struct entry *entry)
{
    if (entry->kind >= COMMIT)
        return rig_marker_buf(jobs->rig, entry->producer_id, 0, entry->kind == COMMIT);
    jobs->appends++;
    struct rig_batch what = {
        .count = entry->count,
        .value_bytes = 100,
        .timestamp_ms = 5000 + jobs->appends * 37 % 101,
        .producer_id = entry->producer_id,
        .sequence = jobs->appends,
        .transactional = entry->kind == TRANSACTIONAL,
        .key_from = entry->count > 1 ? 100 * jobs->appends : entry->key,
        .tombstones = entry->kind == TOMBSTONE,
    };
    return rig_batch(jobs->rig, &what);
}

static inline int jobs_append_buf(struct jobs *jobs, struct buf *buf)
{
    struct log_append in = {.buf = buf,
                            .size_bytes = buf->size_bytes,
                            .leader_epoch = jobs->epoch,
                            .wall_ms = io_wall_ms(jobs->rig->io),
                            .origin = LOG_FOLLOWER,
                            .produce_version = INT16_MAX};
    struct log_appended out;
    return log_append(jobs->log, &in, &out);
}

/* Append as a follower does. Returns the batch's offset. */
static inline int64_t jobs_append(struct jobs *jobs, struct entry entry)
{
    jobs_await(jobs, jobs_writable(jobs));
    entry.count = MAX(entry.count, 1);
    entry.offset = jobs->log->end + entry.gap;
    struct buf *buf = jobs_batch(jobs, &entry);
    batch_stamp(buf->data, entry.offset, jobs->epoch);
    jobs_require(jobs, jobs_append_buf(jobs, buf) == LOG_OK && jobs->count < JOBS_BATCHES_MAX);
    buf_release(buf);
    jobs->entries[jobs->count++] = entry;
    return entry.offset;
}

static inline void jobs_fill(struct jobs *jobs, int count)
{
    for (int i = 0; i < count; i++)
        jobs_append(jobs, (struct entry){.key = 1 + i % (JOBS_KEYS - 1)});
}

static inline void jobs_roll(struct jobs *jobs)
{
    jobs_await(jobs, jobs_writable(jobs));
    jobs_require(jobs, log_roll(jobs->log) == LOG_OK);
}

/* Raise the high watermark as far as the durability mode allows now. */
static inline void jobs_acknowledge(struct jobs *jobs)
{
    struct log *log = jobs->log;
    log_set_high_watermark(log, jobs->ack == LOG_ACK_SYNC ? log->durable : log->written);
    jobs->committed = MAX(jobs->committed, log->watermark);
}

/* Sync and acknowledge everything. */
static inline void jobs_commit(struct jobs *jobs)
{
    jobs_await(jobs, log_is_ready(jobs->log) && jobs->log->durable == jobs->log->end);
    jobs_acknowledge(jobs);
}

static inline void jobs_delete_records(struct jobs *jobs, int64_t offset)
{
    jobs_await(jobs, jobs_writable(jobs));
    jobs_require(jobs, log_delete_records(jobs->log, MIN(offset, jobs->log->watermark)) == LOG_OK);
}

static inline void jobs_retain(struct jobs *jobs, int64_t retention_bytes)
{
    jobs->rig->config.retention_bytes = retention_bytes;
    log_configure(jobs->log, &jobs->rig->config);
}

static inline void jobs_compact(struct jobs *jobs, bool enabled)
{
    jobs->rig->logs->options.cleaner_off = !enabled;
}

static inline void jobs_move_begin(struct jobs *jobs)
{
    jobs_require(jobs,
                 logs_move(jobs->rig->logs, jobs->log, 1 - log_directory(jobs->log)) == LOG_OK);
}

static inline void jobs_changed(struct log_task *task)
{
    struct jobs *jobs = container_of(task, struct jobs, task);
    if (task->result != LOG_OK) return;
    if (task->kind == LOG_TRUNCATE_FULLY) jobs->count = 0;
    jobs_cut_model(jobs);
    jobs->epoch++;
}

/* `change` is log_truncate or log_restart. */
static inline void jobs_change_begin(struct jobs *jobs,
                                     void (*change)(struct log *, int64_t, struct log_task *),
                                     int64_t offset)
{
    jobs_await(jobs, jobs_writable(jobs));
    jobs->task = (struct log_task){.done = jobs_changed};
    change(jobs->log, offset, &jobs->task);
}

static inline void jobs_change(struct jobs *jobs,
                               void (*change)(struct log *, int64_t, struct log_task *),
                               int64_t offset)
{
    do {
        jobs_change_begin(jobs, change, offset);
        jobs_await(jobs, jobs->task.result != LOG_LATER);
    } while (jobs->task.result == LOG_E_FULL || jobs->task.result == LOG_E_MEMORY ||
             disk_is_temporary(jobs->task.result));
    jobs_require(jobs, jobs->task.result == LOG_OK);
}

/* ---- checks ---------------------------------------------------------------------------------- */

/* COMMIT for records that a read_committed consumer gets, ABORT, or TRANSACTIONAL while open. */
static inline enum entry_kind jobs_outcome(const struct jobs *jobs, uint32_t at)
{
    const struct entry *entry = &jobs->entries[at];
    if (entry->kind != TRANSACTIONAL) return COMMIT;
    while (++at < jobs->count)
        if (jobs->entries[at].kind >= COMMIT && jobs->entries[at].producer_id == entry->producer_id)
            return jobs->entries[at].kind;
    return TRANSACTIONAL;
}

static inline enum entry_kind jobs_logged_outcome(const struct log *log, const struct entry *entry)
{
    if (entry->kind != TRANSACTIONAL) return COMMIT;
    const struct producer *producer = producers_find(&log->producers, entry->producer_id);
    if (producer != NULL && producer->txn_offset_first >= 0 &&
        producer->txn_offset_first <= entry->offset)
        return TRANSACTIONAL;
    for (uint32_t i = 0; i < log->segment_count; i++)
        for (uint32_t k = 0; k < log->segments[i]->txns.count; k++) {
            struct index_txn txn = index_get_txn(&log->segments[i]->txns, k);
            if (txn.producer_id == entry->producer_id && txn.offset_first <= entry->offset &&
                entry->offset < txn.offset_last)
                return ABORT;
        }
    return COMMIT;
}

/* Set `found` for the batches whose records are in the files. */
static inline void jobs_find(struct jobs *jobs)
{
    uint32_t at = 0;
    for (uint32_t i = 0; i < jobs->count; i++)
        jobs->entries[i].found = false;
    for (uint32_t i = 0; i < jobs->log->segment_count; i++) {
        struct disk_path path = segment_path(jobs->log->segments[i]);
        struct batch_scan scan = batch_scan_of(sim_node_peek(jobs->node, path.text));
        struct batch_header header;
        struct view batch;
        while (batch_next(&scan, &header, &batch)) {
            while (at < jobs->count && jobs->entries[at].offset < header.base_offset)
                at++;
            jobs_require(jobs, at < jobs->count && jobs->entries[at].offset == header.base_offset);
            jobs->entries[at].found = header.record_count > 0;
        }
    }
}

/* The newest committed record of each key is there; if it is a tombstone, it may go last. */
static inline void jobs_check_keys(struct jobs *jobs)
{
    const struct entry *newest[JOBS_KEYS] = {0};
    for (uint32_t i = jobs->count; i-- > 0 && jobs->entries[i].offset >= jobs->log->start;) {
        const struct entry *entry = &jobs->entries[i];
        if (entry->kind >= COMMIT || jobs_outcome(jobs, i) != COMMIT) continue;
        const struct entry *newer = entry->count > 1 ? NULL : newest[entry->key];
        if (newer == NULL) jobs_require(jobs, entry->found || entry->kind == TOMBSTONE);
        if (newer != NULL && entry->kind != TOMBSTONE)
            jobs_require(jobs, newer->found || !entry->found);
        if (newer == NULL && entry->count == 1) newest[entry->key] = entry;
    }
}

static inline void jobs_check_model(struct jobs *jobs)
{
    const struct log *log = jobs->log;
    jobs_find(jobs);
    for (uint32_t i = 0; i < jobs->count; i++) {
        const struct entry *entry = &jobs->entries[i];
        if (entry->offset < log->start) continue;
        jobs_require(jobs, entry->found || log->config.cleanup_compact);
        if (entry->found)
            jobs_require(jobs, jobs_logged_outcome(log, entry) == jobs_outcome(jobs, i));
    }
    list_foreach (node, &log->producers.open) {
        int64_t producer_id = container_of(node, struct producer_txn, link)->producer_id;
        uint32_t at = jobs->count;
        while (at > 0 && jobs->entries[at - 1].producer_id != producer_id)
            at--;
        jobs_require(jobs, at > 0 && jobs->entries[at - 1].kind == TRANSACTIONAL);
    }
    if (!jobs->lossy) jobs_check_keys(jobs);
}

/* Wait until the log is synced; then it must equal the model, and what a restart would load. */
static inline void jobs_check(struct jobs *jobs)
{
    jobs_await(jobs, reload_check_possible(jobs->log));
    jobs_check_model(jobs);
    struct reload_difference difference;
    if (!reload_check_run(jobs->node, jobs->log, &difference))
        fail_msg("%s: %s", jobs->context, difference.text);
}

static inline void jobs_move(struct jobs *jobs)
{
    uint32_t from = log_directory(jobs->log);
    jobs_move_begin(jobs);
    jobs_await(jobs, log_directory(jobs->log) != from);
    jobs_check(jobs);
}
