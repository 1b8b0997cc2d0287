/* replica_request.c - see replica_request.h. Events only move an item to `ready`; all work happens
 * in run(), so no callback of an API runs inside the deletion of a replica. */
#include "broker/replica/replica_request.h"

#include "broker/broker.h"
#include "broker/replica/replica.h"

#define JOBS_MAX   8u /* Per request: each holds a file and a place in a shared worker queue. */
#define ITEM_UNITS 2u
#define GROW_FIRST 4

/* librdkafka pipelines one request per partition, so their waits for recovery add up until it drops
 * the connection. This long after startup, lookups get a retriable error instead of waiting. */
#define RECOVERY_WAIT_MS 20000

struct replica_request {
    struct request *request;
    const struct replica_request_type *type;
    void *response;
    void *state;
    int32_t topic, topic_count;         /* Next topic to start. */
    int32_t partition, partition_count; /* Next partition of the current topic. */
    struct list ready, waiting, spare;  /* An item is in one of these, or in a job. */
    uint32_t job_count;
    int64_t deadline_ms;
    struct shard_timer timeout;
    bool scheduled;
    bool gone;
};

static void run(struct request *request);

static void schedule(struct replica_request *owner)
{
    if (owner->scheduled) return;
    owner->scheduled = true;
    request_wake(owner->request, run);
}

static void item_move(struct replica_item *item, struct list *to)
{
    list_remove(&item->link);
    list_append(to, &item->link);
}

static void item_end(struct replica_item *item)
{
    assert(!item->in_job);
    replica_wait_end(&item->wait);
    item_move(item, &item->owner->spare);
}

enum replica_step replica_item_fail(struct replica_item *item, int16_t error)
{
    item->owner->type->fail(item, error);
    request_error(item->request, error);
    return REPLICA_STEP_DONE;
}

bool replica_item_confirm(struct replica_item *item, enum replica_step *next)
{
    struct replica *replica = item->wait.replica;
    if (item->barrier == 0) item->barrier = replica_barrier_begin(replica);
    enum partition_barrier status = partition_barrier_status(replica->state, item->barrier);
    *next = status == PARTITION_BARRIER_FAILED
                ? replica_item_fail(item, KAFKA_NOT_LEADER_OR_FOLLOWER)
                : REPLICA_STEP_WAIT;
    return status == PARTITION_BARRIER_PASSED;
}

static void item_wake(struct replica_wait *wait, struct replica *replica, int events)
{
    struct replica_item *item = container_of(wait, struct replica_item, wait);
    if (item->in_job) return;
    item_move(item, &item->owner->ready);
    schedule(item->owner);
}

void replica_item_resume(struct replica_item *item)
{
    assert(item->in_job && item->owner->job_count > 0);
    item->in_job = false;
    item->owner->job_count--;
    item_move(item, &item->owner->ready);
    schedule(item->owner);
}

static enum replica_step item_step(struct replica_item *item)
{
    struct replica *replica = item->wait.replica;
    if (replica == NULL) return replica_item_fail(item, item->wait.deleted_error);
    int result = replica_open(replica);
    if (result == LOG_LATER) {
        int16_t error = item->owner->type->timeout_error;
        bool waits =
            error == KAFKA_REQUEST_TIMED_OUT || log_unrecovered_ms(replica->log) < RECOVERY_WAIT_MS;
        return waits ? REPLICA_STEP_WAIT : replica_item_fail(item, error);
    }
    if (result != LOG_OK) return replica_item_fail(item, replica_error(result));
    if (partition_role(replica->state) != PARTITION_LEADER && !item->owner->type->followers_serve)
        return replica_item_fail(item, KAFKA_NOT_LEADER_OR_FOLLOWER);
    if (item->needs_sync && replica_sync_pending(replica, item->sync_offset))
        return REPLICA_STEP_WAIT;
    return item->owner->type->step(item);
}

static void item_run(struct replica_item *item)
{
    switch (item_step(item)) {
    case REPLICA_STEP_DONE: item_end(item); break;
    case REPLICA_STEP_MORE: break;
    case REPLICA_STEP_WAIT: item_move(item, &item->owner->waiting); break;
    case REPLICA_STEP_JOB:
        list_remove(&item->link);
        item->in_job = true;
        item->owner->job_count++;
        break;
    }
}

static void item_start(struct replica_request *owner)
{
    struct list *spare = list_pop(&owner->spare);
    struct replica_item *item = spare != NULL
                                    ? container_of(spare, struct replica_item, link)
                                    : arena_take(&owner->request->arena, owner->type->item_bytes);
    if (item == NULL) return;
    memset(item, 0, owner->type->item_bytes);
    item->request = owner->request;
    item->owner = owner;
    item->wait.wake = item_wake;
    list_init(&item->wait.link);
    list_append(&owner->ready, &item->link);
    struct replica *replica = NULL;
    int16_t error = owner->type->locate(item, owner->state, owner->partition++, &replica);
    if (error != KAFKA_NONE) (void)replica_item_fail(item, error);
    if (error != KAFKA_NONE || replica == NULL) {
        item_end(item);
        return;
    }
    item->sync_offset = replica->acked_end;
    replica_wait_on(replica, &item->wait);
    item_run(item);
}

