/* denied_topics.h - topics that the destination's ACLs hide from the command, whether they exist or
 * not. The command may have copied those ACLs itself. */
#pragma once

#include "copy/cluster/brokers.h"

/* The list and its messages are in the destination client's arena. */
typedef BACKUP_LIST(struct denied_topic {
    struct view name;
    const char *problem; /* Names the ACL to add. NULL: an expected ACL may still allow it. */
}) denied_topics;

/* Finds the targets of the state's topics that one broker denies. Sets no `problem`. */
MUST_USE enum copy_result denied_topics_find(struct brokers *to,
                                             const struct backup_state *state,
                                             denied_topics *out);

/* Sets the `problem` of each topic that waiting will not reveal. `expected` has the ACLs that are
 * being copied. */
MUST_USE enum copy_result denied_topics_explain(struct brokers *to,
                                                const struct backup_state *expected,
                                                denied_topics *topics);

/* NULL if the list lacks that name. */
struct denied_topic *denied_topics_get(const denied_topics *topics, struct view name);
