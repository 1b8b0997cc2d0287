/* group_timeline.h - a group's recent events and its members' last heartbeats, as a tagged field of
 * DescribeGroups, so that the console of any node can ask the coordinator for them.
 *
 * The JSON is {"now": MS, "events": [{"time": MS, "contact": MS, "removal": BOOLEAN, "member": ID,
 * "what": TEXT}...], "contacts": [MS for each requested member...]}.
 *
 * Times are the coordinator's, in milliseconds since 1970; -1 is unknown. */
#pragma once

#include "core/group/group.h"
#include "gen/tags/group_timeline.h"
#include "net/shard.h"

#define GROUP_TIMELINE_MEMBERS_MAX 200u

/* The `tags` of one group in the response, in the request's arena. `members` is the value of the
 * request's field. Null: out of memory. On the shard's thread. */
MUST_USE struct view group_timeline_describe(struct request *request,
                                             const struct groups *groups,
                                             struct view id,
                                             struct reader members);
