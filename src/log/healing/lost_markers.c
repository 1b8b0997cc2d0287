/* lost_markers.c - reconstructs the transaction markers of damaged offsets that get no batches,
 * because their loss is accepted or they are below the log start offset.
 *
 * Without its marker, a transaction would share the outcome of its producer's next one, or stay
 * open for ever. The transaction index names each abort. Any other transaction that is open before
 * the offsets and has ended by the end of the segment was committed. A missing segment has no
 * index, so its transactions are aborted: that hides committed records, but shows no aborted ones.
 *
 * Below the log start offset, a marker in the middle of a transaction does no harm: nobody reads
 * the records before it, and those after it keep their outcome. So a transaction that only may have
 * ended there gets one too, if an offset is left. */
#include <errno.h>

#include "log/format/batch_walk.h"
#include "log/format/names.h"
#include "log/healing/rewrite.h"
#include "log/partition/replay.h"

static bool is_aborted(const struct rewrite *job, const struct producer_txn *txn)
{
    for (uint32_t i = 0; i < job->aborted.count; i++) {
        struct index_txn entry = index_get_txn(&job->aborted, i);
        if (entry.producer_id == txn->producer_id && entry.offset_first <= txn->offset_first &&
            entry.offset_last > txn->offset_first)
            return true;
    }
    return false;
}

/* Whether the producer's first intact marker after the range is a commit. 1, 0 or -errno. */
static int commits_later(struct rewrite *job, const struct log_loss *range, int64_t producer_id)
{
    struct batch_walk walk = {.scan = &job->scan,
                              .base = job->source,
                              .end = job->end,
                              .sparse = true,
                              .size_bytes = job->size_bytes,
                              .at_bytes = range->end_bytes,
                              .next = range->end};
    job->scan.file = job->file;
    for (enum batch_walk_step step;
         job->file != NULL && (step = batch_walk_next(&walk)) != BATCH_WALK_END;) {
        struct batch_header header = job->scan.header;
        struct producer_marker marker;
        if (step == BATCH_WALK_FAILED) return (int)job->scan.error;
        if (step != BATCH_WALK_BATCH || header.magic < 2 || header.producer_id != producer_id ||
            (header.attributes & BATCH_CONTROL) == 0)
            continue;
        struct view batch = scan_batch(&job->scan);
        if (batch.null) return (int)job->scan.error;
        if (producers_marker(&header, batch, &marker) && marker.is_marker) return marker.commit;
    }
    return 0;
}

/* An open transaction that has ended in the range without an entry in the index. LOG_OK,
 * LOG_NOT_FOUND or -errno. */
static int find_unindexed(struct rewrite *job, const struct log_loss *range, int64_t *producer_id)
{
    struct producers after;
    if (list_empty(&job->producers.open)) return LOG_NOT_FOUND;
    producers_init(&after, job->scan.mem, 0);
    struct disk_path path =
        disk_join(job->folder.text, names_segment_file(job->end, ".snapshot").text);
    int loaded = replay_snapshot(job->scan.io, path.text, &after);
    int result = loaded < 0 ? loaded : LOG_NOT_FOUND;
    bool deleted = job->next < job->log_start;
    list_foreach (link, &job->producers.open) {
        const struct producer_txn *txn = container_of(link, struct producer_txn, link);
        if (loaded < 0 || (loaded != LOG_OK && !deleted)) break;
        const struct producer *later =
            loaded == LOG_OK ? producers_find(&after, txn->producer_id) : NULL;
        bool stays_open = later != NULL && later->txn_offset_first >= 0 &&
                          later->txn_offset_first <= txn->offset_first;
        if (stays_open || is_aborted(job, txn)) continue;
        int may_go_on = commits_later(job, range, txn->producer_id);
        if (may_go_on > 0 && (!deleted || result == LOG_OK)) continue;
        result = may_go_on < 0 ? may_go_on : LOG_OK;
        *producer_id = txn->producer_id;
        if (may_go_on <= 0) break;
    }
    producers_free(&after);
    return result;
}

int lost_markers_first(struct rewrite *job,
                       const struct log_loss *range,
                       int64_t end,
                       struct control_marker_batch *out)
{
    *out = (struct control_marker_batch){.base_offset = end};
    for (uint32_t i = job->aborted.count; i-- > 0;) {
        struct index_txn entry = index_get_txn(&job->aborted, i);
        if (entry.offset_last < job->next || entry.offset_last >= end) continue;
        out->base_offset = entry.offset_last;
        out->producer_id = entry.producer_id;
    }
    int64_t producer_id = BATCH_NO_PRODUCER;
    bool has_room = out->base_offset > job->next && (!job->inserts || end == range->end);
    int result = has_room ? find_unindexed(job, range, &producer_id) : LOG_NOT_FOUND;
    if (result < 0 || (result == LOG_NOT_FOUND && out->base_offset == end)) return result;
    if (result == LOG_OK) {
        out->base_offset = job->next;
        out->producer_id = producer_id;
        out->marker.commit = !job->inserts;
    }
    out->leader_epoch = epochs_at(&job->epochs, out->base_offset);
    const struct producer *producer = producers_find(&job->producers, out->producer_id);
    out->timestamp_ms = producer != NULL ? producer->timestamp_ms : job->max_time.max_timestamp_ms;
    if (producer == NULL) return LOG_OK;
    out->producer_epoch = producer->epoch;
    out->marker.coordinator_epoch = MAX(producer->coordinator_epoch, 0);
    return LOG_OK;
}
