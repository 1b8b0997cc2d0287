/* hidden_topics.h - selected topics and groups that the source hides from a user who may not
 * describe them. These are parts of a step of brokers_retry(). */
#pragma once

#include "copy/cluster/brokers.h"

enum hidden_from { HIDDEN_FROM_MIRROR, HIDDEN_WITHOUT_WARNINGS };

/* What the source hides, or may hide. */
struct hidden {
    bool topics, groups;
    /* The topics that are known to be hidden, and the selections that may cover more. These last
     * for the step. */
    BACKUP_LIST(struct view) topic_names, topic_patterns, group_patterns;
};

/* Warns about both. After COPY_RETRY, `out` has what was found until then. */
MUST_USE enum copy_result hidden_find(struct brokers *brokers,
                                      enum hidden_from copy,
                                      struct hidden *out);
