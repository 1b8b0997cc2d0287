/* verify.h - reads an archive once, and checks every restore point. */
#pragma once

#include "copy/archive/archive.h"

/* Checks what would remain after a prune that keeps `oldest`, without the entries that are marked
 * as unneeded. False: the damage or failure was printed. */
MUST_USE bool verify_from(struct archive *archive, const struct archive_entry *oldest);

struct verify_totals {
    uint32_t point_count;
    uint64_t records, bytes;
};

/* Reports all damage. Returns an enum job_result. */
MUST_USE int verify_archive(struct archive *archive, struct verify_totals *out);
