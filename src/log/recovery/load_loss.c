/* load_loss.c - gathers the evidence of lost records, and gives the log what evidence.h makes of
 * it. */
#include <errno.h>

#include "gen/problems.h"
#include "log/format/loss_marker.h"
#include "log/format/partition_state.h"
#include "log/log_repair.h"
#include "log/partition/loss/loss.h"
#include "log/partition/partition_dir.h"
#include "log/recovery/evidence.h"
#include "log/recovery/load.h"
#include "log/recovery/recovery.h"

int load_check_loss(struct load *load)
{
    const struct log *log = load->log;
    if (log->kind == LOG_KIND_METADATA || log->kind == LOG_KIND_FUTURE) return 0;
    const char *folder = load_path(load, NULL);
    if (load->has_loss_marker) {
        int applies = loss_marker_applies(load->io, load->mem, folder);
        if (applies < 0) return applies;
        load->marked_lost = applies > 0 && !load->accepts_damage;
        if (!load->marked_lost) (void)!loss_marker_remove(load->io, folder);
    }
    /* A log that ends below its recovery point is reported and remembered by that. */
    if (!load->found_at_start || load->end >= log->checkpoint.watermark ||
        load->end < load->recovery_point)
        return 0;
    load->lost_watermark = log->checkpoint.watermark;
    if (!log->directory->durable_watermarks) return 0;
    /* The next checkpoint lowers the high watermark, perhaps before the replica is opened. */
    load->marked_lost = true;
    struct log_tail tail;
    int error = log_tail_find(load->io, folder, &tail);
    if (error == 0) error = loss_marker_write(load->io, folder, tail);
    return disk_is_full(error) ? 0 : error;
}

int load_store_emptied(struct load *load, int64_t start)
{
    if (load->log->kind != LOG_KIND_REPLICA || load->accepts_damage) return 0;
    struct sink text;
    sink_init(&text, load->mem, UINT32_MAX);
    partition_state_print(&text, (struct partition_state_line){PARTITION_STATE_EMPTIED, 0, start});
    int error = text.fault != SINK_OK ? -ENOMEM
                                      : disk_replace(load->io, load_path(load, NULL),
                                                     PARTITION_STATE_NAME, sink_view(&text));
    sink_free(&text);
    return disk_is_full(error) ? 0 : error;
}

static int read_missing_file(struct load *load, const char *name)
{
    return missing_segments_read(load->io, load->mem, load_path(load, name),
                                 &load->missing_segments);
}

/* A copy that ends elsewhere than at the first segment may be outdated. */
static int read_missing_copy(struct load *load)
{
    int result = read_missing_file(load, MISSING_SEGMENTS_COPY_NAME);
    if (result < 0) return result;
    for (uint32_t i = 0; i < load->base_count; i++)
        if ((load->bases[i].kinds & LOAD_LOG) != 0)
            return load->bases[i].base == load->missing_segments.end ? 0 : -EBADMSG;
    return -EBADMSG;
}

int load_read_missing_head(struct load *load)
{
    if (!load->has_missing_file) return 0;
    int result = read_missing_file(load, MISSING_SEGMENTS_NAME);
    load->missing_damaged = result != 0;
    if (disk_is_unreadable(result)) result = read_missing_copy(load);
    load->missing_unknown = disk_is_unreadable(result); /* Also -EBADMSG, for an invalid one. */
    return load->missing_unknown ? 0 : MIN(result, 0);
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
    if (line.kind == PARTITION_STATE_HELD) return 0;
    if (line.kind == PARTITION_STATE_SCRUBBED) {
        load->scrubbed_wall_ms = line.first;
        load->scrub_offset = MAX(line.second, -1);
        return 0;
    }
    if (line.kind == PARTITION_STATE_SCRUB_END) {
        load->scrub_end = MAX(line.second, 0);
        return 0;
    }
    if (line.kind == PARTITION_STATE_EMPTIED) {
        load->was_emptied = line.second == load->end && load->log->size_bytes == 0;
        return 0;
    }
    if (line.kind == PARTITION_STATE_SPARSE) {
        load->sparse_end = MIN(line.second, load->end);
        return 0;
    }
    int64_t start = MAX(line.first, load->log->segments[0]->base);
    int64_t end = MIN(line.second, load->end);
    if (start >= end) return 0;
    return load_suspect(
        load, (struct log_loss){.start = start,
                                .end = end,
                                .place = line.kind == PARTITION_STATE_HOLE ? LOG_LOSS_HOLE
                                                                           : LOG_LOSS_CORRUPT,
                                .unreadable = line.kind == PARTITION_STATE_UNREADABLE});
}

