/* actor_validated.c - a producer to a topic with schema validation, while schemas are registered.
 *
 * It uses an id as soon as any node has acknowledged its registration. A valid batch must never be
 * refused. Any other must never be acknowledged or stored, and its refusal must list exactly its
 * invalid records. Half of the seeds also validate payloads. */
#include <stdio.h>

#include "gen/create_topics_request.h"
#include "gen/fetch_request.h"
#include "gen/metadata_request.h"
#include "gen/metadata_response.h"
#include "gen/produce_request.h"
#include "gen/produce_response.h"
#include "record/batch_build.h"
#include "sim/clients/calls.h"
#include "sim/cluster/registry_clients.h"

#define INVALID_KEY "invalid" /* Marks such a record for the audit. */
#define RECORDS_MAX 4U
#define UNKNOWN_ID  1000000

enum phase { PHASE_CREATE, PHASE_PRODUCE, PHASE_LAST_VALID, PHASE_LAST_INVALID, PHASE_AUDIT };
enum flaw { FLAW_NO_ID, FLAW_UNKNOWN_ID, FLAW_OTHER_SUBJECT, FLAW_PAYLOAD, FLAW_NONE };

struct validated {
    struct actor actor;
    enum phase phase;
    bool payloads;
    int32_t leader;   /* Not positive: unknown. */
    uint32_t invalid; /* Of the batch in flight. Bit i: its record i. */
    int64_t position; /* Of the audit. */
};

static void send_create(struct validated *self)
{
    struct world *world = self->actor.world;
    struct create_topics_request_creatable_topic_config configs[] = {
        {.name = VIEW("confluent.value.schema.validation"), .value = VIEW("true")},
        {.name = VIEW("dohle.schema.payload.validation"),   .value = VIEW("true")},
    };
    struct create_topics_request_creatable_topic topic = {.name = VIEW(REGISTRY_VALIDATED_TOPIC),
                                                          .num_partitions = 1,
                                                          .replication_factor =
                                                              world->replication_factor,
                                                          .configs.items = configs,
                                                          .configs.count = 1 + self->payloads};
    struct create_topics_request request = {
        .topics.items = &topic, .topics.count = 1, .timeout_ms = ACTOR_TIMEOUT_MS};
    actor_send(&self->actor, world_any_broker(world, &self->actor.chance), API_CREATE_TOPICS, 7,
               &request);
}

/* Without a schema to use, a valid record is a tombstone. */
static void add_record(struct validated *self, struct batch_build *build, enum flaw flaw)
{
    struct registry_clients_schema schema =
        registry_clients_newest(self->actor.world, flaw != FLAW_OTHER_SUBJECT);
    uint8_t bytes[24] = {flaw == FLAW_NO_ID ? 'x' : 0};
    store_be32(bytes + 1,
               flaw == FLAW_UNKNOWN_ID || schema.id == 0 ? UNKNOWN_ID : (uint32_t)schema.id);
    int size = snprintf((char *)bytes + 5, sizeof(bytes) - 5, "%u",
                        schema.number + (flaw == FLAW_PAYLOAD));
    bool tombstone =
        flaw == FLAW_NONE && (schema.id == 0 || chance_percent(&self->actor.chance, 10));
    struct record_input record = {.timestamp_ms = history_timestamp_ms((struct history_value){0}),
                                  .key = flaw == FLAW_NONE ? VIEW_NULL : VIEW(INVALID_KEY),
                                  .value =
                                      tombstone ? VIEW_NULL : view_of(bytes, 5 + (uint32_t)size)};
    batch_build_add(build, &record);
}

static void send_produce(struct validated *self)
{
    struct chance *chance = &self->actor.chance;
    uint32_t count = 1 + chance_below(chance, RECORDS_MAX);
    bool valid =
        self->phase == PHASE_PRODUCE ? chance_percent(chance, 60) : self->phase == PHASE_LAST_VALID;
    struct produce_request_partition_produce_data partition = {0};
    struct batch_build build;
    struct sink sink;
    self->invalid = valid ? 0 : 1 + chance_below(chance, (1U << count) - 1);
    sink_init(&sink, io_mem(self->actor.world->client_io), WIRE_LINK_BYTES_MAX);
    batch_build_begin(&build, NULL, &sink, &batch_build_plain);
    for (uint32_t i = 0; i < count; i++)
        add_record(self, &build,
                   (self->invalid >> i & 1) != 0
                       ? (enum flaw)chance_below(chance, FLAW_PAYLOAD + self->payloads)
                       : FLAW_NONE);
    enum record_fault fault = batch_build_finish(&build, -1, &partition.records);
    assert(fault == RECORD_OK);
    struct produce_request_topic_produce_data topic = {.name = VIEW(REGISTRY_VALIDATED_TOPIC),
                                                       .partition_data.items = &partition,
                                                       .partition_data.count = 1};
    struct produce_request request = {.transactional_id = VIEW_NULL,
                                      .acks = -1,
                                      .timeout_ms = ACTOR_TIMEOUT_MS,
                                      .topic_data.items = &topic,
                                      .topic_data.count = 1};
    actor_send(&self->actor, self->leader, API_PRODUCE, actor_version(&self->actor, 8, 12),
               &request);
    sink_free(&sink);
}

