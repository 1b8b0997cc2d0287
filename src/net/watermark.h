/* watermark.h - the input watermark: the time up to which input has been handled.
 *
 * Session timeouts are compared with it instead of the clock, so that the server's own delays do
 * not expire a client. Unread input holds it back by at most NET_WATERMARK_HOLD_MAX_MS.
 *
 * A heartbeat can wait behind a slow request or a short throttle on its connection. Its sender must
 * not time out meanwhile, and no other client may have to wait for it. So a session timer fires by
 * the watermark of the whole node (watermark_of_node), and its owner then compares the deadline
 * with the watermark of the member's own connections before removing it.
 *
 * Thread: the shard's. The connection may belong to any shard. */
#pragma once

#include "base/view.h"

/* How long one connection's waiting input may hold back the watermark of the whole node. A shorter
 * wait is not worth a message to every shard. */
#define WATERMARK_SHARED_MS 10

struct shard;

/* Every connection of the shard that can be read has been read up to this monotonic time. Any
 * thread. */
int64_t watermark_of_shard(const struct shard *shard);

/* The smallest watermark of all shards that are not blocked (watchdog.h). */
int64_t watermark_of_node(const struct shard *shard);
/* All input that reached the connection (request->connection_id) up to the returned monotonic time
 * has been passed to its handler. At most watermark_of_node(); a connection holds it back by at
 * most NET_WATERMARK_HOLD_MAX_MS. The id may be 0 or that of a closed connection.
 *
 * Only connections that have carried a request of a group member or a broker session are tracked.
 * While the first such request of an unthrottled connection waits, its sender is unknown (a member
 * may have reconnected), so it counts for every id of the group that it names. `group_id` is the
 * member's group, or null for a broker. */
int64_t watermark_of_connection(const struct shard *shard,
                                uint64_t connection_id,
                                struct view group_id);

/* The same, with the signature of step->watermark. */
int64_t watermark_callback(void *shard, uint64_t connection_id, struct view group_id);

/* The watermark of the controller listeners, on the shard that listens. Their connections stay on
 * it and are read whatever the log directories and the other shards do. */
int64_t watermark_of_controller(const struct shard *shard);

/* As watermark_callback(), for one of those connections. */
int64_t watermark_controller_callback(void *shard, uint64_t connection_id, struct view group_id);
