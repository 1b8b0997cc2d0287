/* rewrite.c - the shard's part of log/log_heal.h.
 *
 * It changes a sealed segment as compaction does, so it counts as LOG_JOB_COMPACTION. */
#include "log/healing/rewrite.h"

#include <errno.h>

#include "log/directory/checkpointer.h"
#include "log/healing/healing.h"
#include "log/healing/segment_check.h"
#include "log/partition/epochs_flush.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/missing_head.h"
#include "log/partition/partition_dir.h"
#include "log/partition/read.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/segment/index_cache.h"

#define RETRY_MS 100

/* Whether the range is a hole after the last batch of its segment. */
static bool needs_new_segment(const struct log_loss *range, const struct segment *segment)
{
    return range->place == LOG_LOSS_HOLE && range->at_bytes == segment->size_bytes &&
           range->start > segment->base;
}

bool log_heal_inserts(const struct log *log, const struct log_loss *range)
{
    uint32_t at = log_segment_floor(log, range->segment);
    return at != UINT32_MAX && needs_new_segment(range, log->segments[at]);
}

bool log_has_transactions(const struct log *log)
{
    return !list_empty(&log->producers.open) || producers_have_markers(&log->producers);
}

int64_t log_unreplayed_end(const struct log *log)
{
    return log->scrub.unreplayed_end;
}

int64_t log_cleaned_end(const struct log *log)
{
    return log->checkpoint.cleaner;
}

static void free_files(struct rewrite *job)
{
    struct mem *mem = &job->memory.mem;
    io_disk_close(job->logs->io, job->file);
    io_disk_close(job->logs->io, job->out);
    job->file = job->out = NULL;
    job->patch.buf = buf_release(job->patch.buf);
    scan_end(&job->scan);
    sink_free(&job->buffer);
    index_unload(mem, &job->offsets);
    index_unload(mem, &job->times);
    index_unload(mem, &job->txns);
    index_unload(mem, &job->aborted);
    epochs_free(mem, &job->epochs);
    producers_free(&job->producers);
    loss_list_free(mem, &job->ranges);
    loss_list_free(mem, &job->left);
    job->bases = mem_put(mem, job->bases, job->base_count * sizeof(job->bases[0]));
}

/* ---- beginning ------------------------------------------------------------------------------- */

/* False: no memory. */
static bool gather(struct rewrite *job, const struct log_loss *first, uint32_t at)
{
    const struct log *log = job->log;
    const struct loss_list *list = &log->losses->list;
    struct mem *mem = &job->memory.mem;
    for (uint32_t i = 0; i < list->count; i++) {
        struct log_loss range = list->items[i];
        if (range.state == LOG_LOSS_SUSPECTED || !log_range_is_in(log, &range, first->segment) ||
            needs_new_segment(&range, log->segments[at]) != job->inserts)
            continue;
        if (job->inserts) range.at_bytes = range.end_bytes = 0;
        /* A check compares a batch with the epoch of its last offset. */
        int64_t offset = range.place == LOG_LOSS_HEADER ? range.end - 1 : range.start;
        range.epoch = log_epoch_at(log, MAX(offset, log->start));
        if (!loss_list_add(mem, &job->ranges, &range)) return false;
        job->replays |=
            job->inserts || range.state == LOG_LOSS_ACCEPTED || range.start < job->log_start;
    }
    job->trusts_epochs = log->segments[at]->epochs == SEGMENT_EPOCHS_AGREE;
    if (!epochs_copy(mem, &job->epochs, &log->epochs)) return false;
    if (!job->replays) return true;
    if (!job->inserts && !index_copy(mem, &job->aborted, &log->segments[at]->txns)) return false;
    uint32_t count = job->inserts ? at + 1 : at;
    if (count == 0) return true;
    job->bases = mem_get(mem, count * sizeof(job->bases[0]));
    if (job->bases == NULL) return false;
    for (job->base_count = 0; job->base_count < count; job->base_count++)
        job->bases[job->base_count] = log->segments[job->base_count]->base;
    return true;
}

