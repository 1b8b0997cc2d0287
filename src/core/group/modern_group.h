/* modern_group.h - what share groups and streams groups have in common: members, sessions, epochs,
 * records and the stages of a heartbeat. Part of the state machine of group.h. Pure.
 *
 * The logged state of such a group is the latest record of each key, decoded. A heartbeat writes up
 * to three batches, and each is applied before the next is decided:
 *
 *   update     the member's metadata, together with the new group epoch that it causes
 *   assign     the target assignment of all members, if it is behind the group epoch
 *   reconcile  the member's current assignment
 *
 * The state after each batch is valid, so any later heartbeat continues from a failed one. */
#pragma once

#include "core/group/group.h"

struct modern_type;

/* The caller sets the first block and zeroes the rest. */
struct modern_heartbeat {
    const struct modern_type *type;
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
    struct modern_group *group;
    struct modern_member *member;
    struct view group_id, member_id;
    int32_t member_epoch;
    uint32_t stage;
    bool first_member, endpoint_changed, assignment_changed;
};

/* STEP_MORE: append, apply, and call it again with a new step in the same arena, before any other
 * step. STEP_DONE: no records; the response is complete and points into the arena or the request.
 */
MUST_USE enum step_result modern_group_heartbeat(struct groups *groups,
                                                 struct step *step,
                                                 struct modern_heartbeat *heartbeat);
