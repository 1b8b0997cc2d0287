/* reload_check.c - see reload_check.h. */
#include "log/check/reload_check.h"

#include <stdarg.h>
#include <stdio.h>

#include "log/directory/checkpointer.h"
#include "log/format/names.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/damage.h"
#include "log/partition/partition_dir.h"
#include "log/partition/replay.h"
#include "log/partition/segment_list.h"
#include "log/recovery/recovery.h"
#include "log/replica/move.h"

#define OPEN_TURNS_MAX 100000U

struct reload_check {
    struct io *io;   /* Of the copy. */
    bool checkpoint; /* The checkpoint files are written before the copy is opened. */
    struct reload_difference *difference;
};

/* One of the two logs, and what the batches read so far imply. */
struct replay {
    struct reload_check *check;
    const struct log *log;
    const char *name;
    struct scan scan;
    struct producers producers;
    struct index aborted;
};

static bool differs(struct reload_check *check, const char *format, ...) PRINTF(2, 3);
static bool differs(struct reload_check *check, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(check->difference->text, sizeof(check->difference->text), format, arguments);
    va_end(arguments);
    return false;
}

static bool same(struct reload_check *check, const char *what, int64_t memory, int64_t loaded)
{
    return memory == loaded || differs(check, "%s is %lld in memory and %lld after a restart", what,
                                       (long long)memory, (long long)loaded);
}

/* An empty segment that an offset jump has closed gets its file when it is sealed. */
static bool awaits_a_file(const struct log *log)
{
    for (uint32_t i = 0; i + 1 < log->segment_count; i++)
        if (!log->segments[i]->has_file && !log->segments[i]->sealed) return true;
    return false;
}

bool reload_check_possible(const struct log *log)
{
    bool moving = log->move != NULL && log->move->state >= MOVE_FROZEN;
    bool replaces = !log->has_dir && log_name_taken(log); /* The old directory is still there. */
    return log_is_ready(log) && log->kind != LOG_KIND_FUTURE && !moving && !replaces &&
           !log->retention.failed && !log_job_is_running(log, LOG_JOB_COMPACTION) &&
           !log_job_is_running(log, LOG_JOB_COMMIT) && !log_job_is_running(log, LOG_JOB_WRITE) &&
           !log_job_is_running(log, LOG_JOB_QUEUED) && !awaits_a_file(log);
}

/* Replaying a log does not apply the expiration, and loading a snapshot does. */
static bool is_expired(const struct log *log, const struct producer *producer)
{
    int64_t age_ms = producers_age_ms(producer, io_wall_ms(log->logs->io));
    return producer->epoch < 0 ||
           (producer->txn_offset_first < 0 && age_ms >= log->config.producer_id_expiration_ms);
}

static int64_t last_offset_of(const struct producer *producer)
{
    return producer->batch_count == 0 ? -1
                                      : producer->batches[producer->batch_count - 1].offset_last;
}

/* ---- a log against its batches --------------------------------------------------------------- */

static bool replay_one_segment(struct replay *replay,
                               const struct segment *segment,
                               struct io_file *file)
{
    const struct batch_header *header = &replay->scan.header;
    int64_t max_ms = -1;
    enum scan_result result;
    scan_seek(&replay->scan, file, 0, segment->size_bytes);
    while ((result = scan_next(&replay->scan)) == SCAN_BATCH) {
        int64_t last = batch_last_offset(header);
        int32_t epoch = log_epoch_at(replay->log, last);
        max_ms = MAX(max_ms, header->max_timestamp);
        if (last >= replay->log->start && header->magic >= 2 && header->leader_epoch >= 0 &&
            epoch != header->leader_epoch)
            return differs(replay->check, "%s, offset %lld has leader epoch %d instead of %d",
                           replay->name, (long long)last, epoch, header->leader_epoch);
        if (replay_batch(&replay->scan, &replay->producers, &replay->aborted) < 0) break;
    }
    if (result != SCAN_END)
        return differs(replay->check, "segment %lld is unreadable", (long long)segment->base);
    return !segment->times_known || segment->max_time.max_timestamp_ms == max_ms ||
           differs(replay->check, "%s, segment %lld has the max timestamp %lld instead of %lld",
                   replay->name, (long long)segment->base,
                   (long long)segment->max_time.max_timestamp_ms, (long long)max_ms);
}

static bool replay_segments(struct replay *replay, const struct log *loaded)
{
    bool good = true;
    for (uint32_t i = 0; i < replay->log->segment_count && good; i++) {
        const struct segment *segment = replay->log->segments[i];
        if (segment->size_bytes == 0) continue;
        struct disk_path path = log_path(loaded, names_segment_file(segment->base, ".log").text);
        struct io_file *file;
        if (io_disk_open(replay->check->io, path.text, IO_OPEN_READ, &file) < 0)
            return differs(replay->check, "\"%s\" cannot be opened", path.text);
        good = replay_one_segment(replay, segment, file);
        replay->scan.file = NULL;
        io_disk_close(replay->check->io, file);
    }
    return good;
}

