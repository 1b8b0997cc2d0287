/* remote_orphan.c - see remote_orphan.h.
 *
 * A node that was restored from a backup reuses offsets and leader epochs, and its log start offset
 * passes records that it never had. So neither says anything about an unrecorded segment. */
#include "core/tier/remote_orphan.h"

/* The offset up to which `copy` has the segment's records from `offset` on. */
static int64_t held_until(const struct remote_orphan_query *query,
                          const struct remote_segment *copy,
                          int64_t offset)
{
    const struct remote_segment *segment = query->segment;
    if (offset < copy->offset_first || offset >= copy->offset_end) return offset;
    if (query->kind == REMOTE_ORPHAN_UNRECORDED)
        return query->compare(query->context, copy, offset);
    struct remote_lineage lineage = {segment->epochs, segment->epoch_count, segment->offset_end};
    return MAX(offset, remote_segment_common_end(copy, &lineage));
}

int64_t remote_orphan_needed_offset(const struct remote_orphan_query *query)
{
    int64_t offset = query->segment->offset_first;
    int64_t end = REMOTE_ORPHAN_NONE;
    if (query->kind == REMOTE_ORPHAN_DELETED) {
        offset = MAX(offset, query->log_start);
        end = query->segment->offset_end;
    }
    while (offset < end) {
        int64_t before = offset;
        for (uint32_t i = 0; i < query->copy_count && offset < end; i++)
            offset = held_until(query, query->copies[i], offset);
        if (offset == before) return offset;
    }
    return REMOTE_ORPHAN_NONE;
}
