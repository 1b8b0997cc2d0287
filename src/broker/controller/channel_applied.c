/* channel_applied.c - has this node's image caught up with a response of a remote controller? */
#include "broker/controller/channel_inside.h"
#include "core/metadata/image.h"
#include "gen/api/keys.h"
#include "gen/assign_replicas_to_dirs_request.h"
#include "gen/assign_replicas_to_dirs_response.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"
#include "gen/delete_topics_response.h"

/* The records of a request are one batch, so its first successful item stands for all. */
static bool topics_created(const struct image *image,
                           const struct create_topics_request *in,
                           const struct create_topics_response *out)
{
    for (int32_t i = 0; i < out->topics.count && !in->validate_only; i++)
        if (out->topics.items[i].error_code == 0)
            return image_topic(image, out->topics.items[i].name) != NULL;
    return true;
}

static bool topics_deleted(const struct image *image, const struct delete_topics_response *out)
{
    for (int32_t i = 0; i < out->responses.count; i++)
        if (out->responses.items[i].error_code == 0 && !out->responses.items[i].name.null)
            return image_topic(image, out->responses.items[i].name) == NULL;
    return true;
}

static bool topic_assigned(const struct image *image,
                           const struct assign_replicas_to_dirs_response_topic_data *result,
                           int32_t broker,
                           struct uuid directory)
{
    const struct image_topic *topic = image_topic_by_id(image, result->topic_id);
    for (int32_t i = 0; topic != NULL && i < result->partitions.count; i++) {
        const struct image_partition *partition =
            image_partition(topic, result->partitions.items[i].partition_index);
        if (partition == NULL || result->partitions.items[i].error_code != 0) continue;
        struct image_ids replicas = image_list(partition, IMAGE_REPLICAS);
        for (uint32_t k = 0; k < replicas.count; k++)
            if (replicas.items[k] == broker &&
                !uuid_equal(image_directory(partition, k), directory))
                return false;
    }
    return true;
}

static bool directories_assigned(const struct image *image,
                                 const struct assign_replicas_to_dirs_request *in,
                                 const struct assign_replicas_to_dirs_response *out)
{
    for (int32_t i = 0; i < out->directories.count; i++) {
        const struct assign_replicas_to_dirs_response_directory_data *directory =
            &out->directories.items[i];
        for (int32_t k = 0; k < directory->topics.count; k++)
            if (!topic_assigned(image, &directory->topics.items[k], in->broker_id, directory->id))
                return false;
    }
    return true;
}

bool channel_applied(const struct image *image, const struct controller_call *call)
{
    switch (call->api_key) {
    case API_CREATE_TOPICS: return topics_created(image, call->in, call->out);
    case API_DELETE_TOPICS: return topics_deleted(image, call->out);
    case API_ASSIGN_REPLICAS_TO_DIRS: return directories_assigned(image, call->in, call->out);
    default: return true;
    }
}
