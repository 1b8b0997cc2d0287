/* gaps.c - see gaps.h. */
#include "log/healing/gaps.h"

#include "log/log_heal.h"
#include "log/partition/jobs.h"
#include "log/partition/segment_list.h"

static struct offset_span span_of(const struct log_loss *range)
{
    return (struct offset_span){range->start, range->end};
}

static bool was_filled(const struct log *log, const struct log_loss *range)
{
    struct gap_evidence evidence = log_gap_evidence(log);
    return gap_was_filled(&evidence, span_of(range));
}

static bool has_held_segment(const struct log *log, int64_t base)
{
    struct gap_evidence evidence = log_gap_evidence(log);
    return gap_lost_offsets(&evidence, (struct offset_span){base, base + 1}).end > base;
}

/* A hole enters the log's list only with evidence, so the entry stands for that. Add those that
 * overlap `span`, and return whether `held` has changed. */
static bool add_listed_holes(const struct log *log,
                             struct offset_span span,
                             struct held_offsets *held)
{
    bool changed = false;
    for (uint32_t i = 0; log->losses != NULL && i < log->losses->list.count; i++) {
        const struct log_loss *range = &log->losses->list.items[i];
        if (range->place == LOG_LOSS_HOLE && range->start < span.end && span.start < range->end)
            changed |= gap_held_add(held, span_of(range));
    }
    return changed;
}

static bool has_listed_hole(const struct log *log, struct offset_span span)
{
    return add_listed_holes(log, span, &(struct held_offsets){0});
}

bool gaps_are_expected(const struct log *log, struct offset_span segment)
{
    if (log->config.cleanup_compact || segment.start < log->checkpoint.cleaner) return true;
    return segment.start < log->scrub.sparse_end && !has_held_segment(log, segment.start) &&
           !has_listed_hole(log, segment);
}

/* Whether the segment has a gap inside that is no loss. Another server may have compacted it
 * without updating the record, so that counts only for a single gap between two batches. Healing
 * leaves a gap where records are deleted. */
static bool is_sparse(const struct log *log,
                      const struct batch_walk *walk,
                      const struct loss_list *found)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < found->count; i++) {
        const struct log_loss *range = &found->items[i];
        if (range->place != LOG_LOSS_HOLE || range->at_bytes == walk->size_bytes ||
            range->end <= log->local_start || has_listed_hole(log, span_of(range)))
            continue;
        if (++count > 1 || range->at_bytes == 0 || !was_filled(log, range)) return true;
    }
    return walk->sparse;
}

/* Whether any offset of the gap is lost. It then has only those. */
static bool narrow_to_loss(const struct log *log,
                           const struct batch_walk *walk,
                           bool sparse,
                           struct log_loss *gap)
{
    struct gap_evidence evidence = log_gap_evidence(log);
    if (gap->at_bytes < walk->size_bytes && (sparse || !was_filled(log, gap)))
        evidence.held = (struct held_offsets){0};
    if (!sparse) (void)add_listed_holes(log, span_of(gap), &evidence.held);
    struct offset_span lost = gap_lost_offsets(&evidence, span_of(gap));
    gap->start = lost.start;
    gap->end = lost.end;
    return lost.end > log->local_start;
}

/* If the indexes show that the file has lost its end, the gap there is found twice. */
static void drop_duplicate_end(const struct batch_walk *walk, struct loss_list *found)
{
    const struct log_loss *hole = NULL;
    const struct log_loss *shortened = NULL;
    for (uint32_t i = 0; i < found->count; i++) {
        const struct log_loss *range = &found->items[i];
        if (range->at_bytes < walk->size_bytes) continue;
        if (range->place == LOG_LOSS_HOLE) hole = range;
        if (range->place == LOG_LOSS_CORRUPT) shortened = range;
    }
    if (hole != NULL && shortened != NULL)
        loss_list_remove(found, hole->start == shortened->start ? shortened : hole);
}

void gaps_apply_evidence(struct log *log, const struct batch_walk *walk, struct loss_list *found)
{
    bool sparse = is_sparse(log, walk, found);
    /* The record is wrong if another server has written or compacted the segment. */
    bool changed = sparse && has_held_segment(log, walk->base) &&
                   gap_held_remove(&log->scrub.held, (struct offset_span){walk->base, walk->end});
    bool is_active =
        walk->base == log_active(log)->base; /* The policy may change before its roll. */
    if (sparse && (is_active || !log->config.cleanup_compact) &&
        walk->base >= log_sparse_end(log)) {
        log->scrub.sparse_end = walk->end;
        changed = true;
    }
    for (uint32_t i = found->count; i-- > 0;) {
        struct log_loss *range = &found->items[i];
        if (range->place == LOG_LOSS_HOLE) {
            struct offset_span gap = span_of(range);
            bool is_lost = narrow_to_loss(log, walk, sparse, range);
            if (range->end == gap.end) gap.end = range->start; /* The rest is no loss. */
            if (!sparse && gap.start < gap.end && log_losses_reserve(log, 1))
                log->losses->gap_end = MAX(log->losses->gap_end, gap.end);
            if (!is_lost) loss_list_remove(found, range);
            continue;
        }
        /* A bare header is what an earlier healing has left for any number of batches. */
        bool has_all_bytes = (range->end_bytes < walk->size_bytes || range->batch.end > 0) &&
                             range->end_bytes - range->at_bytes != BATCH_HEADER_BYTES;
        range->sparse = sparse;
        range->may_hide_gap = has_all_bytes && !was_filled(log, range);
    }
    drop_duplicate_end(walk, found);
    if (!sparse && found->count == 0 && !is_active && !log_job_is_running(log, LOG_JOB_COMPACTION))
        changed |= gap_held_add(&log->scrub.held, (struct offset_span){walk->base, walk->next});
    struct offset_span *assumed = &log->scrub.held.assumed;
    if (found->count == 0 && walk->base <= MAX(assumed->start, log->segments[0]->base))
        assumed->start = MIN(MAX(assumed->start, walk->end), assumed->end);
    if (changed) log_state_changed(log);
}

static bool has_known_batches(const struct log *log, const struct segment *segment)
{
    if (segment->epochs != SEGMENT_EPOCHS_UNCHECKED) return true;
    for (uint32_t i = 0; i < log->losses->list.count; i++) {
        const struct log_loss *range = &log->losses->list.items[i];
        if (range->state != LOG_LOSS_SUSPECTED && log_range_is_in(log, range, segment->base))
            return true;
    }
    return segment == log_active(log) && segment->size_bytes == 0;
}

/* The held offsets do not count here, because another server may have compacted them since. */
int log_find_later_gap(struct log *log, int64_t offset)
{
    assert(log_is_ready(log) && log->losses != NULL);
    if (MAX(log_sparse_end(log), log->losses->gap_end) > offset) return LOG_OK;
    for (uint32_t i = 0; i < log->segment_count; i++) {
        if (log_segment_end(log, i) <= offset || has_known_batches(log, log->segments[i])) continue;
        log_suspect(log, log->segments[i]->base);
        if (!log->losses->check_fails) log->losses->suspect_ms = 0;
        return LOG_LATER;
    }
    return LOG_NOT_FOUND;
}
