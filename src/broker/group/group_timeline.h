/* group_timeline.h - a group's recent events and its members' last heartbeats, as a tagged field of
 * DescribeGroups, so that the console of any node can ask the coordinator for them.
 *
 * A request of version 5 or later with tagged field 10002 gets that field in each group without an
 * error, instead of the group's state and members. Apache Kafka ignores the field.
 *
 *   request   member ids, each an int16 length and the bytes; only the first 200 are read
 *   response  JSON: {"now": MS, "events": [{"time": MS, "contact": MS, "removal": BOOLEAN,
 *             "member": ID, "what": TEXT}...], "contacts": [MS for each requested member...]}
 *
 * Times are the coordinator's, in milliseconds since 1970; -1 is unknown. */
#pragma once

#include "base/reader.h"
#include "core/group/group.h"
#include "net/shard.h"

#define GROUP_TIMELINE_TAG         10002u
#define GROUP_TIMELINE_MEMBERS_MAX 200u

/* The `tags` of a message whose only tagged field is this one, in `arena`. Null: out of memory. */
MUST_USE struct view group_timeline_tags(struct arena *arena, struct view value);

/* The `tags` of one group in the response, in the request's arena. `members` is the value of the
 * request's field. Null: out of memory. On the shard's thread. */
MUST_USE struct view group_timeline_describe(struct request *request,
                                             const struct groups *groups,
                                             struct view id,
                                             struct reader members);