static void describe(struct rewrite *job, const struct log_loss *range, uint32_t at)
{
    struct log *log = job->log;
    const struct segment *segment = log->segments[at];
    memory_share(&job->memory, log->logs->mem, 0);
    scan_begin(&job->scan, log->logs->io, &job->memory.mem, SCAN_WINDOW_LARGE);
    job->scan.owns_file = true;
    sink_init(&job->buffer, &job->memory.mem, UINT32_MAX);
    job->folder = log_dir_path(log);
    job->inserts = needs_new_segment(range, segment);
    job->source = segment->base;
    job->size_bytes = job->inserts ? 0 : segment->size_bytes;
    job->base = job->next = job->inserts ? -1 : segment->base;
    job->end = log_segment_end(log, at);
    job->log_start = log->local_start;
    job->unreplayed_end = log_unreplayed_end(log);
    job->cleaned_end = INT64_MAX;
    job->modified_wall_ms = segment->modified_wall_ms;
    job->interval_bytes = log->config.index_interval_bytes;
    job->segment_bytes = MIN(log->config.segment_bytes, INT32_MAX / 2);
    job->salvage = (struct log_salvage){.log = log, .topic_id = log->topic_id};
    job->offsets = index_new(INDEX_OFFSET_BYTES);
    job->times = index_new(INDEX_TIME_BYTES);
    job->txns = job->aborted = index_new(INDEX_TXN_BYTES);
    producers_init(&job->producers, &job->memory.mem, 0); /* The server assigns producer IDs. */
    job->max_time = (struct segment_times){-1, -1};
    job->first_timestamp_ms = -1;
}

int log_heal_begin(struct log *log, const struct log_loss *range)
{
    struct logs *logs = log->logs;
    assert(log_loss_is_range(range) && range->state != LOG_LOSS_SUSPECTED);
    int result = log_open_for_change(log);
    if (result != LOG_OK) return result;
    if (log->directory->full) return LOG_E_FULL;
    uint32_t at = log_segment_floor(log, range->segment);
    if (at == UINT32_MAX || logs->stopping) return -ECANCELED;
    const struct segment *segment = log->segments[at];
    if (segment == log_active(log)) result = log_roll(log);
    if (result != LOG_OK) return result;
    if (!segment->sealed || segment->sealing || logs->healing->rewrite != NULL ||
        !log_job_may_start(log, LOG_JOB_HEALING))
        return LOG_LATER;
    /* The recovery point must pass the segment (see replace_ranges()), and a new leader epoch
     * lowers it to where the epochs were last stored. */
    if (log->epochs_flushed_end < log_segment_end(log, at) && log_epochs_may_be_stored(log)) {
        log_missing_head_store(log); /* Before the epochs lose the former start. */
        log_epochs_flush(log);
        return LOG_LATER;
    }
    struct rewrite *job = mem_get(logs->mem, sizeof(*job));
    if (job == NULL) return LOG_E_MEMORY;
    job->logs = logs;
    job->log = log;
    describe(job, range, at);
    if (!gather(job, range, at)) {
        free_files(job);
        mem_put(logs->mem, job, sizeof(*job));
        return LOG_E_MEMORY;
    }
    log_job_begin(log, LOG_JOB_COMPACTION);
    log->holds++;
    logs->healing->rewrite = job;
    return LOG_OK;
}

/* ---- ending ---------------------------------------------------------------------------------- */

static struct segment *source_of(const struct rewrite *job)
{
    struct segment *segment = job->log->segments[log_segment_floor(job->log, job->source)];
    assert(segment->base == job->source);
    return segment;
}

static void release_source(struct rewrite *job)
{
    if (job->held != NULL) log_file_release(job->held);
    job->held = NULL;
    if (!job->inserts) source_of(job)->swapping = false;
}

static void end(struct rewrite *job, int result)
{
    struct log *log = job->log;
    const char *kept_as = log_salvage_path(&job->salvage);
    if (kept_as != NULL)
        log_report_removal(log, LOG_REMOVAL_DAMAGED, job->ranges.items[0].start,
                           job->ranges.items[job->ranges.count - 1].end, kept_as);
    free_files(job);
    log_job_end(log, LOG_JOB_COMPACTION);
    log->holds--;
    log_notify(log, LOG_EVENT_READY);
    job->log = NULL;
    job->result = result;
    job->state = REWRITE_ENDED;
}

static void job_done(struct io_op *op);

static void submit(struct rewrite *job, enum rewrite_state state)
{
    static int64_t (*const runs[])(struct io *, void *) = {
        [REWRITE_COPYING] = rewrite_copy,
        [REWRITE_SWAPPING] = rewrite_swap,
        [REWRITE_UNDOING] = rewrite_undo,
    };
    job->state = state;
    job->op.done = job_done;
    job->op.background = true;
    job->logs->in_flight++;
    log_directory_job(job->log->directory, &job->op, runs[state], job);
}

