/* salvage.h - keeps records that a truncation or a recovery cuts off, when they may be the only
 * copy.
 *
 * They go into a new directory TOPIC-PARTITION.UUID-stray, as segment files without indexes. Each
 * is durable there before it leaves the log, so a crash can leave it in both places but never in
 * neither. Thread: a job of the log; the calls block. */
#pragma once

#include "log/format/scan.h"
#include "log/partition/partition.h"

struct log_salvage {
    const struct log *log;
    struct uuid topic_id;
    bool is_recovery; /* A tail then begins with an invalid batch, even if its CRC matches. */
    struct disk_path directory; /* Empty until something is kept. */
};

/* The bytes [at, end) of a segment file. */
struct log_salvage_range {
    struct io_file *file;
    uint64_t at, end;
    int64_t offset; /* Of the first batch. It names the copy. */
};

/* Copy the range. If it begins with corrupt bytes, those go into OFFSET.corrupt, and the rest into
 * a segment from the first valid batch on. With `only_if_valid`, a range without any valid batch is
 * not copied. The position of `scan` is undefined afterwards. 0 or -errno; after a failure no
 * partial copy remains. */
MUST_USE int log_salvage_tail(struct log_salvage *salvage,
                              struct scan *scan,
                              const struct log_salvage_range *range,
                              bool only_if_valid);

/* Copy the range into OFFSET.corrupt. Unreadable pages become zeros. The results are the same. */
MUST_USE int log_salvage_corrupt(struct log_salvage *salvage,
                                 const struct scan *scan,
                                 const struct log_salvage_range *range);

/* Move the segment file `base` out of the partition directory, unless it is missing or empty. The
 * caller syncs that directory. 0 or -errno. */
MUST_USE int log_salvage_segment(struct log_salvage *salvage, struct scan *scan, int64_t base);

/* Whether the UUID in a directory's name says that it has such records of this topic. It has no
 * partition.metadata, because it must not pass for a whole log. Pure. */
bool log_salvage_is_of(struct uuid suffix_id, struct uuid topic_id);

/* The directory, or NULL if nothing was kept. It lives as long as `salvage`. */
const char *log_salvage_path(const struct log_salvage *salvage);
