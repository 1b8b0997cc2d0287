/* batch_compare.h - compares a batch with a copy that may have been compacted differently. */
#pragma once

#include "record/batch.h"

enum batch_comparison {
    BATCH_COPY_SAME,    /* The copy has the batch's last record, and no record that differs. */
    BATCH_COPY_OTHER,   /* They were not produced as the same batch. */
    BATCH_COPY_UNKNOWN, /* Neither could be shown. */
};

/* Both are whole batches with valid CRCs, and their offsets overlap. The result is unknown if the
 * copy lacks the last record, if a differing batch is older than magic 2, or if decompression fails
 * or exceeds COMPRESS_BUDGET_INLINE. `mem` is used only during the call. */
enum batch_comparison batch_compare(struct mem *mem, struct view batch, struct view copy);
