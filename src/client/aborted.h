/* aborted.h - which batches of a read_committed Fetch response belong to aborted transactions. */
#pragma once

#include "gen/fetch_response.h"

/* Call it for each transactional batch of the partition, in order. A marker is not aborted itself,
 * and removes its transaction from the response's list. */
static inline bool aborted_batch(struct fetch_response_partition_data *partition,
                                 int64_t producer_id,
                                 int64_t base_offset,
                                 bool is_marker)
{
    for (int32_t i = 0; i < partition->aborted_transactions.count; i++) {
        struct fetch_response_aborted_transaction *aborted =
            &partition->aborted_transactions.items[i];
        if (aborted->producer_id != producer_id || aborted->first_offset > base_offset) continue;
        if (!is_marker) return true;
        aborted->first_offset = INT64_MAX;
    }
    return false;
}
