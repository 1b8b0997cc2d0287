/* transaction.c - the decisions of the transaction coordinator; see transaction.h. */
#include "core/transaction/transaction_internal.h"

/* The highest epoch that a client gets. The one above is left for fencing it. */
#define EPOCH_LAST (INT16_MAX - 1)

void transactions_supply_producer_id(struct transactions *all, int64_t id)
{
    all->spare_producer_id = id;
    all->producer_id_wanted = false;
}

/* The successor of `current_id`, which can be any number in a stored record. */
static bool take_producer_id(struct transactions *all, int64_t current_id, int64_t *out)
{
    int64_t spare = all->spare_producer_id;
    *out = spare < all->producer_id_min || spare == current_id ? -1 : spare;
    all->spare_producer_id = -1;
    all->producer_id_wanted = *out < 0;
    return *out >= 0;
}

static struct transaction_metadata successor(const struct transaction_metadata *now,
                                             const struct step *step,
                                             enum transaction_state state)
{
    struct transaction_metadata next = *now;
    next.previous_producer_id = now->producer.id;
    next.update_wall_ms = step->wall_ms;
    next.state = state;
    return next;
}

static void bump_epoch(struct transaction_metadata *next)
{
    if (next->producer.epoch < INT16_MAX) next->producer.epoch++;
}

/* ---- ending ---------------------------------------------------------------------------------- */

static struct transaction_producer producer_after_completion(
    const struct transaction_metadata *prepared)
{
    /* A stored record may name the same id, whose epoch must not go back. */
    if (prepared->next_producer_id < 0 || prepared->next_producer_id == prepared->producer.id)
        return prepared->producer;
    return (struct transaction_producer){prepared->next_producer_id, 0};
}

/* At version 2 the markers carry the next epoch, which fences whatever is still in flight. */
static enum kafka_error prepare(struct transactions *all,
                                struct step *step,
                                struct view id,
                                struct transaction_metadata *next)
{
    next->next_producer_id = -1;
    if (next->version >= 2) {
        if (next->producer.epoch >= EPOCH_LAST &&
            !take_producer_id(all, next->producer.id, &next->next_producer_id))
            return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        next->last_epoch = next->producer.epoch;
        bump_epoch(next);
    }
    return transaction_record_add(all, step, id, next);
}

/* Abort an ongoing transaction without its producer. */
static enum kafka_error fence(struct transactions *all,
                              struct step *step,
                              const struct transaction *transaction)
{
    struct transaction_metadata next =
        successor(&transaction->now, step, TRANSACTION_PREPARE_ABORT);
    next.version = all->options.version >= 2 ? 2 : 0;
    if (next.version < 2) {
        next.last_epoch = -1;
        bump_epoch(&next);
    }
    return prepare(all, step, transaction->by_id.key, &next);
}

/* Whether the request repeats the EndTxn of the transaction that completed last. */
static bool end_is_retry(const struct transaction_metadata *now,
                         const struct transaction_request *request)
{
    struct transaction_producer from = request->producer;
    if (now->state != TRANSACTION_COMPLETE_COMMIT && now->state != TRANSACTION_COMPLETE_ABORT)
        return false;
    /* Below version 2 the completion did not bump the epoch, so it belongs to a later producer. */
    if (request->version >= 2 && now->version < 2) return false;
    if (from.id == now->producer.id)
        return from.epoch + (request->version >= 2) == now->producer.epoch;
    return request->version >= 2 && from.id == now->previous_producer_id &&
           from.epoch == EPOCH_LAST && now->producer.epoch == 0;
}

