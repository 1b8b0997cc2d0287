/* store_reader.c - syncs: follows the topic with ListOffsets and Fetch, wherever its leader is. */
#include <stdio.h>

#include "broker/metadata/metadata.h"
#include "broker/registry/store_inside.h"

#define FETCH_BYTES  (512 * 1024)
#define POLL_MS      1000
#define PROBE_MS     2000
#define RETRY_MIN_MS 5
#define RETRY_MAX_MS 250
#define LOG_AFTER_MS 5000 /* Shorter failures are elections and restarts. */

static void begin(struct registry_store *store);
static void advance(struct registry_store *store);

static void set_timer(struct registry_store *store, enum reader_state state, int64_t after_ms)
{
    store->reader.state = state;
    if (store->state == STORE_STOPPED) return;
    shard_timer_set(store->node->shard, &store->reader.timer,
                    io_now_ms(store->node->io) + after_ms);
}

static bool is_awaited(const struct registry_store *store)
{
    return !list_empty(&store->reader.waiting) || store->writer.state == WRITER_SYNCING;
}

/* ---- results --------------------------------------------------------------------------------- */

static void retry(struct registry_store *store, int16_t error)
{
    struct store_reader *reader = &store->reader;
    int64_t now_ms = io_now_ms(store->node->io);
    bool final = false;
    const char *problem = store_explain(error, &final);
    bool unused = error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && !is_awaited(store);
    if (reader->error == KAFKA_NONE) reader->failing_since_ms = now_ms;
    reader->failing_since_ms = unused ? INT64_MAX : MIN(reader->failing_since_ms, now_ms);
    reader->error = error;
    int64_t failing_ms = unused ? 0 : now_ms - reader->failing_since_ms;
    set_timer(store, READER_BACKING_OFF,
              unused || final ? POLL_MS : MIN(RETRY_MIN_MS + failing_ms / 2, RETRY_MAX_MS));
    if (store->state == STORE_STOPPED) return;
    if ((final || failing_ms >= LOG_AFTER_MS) && problem != reader->logged) {
        reader->logged = problem;
        char place[64] = "";
        if (error == KAFKA_CORRUPT_MESSAGE)
            (void)snprintf(place, sizeof(place), " (partition 0, offset %lld)",
                           (long long)reader->position.next_offset);
        say(store->node->say, SAY_WARN, SAY_IN_BROKER, "schema registry: the topic %.*s%s %s",
            (int)store->topic.size, (const char *)store->topic.data, place, problem);
    }
    list_foreach (link, &reader->waiting) {
        struct registry_operation *operation = container_of(link, struct registry_operation, link);
        if (final && operation->sync <= reader->started)
            store_fail(operation, REGISTRY_E_STORE, problem);
    }
    if (final) store_writer_synced(store, problem);
}

static void complete(struct registry_store *store)
{
    struct store_reader *reader = &store->reader;
    if (reader->logged != NULL)
        say(store->node->say, SAY_INFO, SAY_IN_BROKER,
            "schema registry: the topic is usable again");
    reader->completed = reader->started;
    reader->overdue = false;
    reader->error = KAFKA_NONE;
    reader->logged = NULL;
    list_foreach (link, &reader->waiting) {
        struct registry_operation *operation = container_of(link, struct registry_operation, link);
        if (operation->sync <= reader->completed) store_finish(operation);
    }
    store_writer_synced(store, NULL);
    if (store->watcher != NULL && !store->watcher->busy) store->watcher->synced(store->watcher);
    if (reader->wanted)
        begin(store);
    else
        set_timer(store, READER_IDLE, POLL_MS);
}

/* A request, a read or a job has returned. False: the sync does not go on with its result. */
static bool returned(struct registry_store *store, int16_t error)
{
    if (store->state == STORE_STOPPED)
        store->reader.state = READER_IDLE;
    else if (error != KAFKA_NONE)
        retry(store, error);
    return store->state != STORE_STOPPED && error == KAFKA_NONE;
}

