/* describe_transactions.c - DescribeTransactions. */
#include "broker/security/auth.h"
#include "broker/transaction/transaction_inside.h"
#include "gen/describe_transactions_request.h"
#include "gen/describe_transactions_response.h"
#include "net/subrequest.h"

struct descriptions {
    struct describe_transactions_response response;
    uint32_t pending; /* Operations, plus one until all have started. */
};

struct description {
    struct transaction_operation operation;
    struct describe_transactions_response_transaction_state *out;
};

static void release(struct request *request)
{
    struct descriptions *all = request->parked;
    if (--all->pending == 0) request_reply_owned(request, &all->response);
}

static enum kafka_error decide(struct transaction_operation *operation,
                               struct transactions *all,
                               struct step *step)
{
    struct describe_transactions_response_transaction_state *out =
        container_of(operation, struct description, operation)->out;
    struct request *request = operation->request;
    const struct transaction *transaction = transactions_find(all, operation->in.id);
    operation->only_reads = true;
    if (transaction == NULL) return KAFKA_TRANSACTIONAL_ID_NOT_FOUND;
    const struct transaction_metadata *now = &transaction->now;
    out->transaction_state = view_of_string(transaction_state_name(now->state));
    out->transaction_timeout_ms = now->timeout_ms;
    out->transaction_start_time_ms = now->start_wall_ms;
    out->producer_id = now->producer.id;
    out->producer_epoch = now->producer.epoch;
    int32_t count;
    const struct transaction_topic *topics =
        transaction_topics(step->arena, now->partitions, &count);
    out->topics.items = broker_array(request, (size_t)count, sizeof(*out->topics.items));
    for (int32_t t = 0; out->topics.items != NULL && t < count; t++) {
        if (!auth_allows(request, AUTH_DESCRIBE, AUTH_TOPIC, topics[t].name)) continue;
        struct describe_transactions_response_topic_data *topic =
            &out->topics.items[out->topics.count++];
        topic->topic = arena_copy(step->arena, topics[t].name);
        topic->partitions.items = topics[t].partitions;
        topic->partitions.count = topics[t].count;
    }
    slice_spend(request->shard, (uint32_t)count + now->partitions.count / 16);
    return KAFKA_NONE;
}

static void done(struct transaction_operation *operation, enum kafka_error error)
{
    struct describe_transactions_response_transaction_state *out =
        container_of(operation, struct description, operation)->out;
    if (error != KAFKA_NONE) {
        *out =
            (struct describe_transactions_response_transaction_state){.error_code = (int16_t)error};
        request_error(operation->request, out->error_code);
    }
    out->transactional_id = operation->in.id;
    release(operation->request);
}

static void start_some(struct request *request)
{
    const struct describe_transactions_request *in = request->message;
    struct descriptions *all = request->parked;
    int32_t *next = &all->response.transaction_states.count;
    for (; *next < in->transactional_ids.count && subrequest_limit_memory(request); (*next)++) {
        if (request_yield_if_due(request, start_some)) return;
        struct view id = in->transactional_ids.items[*next];
        struct description *one = broker_array(request, 1, sizeof(*one));
        if (one == NULL) break;
        one->operation = (struct transaction_operation){
            .request = request, .in.id = id, .decide = decide, .done = done};
        one->out = &all->response.transaction_states.items[*next];
        all->pending++;
        slice_spend(request->shard, 1);
        if (auth_allows(request, AUTH_DESCRIBE, AUTH_TRANSACTIONAL_ID, id))
            transaction_operation_start(&one->operation);
        else
            done(&one->operation, KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    }
    release(request);
}

void handle_describe_transactions(struct shard *shard, struct request *request)
{
    const struct describe_transactions_request *in = request->message;
    struct descriptions *all = request_cursor(request, sizeof(*all));
    if (all == NULL) return;
    request->gone = NULL;
    all->pending = 1;
    all->response.transaction_states.items =
        broker_array(request, (size_t)in->transactional_ids.count,
                     sizeof(*all->response.transaction_states.items));
    start_some(request);
}
