/* actor_recreator.c - creates a topic, writes to it, reads it, deletes it and starts again, always
 * under the same name. Nobody else uses the topic.
 *
 * Each topic has a new id (I16), starts at offset 0 and holds what was acknowledged for it and
 * nothing of its predecessors (I1, I2, I20). After its deletion, Fetch and Produce fail with
 * UNKNOWN_TOPIC_ID or UNKNOWN_TOPIC_OR_PARTITION, also after a crash (I17). */
#include "gen/create_topics_response.h"
#include "gen/delete_topics_request.h"
#include "gen/delete_topics_response.h"
#include "gen/fetch_request.h"
#include "gen/metadata_request.h"
#include "gen/metadata_response.h"
#include "gen/produce_response.h"
#include "sim/clients/calls.h"
#include "sim/cluster/inspect.h"

#define TOPICS_MAX  24U
#define BATCHES_MAX 8U
#define RECORDS_MAX 8U   /* Of a batch. Record r of batch b of topic t has the number (t, b, r). */
#define LINGER_MS   5000 /* For so long another shard may not have applied a deletion. */
#define LOG         (WORLD_RECREATED_TOPIC * HISTORY_PARTITIONS_MAX)

enum state { CREATE, LOOK_UP, USE, IDLE, DELETE, FETCH_BY_NAME, FETCH_BY_ID, PRODUCE_BY_ID };

struct recreator {
    struct actor actor;
    enum state state;
    struct uuid ids[TOPICS_MAX];
    uint32_t topics;
    bool late_create; /* A CreateTopics that was given up may still create the next topic. */
    bool maybe_stale; /* A deposed controller may have responded to the last CreateTopics. */
    bool deleting;    /* An earlier DeleteTopics may have succeeded. */
    bool leads;       /* The request in flight went to the newest leader. */
    int32_t leader;   /* The last one of the deleted topic. */
    int64_t deleted_ms;
    uint32_t batch_count, written, verified;
    uint32_t sizes[BATCHES_MAX];
    int64_t offsets[BATCHES_MAX], position;
};

static uint32_t record_number(const struct recreator *self, uint32_t batch)
{
    return (self->topics * BATCHES_MAX + batch) * RECORDS_MAX;
}

/* By id: a late request by name could reach the next topic. */
static void send_produce(struct recreator *self, int32_t node_id, uint32_t batch)
{
    struct calls_batch records = {.log = LOG,
                                  .first.number = record_number(self, batch),
                                  .count = self->sizes[batch],
                                  .producer_id = -1};
    calls_produce_to(&self->actor, &records, node_id, 13);
}

static void send_fetch(struct recreator *self, int32_t node_id, int64_t offset, bool by_id)
{
    struct fetch_request_fetch_partition partition;
    wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, &partition);
    partition.fetch_offset = offset;
    partition.partition_max_bytes = 1000 + (int32_t)chance_below(&self->actor.chance, 30000);
    struct fetch_request_fetch_topic topic = {.topic = calls_topic_of(&self->actor, LOG),
                                              .topic_id = self->ids[self->topics - 1],
                                              .partitions.items = &partition,
                                              .partitions.count = 1};
    struct fetch_request request;
    wire_defaults(&wire_fetch_request, &request);
    request.max_wait_ms = 20;
    request.min_bytes = 1;
    request.topics.items = &topic;
    request.topics.count = 1;
    actor_send(&self->actor, node_id, API_FETCH, by_id ? 13 : 12, &request);
}

static void send_create(struct recreator *self)
{
    self->maybe_stale = inspect_has_deposed_controller(self->actor.world);
    calls_create_topic(&self->actor, WORLD_RECREATED_TOPIC);
}

static void send_look_up(struct recreator *self, int32_t node_id)
{
    struct metadata_request_metadata_request_topic topic = {.name =
                                                                calls_topic_of(&self->actor, LOG)};
    actor_send(&self->actor, node_id, API_METADATA, 12,
               &(struct metadata_request){.topics.items = &topic, .topics.count = 1});
}

/* In a cluster a request can be late by several topics, so it names the id. */
static void send_delete(struct recreator *self, int32_t node_id)
{
    struct delete_topics_request_delete_topic_state topic = {.name = VIEW_NULL};
    if (world_is_single(self->actor.world) && chance_percent(&self->actor.chance, 50))
        topic.name = calls_topic_of(&self->actor, LOG);
    else
        topic.topic_id = self->ids[self->topics - 1];
    struct delete_topics_request request = {
        .topics.items = &topic, .topics.count = 1, .timeout_ms = ACTOR_TIMEOUT_MS};
    actor_send(&self->actor, node_id, API_DELETE_TOPICS, 6, &request);
}