/* ---- the job --------------------------------------------------------------------------------- */

static void load_done(struct io_op *op);

static void load_submit(struct registry_store *store)
{
    store->reader.state = READER_BUSY;
    store->reader.load.op = (struct io_op){.done = load_done};
    store->reader.load.skipped_count = 0;
    io_compute(store->node->io, &store->reader.load.op, STORE_LANE, store_load_run, store);
}

static void reload(struct registry_store *store, int64_t offset, const char *reason)
{
    struct store_reader *reader = &store->reader;
    if (reason != NULL && reader->position.loaded && reader->position.next_offset > 0)
        say(store->node->say, SAY_WARN, SAY_IN_BROKER,
            "schema registry: reading the topic %.*s again, because %s", (int)store->topic.size,
            (const char *)store->topic.data, reason);
    reader->load.clear = true;
    reader->load.target.next_offset = offset;
    load_submit(store);
}

static void note_skipped(struct registry_store *store)
{
    const struct store_load *load = &store->reader.load;
    uint32_t dropped = 0;
    store->stats.skipped_records += load->skipped_count;
    if (load->skipped_count > 0 &&
        say_allowed(&store->reader.skipped_log, io_now_ms(store->node->io), &dropped))
        say(store->node->say, SAY_WARN, SAY_IN_BROKER,
            "schema registry: skipped %u records of the topic %.*s, the first at offset %lld: they "
            "are not registry records, or claim the id of another schema",
            load->skipped_count, (int)store->topic.size, (const char *)store->topic.data,
            (long long)load->skipped_offset);
}

static void load_done(struct io_op *op)
{
    struct registry_store *store = container_of(op, struct registry_store, reader.load.op);
    struct store_reader *reader = &store->reader;
    if (op->result == LOAD_LOCKED) {
        set_timer(store, READER_LOCKED_OUT, 1);
        return;
    }
    bool stuck = !reader->load.clear && store->position.next_offset < reader->load.end_offset &&
                 store->position.next_offset == reader->position.next_offset;
    reader->load.batches = buf_release(reader->load.batches);
    reader->load.clear = false;
    reader->position = store->position;
    store->stats.schemas = store->image.schema_count;
    store->stats.subjects = store->image.subject_count;
    note_skipped(store);
    int16_t error = KAFKA_NONE;
    if (op->result == LOAD_CORRUPT) error = KAFKA_CORRUPT_MESSAGE;
    if (op->result == LOAD_NO_MEMORY) error = KAFKA_UNKNOWN_SERVER_ERROR;
    if (op->result == LOAD_FULL) error = STORE_IMAGE_FULL;
    if (op->result == LOAD_OK && stuck) error = KAFKA_OFFSET_NOT_AVAILABLE;
    if (!returned(store, error)) return;
    if (op->result == LOAD_GAP)
        reload(store, 0, NULL);
    else
        advance(store);
}

/* ---- ListOffsets ----------------------------------------------------------------------------- */

static void start_listed(struct partition_reader *client, int16_t error, int64_t offset)
{
    struct registry_store *store = container_of(client, struct registry_store, reader.client);
    if (returned(store, error)) reload(store, offset, "it has lost records");
}

static void end_listed(struct partition_reader *client, int16_t error, int64_t offset)
{
    struct registry_store *store = container_of(client, struct registry_store, reader.client);
    struct store_reader *reader = &store->reader;
    if (!returned(store, error)) return;
    reader->load.end_offset = offset;
    if (uuid_equal(reader->position.topic_id, reader->load.target.topic_id))
        advance(store);
    else
        reload(store, 0, "it was deleted and created again; its old ids stay reserved");
}

/* ---- confirming the leader ------------------------------------------------------------------- */

static void confirm_leader(struct registry_store *store, int32_t after_broker_id);

/* A replica checks the leader epoch before anything else, so these errors mean that it knows no
 * later one. */
