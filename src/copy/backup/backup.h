/* backup.h - adds restore points of a cluster to an archive. */
#pragma once

#include "admin/tasks/copy_comparison.h"
#include "copy/backup/coverage.h"
#include "copy/cluster/cluster_source.h"
#include "copy/cluster/hidden_topics.h"

/* BACKUP_FULL copies all records of the selected topics again. */
enum backup_kind { BACKUP_INCREMENTAL, BACKUP_FULL };

struct backup {
    struct archive *archive;
    struct brokers brokers;
    struct copier copier;
    struct arena arena; /* Of `state`; for one restore point. */
    struct backup_state state;
    struct cluster_source from;
    struct archive_destination to;
    struct coverage coverage;
    enum backup_kind kind;
    /* Renewals are planned before the new records are copied, and once more after that. */
    enum { BACKUP_UNPLANNED, BACKUP_PLANNED, BACKUP_REPLANNED } phase;
    struct hidden hidden;   /* As of the last search. */
    uint32_t renewed_count; /* Partitions that were copied again for this point. */
    uint64_t point_count;   /* Added by this process. */
    bool was_idle;          /* Its last attempt added a restore point without new records. */
};

/* Connects to the source. `out` must not move, and needs backup_close() in any case. Returns an
 * enum job_result. */
MUST_USE int backup_open(struct archive *archive, struct backup *out);
void backup_close(struct backup *backup);

/* Until the next call, `state`, `to.sequence` and `to.point_ms` describe the new point. False: the
 * failure was reported, and another call continues the copy. */
MUST_USE bool backup_add_point(struct backup *backup, enum backup_kind kind);

/* Warns if the new point has no topic. */
void backup_warn_if_no_topic(struct backup *backup);

/* How the new point compares with its source. */
struct readiness_comparison backup_compare(const struct backup *backup);

/* False: the new point lacks something that is selected, or has a damaged copy of a topic or an
 * outdated copy of a selected one. That was reported. */
MUST_USE bool backup_check_point(const struct backup *backup);
