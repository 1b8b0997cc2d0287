/* produce.c - the life of a Produce request; see produce_internal.h.
 *
 * As in Kafka, a request that has arrived is appended even if its connection closes: an acks=0
 * producer does not wait before it disconnects. */
#include "broker/produce/produce_internal.h"

#include "core/disk/step_aside.h"

#define FULL_DISK_PATIENCE_MS 5000

/* Slice units (net/slice.h) of a part, including its write at the end of the iteration. */
#define PART_UNITS 4u

static void produce_run(struct request *request);

/* ---- connection order ------------------------------------------------------------------------ */

static struct view queue_key(const struct produce *produce)
{
    return view_of(&produce->request->connection_id, sizeof(produce->request->connection_id));
}

/* Make later requests of the connection wait behind this one. */
static void queue_lead(struct produce *produce)
{
    if (produce->leading) return;
    produce->by_connection.key = queue_key(produce);
    produce->leading = map_insert(&produce->node->produces->queues, &produce->by_connection);
    assert(produce->leading); /* produces_new() has allocated the buckets. */
}

/* True: an earlier request of the connection is still starting, and this one now waits for it. */
static bool queue_join(struct produce *produce)
{
    const struct map *queues = &produce->node->produces->queues;
    struct map_node *first = queues->count == 0 ? NULL : map_find(queues, queue_key(produce));
    if (first == NULL) return false;
    list_append(&container_of(first, struct produce, by_connection)->queue, &produce->queue);
    return true;
}

static void queue_leave(struct produce *produce)
{
    if (!produce->leading) return;
    produce->leading = false;
    map_remove(&produce->node->produces->queues, &produce->by_connection);
    if (list_empty(&produce->queue)) return;
    struct produce *next = container_of(produce->queue.next, struct produce, queue);
    list_remove(&produce->queue);
    queue_lead(next);
    request_yield(next->request, produce_run);
}

/* ---- completion ------------------------------------------------------------------------------ */

static void produce_finish(struct produce *produce)
{
    struct request *request = produce->request;
    assert(!produce->starting && produce->pending == 0 && produce->job == NULL);
    shard_timer_cancel(&produce->timeout);
    list_remove(&produce->orphan);
    if (produce->acks != 0) {
        request_reply(request, produce->response);
        return;
    }
    for (uint32_t i = 0; i < produce->part_count; i++) {
        if (produce->parts[i].out->error_code == KAFKA_NONE) continue;
        /* Without a response, closing the connection is the only way to report an error. */
        request_close(request, "an acks=0 produce failed");
        return;
    }
    request_finish(request);
}

static void release_frame_if_written(struct produce *produce)
{
    if (!produce->starting && produce->unwritten == 0) request_release_frame(produce->request);
}

/* Continue or finish the request if what it waited for has happened. */
static void produce_advance(struct produce *produce)
{
    if (produce->blocker != NULL && produce->blocker->state != PRODUCE_QUEUED) {
        produce->blocker = NULL;
        shard_timer_cancel(&produce->timeout);
        request_yield(produce->request, produce_run);
    } else if (!produce->starting && produce->pending == 0) {
        produce_finish(produce);
    } else {
        release_frame_if_written(produce);
    }
}

void produce_part_changed(struct produce_part *part)
{
    produce_advance(part->produce);
}

/* Fail all unfinished parts with a retriable error. */
static void produce_abort(struct produce *produce)
{
    produce->abort_error = KAFKA_REQUEST_TIMED_OUT;
    if (produce->job != NULL) atomic_store(&produce->job->cancelled, true);
    for (uint32_t i = 0; i < produce->started; i++) {
        struct produce_part *part = &produce->parts[i];
        if (part->state == PRODUCE_CONFIRMING) produce_fail_unconfirmed(part);
        if (part->state == PRODUCE_DONE || part->state == PRODUCE_VALIDATING) continue;
        bool appended = part->state == PRODUCE_WAITING; /* The response says where. */
        int64_t base_offset = part->out->base_offset, ms = part->out->log_append_time_ms;
        produce_fail(part, produce->abort_error);
        if (!appended) continue;
        part->out->base_offset = base_offset;
        part->out->log_append_time_ms = ms;
    }
    produce_advance(produce);
}

/* Followers with full disks step aside only for a leader whose disk has space. So a full leader
 * cannot expect them to fetch what it has stored, and neither can one that they have left with
 * fewer than min.insync.replicas. */
static bool awaits_full_followers(struct replica *replica)
{
    if (logs_dir_full(replica->node->logs, log_directory(replica->log))) return true;
    const struct image_partition *state = replica_metadata(replica);
    if (state == NULL || state->counts[IMAGE_ISR] >= replica_min_insync(replica)) return false;
    for (uint32_t i = 0; i < state->counts[IMAGE_REPLICAS]; i++)
        if (step_aside_condition(image_directory(state, i)) == DISK_FULL) return true;
    return false;
}

