/* repair_report.c - see repair_report.h. */
#include "core/replication/repair_report.h"

struct view repair_copy_write(struct arena *arena,
                              const struct replica_copy *copy,
                              uint64_t eligible)
{
    struct replica_report report = {
        .condition = (uint8_t)copy->condition,
        .eligible = eligible,
        .start = copy->start,
        .end = copy->end,
        .hole_start = copy->hole_start,
        .hole_end = copy->hole_end,
        .known_start = copy->known_start,
        .known_end = copy->known_end,
        .local_start = copy->local_start,
        .last_epoch = copy->last_epoch,
        .scrub_left_bytes = copy->scrub_left_bytes,
        .healed_ranges = copy->healed_ranges,
        .has_unaccepted_loss = copy->has_unaccepted_loss,
        .is_unidentified = copy->is_unidentified,
    };
    /* A negative end confirms no record, but readers take it for the largest offset. So it is sent
     * as an empty log that has lost its oldest records, which followers distrust. */
    if (copy->end < 0) {
        report.known_start = 0;
        report.start = report.end = 1;
    }
    return replica_report_encode(arena, &report);
}

/* So that sums fit. */
static int64_t bounded(int64_t offset)
{
    return (int64_t)MIN((uint64_t)offset, (uint64_t)INT64_MAX / 4);
}

/* A condition of a later release counts as one that needs that broker's log to explain it. */
bool repair_copy_read(struct view tags, struct replica_copy *copy, uint64_t *eligible)
{
    struct replica_report report;
    if (!replica_report_read(tags, &report)) return false;
    copy->condition =
        report.condition < COPY_CONDITIONS ? (enum copy_condition)report.condition : COPY_FAILED;
    copy->start = bounded(report.start);
    copy->end = bounded(report.end);
    copy->hole_start = bounded(report.hole_start);
    copy->hole_end = bounded(report.hole_end);
    copy->known_start = bounded(report.known_start);
    copy->known_end = bounded(report.known_end);
    copy->local_start = bounded(report.local_start);
    copy->last_epoch = report.last_epoch;
    copy->scrub_left_bytes = report.scrub_left_bytes;
    copy->healed_ranges = report.healed_ranges;
    copy->has_unaccepted_loss = report.has_unaccepted_loss;
    copy->is_unidentified = report.is_unidentified;
    *eligible = report.eligible;
    return true;
}
