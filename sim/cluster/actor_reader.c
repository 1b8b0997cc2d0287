/* actor_reader.c - a consumer of every data partition, from leaders and followers. What it receives
 * goes to the ledger. With read_committed it filters aborted transactions as Kafka's clients do. */
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "gen/list_offsets_request.h"
#include "gen/list_offsets_response.h"
#include "sim/cluster/calls.h"
#include "sim/cluster/inspect.h"

struct consumer {
    struct actor actor;
    bool read_committed, auditing, from_follower;
    uint32_t log; /* Of the request in flight. */
    int64_t positions[HISTORY_PARTITIONS_MAX];
    int64_t latest[HISTORY_PARTITIONS_MAX]; /* According to ListOffsets. */
};

static void send_fetch(struct consumer *consumer, int32_t leader)
{
    struct actor *actor = &consumer->actor;
    struct chance *chance = &actor->chance;
    struct fetch_request_fetch_partition partition;
    wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, &partition);
    partition.partition = (int32_t)consumer->log;
    partition.current_leader_epoch = actor->routes[consumer->log].epoch;
    partition.fetch_offset = consumer->positions[consumer->log];
    partition.partition_max_bytes = 500 + (int32_t)chance_below(chance, 20000);
    struct fetch_request_fetch_topic topic = {.topic = calls_data_topic(actor),
                                              .topic_id =
                                                  actor->world->history.topics[WORLD_DATA_TOPIC].id,
                                              .partitions.items = &partition,
                                              .partitions.count = 1};
    struct fetch_request request;
    wire_defaults(&wire_fetch_request, &request);
    request.max_wait_ms = (int32_t)chance_below(chance, 300);
    request.min_bytes = 1;
    request.isolation_level = consumer->read_committed ? 1 : 0;
    request.topics.items = &topic;
    request.topics.count = 1;
    int32_t node_id = chance_percent(chance, 25) ? world_any_broker(actor->world, chance) : leader;
    consumer->from_follower = node_id != leader;
    actor_send(actor, node_id, API_FETCH, (int16_t)(11 + chance_below(chance, 8)), &request);
}

static void send_list_offsets(struct consumer *consumer, int32_t leader)
{
    struct list_offsets_request_list_offsets_partition partition = {
        .partition_index = (int32_t)consumer->log,
        .current_leader_epoch = consumer->actor.routes[consumer->log].epoch,
        .timestamp = -1};
    struct list_offsets_request_list_offsets_topic topic = {.name =
                                                                calls_data_topic(&consumer->actor),
                                                            .partitions.items = &partition,
                                                            .partitions.count = 1};
    struct list_offsets_request request = {
        .replica_id = -1, .topics.items = &topic, .topics.count = 1};
    actor_send(&consumer->actor, leader, API_LIST_OFFSETS, 7, &request);
}

static bool choose_partition(struct consumer *consumer)
{
    struct world *world = consumer->actor.world;
    if (!consumer->auditing) {
        consumer->log = chance_below(&consumer->actor.chance, world_data_partitions(world));
        return world->storm;
    }
    for (consumer->log = 0; consumer->log < world_data_partitions(world); consumer->log++)
        if (consumer->positions[consumer->log] < inspect_ledger(world, consumer->log)->end)
            return true;
    return false;
}

static void step(struct actor *actor)
{
    struct consumer *consumer = container_of(actor, struct consumer, actor);
    actor->finished = !choose_partition(consumer);
    int32_t leader = actor->finished ? 0 : actor_leader(actor, consumer->log);
    if (leader == 0) return;
    if (!consumer->auditing && chance_percent(&actor->chance, 25))
        send_list_offsets(consumer, leader);
    else
        send_fetch(consumer, leader);
}

