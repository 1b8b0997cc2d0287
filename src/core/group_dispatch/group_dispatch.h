/* group_dispatch.h - the entry points that concern more than one type of group: creating the state
 * machine, its records, and the requests of the classic protocol. See ../group/README.md. Pure. */
#pragma once

#include "core/classic_group/classic_group.h"

/* No groups yet; NULL: no memory. `seed` seeds the hash maps. */
MUST_USE struct groups *groups_new(struct mem *mem,
                                   const struct group_options *options,
                                   uint64_t seed,
                                   int64_t now_ms);

/* ---- records --------------------------------------------------------------------------------- */

/* Load one record of the log, in the log's order. `arena` is for decoding. */
MUST_USE enum groups_result groups_load(struct groups *groups,
                                        struct arena *arena,
                                        struct view key,
                                        struct view value,
                                        struct groups_place place);

/* The step's records are in the log from `offset` on. GROUPS_E_MEMORY: unload, and load again. */
MUST_USE enum groups_result groups_apply(struct groups *groups,
                                         const struct step *step,
                                         int64_t offset);

/* The last step's records could not be appended: undo it. Its requests get `error`. */
void groups_failed(struct groups *groups, enum kafka_error error);

/* ---- the classic protocol -------------------------------------------------------------------- */

/* Heartbeat 0-4. It checks the instance id, the member, the generation and then the state. It is
 * not a step and logs nothing. O(1), no allocation.
 *
 *   NONE                   the session runs to arrived_ms + its timeout
 *   REBALANCE_IN_PROGRESS  the same, and the member is to rejoin
 *   FENCED_INSTANCE_ID, UNKNOWN_MEMBER_ID, ILLEGAL_GENERATION   nothing has changed */
MUST_USE enum kafka_error group_heartbeat(struct groups *groups, const struct group_heartbeat *in);

/* JoinGroup 0-9. The response comes through groups_answer(), perhaps much later.
 * STEP_MORE: an empty group of another type is deleted first; append, apply, and call it again.
 * STEP_E_MEMORY: nothing has changed, and `wait` is not kept. */
MUST_USE enum step_result group_join(struct groups *groups,
                                     struct step *step,
                                     const struct group_join *in,
                                     struct group_wait *wait);

/* SyncGroup 0-5, as above. The caller checks first that version 5 has a protocol type and name. */
MUST_USE enum step_result group_sync(struct groups *groups,
                                     struct step *step,
                                     const struct sync_group_request *in,
                                     struct group_wait *wait);

/* LeaveGroup 0-5. `out` is complete at return, and points into the step's arena. Members of a
 * consumer group leave when the records are applied, so a failed append fails all of them. */
MUST_USE enum step_result group_leave(struct groups *groups,
                                      struct step *step,
                                      const struct leave_group_request *in,
                                      struct leave_group_response *out);
