/* clean.c - compaction in the shard: starting a pass, and taking the result.
 *
 * One log at a time (clean_select.h). Its segments up to the first uncleanable one are given to
 * jobs (clean_job.c) as immutable facts; retention, truncation and sealing leave them alone
 * meanwhile. When a group has been put in place, its sources are replaced in memory. Readers that
 * hold a source's file go on with it. */
#include "log/compaction/clean_job.h"

#include <errno.h>
#include <stdlib.h>

#include "log/compaction/clean_select.h"

/* ---- what the job is told ----------------------------------------------------------------------
 */

static int clean_gather_sources(struct clean *clean)
{
    struct log *log = clean->log;
    uint32_t count = 0;
    while (count < log->segment_count && log->segments[count]->base < clean->dirty_end)
        count++;
    clean->sources = mem_get(&clean->memory.mem, count * sizeof(clean->sources[0]));
    if (clean->sources == NULL) return -ENOMEM;
    clean->source_count = count;
    for (uint32_t i = 0; i < count; i++) {
        const struct segment *segment = log->segments[i];
        clean->sources[i] = (struct clean_source){
            .base = segment->base,
            .bytes = segment->written_bytes,
            .index_bytes = (uint64_t)segment->written_bytes /
                           MAX(clean->config.index_interval_bytes, 64u) * INDEX_TIME_BYTES,
            .modified_wall_ms = segment->modified_wall_ms,
        };
    }
    return 0;
}

static int clean_compare_aborted(const void *a, const void *b)
{
    int64_t x = ((const struct clean_aborted *)a)->offset_first;
    int64_t y = ((const struct clean_aborted *)b)->offset_first;
    return (x > y) - (x < y);
}

/* The aborted transactions that begin in the sources. An index entry is in the segment of its
 * marker, which may be any later one. Returns their number; `out` may be NULL. */
static uint32_t clean_list_aborted(const struct clean *clean, struct clean_aborted *out)
{
    const struct log *log = clean->log;
    uint32_t count = 0;
    for (uint32_t i = 0; i < log->segment_count; i++) {
        const struct index *txns = &log->segments[i]->txns;
        for (uint32_t k = 0; k < txns->count; k++) {
            struct index_txn txn = index_get_txn(txns, k);
            if (txn.offset_first >= clean->dirty_end) continue;
            if (out != NULL)
                out[count] = (struct clean_aborted){txn.producer_id, txn.offset_first,
                                                    txn.offset_last, txn.last_stable};
            count++;
        }
    }
    return count;
}

static int clean_gather_aborted(struct clean *clean)
{
    uint32_t count = clean_list_aborted(clean, NULL);
    if (count == 0) return 0;
    clean->aborted = mem_get(&clean->memory.mem, count * sizeof(clean->aborted[0]));
    if (clean->aborted == NULL) return -ENOMEM;
    clean->aborted_count = clean_list_aborted(clean, clean->aborted);
    qsort(clean->aborted, count, sizeof(clean->aborted[0]), clean_compare_aborted);
    return 0;
}

/* Start, or restart, the copy of the producers. The spare room is for those added meanwhile. */
static int clean_gather_active(struct clean *clean)
{
    const struct map *map = &clean->log->producers.map;
    struct mem *mem = &clean->memory.mem;
    mem_put(mem, clean->active, clean->active_room * sizeof(clean->active[0]));
    clean->active_count = 0;
    clean->active_room = map->count + map->count / 4 + 1;
    clean->active_buckets = map->bucket_count;
    clean->active_sweep = LOG_SWEEP_START;
    clean->active = mem_get(mem, clean->active_room * sizeof(clean->active[0]));
    return clean->active == NULL ? -ENOMEM : 0;
}

static void clean_copy_producer(void *context, struct map_node *node)
{
    struct clean *clean = context;
    const struct producer *producer = container_of(node, struct producer, node);
    if (producer->epoch < 0 || clean->active_count == clean->active_room) return;
    clean->active[clean->active_count++] = (struct clean_active){
        .producer_id = producer->id,
        .last_offset = producer->batch_count == 0
                           ? -1
                           : producer->batches[producer->batch_count - 1].offset_last,
        .epoch = producer->epoch,
    };
}

/* A pass may have failed because the map left no memory for the rest, so the next one gets less. */
static uint64_t clean_map_limit(const struct log *log)
{
    uint64_t bytes = log->logs->options.cleaner_map_bytes;
    return MAX(bytes >> MIN(2 * log->clean_failures, 32U), MIN(bytes, CLEAN_BUFFER_BYTES_MIN));
}

