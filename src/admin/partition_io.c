/* partition_io.c - see partition_io.h. */
#include "admin/partition_io.h"

#include "gen/produce_request.h"
#include "gen/produce_response.h"

/* The last with topic names. */
#define FETCH_VERSION   12
#define PRODUCE_VERSION 12

#define FETCH_WAIT_MS 500

void partition_io_begin_fetch(struct fetch_request *out,
                              struct fetch_request_fetch_topic *topics,
                              struct fetch_request_fetch_partition *partitions)
{
    wire_defaults(&wire_fetch_request, out);
    out->min_bytes = 1;
    out->topics.items = topics;
    topics[0] = (struct fetch_request_fetch_topic){.partitions.items = partitions};
}

void partition_io_add_fetch(struct fetch_request *request, struct partition_fetch wanted)
{
    struct fetch_request_fetch_topic *topic =
        &request->topics.items[MAX(request->topics.count - 1, 0)];
    struct fetch_request_fetch_partition *out = topic->partitions.items + topic->partitions.count;
    if (request->topics.count == 0 || !view_equal(topic->topic, wanted.topic)) {
        topic = &request->topics.items[request->topics.count++];
        *topic = (struct fetch_request_fetch_topic){wanted.topic, wanted.topic_id,
                                                    .partitions.items = out};
    }
    topic->partitions.count++;
    wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, out);
    out->partition = wanted.partition;
    out->current_leader_epoch = wanted.leader_epoch;
    out->fetch_offset = wanted.offset;
    out->partition_max_bytes = wanted.max_bytes;
}

static int16_t fetch_error(const void *body)
{
    const struct fetch_response *response = body;
    if (response->error_code != KAFKA_NONE) return response->error_code;
    /* A throttled response is empty, and a new leader's high watermark can be behind. */
    if (response->responses.count != 1 || response->responses.items->partitions.count != 1)
        return KAFKA_THROTTLING_QUOTA_EXCEEDED;
    const struct fetch_response_partition_data *data = response->responses.items->partitions.items;
    if (data->error_code == KAFKA_NONE && data->records.size == 0)
        return KAFKA_OFFSET_NOT_AVAILABLE;
    return data->error_code;
}

struct fetch_response_partition_data *partition_io_read(struct talk *talk,
                                                        struct talk_call *call,
                                                        const struct partition_read *read)
{
    struct fetch_request_fetch_partition partition;
    struct fetch_request_fetch_topic topic;
    struct fetch_request request;
    partition_io_begin_fetch(&request, &topic, &partition);
    partition_io_add_fetch(&request,
                           (struct partition_fetch){read->topic, .partition = read->partition,
                                                    .leader_epoch = -1, .offset = read->offset,
                                                    .max_bytes = read->max_bytes});
    request.max_bytes = read->max_bytes;
    request.isolation_level = (int8_t)read->committed;
    request.max_wait_ms = call->long_poll_ms = FETCH_WAIT_MS;
    call->to = TALK_LEADER(read->topic, read->partition);
    call->question =
        (struct talk_question){&wire_fetch_request, &request, FETCH_VERSION, fetch_error};
    const struct fetch_response *response = talk_try_call(talk, call);
    call->question.body = NULL;
    return call->error == KAFKA_NONE ? response->responses.items->partitions.items : NULL;
}

bool partition_io_write(struct talk *talk,
                        struct talk_call *call,
                        const struct partition_write *write)
{
    struct produce_request_partition_produce_data partition = {.index = write->partition,
                                                               .records = write->batch};
    struct produce_request_topic_produce_data topic = {
        .name = write->topic, .partition_data.items = &partition, .partition_data.count = 1};
    struct produce_request request = {.transactional_id = VIEW_NULL,
                                      .acks = write->acks,
                                      .timeout_ms = write->timeout_ms,
                                      .topic_data.items = &topic,
                                      .topic_data.count = 1};
    call->to = TALK_LEADER(write->topic, write->partition);
    call->question = (struct talk_question){&wire_produce_request, &request, PRODUCE_VERSION, NULL};
    call->one_way = write->acks == 0;
    (void)talk_try_call(talk, call);
    call->question.body = NULL;
    return call->error == KAFKA_NONE;
}
