/* log_topic_id.h - a log whose topic ID is only assumed.
 *
 * Its partition.metadata is illegible, and nothing else identifies its directory, so its records
 * may belong to a deleted topic of the same name. The ID is not written to that directory until it
 * is accepted, so a restart finds the same state. Thread: the shard's. */
#pragma once

#include "log/log.h"

/* False until the log has been loaded. */
bool log_topic_id_is_assumed(const struct log *log);

/* If the ID of this open log is assumed, make it final and start to write partition.metadata.
 * False: no memory, and nothing has changed. */
MUST_USE bool log_accept_topic_id(struct log *log);
