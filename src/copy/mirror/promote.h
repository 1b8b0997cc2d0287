/* promote.h - makes mirror topics writable. */
#pragma once

#include "copy/mirror/mirror.h"

struct promotion {
    struct mirror *mirror;
    struct backup_state chosen;  /* Local topics that may have open transactions. */
    struct backup_state aborted; /* Those that have none, and are being opened. */
    int64_t fenced_ms;           /* When `chosen` was first fenced; monotonic. */
    uint64_t abort_count;
    uint32_t topic_count; /* That were opened, even if the promotion then failed. */
};

/* The plan changes neither cluster, and lives in the mirror's arena. Both return an enum
 * job_result. */
MUST_USE int promote_plan(struct mirror *mirror, struct promotion *out);
MUST_USE int promote_execute(struct promotion *promotion);

bool promote_is_chosen(const struct mirror *mirror, const struct mirror_topic *topic);

/* Whether the copy stays read-only, because the source has deleted its topic. */
bool promote_leaves_deleted(const struct mirror *mirror, const struct mirror_topic *topic);

/* For a plan without the source: warns if group offsets may be ahead of some records. */
void promote_warn_about_groups(struct mirror *mirror, const struct readiness *readiness);
