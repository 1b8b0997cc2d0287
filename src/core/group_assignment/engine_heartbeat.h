/* engine_heartbeat.h - runs the heartbeat of a group whose assignment the coordinator computes:
 * a consumer, share or streams group. README.md describes the stages. Pure. */
#pragma once

#include "core/group/group.h"

struct engine_type;

enum engine_stage {
    ENGINE_STAGE_UPDATE,    /* The member's metadata, and the group epoch that follows from it. */
    ENGINE_STAGE_ASSIGN,    /* The target assignment, if it is behind the group epoch. */
    ENGINE_STAGE_RECONCILE, /* The member's current assignment. */
    ENGINE_STAGE_RESPOND,
    ENGINE_STAGE_DONE
};

/* The caller sets the first block and zeroes the rest. */
struct engine_heartbeat {
    const struct engine_type *type;
    const void *request; /* The type's heartbeat request, */
    void *response;      /* and its response, set to the defaults. */
    struct view client_id, client_host;
    int64_t arrived_ms;

    enum kafka_error error; /* Unless NONE, the response is to hold only this and the message. */
    struct view error_message;
    const struct streams_topology *topology; /* Streams groups: set if the topics were checked. */

    /* Private. */
    struct groups *groups;
    struct step *step;
    struct engine_group *group;
    struct engine_member *member;
    struct view group_id, member_id;
    int32_t member_epoch;
    int32_t next_epoch; /* A group epoch that is in the step's records but not applied; 0: none. */
    enum engine_stage stage;
    bool first_member, endpoint_changed, assignment_changed;
};

/* ShareGroupHeartbeat and StreamsGroupHeartbeat. STEP_MORE: append, apply, and call it again with a
 * new step in the same arena, before any other step. STEP_DONE: no records; the response is
 * complete and points into the arena or the request. */
MUST_USE enum step_result engine_heartbeat(struct groups *groups,
                                           struct step *step,
                                           struct engine_heartbeat *h);
