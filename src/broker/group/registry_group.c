/* registry_group.c - see registry_group.h. */
#include "broker/group/registry_group.h"

#include "broker/security/auth.h"

struct view registry_group_id(const struct node *node)
{
    struct view named = broker_setting(node, VIEW("dohle.registry.other.group.id"));
    return named.size > 0 ? named : VIEW("schema-registry");
}

bool registry_group_may_join(const struct request *request,
                             struct view group_id,
                             struct view protocol_type)
{
    if (!view_is(protocol_type, REGISTRY_GROUP_PROTOCOL_TYPE)) return true;
    const struct node *node = node_of(request->shard);
    return broker_setting(node, VIEW("dohle.registry.listener")).size == 0 ||
           !view_equal(group_id, registry_group_id(node)) ||
           auth_allows(request, AUTH_WRITE, AUTH_TOPIC,
                       broker_setting(node, VIEW("dohle.registry.topic")));
}
