/* remote_removal.h - the one decision to delete a remote segment, and its reason.
 *
 * A segment goes only if the user has asked for the deletion of all its offsets, or if verified
 * copies hold them.
 *
 * Pure, and without state of its own. */
#pragma once

#include "core/tier/remote_policy.h"

enum remote_reason {
    REMOTE_REASON_LOG_START,     /* Retention or DeleteRecords has passed all its offsets. */
    REMOTE_REASON_RETENTION,     /* It is of an abandoned branch, and older than retention.ms. */
    REMOTE_REASON_DUPLICATE,     /* It is unfinished or incomplete, and others hold its offsets. */
    REMOTE_REASON_FAILED_COPY,   /* This broker gives up its own unfinished copy. */
    REMOTE_REASON_TIERING_OFF,   /* With remote.log.delete.on.disable=true. */
    REMOTE_REASON_TOPIC_DELETED, /* The deletion is committed. */
    REMOTE_REASON_RESUMED,       /* Its deletion has been recorded already. */
    REMOTE_REASONS,
};

/* The label of the metric, and the end of a sentence "..., because". Static text. */
const char *remote_reason_name(enum remote_reason reason);
const char *remote_reason_text(enum remote_reason reason);

/* What the cluster's metadata allows this broker to do with a partition's segments. */
enum remote_mandate {
    REMOTE_MANDATE_NONE,        /* Only to finish deletions that are recorded. */
    REMOTE_MANDATE_TIERED,      /* It leads a tiered partition. */
    REMOTE_MANDATE_TIERING_OFF, /* It leads, and the user has asked to delete the copies. */
    REMOTE_MANDATE_TOPIC_DELETED,
};

struct remote_authority {
    enum remote_mandate mandate;
    int64_t common_start; /* The lowest log start offset in the ISR; -1: unknown. */
    /* The controller has confirmed the mandate since the last copy was recorded. That stands in for
     * the leader epoch of a segment without a stamp. */
    bool confirmed;
};

struct remote_removal {
    const struct remote_segment *segment; /* NULL: nothing may be deleted. */
    enum remote_reason reason;
};

/* The next segment to delete. No copy of this broker may be running. Unless the broker leads, only
 * `log->index` is used. O(n). */
struct remote_removal remote_removal_next(const struct remote_log *log,
                                          const struct remote_authority *authority);

/* The next segment whose objects have to be found in the store before a local segment or a
 * duplicate can be deleted, or NULL. It may be an unfinished segment. O(n). */
const struct remote_segment *remote_removal_unverified(const struct remote_log *log);

/* The first broken segment that would let a local segment go if it were intact. NULL:
 * none. O(n). */
const struct remote_segment *remote_removal_missing(const struct remote_log *log);

/* The preferred segment that has the log's record at `offset` and whose objects were found, or
 * NULL. */
const struct remote_segment *remote_removal_relied_on(const struct remote_log *log, int64_t offset);

/* Whether the segment may go only because its log object was found to be absent. */
bool remote_removal_rests_on_absence(struct remote_removal removal);
