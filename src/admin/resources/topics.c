/* topics.c - see topics.h. */
#include "admin/resources/topics.h"

#include <stdio.h>

#include "admin/zookeeper_mode.h"
#include "core/config.h"
#include "gen/create_partitions_response.h"
#include "gen/delete_topics_request.h"
#include "gen/delete_topics_response.h"
#include "gen/describe_configs_request.h"
#include "gen/incremental_alter_configs_response.h"

/* In later versions a controller mutation quota fails the request instead of delaying it. */
#define CREATE_TOPICS_VERSION     5
#define DELETE_TOPICS_VERSION     4
#define CREATE_PARTITIONS_VERSION 2

#define DEFAULTS_VERSION     4
#define DELETE_BY_ID_VERSION 6
#define THROTTLE_PAUSE_MS    100

/* A controller refuses a request that makes more than 10,000 metadata records. */
#define RECORDS_PER_REQUEST 10000
#define TOPICS_PER_REQUEST  64

/* The topics of one request. */
struct chunk {
    struct topics_result *results;
    int32_t count;
    int64_t records;
};

/* False: the request is full. */
static bool add(struct chunk *chunk, struct view name, int64_t records)
{
    chunk->records += records;
    if (chunk->count == TOPICS_PER_REQUEST ||
        (chunk->count > 0 && chunk->records > RECORDS_PER_REQUEST))
        return false;
    chunk->results[chunk->count++] = (struct topics_result){
        name, KAFKA_UNKNOWN_SERVER_ERROR, .message = VIEW("the response lacks this topic")};
    return true;
}

/* Kafka responds in any order. */
static void store(const struct chunk *chunk, struct topics_result result)
{
    for (int32_t i = 0; i < chunk->count; i++)
        if (view_equal(chunk->results[i].name, result.name)) chunk->results[i] = result;
}

static const void *request_any(struct talk *talk,
                               const struct wire_message *request,
                               const void *body,
                               int16_t version_max)
{
    return talk_ask(talk, TALK_ANY, &(struct talk_question){request, body, version_max, NULL});
}

static bool uses_default(const topics_creation *topic)
{
    return topic->assignments.count <= 0 &&
           (topic->num_partitions == -1 || topic->replication_factor == -1);
}

/* Before Kafka 2.4, a broker does not replace -1 with its defaults. False: an error was reported.
 */
static bool fill_defaults(struct talk *talk, topics_creation *topics, int32_t count)
{
    int32_t first = 0;
    while (first < count && !uses_default(&topics[first]))
        first++;
    if (first == count || !zookeeper_mode(talk) ||
        talk->apis[wire_create_topics_request.api_key].max >= DEFAULTS_VERSION)
        return true;
    char broker[12];
    struct configs configs;
    int64_t partitions = -1, replicas = -1;
    (void)snprintf(broker, sizeof(broker), "%d", talk->metadata->controller_id);
    if (!configs_describe(talk, (struct configs_resource){CONFIGS_BROKER, broker}, &configs))
        return false;
    for (const configs_entry *entry = configs.items; entry < configs.items + configs.count;
         entry++) {
        if (view_is(entry->name, "num.partitions"))
            (void)config_parse_int64(entry->value, &partitions);
        if (view_is(entry->name, "default.replication.factor"))
            (void)config_parse_int64(entry->value, &replicas);
    }
    for (topics_creation *topic = topics; topic < topics + count; topic++) {
        if (!uses_default(topic)) continue;
        if (topic->num_partitions == -1) topic->num_partitions = (int32_t)partitions;
        if (topic->replication_factor == -1) topic->replication_factor = (int16_t)replicas;
    }
    return true;
}

