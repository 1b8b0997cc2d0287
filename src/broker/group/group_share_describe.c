/* group_share_describe.c - DescribeShareGroupOffsets, one group after the other. */
#include "broker/group/group_coordinator.h"
#include "broker/group/group_share.h"
#include "broker/security/auth.h"
#include "broker/share/share.h"
#include "core/names.h"
#include "gen/describe_share_group_offsets_request.h"
#include "gen/describe_share_group_offsets_response.h"

typedef struct describe_share_group_offsets_request_describe_share_group_offsets_request_group
    wanted_group;
typedef struct describe_share_group_offsets_request_describe_share_group_offsets_request_topic
    wanted_topic;
typedef struct describe_share_group_offsets_response_describe_share_group_offsets_response_group
    described_group;
typedef struct describe_share_group_offsets_response_describe_share_group_offsets_response_topic
    described_topic;
typedef struct describe_share_group_offsets_response_describe_share_group_offsets_response_partition
    described_partition;

/* Each group may wait for the share coordinator, so the request needs a limit of its own. */
#define DESCRIBE_TIMEOUT_MS 20000

struct description {
    struct request *request;
    struct describe_share_group_offsets_response response;
    struct share_bulk bulk; /* Of the last group in the response. */
    struct arena arena;     /* Of the bulk. */
    struct names listed;    /* Groups for which all topics were requested. */
    int64_t until_ms;       /* Partitions that have no result by then get a retriable error. */
};

static void add_topic(struct description *d, const wanted_topic *in, described_topic *out)
{
    const struct image *image = d->bulk.node->image;
    bool allowed = auth_allows(d->request, AUTH_DESCRIBE, AUTH_TOPIC, in->topic_name);
    const struct image_topic *topic = allowed ? image_topic(image, in->topic_name) : NULL;
    bool stored = topic != NULL && d->bulk.group.size > 0 &&
                  image_topic(image, VIEW(SHARE_STATE_TOPIC)) != NULL;
    out->topic_name = arena_copy(&d->request->arena, in->topic_name);
    if (topic != NULL) out->topic_id = topic->id;
    if (!allowed) request_error(d->request, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    out->partitions.items =
        broker_array(d->request, (size_t)in->partitions.count, sizeof(described_partition));
    for (int32_t p = 0; out->partitions.items != NULL && p < in->partitions.count; p++) {
        struct share_key key = {out->topic_id, in->partitions.items[p]};
        described_partition *item = &out->partitions.items[out->partitions.count++];
        *item = (described_partition){.partition_index = key.partition,
                                      .start_offset = -1,
                                      .lag = -1,
                                      .error_message = VIEW_NULL};
        if (!allowed) item->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        if (stored && image_partition(topic, key.partition) != NULL)
            share_bulk_add(&d->bulk, key, -1, item);
    }
}

static enum kafka_error add_initialized(struct description *d, described_group *out)
{
    struct coordinator_part *part;
    struct share_group_info info;
    enum kafka_error error = group_coordinator_find(d->bulk.node, out->group_id, &part);
    if (error != KAFKA_NONE ||
        !share_group_find(group_coordinator_groups(part), out->group_id, &info) ||
        info.partitions == NULL)
        return error;
    int32_t count = info.partitions->initialized_topics.count;
    out->topics.items = broker_array(d->request, (size_t)count, sizeof(described_topic));
    for (int32_t t = 0; out->topics.items != NULL && t < count; t++) {
        const struct share_group_state_partition_metadata_value_topic_partitions_info *entry =
            &info.partitions->initialized_topics.items[t];
        const struct image_topic *topic = image_topic_by_id(d->bulk.node->image, entry->topic_id);
        if (topic == NULL || !auth_probe(d->request, AUTH_DESCRIBE, AUTH_TOPIC, topic->name))
            continue;
        wanted_topic wanted = {.topic_name = topic->name,
                               .partitions.items = entry->partitions.items,
                               .partitions.count = entry->partitions.count};
        add_topic(d, &wanted, &out->topics.items[out->topics.count++]);
    }
    return KAFKA_NONE;
}

static enum kafka_error add_group(struct description *d,
                                  const wanted_group *in,
                                  described_group *out)
{
    out->group_id = in->group_id;
    out->error_message = VIEW_NULL;
    if (!auth_allows(d->request, AUTH_DESCRIBE, AUTH_GROUP, in->group_id))
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    /* Repeats would let a small request cause unbounded work and memory use. */
    if (in->topics.count < 0 && names_see(&d->listed, in->group_id) > 1) {
        out->error_message = VIEW("All topics of this group are requested more than once.");
        return KAFKA_INVALID_REQUEST;
    }
    if (in->topics.count < 0) return add_initialized(d, out);
    out->topics.items = broker_array(d->request, (size_t)in->topics.count, sizeof(described_topic));
    for (int32_t t = 0; out->topics.items != NULL && t < in->topics.count; t++)
        add_topic(d, &in->topics.items[t], &out->topics.items[out->topics.count++]);
    return KAFKA_NONE;
}

static void describe_next(struct request *request);

static bool has_time(struct share_bulk *bulk)
{
    return io_now_ms(bulk->node->io) < container_of(bulk, struct description, bulk)->until_ms;
}

static void summarized(struct share_bulk *bulk)
{
    struct description *d = container_of(bulk, struct description, bulk);
    for (uint32_t i = 0; i < bulk->count; i++) {
        described_partition *out = bulk->items[i].context;
        out->start_offset = bulk->items[i].start_offset;
        out->leader_epoch = bulk->items[i].leader_epoch;
        out->lag = bulk->items[i].lag;
        out->error_code = bulk->items[i].error;
        if (out->error_code != KAFKA_NONE) request_error(d->request, out->error_code);
    }
    d->request->arena.failed |= d->arena.failed;
    arena_free(&d->arena);
    request_yield(d->request, describe_next);
}

static void describe_next(struct request *request)
{
    const struct describe_share_group_offsets_request *in = request->message;
    struct description *d = request->parked;
    int32_t at = d->response.groups.count;
    if (at == in->groups.count || request->arena.failed) {
        request_reply_owned(request, &d->response);
        return;
    }
    described_group *out = &d->response.groups.items[d->response.groups.count++];
    arena_init(&d->arena, request->shard->mem, 0);
    d->bulk = (struct share_bulk){.node = node_of(request->shard),
                                  .arena = &d->arena,
                                  .operation = SHARE_SUMMARY,
                                  .group = in->groups.items[at].group_id,
                                  .with_lag = request->version >= 1,
                                  .wanted = has_time,
                                  .done = summarized};
    out->error_code = (int16_t)add_group(d, &in->groups.items[at], out);
    if (out->error_code != KAFKA_NONE) request_error(request, out->error_code);
    share_bulk_run(&d->bulk);
}

void handle_describe_share_group_offsets(struct shard *shard, struct request *request)
{
    const struct describe_share_group_offsets_request *in = request->message;
    struct description *d = request_cursor(request, sizeof(*d));
    if (d == NULL) return;
    request->gone = NULL;
    d->request = request;
    d->until_ms = io_now_ms(shard->io) + DESCRIBE_TIMEOUT_MS;
    if (!names_init(&d->listed, &request->arena, (uint32_t)in->groups.count,
                    io_random(shard->io, IO_RANDOM_HASH)))
        request->arena.failed = true;
    d->response.groups.items =
        broker_array(request, (size_t)in->groups.count, sizeof(described_group));
    describe_next(request);
}