static void follower_responded(struct partition_reader *client, int16_t code, int64_t offset)
{
    struct registry_store *store = container_of(client, struct registry_store, reader.client);
    if (code == KAFKA_NOT_LEADER_OR_FOLLOWER || code == KAFKA_UNKNOWN_LEADER_EPOCH ||
        code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        code = KAFKA_NONE;
    if (returned(store, code)) confirm_leader(store, store->reader.asked_follower);
}

/* A deposed leader that does not know it yet reports an old end. Its successor was in the ISR, so
 * each other member is asked for the leader epoch, in the order of their ids. Completes the sync.
 */
static void confirm_leader(struct registry_store *store, int32_t after_broker_id)
{
    struct store_reader *reader = &store->reader;
    const struct image_topic *topic = image_topic(store->node->image, store->topic);
    const struct image_partition *state = topic == NULL ? NULL : image_partition(topic, 0);
    if (state == NULL || state->leader_epoch != reader->load.target.leader_epoch) {
        retry(store, KAFKA_FENCED_LEADER_EPOCH);
        return;
    }
    struct image_ids isr = image_list(state, IMAGE_ISR);
    int32_t next = -1;
    for (uint32_t i = 0; i < isr.count; i++) {
        int32_t id = isr.items[i];
        if (id == state->leader || id == store->node->options.node_id) continue;
        if (id > after_broker_id && (next < 0 || id < next)) next = id;
    }
    if (next < 0 || (!is_awaited(store) && !reader->overdue)) {
        complete(store);
        return;
    }
    reader->asked_follower = next;
    partition_client_list(&reader->client, next, PARTITION_CLIENT_LATEST, follower_responded);
}

/* ---- Fetch ----------------------------------------------------------------------------------- */

static void fetched(struct partition_reader *client, int16_t error, struct buf *batches)
{
    struct registry_store *store = container_of(client, struct registry_store, reader.client);
    bool lost = error == KAFKA_OFFSET_OUT_OF_RANGE;
    store->reader.load.batches = batches; /* If the store has stopped, closing it frees them. */
    if (!returned(store, (int16_t)(lost ? KAFKA_NONE : error))) return;
    if (lost)
        partition_client_list(client, PARTITION_CLIENT_LEADER, PARTITION_CLIENT_EARLIEST,
                              start_listed);
    else
        load_submit(store);
}

/* A new leader is asked even without new records: it tells whether its log has diverged. */
static void advance(struct registry_store *store)
{
    struct store_reader *reader = &store->reader;
    const struct store_position *position = &reader->position;
    if (uuid_is_zero(reader->load.target.topic_id)) { /* There is no topic. */
        if (position->loaded)
            complete(store);
        else
            load_submit(store);
        return;
    }
    if (position->loaded && position->next_offset >= reader->load.end_offset &&
        position->leader_epoch == reader->load.target.leader_epoch) {
        confirm_leader(store, -1);
        return;
    }
    reader->client.address.topic_id = position->topic_id;
    partition_client_fetch(&reader->client, position->next_offset, position->batch_epoch, fetched);
}

/* ---- a registry without a topic -------------------------------------------------------------- */

/* KAFKA_NONE: the topic is absent. A controller needs disk space and memory to confirm that. */
static int16_t probe_result(const struct store_probe *probe, int16_t call_error)
{
    if (call_error != KAFKA_NONE || probe->out.topics.count != 1) return STORE_UNCONFIRMED;
    switch (probe->out.topics.items->error_code) {
    case KAFKA_NONE: return KAFKA_NONE;
    case KAFKA_KAFKA_STORAGE_ERROR:
    case KAFKA_NOT_CONTROLLER:
    case KAFKA_REQUEST_TIMED_OUT: return STORE_UNCONFIRMED;
    default: return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
}

static void probed(struct controller_call *call, int16_t error)
{
    struct registry_store *store = container_of(call, struct registry_store, reader.probe.call);
    struct store_probe *probe = &store->reader.probe;
    int16_t result = probe_result(probe, error);
    arena_free(&probe->arena);
    store->reader.load.target = (struct store_position){.leader_epoch = -1};
    end_listed(&store->reader.client, result, 0);
}

/* This node's metadata may lack a topic to which another node has already written. So the registry
 * is empty only if the controller would create the topic. */
static void probe_topic(struct registry_store *store)
{
    struct store_probe *probe = &store->reader.probe;
    *probe = (struct store_probe){
        .call = {.api_key = wire_create_topics_request.api_key,
                 .version = wire_create_topics_request.version_max,
                 .in = &probe->in,
                 .out = &probe->out,
                 .arena = &probe->arena,
                 .arrived_ms = io_now_ms(store->node->io),
                 .timeout_ms = PROBE_MS,
                 .done = probed},
    };
    probe->topic.name = store->topic;
    probe->topic.num_partitions = 1;
    probe->topic.replication_factor = metadata_registry_replication_factor(store->node);
    probe->in.topics.items = &probe->topic;
    probe->in.topics.count = 1;
    probe->in.timeout_ms = PROBE_MS;
    probe->in.validate_only = true;
    wire_defaults(&wire_create_topics_response, &probe->out);
    arena_init(&probe->arena, store->node->mem, 0);
    controller_submit(store->node, &probe->call);
}

/* ---- syncs ----------------------------------------------------------------------------------- */

/* The first write creates the topic. After a deletion that would end the lookups that this node
 * can still answer, so it is left to the operator. */
static enum kafka_error find_topic(struct registry_store *store)
{
    struct node *node = store->node;
    const struct image_topic *topic = image_topic(node->image, store->topic);
    if (topic == NULL && store->stats.schemas > 0) return STORE_TOPIC_DELETED;
    if (topic == NULL && store->writer.state == WRITER_SYNCING)
        metadata_auto_create(node, store->topic, NULL);
    if (topic == NULL || image_partition(topic, 0) == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (topic->partition_count != 1) return KAFKA_INVALID_PARTITIONS;
    if (!view_is(topic_setting(node, store->topic, VIEW("cleanup.policy")), "compact"))
        return KAFKA_INVALID_CONFIG;
    store->reader.load.target.topic_id = topic->id;
    store->reader.load.target.leader_epoch = image_partition(topic, 0)->leader_epoch;
    store->reader.client.leader_epoch = store->reader.load.target.leader_epoch;
    return KAFKA_NONE;
}

/* A retry also serves the requests made since the first attempt. */
static void begin(struct registry_store *store)
{
    struct store_reader *reader = &store->reader;
    shard_timer_cancel(&reader->timer);
    reader->state = READER_BUSY;
    reader->wanted = false;
    reader->started++;
    enum kafka_error error = find_topic(store);
    if (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && !list_empty(&reader->waiting) &&
        store->writer.state != WRITER_SYNCING)
        probe_topic(store);
    else if (error != KAFKA_NONE)
        retry(store, (int16_t)error);
    else
        partition_client_list(&reader->client, PARTITION_CLIENT_LEADER, PARTITION_CLIENT_LATEST,
                              end_listed);
}

static void timer_fired(struct shard *shard, struct shard_timer *timer)
{
    struct registry_store *store = container_of(timer, struct registry_store, reader.timer);
    if (store->reader.state == READER_LOCKED_OUT)
        load_submit(store);
    else
        begin(store);
}

uint64_t store_reader_sync(struct registry_store *store)
{
    struct store_reader *reader = &store->reader;
    uint64_t number = reader->started + 1;
    bool first = !reader->wanted;
    reader->wanted = true;
    if (reader->state == READER_IDLE)
        begin(store);
    else if (reader->state == READER_BACKING_OFF && first)
        set_timer(store, READER_BACKING_OFF, RETRY_MIN_MS);
    return number;
}

void store_reader_init(struct registry_store *store)
{
    struct store_reader *reader = &store->reader;
    list_init(&reader->waiting);
    shard_timer_init(&reader->timer, timer_fired);
    reader->client.address = (struct partition_address){.node = store->node, .topic = store->topic};
    reader->client.fetch_bytes = FETCH_BYTES;
}
