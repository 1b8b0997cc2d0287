/* actor_reader.c - a consumer of every data partition, from leaders and followers, with or without
 * fetch sessions. What it receives goes to the ledger. With read_committed it filters aborted
 * transactions as Kafka's clients do. In an audit it reads everything again. */
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "gen/list_offsets_request.h"
#include "gen/list_offsets_response.h"
#include "sim/clients/calls.h"
#include "sim/cluster/inspect.h"

struct session {
    int32_t id, epoch;
    bool has[HISTORY_LOGS_MAX];
    int64_t offsets[HISTORY_LOGS_MAX];
};

struct consumer {
    struct actor actor;
    int16_t version; /* Of Fetch. */
    bool read_committed, uses_sessions, auditing;
    struct session sessions[WORLD_SERVERS_MAX];
    int64_t positions[HISTORY_LOGS_MAX];
    int64_t latest[HISTORY_LOGS_MAX]; /* According to ListOffsets. */

    /* When the request in flight was sent. */
    uint32_t log, restarts;
    bool leads[HISTORY_LOGS_MAX]; /* The node was the newest leader. */
    int64_t committed[HISTORY_LOGS_MAX];
};

static struct session *current_session(struct consumer *consumer)
{
    return &consumer->sessions[consumer->actor.node_id - 1];
}

static void note_request(struct consumer *consumer, int32_t node_id)
{
    struct world *world = consumer->actor.world;
    consumer->restarts = world->history.restarts;
    for (uint32_t log = 0; log < HISTORY_LOGS_MAX; log++) {
        consumer->leads[log] = world_is_data_log(world, log) && calls_leads(world, log, node_id);
        consumer->committed[log] = world->history.logs[log].high_watermark;
    }
}

/* The partitions of this leader, and those of the session; without the ones that it has already. */
static void add_partitions(struct consumer *consumer,
                           struct session *session,
                           uint32_t number,
                           struct fetch_request_fetch_topic *topic)
{
    struct actor *actor = &consumer->actor;
    for (int32_t p = 0; p < actor->world->history.topics[number].partitions; p++) {
        uint32_t log = history_log_of(number, p);
        if (session->has[log] ? session->offsets[log] == consumer->positions[log]
                              : actor->routes[log].leader != actor->routes[consumer->log].leader)
            continue;
        struct fetch_request_fetch_partition *partition =
            &topic->partitions.items[topic->partitions.count++];
        wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, partition);
        partition->partition = p;
        if (consumer->version >= 9) partition->current_leader_epoch = actor->routes[log].epoch;
        partition->fetch_offset = session->offsets[log] = consumer->positions[log];
        partition->partition_max_bytes = 500 + (int32_t)chance_below(&actor->chance, 20000);
        session->has[log] = consumer->uses_sessions;
    }
}

static void send_fetch(struct consumer *consumer, int32_t leader)
{
    struct actor *actor = &consumer->actor;
    struct world *world = actor->world;
    struct chance *chance = &actor->chance;
    bool anywhere = consumer->version >= 11 && chance_percent(chance, 25);
    int32_t node_id = anywhere ? world_any_broker(world, chance) : leader;
    struct session *session = &consumer->sessions[node_id - 1];
    struct fetch_request_fetch_topic topics[HISTORY_TOPICS_MAX];
    struct fetch_request_fetch_partition partitions[HISTORY_TOPICS_MAX][HISTORY_PARTITIONS_MAX];
    struct fetch_request request;
    wire_defaults(&wire_fetch_request, &request);
    request.max_wait_ms = consumer->auditing ? 10 : (int32_t)chance_below(chance, 300);
    request.min_bytes = chance_percent(chance, 30) ? 400 : 1;
    request.max_bytes = 2000 + (int32_t)chance_below(chance, 60000);
    request.isolation_level = (int8_t)(consumer->read_committed ? 1 : 0);
    request.session_id = session->id;
    request.session_epoch = consumer->uses_sessions ? session->epoch : -1;
    request.topics.items = topics;
    for (uint32_t t = 0; t < HISTORY_TOPICS_MAX; t++) {
        struct fetch_request_fetch_topic topic = {.topic =
                                                      view_of_string(world->history.topics[t].name),
                                                  .topic_id = world->history.topics[t].id,
                                                  .partitions.items = partitions[t]};
        if (world_is_data_topic(world, t)) add_partitions(consumer, session, t, &topic);
        if (topic.partitions.count > 0) topics[request.topics.count++] = topic;
    }
    note_request(consumer, node_id);
    actor_send(actor, node_id, API_FETCH, consumer->version, &request);
}

static void send_list_offsets(struct consumer *consumer, int32_t leader)
{
    struct actor *actor = &consumer->actor;
    struct list_offsets_request_list_offsets_partition partition = {
        .partition_index = (int32_t)(consumer->log % HISTORY_PARTITIONS_MAX),
        .current_leader_epoch = actor->routes[consumer->log].epoch,
        .timestamp = -1};
    struct list_offsets_request_list_offsets_topic topic = {
        .name = calls_topic_of(actor, consumer->log),
        .partitions.items = &partition,
        .partitions.count = 1};
    struct list_offsets_request request = {
        .replica_id = -1, .topics.items = &topic, .topics.count = 1};
    note_request(consumer, leader);
    actor_send(actor, leader, API_LIST_OFFSETS, 7, &request);
}

