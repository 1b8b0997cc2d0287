/* batch_count.h - the number of records that a Produce request has for one partition. */
#pragma once

#include "record/batch.h"

/* Safe for any bytes, but meaningful only if the log accepts them. A compressed message of an old
 * format counts as one. */
static inline uint32_t batch_count_records(struct view records)
{
    if (records.size >= BATCH_HEADER_BYTES && records.data[BATCH_AT_MAGIC] == 2)
        return load_be32(records.data + BATCH_AT_RECORD_COUNT);
    uint32_t count = 0;
    for (uint64_t at = 0; at + BATCH_FRAME_BYTES <= records.size; count++)
        at += BATCH_FRAME_BYTES + (uint64_t)load_be32(records.data + at + BATCH_AT_LENGTH);
    return count;
}
