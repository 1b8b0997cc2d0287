/* clean.c - the shard's side of compaction: starts a pass and applies its results.
 *
 * The segments below the first uncleanable offset are the pass's sources. Jobs (clean_job.c) read
 * them, and nothing else changes them meanwhile. After a group has been swapped in on disk, its
 * sources are replaced in memory. A reader that holds a source's file keeps reading it. */
#include "log/compaction/clean.h"

#include <errno.h>
#include <stdlib.h>

#include "log/compaction/clean_job.h"
#include "log/compaction/clean_select.h"
#include "log/compaction/cleaner.h"
#include "log/partition/epochs_flush.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/damage.h"
#include "log/partition/loss/missing_head.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/retention/expiry_clock.h"
#include "log/segment/index_cache.h"

/* ---- the input of a pass --------------------------------------------------------------------- */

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
        if (segment->epochs != SEGMENT_EPOCHS_DIFFER)
            clean->sources[i].epochs =
                epochs_of_range(&log->epochs, MAX(segment->base, log->start), segment->written_end);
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

/* The last offset of the producer's latest committed batch, or else of its oldest; -1: it has none.
 * A later batch can still be lost, and recovery would then find no sequence to continue from. */
static int64_t clean_last_committed(const struct log *log, const struct producer *producer)
{
    uint32_t count = producer->batch_count;
    while (count > 1 && producer->batches[count - 1].offset_last >= log->watermark)
        count--;
    return count == 0 ? -1 : producer->batches[count - 1].offset_last;
}

static void clean_copy_producer(void *context, struct map_node *node)
{
    struct clean *clean = context;
    const struct producer *producer = container_of(node, struct producer, node);
    if (producer->epoch < 0 || clean->active_count == clean->active_room) return;
    clean->active[clean->active_count++] = (struct clean_active){
        .producer_id = producer->id,
        .last_offset = clean_last_committed(clean->log, producer),
        .epoch = producer->epoch,
    };
}

/* A pass may have failed because the map left no memory for the rest, so the next one gets less. */
static uint64_t clean_map_limit(const struct log *log)
{
    uint64_t bytes = log->logs->cleaner->memory.used;
    return MAX(bytes >> MIN(2U * log->cleaner.failures, 32U), MIN(bytes, CLEAN_BUFFER_BYTES_MIN));
}

