/* load_inspect.c - reads a log's files, in the order of Kafka's LogLoader, and changes none.
 *
 * 1. Check the topic ID, and list and open the segments.
 * 2. After an unclean shutdown, scan the batches from the recovery point on.
 * 3. Give the log the segments and offsets of the plan, and restore its epochs and producer state.
 *
 * The last step can meet more damage, so the plan is made again after it. */
#include <errno.h>

#include "log/format/bit_flip.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/recovery/load.h"

static int read_epochs(struct load *load)
{
    struct log *log = load->log;
    struct disk_bytes bytes;
    const char *path = load_path(load, CHECKPOINT_EPOCHS);
    int error = disk_read_whole(load->io, load->mem, path, CHECKPOINT_BYTES_MAX, &bytes);
    if (error < 0 && !load_may_rebuild(error)) return error;
    int flipped = error == 0 && bytes.size_bytes > 0 ? bit_flip_correct(load->io, path, &bytes) : 0;
    int result = LOG_E_DAMAGED; /* A file that ends before its second line is torn. */
    if (error == 0 && bytes.size_bytes >= strlen("0\n0\n"))
        result = log_load_epochs(log, load->mem, view_of(bytes.data, bytes.size_bytes));
    if (flipped > 0) {
        load->corrected_epochs = bytes;
        load->fixes |= LOAD_FIX_EPOCHS;
    } else {
        disk_free(load->mem, &bytes);
    }
    load->seen.epochs_invalid = result == LOG_E_DAMAGED;
    load->reload.keeps_epochs &= result == LOG_OK;
    if (result == LOG_OK && log->epochs.count > 0)
        load->seen.epochs_start = log->epochs.entries[0].start;
    if (io_is_shortage(flipped)) return flipped;
    return result == LOG_E_MEMORY ? -ENOMEM : 0;
}

/* NULL: no memory. */
static struct segment *add_segment(struct load *load, int64_t base)
{
    struct segment *segment = segment_new(load->mem, load->log, base);
    if (segment == NULL || segment_push(load->mem, load->log, segment)) return segment;
    log_segment_free(load->mem, segment);
    return NULL;
}

/* A segment that cannot be opened as it is, for example without its index, is recovered. So are all
 * later ones, to rebuild the producer state. */
static int open_segments(struct load *load)
{
    struct log *log = load->log;
    for (uint32_t i = 0; i < load->base_count; i++) {
        const struct load_base *at = &load->bases[i];
        if ((at->kinds & LOAD_LOG) == 0) continue;
        struct segment *segment = add_segment(load, at->base);
        if (segment == NULL) return -ENOMEM;
        int result = load_segment_open(load, segment, at);
        if (result < 0) return result;
        if (result == LOG_NOT_FOUND) {
            if (load->recover_from == INT64_MAX) log->recovery.index_errors++;
            load->recover_from = MIN(load->recover_from, at->base);
        }
    }
    return 0;
}

static bool has_snapshot(const struct load *load, int64_t base)
{
    return (load_base_at(load, base)->kinds & LOAD_SNAPSHOT) != 0;
}

/* A recovery point that was the log's end becomes the next segment's base by a roll. Sealing the
 * segment before it writes the snapshot at that base last; without it, its indexes may be missing.
 */
static uint32_t first_to_recover(const struct load *load)
{
    uint32_t at = log_segment_floor(load->log, load->recover_from);
    if (at == UINT32_MAX || at == 0) return 0;
    int64_t base = load->log->segments[at]->base;
    return base == load->seen.recovery_point && !has_snapshot(load, base) ? at - 1 : at;
}

/* A doubtful producer state must not replace the snapshots and transaction indexes. */
static bool stores_state(const struct load *load, load_boundary *at_boundary)
{
    return at_boundary != NULL && !load->replay.may_lack_transaction;
}

static int recover_segments(struct load *load, load_boundary *at_boundary)
{
    struct log *log = load->log;
    uint32_t at = first_to_recover(load);
    int64_t base = load->seen.recovered_base = log->segments[at]->base;
    int error = load_resume(load, log->segments[at]);
    load->seen.replayed_from = MAX(base, log->producers.offset_end);
    if (error == 0 && load->replay.resume_bytes == 0)
        error = load_producers_replay(load, log->producers.offset_end, base);
    if (error == 0 && at > 0 && stores_state(load, at_boundary))
        error = at_boundary(load, NULL, base);
    for (; at + 1 < log->segment_count && error == 0; at++) {
        struct segment *segment = log->segments[at];
        int64_t next_base = log->segments[at + 1]->base;
        /* A sealed segment has no torn write, and a voter must not go on without its records. */
        if (load->policy.kind == LOG_KIND_METADATA && has_snapshot(load, next_base))
            load->seen.recovery_point = MAX(load->seen.recovery_point, next_base);
        error = load_segment_recover(load, segment);
        if (error < 0 || load->seen.stop.kind != LOG_OBSTACLE_NONE) return error;
        error = load_check_segment_end(load, segment, next_base);
        if (error == 0) error = load_stop_at_unwritten_gap(load, at);
        if (error < 0 || load->seen.stop.kind != LOG_OBSTACLE_NONE) return error;
        if (stores_state(load, at_boundary)) error = at_boundary(load, segment, next_base);
        segment->sealed = true;
        index_unload(load->mem, &segment->offsets);
        index_unload(load->mem, &segment->times);
    }
    return error < 0 ? error : load_segment_recover(load, log_active(log));
}