static bool knows_aborted(const struct log *log, struct index_txn wanted)
{
    const struct index *txns = &log->segments[log_segment_floor(log, wanted.offset_last)]->txns;
    for (uint32_t i = 0; i < txns->count; i++) {
        struct index_txn txn = index_get_txn(txns, i);
        if (txn.offset_last == wanted.offset_last)
            return txn.producer_id == wanted.producer_id && txn.offset_first <= wanted.offset_first;
    }
    return false;
}

static bool check_aborted(const struct replay *replay)
{
    for (uint32_t i = 0; i < replay->aborted.count; i++) {
        struct index_txn txn = index_get_txn(&replay->aborted, i);
        if (!knows_aborted(replay->log, txn))
            return differs(replay->check, "%s, the transaction aborted at offset %lld is unknown",
                           replay->name, (long long)txn.offset_last);
    }
    return true;
}

/* The log may know more than its batches say, because older ones have been deleted. */
static bool agrees_with_batches(const struct producer *known, const struct producer *found)
{
    if (known == NULL || known->epoch < found->epoch) return false;
    if (known->epoch == found->epoch && last_offset_of(known) < last_offset_of(found)) return false;
    if (found->txn_offset_first < 0) return known->txn_offset_first < 0;
    return known->txn_offset_first >= 0 && known->txn_offset_first <= found->txn_offset_first;
}

static bool check_producers(const struct replay *replay, const struct log *original)
{
    const struct log *log = replay->log;
    map_foreach (node, &replay->producers.map) {
        const struct producer *found = container_of(node, struct producer, node);
        const struct producer *known = producers_find(&log->producers, found->id);
        if (is_expired(original, found) && (known == NULL || known->txn_offset_first < 0)) continue;
        if (!agrees_with_batches(known, found))
            return differs(replay->check, "%s, the state of producer %lld contradicts its batches",
                           replay->name, (long long)found->id);
    }
    list_foreach (node, &log->producers.open) {
        const struct producer_txn *txn = container_of(node, struct producer_txn, link);
        if (txn->offset_first >= log->segments[0]->base &&
            producers_find(&replay->producers, txn->producer_id) == NULL)
            return differs(replay->check, "%s, a transaction without batches is open at %lld",
                           replay->name, (long long)txn->offset_first);
    }
    return true;
}

static bool check_batches(struct reload_check *check,
                          const struct log *original,
                          const struct log *loaded)
{
    struct mem *mem = io_mem(check->io);
    const struct log *const logs[] = {original, loaded};
    bool good = true;
    for (size_t i = 0; i < ARRAY_SIZE(logs) && good; i++) {
        struct replay replay = {.check = check,
                                .log = logs[i],
                                .name = i == 0 ? "in memory" : "after a restart",
                                .aborted = index_new(INDEX_TXN_BYTES)};
        producers_init(&replay.producers, mem, 0);
        scan_begin(&replay.scan, check->io, mem, SCAN_WINDOW_LARGE);
        good = replay_segments(&replay, loaded) && check_aborted(&replay) &&
               check_producers(&replay, original);
        scan_end(&replay.scan);
        producers_free(&replay.producers);
        index_unload(mem, &replay.aborted);
    }
    return good;
}

/* ---- the two logs against each other --------------------------------------------------------- */

/* An empty active segment has no file until it is written to. */
static bool same_segments(struct reload_check *check,
                          const struct log *log,
                          const struct log *loaded)
{
    uint32_t count = log->segment_count;
    if (count == loaded->segment_count + 1 && !log_active(log)->has_file) count--;
    bool good = same(check, "the number of segments", count, loaded->segment_count);
    for (uint32_t i = 0; i < count && good; i++)
        good = same(check, "a base offset", log->segments[i]->base, loaded->segments[i]->base) &&
               same(check, "a segment's size", log->segments[i]->size_bytes,
                    loaded->segments[i]->size_bytes);
    return good;
}

/* The log start offset reaches its checkpoint in the background, and the metadata log has none. */
static bool same_start(struct reload_check *check, const struct log *log, const struct log *loaded)
{
    bool may_lag = !check->checkpoint || log->kind == LOG_KIND_METADATA;
    return (may_lag && loaded->start < log->start) ||
           same(check, "the log start offset", log->start, loaded->start);
}

static bool same_producer(const struct producer *a, const struct producer *b)
{
    if (b == NULL || a->epoch != b->epoch || a->txn_offset_first != b->txn_offset_first ||
        a->timestamp_ms != b->timestamp_ms || last_offset_of(a) != last_offset_of(b))
        return false;
    return a->batch_count == 0 || a->batches[a->batch_count - 1].sequence_last ==
                                      b->batches[b->batch_count - 1].sequence_last;
}

/* Compaction removes and rewrites batches, so a replay finds less than the appends did. */
static bool same_producers(struct reload_check *check,
                           const struct log *log,
                           const struct log *loaded)
{
    if (log->config.cleanup_compact || log->checkpoint.cleaner >= 0) return true;
    const struct producers *const sides[] = {&log->producers, &loaded->producers};
    for (size_t i = 0; i < ARRAY_SIZE(sides); i++)
        map_foreach (node, &sides[i]->map) {
            const struct producer *producer = container_of(node, struct producer, node);
            if (!is_expired(log, producer) &&
                !same_producer(producer, producers_find(sides[1 - i], producer->id)))
                return differs(check, "producer %lld has another state after a restart",
                               (long long)producer->id);
        }
    return true;
}

