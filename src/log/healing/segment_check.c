/* segment_check.c - the shard's part of segment_check.h. */
#include "log/healing/segment_check.h"

#include <errno.h>

#include "gen/problems.h"
#include "log/healing/gaps.h"
#include "log/healing/healing.h"
#include "log/log_remote.h"
#include "log/partition/epochs_flush.h"
#include "log/partition/jobs.h"
#include "log/partition/lookup.h"
#include "log/partition/partition_dir.h"
#include "log/partition/read.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/segment/index_cache.h"

/* A damaged segment is checked again, in case its bytes were restored or the fault has passed. That
 * takes at most a hundredth of the disk's time. */
#define RECHECK_MIN_MS 1000
#define RECHECK_FACTOR 100

/* Readers that keep failing on a segment in which no check finds anything must not keep the disk
 * busy. */
#define SUSPECT_PAUSE_MIN_MS 100
#define SUSPECT_PAUSE_FACTOR 10

#define REBUILD_ATTEMPTS 100U

static struct segment *segment_of(const struct segment_check *check)
{
    const struct log *log = check->log;
    if (!log_is_ready(log) || log->positions_epoch != check->positions_epoch || check->outdated)
        return NULL;
    uint32_t at = log_segment_floor(log, check->walk.base);
    if (at == UINT32_MAX) return NULL;
    struct segment *segment = log->segments[at];
    return segment->base == check->walk.base && segment->compactions == check->compactions ? segment
                                                                                           : NULL;
}

bool segment_check_was_superseded(const struct segment_check *check)
{
    return log_is_ready(check->log) && check->log->positions_epoch == check->positions_epoch &&
           !check->outdated && segment_of(check) == NULL;
}

bool segment_check_applies(const struct segment_check *check)
{
    return !check->log->logs->stopping && segment_of(check) != NULL;
}

/* Only a check that has trusted the log's epochs blames a segment's only batch. The load after a
 * failed truncation forgets that trust, but keeps the finding. */
static bool has_blamed_only_batch(const struct segment_check *check)
{
    const struct log_loss *range = log_damage_from(check->log, check->walk.base);
    return range != NULL && range->place == LOG_LOSS_HEADER && range->start == check->walk.base &&
           range->end == check->walk.end;
}

static bool has_unreadable_range(const struct log *log, int64_t base)
{
    for (uint32_t i = 0; log->losses != NULL && i < log->losses->list.count; i++) {
        const struct log_loss *range = &log->losses->list.items[i];
        if (range->unreadable && log_range_is_in(log, range, base)) return true;
    }
    return false;
}

static void describe(struct segment_check *check, const struct segment *segment)
{
    const struct log *log = segment->log;
    uint32_t at = log_segment_floor(log, segment->base);
    check->positions_epoch = log->positions_epoch;
    check->compactions = segment->compactions;
    check->folder = log_dir_path(log);
    check->sealed = segment->sealed && !segment->sealing;
    check->last = segment == log_active(log);
    check->checks_snapshot = at > 0 && log->segments[at - 1]->sealed;
    bool complete = segment->written_bytes == segment->size_bytes;
    check->walk = (struct batch_walk){
        .scan = &check->scan,
        .base = segment->base,
        .end = complete ? log_segment_end(log, at) : segment->written_end,
        .sparse =
            gaps_are_expected(log, (struct offset_span){segment->base, log_segment_end(log, at)}),
        .size_bytes = segment->written_bytes,
        .next = segment->base,
    };
    check->epoch_before = log_epoch_at(log, MAX(segment->base, log->start));
    check->trusts_epochs = segment->epochs == SEGMENT_EPOCHS_AGREE || has_blamed_only_batch(check);
    check->collects_producers = has_unreadable_range(log, segment->base);
    producers_init(&check->producers, &check->memory.mem, log->producers.map.seed);
    check->max_timestamp_ms = -1;
    check->offsets = index_new(INDEX_OFFSET_BYTES);
    check->times = index_new(INDEX_TIME_BYTES);
    check->txns = index_new(INDEX_TXN_BYTES);
}

