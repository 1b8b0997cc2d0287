/* unaccepted.c - see unaccepted.h and log/log_unaccepted.h. */
#include "log/partition/loss/unaccepted.h"

#include "gen/problems.h"
#include "log/log_missing_head.h"
#include "log/partition/loss/loss.h"

static const enum partition_state_kind line_kinds[UNACCEPTED_KINDS] = {
    [UNACCEPTED_HEAD] = PARTITION_STATE_LOST_HEAD,
    [UNACCEPTED_TAIL] = PARTITION_STATE_LOST_TAIL,
    [UNACCEPTED_SEGMENTS] = PARTITION_STATE_LOST_SEGMENTS,
    [UNACCEPTED_DIRECTORY] = PARTITION_STATE_LOST_DIRECTORY,
    [UNACCEPTED_COPIED] = PARTITION_STATE_LOST_ON_LEADER,
};

static const struct unaccepted_losses *losses_of(const struct log *log)
{
    static const struct unaccepted_losses none;
    return log->losses == NULL ? &none : &log->losses->unaccepted;
}

static bool has_any(const struct unaccepted_losses *losses)
{
    for (uint32_t kind = 0; kind < UNACCEPTED_KINDS; kind++)
        if (losses->of[kind].present) return true;
    return false;
}

struct unaccepted_loss log_unaccepted_loss(const struct log *log, enum unaccepted_kind kind)
{
    return losses_of(log)->of[kind];
}

bool log_unaccepted_exists(const struct log *log)
{
    return has_any(losses_of(log));
}

int64_t log_unaccepted_next_offset(const struct log *log)
{
    return MAX(losses_of(log)->next_offset, losses_of(log)->of[UNACCEPTED_TAIL].end);
}

/* Until the batch that covers those offsets is flushed, a crash would forget them. */
static bool needs_next_offset(const struct log *log)
{
    return log_is_loaded(log) && losses_of(log)->next_offset > log->flushed;
}

/* ---- the state file -------------------------------------------------------------------------- */

void unaccepted_losses_read(struct unaccepted_losses *losses, struct partition_state_line line)
{
    for (uint32_t kind = 0; kind < UNACCEPTED_KINDS; kind++) {
        if (line.kind != line_kinds[kind]) continue;
        losses->of[kind] = (struct unaccepted_loss){true, line.first, MAX(line.first, line.second)};
        return;
    }
    if (line.kind == PARTITION_STATE_NEXT_OFFSET) {
        losses->next_offset = MAX(line.second, 0);
        return;
    }
    assert(line.kind == PARTITION_STATE_REUSE_EPOCH);
    losses->reuse_epoch = line.second > INT32_MAX ? 0 : (int32_t)MAX(line.second, 0);
}

bool log_unaccepted_has_lines(const struct log *log)
{
    return log_unaccepted_exists(log) || needs_next_offset(log);
}

void unaccepted_losses_print(const struct unaccepted_losses *losses,
                             int64_t flushed,
                             struct sink *text)
{
    if (losses->next_offset > flushed)
        partition_state_print(text, (struct partition_state_line){PARTITION_STATE_NEXT_OFFSET, 0,
                                                                  losses->next_offset});
    for (uint32_t kind = 0; kind < UNACCEPTED_KINDS; kind++) {
        struct unaccepted_loss loss = losses->of[kind];
        if (loss.present)
            partition_state_print(
                text, (struct partition_state_line){line_kinds[kind], loss.start, loss.end});
    }
    if (losses->of[UNACCEPTED_TAIL].present)
        partition_state_print(text, (struct partition_state_line){PARTITION_STATE_REUSE_EPOCH, 0,
                                                                  losses->reuse_epoch});
}

static void store(struct log *log)
{
    log->losses->unaccepted.changes++;
    if (!log_state_store(log)) log_state_changed(log);
}

void log_unaccepted_store_again(struct log *log)
{
    if (!log_unaccepted_has_lines(log)) return;
    log->losses->unaccepted.changes++;
    log_state_changed(log);
}

bool log_unaccepted_is_unstored(const struct log *log)
{
    return losses_of(log)->changes != losses_of(log)->stored_changes;
}

/* Recovery can load a log long before the metadata says whether it has other replicas. */
int64_t log_unaccepted_recovery_point(const struct log *log)
{
    const struct log_loss *tail = log_loss_at(log, LOG_LOSS_TAIL);
    if (tail == NULL || !log_is_loaded(log) || tail->start != log->written ||
        tail->start == tail->end || log->truncation.task != NULL)
        return 0;
    bool unrecorded = !log->configured && log->kind == LOG_KIND_REPLICA && log_lacks_tail(log);
    bool unstored = losses_of(log)->of[UNACCEPTED_TAIL].present && log_unaccepted_is_unstored(log);
    return unrecorded || unstored ? tail->end : 0;
}

/* Only their leader epoch tells restored records from new ones at the same offsets. */
static bool is_restored(const struct log *log, enum unaccepted_kind kind)
{
    struct unaccepted_loss loss = log_unaccepted_loss(log, kind);
    if (loss.start == loss.end || log->segment_count == 0) return false;
    if (kind == UNACCEPTED_HEAD)
        return log->segments[0]->base <= loss.start && log->end >= loss.end;
    int32_t epoch = log->end >= loss.end ? log_epoch_at(log, loss.end - 1) : -1;
    return epoch >= 0 && epoch < losses_of(log)->reuse_epoch;
}

