/* group_assigned.h - the partitions that the members of a group hold. Pure. */
#pragma once

#include "base/view.h"

struct groups;

/* The partition may not exist, and may be visited several times. */
typedef void group_assigned_visit(void *context, struct view topic, int32_t partition);

/* Visits nothing for an unknown group or a share group. O(the group's assignment). */
void group_assigned_each(const struct groups *groups,
                         struct view id,
                         group_assigned_visit *visit,
                         void *context);
