/* remote_segment.c - see remote_segment.h. */
#include "core/tier/remote_segment.h"

/* The position of `epoch` in the lineage, or epoch_count. */
static uint32_t lineage_find(const struct remote_lineage *lineage, int32_t epoch)
{
    uint32_t low = 0;
    uint32_t high = lineage->epoch_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (lineage->epochs[middle].epoch < epoch)
            low = middle + 1;
        else
            high = middle;
    }
    bool found = low < lineage->epoch_count && lineage->epochs[low].epoch == epoch;
    return found ? low : lineage->epoch_count;
}

int64_t remote_segment_common_end(const struct remote_segment *segment,
                                  const struct remote_lineage *lineage)
{
    int64_t end = segment->offset_end;
    for (uint32_t i = segment->epoch_count; i-- > 0;) {
        int64_t start = MAX(segment->epochs[i].start, segment->offset_first);
        uint32_t at = lineage_find(lineage, segment->epochs[i].epoch);
        if (at < lineage->epoch_count) {
            int64_t own_end = lineage->log_end;
            if (at + 1 < lineage->epoch_count)
                own_end = MIN(own_end, lineage->epochs[at + 1].start);
            if (MAX(start, lineage->epochs[at].start) < MIN(end, own_end)) return MIN(end, own_end);
        }
        end = MIN(end, start);
    }
    return segment->offset_first;
}

int32_t remote_segment_epoch_at(const struct remote_segment *segment, int64_t offset)
{
    if (offset < segment->offset_first || offset >= segment->offset_end) return -1;
    for (uint32_t i = segment->epoch_count; i-- > 0;)
        if (segment->epochs[i].start <= offset) return segment->epochs[i].epoch;
    return -1;
}
