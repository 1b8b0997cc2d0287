/* load_loss.c - reads the files that record lost records, and gives the log the losses of the plan.
 */
#include <errno.h>

#include "gen/problems.h"
#include "log/format/partition_state.h"
#include "log/log_repair.h"
#include "log/partition/loss/loss.h"
#include "log/partition/partition_dir.h"
#include "log/recovery/load.h"
#include "log/recovery/recovery.h"

struct log_tail load_tail(const struct load *load)
{
    for (uint32_t i = load->log->segment_count; i-- > 0;) {
        const struct segment *segment = load->log->segments[i];
        if (segment->size_bytes > 0) return (struct log_tail){segment->base, segment->size_bytes};
    }
    return (struct log_tail){0};
}

int load_read_loss_marker(struct load *load)
{
    if (load->policy.kind == LOG_KIND_METADATA || load->policy.kind == LOG_KIND_FUTURE)
        load->extra_files &= ~LOAD_LOSS_MARKER;
    if ((load->extra_files & LOAD_LOSS_MARKER) == 0 || load->policy.accepts_loss) return 0;
    int applies = loss_marker_applies(load->io, load->mem, load_path(load, NULL), load_tail(load));
    load->seen.has_loss_marker = applies > 0;
    return MIN(applies, 0);
}

static int read_missing_file(struct load *load, const char *name)
{
    return missing_segments_read(load->io, load->mem, load_path(load, name), &load->seen.missing);
}

static int read_missing_head(struct load *load)
{
    struct log_evidence *seen = &load->seen;
    int result = read_missing_file(load, MISSING_SEGMENTS_NAME);
    if (result != 0) load->missing_file = LOAD_MISSING_RECOVERED;
    if (disk_is_unreadable(result)) { /* Also -EBADMSG, for an invalid one. */
        result = read_missing_file(load, MISSING_SEGMENTS_COPY_NAME);
        /* A copy that ends elsewhere than at the first segment may be outdated. */
        if (result >= 0 && seen->missing.end != seen->first_base) result = -EBADMSG;
    }
    if (!disk_is_unreadable(result)) return MIN(result, 0);
    /* Too early a start only causes a comparison with the other replicas. */
    seen->missing = (struct missing_segments){0, MAX(seen->first_base, 0)};
    load->missing_file = LOAD_MISSING_INVALID;
    return 0;
}

int load_suspect(struct load *load, struct log_loss range)
{
    for (uint32_t i = 0; i < load->found.count; i++)
        if (load->found.items[i].start < range.end && range.start < load->found.items[i].end)
            return 0;
    return loss_list_add(load->mem, &load->found, &range) ? 0 : -ENOMEM;
}

static int take_state_line(void *context, struct partition_state_line line)
{
    struct load *load = context;
    struct load_stored *stored = &load->stored;
    struct log_loss range = {.start = line.first, .end = line.second, .place = LOG_LOSS_CORRUPT};
    switch (line.kind) {
    case PARTITION_STATE_SCRUBBED:
        stored->scrubbed_wall_ms = line.first;
        stored->scrub_offset = MAX(line.second, -1);
        return 0;
    case PARTITION_STATE_LOST_HEAD:
    case PARTITION_STATE_LOST_TAIL:
    case PARTITION_STATE_LOST_SEGMENTS:
    case PARTITION_STATE_LOST_DIRECTORY:
    case PARTITION_STATE_LOST_ON_LEADER:
    case PARTITION_STATE_NEXT_OFFSET:
    case PARTITION_STATE_REUSE_EPOCH: unaccepted_losses_read(&stored->unaccepted, line); return 0;
    case PARTITION_STATE_TOPIC_ID: return 0;
    case PARTITION_STATE_RESTORED:
        if (stored->restored.end == 0)
            stored->restored = (struct offset_span){line.first, line.second};
        return 0;
    case PARTITION_STATE_UNREPLAYED:
        stored->unreplayed_end = MAX(stored->unreplayed_end, line.second);
        return 0;
    case PARTITION_STATE_SCRUB_END: stored->scrub_end = MAX(line.second, 0); return 0;
    case PARTITION_STATE_EMPTIED:
        stored->emptied_epoch = (int32_t)MIN(line.first, INT32_MAX);
        stored->emptied_end = line.second;
        return 0;
    case PARTITION_STATE_SPARSE: stored->sparse_end = line.second; return 0;
    case PARTITION_STATE_HELD:
        (void)gap_held_add(&stored->held, (struct offset_span){line.first, line.second});
        return 0;
    case PARTITION_STATE_ASSUMED:
        stored->held.assumed = (struct offset_span){line.first, line.second};
        return 0;
    case PARTITION_STATE_UNPROVEN_HOLE:
        if (stored->unproven_holes.end == 0) stored->unproven_holes.start = line.first;
        stored->unproven_holes.end = MAX(stored->unproven_holes.end, line.second);
        return 0;
    case PARTITION_STATE_HOLE: range.place = LOG_LOSS_HOLE; break;
    case PARTITION_STATE_UNREADABLE: range.unreadable = true; break;
    case PARTITION_STATE_CORRUPT: break;
    }
    return range.start >= range.end || loss_list_add(load->mem, &stored->ranges, &range) ? 0
                                                                                         : -ENOMEM;
}