bool log_unaccepted_adopt(struct log *log, const struct unaccepted_losses *stored)
{
    if (losses_of(log)->changes > 0) return true; /* Memory is newer. */
    if (!has_any(stored) && stored->next_offset == 0) return true;
    if (!log_losses_reserve(log, 1)) return false;
    int64_t next_offset = MAX(stored->next_offset, losses_of(log)->next_offset);
    log->losses->unaccepted = *stored;
    log->losses->unaccepted.next_offset = next_offset;
    for (enum unaccepted_kind kind = UNACCEPTED_HEAD; kind <= UNACCEPTED_TAIL; kind++) {
        if (!is_restored(log, kind)) continue;
        log->losses->unaccepted.of[kind] = (struct unaccepted_loss){0};
        log->losses->unaccepted.changes++;
        log_state_changed(log);
    }
    return true;
}

/* ---- changes --------------------------------------------------------------------------------- */

static void merge(struct unaccepted_loss *into, struct unaccepted_loss loss)
{
    if (!loss.present) return;
    assert(loss.start <= loss.end);
    into->start = into->present ? MIN(into->start, loss.start) : loss.start;
    into->end = MAX(into->end, loss.end);
    into->present = true;
}

/* A loss marker alone proves nothing, but the checkpointed high watermark beside it does. Indexes
 * without their segment are listed as a certain tail that is empty, wherever they were. */
static struct unaccepted_losses find_losses(const struct log *log)
{
    struct unaccepted_losses found = {0};
    const struct log_loss *tail = log_lacks_tail(log) ? log_loss_at(log, LOG_LOSS_TAIL) : NULL;
    int64_t known_end = tail == NULL ? 0 : MAX(tail->end, log->checkpoint.watermark);
    bool is_short = tail != NULL && known_end > tail->start;
    bool has_orphans = tail != NULL && !is_short && tail->state == LOG_LOSS_CERTAIN;
    /* A check drops the holes of a compacted log. */
    bool reports_holes = !log->config.cleanup_compact && log_damaged_range(log, 0) != NULL;
    if (is_short)
        found.of[UNACCEPTED_TAIL] = (struct unaccepted_loss){true, tail->start, known_end};
    if (log_lacks_head(log) || (has_orphans && log_may_lack_head(log)))
        found.of[UNACCEPTED_HEAD] =
            (struct unaccepted_loss){true, log_known_start(log), log->start};
    else if (has_orphans && !log->config.remote_storage && !reports_holes)
        found.of[UNACCEPTED_SEGMENTS].present = true;
    return found;
}

void log_unaccepted_record(struct log *log)
{
    assert(log_is_loaded(log));
    struct unaccepted_losses found = find_losses(log);
    if (has_any(&found) || needs_next_offset(log)) {
        assert(log->losses != NULL);
        for (uint32_t kind = 0; kind < UNACCEPTED_KINDS; kind++)
            merge(&log->losses->unaccepted.of[kind], found.of[kind]);
        log->modified = true; /* The shutdown replaces the evidence, so it is not found again. */
        store(log);
    }
    if (log_unaccepted_exists(log))
        log_report(
            log,
            "goes on without its lost records, and reports them until the loss is accepted" SEE_RECORDS_LOST);
}

void log_unaccepted_skip_to(struct log *log, int64_t offset)
{
    if (offset <= losses_of(log)->next_offset || !log_losses_reserve(log, 1)) return;
    log->losses->unaccepted.next_offset = offset;
    if (needs_next_offset(log)) store(log);
}

void log_unaccepted_store_skip(struct log *log)
{
    if (!needs_next_offset(log)) return;
    log->modified = true;
    store(log);
}

void log_unaccepted_record_directory(struct log *log)
{
    assert(!log->has_dir);
    if (!log_losses_reserve(log, 1)) return;
    log->losses->unaccepted.of[UNACCEPTED_DIRECTORY].present = true;
    log_unaccepted_store_again(log);
}

void log_unaccepted_inherit(struct log *log)
{
    if (log_unaccepted_exists(log) || !log_losses_reserve(log, 1)) return;
    log->losses->unaccepted.of[UNACCEPTED_COPIED].present = true;
    log_unaccepted_store_again(log);
}

void log_unaccepted_begin_epoch(struct log *log, int32_t epoch)
{
    struct unaccepted_loss tail = log_unaccepted_loss(log, UNACCEPTED_TAIL);
    if (!tail.present || log->end != tail.start || losses_of(log)->reuse_epoch == epoch) return;
    log->losses->unaccepted.reuse_epoch = epoch;
    store(log);
}

void log_unaccepted_clear(struct log *log)
{
    if (!log_unaccepted_exists(log)) return;
    struct unaccepted_losses *losses = &log->losses->unaccepted;
    *losses = (struct unaccepted_losses){.next_offset = log_unaccepted_next_offset(log),
                                         .changes = losses->changes,
                                         .stored_changes = losses->stored_changes};
    store(log);
    (void)log_checkpoint_barrier(log->directory); /* The old recovery point is evidence too. */
    log_report(log, "no longer reports its lost records: the loss was accepted");
}
