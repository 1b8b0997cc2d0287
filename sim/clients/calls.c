/* calls.c - see calls.h. */
#include "sim/clients/calls.h"

#include "gen/create_topics_request.h"
#include "gen/offset_fetch_request.h"
#include "gen/offset_fetch_response.h"
#include "gen/produce_request.h"
#include "gen/produce_response.h"
#include "record/batch_build.h"
#include "sim/cluster/inspect.h"

static struct view build_records(struct sink *sink, const struct calls_batch *batch)
{
    struct batch_build_options options = batch_build_plain;
    if (batch->producer_id >= 0) {
        options.producer_id = batch->producer_id;
        options.producer_epoch = batch->epoch;
        options.base_sequence = batch->sequence;
        options.transactional = batch->transactional_id != NULL;
    }
    struct batch_build build;
    batch_build_begin(&build, NULL, sink, &options);
    for (uint32_t i = 0; i < batch->count; i++) {
        uint8_t bytes[HISTORY_VALUE_MAX];
        struct history_value value = {batch->first.producer, batch->first.number + i};
        uint8_t key = copies_key(batch->log, value.number);
        struct record_input record = {.timestamp_ms = history_timestamp_ms(value),
                                      .key = view_of(&key, 1),
                                      .value = view_of(bytes, history_value_bytes(value, bytes))};
        batch_build_add(&build, &record);
    }
    struct view records;
    enum record_fault fault = batch_build_finish(&build, -1, &records);
    assert(fault == RECORD_OK);
    return records;
}

void calls_produce_to(struct actor *actor,
                      const struct calls_batch *batch,
                      int32_t node_id,
                      int16_t version)
{
    const struct history_topic *known =
        &actor->world->history.topics[batch->log / HISTORY_PARTITIONS_MAX];
    struct sink sink;
    sink_init(&sink, io_mem(actor->world->client_io), WIRE_LINK_BYTES_MAX);
    struct produce_request_partition_produce_data partition = {
        .index = (int32_t)(batch->log % HISTORY_PARTITIONS_MAX),
        .records = build_records(&sink, batch)};
    struct produce_request_topic_produce_data topic = {.name = view_of_string(known->name),
                                                       .topic_id = known->id,
                                                       .partition_data.items = &partition,
                                                       .partition_data.count = 1};
    struct produce_request request = {.transactional_id = VIEW_NULL,
                                      .acks = batch->leader_only ? 1 : -1,
                                      .timeout_ms = ACTOR_TIMEOUT_MS,
                                      .topic_data.items = &topic,
                                      .topic_data.count = 1};
    if (batch->transactional_id != NULL)
        request.transactional_id = view_of_string(batch->transactional_id);
    world_trace(actor->world, "%s: log %u, producer %lld, epoch %d, sequence %d, %u records",
                actor->name, batch->log, (long long)batch->producer_id, batch->epoch,
                batch->sequence, batch->count);
    actor_send(actor, node_id, API_PRODUCE, version, &request);
    sink_free(&sink);
}

bool calls_produce(struct actor *actor, const struct calls_batch *batch)
{
    int32_t leader = actor_leader(actor, batch->log);
    if (leader == 0) return false;
    bool by_id = actor->world->history.topics[batch->log / HISTORY_PARTITIONS_MAX].known;
    bool adds = batch->transactional_id != NULL && !batch->explicit_add;
    int16_t newest = (int16_t)(batch->explicit_add ? 11 : 12 + by_id);
    calls_produce_to(actor, batch, leader, actor_version(actor, adds ? 12 : 3, newest));
    return true;
}