static struct clean *clean_new(struct log *log, const struct clean_range *range)
{
    struct logs *logs = log->logs;
    struct clean *clean = mem_get(logs->mem, sizeof(*clean));
    if (clean == NULL) return NULL;
    clean->log = log;
    memory_share(&clean->memory, logs->mem, 0);
    compress_work_init(&clean->compress, &clean->memory.mem);
    clean->config = log->config;
    clean->wall_ms = io_wall_ms(logs->io);
    clean->keep_deletions = io_now_ms(logs->io) < log->keep_deletions_ms;
    clean->watermark = log->watermark;
    clean->dirty_from = range->dirty_from;
    clean->dirty_end = range->dirty_end;
    clean->map_bytes = clean_map_limit(log);
    clean->group_max = MAX(logs->files_max / 8, 2u);
    clean->map.hash_key[0] = io_random(logs->io, IO_RANDOM_HASH);
    clean->map.hash_key[1] = io_random(logs->io, IO_RANDOM_HASH);
    int error = clean_gather_sources(clean);
    if (error == 0) error = clean_gather_aborted(clean);
    if (error == 0) error = clean_gather_active(clean);
    if (error == 0) return clean;
    clean_free(clean);
    return NULL;
}

void clean_free(struct clean *clean)
{
    struct logs *logs = clean->log->logs;
    struct mem *mem = &clean->memory.mem;
    clean_output_free(clean, logs->io);
    if (clean->file != NULL) io_disk_close(logs->io, clean->file);
    if (clean->scan.window != NULL) scan_end(&clean->scan);
    if (clean->txns.mem != NULL) clean_txns_end(&clean->txns);
    clean_map_end(&clean->map, mem);
    compress_work_free(&clean->compress);
    mem_put(mem, clean->sources, clean->source_count * sizeof(clean->sources[0]));
    mem_put(mem, clean->aborted, clean->aborted_count * sizeof(clean->aborted[0]));
    mem_put(mem, clean->active, clean->active_room * sizeof(clean->active[0]));
    mem_put(logs->mem, clean, sizeof(*clean));
}

/* ---- taking the result -------------------------------------------------------------------------
 */

static uint32_t clean_index_of(const struct log *log, int64_t base)
{
    uint32_t at = log_segment_floor(log, base);
    assert(at != UINT32_MAX);
    assert(log->segments[at]->base == base);
    return at;
}

/* The group's segments are held open by their names of before: nothing may open the new files for
 * them. LOG_OK, or why a file could not be opened. */
static int clean_hold_sources(struct clean *clean)
{
    struct log *log = clean->log;
    for (uint32_t i = clean->group_from; i < clean->group_to; i++) {
        struct segment *segment = log->segments[clean_index_of(log, clean->sources[i].base)];
        if (segment->swapping) continue;
        int result = segment_file_now(segment, false);
        if (result != LOG_OK) return result;
        log_file_hold(segment->file);
        segment->swapping = true;
    }
    return LOG_OK;
}

/* Put the output in the place of the group's segments. */
static void clean_take_group(struct clean *clean)
{
    struct log *log = clean->log;
    struct logs *logs = log->logs;
    struct clean_output *out = &clean->out;
    uint32_t from = clean_index_of(log, clean->sources[clean->group_from].base);
    uint32_t count = clean->group_to - clean->group_from;
    struct segment *kept = log->segments[from];
    int64_t end = log->segments[from + count - 1]->written_end;
    int64_t at_ms = log_after_ms(io_now_ms(logs->io), log->config.file_delete_delay_ms);
    log_hints_drop(log, NULL);
    for (uint32_t i = from; i < from + count; i++) {
        struct segment *segment = log->segments[i];
        log_set_size(log, log->size_bytes - segment->size_bytes);
        if (!log_removal_add_segment(log, segment->base, at_ms))
            logs->retry = true; /* The next start. */
        struct log_file *file = segment->file;
        segment->swapping = false;
        if (i > from)
            segment_free(logs->mem, segment);
        else
            log_file_drop(segment);
        log_file_release(file);
    }
    memmove(log->segments + from + 1, log->segments + from + count,
            (log->segment_count - from - count) * sizeof(log->segments[0]));
    log->segment_count -= count - 1;

    look_forget(kept);
    index_unload(logs->mem, &kept->offsets);
    index_unload(logs->mem, &kept->times);
    index_unload(logs->mem, &kept->txns);
    kept->offsets = (struct index){.width = INDEX_OFFSET_BYTES};
    kept->times = (struct index){.width = INDEX_TIME_BYTES};
    kept->txns = out->txns;
    kept->txns.stored = kept->txns.count;
    kept->txns_unproved = 0;
    uint64_t moved = (uint64_t)kept->txns.capacity * kept->txns.width; /* Whose memory it is now. */
    clean->memory.mem.used_bytes -= moved;
    out->txns = (struct index){0};
    kept->size_bytes = kept->written_bytes = kept->commit_bytes = kept->durable_bytes =
        (uint32_t)out->bytes;
    kept->written_end = kept->commit_end = kept->durable_end = end;
    kept->most = out->most;
    kept->modified_wall_ms = clean->sources[clean->group_to - 1].modified_wall_ms;
    kept->first_timestamp_ms = out->first_timestamp_ms;
    kept->times_known = kept->first_known = true;
    kept->sealed = true;
    kept->index_bad = false;
    log_set_size(log, log->size_bytes + out->bytes);
}

