/* rounds.c - see rounds.h. */
#include "sim/cluster/false_alarms/rounds.h"

#include "gen/create_topics_request.h"
#include "gen/produce_response.h"
#include "sim/clients/calls.h"

#define UNREPLICATED_TOPIC WORLD_TOPICS
#define PRODUCE_VERSION    12

struct round_writer {
    struct actor actor;
    const struct rounds *rounds; /* Not used once it has finished. */
    enum { WRITER_CREATING, WRITER_LOOKING_UP, WRITER_WRITING } state;
    int32_t replicas[WORLD_SERVERS_MAX];
    uint32_t replica_count;
    uint32_t leader;   /* The index of the replica that took the last record. */
    uint32_t attempts; /* In this round. */
    struct calls_batch batch;
    int64_t offsets[ROUNDS_MAX]; /* -1: not acknowledged. */
};

static void create_topic(struct round_writer *writer)
{
    struct create_topics_request_creatable_replica_assignment assignments[ROUNDS_PARTITIONS] = {0};
    struct create_topics_request_creatable_topic topic = {
        .name = calls_topic_of(&writer->actor, writer->batch.log),
        .num_partitions = -1,
        .replication_factor = -1,
        .assignments.items = assignments};
    for (uint32_t i = 0; i < writer->rounds->partition_count; i++) {
        struct round_writer *other = writer->rounds->writers[i];
        if (!view_equal(calls_topic_of(&other->actor, other->batch.log), topic.name)) continue;
        int32_t index = topic.assignments.count++;
        assignments[index].partition_index = index;
        assignments[index].broker_ids.items = other->replicas;
        assignments[index].broker_ids.count = (int32_t)other->replica_count;
    }
    struct create_topics_request request = {
        .topics.items = &topic, .topics.count = 1, .timeout_ms = ACTOR_TIMEOUT_MS};
    actor_send(&writer->actor, writer->replicas[0], API_CREATE_TOPICS, 7, &request);
}

static void step(struct actor *actor)
{
    struct round_writer *writer = container_of(actor, struct round_writer, actor);
    if (writer->state == WRITER_CREATING) {
        create_topic(writer);
    } else if (writer->state == WRITER_LOOKING_UP) { /* The history learns the topic's id. */
        actor->finished = actor_leader(actor, writer->batch.log) > 0;
    } else if (writer->attempts == writer->replica_count) {
        actor->finished = true;
    } else {
        uint32_t index = (writer->leader + writer->attempts++) % writer->replica_count;
        actor->backoff_ms = 0;
        calls_produce_to(actor, &writer->batch, writer->replicas[index], PRODUCE_VERSION);
    }
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct round_writer *writer = container_of(actor, struct round_writer, actor);
    if (api == API_CREATE_TOPICS) {
        if (calls_created(actor, response)) writer->state = WRITER_LOOKING_UP;
        return;
    }
    if (!actor_succeeded(actor, calls_produced(actor, &writer->batch, response))) return;
    const struct produce_response *produced = response;
    writer->offsets[writer->batch.first.number] =
        produced->responses.items->partition_responses.items->base_offset;
    writer->leader = (writer->leader + writer->attempts - 1) % writer->replica_count;
    actor->finished = true;
}

void rounds_begin(struct world *world, struct rounds *rounds)
{
    static const struct actor_kind kind = {.name = "writer",
                                           .size_bytes = sizeof(struct round_writer),
                                           .step = step,
                                           .response = on_response};
    struct history *history = &world->history;
    history->topic_count = 1;
    history->topics[WORLD_DATA_TOPIC] =
        (struct history_topic){.name = HISTORY_TOPIC_PREFIX, .partitions = ROUNDS_UNREPLICATED};
    for (uint32_t i = 0; i < rounds->partition_count; i++) {
        struct round_writer *writer = rounds->writers[i] = actor_new(world, &kind);
        writer->rounds = rounds;
        writer->batch = (struct calls_batch){
            .log = i, .first.producer = world->producer_count++, .count = 1, .producer_id = -1};
        writer->replica_count = rounds->replica_count;
        memcpy(writer->replicas, rounds->brokers, sizeof(writer->replicas));
        if (i == ROUNDS_UNREPLICATED) {
            history->topics[UNREPLICATED_TOPIC] =
                (struct history_topic){.name = HISTORY_TOPIC_PREFIX "2", .partitions = 1};
            writer->batch.log = history_log_of(UNREPLICATED_TOPIC, 0);
            writer->replica_count = 1;
        } else if (i >= ROUNDS_FOLLOWS_ACKS_1) {
            writer->replicas[0] = rounds->brokers[1];
            writer->replicas[1] = rounds->brokers[0];
        }
    }
    world_await(world, "topic creation", world_clients_finished);
}

void rounds_write(struct world *world, struct rounds *rounds)
{
    uint32_t round = rounds->count++;
    assert(round < ROUNDS_MAX);
    for (uint32_t i = 0; i < rounds->partition_count; i++) {
        struct round_writer *writer = rounds->writers[i];
        writer->state = WRITER_WRITING;
        writer->attempts = 0;
        writer->batch.first.number = round;
        writer->batch.leader_only =
            !rounds->acks_all_only && i != ROUNDS_LEADS_ACKS_ALL && i != ROUNDS_FOLLOWS_ACKS_ALL;
        writer->offsets[round] = -1;
        writer->actor.finished = false;
    }
    io_wake(world->client_io);
    world_await(world, "a round of writes", world_clients_finished);
    for (uint32_t i = 0; i < rounds->partition_count; i++) {
        if (rounds->writers[i]->offsets[round] >= 0) continue;
        world_trace(world, "result: record %u of writer%u is unavailable", round, i);
        world->unavailable |= rounds_bit(round, i);
    }
}

void rounds_find_lost(struct world *world, const struct rounds *rounds)
{
    for (uint32_t i = 0; i < rounds->partition_count; i++) {
        const struct round_writer *writer = rounds->writers[i];
        const struct history_log *log = &world->history.logs[writer->batch.log];
        for (uint32_t round = 0; round < rounds->count; round++) {
            int64_t offset = writer->offsets[round];
            if (offset < 0 || (offset < log->end && log->entries[offset].value.number == round))
                continue;
            world_trace(world, "result: record %u of writer%u is lost", round, i);
            world->lost |= rounds_bit(round, i);
        }
    }
}
