/* coordinator_listing.c - see coordinator_listing.h. */
#include "broker/coordinator/coordinator_listing.h"

#include "broker/coordinator/coordinator_inside.h"
#include "broker/shard/shards.h"

static bool is_elected(const struct coordinator_part *part)
{
    const struct node *node = part->node;
    int32_t index = (int32_t)part->index;
    const struct image_topic *topic =
        image_topic(node->image, view_of_string(part->coordinator->type->topic.name));
    const struct image_partition *state = topic == NULL ? NULL : image_partition(topic, index);
    return state != NULL && state->leader == node->options.node_id &&
           shards_owner(node, topic->name, index) == node->index;
}

enum kafka_error coordinator_listing_status(const struct coordinator *coordinator,
                                            const struct coordinator_part *part)
{
    if (part == NULL) {
        bool lacked_memory = coordinator->part_count < coordinator->topic_partitions;
        return lacked_memory ? KAFKA_COORDINATOR_LOAD_IN_PROGRESS : KAFKA_NOT_COORDINATOR;
    }
    enum kafka_error status = coordinator_status(part);
    if (status != KAFKA_NOT_COORDINATOR || !is_elected(part)) return status;
    return part->failed ? KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
}