static struct clean *clean_new(struct log *log, const struct clean_range *range)
{
    struct logs *logs = log->logs;
    struct clean *clean = mem_get(logs->mem, sizeof(*clean));
    if (clean == NULL) return NULL;
    clean->log = log;
    memory_share(&clean->memory, logs->mem, 0);
    clean->memory.returns_pages = true; /* The next pass may run on another thread. */
    compress_work_init(&clean->compress, &clean->memory.mem);
    clean->config = log->config;
    clean->op.background = true;
    clean->wall_ms = io_wall_ms(logs->io);
    clean->expiry_wall_ms = expiry_clock_log_ms(log);
    clean->keep_deletions = io_now_ms(logs->io) < log->cleaner.keep_deletions_ms;
    clean->watermark = log->watermark;
    clean->dirty_from = range->dirty_from;
    clean->dirty_end = range->dirty_end;
    clean->map_bytes = clean_map_limit(log);
    clean->group_max = MAX(logs->files->max / 8, 2u);
    clean->split_bytes = logs->cleaner->split_bytes;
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

/* ---- applying the result --------------------------------------------------------------------- */

static uint32_t clean_index_of(const struct log *log, int64_t base)
{
    uint32_t at = log_segment_floor(log, base);
    assert(at != UINT32_MAX);
    assert(log->segments[at]->base == base);
    return at;
}

/* Open the group's segments before the swap, so that their names do not lead to the new files.
 * LOG_OK, or why a file could not be opened. */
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

/* Get the memory for the segments that a split adds. False: there is none. */
static bool clean_prepare_segments(struct clean *clean)
{
    struct log *log = clean->log;
    for (uint32_t i = 1; i <= clean->split_count; i++) {
        struct clean_output *out = clean_output_at(clean, i);
        if (out->added == NULL) out->added = segment_new(log->logs->mem, log, out->base);
        if (out->added == NULL) return false;
    }
    return segment_list_reserve(log->logs->mem, log, clean->split_count);
}

/* Let `kept` describe the output's files, which end at the offset `end`. */
static void clean_take_output(struct clean *clean,
                              struct clean_output *out,
                              struct segment *kept,
                              int64_t end)
{
    struct log *log = clean->log;
    struct logs *logs = log->logs;
    index_cache_evict(logs, kept);
    index_unload(logs->mem, &kept->txns);
    kept->offsets = (struct index){.width = INDEX_OFFSET_BYTES};
    kept->times = (struct index){.width = INDEX_TIME_BYTES};
    kept->txns = out->txns;
    kept->txns.stored = kept->txns.count;
    kept->txns_unverified = 0;
    kept->txns_bad = false;
    /* The segment owns it now. */
    uint64_t moved = (uint64_t)kept->txns.capacity * kept->txns.width;
    clean->memory.mem.used_bytes -= moved;
    out->txns = (struct index){0};
    kept->size_bytes = (uint32_t)out->bytes;
    segment_set_flushed(kept, end);
    kept->max_time = out->max_time;
    kept->modified_wall_ms = clean->sources[clean->group_to - 1].modified_wall_ms;
    kept->first_timestamp_ms = out->first_timestamp_ms;
    kept->times_known = kept->first_known = true;
    kept->sealed = true;
    kept->compactions++;
    kept->index_bad = false;
    log_set_size(log, log->size_bytes + out->bytes);
}

/* Replace the group's segments by the outputs. */
static void clean_take_group(struct clean *clean)
{
    struct log *log = clean->log;
    struct logs *logs = log->logs;
    uint32_t from = clean_index_of(log, clean->sources[clean->group_from].base);
    uint32_t count = clean->group_to - clean->group_from;
    struct segment *kept = log->segments[from];
    int64_t end = log->segments[from + count - 1]->written_end;
    int64_t at_ms = log_after_ms(io_now_ms(logs->io), log->config.file_delete_delay_ms);
    log_forget_positions(log);
    for (uint32_t i = from; i < from + count; i++) {
        struct segment *segment = log->segments[i];
        log_set_size(log, log->size_bytes - segment->size_bytes);
        if (!log_removal_add_segment(log->directory, log_dir_path(log).text, segment->base, at_ms,
                                     segment->size_bytes))
            logs->retry = true; /* The next start removes the files. */
        struct log_file *file = segment->file;
        segment->swapping = false;
        if (clean->split_count > 0) /* An output may take the base of any source. */
            kept->compactions = MAX(kept->compactions, segment->compactions);
        if (i > from)
            log_segment_free(logs->mem, segment);
        else
            log_file_drop(segment);
        log_file_release(file);
    }
    memmove(log->segments + from + 1, log->segments + from + count,
            (log->segment_count - from - count) * sizeof(log->segments[0]));
    log->segment_count -= count - 1;

    for (uint32_t i = 0; i <= clean->split_count; i++) {
        struct clean_output *out = clean_output_at(clean, i);
        if (i > 0) {
            out->added->has_file = true;
            out->added->compactions = kept->compactions;
            out->added->created_wall_ms = kept->created_wall_ms;
            kept = out->added;
            out->added = NULL;
            [[maybe_unused]] bool has_room = segment_insert(logs->mem, log, from + i, kept);
            assert(has_room);
        }
        clean_take_output(clean, out, kept,
                          i < clean->split_count ? clean_output_at(clean, i + 1)->base : end);
    }
}

static void clean_submit(struct clean *clean, int64_t (*run)(struct io *io, void *argument));

/* A pass that ends early leaves gaps above the cleaner's checkpoint. They are no damage. */
static void clean_note_gaps(const struct clean *clean)
{
    struct log *log = clean->log;
    if (clean->group_from == 0 || !log_is_ready(log)) return;
    int64_t end = clean->group_from < clean->source_count ? clean->sources[clean->group_from].base
                                                          : clean->dirty_end;
    if (end <= log_sparse_end(log)) return;
    log->scrub.sparse_end = end;
    log_state_changed(log);
}

static void clean_end(struct clean *clean, int64_t result)
{
    struct log *log = clean->log;
    struct logs *logs = log->logs;
    for (uint32_t i = 0; i < log->segment_count; i++) {
        struct segment *segment = log->segments[i];
        if (!segment->swapping) continue;
        segment->swapping = false; /* The pass ended before the swap. */
        log_file_release(segment->file);
    }
    if (result < 0)
        logs->cleaner->next_ms =
            io_now_ms(logs->io) + MIN(logs->options.cleaner_backoff_ms, CLEAN_RETRY_MS);
    bool corrupt = result == -EBADMSG || result == -EFBIG ||
                   (disk_is_unreadable(result) && clean->scan.error == result);
    if (corrupt && clean->source < clean->source_count)
        log_suspect(log, clean->sources[clean->source].base);
    if (result < 0) clean_note_gaps(clean);
    bool swapping = clean->phase == CLEAN_SWAP && clean->begun;
    if (corrupt || (disk_is_bad_path(result) && !swapping)) {
        log->cleaner.uncleanable = true; /* Until it is healed or the node restarts. */
        log_report(
            log,
            "is uncleanable until it is healed or the node restarts: could not compact \"%s\": %s",
            log_dir_path(log).text, corrupt ? "corrupt record batch" : say_errno((int)result));
    } else if (result == 0 && clean->phase == CLEAN_DONE) {
        log->checkpoint.cleaner = clean->map.offset_end;
        log->cleaner.failures = 0;
        logs->changed.cleaner_offsets = true;
        logs->cleaner->passes++;
        log_report_removal(log, LOG_REMOVAL_COMPACTION, clean->sources[0].base,
                           clean->map.offset_end, NULL);
    } else if (result < 0 && result != -ECANCELED) {
        clean_select_failed(log);
        log_error(log, result, "compact", NULL);
    }
    log_job_end(log, LOG_JOB_COMPACTION);
    logs->cleaner->pass = NULL;
    log->holds--;
    clean_free(clean);
    budget_set(&logs->cleaner->memory, 0);
    log_notify(log, LOG_EVENT_READY);
}

static void clean_undone(struct io_op *op)
{
    struct clean *clean = container_of(op, struct clean, op);
    clean->log->logs->in_flight--;
    clean_end(clean, op->result < 0 ? op->result : clean->failure);
}

static void clean_abort(struct clean *clean, int64_t why)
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
    return !log->config.cleanup_compact || !log_job_may_start(log, LOG_JOB_COMPACTION_STEP) ||
           log->logs->stopping || log->directory->error != 0;
}