static bool choose_partition(struct consumer *consumer)
{
    struct world *world = consumer->actor.world;
    if (!consumer->auditing) {
        consumer->log = world_any_log(world, &consumer->actor.chance);
        return world->storm;
    }
    for (consumer->log = 0; consumer->log < HISTORY_LOGS_MAX; consumer->log++)
        if (world_is_data_log(world, consumer->log) &&
            consumer->positions[consumer->log] < inspect_ledger(world, consumer->log)->end)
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

/* ---- responses ------------------------------------------------------------------------------- */

static void deliver(struct consumer *consumer,
                    uint32_t log,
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
    if (!ledger_is_leader(inspect_ledger(world, log), consumer->actor.node_id))
        world->counts[COUNT_FOLLOWER_READ] += (uint64_t)header->record_count;
}

static void consume(struct consumer *consumer,
                    uint32_t log,
                    const struct fetch_response_partition_data *data)
{
    struct world *world = consumer->actor.world;
    struct ledger *ledger = inspect_ledger(world, log);
    int64_t *position = &consumer->positions[log];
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
        if ((header.attributes & BATCH_CONTROL) == 0) deliver(consumer, log, data, &header, batch);
        *position = batch_last_offset(&header) + 1;
    }
    if (scan.fault != RECORD_OK)
        history_violation(&world->history, "I4: %s: Fetch returns an invalid batch", ledger->name);
}

static void check_not_below(struct consumer *consumer, uint32_t log, int64_t offset, int64_t floor)
{
    if (offset < floor)
        history_violation(&consumer->actor.world->history,
                          "I3: log %u: the high watermark fell from %lld to %lld", log,
                          (long long)floor, (long long)offset);
}

/* False: the partition has an error. */
static bool on_partition(struct consumer *consumer,
                         uint32_t log,
                         const struct fetch_response_partition_data *data)
{
    struct world *world = consumer->actor.world;
    int64_t deletable = world->history.logs[log].deletable;
    int64_t *position = &consumer->positions[log];
    bool single = world_is_single(world);
    /* The position may come from a deletion that a follower or a deposed leader has not reached. */
    if (data->error_code == KAFKA_OFFSET_OUT_OF_RANGE &&
        (!consumer->leads[log] || *position < deletable + !single)) {
        if (*position > deletable) excuse(world, EXCUSE_DEPOSED_LEADER_OFFSETS);
        *position = MAX(*position, deletable);
        actor_retry(&consumer->actor, data->error_code);
        return false;
    }
    if (data->error_code != KAFKA_NONE) return actor_succeeded(&consumer->actor, data->error_code);
    if (single)
        check_not_below(consumer, log, data->high_watermark, consumer->committed[log]);
    else if (consumer->leads[log] && data->high_watermark < consumer->committed[log])
        excuse(world, EXCUSE_NEW_LEADER_WATERMARK);
    if (data->log_start_offset >= 0)
        history_log_start(&world->history, log, data->log_start_offset, consumer->restarts);
    consume(consumer, log, data);
    return true;
}

/* The next request to this node begins a session, and closes the old one. */
static void reset_session(struct actor *actor)
{
    struct session *session = current_session(container_of(actor, struct consumer, actor));
    *session = (struct session){.id = session->id};
}

static void on_fetch(struct consumer *consumer, const struct fetch_response *in)
{
    struct actor *actor = &consumer->actor;
    struct session *session = current_session(consumer);
    int16_t error = in->error_code;
    for (int32_t t = 0; t < in->responses.count; t++) {
        const struct fetch_response_fetchable_topic_response *topic = &in->responses.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct fetch_response_partition_data *data = &topic->partitions.items[p];
            int32_t log = history_find_log(&actor->world->history, topic->topic, topic->topic_id,
                                           data->partition_index);
            if (log >= 0 && !on_partition(consumer, (uint32_t)log, data)) error = data->error_code;
        }
    }
    if (in->error_code != KAFKA_FETCH_SESSION_ID_NOT_FOUND &&
        in->error_code != KAFKA_INVALID_FETCH_SESSION_EPOCH && error == in->error_code)
        (void)actor_succeeded(actor, error);
    actor->world->counts[COUNT_INCREMENTAL_FETCHES] += session->epoch > 0;
    session->id = in->session_id;
    session->epoch++;
    if (error != KAFKA_NONE || in->session_id == 0) reset_session(actor);
}

static void on_list_offsets(struct consumer *consumer, const struct list_offsets_response *in)
{
    assert(in->topics.count == 1 && in->topics.items[0].partitions.count == 1);
    const struct list_offsets_response_list_offsets_partition_response *result =
        in->topics.items[0].partitions.items;
    uint32_t log = consumer->log;
    if (!actor_succeeded(&consumer->actor, result->error_code)) return;
    check_not_below(consumer, log, result->offset, consumer->latest[log]);
    if (consumer->leads[log])
        check_not_below(consumer, log, result->offset, consumer->committed[log]);
    else if (result->offset < consumer->committed[log])
        excuse(consumer->actor.world, EXCUSE_DEPOSED_LEADER_OFFSETS);
    consumer->latest[log] = result->offset;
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
    for (uint32_t log = 0; log < HISTORY_LOGS_MAX; log++)
        consumer->positions[log] =
            world_is_single(actor->world) ? 0 : actor->world->history.logs[log].deletable;
}

void actor_reader_add(struct world *world, bool read_committed)
{
    static const struct actor_kind kind = {"reader", sizeof(struct consumer), step, on_response,
                                           audit};
    struct consumer *consumer = actor_new(world, &kind);
    struct actor *actor = &consumer->actor;
    consumer->read_committed = read_committed;
    consumer->version = actor_version(actor, chance_percent(&actor->chance, 40) ? 4 : 11, 18);
    consumer->uses_sessions = consumer->version >= 7 && chance_percent(&actor->chance, 60);
    actor->strict = true;
    actor->disconnected = reset_session;
}
