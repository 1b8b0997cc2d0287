/* produce_append.c - append validated batches and wait until they can be acknowledged.
 *
 * acks=1 waits for the write. acks=all waits for the high watermark, which counts this node by its
 * flushed offset. */
#include "broker/disks.h"
#include "broker/produce/produce_internal.h"
#include "broker/replica/replica.h"
#include "broker/replica/replica_request.h"
#include "core/metadata/copies.h"
#include "log/directory/activity.h"
#include "log/shared_ids.h"
#include "net/limits/receive_budget.h"

#define LEADER_HINTS_SINCE 10

static void leave_frame(struct produce_part *part)
{
    part->produce->unwritten -= part->needs_frame;
    part->needs_frame = false;
}

static void leave_frame_if_written(struct produce_part *part)
{
    if (part->state == PRODUCE_WAITING && part->needs_frame &&
        log_end_written(part->wait.replica->log) >= part->offset_end)
        leave_frame(part);
}

static void produce_become(struct produce_part *part, enum produce_state state)
{
    assert(part->state != PRODUCE_DONE);
    if (state != PRODUCE_QUEUED)
        list_remove(&part->opening);
    else if (part->state != PRODUCE_QUEUED)
        list_append(&part->wait.replica->opening, &part->opening);
    struct replica *replica = part->wait.replica;
    bool writes_nothing = state == PRODUCE_DONE || state == PRODUCE_CONFIRMING;
    if (part->state == PRODUCE_QUEUED && writes_nothing && replica != NULL &&
        !list_empty(&replica->opening))
        log_nudge(replica->log); /* No write may follow that would wake the next part. */
    part->state = state;
    if (state == PRODUCE_QUEUED) return;
    batch_prepared_free(part->produce->node->mem, &part->prepared);
    if (state != PRODUCE_DONE) return;
    leave_frame(part);
    list_remove(&part->busy);
    replica_wait_end(&part->wait);
    assert(part->produce->pending > 0);
    part->produce->pending--;
}

/* Does an earlier one wait for the log to open? It may be open, and they are about to be told. */
static bool produce_overtakes(const struct produce_part *part)
{
    const struct list *opening = &part->wait.replica->opening;
    return !list_empty(opening) && opening->next != &part->opening;
}

/* NULL: unknown, after its replica was removed. */
static const struct image_topic *produce_topic(const struct produce_part *part)
{
    const struct produce *produce = part->produce;
    const struct image *image = produce->node->image;
    if (part->wait.replica != NULL) return image_topic_by_id(image, part->wait.replica->topic_id);
    if (part != &produce->parts[produce->started - 1]) return NULL;
    const struct produce_response_topic_produce_response *topic =
        &produce->response->responses.items[produce->topic];
    return uuid_is_zero(topic->topic_id) ? image_topic(image, topic->name)
                                         : image_topic_by_id(image, topic->topic_id);
}

static void produce_hint_leader(struct produce_part *part)
{
    struct request *request = part->produce->request;
    struct produce_response *response = part->produce->response;
    if (request->version < LEADER_HINTS_SINCE) return;
    struct replica_hint hint = replica_hint(request, produce_topic(part), part->out->index);
    part->out->current_leader.leader_id = hint.leader;
    part->out->current_leader.leader_epoch = hint.leader_epoch;
    if (hint.endpoint == NULL) return;
    for (int32_t i = 0; i < response->node_endpoints.count; i++)
        if (response->node_endpoints.items[i].node_id == hint.leader) return;
    struct produce_response_node_endpoint *items = replica_request_grow(
        request, response->node_endpoints.items, response->node_endpoints.count, sizeof(*items));
    if (items == NULL) return;
    response->node_endpoints.items = items;
    items[response->node_endpoints.count++] = (struct produce_response_node_endpoint){
        .node_id = hint.leader,
        .host = arena_copy(&request->arena, hint.endpoint->host),
        .port = hint.endpoint->port,
        .rack = arena_copy(&request->arena, hint.rack),
    };
}

