/* transaction_completion.c - takes a prepared transaction to its Complete record.
 *
 * It waits until the Prepare record is committed, and then sends WriteTxnMarkers in rounds, one
 * request per leader, until every partition has acknowledged its marker or no longer exists. It
 * gives up only when the coordinator is unloaded; the next one starts over from the log.
 *
 * A partition refuses a marker if it has one with a higher coordinator epoch. Either this
 * coordinator has a successor, or an administrator has made that epoch up. After a leadership
 * barrier has ruled out the first, the next round uses a higher epoch. */
#include "broker/shard/rpc.h"
#include "broker/transaction/transaction_inside.h"
#include "gen/write_txn_markers_request.h"
#include "gen/write_txn_markers_response.h"

#define BACKOFF_MIN_MS 5
#define BACKOFF_MAX_MS 500

struct completion {
    struct list link; /* In the machine. */
    struct node *node;
    struct transaction_machine *machine; /* NULL: abandoned, and freed with its last call. */
    const struct transaction *transaction;
    struct list waiters;
    struct coordinator_hold hold;
    struct shard_timer timer;
    int64_t backoff_ms;
    struct arena round; /* The calls. They borrow nothing from the transaction. */
    uint32_t calls;     /* In flight. */
    uint32_t count, remaining;
    uint32_t fenced;    /* Partitions that have refused the coordinator epoch in this round. */
    int64_t epoch_step; /* Added to the coordinator epoch. */
    bool decided;       /* The Prepare record is committed. */
    bool written[];     /* By position among the transaction's partitions. */
};

struct marker_call {
    struct rpc_call rpc;
    struct completion *completion;
    struct marker_call *next;
    struct rpc_target target;
    struct transaction_partitions partitions;
    struct write_txn_markers_request request;
    struct write_txn_markers_request_writable_txn_marker marker;
};

static const struct rpc_type marker_type = {
    .api_key = API_WRITE_TXN_MARKERS,
    .version_min = 1,
    .version_max = 2,
    .item_bytes = sizeof(struct write_txn_markers_request_writable_txn_marker),
    .items_at = offsetof(struct write_txn_markers_request, markers),
};

static bool is_active(const struct completion *c)
{
    return c->machine != NULL && coordinator_status(c->machine->part) == KAFKA_NONE;
}

static void release(struct completion *c)
{
    if (c->machine != NULL || c->calls > 0) return;
    arena_free(&c->round);
    mem_put(c->node->mem, c, sizeof(*c) + c->count);
}

static void detach(struct completion *c)
{
    list_remove(&c->link);
    shard_timer_cancel(&c->timer);
    c->machine = NULL;
    while (transaction_operation_resume(&c->waiters)) {
    }
    release(c);
}

static void retry_later(struct completion *c)
{
    c->backoff_ms = MAX(2 * c->backoff_ms, BACKOFF_MIN_MS);
    c->backoff_ms = MIN(c->backoff_ms, BACKOFF_MAX_MS);
    c->machine->shared->totals.marker_retries++;
    shard_timer_set(c->node->shard, &c->timer, io_now_ms(c->node->io) + c->backoff_ms);
}

static void complete(struct completion *c)
{
    struct transaction_machine *m = c->machine;
    struct step step;
    assert(c->decided && c->remaining == 0 && c->calls == 0);
    coordinator_step(m->part, &step, NULL);
    if (transaction_complete(&m->all, &step, c->transaction) != KAFKA_NONE ||
        coordinator_commit(m->part, &step) != KAFKA_NONE) {
        retry_later(c);
        return;
    }
    if (c->transaction->now.state == TRANSACTION_COMPLETE_COMMIT)
        m->shared->totals.committed++;
    else
        m->shared->totals.aborted++;
    detach(c);
}

/* ---- results --------------------------------------------------------------------------------- */

static void report(const struct completion *c, struct view key, int16_t error, const char *outcome)
{
    char id[128], topic[TOPIC_NAME_MAX + 8], note[SAY_DROPPED_NOTE_BYTES];
    uint32_t dropped;
    if (!say_allowed(&c->machine->shared->marker_log, io_now_ms(c->node->io), &dropped)) return;
    say(c->node->say, SAY_WARN, SAY_IN_BROKER,
        "could not write the marker of transaction \"%s\" to %s-%d: %s; %s%s",
        say_bytes(c->transaction->by_id.key, id, sizeof(id)),
        say_bytes(transaction_key_topic(key), topic, sizeof(topic)), transaction_key_partition(key),
        kafka_error_name(error), outcome, say_dropped_note(dropped, note));
}

