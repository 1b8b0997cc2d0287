/* partition_client.c - see partition_client.h. */
#include "broker/shard/partition_client.h"

#include "gen/fetch_response.h"
#include "gen/list_offsets_response.h"
#include "gen/produce_response.h"

#define PRODUCE_TIMEOUT_MS 10000

static enum kafka_error send_to(const struct partition_address *address,
                                int32_t broker_id,
                                struct rpc_call *rpc)
{
    struct rpc_target target = {.broker_id = broker_id};
    enum kafka_error error = KAFKA_NONE;
    if (broker_id == PARTITION_CLIENT_LEADER)
        error = rpc_find_leader(address->node, address->topic, address->partition, &target);
    if (error != KAFKA_NONE) return error;
    return rpc_send(address->node, target, rpc) ? KAFKA_NONE : KAFKA_NETWORK_EXCEPTION;
}

/* The error of a call whose response lacks the partition. */
static int16_t failure_of(enum kafka_error error)
{
    return (int16_t)(error != KAFKA_NONE ? error : KAFKA_NETWORK_EXCEPTION);
}

/* ---- ListOffsets ----------------------------------------------------------------------------- */

static void listed(struct rpc_call *rpc, enum kafka_error error, const void *message)
{
    struct partition_reader *reader = container_of(rpc, struct partition_reader, rpc);
    const struct list_offsets_response *response = message;
    int16_t code = failure_of(error);
    int64_t offset = -1;
    if (response != NULL && response->topics.count == 1 &&
        response->topics.items->partitions.count == 1) {
        code = response->topics.items->partitions.items->error_code;
        offset = response->topics.items->partitions.items->offset;
    }
    if (code == KAFKA_NONE && offset < 0) code = KAFKA_OFFSET_NOT_AVAILABLE;
    reader->listed(reader, code, offset);
}

void partition_client_list(struct partition_reader *reader,
                           int32_t broker_id,
                           int64_t timestamp,
                           partition_list_done done)
{
    /* From version 5 on, a new leader does not report an end below its predecessor's. */
    static const struct rpc_type type = {
        .api_key = API_LIST_OFFSETS, .version_min = 5, .version_max = 7};
    struct list_offsets_request_list_offsets_partition *partition = &reader->list_partition;
    wire_struct_defaults(&wire_list_offsets_request_list_offsets_partition_shape, partition);
    partition->partition_index = reader->address.partition;
    partition->current_leader_epoch = reader->leader_epoch;
    partition->timestamp = timestamp;
    reader->list_topic = (struct list_offsets_request_list_offsets_topic){
        .name = reader->address.topic, .partitions.items = partition, .partitions.count = 1};
    reader->list = (struct list_offsets_request){
        .replica_id = -1, .topics.items = &reader->list_topic, .topics.count = 1};
    reader->listed = done;
    reader->rpc = (struct rpc_call){.type = &type, .request = &reader->list, .done = listed};
    enum kafka_error error = send_to(&reader->address, broker_id, &reader->rpc);
    if (error != KAFKA_NONE) done(reader, (int16_t)error, -1);
}

/* ---- Fetch ----------------------------------------------------------------------------------- */

static void end_fetch(struct partition_reader *reader, int16_t error)
{
    struct buf *batches = error == KAFKA_NONE ? reader->batches : buf_release(reader->batches);
    reader->batches = NULL;
    rpc_release(&reader->rpc);
    reader->fetched(reader, error, batches);
}

static void range_read(struct io_op *op)
{
    struct partition_reader *reader = container_of(op, struct partition_reader, op);
    bool whole = op->result == (int64_t)reader->batches->size_bytes;
    end_fetch(reader, whole ? KAFKA_NONE : KAFKA_KAFKA_STORAGE_ERROR);
}

/* A leader on this node answers with a file range unless the batches are few. */
static void take_batches(struct partition_reader *reader, struct view records)
{
    struct node *node = reader->address.node;
    const struct net_range *range =
        records.external ? (const struct net_range *)(const void *)records.data : NULL;
    uint32_t size = range != NULL ? range->size_bytes : records.size;
    reader->batches = size > 0 ? buf_new(node->mem, size) : NULL;
    if (reader->batches == NULL) {
        end_fetch(reader, size > 0 ? KAFKA_UNKNOWN_SERVER_ERROR : KAFKA_NONE);
    } else if (range == NULL) {
        memcpy(reader->batches->data, records.data, size);
        end_fetch(reader, KAFKA_NONE);
    } else {
        reader->iov = (struct iovec){reader->batches->data, size};
        reader->op = (struct io_op){.done = range_read};
        io_read(node->io, &reader->op, range->file, &reader->iov, 1, range->offset);
    }
}

