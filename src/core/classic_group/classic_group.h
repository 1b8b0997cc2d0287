/* classic_group.h - classic groups, whose leader computes the assignment: the requests' arguments,
 * and DescribeGroups. The requests enter through core/group_dispatch.
 *
 * States, enforced by classic_set_state():
 *
 *   EMPTY       no members                         -> PREPARING   the first member joins
 *   PREPARING   the members are asked to rejoin    -> COMPLETING  all have, or the timeout ran out
 *                                                  -> EMPTY       no member is left
 *   COMPLETING  waits for the leader's assignment  -> STABLE      the assignment is logged
 *                                                  -> PREPARING   the members change
 *   STABLE      each member has its assignment     -> PREPARING   members or their protocols change
 *   DEAD        from any state: the partition is unloaded
 *
 * Only a completed rebalance is logged, so a step changes the group itself, and undoes that if its
 * record cannot be appended. Pure. */
#pragma once

#include "core/group/group.h"

struct describe_groups_response_described_group;
struct join_group_request;
struct join_group_response;
struct leave_group_request;
struct leave_group_response;
struct sync_group_request;
struct sync_group_response;

/* A JoinGroup or SyncGroup that waits for its response. The caller owns it, and keeps it until
 * groups_answer() returns it. The response is then complete, in `arena`. */
struct group_wait {
    struct list link;
    struct arena *arena;
    int16_t version;
    struct join_group_response *join; /* One of the two, set to its defaults by the caller. */
    struct sync_group_response *sync;
};

struct group_join {
    const struct join_group_request *request;
    struct view client_id;   /* Of the request's header. */
    struct view client_host; /* "/127.0.0.1" */
};

struct group_heartbeat {
    struct view group_id;
    struct view member_id;
    struct view instance_id; /* Null below version 3. */
    int32_t generation;
    int64_t arrived_ms;     /* When the request was received. The session runs from then. */
    uint64_t connection_id; /* As in struct step_caller. */
};

/* The next waiting request that has its response, or NULL. */
struct group_wait *groups_answer(struct groups *groups);

/* Describe out->group_id, except for the authorized operations, in `arena`. False: no memory. */
MUST_USE bool classic_group_describe(const struct groups *groups,
                                     struct arena *arena,
                                     int16_t version,
                                     struct describe_groups_response_described_group *out);
