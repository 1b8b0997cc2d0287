/* group_type.h - the operations that differ between classic, consumer, share and streams groups. */
#pragma once

#include "core/group/group_story.h"

struct group_type {
    struct view name; /* As in ListGroups. */
    uint32_t (*member_count)(const struct group *group);
    int32_t (*epoch)(const struct group *group); /* Or the generation. */
    struct view (*state)(const struct group *group);
    /* Offsets of a subscribed topic neither expire nor can be deleted. NULL: it has no offsets. */
    bool (*subscribed)(const struct group *group, struct view topic);
    /* The log is loaded: start the members' timers. */
    void (*loaded)(struct group *group);
    /* Delete a group without members. STEP_MORE: the step has no room. */
    enum step_result (*tombstones)(const struct group *group, struct step *step);
};

const struct group_type *group_type_of(const struct group *group);
