/* group_events.h - the events of a group as text, for the log and for `dohle explain member`. */
#pragma once

#include "core/group/group_history.h"
#include "net/shard.h"
#include "text/out.h"

/* Append what happened, without the member id. The text needs no escaping in JSON. */
void group_events_describe(struct out *out, const struct group_event *event);

/* Log the event at debug level. */
void group_events_log(const struct shard *shard,
                      struct view group,
                      const struct group_event *event);
