/* remote_history.c - see remote_history.h. */
#include "core/tier/remote_history.h"

size_t remote_history_capacity(const struct remote_index *index)
{
    size_t capacity = 1;
    for (uint32_t i = 0; i < remote_index_count(index); i++)
        capacity += remote_index_at(index, i)->epoch_count;
    return capacity;
}

/* Add the segment's epochs of the offsets from `from` on. False: they are out of order. */
static bool extend(struct remote_history *history,
                   const struct remote_segment *segment,
                   int64_t from)
{
    int64_t limit = MIN(segment->offset_end, history->end);
    for (uint32_t i = 0; i < segment->epoch_count; i++) {
        struct remote_epoch entry = {MAX(segment->epochs[i].start, from), segment->epochs[i].epoch};
        int64_t end = i + 1 < segment->epoch_count ? segment->epochs[i + 1].start : limit;
        if (entry.start >= MIN(end, limit)) continue;
        int32_t last = history->count == 0 ? -1 : history->epochs[history->count - 1].epoch;
        if (entry.epoch < MAX(last, 0) || entry.epoch > history->next_epoch) return false;
        if (entry.epoch > last) history->epochs[history->count++] = entry;
        from = end;
    }
    return true;
}

bool remote_history_derive(const struct remote_index *index, struct remote_history *history)
{
    int64_t covered = history->start;
    history->count = 0;
    for (uint32_t i = 0; i < remote_index_count(index); i++) {
        const struct remote_segment *segment = remote_index_at(index, i);
        if (segment->offset_first >= history->end) break;
        if (!remote_index_readable(segment) || segment->offset_end <= history->start) continue;
        struct remote_lineage known = {history->epochs, history->count, covered};
        if (history->count > 0 &&
            remote_segment_common_end(segment, &known) != MIN(covered, segment->offset_end))
            return false;
        if (!extend(history, segment, MAX(covered, segment->offset_first))) return false;
        covered = MIN(MAX(covered, segment->offset_end), history->end);
    }
    /* Segments below the first epoch would be deleted, so a lack of their metadata must not decide.
     */
    return history->count > 0 && covered == history->end &&
           history->epochs[0].start <= MAX(history->start, history->removed_end);
}