int32_t topics_create(struct talk *talk,
                      topics_creation *topics,
                      int32_t count,
                      enum topics_mode mode,
                      struct topics_result *out)
{
    if (!fill_defaults(talk, topics, count)) return 0;
    for (int32_t at = 0; at < count;) {
        struct chunk chunk = {.results = out + at};
        for (int32_t i = at; i < count; i++)
            if (!add(&chunk, topics[i].name,
                     1LL + MAX(topics[i].num_partitions, 1) + topics[i].configs.count))
                break;
        struct create_topics_request request = {.topics.items = topics + at,
                                                .topics.count = chunk.count,
                                                .timeout_ms =
                                                    talk_server_timeout_ms(talk, TALK_ANY),
                                                .validate_only = mode == TOPICS_VALIDATE};
        const struct create_topics_response *response =
            request_any(talk, &wire_create_topics_request, &request, CREATE_TOPICS_VERSION);
        if (response == NULL) return at;
        for (int32_t i = 0; i < response->topics.count; i++) {
            const struct create_topics_response_creatable_topic_result *in =
                &response->topics.items[i];
            store(&chunk, (struct topics_result){in->name, in->error_code, in->error_message,
                                                 .created = in});
        }
        at += chunk.count;
    }
    return count;
}

int32_t topics_add_partitions(struct talk *talk,
                              topics_growth *topics,
                              int32_t count,
                              enum topics_mode mode,
                              struct topics_result *out)
{
    for (int32_t at = 0; at < count;) {
        struct chunk chunk = {.results = out + at};
        for (int32_t i = at; i < count; i++)
            if (!add(&chunk, topics[i].name, topics[i].count)) break;
        struct create_partitions_request request = {.topics.items = topics + at,
                                                    .topics.count = chunk.count,
                                                    .timeout_ms =
                                                        talk_server_timeout_ms(talk, TALK_ANY),
                                                    .validate_only = mode == TOPICS_VALIDATE};
        const struct create_partitions_response *response =
            request_any(talk, &wire_create_partitions_request, &request, CREATE_PARTITIONS_VERSION);
        if (response == NULL) return at;
        for (int32_t i = 0; i < response->results.count; i++) {
            const struct create_partitions_response_create_partitions_topic_result *in =
                &response->results.items[i];
            store(&chunk,
                  (struct topics_result){in->name, in->error_code, .message = in->error_message});
        }
        at += chunk.count;
    }
    return count;
}

int32_t topics_alter_configs(struct talk *talk,
                             topics_alteration *topics,
                             int32_t count,
                             enum topics_mode mode,
                             struct topics_result *out)
{
    for (int32_t at = 0; at < count;) {
        struct chunk chunk = {.results = out + at};
        for (int32_t i = at; i < count; i++)
            if (!add(&chunk, topics[i].resource_name, topics[i].configs.count)) break;
        struct incremental_alter_configs_request request = {.resources.items = topics + at,
                                                            .resources.count = chunk.count,
                                                            .validate_only =
                                                                mode == TOPICS_VALIDATE};
        const struct incremental_alter_configs_response *response =
            request_any(talk, &wire_incremental_alter_configs_request, &request, 1);
        if (response == NULL) return at;
        for (int32_t i = 0; i < response->responses.count; i++) {
            const struct incremental_alter_configs_response_alter_configs_resource_response *in =
                &response->responses.items[i];
            store(&chunk, (struct topics_result){in->resource_name, in->error_code,
                                                 .message = in->error_message});
        }
        at += chunk.count;
    }
    return count;
}

int32_t topics_describe_configs(struct talk *talk,
                                const struct view *names,
                                int32_t count,
                                struct topics_result *out)
{
    for (int32_t at = 0; at < count;) {
        struct describe_configs_request_describe_configs_resource resources[TOPICS_PER_REQUEST];
        struct chunk chunk = {.results = out + at};
        for (int32_t i = at; i < count && add(&chunk, names[i], 0); i++)
            resources[i - at] = (struct describe_configs_request_describe_configs_resource){
                CONFIGS_TOPIC, names[i], .configuration_keys.count = -1};
        struct describe_configs_request request = {.resources.items = resources,
                                                   .resources.count = chunk.count};
        const struct describe_configs_response *response =
            request_any(talk, &wire_describe_configs_request, &request, 4);
        if (response == NULL) return at;
        for (int32_t i = 0; i < response->results.count; i++) {
            const struct describe_configs_response_describe_configs_result *in =
                &response->results.items[i];
            store(&chunk,
                  (struct topics_result){in->resource_name, in->error_code, in->error_message,
                                         .configs.items = in->configs.items,
                                         .configs.count = (size_t)MAX(in->configs.count, 0)});
        }
        at += chunk.count;
    }
    return count;
}