static int check_new(struct segment *segment,
                     const char *path,
                     bool direct,
                     struct segment_check **out)
{
    struct log *log = segment->log;
    struct logs *logs = log->logs;
    struct segment_check *check = mem_get(logs->mem, sizeof(*check));
    if (check == NULL) return LOG_E_MEMORY;
    check->log = log;
    log->holds++;
    memory_share(&check->memory, logs->mem, 0);
    scan_begin(&check->scan, logs->io, &check->memory.mem, SCAN_WINDOW_LARGE);
    check->scan.direct = direct;
    check->scan.owns_file = true;
    describe(check, segment);
    bool copied = index_copy(&check->memory.mem, &check->txns, &segment->txns) &&
                  epochs_copy(&check->memory.mem, &check->epochs, &log->epochs);
    int result = copied ? LOG_OK : LOG_E_MEMORY;
    if (result == LOG_OK) result = io_disk_open(logs->io, path, IO_OPEN_READ, &check->file);
    if (result < 0) check->file = NULL;
    check->scan.file = check->file;
    if (result == -ENOENT) result = LOG_OK;
    *out = result == LOG_OK ? check : segment_check_free(check);
    return result;
}

int segment_check_new(struct segment *segment, bool direct, struct segment_check **out)
{
    const struct log *log = segment->log;
    if (log->state != LOG_READY || !log->configured || segment->swapping) return LOG_LATER;
    return check_new(segment, segment_path(segment).text, direct, out);
}

struct segment_check *segment_check_free(struct segment_check *check)
{
    struct logs *logs = check->log->logs;
    struct mem *mem = &check->memory.mem;
    assert(check->state != CHECK_RUNNING);
    io_disk_close(logs->io, check->file);
    scan_end(&check->scan);
    index_unload(mem, &check->offsets);
    index_unload(mem, &check->times);
    index_unload(mem, &check->txns);
    epochs_free(mem, &check->epochs);
    producers_free(&check->producers);
    loss_list_free(mem, &check->found);
    check->log->holds--;
    return mem_put(logs->mem, check, sizeof(*check));
}

/* ---- the findings ---------------------------------------------------------------------------- */

/* Drop what the whole segment or the log's state explains. */
static void sift(struct segment_check *check)
{
    const struct log *log = check->log;
    gaps_apply_evidence(check->log, &check->walk, &check->found);
    for (uint32_t i = check->found.count; i-- > 0;) {
        struct log_loss *range = &check->found.items[i];
        int32_t epoch = log_epoch_at(log, range->end - 1);
        bool explained = range->place == LOG_LOSS_HEADER && (epoch < 0 || epoch == range->epoch);
        range->epoch = epoch;
        if (explained) loss_list_remove(&check->found, range);
    }
}

static void report(const struct segment *segment, const struct log_loss *range)
{
    const struct log *log = segment->log;
    if (range->end <= log->local_start) return;
    log->logs->healing->totals.found_ranges++;
    long long first = range->start;
    long long last = MAX(range->end - 1, range->start);
    struct disk_path path = segment_path(segment);
    if (range->place != LOG_LOSS_HEADER && range->at_bytes == range->end_bytes)
        log_report(log,
                   "has no records at offsets %lld to %lld, in or after \"%s\"" SEE_REPLICA_DAMAGED,
                   first, last, path.text);
    else if (range->place == LOG_LOSS_HEADER)
        log_report(
            log,
            "has a wrong leader epoch at offset %lld, at byte %u of \"%s\"" SEE_REPLICA_DAMAGED,
            first, range->at_bytes, path.text);
    else if (range->unreadable)
        log_report(
            log,
            "cannot read offsets %lld to %lld, in bytes %u to %u of \"%s\"" SEE_REPLICA_DAMAGED,
            first, last, range->at_bytes, range->end_bytes - 1, path.text);
    else
        log_report(
            log,
            "is corrupt at offsets %lld to %lld: bytes %u to %u of \"%s\" are invalid" SEE_REPLICA_DAMAGED,
            first, last, range->at_bytes, range->end_bytes - 1, path.text);
}

