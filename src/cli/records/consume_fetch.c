/* consume_fetch.c - a Fetch request of our own, for what librdkafka's API does not show. */
#include "cli/client/leaders.h"
#include "cli/records/consume.h"
#include "gen/errors.h"
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"

#define FETCH_VERSION 12 /* The last with topic names. */
#define FETCH_BYTES   (256 * 1024)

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

rd_kafka_resp_err_t consume_fetch(struct leaders *leaders,
                                  int32_t partition,
                                  int64_t offset,
                                  bool committed,
                                  struct fetch_response_partition_data **out)
{
    struct fetch_request_fetch_partition wanted;
    struct fetch_request_fetch_topic topic = {
        .topic = view_of_string(leaders->client->rd.topic_name(leaders->topic)),
        .partitions = {.items = &wanted, .count = 1}
    };
    struct fetch_request body;
    struct fetch_response response;
    wire_defaults(&wire_fetch_request, &body);
    wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, &wanted);
    wanted.partition = partition;
    wanted.fetch_offset = offset;
    wanted.partition_max_bytes = FETCH_BYTES;
    body.isolation_level = (int8_t)committed;
    body.topics.items = &topic;
    body.topics.count = 1;
    struct dial_question question = {wire_api(wire_fetch_request.api_key), &body, FETCH_VERSION};
    rd_kafka_resp_err_t error = leaders_send(
        leaders, &(struct leaders_request){partition, question, &response, fetch_error});
    if (error == RD_KAFKA_RESP_ERR_NO_ERROR) *out = response.responses.items->partitions.items;
    return error;
}