static void clean_submit(struct clean *clean, int64_t (*run)(struct io *io, void *argument));

static void clean_end(struct clean *clean, int64_t result)
{
    struct log *log = clean->log;
    struct logs *logs = log->logs;
    for (uint32_t i = 0; i < log->segment_count; i++) {
        struct segment *segment = log->segments[i];
        if (!segment->swapping) continue;
        segment->swapping = false; /* Given up before the swap. */
        log_file_release(segment->file);
    }
    if (result < 0)
        logs->next_clean_ms =
            io_now_ms(logs->io) + MIN(logs->options.cleaner_backoff_ms, CLEAN_RETRY_MS);
    bool corrupt = result == -EBADMSG || result == -EFBIG;
    bool swapping = clean->phase == CLEAN_SWAP && clean->begun;
    if (corrupt || (disk_is_bad_path(result) && !swapping)) {
        log->unclean = true; /* As Kafka: until the next start. */
        log_report(log, "is uncleanable until the next start: could not compact \"%s\": %s",
                   log_folder(log).text, corrupt ? "corrupt record batch" : say_errno((int)result));
    } else if (result == 0 && clean->phase == CLEAN_DONE) {
        log->checkpoint_cleaner = clean->map.offset_end;
        log->clean_failures = 0;
        logs->cleaner_moved = true;
        logs->cleaned++;
        log_debug(log, "compacted up to offset %lld", (long long)clean->map.offset_end);
    } else if (result < 0 && result != -ECANCELED) {
        clean_select_failed(log);
        log_error(log, result, "compact", NULL);
    }
    log->cleaning = NULL;
    logs->cleaning = NULL;
    log->holds--;
    clean_free(clean);
    log_tell(log, LOG_EVENT_READY);
}

static void clean_undone(struct io_op *op)
{
    struct clean *clean = container_of(op, struct clean, op);
    clean->log->logs->in_flight--;
    clean_end(clean, op->result < 0 ? op->result : clean->failure);
}

static void clean_give_up(struct clean *clean, int64_t why)
{
    struct logs *logs = clean->log->logs;
    clean->failure = why;
    clean_output_free(clean, logs->io);
    clean->op.done = clean_undone;
    logs->in_flight++;
    log_directory_job(clean->log->directory, &clean->op, clean_undo_run, clean);
}

static bool clean_must_stop(const struct log *log)
{
    return !log->config.cleanup_compact || log_is_being_copied(log) || log->state != LOG_READY ||
           log->change_task != NULL || log->logs->stopping || log->directory->error != 0;
}

/* Monotonic: when the rate limit allows the next slice. */
static int64_t clean_allowed_ms(const struct logs *logs)
{
    if (logs->clean_rate == 0) return 0;
    return logs->clean_slice_ms + (int64_t)(logs->clean_slice_bytes * 1000 / logs->clean_rate);
}

/* Start a slice that reads or copies, if the rate limit allows it. */
static void clean_submit_throttled(struct clean *clean)
{
    struct logs *logs = clean->log->logs;
    int64_t now_ms = io_now_ms(logs->io);
    clean->throttled = now_ms < clean_allowed_ms(logs);
    if (clean->throttled) return;
    logs->clean_slice_ms = now_ms;
    clean->slice_bytes = 0;
    clean->slice_bytes_max = CLEAN_SLICE_BYTES;
    if (logs->clean_rate > 0) /* A tenth of a second's worth. */
        clean->slice_bytes_max = MIN(logs->clean_rate / 10 + 1, CLEAN_SLICE_BYTES);
    clean_submit(clean, clean_run);
}

/* What comes after a slice that went well. */
static void clean_go_on(struct clean *clean)
{
    struct log *log = clean->log;
    if (clean->phase == CLEAN_SWAP && clean->replaced) {
        clean_take_group(clean);
        clean_output_free(clean, log->logs->io);
        clean->begun = clean->counts = clean->replaced = false;
        clean->renamed = 0;
        clean->group_from = clean->group_to;
        clean->phase = CLEAN_COPY;
    }
    if (clean->phase == CLEAN_COPY && !clean->begun && clean->group_from >= clean->mapped_to) {
        clean->phase = CLEAN_DONE;
        clean_end(clean, 0);
        return;
    }
    bool stop = clean_must_stop(log);
    if (stop && !(clean->phase == CLEAN_SWAP && clean->counts)) {
        if (clean->group_from < clean->source_count && clean->phase != CLEAN_MAP)
            clean_give_up(clean, -ECANCELED);
        else
            clean_end(clean, -ECANCELED);
        return;
    }
    if (clean->phase != CLEAN_SWAP) {
        clean_submit_throttled(clean);
        return;
    }
    int result = clean_hold_sources(clean);
    if (result == LOG_OK)
        clean_submit(clean, clean_run);
    else
        clean_give_up(clean, result == LOG_E_MEMORY ? -ENOMEM : result);
}

