/* group.h - one consumer group of a run: its checkers, and the clients that share them.
 *
 * A deposed coordinator responds from stale state, in Kafka too. A request to one is sent all the
 * same, but its response counts as lost, unless it acknowledges an offset commit. */
#pragma once

#include "sim/checkers/commits.h"
#include "sim/checkers/membership.h"
#include "sim/clients/actor.h"

#define GROUP_CLIENT_ID "member" /* Of all members, for their quota. */

struct group {
    struct world *world;
    struct membership membership;
    struct commits commits;
    const struct ledger *offsets; /* Its partition of __consumer_offsets; NULL until that exists. */
    int32_t leader_epoch;         /* Of that partition, at the last group_check_coordinator(). */
};

/* The timeouts of groups are multiples of this, so that several sessions fit into a run. */
static inline uint32_t group_unit_ms(const struct world *world)
{
    return world_is_single(world) ? 1000 : 350;
}

#define GROUP_CONSUMER_SESSION_UNITS 4U

/* Add the client that describes a new group. Returns the group, which the world owns. */
struct group *actor_describer_add(struct world *world, uint32_t number);

/* Add a member that uses JoinGroup, or one that uses ConsumerGroupHeartbeat. */
void actor_classic_add(struct group *group);
void actor_consumer_add(struct group *group);

/* Whether the node is the newest coordinator of the group. A change of coordinator is recorded as a
 * restart in the history, so call this before a request and before a response is checked. */
bool group_check_coordinator(struct group *group, int32_t node_id);

/* Mark partitions in `logs`. The topic is given by name, or by id if the name is empty. False: no
 * client has learned that id yet. */
bool group_mark(struct group *group,
                bool logs[HISTORY_LOGS_MAX],
                struct view name,
                struct uuid id,
                const int32_t *partitions,
                int32_t count);

/* Decode a ConsumerProtocolAssignment into `logs`. False: it is none. Uses `arena`. */
bool group_read_assignment(struct group *group,
                           struct arena *arena,
                           struct view bytes,
                           bool logs[HISTORY_LOGS_MAX]);

/* Decode a message of the consumer protocol, which follows its version, into `out`. */
bool group_decode(const struct wire_message *message,
                  struct arena *arena,
                  struct view bytes,
                  void *out);
