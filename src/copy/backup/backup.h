/* backup.h - adds restore points of a cluster to an archive. */
#pragma once

#include "copy/archive/archive_destination.h"
#include "copy/cluster/cluster_source.h"

struct backup {
    struct archive *archive;
    struct brokers brokers;
    struct copier copier;
    struct arena arena; /* Of `state`; for one restore point. */
    struct backup_state state;
    struct cluster_source from;
    struct archive_destination to;
    uint64_t point_count; /* Added by this process. */
    bool was_idle;        /* Its last attempt added a restore point without new records. */
};

/* Connects to the source. `out` must not move, and needs backup_close() in any case. Returns an
 * enum job_result. */
MUST_USE int backup_open(struct archive *archive, struct backup *out);
void backup_close(struct backup *backup);

enum backup_kind { BACKUP_INCREMENTAL, BACKUP_FULL };

/* Until the next call, `state`, `to.sequence` and `to.point_ms` describe the new point. False: the
 * failure was reported, and another call continues the copy. */
MUST_USE bool backup_add_point(struct backup *backup, enum backup_kind kind);