static void clean_ran(struct io_op *op)
{
    struct clean *clean = container_of(op, struct clean, op);
    clean->log->logs->in_flight--;
    clean->log->logs->clean_slice_bytes = clean->slice_bytes;
    if (op->result >= 0) {
        clean_go_on(clean);
        return;
    }
    bool counts = clean->phase == CLEAN_SWAP && clean->begun;
    struct log_directory *directory = clean->log->directory;
    if (counts && disk_is_temporary(op->result) && directory->error == 0) {
        /* It counts already, or may: try until it is done. */
        log_error(clean->log, op->result, "compact", NULL);
        clean->log->logs->next_clean_ms = io_now_ms(clean->log->logs->io) + CLEAN_RETRY_MS;
        clean->log->logs->clean_again = clean;
        return;
    }
    if (clean->phase == CLEAN_MAP || counts)
        clean_end(clean, op->result);
    else
        clean_give_up(clean, op->result);
}

static void clean_submit(struct clean *clean, int64_t (*run)(struct io *io, void *argument))
{
    struct logs *logs = clean->log->logs;
    clean->op.done = clean_ran;
    logs->in_flight++;
    log_directory_job(clean->log->directory, &clean->op, run, clean);
}

/* ---- now and then ------------------------------------------------------------------------------
 */

void logs_clean_abandon(struct logs *logs)
{
    struct clean *clean = logs->cleaning;
    if (clean == NULL) return;
    struct log *log = clean->log;
    for (uint32_t i = 0; i < log->segment_count; i++)
        if (log->segments[i]->swapping) log_file_release(log->segments[i]->file);
    log->holds--;
    clean_free(clean);
    logs->cleaning = NULL;
}

/* Copy one slice of the producers, and start the job after the last. Producers are independent of
 * each other, so they need not be copied at the same offset. */
static void clean_prepare(struct clean *clean)
{
    const struct log *log = clean->log;
    const struct map *map = &log->producers.map;
    if (log->state != LOG_READY || log->logs->stopping) {
        clean_end(clean, -ECANCELED);
        return;
    }
    bool more = log_sweep_step(&clean->active_sweep, map, clean_copy_producer, clean);
    if (clean->active_buckets != map->bucket_count || clean->active_count == clean->active_room) {
        if (clean_gather_active(clean) < 0) clean_end(clean, -ENOMEM);
    } else if (!more) {
        clean_go_on(clean);
    }
}

void logs_clean_limit(struct logs *logs, uint32_t map_bytes, uint64_t bytes_per_second)
{
    logs->options.cleaner_map_bytes = map_bytes;
    logs->clean_rate = bytes_per_second;
}

int64_t logs_clean_turn(struct logs *logs, int64_t now_ms)
{
    if (logs->cleaning != NULL && logs->cleaning->active_sweep.active) {
        clean_prepare(logs->cleaning);
        return now_ms;
    }
    if (logs->cleaning != NULL && logs->cleaning->throttled) {
        int64_t allowed_ms = clean_allowed_ms(logs);
        if (now_ms < allowed_ms && !clean_must_stop(logs->cleaning->log)) return allowed_ms;
        logs->cleaning->throttled = false;
        clean_go_on(logs->cleaning);
        return now_ms;
    }
    if (logs->clean_again != NULL) {
        if (now_ms < logs->next_clean_ms) return logs->next_clean_ms;
        struct clean *clean = logs->clean_again;
        logs->clean_again = NULL;
        clean_submit(clean, clean_run);
    }
    if (logs->options.cleaner_off || logs->cleaning != NULL || logs->stopping) return INT64_MAX;
    if (now_ms < logs->next_clean_ms) return logs->next_clean_ms;
    if (clean_select_step(logs)) return now_ms;
    struct clean_range range;
    struct log *log = clean_select_result(logs, &range);
    struct clean *clean = log == NULL ? NULL : clean_new(log, &range);
    if (clean == NULL) {
        if (log != NULL) clean_select_failed(log);
        logs->next_clean_ms = log_after_ms(now_ms, logs->options.cleaner_backoff_ms);
        return logs->next_clean_ms;
    }
    log->cleaning = clean;
    logs->cleaning = clean;
    log->holds++;
    log->touched = true;
    clean_prepare(clean);
    return now_ms;
}
