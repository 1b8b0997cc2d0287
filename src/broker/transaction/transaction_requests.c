/* transaction_requests.c - InitProducerId, AddOffsetsToTxn and EndTxn. */
#include "broker/audit/audit_effects.h"
#include "broker/group/group_coordinator.h"
#include "broker/produce/produce.h"
#include "broker/security/auth.h"
#include "broker/shard/shards.h"
#include "broker/transaction/transaction_inside.h"
#include "gen/add_offsets_to_txn_request.h"
#include "gen/add_offsets_to_txn_response.h"
#include "gen/end_txn_request.h"
#include "gen/end_txn_response.h"
#include "gen/init_producer_id_request.h"
#include "gen/init_producer_id_response.h"

#define END_TXN_BUMPS_EPOCH_FROM 5

/* The response is in request->parked. NULL: no memory, and the request is closed. */
static struct transaction_operation *operation_new(struct request *request,
                                                   struct view id,
                                                   int64_t producer_id,
                                                   int16_t epoch)
{
    struct transaction_operation *operation = broker_array(request, 1, sizeof(*operation));
    request->parked = request_response(request);
    if (operation == NULL || request->parked == NULL) {
        broker_answer(request, NULL, false);
        return NULL;
    }
    operation->request = request;
    operation->hold.applies = request;
    operation->in.id = id;
    operation->in.producer = (struct transaction_producer){producer_id, epoch};
    return operation;
}

/* Count the error and return its code. Versions below `fenced_from` lack PRODUCER_FENCED. */
static int16_t result_of(struct transaction_operation *operation,
                         enum kafka_error error,
                         int16_t fenced_from)
{
    if (error == KAFKA_NONE) return KAFKA_NONE;
    if (error == KAFKA_PRODUCER_FENCED && operation->request->version < fenced_from)
        error = KAFKA_INVALID_PRODUCER_EPOCH;
    operation->in.producer = (struct transaction_producer){-1, -1};
    request_error(operation->request, (int16_t)error);
    return (int16_t)error;
}

/* ---- InitProducerId -------------------------------------------------------------------------- */

static enum kafka_error init_validate(const struct request *request)
{
    const struct init_producer_id_request *in = request->message;
    const struct node *node = node_of(request->shard);
    if (!auth_allows(request, AUTH_WRITE, AUTH_TRANSACTIONAL_ID, in->transactional_id) ||
        (in->enable2_pc &&
         !auth_allows(request, AUTH_TWO_PHASE_COMMIT, AUTH_TRANSACTIONAL_ID, in->transactional_id)))
        return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    if (in->transactional_id.size == 0 || (in->producer_id == -1) != (in->producer_epoch == -1))
        return KAFKA_INVALID_REQUEST;
    if (in->enable2_pc &&
        !view_is(broker_setting(node, VIEW("transaction.two.phase.commit.enable")), "true"))
        return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    if (in->keep_prepared_txn) return KAFKA_UNSUPPORTED_VERSION; /* As in Kafka 4.4. */
    bool valid =
        in->transaction_timeout_ms > 0 &&
        in->transaction_timeout_ms <= broker_setting_number(node, "transaction.max.timeout.ms");
    return valid || in->enable2_pc ? KAFKA_NONE : KAFKA_INVALID_TRANSACTION_TIMEOUT;
}

static void note_abort(struct transaction_operation *operation, const struct transaction *aborted)
{
    struct audit_line fields = {0};
    audit_line_field(&fields, "transactional-id", operation->in.id);
    audit_line_format(&fields, " producer-id=%lld marker=abort",
                      (long long)aborted->now.producer.id);
    audit_effects_add(&operation->effects, operation->request, &fields);
}

