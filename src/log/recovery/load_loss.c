/* load_loss.c - finds acknowledged records that a log has lost above its recovery point. */
#include <errno.h>

#include "log/format/loss_marker.h"
#include "log/log_missing_head.h"
#include "log/log_repair.h"
#include "log/partition/partition_dir.h"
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

int load_read_missing_head(struct load *load)
{
    if (!load->has_missing_file) return 0;
    int error =
        missing_segments_read(load->io, load->mem, load_path(load, NULL), &load->missing_segments);
    load->missing_unknown = error == -EBADMSG;
    if (error == 0 || load->missing_unknown) return 0;
    (void)load_path(load, MISSING_SEGMENTS_NAME); /* For the message. */
    return error;
}

/* The log start offset according to the stored leader epochs and the checkpoint. */
static int64_t stored_start(const struct load *load)
{
    const struct log *log = load->log;
    int64_t base = log->segments[0]->base;
    /* A young log may have crashed before it stored any epoch. */
    int64_t first = load->unclean && load->epochs_rebuild ? 0 : load->epochs_start;
    if (first < 0) first = load->missing_segments.end > 0 ? load->missing_segments.end : base;
    /* The retention of Kafka and of earlier releases may not have stored the epochs, but leaves
     * .deleted files. Compaction leaves them too. */
    if (load->deleted_max >= first && log->checkpoint.cleaner <= 0) first = base;
    return MAX(first, log->checkpoint.start);
}

/* A recovery point of 0 accepts the loss, as log_accept_damage() does. */
void load_note_missing_head(const struct load *load)
{
    struct log *log = load->log;
    if (log->kind != LOG_KIND_REPLICA || log->modified) return;
    int64_t base = log->segments[0]->base;
    /* Too early a start only causes a comparison with the other replicas. */
    const struct missing_segments *known =
        load->missing_unknown ? &(struct missing_segments){0, base} : &load->missing_segments;
    if (load->missing_unknown && base > 0)
        log_report(log,
                   "cannot read \"%s\"; it assumes that other replicas may still have offsets "
                   "below %lld",
                   log_path(log, MISSING_SEGMENTS_NAME).text, (long long)base);
    int64_t stored = stored_start(load);
    /* Otherwise the log has been cut since the file was written. */
    bool applies = known->end > 0 && stored <= known->end && known->end <= base;
    int64_t start = applies ? MAX(known->start, log->checkpoint.start) : stored;
    bool current = applies && !load->missing_unknown && known->start == start && known->end == base;
    log->missing_head.file = current                  ? LOG_FILE_CURRENT
                             : load->has_missing_file ? LOG_FILE_OUTDATED
                                                      : LOG_FILE_ABSENT;
    bool found = applies || stored < base;
    log->missing_head.start = found ? start : 0;
    log->missing_head.end = found ? base : 0;
    log->missing_head.certain = stored < base && load->epochs_start >= 0 && log->directory->clean &&
                                !load->unclean && load->recovery_point > 0;
    log->missing_head.maybe_tiered = log->checkpoint.start >= 0;
}

int log_accept_damage(struct log *log)
{
    assert(log_failure(log) == LOG_E_DAMAGED);
    if (log->holds > 0 || log->move != NULL || !log_job_may_start(log, LOG_JOB_SHUTDOWN) ||
        log_job_is_running(log, LOG_JOB_COMPACTION) || !list_empty(&log->names))
        return LOG_E_BUSY;
    struct log_survey survey = log_survey(log);
    int64_t end = survey.end;
    log->damage.empty_base = !log->damage.corrupt && end < log->end ? log->end : 0;
    if (log->lost_epochs && !log->damage.corrupt) {
        log->checkpoint.start = survey.start;
        log->logs->changed.start_offsets = true;
    }
    log_close(log);
    log_set_state(log, LOG_CLOSED);
    log->missing_head.certain = false; /* A follower that returns may still have those records. */
    log->error = LOG_OK;
    log->lost_end = 0;
    log->marked_lost = log->damage.corrupt = false;
    log->modified = log->damage.accepted = true;
    log->checkpoint.recovery_point = MIN(log->checkpoint.recovery_point, end);
    log->checkpoint.watermark = MIN(log->checkpoint.watermark, end);
    (void)log_checkpoint_barrier(log->directory);
    log_recovery_require(log);
    return LOG_OK;
}

void load_report_loss(const struct load *load)
{
    const struct log *log = load->log;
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
