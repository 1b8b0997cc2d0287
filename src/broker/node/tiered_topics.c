/* tiered_topics.c - see tiered_topics.h. */
#include "broker/node/tiered_topics.h"

#include "core/config.h"
#include "gen/problems.h"

static bool has_replica(const struct image_topic *topic, int32_t broker)
{
    for (int32_t i = 0; topic != NULL && i < topic->partition_count; i++) {
        const struct image_partition *partition = image_partition(topic, i);
        if (partition != NULL && image_ids_have(image_list(partition, IMAGE_REPLICAS), broker))
            return true;
    }
    return false;
}

bool tiered_topics_check(const struct node *node)
{
    if (node->options.tier != NULL || node->options.controller_only) return true;
    bool none = true;
    for (const struct image_object *object = NULL;
         (object = image_next(node->image, IMAGE_CONFIGS, object)) != NULL;) {
        const struct image_configs *configs = (const struct image_configs *)object;
        struct view value = image_config(configs, VIEW("remote.storage.enable"));
        bool tiered = false;
        char name[TOPIC_NAME_MAX + 8];
        if (configs->type != IMAGE_RESOURCE_TOPIC || value.null ||
            !config_parse_bool(value, &tiered) || !tiered ||
            !has_replica(image_topic(node->image, configs->resource), node->options.node_id))
            continue;
        none = false;
        say(node->say, SAY_ERROR, SAY_IN_NODE,
            "topic %s has remote.storage.enable=true, but this node has no tiered storage; set "
            "dohle.tier.url, or the remote.log.storage.* settings of the other brokers" SEE_START_REFUSED,
            say_bytes(configs->resource, name, sizeof(name)));
    }
    return none;
}