/* False: there is nothing to do now. */
static bool run_one(struct replica_request *owner)
{
    if (owner->job_count == JOBS_MAX) return false;
    if (!list_empty(&owner->ready)) {
        item_run(container_of(owner->ready.next, struct replica_item, link));
    } else if (owner->partition < owner->partition_count) {
        item_start(owner);
    } else if (owner->topic < owner->topic_count) {
        owner->partition = 0;
        owner->partition_count =
            owner->type->topic(owner->request, owner->response, owner->state, owner->topic++);
    } else {
        return false;
    }
    return true;
}

/* Jobs cannot be cancelled, so the request ends with the last of them. */
static void finish(struct replica_request *owner)
{
    shard_timer_cancel(&owner->timeout);
    list_foreach (link, &owner->ready)
        item_end(container_of(link, struct replica_item, link));
    list_foreach (link, &owner->waiting)
        item_end(container_of(link, struct replica_item, link));
    if (owner->job_count > 0) return;
    if (owner->gone)
        request_finish(owner->request);
    else if (owner->request->arena.failed)
        request_close(owner->request, "not enough memory for the response");
    else
        request_reply_owned(owner->request, owner->response);
}

static bool all_applied(const struct replica_request *owner)
{
    list_foreach (link, &owner->waiting)
        if (!container_of(link, struct replica_item, link)->applied) return false;
    return owner->job_count == 0;
}

static void run(struct request *request)
{
    struct replica_request *owner = request->parked;
    owner->scheduled = false;
    while (!owner->gone && !request->arena.failed && run_one(owner)) {
        slice_spend(request->shard, ITEM_UNITS);
        if (!slice_exhausted(request->shard)) continue;
        request->yielded = true;
        schedule(owner);
        return;
    }
    if (owner->gone || request->arena.failed ||
        (owner->job_count == 0 && list_empty(&owner->waiting))) {
        finish(owner);
    } else if (!list_empty(&owner->waiting)) {
        shard_timer_set(request->shard, &owner->timeout, owner->deadline_ms);
        if (all_applied(owner)) request_applied(request);
    }
}

static void expired(struct shard *shard, struct shard_timer *timer)
{
    struct replica_request *owner = container_of(timer, struct replica_request, timeout);
    list_foreach (link, &owner->waiting) {
        struct replica_item *item = container_of(link, struct replica_item, link);
        (void)replica_item_fail(item, owner->type->timeout_error);
        item_end(item);
    }
    schedule(owner);
}

static void gone(struct request *request)
{
    struct replica_request *owner = request->parked;
    owner->gone = true;
    finish(owner);
}

void replica_request_start(struct request *request,
                           const struct replica_request_type *type,
                           int32_t topic_count,
                           int32_t timeout_ms)
{
    struct replica_request *owner = broker_array(request, 1, sizeof(*owner));
    void *response = request_response(request);
    void *state = broker_array(request, 1, type->state_bytes);
    if (owner == NULL || response == NULL || state == NULL) {
        request_close(request, "not enough memory for the response");
        return;
    }
    *owner = (struct replica_request){
        .request = request,
        .type = type,
        .response = response,
        .state = state,
        .topic_count = topic_count,
        .deadline_ms = io_now_ms(request->shard->io) + timeout_ms,
    };
    list_init(&owner->ready);
    list_init(&owner->waiting);
    list_init(&owner->spare);
    shard_timer_init(&owner->timeout, expired);
    request->parked = owner;
    request->gone = gone;
    run(request);
}

struct replica_hint replica_hint(const struct request *request,
                                 const struct image_topic *topic,
                                 int32_t partition)
{
    const struct image_partition *state = topic == NULL ? NULL : image_partition(topic, partition);
    if (state == NULL) return (struct replica_hint){.leader = -1, .leader_epoch = -1};
    struct replica_hint hint = {.leader = state->leader, .leader_epoch = state->leader_epoch};
    const struct node *node = node_of(request->shard);
    const struct image_node *broker = image_broker(node->image, state->leader);
    /* A node alone may have registered another address than the one its client has reached. */
    if (broker == NULL || broker->fenced || image_count(node->image, IMAGE_BROKER) == 1)
        return hint;
    hint.endpoint = image_endpoint(broker, view_of_string(request->listener->name));
    hint.rack = broker->rack;
    return hint;
}

void *replica_request_grow(struct request *request, void *items, int32_t count, size_t item_bytes)
{
    bool full = count == 0 || (count >= GROW_FIRST && (count & (count - 1)) == 0);
    if (!full) return items;
    void *larger =
        arena_take(&request->arena, MAX(2 * (size_t)count, (size_t)GROW_FIRST) * item_bytes);
    if (larger != NULL && count > 0) memcpy(larger, items, (size_t)count * item_bytes);
    return larger;
}
