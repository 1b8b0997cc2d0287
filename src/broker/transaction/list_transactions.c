/* list_transactions.c - ListTransactions. The ids are copied one coordinator partition at a time,
 * and a worker applies the filters whose cost the client chooses. */
#include <stdatomic.h>
#include <stdlib.h>

#include "broker/coordinator/coordinator_listing.h"
#include "broker/replica/replica_request.h"
#include "broker/security/auth.h"
#include "broker/transaction/transaction_inside.h"
#include "gen/list_transactions_request.h"
#include "gen/list_transactions_response.h"
#include "regex/regex.h"

struct listing {
    struct request *request;
    struct list_transactions_response response;
    int32_t filter_next;
    uint32_t states; /* One bit for each that is listed. */
    uint32_t part_next;
    struct coordinator_hold hold;
    struct io_op job;
    atomic_bool cancelled;
};

static void reply(struct listing *listing)
{
    struct list_transactions_response *out = &listing->response;
    if (out->error_code != KAFKA_NONE) {
        out->transaction_states.count = out->unknown_state_filters.count = 0;
        request_error(listing->request, out->error_code);
    }
    request_reply_owned(listing->request, out);
}

/* ---- on a worker ----------------------------------------------------------------------------- */

static int compare_ids(const void *a, const void *b)
{
    int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return (left > right) - (left < right);
}

static int64_t filter_run(struct io *io, void *argument)
{
    struct listing *listing = argument;
    const struct list_transactions_request *in = listing->request->message;
    struct list_transactions_response *out = &listing->response;
    struct arena *arena = &listing->request->arena;
    size_t id_count = (size_t)in->producer_id_filters.count;
    int64_t *ids = id_count == 0 ? NULL : arena_take(arena, id_count * sizeof(*ids));
    if (ids != NULL) {
        memcpy(ids, in->producer_id_filters.items, id_count * sizeof(*ids));
        qsort(ids, id_count, sizeof(*ids), compare_ids);
    }
    struct regex *pattern = NULL;
    if (in->transactional_id_pattern.size > 0) {
        struct view fault;
        pattern = regex_new(arena, in->transactional_id_pattern, &fault);
        if (pattern == NULL) out->error_code = KAFKA_INVALID_REGULAR_EXPRESSION;
    }
    int32_t kept = 0;
    for (int32_t i = 0; i < out->transaction_states.count && !atomic_load(&listing->cancelled);
         i++) {
        struct list_transactions_response_transaction_state item = out->transaction_states.items[i];
        if (ids != NULL &&
            bsearch(&item.producer_id, ids, id_count, sizeof(*ids), compare_ids) == NULL)
            continue;
        if (pattern == NULL || regex_matches(pattern, item.transactional_id))
            out->transaction_states.items[kept++] = item;
    }
    out->transaction_states.count = kept;
    regex_free(pattern);
    return 0;
}

static void filter_done(struct io_op *op)
{
    reply(container_of(op, struct listing, job));
}

/* ---- on the shard ---------------------------------------------------------------------------- */

static void copy_partition(struct listing *listing, const struct transaction_machine *m)
{
    struct request *request = listing->request;
    const struct list_transactions_request *in = request->message;
    struct list_transactions_response *out = &listing->response;
    int64_t wall_ms = io_wall_ms(m->node->io);
    map_foreach (node, &m->all.by_id) {
        const struct transaction_metadata *now =
            &container_of(node, struct transaction, by_id)->now;
        if (!(listing->states & (1u << now->state))) continue;
        if (in->duration_filter >= 0 && now->start_wall_ms >= wall_ms - in->duration_filter)
            continue;
        if (!auth_probe(request, AUTH_DESCRIBE, AUTH_TRANSACTIONAL_ID, node->key)) continue;
        out->transaction_states.items = replica_request_grow(
            request, out->transaction_states.items, out->transaction_states.count,
            sizeof(*out->transaction_states.items));
        if (out->transaction_states.items == NULL) return;
        out->transaction_states.items[out->transaction_states.count++] =
            (struct list_transactions_response_transaction_state){
                .transactional_id = arena_copy(&request->arena, node->key),
                .producer_id = now->producer.id,
                .transaction_state = view_of_string(transaction_state_name(now->state)),
        };
    }
}

static void list_next(struct request *request)
{
    const struct list_transactions_request *in = request->message;
    struct listing *listing = request->parked;
    struct coordinator *coordinator = transaction_coordinator(node_of(request->shard));
    while (listing->response.error_code == KAFKA_NONE && !request->arena.failed) {
        struct coordinator_part *part = coordinator_at(coordinator, listing->part_next++);
        enum kafka_error status = coordinator_listing_status(coordinator, part);
        if (part == NULL && status == KAFKA_NOT_COORDINATOR) {
            if (in->producer_id_filters.count == 0 && in->transactional_id_pattern.size == 0) break;
            io_compute(request->shard->io, &listing->job, IO_COMPUTE_LONG, filter_run, listing);
            return;
        }
        if (status == KAFKA_NONE) {
            copy_partition(listing, coordinator_machine(part));
            coordinator_hold(part, &listing->hold);
            return;
        }
        if (status != KAFKA_NOT_COORDINATOR) listing->response.error_code = (int16_t)status;
    }
    reply(listing);
}

/* Clients retry only COORDINATOR_LOAD_IN_PROGRESS. */
static void partition_committed(struct coordinator_hold *hold, enum kafka_error error)
{
    struct listing *listing = container_of(hold, struct listing, hold);
    if (error != KAFKA_NONE) listing->response.error_code = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    request_yield(listing->request, list_next);
}

static void read_state_filters(struct request *request)
{
    const struct list_transactions_request *in = request->message;
    struct listing *listing = request->parked;
    struct list_transactions_response *out = &listing->response;
    while (listing->filter_next < in->state_filters.count && !request->arena.failed) {
        if (request_yield_if_due(request, read_state_filters)) return;
        struct view name = in->state_filters.items[listing->filter_next++];
        enum transaction_state state = TRANSACTION_EMPTY;
        while (state < TRANSACTION_STATES && !view_is(name, transaction_state_name(state)))
            state++;
        if (state == TRANSACTION_STATES)
            out->unknown_state_filters.items[out->unknown_state_filters.count++] = name;
        else
            listing->states |= 1u << state;
        slice_spend(request->shard, 1);
    }
    list_next(request);
}

static void gone(struct request *request)
{
    struct listing *listing = request->parked;
    atomic_store(&listing->cancelled, true);
}

void handle_list_transactions(struct shard *shard, struct request *request)
{
    const struct list_transactions_request *in = request->message;
    struct listing *listing = request_cursor(request, sizeof(*listing));
    if (listing == NULL) return;
    request->gone = gone;
    listing->request = request;
    listing->hold.done = partition_committed;
    listing->job.done = filter_done;
    listing->states = in->state_filters.count == 0 ? UINT32_MAX : 0;
    listing->response.unknown_state_filters.items =
        broker_array(request, (size_t)in->state_filters.count, sizeof(struct view));
    read_state_filters(request);
}