static struct rate_terms clean_rate(const struct logs *logs, int64_t now_ms)
{
    uint64_t rate = logs->cleaner->rate;
    return (struct rate_terms){.bytes_per_second = rate == 0 ? INT64_MAX : (int64_t)rate,
                               .now_ms = now_ms};
}

/* Monotonic: when the rate limit allows the next slice. */
static int64_t clean_allowed_ms(const struct logs *logs)
{
    int64_t now_ms = io_now_ms(logs->io);
    return now_ms + budget_rate_wait_ms(&logs->limits->compaction_rate, clean_rate(logs, now_ms));
}

/* Start a slice that reads or copies, if the rate limit allows it. */
static void clean_submit_throttled(struct clean *clean)
{
    struct logs *logs = clean->log->logs;
    int64_t now_ms = io_now_ms(logs->io);
    clean->throttled = now_ms < clean_allowed_ms(logs);
    if (clean->throttled) return;
    logs->cleaner->slice_ms = now_ms;
    clean->slice_bytes_max = CLEAN_SLICE_BYTES;
    if (logs->cleaner->rate > 0) /* A tenth of a second's worth. */
        clean->slice_bytes_max = MIN(logs->cleaner->rate / 10 + 1, CLEAN_SLICE_BYTES);
    clean_submit(clean, clean_run);
}

/* The .swap file may be durable already, so the swap must be completed. */
static void clean_retry_swap(struct clean *clean, int64_t error)
{
    struct logs *logs = clean->log->logs;
    log_error(clean->log, error, "compact", NULL);
    logs->cleaner->next_ms = io_now_ms(logs->io) + CLEAN_RETRY_MS;
    logs->cleaner->retrying = clean;
}