enum kafka_error transaction_end(struct transactions *all,
                                 struct step *step,
                                 struct transaction_request *request,
                                 bool commit)
{
    const struct transaction *transaction = transactions_find(all, request->id);
    if (transaction == NULL) return KAFKA_INVALID_PRODUCER_ID_MAPPING;
    const struct transaction_metadata *now = &transaction->now;
    if (end_is_retry(now, request)) {
        /* A timeout or a successor may have aborted it. Kafka Streams survives only this error. */
        if (commit && now->state == TRANSACTION_COMPLETE_ABORT && request->version >= 2)
            return KAFKA_PRODUCER_FENCED;
        if (commit != (now->state == TRANSACTION_COMPLETE_COMMIT)) return KAFKA_INVALID_TXN_STATE;
        request->producer = now->producer;
        return KAFKA_NONE;
    }
    enum kafka_error error = transaction_check(all, request);
    if (error != KAFKA_NONE) return error;
    struct transaction_metadata next =
        successor(now, step, commit ? TRANSACTION_PREPARE_COMMIT : TRANSACTION_PREPARE_ABORT);
    if (now->state != TRANSACTION_ONGOING) {
        /* At version 2 a client cannot know whether a failed Produce began the transaction. And a
         * deposed coordinator may not know of it: its record then fails, and the client retries. */
        if (request->version < 2) return KAFKA_INVALID_TXN_STATE;
        next.start_wall_ms = step->wall_ms;
    }
    next.version = request->version;
    error = prepare(all, step, request->id, &next);
    if (error == KAFKA_NONE) request->producer = producer_after_completion(&next);
    return error;
}

enum kafka_error transaction_complete(struct transactions *all,
                                      struct step *step,
                                      const struct transaction *transaction)
{
    const struct transaction_metadata *now = &transaction->now;
    bool commit = now->state == TRANSACTION_PREPARE_COMMIT;
    assert(transaction_is_prepared(now));
    struct transaction_metadata next =
        successor(now, step, commit ? TRANSACTION_COMPLETE_COMMIT : TRANSACTION_COMPLETE_ABORT);
    next.producer = producer_after_completion(now);
    next.next_producer_id = -1;
    next.partitions = (struct transaction_partitions){0};
    return transaction_record_add(all, step, transaction->by_id.key, &next);
}

/* ---- InitProducerId -------------------------------------------------------------------------- */

static bool init_is_fenced(const struct transaction_metadata *now, struct transaction_producer from)
{
    if (from.id == -1) return false;
    if (from.id == now->producer.id && from.epoch == now->producer.epoch) return false;
    /* Only a retry is left. It must not abort the transaction of a producer that got the response.
     */
    if (now->state == TRANSACTION_ONGOING || from.epoch != now->last_epoch) return true;
    return from.id != now->producer.id &&
           (from.id != now->previous_producer_id || from.epoch < EPOCH_LAST);
}

enum kafka_error transaction_init(struct transactions *all,
                                  struct step *step,
                                  struct transaction_request *request,
                                  int32_t timeout_ms)
{
    static const struct transaction_metadata unknown = {
        .producer.id = -1, .producer.epoch = -1, .next_producer_id = -1, .last_epoch = -1};
    const struct transaction *transaction = transactions_find(all, request->id);
    const struct transaction_metadata *now = transaction == NULL ? &unknown : &transaction->now;
    struct transaction_producer from = transaction == NULL ? unknown.producer : request->producer;
    if (transaction_is_prepared(now)) return KAFKA_CONCURRENT_TRANSACTIONS;
    if (init_is_fenced(now, from)) return KAFKA_PRODUCER_FENCED;
    if (transaction != NULL && now->state == TRANSACTION_ONGOING) {
        enum kafka_error error = fence(all, step, transaction);
        return error == KAFKA_NONE ? KAFKA_CONCURRENT_TRANSACTIONS : error;
    }
    struct transaction_metadata next = successor(now, step, TRANSACTION_EMPTY);
    next.timeout_ms = timeout_ms;
    next.start_wall_ms = -1;
    next.last_epoch = from.epoch;
    if (from.id == -1 || from.epoch == now->producer.epoch) bump_epoch(&next);
    bool is_retired = from.id == -1 && now->producer.id < all->producer_id_min;
    if (transaction == NULL || next.producer.epoch > EPOCH_LAST || is_retired) {
        if (!take_producer_id(all, now->producer.id, &next.producer.id))
            return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        next.producer.epoch = 0;
    }
    request->producer = next.producer;
    return transaction_record_add(all, step, request->id, &next);
}

