/* lost_sequences.c - finds the producer sequences that end in damaged offsets below the log start
 * offset.
 *
 * No replica serves those batches, but a truncation or a move replays the segment. Without a
 * producer's last sequence, the log would then refuse its next batch. So an empty batch keeps that
 * sequence, as after compaction. It comes from the snapshot at the end of the segment, or from the
 * producer's next batch, which a truncation may remove. */
#include <errno.h>

#include "log/format/batch_walk.h"
#include "log/format/names.h"
#include "log/healing/rewrite.h"
#include "log/partition/replay.h"

static bool skips_sequences(const struct producer *producer, const struct batch_header *next)
{
    if (next->base_sequence <= 0 || next->producer_epoch < producer->epoch) return false;
    return next->producer_epoch > producer->epoch || producer->batch_count == 0 ||
           producer->batches[producer->batch_count - 1].sequence_last != next->base_sequence - 1;
}

/* `seen` has the producers whose next batch is known. An unknown producer may use any sequence. */
static int add_predecessor(struct rewrite *job, struct producers *seen, struct sink *out)
{
    const struct batch_header *next = &job->scan.header;
    if (next->magic < 2 || (next->attributes & BATCH_CONTROL) != 0) return 0;
    const struct producer *producer = producers_find(&job->producers, next->producer_id);
    if (producer == NULL || producers_find(seen, producer->id) != NULL) return 0;
    if (skips_sequences(producer, next)) {
        struct lost_sequence lost = {.producer_id = producer->id, .epoch = next->producer_epoch};
        lost.batch = (struct producer_batch){.offset_last = -1,
                                             .timestamp_ms = producer->timestamp_ms,
                                             .sequence_last = next->base_sequence - 1};
        sink_put(out, &lost, sizeof(lost));
    }
    return replay_batch(&job->scan, seen, NULL);
}

/* The search ends at a gap or at more damage, which could have had the sequences too. */
static int add_predecessors(struct rewrite *job, const struct log_loss *range, struct sink *out)
{
    struct batch_walk walk = {.scan = &job->scan,
                              .base = job->source,
                              .end = job->end,
                              .sparse = true,
                              .size_bytes = job->size_bytes,
                              .at_bytes = range->end_bytes,
                              .next = range->end};
    struct producers seen;
    producers_init(&seen, job->scan.mem, 0);
    job->scan.file = job->file;
    int error = 0;
    while (error == 0 && seen.map.count < job->producers.map.count) {
        int64_t offset = walk.next;
        enum batch_walk_step step = batch_walk_next(&walk);
        if (step == BATCH_WALK_FAILED) error = (int)job->scan.error;
        if (step != BATCH_WALK_BATCH || job->scan.header.base_offset != offset) break;
        error = add_predecessor(job, &seen, out);
    }
    producers_free(&seen);
    return error;
}

static int add_last_batches(struct rewrite *job, int64_t end, struct sink *out)
{
    struct producers after;
    producers_init(&after, job->scan.mem, 0);
    struct disk_path path =
        disk_join(job->folder.text, names_segment_file(job->end, ".snapshot").text);
    int result = replay_snapshot(job->scan.io, path.text, &after);
    struct map_node *node = NULL;
    while (result == LOG_OK && (node = map_next(&after.map, node)) != NULL) {
        const struct producer *producer = container_of(node, struct producer, node);
        struct lost_sequence lost = {producer->id, producer->epoch, producer->batches[0]};
        if (producer->batch_count > 0 && lost.batch.offset_last >= job->next &&
            lost.batch.offset_last < end)
            sink_put(out, &lost, sizeof(lost));
    }
    producers_free(&after);
    return MIN(result, 0);
}

int lost_sequences_find(struct rewrite *job,
                        const struct log_loss *range,
                        int64_t end,
                        struct sink *out)
{
    int error = add_last_batches(job, end, out);
    if (error == 0 && job->file != NULL && end == range->end)
        error = add_predecessors(job, range, out);
    return out->fault == SINK_OK ? error : -ENOMEM;
}

bool lost_sequences_take(struct sink *list, int64_t end, struct lost_sequence *out)
{
    uint8_t *first = NULL;
    for (uint32_t at = 0; at < list->size_bytes; at += sizeof(*out)) {
        struct lost_sequence lost;
        memcpy(&lost, list->data + at, sizeof(lost));
        if (lost.batch.offset_last >= end) continue;
        end = lost.batch.offset_last;
        first = list->data + at;
        *out = lost;
    }
    if (first == NULL) return false;
    list->size_bytes -= sizeof(*out);
    memmove(first, list->data + list->size_bytes, sizeof(*out));
    return true;
}