/* Take the next step after a successful slice. */
static void clean_continue(struct clean *clean)
{
    struct log *log = clean->log;
    if (clean->phase == CLEAN_SWAP && clean->replaced) {
        if (!clean_prepare_segments(clean)) {
            clean_retry_swap(clean, -ENOMEM);
            return;
        }
        clean_take_group(clean);
        clean_output_free(clean, log->logs->io);
        clean->begun = clean->committed = clean->replaced = false;
        clean->renamed = clean->split_count = 0;
        clean->group_from = clean->group_to;
        clean->phase = CLEAN_COPY;
    }
    if (clean->phase == CLEAN_COPY && !clean->begun && clean->group_from >= clean->mapped_to) {
        clean->phase = CLEAN_DONE;
        clean_end(clean, 0);
        return;
    }
    bool stop = clean_must_stop(log);
    if (stop && !(clean->phase == CLEAN_SWAP && clean->committed)) {
        if (clean->group_from < clean->source_count && clean->phase != CLEAN_MAP)
            clean_abort(clean, -ECANCELED);
        else
            clean_end(clean, -ECANCELED);
        return;
    }
    if (clean->phase != CLEAN_SWAP) {
        clean_submit_throttled(clean);
        return;
    }
    const struct segment *next =
        log->segments[clean_index_of(log, clean->sources[clean->group_to - 1].base) + 1];
    clean->create_base = next->has_file ? -1 : next->base;
    int result = clean_hold_sources(clean);
    if (result == LOG_OK)
        clean_submit(clean, clean_run);
    else
        clean_abort(clean, result == LOG_E_MEMORY ? -ENOMEM : result);
}

static void clean_ran(struct io_op *op)
{
    struct clean *clean = container_of(op, struct clean, op);
    struct logs *logs = clean->log->logs;
    logs->in_flight--;
    budget_rate_charge(&logs->limits->compaction_rate, clean_rate(logs, logs->cleaner->slice_ms),
                       clean->slice_bytes);
    clean->slice_bytes = 0;
    if (op->result >= 0) {
        clean_continue(clean);
        return;
    }
    bool committed = clean->phase == CLEAN_SWAP && clean->begun;
    struct log_directory *directory = clean->log->directory;
    if (committed && disk_is_temporary(op->result) && directory->error == 0) {
        clean_retry_swap(clean, op->result);
        return;
    }
    if (clean->phase == CLEAN_MAP || committed)
        clean_end(clean, op->result);
    else
        clean_abort(clean, op->result);
}

static void clean_submit(struct clean *clean, int64_t (*run)(struct io *io, void *argument))
{
    struct logs *logs = clean->log->logs;
    clean->op.done = clean_ran;
    logs->in_flight++;
    log_directory_job(clean->log->directory, &clean->op, run, clean);
}

/* ---- scheduling ------------------------------------------------------------------------------ */

void logs_clean_abandon(struct logs *logs)
{
    struct clean *clean = logs->cleaner->pass;
    if (clean == NULL) return;
    struct log *log = clean->log;
    for (uint32_t i = 0; i < log->segment_count; i++)
        if (log->segments[i]->swapping) log_file_release(log->segments[i]->file);
    log->holds--;
    clean_free(clean);
    logs->cleaner->pass = NULL;
}

/* Recovery finds the leader epochs that their file lacks in the batches, and a pass may remove the
 * first batches of an epoch. So it waits for the file, and for that of log_forget_held(). */
static bool clean_awaits_epochs(const struct clean *clean)
{
    if (log_job_is_running(clean->log, LOG_JOB_STORE_STATE)) return true;
    return !log_epochs_are_flushed(clean->log, clean->dirty_end) &&
           log_job_is_running(clean->log, LOG_JOB_STORE_EPOCHS);
}

/* Copy one slice of the producers, and start the job after the last. Producers are independent of
 * each other, so they need not be copied at the same offset. */
static void clean_prepare(struct clean *clean)
{
    struct log *log = clean->log;
    const struct map *map = &log->producers.map;
    if (!log_is_readable(log) || log->logs->stopping) {
        clean_end(clean, -ECANCELED);
        return;
    }
    if (!log_epochs_are_flushed(log, clean->dirty_end)) { /* The job has reported its failure. */
        log->cleaner.retry_ms = io_now_ms(log->logs->io) + CLEAN_RETRY_MS;
        clean_end(clean, -ECANCELED);
        return;
    }
    bool more = log_sweep_step(&clean->active_sweep, map, clean_copy_producer, clean);
    if (clean->active_buckets != map->bucket_count || clean->active_count == clean->active_room) {
        if (clean_gather_active(clean) < 0) clean_end(clean, -ENOMEM);
    } else if (!more) {
        clean_continue(clean);
    }
}

void logs_clean_limit(struct logs *logs, uint32_t map_bytes, uint64_t bytes_per_second)
{
    logs->options.cleaner_map_bytes = map_bytes;
    logs->cleaner->rate = bytes_per_second;
}