/* ---- adding partitions ----------------------------------------------------------------------- */

enum kafka_error transaction_check(const struct transactions *all,
                                   const struct transaction_request *request)
{
    const struct transaction *transaction = transactions_find(all, request->id);
    if (transaction == NULL) return KAFKA_INVALID_PRODUCER_ID_MAPPING;
    /* First, because EndTxn may have returned a producer id that only the completion stores. */
    if (transaction_is_prepared(&transaction->now)) return KAFKA_CONCURRENT_TRANSACTIONS;
    if (request->producer.id != transaction->now.producer.id)
        return KAFKA_INVALID_PRODUCER_ID_MAPPING;
    return request->producer.epoch == transaction->now.producer.epoch ? KAFKA_NONE
                                                                      : KAFKA_PRODUCER_FENCED;
}

enum kafka_error transaction_add(struct transactions *all,
                                 struct step *step,
                                 const struct transaction_request *request,
                                 struct transaction_partitions added)
{
    enum kafka_error error = transaction_check(all, request);
    if (error != KAFKA_NONE) return error;
    const struct transaction_metadata *now = &transactions_find(all, request->id)->now;
    bool changed = now->state != TRANSACTION_ONGOING;
    for (uint32_t i = 0; !changed && i < added.count; i++)
        changed = transaction_partitions_find(now->partitions, added.keys[i]) < 0;
    if (!changed) return KAFKA_NONE;
    struct transaction_metadata next = successor(now, step, TRANSACTION_ONGOING);
    if (now->state != TRANSACTION_ONGOING) next.start_wall_ms = step->wall_ms;
    next.partitions = transaction_partitions_merge(step->arena, now->partitions, added);
    next.version = request->version;
    return transaction_record_add(all, step, request->id, &next);
}

/* ---- timeouts and expiration ----------------------------------------------------------------- */

int64_t transactions_deadline_ms(const struct transactions *all)
{
    return sooner_ms(list_empty(&all->ongoing) ? INT64_MAX : all->abort_at_ms,
                     list_empty(&all->idle) ? INT64_MAX : all->expire_at_ms);
}

/* The list rotates, so that a check needs no cursor. */
static const struct transaction *check_timeout(struct transactions *all, struct step *step)
{
    struct transaction *transaction = container_of(all->ongoing.next, struct transaction, link);
    const struct transaction_metadata *now = &transaction->now;
    list_remove(&transaction->link);
    list_append(&all->ongoing, &transaction->link);
    if (all->unchecked == 0) all->unchecked = all->counts[TRANSACTION_ONGOING];
    if (--all->unchecked == 0) all->abort_at_ms = step->now_ms + all->options.abort_interval_ms;
    if (now->timeout_ms == INT32_MAX || now->start_wall_ms >= step->wall_ms - now->timeout_ms)
        return NULL;
    return fence(all, step, transaction) == KAFKA_NONE ? transaction : NULL;
}

enum kafka_error transaction_force_timeout(struct transactions *all,
                                           struct step *step,
                                           const struct transaction *transaction)
{
    if (transaction->now.state != TRANSACTION_ONGOING) return KAFKA_INVALID_TXN_STATE;
    return fence(all, step, transaction);
}

bool transactions_tick(struct transactions *all,
                       struct step *step,
                       int64_t expiry_wall_ms,
                       const struct transaction **aborted)
{
    *aborted = NULL;
    if (!list_empty(&all->ongoing) && all->abort_at_ms <= step->horizon_ms) {
        *aborted = check_timeout(all, step);
        return true;
    }
    if (list_empty(&all->idle) || all->expire_at_ms > step->horizon_ms) return false;
    const struct transaction *oldest = container_of(all->idle.next, struct transaction, link);
    all->expire_at_ms = step->now_ms + all->options.expiration_interval_ms;
    return oldest->now.update_wall_ms <= expiry_wall_ms - all->options.expiration_ms &&
           transaction_record_add(all, step, oldest->by_id.key, NULL) == KAFKA_NONE;
}