/* Unless the epochs are marked as dirty, no later append or shutdown writes them. */
static bool check_epoch_file(struct reload_check *check,
                             const struct log *log,
                             const struct log *copy)
{
    struct mem *mem = io_mem(check->io);
    struct disk_bytes bytes;
    struct epochs stored = {0};
    if (log->epochs.dirty || log->epochs.count == 0) return true;
    if (disk_read_whole(check->io, mem, log_path(copy, CHECKPOINT_EPOCHS).text,
                        CHECKPOINT_BYTES_MAX, &bytes) == 0) {
        (void)epochs_read(mem, &stored, view_of(bytes.data, bytes.size_bytes));
        disk_free(mem, &bytes);
    }
    bool good =
        same(check, "the latest leader epoch", log_epoch_latest(log), epochs_latest(&stored));
    epochs_free(mem, &stored);
    return good;
}

/* ---- opening the copy ------------------------------------------------------------------------ */

static bool write_checkpoints(struct reload_check *check, const struct log *log, const char *path)
{
    int error = 0;
    for (uint32_t kind = 0; kind < CHECKPOINT_KINDS && error == 0; kind++) {
        struct sink text;
        sink_init(&text, io_mem(check->io), CHECKPOINT_BYTES_MAX);
        log_checkpoint_text(log->directory, (enum checkpoint_kind)kind, &text);
        error = disk_replace(check->io, path, log_checkpoint_name((enum checkpoint_kind)kind),
                             sink_view(&text));
        sink_free(&text);
    }
    return error == 0 || differs(check, "the checkpoints cannot be written: error %d", error);
}

static bool load_and_compare(struct reload_check *check, const struct log *log, struct logs *logs)
{
    struct logs_replica replica = {
        .topic = log->topic,
        .partition = log->partition,
        .topic_id = log->topic_id,
        .config = &log->config,
        .directory = 0,
        .on_disk = log->kind == LOG_KIND_METADATA,
        .is_new = !log->has_dir,
    };
    struct log *loaded;
    int result = logs_replica(logs, &replica, &loaded);
    if (result != LOG_OK) return differs(check, "the log is not found: result %d", result);
    if (!check_epoch_file(check, log, loaded)) return false;
    for (uint32_t i = 0; (result = log_open(loaded)) == LOG_LATER && i < OPEN_TURNS_MAX; i++) {
        if (!list_empty(&logs->queues->grouped)) logs_recovery_group_turn(logs);
        io_turn(check->io, io_now_ms(check->io) + 1);
    }
    if (result != LOG_OK) return differs(check, "the log does not open: result %d", result);
    /* A loss that the log has found itself is found again until the next checkpoint. */
    bool known_loss = !check->checkpoint && log_loss_at(log, LOG_LOSS_TAIL) != NULL;
    const struct log_loss *tail = log_loss_at(loaded, LOG_LOSS_TAIL);
    if (known_loss && tail != NULL) known_loss = tail->end == log_loss_at(log, LOG_LOSS_TAIL)->end;
    if (tail != NULL && tail->state == LOG_LOSS_CERTAIN && !known_loss)
        return differs(check, "a restart reports lost records");
    return same(check, "the log end offset", log->end, loaded->end) &&
           same_segments(check, log, loaded) && same_start(check, log, loaded) &&
           check_batches(check, log, loaded) && same_producers(check, log, loaded);
}

static bool open_and_compare(struct reload_check *check, const struct log *log)
{
    const char *path = log->directory->path;
    struct logs_options options = {
        .paths = &path,
        .path_count = 1,
        .node_id = log->logs->options.node_id,
        .config = log->config,
        .unsynced_max_bytes = 1,
    };
    struct logs *logs;
    if (check->checkpoint && !write_checkpoints(check, log, path)) return false;
    int result = logs_open(check->io, &options, &logs);
    if (result != LOGS_OK) return differs(check, "\"%s\" does not open: result %d", path, result);
    return load_and_compare(check, log, logs); /* `logs` is freed with its world. */
}

bool reload_check_run(const struct sim_node *machine,
                      const struct log *log,
                      struct reload_difference *out)
{
    assert(reload_check_possible(log));
    bool good = true;
    for (int pass = 0; pass < 2 && good; pass++) {
        struct sim_world *world =
            sim_world_new(1, &(struct sim_options){.waits = true, .unhashed = true});
        struct sim_node *copy = sim_node_fork(world, machine, SIM_CRASH_WORST, 0);
        struct reload_check check = {sim_node_start(copy), pass == 1, out};
        sim_node_space(copy, UINT64_C(1) << 40);
        sim_node_wall_jump(copy, io_wall_ms(log->logs->io) - io_wall_ms(check.io));
        io_turn(check.io, io_now_ms(check.io)); /* Reads the wall clock. */
        good = open_and_compare(&check, log);
        sim_world_free(world);
    }
    return good;
}