static void deliver(struct consumer *consumer,
                    const struct fetch_response_partition_data *data,
                    const struct batch_header *header,
                    struct view batch)
{
    struct world *world = consumer->actor.world;
    struct history_value value;
    bool aborted = false;
    if (consumer->read_committed && header->attributes & BATCH_TRANSACTIONAL &&
        history_value_read(ledger_first_record(header, batch).value, &value)) {
        aborted = calls_is_aborted(data, header);
        outcomes_decide(&world->outcomes, outcomes_of(&world->outcomes, value), !aborted,
                        "a read_committed consumer");
    }
    world->counts[COUNT_ABORTED_SKIPPED] += aborted;
    if (aborted) return;
    world->counts[COUNT_READ] += (uint64_t)header->record_count;
    if (consumer->from_follower)
        world->counts[COUNT_FOLLOWER_READ] += (uint64_t)header->record_count;
}

static void consume(struct consumer *consumer, const struct fetch_response_partition_data *data)
{
    struct world *world = consumer->actor.world;
    struct ledger *ledger = inspect_ledger(world, consumer->log);
    int64_t *position = &consumer->positions[consumer->log];
    int64_t limit = consumer->read_committed ? data->last_stable_offset : data->high_watermark;
    struct batch_scan scan = batch_scan_of(data->records);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        if (header.base_offset > *position || batch_last_offset(&header) < *position ||
            batch_last_offset(&header) >= limit)
            history_violation(&world->history,
                              "I11: %s: offset %lld was read at position %lld with the limit %lld",
                              ledger->name, (long long)header.base_offset, (long long)*position,
                              (long long)limit);
        ledger_batch(ledger, consumer->actor.name, &header, batch);
        if (history_violated(&world->history)) return;
        if ((header.attributes & BATCH_CONTROL) == 0) deliver(consumer, data, &header, batch);
        *position = batch_last_offset(&header) + 1;
    }
}

static void on_fetch(struct consumer *consumer, const struct fetch_response *in)
{
    struct actor *actor = &consumer->actor;
    if (!actor_succeeded(actor, in->error_code)) return;
    assert(in->responses.count == 1 && in->responses.items[0].partitions.count == 1);
    const struct fetch_response_partition_data *data = in->responses.items[0].partitions.items;
    int64_t deletable = actor->world->history.logs[consumer->log].deletable;
    int64_t *position = &consumer->positions[consumer->log];
    /* The position may come from a deletion that a follower or a deposed leader has not reached. */
    if (data->error_code == KAFKA_OFFSET_OUT_OF_RANGE &&
        (consumer->from_follower || *position <= deletable)) {
        *position = MAX(*position, deletable);
        (void)actor_succeeded(actor, KAFKA_OFFSET_NOT_AVAILABLE);
    } else if (actor_succeeded(actor, data->error_code)) {
        consume(consumer, data);
    }
}

static void on_list_offsets(struct consumer *consumer, const struct list_offsets_response *in)
{
    assert(in->topics.count == 1 && in->topics.items[0].partitions.count == 1);
    const struct list_offsets_response_list_offsets_partition_response *result =
        in->topics.items[0].partitions.items;
    int64_t *latest = &consumer->latest[consumer->log];
    if (!actor_succeeded(&consumer->actor, result->error_code)) return;
    if (result->offset < *latest)
        history_violation(&consumer->actor.world->history,
                          "I3: log %u: the latest offset fell from %lld to %lld", consumer->log,
                          (long long)*latest, (long long)result->offset);
    *latest = result->offset;
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct consumer *consumer = container_of(actor, struct consumer, actor);
    if (!consumer->auditing) actor_pause(actor, 150);
    if (api == API_FETCH)
        on_fetch(consumer, response);
    else
        on_list_offsets(consumer, response);
}

static void audit(struct actor *actor)
{
    struct consumer *consumer = container_of(actor, struct consumer, actor);
    consumer->auditing = true;
    for (uint32_t log = 0; log < HISTORY_PARTITIONS_MAX; log++)
        consumer->positions[log] = actor->world->history.logs[log].deletable;
}

void actor_reader_add(struct world *world, bool read_committed)
{
    static const struct actor_kind kind = {"reader", sizeof(struct consumer), step, on_response,
                                           audit};
    struct consumer *consumer = actor_new(world, &kind);
    consumer->read_committed = read_committed;
}
