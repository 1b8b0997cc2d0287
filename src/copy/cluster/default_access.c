/* default_access.c - see default_access.h. */
#include "copy/cluster/default_access.h"

#include "core/acl/acl_default.h"
#include "gen/describe_configs_request.h"
#include "text/view_text.h"

#define RESOURCE_BROKER 4

static enum default_access_rule rule_of(const topic_configs *result)
{
    if (result->error_code != KAFKA_NONE) return DEFAULT_ACCESS_UNKNOWN;
    backup_foreach (config, result->configs) {
        if (!view_is(config->name, ACL_DEFAULT_CONFIG) || view_is(config->value, "false")) continue;
        return view_is(config->value, "true") ? DEFAULT_ACCESS_ALLOW : DEFAULT_ACCESS_UNKNOWN;
    }
    return DEFAULT_ACCESS_DENY;
}

enum copy_result default_access_read(struct brokers *brokers, struct default_access *out)
{
    struct arena *arena = &brokers->talk.arena;
    struct view keys[] = {VIEW(ACL_DEFAULT_CONFIG), VIEW(ACL_DEFAULT_CALLER_KEY),
                          VIEW(ACL_DEFAULT_READERS_KEY)};
    const struct metadata_response *metadata = brokers->talk.metadata;
    enum copy_result result = COPY_RETRY;
    *out = (struct default_access){DEFAULT_ACCESS_DENY, VIEW_EMPTY, ACL_READERS_NONE};
    backup_foreach (broker, metadata->brokers) {
        struct describe_configs_request_describe_configs_resource resource = {
            RESOURCE_BROKER, view_format(arena, "%d", broker->node_id),
            .configuration_keys.items = keys, .configuration_keys.count = ARRAY_SIZE(keys)};
        struct describe_configs_request request = {.resources.items = &resource,
                                                   .resources.count = 1};
        const struct describe_configs_response *response =
            brokers_ask(brokers, broker->node_id, &wire_describe_configs_request, &request, 4);
        if (response == NULL || response->results.count != 1) continue;
        struct view caller = brokers_config(response->results.items, VIEW(ACL_DEFAULT_CALLER_KEY));
        if (caller.size > 0) out->caller = backup_copy(arena, caller);
        out->rule = MAX(out->rule, rule_of(response->results.items));
        enum acl_group_readers readers = acl_groups_readers_of(
            brokers_config(response->results.items, VIEW(ACL_DEFAULT_READERS_KEY)));
        out->group_readers =
            result == COPY_OK && readers != out->group_readers ? ACL_READERS_SOME : readers;
        result = COPY_OK;
    }
    return result;
}