static bool is_same(const struct log_loss *a, const struct log_loss *b)
{
    return a->start == b->start && a->end == b->end && a->place == b->place &&
           a->unreadable == b->unreadable && a->at_bytes == b->at_bytes &&
           a->end_bytes == b->end_bytes;
}

/* Take the segment's entries out of the log's list, except those that were found again, which leave
 * `found` instead. Returns whether a range is gone. */
static bool remove_known(struct segment_check *check)
{
    struct log *log = check->log;
    struct loss_list *list = &log->losses->list;
    bool changed = false;
    for (uint32_t i = list->count; i-- > 0;) {
        const struct log_loss *known = &list->items[i];
        if (!log_range_is_in(log, known, check->walk.base)) continue;
        uint32_t k = 0;
        while (k < check->found.count &&
               (known->state == LOG_LOSS_SUSPECTED || !is_same(known, &check->found.items[k])))
            k++;
        if (k < check->found.count) {
            loss_list_remove(&check->found, &check->found.items[k]);
            continue;
        }
        changed |= known->state != LOG_LOSS_SUSPECTED || known->start < known->end;
        loss_list_remove(list, known);
    }
    return changed;
}

/* Correct the log's epochs in memory. Returns whether they were wrong. */
static bool replace_epochs(const struct segment_check *check)
{
    struct log *log = check->log;
    struct log_epoch epoch = {check->epochs_bad.epoch, MAX(check->epochs_bad.start, log->start)};
    int64_t end = check->epochs_bad.end;
    if (epoch.start >= end || log_open_for_change(log) != LOG_OK ||
        !log_replace_epochs(log, &epoch, 1, end))
        return false;
    log_report(log, "corrects \"%s\": the batches at offsets %lld to %lld have leader epoch %d",
               log_path(log, CHECKPOINT_EPOCHS).text, (long long)epoch.start, (long long)end - 1,
               epoch.epoch);
    for (uint32_t i = 0; i < log->segment_count; i++) /* They agreed with the wrong entry. */
        log->segments[i]->epochs = SEGMENT_EPOCHS_UNCHECKED;
    return true;
}

/* The wrong entry may reach into the neighbouring segments, so they are checked next. */
static void correct_epochs(const struct segment_check *check)
{
    struct log *log = check->log;
    if (!replace_epochs(check)) return;
    log_epochs_flush(log);
    log_suspect(log, check->walk.base - 1);
    log_suspect(log, check->walk.base);
    log_suspect(log, check->walk.end);
}

static void note_epochs(const struct segment_check *check, struct segment *segment)
{
    if (check->trusts_epochs || loss_list_find(&check->found, LOG_LOSS_HEADER) != NULL) return;
    /* Compaction may have stopped at an epoch that turns out to be no damage of a batch. */
    if (segment->epochs == SEGMENT_EPOCHS_UNCHECKED && check->found.count == 0)
        check->log->cleaner.uncleanable = false;
    if (check->epochs_differ)
        segment->epochs = SEGMENT_EPOCHS_DIFFER;
    else if (check->found.count == 0)
        segment->epochs = SEGMENT_EPOCHS_AGREE;
}

