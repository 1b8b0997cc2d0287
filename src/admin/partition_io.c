/* partition_io.c - see partition_io.h. */
#include "admin/partition_io.h"

#include "gen/fetch_request.h"
#include "gen/produce_request.h"
#include "gen/produce_response.h"

/* The last with topic names. */
#define FETCH_VERSION   12
#define PRODUCE_VERSION 12

#define FETCH_WAIT_MS 500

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
    struct fetch_request_fetch_topic topic = {
        .topic = read->topic, .partitions.items = &partition, .partitions.count = 1};
    struct fetch_request request;
    wire_defaults(&wire_fetch_request, &request);
    wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, &partition);
    partition.partition = read->partition;
    partition.fetch_offset = read->offset;
    partition.partition_max_bytes = request.max_bytes = read->max_bytes;
    request.isolation_level = (int8_t)read->committed;
    request.min_bytes = 1;
    request.max_wait_ms = call->long_poll_ms = FETCH_WAIT_MS;
    request.topics.items = &topic;
    request.topics.count = 1;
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