static void write_or_read(struct recreator *self)
{
    struct actor *actor = &self->actor;
    self->leader = actor_leader(actor, LOG);
    if (self->leader == 0) return;
    self->leads = calls_is_current(actor->world, self->leader);
    if (self->written < self->batch_count)
        send_produce(self, self->leader, self->written);
    else
        send_fetch(self, self->leader, self->position,
                   !self->leads || chance_percent(&actor->chance, 50));
}

static void step(struct actor *actor)
{
    struct recreator *self = container_of(actor, struct recreator, actor);
    struct world *world = actor->world;
    int32_t node_id = world_any_broker(world, &actor->chance);
    uint32_t topics_max = world_is_single(world) ? TOPICS_MAX : 3;
    if (self->state == IDLE && world->storm && self->topics < topics_max) self->state = DELETE;
    switch (self->state) {
    case CREATE: send_create(self); break;
    case LOOK_UP: send_look_up(self, node_id); break;
    case USE: write_or_read(self); break;
    case IDLE: actor->finished = true; break;
    case DELETE: send_delete(self, node_id); break;
    case FETCH_BY_NAME: send_fetch(self, self->leader, 0, false); break;
    case FETCH_BY_ID: send_fetch(self, self->leader, 0, true); break;
    case PRODUCE_BY_ID: send_produce(self, self->leader, 0); break;
    }
}

/* ---- responses ------------------------------------------------------------------------------- */

static bool is_old_id(const struct recreator *self, struct uuid id)
{
    for (uint32_t i = 0; i < self->topics; i++)
        if (uuid_equal(self->ids[i], id)) return true;
    return false;
}

static void begin_topic(struct recreator *self, struct uuid id)
{
    struct actor *actor = &self->actor;
    struct history *history = &actor->world->history;
    if (is_old_id(self, id))
        history_violation(history, "I16: a new topic has the id of an old one");
    self->ids[self->topics++] = history->topics[WORLD_RECREATED_TOPIC].id = id;
    self->batch_count = chance_below(&actor->chance, BATCHES_MAX);
    for (uint32_t i = 0; i < BATCHES_MAX; i++)
        self->sizes[i] = 1 + chance_below(&actor->chance, RECORDS_MAX);
    self->written = self->verified = 0;
    self->position = 0;
    self->deleting = false;
    self->state = USE;
    actor->routes[LOG].leader = 0;
    actor->world->counts[COUNT_TOPICS_RECREATED] += self->topics > 1;
}

/* As in Kafka, a deposed controller may return TOPIC_ALREADY_EXISTS for the deleted topic, so the
 * client asks again. From any other controller, that error means that the next topic exists. */
static void on_create(struct recreator *self, const struct create_topics_response *in)
{
    int16_t error = in->topics.items[0].error_code;
    self->late_create |= error != KAFKA_NONE || self->actor.unanswered > 0;
    if (error == KAFKA_NONE)
        begin_topic(self, in->topics.items[0].topic_id);
    else if (calls_created(&self->actor, in) &&
             !(self->maybe_stale && excuse(self->actor.world, EXCUSE_DEPOSED_CONTROLLER)))
        self->state = LOOK_UP;
}

/* Another broker, or a shard without memory, may still have the deleted topic. */
static void on_look_up(struct recreator *self, const struct metadata_response *in)
{
    const struct metadata_response_metadata_response_topic *topic = in->topics.items;
    struct world *world = self->actor.world;
    if (!actor_succeeded(&self->actor, topic->error_code)) return;
    bool outdated = is_old_id(self, topic->topic_id);
    if (outdated && !world_is_single(world))
        excuse(world, EXCUSE_DELETED_TOPIC_SERVED);
    else if (outdated && actor_troubled(&self->actor))
        excuse(world, EXCUSE_FAILING_NODE_RESPONSE);
    else
        begin_topic(self, topic->topic_id);
}

static void on_delete(struct recreator *self, const struct delete_topics_response *in)
{
    int16_t error = in->responses.items[0].error_code;
    bool unknown = error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION || error == KAFKA_UNKNOWN_TOPIC_ID;
    if ((unknown && self->deleting) || actor_succeeded(&self->actor, error)) {
        bool skips = self->late_create && !world_is_single(self->actor.world);
        self->state = skips ? FETCH_BY_ID : FETCH_BY_NAME;
        self->deleted_ms = actor_now_ms(&self->actor);
    }
    self->deleting = true;
}

static void on_disconnect(struct actor *actor)
{
    struct recreator *self = container_of(actor, struct recreator, actor);
    self->deleting |= self->state == DELETE;
}