static void note_result(struct completion *c, struct view key, int16_t error)
{
    int32_t at = transaction_partitions_find(c->transaction->now.partitions, key);
    if (at < 0 || c->written[at]) return;
    if (error == KAFKA_INVALID_PRODUCER_EPOCH) {
        /* No retry can succeed. If a newer coordinator is the reason, this one cannot commit. */
        report(c, key, error, "the partition has a newer epoch of this producer and is skipped");
    } else if (error == KAFKA_TRANSACTION_COORDINATOR_FENCED) {
        c->fenced++;
        if (c->epoch_step == 0)
            report(c, key, error, "retrying with a higher epoch if this is still its coordinator");
        return;
    } else if (error != KAFKA_NONE) {
        if (c->backoff_ms == BACKOFF_MAX_MS) report(c, key, error, "retrying");
        return;
    }
    c->written[at] = true;
    c->remaining--;
}

static void note_response(struct completion *c, const struct write_txn_markers_response *response)
{
    for (int32_t i = 0; i < response->markers.count; i++) {
        const struct write_txn_markers_response_writable_txn_marker_result *marker =
            &response->markers.items[i];
        if (marker->producer_id != c->transaction->now.producer.id) continue;
        for (int32_t t = 0; t < marker->topics.count; t++) {
            const struct write_txn_markers_response_writable_txn_marker_topic_result *topic =
                &marker->topics.items[t];
            for (int32_t p = 0; p < topic->partitions.count; p++)
                note_result(c,
                            transaction_key(&c->round, topic->name,
                                            topic->partitions.items[p].partition_index),
                            topic->partitions.items[p].error_code);
        }
    }
}

/* The response does not say which epoch the partition has, so the step doubles. */
static void leadership_confirmed(struct coordinator_hold *hold, enum kafka_error error)
{
    struct completion *c = container_of(hold, struct completion, hold);
    if (!is_active(c)) return;
    if (error != KAFKA_NONE) {
        retry_later(c);
        return;
    }
    c->epoch_step = MIN(2 * c->epoch_step + 1, INT32_MAX);
    shard_timer_set(c->node->shard, &c->timer, io_now_ms(c->node->io));
}

static void call_done(struct rpc_call *rpc, enum kafka_error error, const void *response)
{
    const struct marker_call *call = container_of(rpc, struct marker_call, rpc);
    struct completion *c = call->completion;
    c->calls--;
    if (!is_active(c)) {
        release(c);
        return;
    }
    if (error == KAFKA_NONE)
        note_response(c, response);
    else
        note_result(c, call->partitions.keys[0], (int16_t)error);
    if (c->calls > 0) return;
    if (c->remaining == 0) {
        complete(c);
    } else if (c->fenced == c->remaining) { /* No other partition gets the higher epoch. */
        c->hold.done = leadership_confirmed;
        coordinator_confirm(c->machine->part, &c->hold, KAFKA_NONE);
    } else {
        retry_later(c);
    }
}

/* ---- a round --------------------------------------------------------------------------------- */

static void call_send(struct completion *c, struct marker_call *call)
{
    const struct transaction_metadata *now = &c->transaction->now;
    int64_t epoch = coordinator_epoch(c->machine->part) + c->epoch_step;
    int32_t count;
    const struct transaction_topic *topics =
        transaction_topics(&c->round, call->partitions, &count);
    if (topics == NULL) return;
    struct write_txn_markers_request_writable_txn_marker_topic *items =
        arena_get(&c->round, (size_t)count * sizeof(*items));
    for (int32_t t = 0; items != NULL && t < count; t++) {
        items[t].name = arena_copy(&c->round, topics[t].name);
        items[t].partition_indexes.items = topics[t].partitions;
        items[t].partition_indexes.count = topics[t].count;
    }
    call->marker = (struct write_txn_markers_request_writable_txn_marker){
        .producer_id = now->producer.id,
        .producer_epoch = now->producer.epoch,
        .transaction_result = now->state == TRANSACTION_PREPARE_COMMIT,
        .topics.items = items,
        .topics.count = count,
        .coordinator_epoch = (int32_t)MIN(epoch, INT32_MAX),
        .transaction_version = (int8_t)now->version,
    };
    call->request.markers.items = &call->marker;
    call->request.markers.count = 1;
    call->rpc = (struct rpc_call){
        .type = &marker_type,
        .request = &call->request,
        .batch_key = view_of(&call->marker.producer_id, sizeof(call->marker.producer_id)),
        .done = call_done,
    };
    for (uint32_t i = 0; i < call->partitions.count; i++)
        call->rpc.partitions_hash =
            map_hash(call->rpc.partitions_hash, call->partitions.keys[i]) | 1;
    if (!c->round.failed && rpc_send(c->node, call->target, &call->rpc)) c->calls++;
}

