/* source.c - see source.h. */
#include "broker/healing/source.h"

#include "broker/broker.h"
#include "broker/tier/tier_read.h"
#include "gen/describe_log_dirs_response.h"
#include "log/log_remote.h"

#define FETCH_BYTES (1024 * 1024)

/* The first version with tagged fields. */
#define DESCRIBE_LOG_DIRS_VERSION 2

void source_clear(struct source *source)
{
    assert(source->state != SOURCE_ASKING);
    source->state = SOURCE_UNASKED;
    source->buf = buf_release(source->buf);
    source->batches = VIEW_EMPTY;
    source->next = INT64_MAX;
    source->has_damage = false;
}

/* ---- the order ------------------------------------------------------------------------------- */

/* The lowest id above `after` that is another replica's, or -1. */
static int32_t next_replica(const struct replica *replica, int32_t after)
{
    struct image_ids ids = image_list(replica_metadata(replica), IMAGE_REPLICAS);
    int32_t next = -1;
    for (uint32_t i = 0; i < ids.count; i++)
        if (ids.items[i] > after && ids.items[i] != replica->node->options.node_id &&
            (next < 0 || ids.items[i] < next))
            next = ids.items[i];
    return next;
}

/* The same among the unfenced brokers. A reassignment may have left a copy on any. */
static int32_t next_broker(const struct node *node, int32_t after)
{
    int32_t next = -1;
    for (const struct image_object *object = NULL;
         (object = image_next(node->image, IMAGE_BROKER, object)) != NULL;) {
        const struct image_node *broker = (const struct image_node *)object;
        if (!broker->fenced && broker->id > after && (next < 0 || broker->id < next))
            next = broker->id;
    }
    return next;
}

void source_next(struct source *source, const struct replica *replica)
{
    source_clear(source);
    if (source->kind == SOURCE_REPLICA) {
        source->broker = next_replica(replica, source->broker);
        if (source->broker < 0) source->kind = SOURCE_REMOTE;
        return;
    }
    source->broker = next_broker(replica->node, source->broker);
    source->kind = source->broker < 0 ? SOURCE_NONE : SOURCE_SET_ASIDE;
}

void source_first(struct source *source, const struct replica *replica)
{
    source->node = replica->node;
    source->kind = SOURCE_REPLICA;
    source->broker = -1;
    source_next(source, replica);
}

void source_return(struct source *source, int32_t broker)
{
    source_clear(source);
    source->kind = SOURCE_REPLICA;
    source->broker = broker;
}

/* ---- another replica ------------------------------------------------------------------------- */

static void fetched(struct partition_reader *reader, int16_t error, struct buf *buf)
{
    struct source *source = container_of(reader, struct source, reader);
    bool lacks = reader->peer.damage_end >= 0 || error == KAFKA_OFFSET_OUT_OF_RANGE ||
                 error == KAFKA_CORRUPT_MESSAGE;
    bool conclusive = error == KAFKA_NONE &&
                      heal_response_is_conclusive(&reader->peer, buf == NULL ? 0 : buf->size_bytes);
    source->state = conclusive || lacks ? SOURCE_RESPONDED : SOURCE_FAILED;
    if (error == KAFKA_NETWORK_EXCEPTION || error == KAFKA_REPLICA_NOT_AVAILABLE)
        source->state = SOURCE_UNREADY;
    source->buf = buf;
    if (buf != NULL) source->batches = view_of(buf->data, buf->size_bytes);
    if (reader->peer.damage_end >= 0) source->next = reader->peer.damage_end;
    source->has_damage = reader->peer.has_damage;
    io_wake(source->node->io);
}

static void ask_replica(struct source *source, const struct replica *replica, int64_t offset)
{
    const struct image_node *broker = image_broker(replica->node->image, source->broker);
    if (broker == NULL || broker->fenced) {
        source->state = SOURCE_DOWN;
        return;
    }
    struct view name = log_topic(replica->log);
    memcpy(source->topic, name.data, name.size);
    source->reader = (struct partition_reader){
        .address = {replica->node, view_of(source->topic, name.size), replica->partition,
                    replica->topic_id},
        .leader_epoch = -1,
        .fetch_bytes = FETCH_BYTES,
    };
    source->state = SOURCE_ASKING;
    partition_client_fetch_to_heal(&source->reader, source->broker, offset, fetched);
}

/* ---- the remote storage ---------------------------------------------------------------------- */

static void ask_remote(struct source *source, struct replica *replica, int64_t offset)
{
    struct tier_bytes found = {0};
    struct log_read read = {
        .offset = offset, .offset_end = INT64_MAX, .max_bytes = FETCH_BYTES, .min_one = true};
    int result = tier_read_copy(replica, &read, &found);
    if (result == LOG_LATER) return;
    bool known = result == LOG_OK || result == LOG_NOT_FOUND || result == LOG_E_DAMAGED;
    source->state = known ? SOURCE_RESPONDED : SOURCE_FAILED;
    source->buf = found.buf;
    if (found.buf != NULL) source->batches = found.bytes;
}

/* ---- copies that are set aside --------------------------------------------------------------- */

/* Apache Kafka does not serve its own. */
static void searched(struct rpc_call *call, enum kafka_error error, const void *message)
{
    struct source *source = container_of(call, struct source, call);
    const struct describe_log_dirs_response *response = message;
    struct heal_found found = {INT64_MAX, VIEW_EMPTY};
    bool failed = error == KAFKA_NETWORK_EXCEPTION ||
                  (response != NULL && response->error_code == KAFKA_UNKNOWN_SERVER_ERROR);
    if (response != NULL && heal_found_read(response->tags, &found)) source->next = found.next;
    if (found.batches.size > 0) {
        source->buf = buf_new(source->node->mem, found.batches.size);
        failed = source->buf == NULL;
    }
    if (source->buf != NULL) {
        memcpy(source->buf->data, found.batches.data, found.batches.size);
        source->batches = view_of(source->buf->data, found.batches.size);
    }
    source->state = failed ? SOURCE_FAILED : SOURCE_RESPONDED;
    arena_free(&source->arena);
    io_wake(source->node->io);
}

static void ask_set_aside(struct source *source, const struct replica *replica, int64_t offset)
{
    /* Version 3 has the error code. */
    static const struct rpc_type type = {.api_key = API_DESCRIBE_LOG_DIRS,
                                         .version_min = DESCRIBE_LOG_DIRS_VERSION,
                                         .version_max = DESCRIBE_LOG_DIRS_VERSION + 1};
    struct heal_wanted wanted = {replica->topic_id, replica->partition,
                                 log_epoch_at(replica->log, offset), offset};
    arena_init(&source->arena, replica->node->mem, 0);
    source->request =
        (struct describe_log_dirs_request){.tags = heal_wanted_encode(&source->arena, &wanted)};
    source->call = (struct rpc_call){.type = &type, .request = &source->request, .done = searched};
    bool sent = !source->request.tags.null &&
                rpc_send(replica->node, (struct rpc_target){source->broker, 0}, &source->call);
    source->state = sent ? SOURCE_ASKING : SOURCE_FAILED;
    if (!sent) arena_free(&source->arena);
}

void source_ask(struct source *source, struct replica *replica, int64_t offset)
{
    assert(source->state == SOURCE_UNASKED);
    switch (source->kind) {
    case SOURCE_REPLICA: ask_replica(source, replica, offset); break;
    case SOURCE_REMOTE: ask_remote(source, replica, offset); break;
    case SOURCE_SET_ASIDE: ask_set_aside(source, replica, offset); break;
    case SOURCE_NONE: assert(false);
    }
}