static enum kafka_error init_decide(struct transaction_operation *operation,
                                    struct transactions *all,
                                    struct step *step)
{
    const struct init_producer_id_request *in = operation->request->message;
    if (transactions_find(all, operation->in.id) == NULL &&
        !coordinator_may_grow(node_of(operation->request->shard), COORDINATOR_NEW_ID))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    enum kafka_error error = transaction_init(
        all, step, &operation->in, in->enable2_pc ? INT32_MAX : in->transaction_timeout_ms);
    /* An administrator aborts a transaction with the same request as the producer's successor. */
    if (error == KAFKA_CONCURRENT_TRANSACTIONS && step->record_count > 0)
        note_abort(operation, transactions_find(all, operation->in.id));
    return error;
}

static void init_done(struct transaction_operation *operation, enum kafka_error error)
{
    struct init_producer_id_response *out = operation->request->parked;
    out->error_code = result_of(operation, error, 4);
    out->producer_id = operation->in.producer.id;
    out->producer_epoch = operation->in.producer.epoch;
    request_reply(operation->request, out);
}

void handle_init_producer_id(struct shard *shard, struct request *request)
{
    const struct init_producer_id_request *in = request->message;
    if (in->transactional_id.null) {
        producer_ids_allocate(request);
        return;
    }
    struct transaction_operation *operation =
        operation_new(request, in->transactional_id, in->producer_id, in->producer_epoch);
    if (operation == NULL) return;
    operation->decide = init_decide;
    operation->done = init_done;
    enum kafka_error error = init_validate(request);
    if (error == KAFKA_NONE)
        transaction_operation_start(operation);
    else
        init_done(operation, error);
}

/* ---- AddOffsetsToTxn ------------------------------------------------------------------------- */

static enum kafka_error offsets_decide(struct transaction_operation *operation,
                                       struct transactions *all,
                                       struct step *step)
{
    const struct add_offsets_to_txn_request *in = operation->request->message;
    const struct node *node = node_of(operation->request->shard);
    const struct image_topic *topic = image_topic(node->image, VIEW(GROUP_OFFSETS_TOPIC));
    int64_t count = topic != NULL && topic->partition_count > 0
                        ? topic->partition_count
                        : broker_setting_number(node, "offsets.topic.num.partitions");
    struct view *key = step_get(step, sizeof(*key));
    if (key != NULL)
        *key = transaction_key(step->arena, VIEW(GROUP_OFFSETS_TOPIC),
                               (int32_t)shards_key_partition(in->group_id, (uint32_t)count));
    if (step->arena->failed) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    return transaction_add(all, step, &operation->in, (struct transaction_partitions){key, 1});
}

static void offsets_done(struct transaction_operation *operation, enum kafka_error error)
{
    struct add_offsets_to_txn_response *out = operation->request->parked;
    out->error_code = result_of(operation, error, 2);
    request_reply(operation->request, out);
}

void handle_add_offsets_to_txn(struct shard *shard, struct request *request)
{
    const struct add_offsets_to_txn_request *in = request->message;
    struct transaction_operation *operation =
        operation_new(request, in->transactional_id, in->producer_id, in->producer_epoch);
    if (operation == NULL) return;
    operation->decide = offsets_decide;
    operation->done = offsets_done;
    transaction_operation_start(operation);
}

/* ---- EndTxn ---------------------------------------------------------------------------------- */

static enum kafka_error end_decide(struct transaction_operation *operation,
                                   struct transactions *all,
                                   struct step *step)
{
    const struct end_txn_request *in = operation->request->message;
    return transaction_end(all, step, &operation->in, in->committed);
}

static void end_done(struct transaction_operation *operation, enum kafka_error error)
{
    struct end_txn_response *out = operation->request->parked;
    out->error_code = result_of(operation, error, 2);
    out->producer_id = operation->in.producer.id;
    out->producer_epoch = operation->in.producer.epoch;
    request_reply(operation->request, out);
}

void handle_end_txn(struct shard *shard, struct request *request)
{
    const struct end_txn_request *in = request->message;
    struct transaction_operation *operation =
        operation_new(request, in->transactional_id, in->producer_id, in->producer_epoch);
    if (operation == NULL) return;
    operation->in.version = request->version >= END_TXN_BUMPS_EPOCH_FROM ? 2 : 0;
    operation->decide = end_decide;
    operation->done = end_done;
    transaction_operation_start(operation);
}
