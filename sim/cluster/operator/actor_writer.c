/* actor_writer.c - the client of one topic in seeds with mistakes. It creates the topic whenever
 * that is missing, produces with acks=all, and at times reassigns the partition or deletes records.
 *
 * It accepts any error and remembers no epoch, because metadata may go back. */
#include "gen/alter_partition_reassignments_request.h"
#include "gen/create_topics_request.h"
#include "gen/delete_records_request.h"
#include "gen/produce_response.h"
#include "sim/clients/calls.h"
#include "sim/cluster/operator/operator_tools.h"

#define PRODUCE_VERSION       13  /* It names the topic by its id. */
#define RECORD_OVERHEAD_BYTES 11U /* At most, with its key. */

struct writer {
    struct actor actor;
    uint32_t index; /* Below MISTAKES_TOPICS. */
    uint32_t next_number;
    int64_t acknowledged_end;
    struct copies_batch batch; /* In flight. */
};

static const char *topic_name(const struct writer *writer)
{
    return writer->actor.world->history.topics[mistakes_topic(writer->index)].name;
}

static void create_topic(struct writer *writer, int32_t broker)
{
    struct world *world = writer->actor.world;
    struct create_topics_request_creatable_topic_config configs[TIERED_CONFIGS_MAX];
    struct create_topics_request_creatable_topic topic = {
        .name = view_of_string(topic_name(writer)),
        .num_partitions = 1,
        .replication_factor = world->mistakes.replication_factor,
        .configs.items = configs,
        .configs.count = tiered_topic_configs(world, mistakes_topic(writer->index), configs)};
    struct create_topics_request request = {
        .topics.items = &topic, .topics.count = 1, .timeout_ms = ACTOR_TIMEOUT_MS};
    actor_send(&writer->actor, broker, API_CREATE_TOPICS, 7, &request);
}

static void reassign(struct writer *writer, int32_t broker)
{
    struct world *world = writer->actor.world;
    uint32_t brokers = world->server_count - world->first_broker;
    uint32_t first = chance_below(&writer->actor.chance, brokers);
    int32_t replicas[WORLD_SERVERS_MAX];
    for (uint32_t i = 0; i < brokers; i++)
        replicas[i] = world->servers[world->first_broker + (first + i) % brokers].id;
    struct alter_partition_reassignments_request_reassignable_partition partition = {
        .replicas = {replicas, world->mistakes.replication_factor}
    };
    struct alter_partition_reassignments_request_reassignable_topic topic = {
        .name = view_of_string(topic_name(writer)), .partitions = {&partition, 1}
    };
    struct alter_partition_reassignments_request request = {
        .timeout_ms = ACTOR_TIMEOUT_MS, .topics = {&topic, 1}
    };
    actor_send(&writer->actor, broker, API_ALTER_PARTITION_REASSIGNMENTS, 0, &request);
}

static void delete_records(struct writer *writer, int32_t leader)
{
    struct delete_records_request_delete_records_partition partition = {
        .offset = chance_below(&writer->actor.chance, (uint32_t)writer->acknowledged_end / 2 + 1)};
    struct delete_records_request_delete_records_topic topic = {
        .name = view_of_string(topic_name(writer)), .partitions = {&partition, 1}
    };
    struct delete_records_request request = {
        .topics = {&topic, 1},
          .timeout_ms = ACTOR_TIMEOUT_MS
    };
    history_delete_asked(&writer->actor.world->history, mistakes_log(writer->index),
                         partition.offset);
    actor_send(&writer->actor, leader, API_DELETE_RECORDS, 2, &request);
}

static void produce(struct writer *writer, int32_t leader, struct uuid topic_id)
{
    struct calls_batch batch = {
        .log = mistakes_log(writer->index),
        .first = {writer->index, writer->next_number},
        .count = 1 + chance_below(&writer->actor.chance, 12),
        .producer_id = -1
    };
    int64_t *sent_bytes = &writer->actor.world->mistakes.sent_bytes[writer->index];
    *sent_bytes += BATCH_HEADER_BYTES;
    for (uint32_t i = 0; i < batch.count; i++) {
        uint8_t value[HISTORY_VALUE_MAX];
        struct history_value next = {writer->index, writer->next_number++};
        *sent_bytes += RECORD_OVERHEAD_BYTES + history_value_bytes(next, value);
    }
    writer->batch = (struct copies_batch){
        .log = batch.log,
        .count = batch.count,
        .first = batch.first,
        .topic_id = topic_id,
        .timestamp_ms = history_earliest_ms(batch.first.number + batch.count - 1),
        .sent_bytes = *sent_bytes,
        .sent_us = actor_now_us(&writer->actor)};
    writer->actor.world->history.topics[mistakes_topic(writer->index)].id = topic_id;
    calls_produce_to(&writer->actor, &batch, leader, PRODUCE_VERSION);
}

static void step(struct actor *actor)
{
    struct writer *writer = container_of(actor, struct writer, actor);
    struct world *world = actor->world;
    actor_pause(actor, world->storm ? 100 : 400);
    actor->next_ms++;
    int32_t broker = world_any_broker(world, &actor->chance);
    const struct image *image = operator_image_of(&world->servers[broker - 1]);
    if (writer->index >= world->mistakes.topic_count || image == NULL) return;
    const struct image_topic *topic = image_topic(image, view_of_string(topic_name(writer)));
    const struct image_partition *partition = operator_partition(image, topic_name(writer));
    uint32_t pick = world->storm ? chance_below(&actor->chance, 50) : UINT32_MAX;
    if (partition == NULL)
        create_topic(writer, broker);
    else if (partition->leader == IMAGE_NO_LEADER)
        return;
    else if (pick == 0 && world->features[FEATURE_REASSIGNMENTS])
        reassign(writer, broker);
    else if (pick == 1 && world->features[FEATURE_DELETE_RECORDS])
        delete_records(writer, partition->leader);
    else
        produce(writer, partition->leader, topic->id);
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    if (api != API_PRODUCE) return;
    struct writer *writer = container_of(actor, struct writer, actor);
    struct world *world = actor->world;
    const struct produce_response *in = response;
    const struct produce_response_partition_produce_response *result =
        in->responses.items[0].partition_responses.items;
    actor->last_error = result->error_code;
    world_trace(world, "%s: %s at offset %lld", actor->name, kafka_error_name(result->error_code),
                (long long)result->base_offset);
    if (result->error_code != KAFKA_NONE) return;
    actor->backoff_ms = 0;
    writer->batch.offset = result->base_offset;
    writer->acknowledged_end = result->base_offset + writer->batch.count;
    world->mistakes.written_us[writer->index] = writer->batch.sent_us;
    world->counts[COUNT_ACKNOWLEDGED] += writer->batch.count;
    copies_acknowledged(world, &writer->batch);
}

void actor_writer_add(struct world *world, uint32_t index)
{
    static const struct actor_kind kind = {"writer", sizeof(struct writer), step, on_response,
                                           NULL};
    struct writer *writer = actor_new(world, &kind);
    writer->index = index;
    writer->actor.background = writer->actor.finished = true;
}