static bool produce_lacks_replicas(const struct produce_part *part)
{
    struct replica *replica = part->wait.replica;
    return replica->replicated && part->produce->acks == -1 &&
           !partition_enough_in_sync(replica->state, replica_min_insync(replica));
}

/* Kafka does not count these errors as failed requests. */
static bool is_expected(int16_t error)
{
    return error == KAFKA_NOT_LEADER_OR_FOLLOWER || error == KAFKA_KAFKA_STORAGE_ERROR ||
           error == KAFKA_REQUEST_TIMED_OUT || error == KAFKA_MESSAGE_TOO_LARGE ||
           error == KAFKA_RECORD_LIST_TOO_LARGE || error == KAFKA_CORRUPT_MESSAGE;
}

/* False: no memory. A part without a replica is the one that is starting, or its topic is gone. */
static bool produce_expect_retry(const struct produce_part *part, int16_t error)
{
    const struct produce *produce = part->produce;
    bool written = part->state == PRODUCE_WAITING || !part->needs_frame;
    if (written || produce->acks == 0 || part->keeps_offsets) return true;
    struct first_batch batch = {
        .replica = part->wait.replica, .partition = part->out->index, .records = part->records};
    if (batch.replica == NULL) {
        if (part != &produce->parts[produce->started - 1]) return true;
        batch.topic_id = produce->response->responses.items[produce->topic].topic_id;
        batch.topic = produce->response->responses.items[produce->topic].name;
    }
    return first_batch_refused(produce->node, &batch, error);
}

void produce_fail(struct produce_part *part, int16_t error)
{
    (void)produce_expect_retry(part, error);
    if (part->wait.replica != NULL && part->state != PRODUCE_WAITING) /* Else it was counted. */
        traffic_count(&part->produce->node->replicas->traffic, part->wait.replica->topic_id,
                      (struct traffic_counts){.writes = 1, .failed_writes = !is_expected(error)});
    if (error == KAFKA_NOT_LEADER_OR_FOLLOWER) produce_hint_leader(part);
    produce_become(part, PRODUCE_DONE);
    part->out->error_code = error;
    part->out->base_offset = -1;
    part->out->log_append_time_ms = -1;
    request_error(part->produce->request, error);
}

void produce_fail_unconfirmed(struct produce_part *part)
{
    part->out->log_start_offset = -1;
    part->out->error_message =
        VIEW("the followers have not confirmed that this broker still leads");
    produce_fail(part, KAFKA_NOT_LEADER_OR_FOLLOWER);
}

static void produce_check_barrier(struct produce_part *part)
{
    const struct replica *replica = part->wait.replica;
    enum partition_barrier status = partition_barrier_status(replica->state, part->barrier);
    if (status == PARTITION_BARRIER_PASSED)
        produce_fail(part, part->out->error_code);
    else if (status == PARTITION_BARRIER_FAILED || isolation_refuses(replica))
        produce_fail_unconfirmed(part);
}

/* INVALID_PRODUCER_EPOCH needs no barrier, because no later record makes an old epoch valid. */
void produce_refuse(struct produce_part *part, int16_t error)
{
    bool depends_on_end = error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER ||
                          error == KAFKA_INVALID_TXN_STATE || error == KAFKA_OFFSET_OUT_OF_RANGE;
    if (!depends_on_end || part->produce->acks == 0) {
        produce_fail(part, error);
        return;
    }
    part->out->error_code = error;
    part->barrier = replica_barrier_begin(part->wait.replica);
    produce_become(part, PRODUCE_CONFIRMING);
    leave_frame(part);
    produce_check_barrier(part);
}

