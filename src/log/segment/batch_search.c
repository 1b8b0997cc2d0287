/* batch_search.c - see batch_search.h. */
#include "log/segment/batch_search.h"

int batch_search_run(struct scan *scan, struct batch_search *find)
{
    struct scan_offsets offsets = {find->least, find->end > 0 ? find->end : INT64_MAX,
                                   find->expect_last, find->verify ? find->offset : INT64_MAX};
    for (;;) {
        enum scan_result result = scan_next_verified(scan, &offsets);
        if (result == SCAN_FAILED) return scan_failure(scan);
        if (result == SCAN_END) return LOG_NOT_FOUND;
        if (result != SCAN_BATCH)
            return find->expect_last >= 0 ? BATCH_SEARCH_BAD_INDEX : LOG_E_DAMAGED;
        uint32_t size = batch_size(&scan->header);
        find->at_bytes = (uint32_t)(scan->at - size);
        find->batch_bytes = size;
        find->base_offset = scan->header.base_offset;
        find->last_offset = batch_last_offset(&scan->header);
        bool confirmed = find->expect_last < 0 || (find->base_offset <= find->expect_last &&
                                                   find->expect_last <= find->last_offset);
        find->expect_last = -1;
        if (find->by_position ? scan->at > find->position : find->last_offset >= find->offset)
            return confirmed ? LOG_OK : BATCH_SEARCH_UNCONFIRMED;
    }
}
