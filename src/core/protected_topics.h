/* protected_topics.h - the list in dohle.protected.topics. An entry that ends in an asterisk is a
 * prefix. Pure. */
#pragma once

#include "base/view.h"

#define PROTECTED_TOPICS "dohle.protected.topics"
#define PROTECTED_TOPICS_NO_MATCH                                                                  \
    "matches no topic; separate names with commas, and use an asterisk only at the end of a name"

bool protected_topics_include(struct view list, struct view topic);

/* Whether any valid topic name matches the entry. */
bool protected_topics_can_match(struct view entry);

enum protected_topics_source {
    PROTECTED_TOPICS_SHARED,      /* The cluster-wide default, or a controller's file. */
    PROTECTED_TOPICS_ONE_NODE,    /* A dynamic config of one node. */
    PROTECTED_TOPICS_BROKER_FILE, /* The file of a node that is no controller. */
};

/* Why the list protects less than it seems to, as a static text; or NULL. */
const char *protected_topics_warning(struct view list, enum protected_topics_source source);
