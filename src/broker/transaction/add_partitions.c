/* add_partitions.c - AddPartitionsToTxn: one transaction of a client or, from version 4, several
 * that a partition leader wants added or verified. */
#include "broker/api_error.h"
#include "broker/produce/verification.h"
#include "broker/security/auth.h"
#include "broker/shard/rpc.h"
#include "broker/transaction/transaction_inside.h"
#include "gen/add_partitions_to_txn_request.h"
#include "gen/add_partitions_to_txn_response.h"

#define BROKER_VERSION_MIN 4

typedef struct add_partitions_to_txn_request_add_partitions_to_txn_transaction
    requested_transaction;
typedef struct add_partitions_to_txn_response_add_partitions_to_txn_topic_result topic_result;
typedef struct add_partitions_to_txn_response_add_partitions_to_txn_partition_result
    partition_result;

struct additions {
    struct add_partitions_to_txn_response response;
    requested_transaction single; /* Of a client. */
    const requested_transaction *requested;
    int32_t count;
    uint32_t pending; /* Operations, plus one until all have started. */
};

struct addition {
    struct transaction_operation operation;
    struct transaction_partitions partitions; /* In the request's order, unless they are added. */
    partition_result *results;                /* Of all topics, in the request's order. */
    uint32_t count;
};

static void release(struct request *request)
{
    struct additions *all = request->parked;
    struct add_partitions_to_txn_response *out = &all->response;
    if (--all->pending > 0) return;
    if (request->version < BROKER_VERSION_MIN && out->results_by_transaction.count == 1) {
        out->results_by_topic_v3_and_below.items =
            out->results_by_transaction.items->topic_results.items;
        out->results_by_topic_v3_and_below.count =
            out->results_by_transaction.items->topic_results.count;
    }
    request_reply_owned(request, out);
}

static enum kafka_error add_decide(struct transaction_operation *operation,
                                   struct transactions *all,
                                   struct step *step)
{
    struct addition *addition = container_of(operation, struct addition, operation);
    transaction_partitions_sort(&addition->partitions);
    enum kafka_error error = transaction_add(all, step, &operation->in, addition->partitions);
    /* At version 2, an epoch has one transaction. If a successor has ended it, the partition gets a
     * marker that ends or fences the write. */
    operation->only_reads = error == KAFKA_NONE && operation->in.version >= 2;
    return error;
}

static enum kafka_error verify_decide(struct transaction_operation *operation,
                                      struct transactions *all,
                                      struct step *step)
{
    struct addition *addition = container_of(operation, struct addition, operation);
    enum kafka_error error = transaction_check(all, &operation->in);
    if (error != KAFKA_NONE) return error;
    struct transaction_partitions added = transactions_find(all, operation->in.id)->now.partitions;
    operation->only_reads = true; /* A barrier would delay the successful write that follows. */
    for (uint32_t i = 0; i < addition->count; i++) {
        if (transaction_partitions_find(added, addition->partitions.keys[i]) >= 0) continue;
        addition->results[i].partition_error_code = KAFKA_TRANSACTION_ABORTABLE;
        operation->only_reads = false;
    }
    return KAFKA_NONE;
}

static void done(struct transaction_operation *operation, enum kafka_error error)
{
    struct addition *addition = container_of(operation, struct addition, operation);
    if (error == KAFKA_PRODUCER_FENCED && operation->request->version < 2)
        error = KAFKA_INVALID_PRODUCER_EPOCH;
    for (uint32_t i = 0; i < addition->count; i++) {
        int16_t *code = &addition->results[i].partition_error_code;
        bool keeps_own = error == KAFKA_NONE || error == KAFKA_OPERATION_NOT_ATTEMPTED;
        if (*code == KAFKA_NONE || !keeps_own) *code = (int16_t)error;
        if (*code != KAFKA_NONE) request_error(operation->request, *code);
    }
    release(operation->request);
}

static void topic_validate(
    struct addition *addition,
    const struct add_partitions_to_txn_request_add_partitions_to_txn_topic *in,
    topic_result *out)
{
    struct request *request = addition->operation.request;
    const struct image_topic *topic = image_topic(node_of(request->shard)->image, in->name);
    bool allowed =
        request->version >= BROKER_VERSION_MIN ||
        (!topic_is_internal(in->name) && auth_allows(request, AUTH_WRITE, AUTH_TOPIC, in->name));
    out->name = in->name;
    out->results_by_partition.items = addition->results + addition->count;
    out->results_by_partition.count = in->partitions.count;
    for (int32_t p = 0; p < in->partitions.count; p++) {
        partition_result *result = &addition->results[addition->count++];
        result->partition_index = in->partitions.items[p];
        if (!allowed)
            result->partition_error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        else if (topic == NULL || image_partition(topic, result->partition_index) == NULL)
            result->partition_error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        else
            addition->partitions.keys[addition->partitions.count++] =
                transaction_key(&request->arena, in->name, result->partition_index);
    }
}