int32_t topics_delete(struct talk *talk,
                      struct view *names,
                      int32_t count,
                      struct topics_result *out)
{
    for (int32_t at = 0; at < count;) {
        struct chunk chunk = {.results = out + at};
        for (int32_t i = at; i < count; i++)
            if (!add(&chunk, names[i], 1)) break;
        struct delete_topics_request request = {.topic_names.items = names + at,
                                                .topic_names.count = chunk.count,
                                                .timeout_ms =
                                                    talk_server_timeout_ms(talk, TALK_ANY)};
        const struct delete_topics_response *response =
            request_any(talk, &wire_delete_topics_request, &request, DELETE_TOPICS_VERSION);
        if (response == NULL) return at;
        for (int32_t i = 0; i < response->responses.count; i++)
            store(&chunk, (struct topics_result){response->responses.items[i].name,
                                                 .error = response->responses.items[i].error_code});
        at += chunk.count;
    }
    return count;
}

/* For the topics whose result is THROTTLING_QUOTA_EXCEEDED. Returns the pause in milliseconds
 * before another request, 0 if none is needed, or -1 after a missing response was reported. */
static int32_t request_deletions(struct talk *talk,
                                 const struct chunk *chunk,
                                 const struct uuid *ids)
{
    struct delete_topics_request_delete_topic_state topics[TOPICS_PER_REQUEST];
    struct delete_topics_request request = {.topics.items = topics,
                                            .timeout_ms = talk_server_timeout_ms(talk, TALK_ANY)};
    struct talk_call call = {.to = TALK_ANY, .repeat = TALK_REPEAT_ALWAYS};
    int32_t pause_ms = 0;
    for (int32_t i = 0; i < chunk->count; i++) {
        if (chunk->results[i].error != KAFKA_THROTTLING_QUOTA_EXCEEDED) continue;
        chunk->results[i].error = KAFKA_UNKNOWN_SERVER_ERROR;
        topics[request.topics.count++] =
            (struct delete_topics_request_delete_topic_state){VIEW_NULL, .topic_id = ids[i]};
    }
    call.question =
        (struct talk_question){&wire_delete_topics_request, &request, DELETE_BY_ID_VERSION, NULL};
    talk_start(talk, &call);
    const struct delete_topics_response *response = talk_finish(talk, &call);
    if (response == NULL) {
        talk_report(talk, TALK_ERROR, "could not delete the topics: %s", call.problem);
        return -1;
    }
    for (int32_t at = 0; at < response->responses.count; at++) {
        const struct delete_topics_response_deletable_topic_result *in =
            &response->responses.items[at];
        int16_t error = in->error_code;
        if (error == KAFKA_UNKNOWN_TOPIC_ID) error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        if (error == KAFKA_THROTTLING_QUOTA_EXCEEDED)
            pause_ms = MAX(response->throttle_time_ms, THROTTLE_PAUSE_MS);
        for (int32_t i = 0; i < chunk->count; i++)
            if (uuid_equal(ids[i], in->topic_id))
                store(chunk, (struct topics_result){chunk->results[i].name, error,
                                                    .message = in->error_message});
    }
    return pause_ms;
}

int32_t topics_delete_by_id(struct talk *talk,
                            struct view *names,
                            const struct uuid *ids,
                            int32_t count,
                            struct topics_result *out)
{
    bool has_ids =
        talk_versions(talk, TALK_ANY, &wire_delete_topics_request).max >= DELETE_BY_ID_VERSION;
    for (int32_t i = 0; i < count; i++)
        has_ids = has_ids && !uuid_is_zero(ids[i]);
    if (!has_ids) return topics_delete(talk, names, count, out);
    for (int32_t at = 0; at < count;) {
        struct chunk chunk = {.results = out + at};
        for (int32_t i = at; i < count && add(&chunk, names[i], 1); i++)
            out[i].error = KAFKA_THROTTLING_QUOTA_EXCEEDED;
        int32_t pause_ms = request_deletions(talk, &chunk, ids + at);
        while (pause_ms > 0 && !talk_is_stopping(talk) && talk_spend(talk, pause_ms, 0))
            pause_ms = request_deletions(talk, &chunk, ids + at);
        if (pause_ms < 0) return at;
        at += chunk.count;
    }
    return count;
}
