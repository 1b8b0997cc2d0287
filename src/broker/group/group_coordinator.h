/* group_coordinator.h - the group coordinator: the state machine of core/group_dispatch, run by the
 * coordinator runtime on __consumer_offsets.
 *
 * Thread: the shard's. */
#pragma once

#include "broker/coordinator/coordinator.h"
#include "core/group_dispatch/group_dispatch.h"

#define GROUP_OFFSETS_TOPIC "__consumer_offsets"

/* Add the group coordinator to a shard; coordinator_close() frees it. 0 or -ENOMEM. */
MUST_USE int group_coordinator_open(struct node *node);

/* The shard's group coordinator; NULL before the open and after the close. */
struct coordinator *group_coordinator(const struct node *node);

/* coordinator_find() for a group id. */
MUST_USE enum kafka_error group_coordinator_find(struct node *node,
                                                 struct view group,
                                                 struct coordinator_part **out);

/* For a request that creates its group if need be: NONE, or COORDINATOR_NOT_AVAILABLE if memory is
 * too short for the group. group_admit_member() is for one that also adds a member, and refuses it
 * in the same way while the group is being deleted. */
MUST_USE enum kafka_error group_admit(struct coordinator_part *part, struct view group);
MUST_USE enum kafka_error group_admit_member(struct coordinator_part *part, struct view group);

/* The groups of an active partition. */
struct groups *group_coordinator_groups(struct coordinator_part *part);

/* Defer a response that has this error code: coordinator_confirm() for a refusal, and otherwise
 * coordinator_hold(). A refusal is a final error that comes from the state of a group. */
void group_hold(struct coordinator_part *part, struct coordinator_hold *hold, int32_t error_code);

/* Complete `hold` with an error: through coordinator_confirm() for a refusal, and otherwise at
 * once. Only a refusal needs `part`. */
void group_fail(struct coordinator_part *part,
                struct coordinator_hold *hold,
                enum kafka_error error);

/* The shard's queue of regular expression jobs (group_regex.h). */
struct group_regexes *group_coordinator_regexes(const struct node *node);

/* The shard's failures to create internal topics (streams_topics.h). */
struct streams_failures *group_coordinator_streams_failures(const struct node *node);

/* Is the protocol in group.coordinator.rebalance.protocols? Gates of the API table. */
bool group_consumer_protocol_enabled(const struct node *node);
bool group_streams_protocol_enabled(const struct node *node);

/* The client's address as groups record it ("/127.0.0.1"), in the request's arena. */
struct view group_client_host(struct request *request);

/* A parked JoinGroup or SyncGroup, in its request's arena. When the machine completes `wait`,
 * `hold` is passed to group_hold(). */
struct group_call {
    struct group_wait wait;
    struct coordinator_hold hold;
    struct request *request;
};
