/* log_room.h - the room that dohle.disk.max.bytes leaves for new replicas.
 *
 * An incoming log is an unfinished copy. Its bytes are counted apart, so the limit neither deletes
 * segments nor rejects appends because of them. Whoever fills such a log must check for room.
 * Future replicas are incoming, and so is any log before logs_replica() has returned it.
 *
 * Thread: the shard's. */
#pragma once

#include "base/base.h"

struct log;
struct logs;

/* In any state of the log. It stays in effect while the log is being deleted. */
void log_set_incoming(struct log *log, bool incoming);
bool log_is_incoming(const struct log *log);

/* What all shards store, including incoming logs. Only for a node with a limit. */
uint64_t logs_stored_bytes(struct logs *logs);

/* Whether the node could keep all incoming logs and `bytes` more, and stay 1/32 of its limit below
 * the size at which it deletes segments. Always true without a limit. */
bool logs_have_room(struct logs *logs, uint64_t bytes);

/* Call it before a copy appends `bytes`. If room is getting short, all shards soon delete local
 * segments that are in tiered storage, which loses no record. Call it again while room is lacking.
 */
void logs_request_room(struct logs *logs, uint32_t bytes);
