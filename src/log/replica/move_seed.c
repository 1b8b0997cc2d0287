/* move_seed.c - where a future replica starts, and the producer state that it starts with.
 *
 * A move copies every batch from a segment's base offset on, also those below the log start offset,
 * after the producer snapshot at that base. The future replica's own snapshots are then the same as
 * the log's would be, and a later truncation or recovery can rely on them.
 *
 * A compacted log's snapshot is copied without its open transactions, because their markers may be
 * gone. A future replica that a crash leaves without batches is discarded. */
#include <errno.h>

#include "log/format/names.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"
#include "log/partition/replay.h"
#include "log/partition/segment_list.h"
#include "log/replica/move.h"

#define SNAPSHOT_BYTES_MAX (512U * 1024U * 1024U)

struct seed {
    struct log_work work;
    struct disk_path from, to;
};

bool move_is_compacted(const struct log *log, int64_t offset)
{
    return log->config.cleanup_compact || log->checkpoint.cleaner > offset;
}

/* A snapshot that cannot be read counts as missing: an error here is one of the target directory.
 */
static int64_t seed_run(struct io *io, void *argument)
{
    struct seed *seed = argument;
    struct mem *mem = &seed->work.memory.mem;
    struct disk_bytes bytes;
    int error = disk_read_whole(io, mem, seed->from.text, SNAPSHOT_BYTES_MAX, &bytes);
    if (error < 0) return disk_is_temporary(error) ? error : 0;
    error = disk_write_synced(io, seed->to.text, view_of(bytes.data, bytes.size_bytes));
    disk_free(mem, &bytes);
    return error;
}

/* As seed_run(). A transaction that still has batches begins again at the first of them. */
static int64_t seed_run_without_transactions(struct io *io, void *argument)
{
    struct seed *seed = argument;
    struct producers producers;
    struct producers none;
    producers_init(&producers, &seed->work.memory.mem, 0);
    producers_init(&none, &seed->work.memory.mem, 0);
    int result = replay_snapshot(io, seed->from.text, &producers);
    if (result == LOG_OK) {
        struct producers_snapshot snapshot;
        producers_adopt_transactions(&producers, &none, 0);
        producers_snapshot_begin(&producers, &snapshot);
        struct view bytes = producers_snapshot_bytes(&snapshot);
        result = bytes.size == 0 ? -ENOMEM : disk_write_synced(io, seed->to.text, bytes);
        producers_snapshot_free(&snapshot);
    } else if (!disk_is_temporary(result)) {
        result = 0;
    }
    producers_free(&none);
    producers_free(&producers);
    return result;
}

/* Compaction does not pass the first unstable offset. */
static bool may_lack_markers(const struct log *log, int64_t base)
{
    int64_t unstable = producers_first_unstable(&log->producers);
    return move_is_compacted(log, base) && (unstable < 0 || unstable >= base);
}

static void seed_finish(struct log_work *work, int64_t result)
{
    struct seed *seed = container_of(work, struct seed, work);
    if (result < 0) log_error(work->log, result, "write", seed->to.text);
    mem_put(work->log->logs->mem, seed, sizeof(*seed));
}

int move_seed(const struct log *log, struct log *future)
{
    uint32_t at = log_segment_floor(log, log->local_start);
    if (at > 0 && log->segments[at - 1]->sealing) return LOG_E_BUSY; /* That writes the snapshot. */
    while (at > 0 && !log->segments[at - 1]->sealed)
        at--;
    int64_t base = log->segments[at]->base;
    if (base > 0) {
        struct seed *seed = mem_get(log->logs->mem, sizeof(*seed));
        if (seed == NULL) return LOG_E_MEMORY;
        seed->from = log_path(log, names_segment_file(base, ".snapshot").text);
        seed->to = log_path(future, names_segment_file(base, ".snapshot").text);
        seed->work.retry_shortage = seed->work.retry_full = true;
        seed->work.kind = LOG_JOB_MOVE_SEED;
        seed->work.run = may_lack_markers(log, base) && !log_needs_first_snapshot(log)
                             ? seed_run_without_transactions
                             : seed_run;
        seed->work.finish = seed_finish;
        log_work_add(future, &seed->work); /* Loading queues behind it. */
    }
    future->checkpoint.start = base;
    return LOG_OK;
}

bool move_seed_arrived(struct log *log, const struct log *future)
{
    int64_t base = future->segments[0]->base;
    if (future->producers.snapshot_end >= base || !log_needs_first_snapshot(log)) return true;
    if (base == log->segments[0]->base) log_lose_first_snapshot(log);
    return false;
}