/* A request for the deleted topic has returned this error. */
static void on_deleted(struct recreator *self, int16_t error)
{
    struct actor *actor = &self->actor;
    bool by_name = self->state == FETCH_BY_NAME;
    if (error == (by_name ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_UNKNOWN_TOPIC_ID)) {
        self->state = self->state == PRODUCE_BY_ID ? CREATE : self->state + 1;
        return;
    }
    if (!actor_succeeded(actor, error)) return;
    if (actor_now_ms(actor) > self->deleted_ms + LINGER_MS &&
        calls_is_current(actor->world, self->leader))
        history_violation(&actor->world->history, "I17: a deleted topic is still served");
    else
        excuse(actor->world, EXCUSE_DELETED_TOPIC_SERVED);
}

static void on_produce(struct recreator *self, const struct produce_response *in)
{
    const struct produce_response_partition_produce_response *result =
        in->responses.items[0].partition_responses.items;
    if (self->state == PRODUCE_BY_ID)
        on_deleted(self, result->error_code);
    else if (actor_succeeded(&self->actor, result->error_code))
        self->offsets[self->written++] = result->base_offset;
}

/* A batch that was retried may also be there a second time. */
static void check_batch(struct recreator *self,
                        const struct batch_header *header,
                        struct view batch)
{
    struct history *history = &self->actor.world->history;
    struct history_value value = {0};
    uint32_t next = self->verified;
    bool valid = batch_crc_valid(header, batch) &&
                 history_value_read(ledger_first_record(header, batch).value, &value);
    if (!valid || header->base_offset != self->position || value.number < record_number(self, 0) ||
        value.number >= record_number(self, self->batch_count))
        history_violation(history, "I2: recreated topic %u has a foreign batch at offset %lld",
                          self->topics, (long long)self->position);
    self->position = batch_last_offset(header) + 1;
    if (next == self->batch_count || self->position <= self->offsets[next]) return;
    if (header->base_offset != self->offsets[next] || value.number != record_number(self, next) ||
        header->record_count != (int32_t)self->sizes[next])
        history_violation(history, "I1: recreated topic %u has lost its batch at offset %lld",
                          self->topics, (long long)self->offsets[next]);
    self->verified++;
}

static void on_records(struct recreator *self, const struct fetch_response_partition_data *data)
{
    struct world *world = self->actor.world;
    struct batch_scan scan = batch_scan_of(data->records);
    struct batch_header header;
    struct view batch;
    if (data->log_start_offset > 0)
        history_violation(&world->history, "I20: recreated topic %u starts at offset %lld",
                          self->topics, (long long)data->log_start_offset);
    while (batch_next(&scan, &header, &batch))
        check_batch(self, &header, batch);
    if (self->position < data->high_watermark) return;
    if (self->verified == self->batch_count)
        self->state = IDLE;
    else if (world_is_single(world)) /* A new leader's high watermark may be behind. */
        history_violation(&world->history, "I1: recreated topic %u ends at offset %lld",
                          self->topics, (long long)self->position);
    else if (excuse(world, EXCUSE_NEW_LEADER_WATERMARK))
        self->actor.routes[LOG].leader = 0;
}

static void on_fetch(struct recreator *self, const struct fetch_response *in)
{
    if (!actor_succeeded(&self->actor, in->error_code)) return;
    assert(in->responses.count == 1 && in->responses.items[0].partitions.count == 1);
    const struct fetch_response_partition_data *data = in->responses.items[0].partitions.items;
    int16_t error = data->error_code;
    if (error == KAFKA_OFFSET_OUT_OF_RANGE && !self->leads &&
        excuse(self->actor.world, EXCUSE_DEPOSED_LEADER_OFFSETS))
        actor_retry(&self->actor, error);
    else if (self->state != USE)
        on_deleted(self, error);
    else if (actor_succeeded(&self->actor, error))
        on_records(self, data);
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct recreator *self = container_of(actor, struct recreator, actor);
    actor_pause(actor, actor->world->storm ? 60 : 5);
    switch (api) {
    case API_CREATE_TOPICS: on_create(self, response); break;
    case API_METADATA: on_look_up(self, response); break;
    case API_DELETE_TOPICS: on_delete(self, response); break;
    case API_PRODUCE: on_produce(self, response); break;
    default: on_fetch(self, response); break;
    }
}

static void audit(struct actor *actor)
{
    struct recreator *self = container_of(actor, struct recreator, actor);
    self->state = USE;
    self->position = 0;
    self->verified = 0;
}

void actor_recreator_add(struct world *world)
{
    static const struct actor_kind kind = {"recreator", sizeof(struct recreator), step, on_response,
                                           audit};
    struct recreator *self = actor_new(world, &kind);
    self->actor.strict = true;
    self->actor.disconnected = on_disconnect;
    world->history.topics[WORLD_RECREATED_TOPIC] =
        (struct history_topic){.name = "recreated", .partitions = 1};
}