void load_note_lacking(struct load *load, struct offset_span offsets)
{
    struct offset_span *all = &load->seen.lacking;
    all->start = all->end == 0 ? offsets.start : MIN(all->start, offsets.start);
    all->end = MAX(all->end, offsets.end);
}

/* Recovery goes on without such a segment, but neither retention nor DeleteRecords explains it. */
static void note_unflushed_head(struct load *load, int64_t base)
{
    const struct log_evidence *seen = &load->seen;
    int64_t start = MAX(base, seen->checkpoint_start);
    if (!seen->head_is_known && base > seen->deleted_max && start < seen->first_base &&
        load->unflushed_head.end == 0)
        load->unflushed_head = (struct offset_span){start, seen->first_base};
}

/* Indexes without their segment. `next_base` is that of the next segment, or -1. */
static int note_orphan(struct load *load, struct load_base *at, int64_t next_base)
{
    bool is_inner = load->seen.first_base < at->base && next_base >= 0;
    enum log_orphan orphan = log_plan_orphan(&load->seen, load->policy, at->base, is_inner);
    load_discard(at, LOAD_INDEXES);
    if (orphan == LOG_ORPHAN_HARMLESS) {
        note_unflushed_head(load, at->base);
        return 0;
    }
    load_note_lacking(load, (struct offset_span){at->base, next_base < 0 ? INT64_MAX : next_base});
    if (load->orphans.count++ == 0) load->orphans.first = at->base;
    load->orphans.last = at->base;
    /* The hole may be checked before the config is known, so the state file must prove it. */
    struct gap_evidence evidence = {.held = load->stored.held, .cleaned_end = load->seen.cleaner};
    struct offset_span held =
        gap_lost_offsets(&evidence, (struct offset_span){at->base, next_base});
    if (orphan == LOG_ORPHAN_HOLE_UNLESS_COMPACTED &&
        (held.start != at->base || held.end != next_base))
        orphan = LOG_ORPHAN_LOST;
    load->seen.lacks_segments |= orphan == LOG_ORPHAN_LOST;
    load->seen.lacks_held_segments |= orphan == LOG_ORPHAN_HOLE_UNLESS_COMPACTED;
    if (orphan == LOG_ORPHAN_LOST) return 0;
    return load_suspect(
        load, (struct log_loss){.start = at->base, .end = next_base, .place = LOG_LOSS_HOLE});
}

int load_read_losses(struct load *load)
{
    int error = (load->extra_files & LOAD_MISSING_SEGMENTS) != 0 ? read_missing_head(load) : 0;
    if (error == 0 && (load->extra_files & LOAD_PARTITION_STATE) != 0)
        error =
            partition_state_read(load->io, load->mem, load_path(load, NULL), take_state_line, load);
    for (uint32_t i = 0, next = 0; i < load->base_count && error == 0; i++) {
        while (next < load->base_count && (next < i || (load->bases[next].kinds & LOAD_LOG) == 0))
            next++;
        if (next > i && (load->bases[i].kinds & LOAD_INDEXES) != 0)
            error = note_orphan(load, &load->bases[i],
                                next < load->base_count ? load->bases[next].base : -1);
    }
    return error;
}

int load_collect_losses(struct load *load)
{
    const struct log_plan *plan = &load->plan;
    for (uint32_t i = 0; i < load->stored.ranges.count && !load->seen.head_is_known; i++) {
        struct log_loss range = load->stored.ranges.items[i];
        range.start = MAX(range.start, plan->first_base);
        range.end = MIN(range.end, plan->end);
        if (range.start < range.end && load_suspect(load, range) < 0) return -ENOMEM;
    }
    for (uint32_t i = 0; i < plan->loss_count; i++)
        if (!loss_list_add(load->mem, &load->found, &plan->losses[i])) return -ENOMEM;
    return 0;
}

