/* restore_intact.c - copies exactly what the survey has found intact. Other damage is a failure. */
#include "copy/restore/restore_inside.h"
#include "record/control.h"

struct filter {
    struct archive_source from;
    struct copier_destination base, *to;
    struct restore *restore;
};

static bool is_wanted(struct archive_source *from, const struct backup_chunk *chunk)
{
    const struct restore *restore = container_of(from, struct filter, from)->restore;
    return chunk->end > restore_partition_of(restore, chunk)->stored->destination.position &&
           !restore_is_lost(restore, chunk);
}

static bool is_known_loss(struct archive_source *from, const struct backup_chunk *chunk)
{
    const struct restore *restore = container_of(from, struct filter, from)->restore;
    backup_foreach (hole, restore_partition_of(restore, chunk)->holes.ranges)
        if (hole->start <= chunk->start && chunk->end <= hole->end) return true;
    return false;
}

static enum copy_result write_markers(struct copier_destination *to,
                                      const struct restore_partition *partition,
                                      int64_t end)
{
    backup_foreach (each, partition->holes.doubtful) {
        int64_t offset = each->marker.offset;
        if (each->state != HOLE_NEW_MARKER || offset >= end ||
            offset < partition->stored->destination.position)
            continue;
        uint8_t bytes[CONTROL_MARKER_BYTES];
        struct backup_chunk chunk = {partition->topic->name, partition->index, .start = offset,
                                     .end = offset + 1};
        struct control_marker_batch marker = {.base_offset = offset,
                                              .producer_id = each->producer_id,
                                              .producer_epoch = (int16_t)each->epoch,
                                              .timestamp_ms = each->time_ms,
                                              .marker.commit = holes_commits(each)};
        control_marker_store(&marker, bytes);
        enum copy_result result = to->write(to, &chunk, view_of(bytes, sizeof(bytes)));
        if (result != COPY_OK) return result;
    }
    return COPY_OK;
}

static enum copy_result write_chunk(struct copier_destination *base,
                                    const struct backup_chunk *chunk,
                                    struct view batches)
{
    struct filter *filter = container_of(base, struct filter, base);
    const struct restore_partition *partition = restore_partition_of(filter->restore, chunk);
    enum copy_result result = write_markers(filter->to, partition, chunk->end);
    /* The first chunk of a later generation can reach back into a hole of the earlier one. */
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    backup_foreach (hole, partition->holes.ranges)
        while (hole->end > chunk->start && hole->end < MIN(chunk->end, partition->stored->end) &&
               batch_next(&scan, &header, &batch) && batch_last_offset(&header) < hole->end)
            batches = view_of(batch.data + batch.size,
                              (uint32_t)(batches.data + batches.size - batch.data) - batch.size);
    return result == COPY_OK ? filter->to->write(filter->to, chunk, batches) : result;
}

enum copy_result restore_copy_intact(struct restore *restore, struct copier_destination *to)
{
    struct filter filter = {restore->from, .base.write = write_chunk, .to = to, .restore = restore};
    filter.from.wants = is_wanted;
    if (restore->choice.accepts_loss) filter.from.accepts_loss = is_known_loss;
    restore->copier.destination = &filter.base;
    enum copy_result result = archive_source_copy(&filter.from, &restore->copier);
    restore->copier.destination = NULL;
    for (struct restore_partition *p = NULL;
         result == COPY_OK && (p = restore_next(restore, p)) != NULL;)
        result = write_markers(to, p, INT64_MAX);
    return result;
}