static void undo(struct rewrite *job, int result)
{
    job->result = result;
    if (job->out == NULL)
        end(job, result);
    else
        submit(job, REWRITE_UNDOING);
}

/* A shortage of space says nothing about the directory, whose other writes are smaller. */
static void fail(struct rewrite *job, int error)
{
    if (job->source_bad) {
        log_suspect(job->log, job->source);
        error = LOG_E_DAMAGED;
    } else if (disk_is_full(error)) {
        error = LOG_E_FULL;
    } else if (error == -EFBIG || disk_is_bad_path(error)) {
        log_warn(job->logs, error, "heal a segment in", job->folder.text);
    } else if (error != -ECANCELED && error != LOG_HEAL_E_UNREADABLE &&
               error != LOG_HEAL_E_BAD_COPY) {
        log_error(job->log, error, "heal a segment in", NULL);
    }
    undo(job, error == -ENOMEM ? LOG_E_MEMORY : error);
}

static bool must_stop(const struct rewrite *job)
{
    return job->dropped || job->logs->stopping || job->log->directory->error != 0 ||
           job->log->state != LOG_READY || log_job_is_running(job->log, LOG_JOB_TRUNCATION);
}

/* ---- taking the result ----------------------------------------------------------------------- */

/* False: no memory. */
static bool insert_segment(struct rewrite *job, struct segment **out)
{
    struct log *log = job->log;
    struct segment *before = source_of(job);
    uint32_t at = log_segment_floor(log, job->source) + 1;
    struct segment *segment = segment_new(job->logs->mem, log, job->base);
    if (segment == NULL || !segment_insert(job->logs->mem, log, at, segment)) {
        log_segment_free(job->logs->mem, segment);
        return false;
    }
    *out = segment;
    segment_set_flushed(before, job->base);
    segment->txns = job->txns;
    segment->txns.stored = segment->txns.count;
    job->txns = (struct index){0};
    segment->has_file = segment->sealed = true;
    segment->created_wall_ms = segment->modified_wall_ms = job->modified_wall_ms;
    return true;
}

static void outdate_check(struct segment_check *check, const struct rewrite *job)
{
    if (check != NULL && check->log == job->log && check->walk.base == job->source)
        check->outdated = true;
}

/* A check locates what is left, and proves the new file. Room in the list is reserved. */
static void replace_ranges(struct rewrite *job)
{
    struct log *log = job->log;
    struct loss_list *list = &log->losses->list;
    for (uint32_t i = list->count; i-- > 0;) {
        struct log_loss *range = &list->items[i];
        if (!log_range_is_in(log, range, job->source)) continue;
        bool written = false;
        for (uint32_t k = 0; k < job->ranges.count; k++)
            written |= job->ranges.items[k].start == range->start;
        range->state = LOG_LOSS_SUSPECTED;
        if (written) loss_list_remove(list, range);
    }
    int64_t start = job->ranges.items[0].start;
    if (job->inserts && job->base > MAX(start, job->log_start))
        (void)log_loss_add(
            log, &(struct log_loss){.start = start, .end = job->base, .place = LOG_LOSS_HOLE});
    for (uint32_t i = 0; i < job->left.count; i++)
        (void)log_loss_add(log, &job->left.items[i]);
    /* Above the recovery point, a recovery would cut the log at what stays damaged. */
    if (job->left.count > 0) (void)log_checkpoint_barrier(log->directory);
    log_suspect(log, job->base);
    log->losses->suspect_ms = 0;
    outdate_check(job->logs->healing->urgent, job);
    for (int kind = 0; kind < SCRUB_KINDS; kind++)
        outdate_check(job->logs->healing->scrub.queues[kind].check, job);
    log_ranges_changed(log);
}

static void report(const struct rewrite *job, const struct segment *segment)
{
    job->logs->healing->totals.healed_ranges += job->healed_ranges;
    job->log->losses->healed += job->healed_ranges;
    if (job->lost_count > 0)
        log_report(job->log, "goes on without %lld offsets of \"%s\", whose loss was accepted",
                   (long long)job->lost_count, segment_path(segment).text);
    if (job->healed_count > 0 || job->lost_count == 0)
        log_report(job->log,
                   "has healed \"%s\": %lld offsets were restored, and %u damaged ranges are left",
                   segment_path(segment).text, (long long)job->healed_count, job->left.count);
}