static bool produce_waits_on_full_disk(const struct produce *produce)
{
    for (uint32_t i = 0; i < produce->started; i++) {
        const struct produce_part *part = &produce->parts[i];
        if (part->state == PRODUCE_WAITING && part->stored && part->wait.replica != NULL &&
            awaits_full_followers(part->wait.replica))
            return true;
    }
    return false;
}

static void produce_set_timer(struct produce *produce)
{
    struct node *node = produce->node;
    shard_timer_set(node->shard, &produce->timeout,
                    MIN(produce->deadline_ms, io_now_ms(node->io) + FULL_DISK_PATIENCE_MS));
}

static void produce_expired(struct shard *shard, struct shard_timer *timer)
{
    (void)shard;
    struct produce *produce = container_of(timer, struct produce, timeout);
    if (io_now_ms(produce->node->io) >= produce->deadline_ms || produce_waits_on_full_disk(produce))
        produce_abort(produce);
    else
        produce_set_timer(produce);
}

/* The client's timeout is meant for replication, so it excludes validation and has a minimum that
 * covers this node's own disk. */
static void produce_set_timeout(struct produce *produce)
{
    const struct produce_request *in = produce->request->message;
    produce->deadline_ms =
        io_now_ms(produce->node->io) + MAX(in->timeout_ms, PRODUCE_PATIENCE_MIN_MS);
    produce_set_timer(produce);
}

static void produce_gone(struct request *request)
{
    struct produce *produce = request->parked;
    struct produces *produces = produce->node->produces;
    if (produces->stopped)
        produce_abort(produce);
    else
        list_append(&produces->orphans, &produce->orphan);
}

/* ---- starting the parts ---------------------------------------------------------------------- */

/* Recompression can make a batch far larger than it was received. Such a batch must reach its log
 * before the next one is built, so that the receive budget also bounds what is queued here. */
static void part_submit(struct produce_part *part)
{
    produce_append(part);
    const struct buf *rebuilt = part->prepared.rebuilt;
    if (rebuilt == NULL || rebuilt->size_bytes / 2 <= part->records.size) return;
    assert(part->state == PRODUCE_QUEUED);
    part->produce->blocker = part;
    produce_set_timeout(part->produce);
}

void produce_validated(struct produce_part *part)
{
    struct produce *produce = part->produce;
    assert(produce->job == NULL && produce->leading);
    if (part->state != PRODUCE_VALIDATING)
        assert(part->state == PRODUCE_DONE);
    else if (produce->abort_error != KAFKA_NONE)
        produce_fail(part, produce->abort_error);
    else if (part->wait.replica == NULL)
        produce_fail(part, part->wait.deleted_error);
    else
        part_submit(part);
    produce_run(produce->request);
}

static void part_start_next(struct produce *produce)
{
    const struct produce_request *message = produce->request->message;
    while (produce->partition >= message->topic_data.items[produce->topic].partition_data.count) {
        produce->topic++;
        produce->partition = 0;
    }
    const struct produce_request_topic_produce_data *in =
        &message->topic_data.items[produce->topic];
    int32_t at = produce->partition++;
    struct produce_part *part = &produce->parts[produce->started++];
    *part = (struct produce_part){
        .wait.wake = produce_wake,
        .produce = produce,
        .needs_frame = true,
        .records = in->partition_data.items[at].records,
        .out = &produce->response->responses.items[produce->topic].partition_responses.items[at],
    };
    part->condition.end_offset = -1;
    if (UNLIKELY(in->partition_data.items[at].tags.size > 0)) {
        part->condition = produce_condition_detach(in->partition_data.items[at].tags, part->records,
                                                   produce->request->buf);
        produce_restore_detach(part, in->partition_data.items[at].tags);
    }
    list_init(&part->wait.link);
    list_init(&part->opening);
    list_init(&part->busy);
    wire_struct_defaults(&wire_produce_response_partition_produce_response_shape, part->out);
    part->out->index = in->partition_data.items[at].index;
    produce->pending++;
    produce->unwritten++;

    const struct image *image = produce->node->image;
    bool by_id = produce->request->version >= 13;
    const struct image_topic *topic =
        by_id ? image_topic_by_id(image, in->topic_id) : image_topic(image, in->name);
    if (produce->abort_error != KAFKA_NONE)
        produce_fail(part, produce->abort_error);
    else if (by_id && topic == NULL)
        produce_fail(part, KAFKA_UNKNOWN_TOPIC_ID);
    else if (UNLIKELY(part->keeps_offsets))
        produce_restore_validate(part, topic, topic != NULL ? topic->name : in->name);
    else
        produce_validate(part, topic, by_id ? topic->name : in->name);
    if (part->state == PRODUCE_NEW) part_submit(part);
    slice_spend(produce->node->shard, PART_UNITS);
}