static void produce_record_errors(struct produce_part *part, const struct log_appended *appended)
{
    struct request *request = part->produce->request;
    if (appended->fault == RECORD_BODY_LIMIT)
        part->out->error_message = view_of_string(record_fault_text(appended->fault));
    if (request->version < 8 || appended->error_count == 0) return;
    part->out->record_errors.items = broker_array(request, (size_t)appended->error_count,
                                                  sizeof(*part->out->record_errors.items));
    if (part->out->record_errors.items == NULL) return;
    part->out->record_errors.count = appended->error_count;
    for (int32_t i = 0; i < appended->error_count; i++) {
        struct produce_response_batch_index_and_error_message *item =
            &part->out->record_errors.items[i];
        item->batch_index = appended->errors[i].index;
        item->batch_index_error_message =
            view_of_string(record_fault_text(appended->errors[i].fault));
    }
    part->out->error_message =
        broker_text(request, "%d of the batch's records failed validation: %s",
                    appended->error_total, record_fault_text(appended->fault));
}

static void produce_refused(struct produce_part *part,
                            int result,
                            const struct log_appended *appended)
{
    int16_t error =
        result == LOG_E_INVALID ? record_fault_error(appended->fault) : replica_error(result);
    switch (error) {
    case KAFKA_CORRUPT_MESSAGE:
    case KAFKA_MESSAGE_TOO_LARGE:
    case KAFKA_RECORD_LIST_TOO_LARGE:
    case KAFKA_UNSUPPORTED_COMPRESSION_TYPE: /* Of the request's version: the log is not asked. */
    case KAFKA_NOT_LEADER_OR_FOLLOWER:
    case KAFKA_KAFKA_STORAGE_ERROR: break;
    case KAFKA_INVALID_RECORD: /* That it is not one whole batch is seen before the log is asked. */
        if (appended->fault == RECORD_NO_BATCH || appended->fault == RECORD_SECOND_BATCH) break;
        __attribute__((fallthrough));
    default: part->out->log_start_offset = log_start(part->wait.replica->log);
    }
    if (part->keeps_offsets) produce_restore_audit(part, error);
    if (result == LOG_E_INVALID) produce_record_errors(part, appended);
    produce_refuse(part, error);
}

static bool produce_reached(const struct produce_part *part)
{
    const struct log *log = part->wait.replica->log;
    if (part->needs_followers) return log_high_watermark(log) >= part->offset_end;
    return log_end_written(log) >= part->offset_end;
}

/* The request's local time ends when this node has stored its last part. */
static void produce_stored(struct produce_part *part)
{
    struct request *request = part->produce->request;
    part->stored = true;
    request->local_ms = io_now_ms(part->produce->node->io) - request->handled_ms;
}

static void produce_acknowledge(struct produce_part *part)
{
    struct replica *replica = part->wait.replica;
    if (!part->stored) produce_stored(part);
    if (produce_lacks_replicas(part)) {
        part->out->error_code = KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND;
        request_error(part->produce->request, part->out->error_code);
    }
    replica_acknowledge(replica, part->offset_end);
    produce_become(part, PRODUCE_DONE);
}

static bool has_sequence(struct view records)
{
    struct batch_header header;
    return batch_header_load(records, &header) == RECORD_OK && header.magic == 2 &&
           header.producer_id >= 0;
}

static void produce_appended(struct produce_part *part,
                             int result,
                             const struct log_appended *appended)
{
    struct traffic_counts counts = {.writes = 1};
    if (UNLIKELY(part->keeps_offsets)) produce_restore_audit(part, KAFKA_NONE);
    if (result != LOG_DUPLICATE) {
        counts.produced_bytes = part->records.size;
        counts.produced_records = (uint64_t)(appended->offset_end - appended->offset_first);
    }
    traffic_count(&part->produce->node->replicas->traffic, part->wait.replica->topic_id, counts);
    /* An acks=0 write cannot wait, but it too makes the broker register for early acks. */
    part->needs_followers = part->produce->acks == -1 ||
                            (early_acks_must_wait(part->wait.replica) && part->produce->acks == 1);
    if (!part->needs_followers)
        partition_acknowledge_early(part->wait.replica->state, appended->offset_end);
    part->out->error_code = KAFKA_NONE;
    bool nothing = appended->offset_first == appended->offset_end; /* No whole message was there. */
    part->out->base_offset = nothing ? -1 : appended->offset_first;
    part->out->log_append_time_ms = appended->append_time_ms;
    part->out->log_start_offset = log_start(part->wait.replica->log);
    part->offset_end = appended->offset_end;
    if (part->produce->acks == 0 || produce_reached(part)) {
        produce_acknowledge(part);
    } else {
        part->has_sequence = has_sequence(part->records);
        produce_become(part, PRODUCE_WAITING);
    }
    if (result == LOG_DUPLICATE) leave_frame(part);
}