static void adopt(struct rewrite *job)
{
    struct log *log = job->log;
    struct segment *segment = source_of(job);
    job->state = REWRITE_ADOPTING;
    if (!log_losses_reserve(log, job->left.count + 2) ||
        (job->inserts && !insert_segment(job, &segment)))
        return;
    release_source(job);
    log_file_drop(segment);
    log_hints_drop(log, segment);
    index_cache_evict(job->logs, segment);
    segment->offsets = (struct index){.width = INDEX_OFFSET_BYTES};
    segment->times = (struct index){.width = INDEX_TIME_BYTES};
    segment->index_bad = false;
    /* Recovery may have built the transaction index without the restored batches. */
    if (job->has_abort_marker && !job->inserts && job->left.count == 0)
        log_txn_index_distrust(segment);
    log_set_size(log, log->size_bytes - segment->size_bytes + job->out_bytes);
    segment->size_bytes = job->out_bytes;
    segment_set_flushed(segment, job->end);
    segment->max_time = job->max_time;
    segment->first_timestamp_ms = job->first_timestamp_ms;
    segment->times_known = segment->first_known = true;
    log->modified = true;
    /* The remote copies were compared without the healed batches. */
    log->verified.trusted_end = MAX(log->verified.trusted_end, log->verified.end);
    log->verified.end = MIN(log->verified.end, job->ranges.items[0].start);
    log->verified.stored = 0;
    log->remote_end = MIN(log->remote_end, log->verified.end);
    log->cleaner.uncleanable = false;
    report(job, segment);
    replace_ranges(job);
    end(job, LOG_OK);
}

/* Readers keep the old file until the log has the new one's size. */
static void swap(struct rewrite *job)
{
    struct segment *segment = source_of(job);
    int result = job->inserts || job->file == NULL ? LOG_OK : segment_file_now(segment, false);
    if (result != LOG_OK) {
        undo(job, result);
        return;
    }
    if (!job->inserts && segment->file != NULL) {
        job->held = segment->file;
        log_file_hold(job->held);
    }
    segment->swapping = !job->inserts;
    const struct segment *next = job->log->segments[log_segment_floor(job->log, job->end)];
    job->creates_next = !next->has_file;
    submit(job, REWRITE_SWAPPING);
}

/* On a full disk, the new segment may take the room that the checkpoints need. */
static void swap_if_checkpointed(struct rewrite *job)
{
    job->state = REWRITE_COPIED;
    if (must_stop(job))
        undo(job, -ECANCELED);
    else if (job->log->losses->restored.end > 0 &&
             log_job_is_running(job->log, LOG_JOB_STORE_STATE))
        return; /* After the swap, only the state file shows what the snapshots lack. */
    else if (log_checkpoint_passed(job->log->directory, job->barrier))
        swap(job);
    else if (job->log->directory->full)
        undo(job, LOG_E_FULL);
}

static void swapped(struct rewrite *job, int result)
{
    if (job->replaced) {
        if (result < 0) log_error(job->log, result, "sync", NULL);
        adopt(job);
        return;
    }
    release_source(job);
    index_cache_evict(job->logs, source_of(job));
    source_of(job)->index_bad |= !job->inserts; /* It may have the new index files. */
    fail(job, result);
}

static void job_done(struct io_op *op)
{
    struct rewrite *job = container_of(op, struct rewrite, op);
    int result = (int)op->result;
    job->logs->in_flight--;
    if (job->state == REWRITE_UNDOING) {
        end(job, job->result);
    } else if (job->state == REWRITE_SWAPPING) {
        swapped(job, result);
    } else if (result < 0 || must_stop(job)) {
        fail(job, result < 0 ? result : -ECANCELED);
    } else if (result == LOG_LATER) {
        submit(job, REWRITE_COPYING);
    } else if (job->patch.start == INT64_MAX) {
        swap_if_checkpointed(job);
    } else {
        job->patch.buf = buf_release(job->patch.buf);
        job->state = REWRITE_WAITING;
    }
}

/* ---- the caller ------------------------------------------------------------------------------ */

int log_heal_status(const struct logs *logs)
{
    const struct rewrite *job = logs->healing->rewrite;
    if (job == NULL) return LOG_NOT_FOUND;
    if (job->dropped) return LOG_LATER;
    if (job->state == REWRITE_ENDED) return job->result;
    return job->state == REWRITE_WAITING ? LOG_OK : LOG_LATER;
}

