/* span.h - finds the batches of a Fetch response that continue a copy. No I/O. */
#pragma once

#include "copy/backup_model.h"

/* The batches of a response that lie between a partition's end and its goal. */
struct span {
    struct view batches;
    int64_t end, records;
    bool has_gaps, is_corrupt;
    bool has_wrappers;  /* Compressed messages of magic 0 or 1, which `records` leaves out. */
    int32_t last_epoch; /* These two are of the last batch, if there is one. */
    uint32_t last_bytes;
};

/* Checks their CRCs. `batches` is a part of `records`. */
struct span span_find(const struct backup_partition *partition, struct view records);

/* All its records. It decompresses the wrappers, whose headers have no count. */
int64_t span_count_records(const struct span *span, struct mem *mem);