/* Returns LOG_E_BUSY if it waits. Requests that piled up for a hung directory would use up the
 * memory, and block the connections, that the other directories need. */
static int produce_wait_for_room(struct produce_part *part)
{
    struct node *node = part->wait.replica->node;
    uint32_t directory = log_directory(part->wait.replica->log);
    bool stalled = logs_dir_stalled(node->logs, directory);
    if (stalled && logs_dir_count(node->logs) > 1 &&
        disks_report(node, directory).symptom == DISK_HUNG)
        return LOG_E_FULL;
    list_append(stalled ? &node->produces->stalled : &node->produces->busy[directory], &part->busy);
    _Static_assert(LOG_DIRS_MAX <= 32, "busy_directories has one bit per directory");
    if (!stalled) node->produces->busy_directories |= 1U << directory;
    return LOG_E_BUSY;
}

/* The checks that must hold at the moment of the append. False: the part has failed. */
static bool produce_admit(struct produce_part *part)
{
    struct replica *replica = part->wait.replica;
    if (UNLIKELY(part->keeps_offsets ||
                 (replica->unrestricted_seen != replica->node->config_changes &&
                  replica_is_restoring(replica))))
        return produce_restore_admit(part);
    if (part->condition.end_offset >= 0 &&
        (part->condition.end_offset != log_end_assigned(replica->log) ||
         part->condition.leader_epoch != partition_leader_epoch(replica->state))) {
        produce_fail(part, PRODUCE_CONDITION_FAILED);
        return false;
    }
    if (part->guard != NULL && !produce_transaction_admit(part)) return false;
    if (first_batch_admit(replica, part->records)) return true;
    part->out->log_start_offset = log_start(replica->log);
    produce_refuse(part, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER);
    return false;
}

