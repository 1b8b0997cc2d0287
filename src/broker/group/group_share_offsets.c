/* group_share_offsets.c - AlterShareGroupOffsets and DeleteShareGroupOffsets. */
#include "broker/group/group_coordinator.h"
#include "broker/group/group_share.h"
#include "broker/security/auth.h"
#include "gen/alter_share_group_offsets_request.h"
#include "gen/alter_share_group_offsets_response.h"
#include "gen/delete_share_group_offsets_request.h"
#include "gen/delete_share_group_offsets_response.h"

/* Replaces the response in request->parked with an error and, as Kafka does, its description. */
static void refuse(struct request *request, int16_t error)
{
    bool known = (uint32_t)(error + 1) < kafka_error_count; /* The table begins with -1. */
    struct view message = known ? view_of_string(kafka_errors[error + 1].message) : VIEW_NULL;
    if (request->api->key == API_ALTER_SHARE_GROUP_OFFSETS)
        *(struct alter_share_group_offsets_response *)request->parked =
            (struct alter_share_group_offsets_response){.error_code = error,
                                                        .error_message = message};
    else
        *(struct delete_share_group_offsets_response *)request->parked =
            (struct delete_share_group_offsets_response){.error_code = error,
                                                         .error_message = message};
    request_error(request, error);
    request_reply(request, request->parked);
}

typedef struct alter_share_group_offsets_request_alter_share_group_offsets_request_topic
    alter_topic;
typedef struct alter_share_group_offsets_response_alter_share_group_offsets_response_topic
    altered_topic;

/* The context of a bulk item is the error code in the response. */
static void respond(struct group_share_change *change, enum kafka_error error)
{
    struct request *request = change->context;
    if (error != KAFKA_NONE) {
        refuse(request, (int16_t)error);
        return;
    }
    for (uint32_t i = 0; change->bulk.error != KAFKA_NONE && i < change->bulk.count; i++)
        *(int16_t *)change->bulk.items[i].context = change->bulk.error; /* None was committed. */
    if (change->bulk.error != KAFKA_NONE) request_error(request, change->bulk.error);
    request_reply_owned(request, request->parked);
}

/* Sets request->parked to the response. NULL: the request has ended. */
static struct group_share_change *begin(struct request *request,
                                        struct view group,
                                        enum share_operation operation,
                                        int32_t topic_count)
{
    struct coordinator_part *part;
    struct group_share_change *change = NULL;
    void *response = broker_response(request);
    if (response == NULL) return NULL;
    request->parked = response;
    enum kafka_error error = group_coordinator_find(node_of(request->shard), group, &part);
    if (group.size == 0) error = KAFKA_INVALID_GROUP_ID;
    if (error == KAFKA_NONE && operation == SHARE_INITIALIZE) error = group_admit(part, group);
    if (error == KAFKA_NONE)
        change = group_share_begin(part, group, operation, (uint32_t)topic_count);
    if (change == NULL) {
        refuse(request,
               (int16_t)(error != KAFKA_NONE ? error : KAFKA_COORDINATOR_LOAD_IN_PROGRESS));
        return NULL;
    }
    change->done = respond;
    change->context = request;
    if (change->info.other_type || (!change->exists && operation == SHARE_DELETE))
        error = KAFKA_GROUP_ID_NOT_FOUND;
    if (change->exists && change->info.member_count > 0) error = KAFKA_NON_EMPTY_GROUP;
    if (error == KAFKA_NONE) return change;
    group_share_start(change, error);
    return NULL;
}

/* NULL: `*error` is set. */
static const struct image_topic *find_topic(const struct request *request,
                                            struct view name,
                                            int16_t *error)
{
    bool allowed = auth_allows(request, AUTH_READ, AUTH_TOPIC, name);
    *error = allowed ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return allowed ? image_topic(node_of(request->shard)->image, name) : NULL;
}

static void alter(struct group_share_change *change, const alter_topic *in, altered_topic *out)
{
    struct request *request = change->context;
    int16_t error;
    const struct image_topic *topic = find_topic(request, in->topic_name, &error);
    out->topic_name = in->topic_name;
    if (topic != NULL) {
        out->topic_id = topic->id;
        (void)share_draft_topic(&change->draft, topic->id);
    }
    out->partitions.items =
        broker_array(request, (size_t)in->partitions.count, sizeof(*out->partitions.items));
    for (int32_t p = 0; out->partitions.items != NULL && p < in->partitions.count; p++) {
        struct share_key key = {out->topic_id, in->partitions.items[p].partition_index};
        int16_t *code = &out->partitions.items[out->partitions.count++].error_code;
        out->partitions.items[p].partition_index = key.partition;
        out->partitions.items[p].error_message = VIEW_NULL;
        if (topic != NULL && image_partition(topic, key.partition) != NULL) {
            group_share_add_partition(change, key, in->partitions.items[p].start_offset, code);
            continue;
        }
        *code = error;
        request_error(request, error);
    }
}

void handle_alter_share_group_offsets(struct shard *shard, struct request *request)
{
    const struct alter_share_group_offsets_request *in = request->message;
    struct group_share_change *change =
        begin(request, in->group_id, SHARE_INITIALIZE, in->topics.count);
    if (change == NULL) return;
    struct alter_share_group_offsets_response *out = request->parked;
    out->responses.items =
        broker_array(request, (size_t)in->topics.count, sizeof(*out->responses.items));
    for (int32_t t = 0; out->responses.items != NULL && t < in->topics.count; t++)
        alter(change, &in->topics.items[t], &out->responses.items[out->responses.count++]);
    change->needs_epoch = change->bulk.count > 0;
    group_share_start(change, request->arena.failed ? KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_NONE);
}

void handle_delete_share_group_offsets(struct shard *shard, struct request *request)
{
    const struct delete_share_group_offsets_request *in = request->message;
    struct group_share_change *change =
        begin(request, in->group_id, SHARE_DELETE, in->topics.count);
    if (change == NULL) return;
    struct delete_share_group_offsets_response *out = request->parked;
    out->responses.items =
        broker_array(request, (size_t)in->topics.count, sizeof(*out->responses.items));
    for (int32_t t = 0; out->responses.items != NULL && t < in->topics.count; t++) {
        struct delete_share_group_offsets_response_delete_share_group_offsets_response_topic *item =
            &out->responses.items[out->responses.count++];
        item->topic_name = in->topics.items[t].topic_name;
        item->error_message = VIEW_NULL;
        const struct image_topic *topic = find_topic(request, item->topic_name, &item->error_code);
        if (topic != NULL && group_share_add_topic(change, topic->id, &item->error_code)) {
            item->topic_id = topic->id;
            item->error_code = KAFKA_NONE;
            continue;
        }
        if (topic != NULL) item->error_message = VIEW("The group has no offsets for this topic.");
        request_error(request, item->error_code);
    }
    group_share_start(change, request->arena.failed ? KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_NONE);
}