bool log_heal_covers(const struct logs *logs, const struct log_loss *range, int64_t offset)
{
    const struct rewrite *job = logs->healing->rewrite;
    assert(job->state == REWRITE_WAITING);
    if (job->inserts && job->base >= 0 &&
        (job->out_bytes >= job->segment_bytes || offset - job->base > INT32_MAX / 2))
        return false;
    for (uint32_t i = job->next_range; i < job->ranges.count; i++)
        if (job->ranges.items[i].start == range->start && job->ranges.items[i].end == range->end)
            return true;
    return false;
}

/* A less compacted copy may have values that compaction had removed here. If they counted as
 * cleaned, they would outlive their tombstones. */
static void mark_dirty(const struct rewrite *job)
{
    struct log *log = job->log;
    if (!log->config.cleanup_compact || log->checkpoint.cleaner <= MAX(job->base, job->cleaned_end))
        return;
    log->scrub.sparse_end = log_sparse_end(log);
    log_state_changed(log);
    log->checkpoint.cleaner = job->base;
}

/* After a crash, the new segment must not meet an older cleaner checkpoint, or a log start offset
 * below the batches that it omits. An earlier attempt may have lowered the cleaner checkpoint. */
static void request_checkpoints(struct rewrite *job)
{
    struct log *log = job->log;
    mark_dirty(job);
    if (log->checkpoint.cleaner >= 0)
        job->barrier = log_checkpoint_cleaner_barrier(log->directory);
    else if (job->ranges.items[0].start < job->log_start)
        job->barrier = log_checkpoint_barrier(log->directory);
}

void log_heal_put(struct logs *logs, const struct log_patch *patch)
{
    struct rewrite *job = logs->healing->rewrite;
    assert(job->state == REWRITE_WAITING && patch->start >= job->next);
    job->patch = *patch;
    if (patch->buf != NULL) buf_hold(patch->buf);
    if (!must_stop(job) && !log_restore_producers(job->log, patch->batches)) {
        undo(job, LOG_E_MEMORY);
        return;
    }
    const struct log_loss *first = &job->ranges.items[0];
    /* The batch with the log start offset may begin below it. */
    if (job->base < 0 && first->state == LOG_LOSS_ACCEPTED)
        job->base = job->next = MIN(patch->start, MAX(first->start, job->log_start));
    if (job->base < 0 && patch->start == INT64_MAX) {
        end(job, -ECANCELED); /* There is nothing to insert. */
        return;
    }
    if (job->base < 0) job->base = job->next = patch->start;
    /* The rest of a long hole gets the next new segment, so nobody has given it up. */
    if (patch->start == INT64_MAX && job->inserts && job->out_bytes >= job->segment_bytes)
        job->ranges.items[0].state = LOG_LOSS_CERTAIN;
    if (patch->batches.size > 0) job->cleaned_end = MIN(job->cleaned_end, patch->cleaned_end);
    if (patch->start == INT64_MAX && !must_stop(job)) request_checkpoints(job);
    submit(job, REWRITE_COPYING);
}

void log_heal_commit(struct logs *logs)
{
    log_heal_put(logs,
                 &(struct log_patch){.start = INT64_MAX, .end = INT64_MAX, .batches = VIEW_EMPTY});
}

void log_heal_end(struct logs *logs)
{
    if (logs->healing->rewrite == NULL) return;
    logs->healing->rewrite->dropped = true;
    (void)rewrite_turn(logs, 0);
}

int64_t rewrite_turn(struct logs *logs, int64_t now_ms)
{
    struct rewrite *job = logs->healing->rewrite;
    if (job == NULL) return INT64_MAX;
    if (job->state == REWRITE_WAITING && must_stop(job)) undo(job, -ECANCELED);
    if (job->state == REWRITE_COPIED) swap_if_checkpointed(job);
    if (job->state == REWRITE_ADOPTING) adopt(job);
    if (job->state == REWRITE_ADOPTING) return now_ms + RETRY_MS;
    if (job->state == REWRITE_ENDED && job->dropped) rewrite_abandon(logs);
    return INT64_MAX;
}

void rewrite_abandon(struct logs *logs)
{
    struct rewrite *job = logs->healing->rewrite;
    if (job == NULL) return;
    if (job->state != REWRITE_ENDED) {
        release_source(job);
        end(job, -ECANCELED);
    }
    logs->healing->rewrite = mem_put(logs->mem, job, sizeof(*job));
}
