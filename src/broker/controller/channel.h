/* channel.h - delivers the calls of controller_submit() to the active controller.
 *
 * A call goes to this node's controller while that is active, and otherwise to the leader of the
 * metadata quorum. It is sent again after NOT_CONTROLLER, a lost connection or a change of leader,
 * until its timeout. Heartbeats, the broker's other requests, forwarded requests and console
 * sessions each have their own connection, opened on first use, so that none waits for another.
 *
 * A response can arrive before the metadata that it reports. CreateTopics, DeleteTopics and
 * AssignReplicasToDirs then wait up to 2 s for this node's image.
 *
 * Thread: the first shard's. */
#pragma once

#include "broker/controller/controller.h"

/* 0 or -ENOMEM. */
MUST_USE int channel_open(struct node *node, struct controller_validators validators);

/* As given to channel_open(): for config changes that are forwarded to another node. */
const struct controller_validators *channel_validators(const struct node *node);

/* Call after controller_turn(), and at the returned deadline (monotonic ms). */
int64_t channel_turn(struct node *node);

/* After raft_stop() and controller_stop(): end all calls with NOT_CONTROLLER. */
void channel_stop(struct node *node);

/* Before the shard is closed. No call may be waiting. */
void channel_close(struct node *node);

/* Whether another node leads the quorum, and no open connection has carried a heartbeat to it in
 * its current epoch. */
bool channel_lacks_heartbeat_connection(const struct node *node);

/* Is this node the only voter and the only broker? */
bool channel_standalone(const struct node *node);

struct channel_stats {
    uint32_t waiting;           /* Calls queued for, or sent to, another node. */
    uint64_t retries, timeouts; /* Totals. */
};
struct channel_stats channel_stats(const struct node *node);
