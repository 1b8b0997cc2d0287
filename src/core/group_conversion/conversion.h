/* conversion.h - between classic and consumer groups: the online upgrade and downgrade, and the
 * classic requests of the members of a consumer group. For core/group_dispatch. Pure. */
#pragma once

#include "core/classic_group/classic_internal.h"
#include "core/consumer_group/consumer_internal.h"
#include "core/group_conversion/consumer_protocol.h"

/* ---- conversion.c */
extern const struct group_conversion conversion_operations;

/* Set the parts of a member's metadata that come from the classic protocol. */
void conversion_set_classic(consumer_metadata *metadata,
                            struct arena *arena,
                            const struct classic_member_spec *spec,
                            const struct consumer_subscription *subscription);

/* A static member of a stable classic group returns with `request`. Would partitions stay without
 * an owner if the group kept its assignment? That is so if the member was revoking partitions, if
 * it subscribes to other topics now, or if it leads and partitions were created while it was away:
 * only the leader watches the group's topics. False also if there is no memory. */
bool conversion_needs_rebalance(const struct classic_member *member,
                                const struct join_group_request *request,
                                struct arena *arena);

/* As group_conversion.downgrade. `joining` is NULL, or a static classic member that replaces the
 * one that leaves; its JoinGroup `wait` then waits in the classic group. */
bool conversion_downgrade(struct consumer_group *group,
                          struct step *step,
                          const struct engine_leaving *leaving,
                          const struct consumer_update *joining,
                          struct group_wait *wait);

/* ---- mixed_group.c: as the functions of group_dispatch.h, for a consumer group with members */
MUST_USE enum kafka_error mixed_group_heartbeat(struct consumer_group *group,
                                                const struct group_heartbeat *in);
MUST_USE enum step_result mixed_group_join(struct consumer_group *group,
                                           struct step *step,
                                           const struct group_join *in,
                                           struct group_wait *wait);
void mixed_group_sync(struct consumer_group *group,
                      const struct sync_group_request *in,
                      struct group_wait *wait);
/* `out` lists the members, of either protocol, that are to leave, and gets their errors. */
MUST_USE enum step_result mixed_group_leave(struct consumer_group *group,
                                            struct step *step,
                                            struct leave_group_response *out);
