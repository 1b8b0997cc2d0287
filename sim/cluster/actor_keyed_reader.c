/* actor_keyed_reader.c - a read_committed consumer of the keyed topic.
 *
 * It reads from any in-sync replica and often starts again at the beginning, so that it meets
 * compacted segments. In an audit it reads every replica to its end. It must receive exactly the
 * committed records, except for those that compaction may remove. */
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "sim/clients/calls.h"

struct consumer {
    struct actor actor;
    bool auditing;
    uint32_t partition;
    int32_t node_id;
    int64_t positions[KEYED_PARTITIONS];
};

/* Move on to the next replica that has not been read to its end. False: there is none. */
static bool choose_for_audit(struct consumer *self)
{
    struct world *world = self->actor.world;
    while (self->partition < world->keyed.partition_count) {
        const struct world_partition *partition = keyed_partition(world, self->partition);
        int64_t *position = &self->positions[self->partition];
        *position = MAX(*position, partition->start);
        if (partition->isr & 1U << self->node_id && *position < partition->ledger.end) return true;
        *position = 0;
        self->node_id = self->node_id % (int32_t)world->server_count + 1;
        self->partition += self->node_id == 1;
    }
    return false;
}

static bool choose_at_random(struct consumer *self)
{
    struct actor *actor = &self->actor;
    self->partition = chance_below(&actor->chance, actor->world->keyed.partition_count);
    self->node_id = world_any_broker(actor->world, &actor->chance);
    const struct world_partition *partition = keyed_partition(actor->world, self->partition);
    if (partition == NULL || (partition->isr & 1U << self->node_id) == 0) return false;
    int64_t *position = &self->positions[self->partition];
    if (*position < partition->start || chance_percent(&actor->chance, 20))
        *position = partition->start;
    return true;
}

static void send_fetch(struct consumer *self)
{
    struct fetch_request_fetch_partition partition;
    wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, &partition);
    partition.partition = (int32_t)self->partition;
    partition.fetch_offset = self->positions[self->partition];
    partition.partition_max_bytes = 300 + (int32_t)chance_below(&self->actor.chance, 8000);
    struct fetch_request_fetch_topic topic = {
        .topic = VIEW(KEYED_NAME), .partitions.items = &partition, .partitions.count = 1};
    struct fetch_request request;
    wire_defaults(&wire_fetch_request, &request);
    request.max_wait_ms = 100;
    request.min_bytes = 1;
    request.isolation_level = 1;
    request.topics.items = &topic;
    request.topics.count = 1;
    actor_send(&self->actor, self->node_id, API_FETCH, 12, &request);
}

static void step(struct actor *actor)
{
    struct consumer *self = container_of(actor, struct consumer, actor);
    actor->finished = self->auditing ? !choose_for_audit(self) : !actor->world->storm;
    if (actor->finished) return;
    if (self->auditing || choose_at_random(self))
        send_fetch(self);
    else
        actor_pause(actor, 100);
}

static void consume(struct consumer *self, const struct fetch_response_partition_data *data)
{
    struct world *world = self->actor.world;
    struct world_partition *partition = keyed_partition(world, self->partition);
    const char *witness = world->servers[self->node_id - 1].name;
    int64_t *position = &self->positions[self->partition];
    int64_t from = *position;
    struct batch_scan scan = batch_scan_of(data->records);
    struct batch_header header;
    struct view batch;
    contents_pass(&partition->contents);
    while (batch_next(&scan, &header, &batch)) {
        ledger_batch(&partition->ledger, witness, &header, batch);
        if (history_violated(&world->history)) return;
        contents_witness(&partition->contents, witness, &header, batch);
        bool aborted =
            (header.attributes & BATCH_TRANSACTIONAL) != 0 && calls_is_aborted(data, &header);
        if ((header.attributes & BATCH_CONTROL) == 0 && header.record_count > 0)
            contents_check_outcome(&partition->contents, witness, header.base_offset, aborted);
        world->counts[COUNT_KEYED_READ] += (uint64_t)header.record_count;
        *position = batch_last_offset(&header) + 1;
    }
    /* Only batches advance the position, as in Kafka's consumer. A response is also empty when the
     * disk has kept the Fetch waiting too long, and compaction keeps the last committed batch. */
    from = MAX(from, data->log_start_offset);
    uint32_t missing = contents_check_range(&partition->contents, witness, from, *position);
    if (missing > 0 && !partition->ledger.compacted)
        history_violation(&world->history, "I1: %s: %s skips records after offset %lld",
                          partition->ledger.name, witness, (long long)from);
    world->counts[COUNT_COMPACTED_SKIPPED] += missing;
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct consumer *self = container_of(actor, struct consumer, actor);
    const struct fetch_response *in = response;
    if (!self->auditing) actor_pause(actor, 200);
    if (!actor_succeeded(actor, in->error_code)) return;
    assert(in->responses.count == 1 && in->responses.items[0].partitions.count == 1);
    const struct fetch_response_partition_data *data = in->responses.items[0].partitions.items;
    if (data->error_code != KAFKA_OFFSET_OUT_OF_RANGE) {
        if (actor_succeeded(actor, data->error_code)) consume(self, data);
        return;
    }
    /* The start has moved on, or the replica has left the ISR and is behind. */
    if (self->positions[self->partition] >= keyed_partition(actor->world, self->partition)->start)
        excuse(actor->world, EXCUSE_DEPOSED_LEADER_OFFSETS);
    actor_retry(actor, data->error_code);
}

static void audit(struct actor *actor)
{
    struct consumer *self = container_of(actor, struct consumer, actor);
    self->auditing = true;
    self->partition = 0;
    self->node_id = 1;
    memset(self->positions, 0, sizeof(self->positions));
}

void actor_keyed_reader_add(struct world *world)
{
    static const struct actor_kind kind = {.name = "keyed-reader",
                                           .size_bytes = sizeof(struct consumer),
                                           .step = step,
                                           .response = on_response,
                                           .audit = audit};
    (void)actor_new(world, &kind);
}