/* True: all parts have reached their partition. Otherwise produce_run() is called again later. */
static bool produce_start_parts(struct produce *produce)
{
    if (produce->transaction != NULL && !produce_transaction_verify(produce, produce_run))
        return false;
    while (produce->job == NULL && produce->blocker == NULL) {
        if (produce->started == produce->part_count) return true;
        if (produce->started > 0 && request_yield_if_due(produce->request, produce_run)) break;
        part_start_next(produce);
    }
    return false;
}

static void produce_run(struct request *request)
{
    struct produce *produce = request->parked;
    assert(produce->starting);
    if (!produce_start_parts(produce)) {
        queue_lead(produce);
        return;
    }
    produce->starting = false;
    queue_leave(produce);
    if (produce->pending == 0) {
        produce_finish(produce);
        return;
    }
    produce_set_timeout(produce);
    release_frame_if_written(produce);
}

/* Allocate the parts and the response. False: no memory. */
static bool produce_allocate(struct produce *produce, const struct produce_request *in)
{
    struct request *request = produce->request;
    struct produce_response_topic_produce_response *topics =
        broker_array(request, (size_t)MAX(in->topic_data.count, 0), sizeof(*topics));
    produce->response = request_response(request);
    if (request->arena.failed) return false;
    produce->response->responses.items = topics;
    produce->response->responses.count = in->topic_data.count;
    for (int32_t t = 0; t < in->topic_data.count; t++) {
        int32_t count = MAX(in->topic_data.items[t].partition_data.count, 0);
        wire_struct_defaults(&wire_produce_response_topic_produce_response_shape, &topics[t]);
        topics[t].name = in->topic_data.items[t].name;
        topics[t].topic_id = in->topic_data.items[t].topic_id;
        topics[t].partition_responses.items =
            broker_array(request, (size_t)count, sizeof(*topics[t].partition_responses.items));
        topics[t].partition_responses.count = count;
        produce->part_count += (uint32_t)count;
    }
    produce->parts = arena_take(&request->arena, produce->part_count * sizeof(*produce->parts));
    return !request->arena.failed &&
           (in->transactional_id.null || produce_transaction_allocate(produce));
}

void handle_produce(struct shard *shard, struct request *request)
{
    const struct produce_request *in = request->message;
    struct produce *produce = broker_array(request, 1, sizeof(*produce));
    if (produce != NULL) produce->request = request;
    if (produce == NULL || !produce_allocate(produce, in)) {
        request_close(request, "not enough memory for a Produce request");
        return;
    }
    produce->node = node_of(shard);
    produce->acks = in->acks;
    produce->starting = true;
    list_init(&produce->queue);
    list_init(&produce->orphan);
    shard_timer_init(&produce->timeout, produce_expired);
    request->parked = produce;
    request->gone = produce_gone;
    if (!queue_join(produce)) produce_run(request);
}

/* ---- the shard's state ----------------------------------------------------------------------- */

struct produces *produces_new(struct node *node)
{
    struct produces *produces = mem_get(node->mem, sizeof(*produces));
    if (produces == NULL) return NULL;
    map_init(&produces->queues, node->mem, 0); /* Clients do not choose the keys. */
    /* Once a map has buckets, an insertion cannot fail. */
    struct map_node probe = {.key = VIEW_EMPTY};
    if (!map_insert(&produces->queues, &probe))
        return mem_put(node->mem, produces, sizeof(*produces));
    map_remove(&produces->queues, &probe);
    for (uint32_t i = 0; i < LOG_DIRS_MAX; i++)
        list_init(&produces->busy[i]);
    list_init(&produces->stalled);
    list_init(&produces->orphans);
    list_init(&produces->ids.waits);
    first_batch_init(&produces->first_batches, node);
    compress_work_init(&produces->compress, node->mem);
    return produces;
}

void produces_free(struct node *node, struct produces *produces)
{
    if (produces == NULL) return;
    assert(produces->queues.count == 0 && list_empty(&produces->orphans));
    map_free(&produces->queues);
    verifications_free(produces->verifications);
    first_batch_free(&produces->first_batches);
    compress_work_free(&produces->compress);
    mem_put(node->mem, produces, sizeof(*produces));
}

void produces_stop(struct node *node)
{
    node->produces->stopped = true;
    for (struct list *link; (link = list_pop(&node->produces->orphans)) != NULL;)
        produce_abort(container_of(link, struct produce, orphan));
}