static void send_fetch(struct validated *self)
{
    struct fetch_request_fetch_partition partition;
    wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, &partition);
    partition.fetch_offset = self->position;
    partition.partition_max_bytes = 8000;
    struct fetch_request_fetch_topic topic = {.topic = VIEW(REGISTRY_VALIDATED_TOPIC),
                                              .partitions.items = &partition,
                                              .partitions.count = 1};
    struct fetch_request request;
    wire_defaults(&wire_fetch_request, &request);
    request.topics.items = &topic;
    request.topics.count = 1;
    actor_send(&self->actor, self->leader, API_FETCH, 12, &request);
}

static void step(struct actor *actor)
{
    struct validated *self = container_of(actor, struct validated, actor);
    struct metadata_request_metadata_request_topic topic = {.name = VIEW(REGISTRY_VALIDATED_TOPIC)};
    if (self->phase == PHASE_PRODUCE && !actor->world->storm) self->phase = PHASE_LAST_VALID;
    if (self->phase == PHASE_CREATE)
        send_create(self);
    else if (self->leader <= 0)
        actor_send(actor, world_any_broker(actor->world, &actor->chance), API_METADATA, 12,
                   &(struct metadata_request){.topics.items = &topic, .topics.count = 1});
    else if (self->phase == PHASE_AUDIT)
        send_fetch(self);
    else
        send_produce(self);
}

/* False: the batch has failed for another reason. */
static bool on_produce(struct validated *self, const struct produce_response *in)
{
    struct world *world = self->actor.world;
    const struct produce_response_partition_produce_response *result =
        in->responses.items[0].partition_responses.items;
    bool refused = result->error_code == KAFKA_INVALID_RECORD;
    uint32_t listed = 0;
    if (!refused && !actor_succeeded(&self->actor, result->error_code)) return false;
    for (int32_t i = 0; i < result->record_errors.count; i++)
        listed |= 1U << result->record_errors.items[i].batch_index;
    if (listed != self->invalid || refused != (listed != 0))
        history_violation(
            &world->history, "node%d %s a batch and lists the records %#x, but %#x are invalid",
            self->actor.node_id, refused ? "refuses" : "accepts", listed, self->invalid);
    world->counts[refused ? COUNT_VALIDATION_REFUSALS : COUNT_VALIDATION_PASSES]++;
    if (self->phase != PHASE_PRODUCE) self->phase++;
    self->actor.finished = self->phase == PHASE_AUDIT;
    return true;
}

/* The batches are not compressed, and no valid record has the marker's bytes. */
static bool on_fetch(struct validated *self, const struct fetch_response *in)
{
    if (!actor_succeeded(&self->actor, in->error_code)) return false;
    const struct fetch_response_partition_data *data = in->responses.items[0].partitions.items;
    if (!actor_succeeded(&self->actor, data->error_code)) return false;
    struct batch_scan scan = batch_scan_of(data->records);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        if (memmem(batch.data, batch.size, INVALID_KEY, strlen(INVALID_KEY)) != NULL)
            history_violation(&self->actor.world->history,
                              "the batch at offset %lld is stored with an invalid record",
                              (long long)header.base_offset);
        self->position = batch_last_offset(&header) + 1;
    }
    self->actor.finished = self->position >= data->high_watermark;
    return true;
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct validated *self = container_of(actor, struct validated, actor);
    actor_pause(actor, 40);
    if (api == API_CREATE_TOPICS) {
        if (calls_created(actor, response)) self->phase = PHASE_PRODUCE;
    } else if (api == API_METADATA) {
        const struct metadata_response_metadata_response_topic *topic =
            ((const struct metadata_response *)response)->topics.items;
        if (actor_succeeded(actor, topic->error_code))
            self->leader = topic->partitions.items[0].leader_id;
    } else if (!(api == API_PRODUCE ? on_produce(self, response) : on_fetch(self, response))) {
        self->leader = 0;
    }
}

static void on_disconnect(struct actor *actor)
{
    container_of(actor, struct validated, actor)->leader = 0;
}

static void audit(struct actor *actor)
{
    container_of(actor, struct validated, actor)->position = 0;
}

void actor_validated_add(struct world *world)
{
    static const struct actor_kind kind = {"validated", sizeof(struct validated), step, on_response,
                                           audit};
    struct validated *self = actor_new(world, &kind);
    self->payloads = chance_percent(&self->actor.chance, 50);
    self->actor.disconnected = on_disconnect;
    self->actor.timeout_ms = MAX(self->actor.timeout_ms, 2500U); /* A sync may take 1.5 s. */
}
