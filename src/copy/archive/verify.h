/* verify.h - reads an archive once, and checks every restore point.
 *
 * It marks the damaged generations of the latest state in "damaged/", so that the next backup
 * copies their partitions again. Damage makes it refresh the archive, which invalidates entries. */
#pragma once

#include "copy/archive/archive.h"

/* Checks what would remain after a prune that keeps `oldest`. False: the damage or failure was
 * reported. */
MUST_USE bool verify_from(struct archive *archive, const struct archive_entry *oldest);

struct verify_totals {
    uint32_t point_count;
    uint64_t records, bytes;
};

/* Reports all damage. Returns an enum job_result. */
MUST_USE int verify_archive(struct archive *archive, struct verify_totals *out);