static void adopt_scrub(const struct load *load)
{
    struct log *log = load->log;
    const struct load_stored *stored = &load->stored;
    log->scrub.sparse_end = MAX(log->scrub.sparse_end, stored->sparse_end);
    if (stored->scrubbed_wall_ms <= 0 && stored->scrub_offset < 0) return;
    log->scrub.done_wall_ms = MAX(log->scrub.done_wall_ms, stored->scrubbed_wall_ms);
    if (!list_empty(&log->scrub.link)) return;
    log->scrub.offset = stored->scrub_offset;
    log->scrub.end = stored->scrub_end;
}

static void adopt_unreplayed_end(const struct load *load)
{
    int64_t *end = &load->log->scrub.unreplayed_end;
    *end = MAX(*end, MAX(load->stored.unreplayed_end, load->replay.skipped_end));
    if (load->plan.action != LOG_ACTION_OFFLINE) *end = MIN(*end, load->plan.end);
}

static void adopt_head(const struct load *load)
{
    struct log *log = load->log;
    int64_t base = log->segments[0]->base;
    log_loss_drop(log, LOG_LOSS_HEAD);
    log->missing_file =
        (load->extra_files & LOAD_MISSING_SEGMENTS) != 0 ? LOG_FILE_OUTDATED : LOG_FILE_ABSENT;
    if (load->plan.missing_is_current && load->missing_file == LOAD_MISSING_VALID)
        log->missing_file = LOG_FILE_CURRENT;
    if (load->missing_file == LOAD_MISSING_INVALID && base > 0)
        log_report(log,
                   "cannot read \"%s\"; it assumes that other replicas may still have offsets "
                   "below %lld",
                   log_path(log, MISSING_SEGMENTS_NAME).text, (long long)base);
    if (load->missing_file == LOAD_MISSING_RECOVERED)
        log_report(log, "has recovered the offsets of the damaged file \"%s\"",
                   log_path(log, MISSING_SEGMENTS_NAME).text);
}

/* The ranges of an earlier load stay until their checks, as far as the log still has them. */
static void drop_outdated_ranges(const struct load *load)
{
    struct loss_list *list = &load->log->losses->list;
    for (uint32_t i = list->count; i-- > 0;) {
        struct log_loss *loss = &list->items[i];
        if (!log_loss_is_range(loss)) continue;
        loss->end = MIN(loss->end, load->plan.end);
        if (loss->start >= load->plan.end ||
            (log_plan_seeks_holes(&load->seen, load->policy) && loss->place == LOG_LOSS_HOLE))
            loss_list_remove(list, loss);
    }
}

/* The state file may have lost them since an earlier load. */
static void adopt_unproven_holes(const struct load *load)
{
    struct offset_span *holes = &load->log->losses->unproven_holes;
    if (load->stored.unproven_holes.end > 0) *holes = load->stored.unproven_holes;
    holes->end = MIN(holes->end, load->plan.end);
}

bool load_adopt_losses(const struct load *load)
{
    struct log *log = load->log;
    if (load->found.count > 0 && !log_losses_reserve(log, load->found.count)) return false;
    if (load->stored.restored.end > 0 && !log_losses_reserve(log, 1)) return false;
    if (load->stored.unproven_holes.end > 0 && !log_losses_reserve(log, 1)) return false;
    if (log->losses != NULL) log->losses->restored = load->stored.restored;
    if (!log_unaccepted_adopt(log, &load->stored.unaccepted)) return false;
    if (!load->seen.head_is_known) {
        adopt_head(load);
        adopt_scrub(load);
    }
    log->scrub.sparse_end = MIN(log->scrub.sparse_end, load->plan.end);
    log->scrub.held = load->stored.held;
    adopt_unreplayed_end(load);
    if (log->losses == NULL) return true;
    log_loss_drop(log, LOG_LOSS_CORRUPT_TAIL);
    log_loss_drop(log, LOG_LOSS_EPOCHS);
    log_loss_drop(log, LOG_LOSS_SNAPSHOT);
    if (load->policy.accepts_loss) log_loss_drop(log, LOG_LOSS_TAIL);
    log->losses->tail_only_if_compacted = load->plan.tail_only_if_compacted && !log_lacks_tail(log);
    drop_outdated_ranges(load);
    adopt_unproven_holes(load);
    log->losses->intact_start =
        MIN(MAX(log->segments[0]->base, log->checkpoint.start), load->plan.end);
    for (uint32_t i = 0; i < load->found.count; i++) {
        const struct log_loss *loss = &load->found.items[i];
        bool listed = log_loss_is_range(loss) && log_has_damage(log, loss->start, loss->end);
        if (!listed) (void)log_loss_add(log, loss);
    }
    struct log_loss *snapshot = log_loss_at(log, LOG_LOSS_SNAPSHOT);
    if (snapshot != NULL && load->policy.accepts_loss) snapshot->state = LOG_LOSS_ACCEPTED;
    return true;
}

