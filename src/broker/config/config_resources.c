/* config_resources.c - ListConfigResources: what can have settings, by kind. */
#include "broker/broker.h"
#include "broker/metadata/metadata.h"
#include "broker/metadata_listing.h"
#include "gen/list_config_resources_request.h"
#include "gen/list_config_resources_response.h"

struct listing {
    struct list_config_resources_response *out;
    bool wanted[UINT8_MAX + 1]; /* By resource type. */
    struct metadata_listing configs, topics;
    struct view *brokers;
    uint32_t broker_count;
};

/* In the order of the answer. */
static const int8_t listing_types[] = {IMAGE_RESOURCE_GROUP, IMAGE_RESOURCE_CLIENT_METRICS,
                                       IMAGE_RESOURCE_BROKER_LOGGER, IMAGE_RESOURCE_BROKER,
                                       IMAGE_RESOURCE_TOPIC};

static void listing_add(struct listing *listing, int8_t type, struct view name)
{
    struct list_config_resources_response_config_resource *item =
        &listing->out->config_resources.items[listing->out->config_resources.count++];
    wire_struct_defaults(&wire_list_config_resources_response_config_resource_shape, item);
    item->resource_type = type;
    item->resource_name = name;
}

static void listing_add_type(struct listing *listing, int8_t type)
{
    if (type == IMAGE_RESOURCE_TOPIC) {
        for (uint32_t i = 0; i < listing->topics.count; i++)
            listing_add(listing, type, listing->topics.keys[i]);
    } else if (type == IMAGE_RESOURCE_BROKER || type == IMAGE_RESOURCE_BROKER_LOGGER) {
        for (uint32_t i = 0; i < listing->broker_count; i++)
            listing_add(listing, type, listing->brokers[i]);
    } else { /* Groups and subscriptions exist by having configs. */
        for (uint32_t i = 0; i < listing->configs.count; i++) {
            struct view key = listing->configs.keys[i];
            if (key.data[0] == (uint8_t)type)
                listing_add(listing, type, view_of(key.data + 1, key.size - 1));
        }
    }
}

/* Any thread. */
static void listing_fill(struct request *request)
{
    struct listing *listing = request->parked;
    uint32_t room = listing->configs.count + 2 * listing->broker_count + listing->topics.count;
    listing->out->config_resources.items =
        broker_array(request, room, sizeof(*listing->out->config_resources.items));
    if (listing->out->config_resources.items == NULL) return;
    for (size_t i = 0; i < ARRAY_SIZE(listing_types); i++)
        if (listing->wanted[(uint8_t)listing_types[i]]) listing_add_type(listing, listing_types[i]);
}

static void listing_reply(struct request *request)
{
    struct listing *listing = request->parked;
    if (listing->out->error_code != KAFKA_NONE) request_error(request, listing->out->error_code);
    request_reply_owned(request, listing->out);
}

/* Registered brokers that the request's listener leads to. */
static void listing_brokers(struct request *request)
{
    struct listing *listing = request->parked;
    uint32_t count;
    const struct image_object *const *all =
        image_sorted(node_of(request->shard)->image, IMAGE_BROKER, &request->arena, &count);
    listing->brokers = broker_array(request, count, sizeof(*listing->brokers));
    for (uint32_t i = 0; !request->arena.failed && i < count; i++) {
        const struct image_node *broker = (const struct image_node *)all[i];
        struct metadata_place place;
        if (metadata_place(request, broker, &place))
            listing->brokers[listing->broker_count++] = broker_text(request, "%d", broker->id);
    }
    bool large = listing->configs.count + listing->topics.count > METADATA_INLINE_ITEMS;
    request_offload(request, large, listing_fill, listing_reply);
}

static void listing_topics(struct request *request)
{
    struct listing *listing = request->parked;
    if (listing->wanted[IMAGE_RESOURCE_TOPIC])
        metadata_list(request, &listing->topics, IMAGE_TOPIC, listing_brokers);
    else
        listing_brokers(request);
}

/* Fill `wanted`. False: the request names an unknown type. */
static bool listing_select(struct listing *listing, const struct request *request)
{
    const struct list_config_resources_request *in = request->message;
    if (request->version == 0) {
        listing->wanted[IMAGE_RESOURCE_CLIENT_METRICS] = true;
        return true;
    }
    for (size_t i = 0; i < ARRAY_SIZE(listing_types); i++)
        listing->wanted[(uint8_t)listing_types[i]] = in->resource_types.count <= 0;
    for (int32_t i = 0; i < in->resource_types.count; i++) {
        uint8_t type = (uint8_t)in->resource_types.items[i];
        if (listing->wanted[type]) continue;
        if (memchr(listing_types, type, sizeof(listing_types)) == NULL) return false;
        listing->wanted[type] = true;
    }
    return true;
}

void handle_list_config_resources(struct shard *shard, struct request *request)
{
    (void)shard;
    struct list_config_resources_response *out = broker_response(request);
    struct listing *listing = out != NULL ? request_cursor(request, sizeof(*listing)) : NULL;
    if (listing == NULL) return;
    listing->out = out;
    if (!listing_select(listing, request)) out->error_code = KAFKA_UNSUPPORTED_VERSION;
    if (out->error_code != KAFKA_NONE)
        listing_reply(request);
    else if (listing->wanted[IMAGE_RESOURCE_GROUP] ||
             listing->wanted[IMAGE_RESOURCE_CLIENT_METRICS])
        metadata_list(request, &listing->configs, IMAGE_CONFIGS, listing_topics);
    else
        listing_topics(request);
}