static size_t partition_count(const requested_transaction *in)
{
    size_t count = 0;
    for (int32_t t = 0; t < in->topics.count; t++)
        count += (size_t)in->topics.items[t].partitions.count;
    return count;
}

/* Without memory the arena fails, and the reply closes the connection. */
static void start_one(struct request *request,
                      const requested_transaction *in,
                      struct add_partitions_to_txn_response_add_partitions_to_txn_result *out)
{
    struct additions *all = request->parked;
    size_t count = partition_count(in);
    struct addition *addition = broker_array(request, 1, sizeof(*addition));
    if (addition == NULL) return;
    addition->results = broker_array(request, MAX(count, 1), sizeof(*addition->results));
    addition->partitions.keys = broker_array(request, count, sizeof(struct view));
    addition->operation = (struct transaction_operation){
        .request = request,
        .hold.applies = request,
        .in.id = in->transactional_id,
        .in.producer.id = in->producer_id,
        .in.producer.epoch = in->producer_epoch,
        .in.version = request->version >= BROKER_VERSION_MIN ? 2 : 0,
        .decide = in->verify_only ? verify_decide : add_decide,
        .done = done,
    };
    out->transactional_id = in->transactional_id;
    out->topic_results.items =
        broker_array(request, (size_t)in->topics.count, sizeof(topic_result));
    for (int32_t t = 0; !request->arena.failed && t < in->topics.count; t++)
        if (in->topics.items[t].partitions.count > 0)
            topic_validate(addition, &in->topics.items[t],
                           &out->topic_results.items[out->topic_results.count++]);
    if (request->arena.failed) return;
    slice_spend(request->shard, 1 + count);
    all->pending++;
    request_add_part(request);
    if (addition->partitions.count == count)
        transaction_operation_start(&addition->operation);
    else
        done(&addition->operation, KAFKA_OPERATION_NOT_ATTEMPTED);
}

static void start_some(struct request *request)
{
    struct additions *all = request->parked;
    int32_t *next = &all->response.results_by_transaction.count;
    for (; *next < all->count && !request->arena.failed; (*next)++) {
        if (request_yield_if_due(request, start_some)) return;
        start_one(request, &all->requested[*next],
                  &all->response.results_by_transaction.items[*next]);
    }
    request_applied(request);
    release(request);
}

static enum kafka_error validate(const struct request *request, const struct additions *all)
{
    if (request->version < BROKER_VERSION_MIN) {
        if (!auth_allows(request, AUTH_WRITE, AUTH_TRANSACTIONAL_ID, all->single.transactional_id))
            return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    } else if (!rpc_is_local(request) && !auth_is_broker(request)) {
        return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    }
    for (int32_t i = 0; i < all->count; i++)
        if (partition_count(&all->requested[i]) > VERIFICATION_PARTITIONS_MAX)
            return KAFKA_INVALID_REQUEST;
    return KAFKA_NONE;
}

void handle_add_partitions_to_txn(struct shard *shard, struct request *request)
{
    const struct add_partitions_to_txn_request *in = request->message;
    struct additions *all = request_cursor(request, sizeof(*all));
    if (all == NULL) return;
    request->gone = NULL;
    all->single = (requested_transaction){
        .transactional_id = in->v3_and_below_transactional_id,
        .producer_id = in->v3_and_below_producer_id,
        .producer_epoch = in->v3_and_below_producer_epoch,
        .topics.items = in->v3_and_below_topics.items,
        .topics.count = in->v3_and_below_topics.count,
    };
    all->requested = request->version < BROKER_VERSION_MIN ? &all->single : in->transactions.items;
    all->count = request->version < BROKER_VERSION_MIN ? 1 : in->transactions.count;
    all->pending = 1;
    enum kafka_error error = validate(request, all);
    if (error != KAFKA_NONE) {
        api_error_reply(request, (int16_t)error);
        return;
    }
    all->response.results_by_transaction.items = broker_array(
        request, (size_t)all->count, sizeof(*all->response.results_by_transaction.items));
    start_some(request);
}