int log_accept_damage(struct log *log)
{
    assert(log_failure(log) == LOG_E_DAMAGED);
    if (!log_may_reopen(log)) return LOG_E_BUSY;
    struct log_survey survey = log_survey(log);
    bool loaded = log_loss_at(log, LOG_LOSS_CORRUPT_TAIL) == NULL;
    struct log_loss tail = {.start = survey.end,
                            .end = loaded ? log->end : survey.end,
                            .place = LOG_LOSS_TAIL,
                            .state = LOG_LOSS_ACCEPTED};
    if (!log_loss_add(log, &tail)) return LOG_E_BUSY;
    if (log_loss_at(log, LOG_LOSS_EPOCHS) != NULL) {
        log->checkpoint.start = survey.start;
        log->logs->changed.start_offsets = true;
    }
    log_close_damaged(log);
    struct log_loss *head = log_loss_at(log, LOG_LOSS_HEAD);
    if (head != NULL) head->state = LOG_LOSS_ACCEPTED; /* A follower may still have the records. */
    log_loss_drop(log, LOG_LOSS_CORRUPT_TAIL);
    log->next_load = LOG_LOAD_ACCEPTING;
    log->checkpoint.recovery_point = MIN(log->checkpoint.recovery_point, survey.end);
    log->checkpoint.watermark = MIN(log->checkpoint.watermark, survey.end);
    (void)log_checkpoint_barrier(log->directory);
    log_recovery_require(log);
    return LOG_OK;
}

/* The holes between two segments, in one message. */
static void report_holes(const struct load *load)
{
    int64_t start = INT64_MAX;
    int64_t end = 0;
    for (uint32_t i = 0; i < load->found.count && !load->log->config.cleanup_compact; i++) {
        if (load->found.items[i].place != LOG_LOSS_HOLE) continue;
        start = MIN(start, load->found.items[i].start);
        end = MAX(end, load->found.items[i].end);
    }
    if (end == 0 || !load->log->configured) return;
    log_report(
        load->log,
        "is missing segments between offsets %lld and %lld in \"%s\"; see `dohle repair`" SEE_REPLICA_DAMAGED,
        (long long)start, (long long)end - 1, log_dir_path(load->log).text);
}

static void report_unproven_holes(const struct load *load)
{
    const struct log *log = load->log;
    struct offset_span holes = load->stored.unproven_holes;
    if (holes.end <= MAX(holes.start, log->local_start)) return;
    log_report(log,
               "has gaps between offsets %lld and %lld that an earlier release reported as missing "
               "records. They are not healed, because compaction can leave such gaps. If the topic "
               "was never compacted and another replica has the records, run "
               "`dohle repair %.*s %d --refetch --broker ID` for this broker" SEE_OFFSETS_MISSING,
               (long long)holes.start, (long long)holes.end - 1, (int)log->topic.size,
               (const char *)log->topic.data, log->partition);
}

void load_report_loss(const struct load *load)
{
    const struct log *log = load->log;
    report_holes(load);
    report_unproven_holes(load);
    if (load->unflushed_head.end > 0)
        log_report(
            log, "may have lost offsets %lld to %lld: its oldest segments are missing from \"%s\"",
            (long long)load->unflushed_head.start, (long long)load->unflushed_head.end - 1,
            log_dir_path(log).text);
    if (load->corrected_epochs.size_bytes > 0)
        log_report(log, "has corrected a flipped bit in \"%s\"",
                   log_path(log, CHECKPOINT_EPOCHS).text);
    if (load->plan.former_end > load->seen.watermark)
        log_report(
            log,
            "has lost offsets %lld to %lld or more: the log in \"%s\" was damaged after they were written",
            (long long)log->end, (long long)load->plan.former_end - 1, log_dir_path(log).text);
    else if (load->plan.marks_loss)
        log_report(log,
                   "has lost offsets %lld to %lld: the log in \"%s\" ends below its high "
                   "watermark; if it is a copy, check that it has the hidden journal files",
                   (long long)log->end, (long long)load->plan.former_end - 1,
                   log_dir_path(log).text);
    else if (load->plan.former_end > 0)
        log_report(log,
                   "ends at offset %lld, below its high watermark %lld: the last run acknowledged "
                   "records before it synced them",
                   (long long)log->end, (long long)load->plan.former_end);
    else if (load->seen.has_loss_marker)
        log_report(log, "may have lost acknowledged records from offset %lld on: it has \"%s\"",
                   (long long)log->end, log_path(log, LOSS_MARKER_NAME).text);
}