static struct log_evidence evidence_of(const struct load *load)
{
    const struct log *log = load->log;
    int64_t base = log->segments[0]->base;
    return (struct log_evidence){
        .start = log->start,
        .local_start = log->local_start,
        .first_base = base,
        .end = load->end,
        .last_epoch = log_epoch_at(log, load->end - 1),
        .corrupt = load->damaged,
        .recovery_point = load->recovery_point,
        .watermark = log->checkpoint.watermark,
        .checkpoint_start = log->checkpoint.start,
        .cleaner = log->checkpoint.cleaner,
        .clean = load->after_clean_shutdown,
        .unclean = load->unclean,
 /* If the log knows of a missing head, this process has written the file. */
        .after_other_server =
            log->directory->after_other_server && log_loss_at(log, LOG_LOSS_HEAD) == NULL,
        .accepted = load->accepts_damage,
        .head_is_known = load->head_is_known,
        .has_loss_marker = load->marked_lost,
        .epochs_invalid = load->epochs_rebuild,
        .epochs_start = load->epochs_start,
 /* Too early a start only causes a comparison with the other replicas. */
        .missing =
            load->missing_unknown ? (struct missing_segments){0, base}
               : load->missing_segments,
        .deleted_max = load->deleted_max,
        .lacks_snapshot = load->lost_snapshot,
        .lacks_segments = load->lacks_segments && load->end > 0,
    };
}

int load_judge(struct load *load)
{
    int error = 0;
    if (load->has_state_file && !load->head_is_known)
        error = partition_state_read(load->io, load->mem, log_dir_path(load->log).text,
                                     take_state_line, load);
    struct log_evidence evidence = evidence_of(load);
    struct log_verdict verdict = log_losses_of(&evidence);
    load->missing_is_current = verdict.missing_is_current && !load->missing_damaged;
    for (uint32_t i = 0; i < verdict.count && error == 0; i++)
        if (!loss_list_add(load->mem, &load->found, &verdict.losses[i])) error = -ENOMEM;
    return error;
}

static void adopt_head(const struct load *load)
{
    struct log *log = load->log;
    int64_t base = log->segments[0]->base;
    log_loss_drop(log, LOG_LOSS_HEAD);
    log->missing_file = load->has_missing_file ? LOG_FILE_OUTDATED : LOG_FILE_ABSENT;
    if (load->missing_is_current) log->missing_file = LOG_FILE_CURRENT;
    if (load->missing_unknown && base > 0)
        log_report(log,
                   "cannot read \"%s\"; it assumes that other replicas may still have offsets "
                   "below %lld",
                   log_path(log, MISSING_SEGMENTS_NAME).text, (long long)base);
    if (load->missing_damaged && !load->missing_unknown)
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
        loss->end = MIN(loss->end, load->end);
        if (loss->start >= load->end || (load->seeks_holes && loss->place == LOG_LOSS_HOLE))
            loss_list_remove(list, loss);
    }
}

bool load_adopt_losses(const struct load *load)
{
    struct log *log = load->log;
    if (load->found.count > 0 && !log_losses_reserve(log, load->found.count)) return false;
    if (!load->head_is_known) adopt_head(load);
    if (load->scrubbed_wall_ms > 0 || load->scrub_offset >= 0) {
        log->scrub.done_wall_ms = MAX(log->scrub.done_wall_ms, load->scrubbed_wall_ms);
        if (list_empty(&log->scrub.link)) {
            log->scrub.offset = load->scrub_offset;
            log->scrub.end = load->scrub_end;
        }
    }
    log->scrub.sparse_end = MIN(MAX(log->scrub.sparse_end, load->sparse_end), load->end);
    log->scrub.held = load->held;
    log->scrub.unreplayed_end = MAX(log->scrub.unreplayed_end, load->unreplayed_end);
    if (log->losses == NULL) return true;
    log_loss_drop(log, LOG_LOSS_CORRUPT_TAIL);
    log_loss_drop(log, LOG_LOSS_EPOCHS);
    log_loss_drop(log, LOG_LOSS_SNAPSHOT);
    if (load->accepts_damage) log_loss_drop(log, LOG_LOSS_TAIL);
    drop_outdated_ranges(load);
    log->losses->intact_start = MIN(MAX(log->segments[0]->base, log->checkpoint.start), load->end);
    for (uint32_t i = 0; i < load->found.count; i++) {
        const struct log_loss *loss = &load->found.items[i];
        bool listed = log_loss_is_range(loss) && log_has_damage(log, loss->start, loss->end);
        if (!listed) (void)log_loss_add(log, loss);
    }
    struct log_loss *snapshot = log_loss_at(log, LOG_LOSS_SNAPSHOT);
    if (snapshot != NULL && load->accepts_damage) snapshot->state = LOG_LOSS_ACCEPTED;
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

void load_report_loss(const struct load *load)
{
    const struct log *log = load->log;
    report_holes(load);
    if (load->epochs_flipped)
        log_report(log, "has corrected a flipped bit in \"%s\"",
                   log_path(log, CHECKPOINT_EPOCHS).text);
    if (load->lost_watermark > 0 && log->directory->durable_watermarks)
        log_report(log,
                   "has lost offsets %lld to %lld: the log in \"%s\" ends below its high "
                   "watermark; if it is a copy, check that it has the hidden journal files",
                   (long long)log->end, (long long)load->lost_watermark - 1,
                   log_dir_path(log).text);
    else if (load->lost_watermark > 0)
        log_report(log,
                   "ends at offset %lld, below its high watermark %lld: the last run acknowledged "
                   "records before it synced them",
                   (long long)log->end, (long long)load->lost_watermark);
    else if (load->marked_lost)
        log_report(log, "may have lost acknowledged records from offset %lld on: it has \"%s\"",
                   (long long)log->end, log_path(log, LOSS_MARKER_NAME).text);
}
