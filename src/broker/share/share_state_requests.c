/* share_state_requests.c - InitializeShareGroupState, ReadShareGroupState, WriteShareGroupState,
 * DeleteShareGroupState and ReadShareGroupStateSummary. Each partition is decided on its own, on
 * the shard of its coordinator. */
#include "broker/shard/shards.h"
#include "broker/share/share_inside.h"
#include "gen/write_share_group_state_response.h"
#include "net/subrequest.h"

struct state_request {
    struct write_share_group_state_response response;
    enum share_operation operation;
    int32_t topic;    /* Being started. */
    uint32_t pending; /* Operations, plus one until all have started. */
};

struct operation {
    struct request *client;
    struct request *request; /* The client's, or a subrequest. */
    struct share_request in;
    struct share_state result;
    void *out;
    struct coordinator_hold hold;
};

static void release(struct request *request)
{
    struct state_request *all = request->parked;
    if (--all->pending == 0) request_reply_owned(request, &all->response);
}

static void finish(struct operation *operation)
{
    struct share_state *result = &operation->result;
    if (result->error_code != KAFKA_NONE) {
        request_error(operation->client, result->error_code);
        if (result->error_message.size == 0)
            result->error_message = view_of_string(kafka_errors[result->error_code + 1].message);
    }
    share_codec_store(operation->in.operation, SHARE_IN_RESPONSE, result, operation->out);
    release(operation->client);
}

static void committed(struct coordinator_hold *hold, enum kafka_error error)
{
    struct operation *operation = container_of(hold, struct operation, hold);
    if (error != KAFKA_NONE)
        operation->result =
            (struct share_state){.key = operation->in.state.key, .error_code = (int16_t)error};
    if (operation->request == operation->client)
        finish(operation);
    else
        request_finish(operation->request);
}

/* The key is as long as the group id, so it is not kept for every partition. */
static enum kafka_error locate(const struct operation *operation,
                               uint32_t *owner,
                               struct coordinator_part **part)
{
    struct node *node = node_of(operation->request->shard);
    struct arena *scratch = &share_shard(node)->scratch;
    arena_reset(scratch);
    struct view key = share_coordinator_key(scratch, &operation->in);
    slice_spend(node->shard, 2 + key.size / 128);
    if (key.null) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    *owner = shards_key_owner(node, VIEW(SHARE_STATE_TOPIC), key);
    return coordinator_find(share_coordinator(node), key, part);
}

static void note_change(const struct operation *operation,
                        struct coordinator_part *part,
                        const struct step *step)
{
    const struct share_request *in = &operation->in;
    if (in->operation == SHARE_INITIALIZE)
        share_states_initialized(coordinator_machine(part), step->arena, in);
    if (in->operation == SHARE_INITIALIZE || in->operation == SHARE_DELETE)
        share_partition_invalidate(coordinator_node(part), in->group, in->state.key);
}

static bool forward(struct operation *operation, uint32_t owner);

/* A summary is only shown. A leader that checks its cache gets no new state from the response. */
static bool needs_barrier(const struct operation *operation, const struct step *step)
{
    const struct share_request *in = &operation->in;
    if (step->record_count > 0 || in->operation == SHARE_SUMMARY) return false;
    return operation->result.error_code != KAFKA_NONE || in->operation != SHARE_READ ||
           !in->continues;
}

static void run(struct operation *operation)
{
    struct request *request = operation->request;
    struct coordinator_part *part = NULL;
    struct step step;
    uint32_t owner = request->shard->index;
    enum kafka_error error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (!share_shard(node_of(request->shard))->stopped) error = locate(operation, &owner, &part);
    if (owner != request->shard->index && request->subrequest == NULL && forward(operation, owner))
        return;
    if (!subrequest_limit_memory(request)) error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (error == KAFKA_NONE) {
        struct share_batches *batches = &operation->result.state_batches;
        coordinator_step(part, &step, NULL);
        operation->result = share_states_decide(coordinator_machine(part), &step, &operation->in);
        *batches = share_batches_merge(&request->arena, *batches, (struct share_batches){0}, -1);
        slice_spend(request->shard, step.arena->used_bytes / 256);
        error = subrequest_limit_memory(request) ? coordinator_commit(part, &step)
                                                 : KAFKA_COORDINATOR_NOT_AVAILABLE;
        if (error == KAFKA_NONE && step.record_count > 0) note_change(operation, part, &step);
    }
    if (request == operation->client) request_add_part(request);
    operation->hold.applies = request;
    if (error != KAFKA_NONE)
        committed(&operation->hold, error);
    else if (needs_barrier(operation, &step))
        coordinator_confirm(part, &operation->hold, KAFKA_NONE);
    else
        coordinator_hold(part, &operation->hold);
}

