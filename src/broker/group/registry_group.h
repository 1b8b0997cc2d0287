/* registry_group.h - the group in which another schema registry announces itself.
 *
 * While that group has members, the built-in registry refuses writes. Thread: any shard. */
#pragma once

#include "broker/broker.h"

#define REGISTRY_GROUP_PROTOCOL_TYPE "sr"

/* dohle.registry.other.group.id, or else the default group of Confluent's registry. */
struct view registry_group_id(const struct node *node);

/* False if the join would stop the writes of this node's registry, and the principal may not write
 * to the registry's topic. Any real registry on that topic may. */
bool registry_group_may_join(const struct request *request,
                             struct view group_id,
                             struct view protocol_type);