/* NULL: no memory. */
static struct marker_call *call_to(struct completion *c,
                                   struct marker_call **calls,
                                   struct rpc_target target)
{
    for (struct marker_call *call = *calls; call != NULL; call = call->next)
        if (call->target.broker_id == target.broker_id && call->target.shard == target.shard)
            return call;
    struct marker_call *call = arena_take(&c->round, sizeof(*call));
    struct view *keys = arena_take(&c->round, c->remaining * sizeof(*keys));
    if (call == NULL || keys == NULL) return NULL;
    *call = (struct marker_call){
        .completion = c, .next = *calls, .target = target, .partitions.keys = keys};
    *calls = call;
    return call;
}

/* It may run inside another step, so it leaves the Complete record to the timer. */
static void send_round(struct completion *c)
{
    struct marker_call *calls = NULL;
    assert(c->decided && c->calls == 0);
    arena_reset(&c->round);
    c->fenced = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        struct view key = c->transaction->now.partitions.keys[i];
        struct rpc_target target;
        if (c->written[i]) continue;
        enum kafka_error error = rpc_find_leader(c->node, transaction_key_topic(key),
                                                 transaction_key_partition(key), &target);
        if (error != KAFKA_NONE) {
            note_result(c, key,
                        (int16_t)(error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ? KAFKA_NONE : error));
            continue;
        }
        struct marker_call *call = call_to(c, &calls, target);
        if (call != NULL) call->partitions.keys[call->partitions.count++] = key;
    }
    slice_spend(c->node->shard, c->count);
    for (; calls != NULL; calls = calls->next)
        call_send(c, calls);
    if (c->remaining == 0)
        shard_timer_set(c->node->shard, &c->timer, io_now_ms(c->node->io));
    else if (c->calls == 0)
        retry_later(c);
}

static void prepare_committed(struct coordinator_hold *hold, enum kafka_error error)
{
    struct completion *c = container_of(hold, struct completion, hold);
    if (!is_active(c)) return;
    c->decided = error == KAFKA_NONE;
    if (c->decided)
        send_round(c);
    else
        retry_later(c);
}

static void timer_fired(struct shard *shard, struct shard_timer *timer)
{
    struct completion *c = container_of(timer, struct completion, timer);
    if (!is_active(c)) return;
    if (!c->decided)
        coordinator_hold(c->machine->part, &c->hold);
    else if (c->remaining > 0)
        send_round(c);
    else
        complete(c);
}

bool transaction_completion_start(struct transaction_machine *m, struct transaction *transaction)
{
    struct completion *c = mem_get(m->node->mem, sizeof(*c) + transaction->now.partitions.count);
    if (c == NULL) return false;
    c->node = m->node;
    c->machine = m;
    c->transaction = transaction;
    c->count = c->remaining = transaction->now.partitions.count;
    c->hold.done = prepare_committed;
    list_init(&c->waiters);
    shard_timer_init(&c->timer, timer_fired);
    arena_init(&c->round, m->node->mem, 0);
    list_append(&m->completions, &c->link);
    transaction_begin_completion(&m->all, transaction, c);
    coordinator_hold(m->part, &c->hold);
    return true;
}

struct list *transaction_completion_waiters(const struct transaction *transaction)
{
    struct completion *c = transaction->completion;
    return c == NULL ? NULL : &c->waiters;
}

bool transaction_completion_cancel(struct transaction_machine *m)
{
    if (list_empty(&m->completions)) return false;
    detach(container_of(m->completions.next, struct completion, link));
    return true;
}