static void fetched(struct rpc_call *rpc, enum kafka_error error, const void *message)
{
    struct partition_reader *reader = container_of(rpc, struct partition_reader, rpc);
    const struct fetch_response *response = message;
    /* A node that stops must not wait for a read from a disk that may hang. */
    if (response == NULL || response->responses.count != 1 ||
        response->responses.items->partitions.count != 1 ||
        process_closing(reader->address.node->process)) {
        end_fetch(reader, failure_of(error));
        return;
    }
    const struct fetch_response_partition_data *data = response->responses.items->partitions.items;
    if (!heal_peer_read(data->tags, &reader->peer))
        reader->peer = (struct heal_peer){.damage_end = -1};
    if (data->error_code != KAFKA_NONE)
        end_fetch(reader, data->error_code);
    else if (data->diverging_epoch.end_offset >= 0)
        end_fetch(reader, KAFKA_OFFSET_OUT_OF_RANGE);
    else
        take_batches(reader, data->records);
}

struct fetch_position {
    int32_t broker_id;
    int64_t offset;
    int32_t last_epoch;
};

static void fetch(struct partition_reader *reader,
                  struct fetch_position at,
                  partition_fetch_done done)
{
    static const struct rpc_type by_name = {
        .api_key = API_FETCH, .version_min = 9, .version_max = 12};
    static const struct rpc_type by_id = {
        .api_key = API_FETCH, .version_min = 13, .version_max = 13};
    const struct partition_address *address = &reader->address;
    struct fetch_request_fetch_partition *partition = &reader->fetch_partition;
    wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, partition);
    partition->partition = address->partition;
    partition->current_leader_epoch = reader->leader_epoch;
    partition->fetch_offset = at.offset;
    partition->last_fetched_epoch = at.last_epoch;
    partition->partition_max_bytes = reader->fetch_bytes;
    reader->fetch_topic = (struct fetch_request_fetch_topic){
        .topic = address->topic, .topic_id = address->topic_id, .partitions = {partition, 1}
    };
    wire_defaults(&wire_fetch_request, &reader->fetch);
    reader->fetch.topics.items = &reader->fetch_topic;
    reader->fetch.topics.count = 1;
    if (at.broker_id != PARTITION_CLIENT_LEADER) reader->fetch.tags = HEAL_FETCH;
    reader->peer = (struct heal_peer){.damage_end = -1};
    reader->fetched = done;
    reader->rpc = (struct rpc_call){.type = uuid_is_zero(address->topic_id) ? &by_name : &by_id,
                                    .request = &reader->fetch,
                                    .keep = true,
                                    .done = fetched};
    enum kafka_error error = send_to(address, at.broker_id, &reader->rpc);
    if (error != KAFKA_NONE) done(reader, (int16_t)error, NULL);
}

void partition_client_fetch(struct partition_reader *reader,
                            int64_t offset,
                            int32_t last_epoch,
                            partition_fetch_done done)
{
    fetch(reader, (struct fetch_position){PARTITION_CLIENT_LEADER, offset, last_epoch}, done);
}

void partition_client_fetch_to_heal(struct partition_reader *reader,
                                    int32_t broker_id,
                                    int64_t offset,
                                    partition_fetch_done done)
{
    fetch(reader, (struct fetch_position){broker_id, offset, -1}, done);
}

/* ---- Produce --------------------------------------------------------------------------------- */

static void produced(struct rpc_call *rpc, enum kafka_error error, const void *message)
{
    struct partition_writer *writer = container_of(rpc, struct partition_writer, rpc);
    const struct produce_response *response = message;
    int16_t code = failure_of(error);
    writer->response = NULL;
    if (response != NULL && response->responses.count == 1 &&
        response->responses.items->partition_responses.count == 1) {
        writer->response = response->responses.items->partition_responses.items;
        code = writer->response->error_code;
    }
    buf_release(rpc->records);
    writer->done(writer, code);
}

int16_t partition_client_produce(struct partition_writer *writer,
                                 struct buf *batch,
                                 partition_write_done done)
{
    static const struct rpc_type by_name = {
        .api_key = API_PRODUCE, .version_min = 9, .version_max = 11};
    static const struct rpc_type by_id = {
        .api_key = API_PRODUCE, .version_min = 13, .version_max = 13};
    const struct partition_address *address = &writer->address;
    if (batch == NULL) return KAFKA_NETWORK_EXCEPTION;
    writer->partition = (struct produce_request_partition_produce_data){
        .index = address->partition,
        .records = view_of(batch->data, batch->size_bytes),
        .tags = writer->tags};
    writer->topic = (struct produce_request_topic_produce_data){
        .name = address->topic,
        .topic_id = address->topic_id,
        .partition_data = {&writer->partition, 1}
    };
    writer->request = (struct produce_request){
        .transactional_id = VIEW_NULL,
        .acks = -1,
        .timeout_ms = PRODUCE_TIMEOUT_MS,
        .topic_data = {&writer->topic, 1}
    };
    writer->done = done;
    writer->rpc = (struct rpc_call){.type = uuid_is_zero(address->topic_id) ? &by_name : &by_id,
                                    .request = &writer->request,
                                    .records = batch,
                                    .done = produced};
    int16_t error = (int16_t)send_to(address, PARTITION_CLIENT_LEADER, &writer->rpc);
    if (error != KAFKA_NONE) buf_release(batch);
    return error;
}