int16_t calls_produced(struct actor *actor, const struct calls_batch *batch, const void *response)
{
    struct world *world = actor->world;
    const struct produce_response *in = response;
    assert(in->responses.count == 1 && in->responses.items[0].partition_responses.count == 1);
    const struct produce_response_partition_produce_response *result =
        in->responses.items[0].partition_responses.items;
    if (result->index != (int32_t)(batch->log % HISTORY_PARTITIONS_MAX))
        history_violation(&world->history, "Produce returns another partition");
    /* What a single node has acknowledged with acks=1 survives a kill, but no failure of its disk.
     */
    bool binding = !batch->leader_only || (world_is_single(world) && !actor_troubled(actor) &&
                                           batch->power_cuts == world->history.power_cuts);
    if (result->error_code != KAFKA_NONE || !binding || !world_is_data_log(world, batch->log))
        return result->error_code;
    world_trace(world, "%s: acknowledged at offset %lld", actor->name,
                (long long)result->base_offset);
    for (uint32_t i = 0; i < batch->count; i++) {
        struct history_value value = {batch->first.producer, batch->first.number + i};
        history_claim(&world->history, batch->log, result->base_offset + i, value,
                      batch->leader_only ? HISTORY_WEAK : HISTORY_FIRM);
    }
    if (!batch->leader_only)
        copies_acknowledged(world, &(struct copies_batch){.log = batch->log,
                                                          .offset = result->base_offset,
                                                          .count = batch->count,
                                                          .first = batch->first});
    if (batch->producer_id >= 0)
        inspect_ledger(world, batch->log)->needed[batch->first.producer] = result->base_offset + 1;
    world->counts[COUNT_ACKNOWLEDGED] += batch->count;
    return KAFKA_NONE;
}

/* An entry of the aborted list applies from its first offset to the producer's next marker. */
bool calls_is_aborted(const struct fetch_response_partition_data *data,
                      const struct batch_header *wanted)
{
    struct batch_scan scan = batch_scan_of(data->records);
    struct batch_header header;
    struct view batch;
    int64_t marker = -1;
    while (batch_next(&scan, &header, &batch) && header.base_offset < wanted->base_offset)
        if (header.attributes & BATCH_CONTROL && header.producer_id == wanted->producer_id)
            marker = header.base_offset;
    for (int32_t i = 0; i < data->aborted_transactions.count; i++) {
        const struct fetch_response_aborted_transaction *one = &data->aborted_transactions.items[i];
        if (one->producer_id == wanted->producer_id && one->first_offset > marker &&
            one->first_offset <= batch_last_offset(wanted))
            return true;
    }
    return false;
}

void calls_fetch_offset(struct actor *actor, int32_t node_id, const char *group)
{
    int32_t partition = 0;
    struct offset_fetch_request_offset_fetch_request_topic topic = {.name = calls_data_topic(actor),
                                                                    .partition_indexes.items =
                                                                        &partition,
                                                                    .partition_indexes.count = 1};
    struct offset_fetch_request request = {.group_id = view_of_string(group),
                                           .topics.items = &topic,
                                           .topics.count = 1,
                                           .require_stable = true};
    actor_send(actor, node_id, API_OFFSET_FETCH, 7, &request);
}

int16_t calls_fetched_offset(const void *response, int64_t *offset)
{
    const struct offset_fetch_response *in = response;
    if (in->error_code != KAFKA_NONE) return in->error_code;
    assert(in->topics.count == 1 && in->topics.items[0].partitions.count == 1);
    *offset = in->topics.items[0].partitions.items[0].committed_offset;
    return in->topics.items[0].partitions.items[0].error_code;
}

void calls_create_topic(struct actor *actor, uint32_t topic)
{
    struct world *world = actor->world;
    struct create_topics_request_creatable_topic wanted = {
        .name = view_of_string(world->history.topics[topic].name),
        .num_partitions = world->history.topics[topic].partitions,
        .replication_factor = world->replication_factor};
    struct create_topics_request request = {
        .topics.items = &wanted, .topics.count = 1, .timeout_ms = ACTOR_TIMEOUT_MS};
    actor_send(actor, world_any_broker(world, &actor->chance), API_CREATE_TOPICS, 7, &request);
}

bool calls_created(struct actor *actor, const struct create_topics_response *response)
{
    assert(response->topics.count == 1);
    int16_t error = response->topics.items[0].error_code;
    /* Not all brokers have registered yet. */
    if (error == KAFKA_INVALID_REPLICATION_FACTOR && !world_is_single(actor->world)) {
        actor_retry(actor, error);
        return false;
    }
    return error == KAFKA_TOPIC_ALREADY_EXISTS || actor_succeeded(actor, error);
}

bool calls_is_current(const struct world *world, int32_t node_id)
{
    return world_is_single(world) ||
           inspect_has_applied(world, node_id, world->metadata.ledger.end);
}

bool calls_leads(struct world *world, uint32_t log, int32_t node_id)
{
    return world_is_single(world) || (world->history.topics[log / HISTORY_PARTITIONS_MAX].known &&
                                      calls_is_current(world, node_id) &&
                                      ledger_is_leader(inspect_ledger(world, log), node_id));
}