void produce_append(struct produce_part *part)
{
    struct request *request = part->produce->request;
    struct node *node = part->wait.replica->node;
    int result = replica_open(part->wait.replica);
    if (result == LOG_OK && partition_role(part->wait.replica->state) != PARTITION_LEADER) {
        produce_fail(part, KAFKA_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    if (result == LOG_OK && produce_lacks_replicas(part)) {
        produce_fail(part, KAFKA_NOT_ENOUGH_REPLICAS);
        return;
    }
    struct log_appended appended = {0};
    list_remove(&part->busy);
    /* Nobody overtakes who waits: a smaller append might fit where an earlier one did not. */
    if (result == LOG_OK && node->produces->busy_directories != 0 &&
        !list_empty(&node->produces->busy[log_directory(part->wait.replica->log)]))
        result = LOG_E_BUSY;
    if (result == LOG_OK && produce_overtakes(part)) result = LOG_LATER;
    if (result == LOG_OK) {
        if (!produce_admit(part)) return;
        struct log_append in = {
            .buf = request->buf,
            .at_bytes = (uint32_t)(part->records.data - request->buf->data),
            .size_bytes = part->records.size,
            .leader_epoch = partition_leader_epoch(part->wait.replica->state),
            .wall_ms = io_wall_ms(node->io),
            .origin = LOG_CLIENT,
            .produce_version = request->version,
            .keeps_offsets = part->keeps_offsets,
            .prepared = &part->prepared,
        };
        result = log_append(part->wait.replica->log, &in, &appended);
        if (UNLIKELY(result == LOG_DUPLICATE) && copies_have_existed(node->image))
            result = log_confirm_duplicate(part->wait.replica->log, &in);
    }
    if (result == LOG_E_BUSY) result = produce_wait_for_room(part);
    if (result == LOG_OK || result == LOG_DUPLICATE)
        produce_appended(part, result, &appended);
    else if (result == LOG_LATER || result == LOG_E_BUSY)
        produce_become(part, PRODUCE_QUEUED);
    else
        produce_refused(part, result, &appended);
}

/* An isolated broker may still lead, and would then append the retry of a batch without a sequence
 * number a second time. */
static bool produce_must_move(const struct produce_part *part, const struct replica *replica)
{
    if (partition_role(replica->state) != PARTITION_LEADER) return true;
    return part->has_sequence ? isolation_refuses(replica) : isolation_knows_successor(replica);
}

/* An acks=1 write waits for the followers only while a new leader could lose it. */
static void produce_end_hold(struct produce_part *part, struct replica *replica)
{
    if (!part->needs_followers || part->produce->acks != 1 || early_acks_must_wait(replica)) return;
    const struct image_partition *state = replica_metadata(replica);
    if (state == NULL || state->leader != replica->node->options.node_id ||
        state->leader_epoch != partition_leader_epoch(replica->state))
        return;
    part->needs_followers = false;
    partition_acknowledge_early(replica->state, part->offset_end);
}

void produce_wake(struct replica_wait *wait, struct replica *replica, int events)
{
    struct produce_part *part = container_of(wait, struct produce_part, wait);
    if (part->state == PRODUCE_VALIDATING) return;
    if (part->state == PRODUCE_WAITING && !(events & LOG_EVENT_FAILED) &&
        !produce_must_move(part, replica))
        produce_end_hold(part, replica);
    if (events & LOG_EVENT_FAILED) {
        produce_fail(part, wait->replica == NULL ? wait->deleted_error : KAFKA_KAFKA_STORAGE_ERROR);
    } else if (part->state == PRODUCE_QUEUED) {
        produce_append(part);
    } else if (part->state == PRODUCE_CONFIRMING) {
        produce_check_barrier(part);
    } else if (produce_must_move(part, replica)) {
        produce_fail(part, KAFKA_NOT_LEADER_OR_FOLLOWER);
    } else if (produce_reached(part)) {
        produce_acknowledge(part);
    } else if (!part->stored && replica_stored_end(replica) >= part->offset_end) {
        produce_stored(part);
    }
    leave_frame_if_written(part);
    produce_part_changed(part);
}

bool produces_blocked(const struct node *node)
{
    return node->produces->busy_directories != 0 || !list_empty(&node->produces->stalled);
}

/* Free the receive budget for the other directories. The queued parts of a partition fail together,
 * so that none overtakes an earlier one. Those with acks=0 stay, because nobody would retry them.
 */
static void fail_stalled(struct node *node)
{
    struct list unseen;
    list_init(&unseen);
    for (struct list *link; (link = list_pop(&node->produces->stalled)) != NULL;)
        list_append(&unseen, link);
    for (struct list *link; (link = list_pop(&unseen)) != NULL;) {
        struct replica *replica = container_of(link, struct produce_part, busy)->wait.replica;
        list_append(&node->produces->stalled, link);
        list_foreach (queued, &replica->opening) {
            struct produce_part *part = container_of(queued, struct produce_part, opening);
            if (part->produce->acks == 0 || !produce_expect_retry(part, KAFKA_KAFKA_STORAGE_ERROR))
                continue;
            produce_fail(part, KAFKA_KAFKA_STORAGE_ERROR);
            produce_part_changed(part);
        }
    }
}

void produces_retry(struct node *node)
{
    struct list again;
    list_init(&again);
    struct list *link;
    while ((link = list_pop(&node->produces->stalled)) != NULL)
        list_append(&again, link);
    for (uint32_t i = 0; i < logs_dir_count(node->logs); i++)
        while ((link = list_pop(&node->produces->busy[i])) != NULL)
            list_append(&again, link);
    node->produces->busy_directories = 0;
    while ((link = list_pop(&again)) != NULL) {
        struct produce_part *part = container_of(link, struct produce_part, busy);
        produce_append(part);
        produce_part_changed(part);
    }
    if (logs_dir_count(node->logs) > 1 && !node->produces->stopped &&
        receive_budget_is_overdrawn(node->shard))
        fail_stalled(node);
}