static int read_files(struct load *load, load_boundary *at_boundary)
{
    int error = load_list(load);
    if (error == 0) error = load_read_losses(load);
    if (error == 0) error = read_epochs(load);
    if (error == 0) error = open_segments(load);
    if (error == 0) error = load_check_first_snapshot(load);
    if (error < 0 || load->recover_from == INT64_MAX || load->log->segment_count == 0) return error;
    return recover_segments(load, at_boundary);
}

/* ---- the log in memory ----------------------------------------------------------------------- */

static void drop_segments_above(struct load *load, int64_t base)
{
    struct log *log = load->log;
    while (log->segment_count > 0 && log_active(log)->base > base) {
        struct segment *segment = log->segments[--log->segment_count];
        struct load_base *at = load_base_at(load, segment->base);
        at->dropped = LOAD_ALL_KINDS;
        at->kinds = 0;
        load->dropped_bytes += segment->size_bytes;
        log_segment_free(load->mem, segment);
    }
}

/* Give the log one empty segment. */
static int restart(struct load *load)
{
    struct log *log = load->log;
    if (log->segment_count > 0) {
        drop_segments_above(load, -1);
        log_clear_epochs(log);
        log_clear_producers(log, load->plan.end);
    }
    struct segment *segment = add_segment(load, load->plan.end);
    if (segment == NULL) return -ENOMEM;
    segment->created_wall_ms = segment->modified_wall_ms = load->wall_ms;
    return 0;
}

static int restore_segments(struct load *load)
{
    struct log *log = load->log;
    const struct log_plan *plan = &load->plan;
    if (plan->action == LOG_ACTION_TRUNCATE) drop_segments_above(load, load->seen.stop.segment);
    int error = 0;
    if (plan->action == LOG_ACTION_RESTART)
        error = restart(load);
    else if (load->seen.epochs_invalid)
        error = load_epochs_rebuild(load);
    if (error < 0) return error;
    log->recovery.durable_lost = MAX(load->seen.recovery_point, plan->end) - plan->end;
    log_load_offsets(log, plan->start, plan->end);
    log->size_bytes = 0;
    for (uint32_t i = 0; i < log->segment_count; i++) {
        struct segment *segment = log->segments[i];
        assert(segment->journal.direct_bytes == 0); /* Also a truncation makes new segments. */
        segment_set_flushed(segment, log_segment_end(log, i));
        log->size_bytes += segment->size_bytes;
    }
    return 0;
}

/* A log without records keeps no epochs, so this is asked before the plan drops any. */
static int32_t epoch_at_end(const struct load *load)
{
    int32_t epoch = log_epoch_at(load->log, load->plan.end);
    bool was_emptied = load->stored.emptied_end == load->plan.end;
    return MAX(epoch, was_emptied ? load->stored.emptied_epoch : 0);
}

static int restore_state(struct load *load)
{
    struct log *log = load->log;
    log->emptied_epoch = epoch_at_end(load);
    int error = restore_segments(load);
    if (error < 0 || load->directory != LOAD_DIR_OWN) return error;
    error = load_verified_end(load);
    if (error == 0) error = load_read_loss_marker(load);
    if (error == 0) error = load_find_holes(load);
    if (error < 0) return error;
    log_truncate_epochs_from_end(log);
    if (log_plan_recovers(&load->seen) || log->kind == LOG_KIND_METADATA)
        error = load_epochs_extend(load);
    if (error < 0) return error;
    log_truncate_epochs_from_start(log);
    if (load->recover_from == INT64_MAX || log->size_bytes == 0) {
        log_clear_producers(log, 0);
        error = load_producers_snapshot(load, log->end);
        if (error == 0) error = load_producers_replay(load, log->producers.offset_end, log->end);
    }
    if (error == 0) error = load_restored_producers(load);
    if (error == 0) error = load_end_compacted_transactions(load);
    if (error == 0) error = load_unstable_transactions(load);
    if (load->recover_from == INT64_MAX)
        log_active(log)->resume_bytes = log_active(log)->size_bytes;
    return error;
}

/* The reading has gone on, because `dohle repair` chooses a replica by the records that it has. */
static void block_doubtful_replay(struct load *load)
{
    if (!load->replay.may_lack_transaction) return;
    load->seen.stop = load->replay.skipped;
    load->seen.stop.blocks_replay = true;
}

int load_inspect(struct load *load, load_boundary *at_boundary)
{
    struct log_evidence *seen = &load->seen;
    int error = load->directory == LOAD_DIR_ABSENT ? 0 : load_identify(load);
    if (load->directory == LOAD_DIR_FOREIGN) seen->checkpoint_start = -1;
    if (load->directory != LOAD_DIR_OWN)
        seen->recovery_point = seen->watermark = 0;
    else if (error == 0)
        error = read_files(load, at_boundary);
    if (error == 0) block_doubtful_replay(load);
    load->plan = log_plan_of(seen, load->policy);
    if (error == 0 && load->plan.action != LOG_ACTION_OFFLINE) error = restore_state(load);
    if (error < 0 && !seen->stop.blocks_replay) return error;
    block_doubtful_replay(load);

    struct log_plan restored = load->plan;
    seen->last_epoch = log_epoch_at(load->log, seen->end - 1);
    load->plan = log_plan_of(seen, load->policy);
    assert(load->plan.action == LOG_ACTION_OFFLINE ||
           (load->plan.action == restored.action && load->plan.end == restored.end));
    error = load_review_identity(load);
    return error < 0 ? error : load_collect_losses(load);
}