void logs_clean_threads(struct logs *logs, uint32_t count)
{
    logs->cleaner->threads = MIN(MAX(count, 1U), logs_other_shards(logs) + 1);
}

/* Take the offset map's memory for the chosen log, if there is one. False: other shards have it,
 * and this one is woken when they return it. */
static bool clean_take_memory(struct logs *logs)
{
    struct log_cleaner *cleaner = logs->cleaner;
    uint64_t bytes = MAX(logs->options.cleaner_map_bytes / cleaner->threads, 1U);
    cleaner->memory.limit = bytes * cleaner->threads;
    cleaner->queued = cleaner->best != NULL && !budget_take(&cleaner->memory, bytes);
    if (!cleaner->queued) budget_cancel(&cleaner->memory);
    return !cleaner->queued;
}

int64_t logs_clean_turn(struct logs *logs, int64_t now_ms)
{
    if (logs->cleaner->pass != NULL && logs->cleaner->pass->active_sweep.active) {
        if (clean_awaits_epochs(logs->cleaner->pass)) return INT64_MAX;
        clean_prepare(logs->cleaner->pass);
        return now_ms;
    }
    if (logs->cleaner->pass != NULL && logs->cleaner->pass->throttled) {
        int64_t allowed_ms = clean_allowed_ms(logs);
        if (now_ms < allowed_ms && !clean_must_stop(logs->cleaner->pass->log)) return allowed_ms;
        logs->cleaner->pass->throttled = false;
        clean_continue(logs->cleaner->pass);
        return now_ms;
    }
    if (logs->cleaner->retrying != NULL) {
        if (now_ms < logs->cleaner->next_ms) return logs->cleaner->next_ms;
        struct clean *clean = logs->cleaner->retrying;
        logs->cleaner->retrying = NULL;
        clean_submit(clean, clean_run);
    }
    if (logs->options.cleaner_off || logs->cleaner->pass != NULL || logs->stopping)
        return INT64_MAX;
    if (now_ms < logs->cleaner->next_ms) return logs->cleaner->next_ms;
    if (!logs->cleaner->queued && clean_select_step(logs)) return now_ms;
    if (!clean_take_memory(logs)) return INT64_MAX;
    struct clean_range range;
    struct log *log = clean_select_result(logs, &range);
    struct clean *clean = log == NULL || !log_forget_held(log) ? NULL : clean_new(log, &range);
    if (clean == NULL) {
        budget_set(&logs->cleaner->memory, 0);
        if (log != NULL) clean_select_failed(log);
        rounds_end_pass(logs_rounds(logs, BACKGROUND_COMPACTION), &logs->cleaner->round);
        logs->cleaner->next_ms = log_after_ms(now_ms, logs->options.cleaner_backoff_ms);
        return logs->cleaner->next_ms;
    }
    log_job_begin(log, LOG_JOB_COMPACTION);
    logs->cleaner->pass = clean;
    log->holds++;
    log->modified = true;
    if (!log_epochs_are_flushed(log, clean->dirty_end)) {
        log_missing_head_store(log); /* Before the epochs lose the former start. */
        log_epochs_flush(log);
    }
    if (!clean_awaits_epochs(clean)) clean_prepare(clean);
    return now_ms;
}

void logs_clean_every(struct logs *logs, int64_t backoff_ms)
{
    backoff_ms = MAX(backoff_ms, 1);
    if (logs->options.cleaner_backoff_ms == backoff_ms) return;
    int64_t last_ms = MAX(logs->cleaner->next_ms - logs->options.cleaner_backoff_ms, 0);
    int64_t soon_ms = log_after_ms(last_ms, backoff_ms);
    logs->cleaner->next_ms = MIN(logs->cleaner->next_ms, soon_ms);
    logs->options.cleaner_backoff_ms = backoff_ms;
}

void logs_clean_init(struct logs *logs)
{
    logs->cleaner->memory = logs_account(logs, &logs->limits->compaction_bytes, 0);
    logs->cleaner->threads = 1;
    logs->cleaner->split_bytes = CLEAN_SPLIT_BYTES;
    if (!logs->options.cleaner_off)
        rounds_join(logs_rounds(logs, BACKGROUND_COMPACTION), &logs->cleaner->round);
    logs->cleaner->next_ms = log_after_ms(logs->started_ms, logs->options.cleaner_backoff_ms);
}

void logs_clean_forget(const struct log *log)
{
    if (log->logs->cleaner->best == log) log->logs->cleaner->best = NULL;
}