static void forwarded(struct shard *shard, struct request *request)
{
    run(request->subrequest->context);
}

static void returned(struct subrequest *subrequest)
{
    subrequest_keep(subrequest);
    finish(subrequest->context);
}

static bool forward(struct operation *operation, uint32_t owner)
{
    struct subrequest *subrequest =
        subrequest_new(operation->client, operation->client->shard->peers[owner]);
    if (subrequest == NULL) return false;
    operation->request = &subrequest->request;
    subrequest->handle = forwarded;
    subrequest->done = returned;
    subrequest->context = operation;
    subrequest_send(subrequest);
    return true;
}

static void start_next(struct request *request)
{
    const struct write_share_group_state_request *in = request->message;
    struct state_request *all = request->parked;
    const struct write_share_group_state_request_write_state_data *topic =
        &in->topics.items[all->topic];
    struct write_share_group_state_response_write_state_result *out =
        &all->response.results.items[all->topic];
    size_t in_bytes = share_codec_bytes(all->operation, SHARE_IN_REQUEST);
    size_t out_bytes = share_codec_bytes(all->operation, SHARE_IN_RESPONSE);
    size_t at = (size_t)out->partitions.count;
    out->topic_id = topic->topic_id;
    if (out->partitions.count >= topic->partitions.count) {
        all->topic++;
        return;
    }
    if (at == 0)
        out->partitions.items = broker_array(request, (size_t)topic->partitions.count, out_bytes);
    struct operation *operation = broker_array(request, 1, sizeof(*operation));
    if (operation == NULL || out->partitions.items == NULL) return;
    operation->client = operation->request = request;
    operation->in = (struct share_request){
        .operation = all->operation, .group = in->group_id, .state.key.topic_id = topic->topic_id};
    share_codec_load_tags(in->tags, &operation->in);
    share_codec_load(all->operation, SHARE_IN_REQUEST,
                     (const uint8_t *)topic->partitions.items + at * in_bytes,
                     &operation->in.state);
    operation->out = (uint8_t *)out->partitions.items + at * out_bytes;
    operation->hold.done = committed;
    out->partitions.count++;
    all->pending++;
    run(operation);
}

static void start_some(struct request *request)
{
    struct state_request *all = request->parked;
    while (all->topic < all->response.results.count && !request->arena.failed) {
        if (request_yield_if_due(request, start_some)) return;
        start_next(request);
    }
    if (all->operation != SHARE_READ && all->operation != SHARE_SUMMARY) request_applied(request);
    release(request);
}

void handle_share_group_state(struct shard *shard, struct request *request)
{
    const struct write_share_group_state_request *in = request->message;
    struct state_request *all = request_cursor(request, sizeof(*all));
    if (all == NULL) return;
    request->gone = NULL;
    all->pending = 1;
    all->operation = (enum share_operation)(request->api->key - API_INITIALIZE_SHARE_GROUP_STATE);
    int32_t count = in->group_id.size == 0 ? 0 : MAX(in->topics.count, 0);
    for (int32_t t = 0; t < count && all->operation != SHARE_INITIALIZE; t++)
        if (in->topics.items[t].partitions.count <= 0) count = 0; /* As Kafka does. */
    all->response.results.count = count;
    all->response.results.items =
        broker_array(request, (size_t)count, sizeof(*all->response.results.items));
    start_some(request);
}