/* False: no memory, and the log's ranges have not changed. */
static bool adopt(struct segment_check *check, struct segment *segment)
{
    struct log *log = check->log;
    sift(check);
    bool intact = check->found.count == 0;
    if (!intact && !log_losses_reserve(log, check->found.count)) return false;
    if (!log_merge_producers(log, &check->producers)) return false;
    note_epochs(check, segment);
    if (intact && check->index_bad && segment->sealed) {
        log_report(log, "rebuilds the damaged indexes of \"%s\"", segment_path(segment).text);
        index_cache_evict(log->logs, segment);
        segment->index_bad = true;
    }
    if (intact && check->txns_bad) log_txn_index_distrust(segment);
    if (log->losses == NULL) return true;
    bool changed = remove_known(check) || check->found.count > 0;
    for (uint32_t i = 0; i < check->found.count; i++) {
        report(segment, &check->found.items[i]);
        (void)log_loss_add(log, &check->found.items[i]);
    }
    int64_t now_ms = io_now_ms(log->logs->io);
    int64_t took_ms = check->busy_ms;
    log->losses->recheck_ms = now_ms + MAX(took_ms * RECHECK_FACTOR, RECHECK_MIN_MS);
    if (!changed) {
        log->losses->suspect_ms =
            now_ms + MAX(took_ms * SUSPECT_PAUSE_FACTOR, SUSPECT_PAUSE_MIN_MS);
        return true;
    }
    log_hints_drop(log, segment);
    if (intact) log->cleaner.uncleanable = false;
    log_ranges_changed(log);
    return true;
}

static void slice_done(struct io_op *op)
{
    struct segment_check *check = container_of(op, struct segment_check, op);
    struct segment *segment = segment_of(check);
    check->log->logs->in_flight--;
    check->busy_ms += io_now_ms(check->log->logs->io) - check->slice_ms;
    check->state = CHECK_ABANDONED;
    if (segment == NULL) return;
    if (op->result < 0)
        log_warn(check->log->logs, op->result, "check", segment_path(segment).text);
    else if (op->result == LOG_LATER)
        check->state = CHECK_READING;
    else if (adopt(check, segment))
        check->state = CHECK_REBUILDING;
    if (check->state == CHECK_REBUILDING) correct_epochs(check);
}

/* If this fails, the next read of the segment tries again. */
static void rebuild_indexes(struct segment_check *check)
{
    struct log *log = check->log;
    struct segment *segment = segment_of(check);
    if (log_job_is_running(log, LOG_JOB_LOOKUP)) return;
    int result = LOG_OK;
    if (segment->index_bad && !segment->offsets.loaded)
        result = lookup_start(log, segment,
                              &(struct batch_search){.offset = segment->base, .expect_last = -1});
    if (result == LOG_OK) result = log_txn_index_verify(log, segment);
    if (result != LOG_LATER || ++check->attempts == REBUILD_ATTEMPTS) check->state = CHECK_DONE;
}

void segment_check_step(struct segment_check *check, uint32_t bytes)
{
    struct log *log = check->log;
    assert(segment_check_applies(check));
    if (check->state == CHECK_REBUILDING) {
        rebuild_indexes(check);
        return;
    }
    assert(check->state == CHECK_READING);
    check->state = CHECK_RUNNING;
    check->slice_ms = io_now_ms(log->logs->io);
    check->slice_bytes = bytes;
    check->op.done = slice_done;
    check->op.background = true;
    check->op.disk = (uint8_t)log->directory->index;
    log->logs->in_flight++;
    io_compute(log->logs->io, &check->op, IO_COMPUTE_READ, segment_check_run, check);
}

int segment_check_now(struct segment *segment, const char *folder, struct batch_walk *walked)
{
    struct segment_name name =
        names_segment_file(segment->base, segment->swapping ? ".log.swap" : ".log");
    struct segment_check *check = NULL;
    int64_t result = check_new(segment, disk_join(folder, name.text).text, false, &check);
    if (result != LOG_OK) return result < 0 ? (int)result : -ENOMEM;
    check->folder = disk_path_of(folder);
    check->checks_snapshot = false; /* That removes an invalid one. */
    check->slice_bytes = UINT32_MAX;
    result = segment_check_run(segment->log->logs->io, check);
    assert(result <= 0);
    if (result == 0 && !adopt(check, segment)) result = -ENOMEM;
    if (result == 0 && replace_epochs(check)) result = LOG_LATER;
    *walked = check->walk;
    walked->scan = NULL;
    (void)segment_check_free(check);
    return (int)result;
}
