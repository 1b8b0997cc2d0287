/* transaction_coordinator.c - see transaction_coordinator.h. */
#include <errno.h>

#include "broker/shard/rpc.h"
#include "broker/transaction/transaction_inside.h"
#include "gen/init_producer_id_request.h"
#include "gen/init_producer_id_response.h"
#include "log/retention/expiry_clock.h"

#define RELEASED_AT_ONCE 16u

static int errno_of(enum transactions_result result)
{
    return result == TRANSACTIONS_E_MEMORY ? -ENOMEM : result == TRANSACTIONS_OK ? 0 : -EBADMSG;
}

/* ---- producer ids ---------------------------------------------------------------------------- */

/* The first shard has the broker's block of ids, and gives one out as to an idempotent producer. */
struct producer_id_call {
    struct rpc_call rpc;
    struct init_producer_id_request request;
    struct mem *mem;
    struct transaction_machine *machine; /* NULL once it is unloaded. */
};

/* After a failure the waiters time out, and their clients' retries ask again. */
static void producer_id_received(struct rpc_call *rpc, enum kafka_error error, const void *response)
{
    struct producer_id_call *call = container_of(rpc, struct producer_id_call, rpc);
    struct transaction_machine *m = call->machine;
    const struct init_producer_id_response *out = response;
    mem_put(call->mem, call, sizeof(*call));
    if (m == NULL) return;
    m->id_call = NULL;
    if (error != KAFKA_NONE || out->error_code != KAFKA_NONE) return;
    transactions_supply_producer_id(&m->all, out->producer_id);
    while (!m->all.producer_id_wanted)
        if (!transaction_operation_resume(&m->id_waiters)) break;
}

static void producer_id_request(struct transaction_machine *m)
{
    static const struct rpc_type type = {.api_key = API_INIT_PRODUCER_ID};
    struct node *node = m->node;
    struct producer_id_call *call = mem_get(node->mem, sizeof(*call));
    if (call == NULL) return;
    wire_defaults(&wire_init_producer_id_request, &call->request);
    call->request.transactional_id = VIEW_NULL;
    call->rpc =
        (struct rpc_call){.type = &type, .request = &call->request, .done = producer_id_received};
    call->mem = node->mem;
    call->machine = m;
    bool sent = rpc_send(node, (struct rpc_target){node->options.node_id, 0}, &call->rpc);
    m->id_call = sent ? call : mem_put(node->mem, call, sizeof(*call));
}

/* ---- loading and unloading ------------------------------------------------------------------- */

static void *create(struct node *node, struct coordinator_part *part)
{
    struct transaction_options options = {
        .abort_interval_ms = broker_setting_number(
            node, "transaction.abort.timed.out.transaction.cleanup.interval.ms"),
        .expiration_ms = broker_setting_number(node, "transactional.id.expiration.ms"),
        .expiration_interval_ms = broker_setting_number(
            node, "transaction.remove.expired.transaction.cleanup.interval.ms"),
        .version = image_feature_level(node->image, VIEW("transaction.version")),
    };
    struct transaction_machine *m = mem_get(node->mem, sizeof(*m));
    if (m == NULL) return NULL;
    m->node = node;
    m->part = part;
    m->shared = coordinator_shared(transaction_coordinator(node));
    list_init(&m->completions);
    list_init(&m->id_waiters);
    transactions_init(&m->all, coordinator_mem(node), &options,
                      io_random(node->io, IO_RANDOM_HASH));
    return m;
}

static int load(void *machine, struct arena *scratch, const struct coordinator_record *record)
{
    struct transaction_machine *m = machine;
    return errno_of(transactions_load(&m->all, scratch, record->key, record->value));
}

static bool loaded(void *machine, const struct step *step)
{
    struct transaction_machine *m = machine;
    if (transactions_next_prepared(&m->all) != NULL) coordinator_maintain(m->part);
    return true;
}

static bool unload(void *machine)
{
    struct transaction_machine *m = machine;
    if (m->id_call != NULL) m->id_call->machine = NULL;
    m->id_call = NULL;
    if (transaction_operation_resume(&m->id_waiters) || transaction_completion_cancel(m) ||
        !transactions_release(&m->all, RELEASED_AT_ONCE))
        return false;
    mem_put(m->node->mem, m, sizeof(*m));
    return true;
}

static bool metadata_relevant(const struct image_change *change)
{
    return change->kind == IMAGE_FEATURE;
}

static void metadata_changed(void *machine, const struct image_change *change)
{
    struct transaction_machine *m = machine;
    const struct image_feature *feature =
        (const struct image_feature *)(change->now != NULL ? change->now : change->before);
    if (view_is(feature->name, "transaction.version"))
        m->all.options.version = (int16_t)(change->now != NULL ? feature->level : 0);
}

/* ---- steps ----------------------------------------------------------------------------------- */

static int apply(void *machine, const struct step *step, int64_t offset)
{
    struct transaction_machine *m = machine;
    return errno_of(transactions_apply(&m->all, step));
}

/* Start one completion. */
static enum step_result maintain(void *machine, struct step *step)
{
    struct transaction_machine *m = machine;
    struct transaction *transaction = transactions_next_prepared(&m->all);
    if (transaction == NULL) return STEP_DONE;
    return transaction_completion_start(m, transaction) ? STEP_MORE : STEP_E_MEMORY;
}

static void report_timeout(struct transaction_machine *m, const struct transaction *transaction)
{
    char id[128], note[SAY_DROPPED_NOTE_BYTES];
    uint32_t dropped;
    m->shared->totals.timed_out++;
    if (!say_allowed(&m->shared->timeout_log, io_now_ms(m->node->io), &dropped)) return;
    say(m->node->say, SAY_INFO, SAY_IN_BROKER,
        "aborting the transaction of \"%s\": it exceeded the producer's transaction.timeout.ms of %d%s",
        say_bytes(transaction->by_id.key, id, sizeof(id)), transaction->now.timeout_ms,
        say_dropped_note(dropped, note));
}

static void step_ended(void *machine, const struct step *step, enum kafka_error error)
{
    struct transaction_machine *m = machine;
    const struct transaction *timed_out = m->timed_out;
    m->timed_out = NULL;
    if (error != KAFKA_NONE) return;
    if (timed_out != NULL) report_timeout(m, timed_out);
    if (m->all.producer_id_wanted && m->id_call == NULL) producer_id_request(m);
    if (step->record_count > 0 && maintain(m, NULL) == STEP_E_MEMORY) coordinator_maintain(m->part);
}

static int64_t deadline_ms(void *machine)
{
    struct transaction_machine *m = machine;
    return transactions_deadline_ms(&m->all);
}

static bool tick(void *machine, struct step *step)
{
    struct transaction_machine *m = machine;
    return transactions_tick(&m->all, step, expiry_clock_ms(m->node->logs), &m->timed_out);
}

/* ---- the coordinator ------------------------------------------------------------------------- */

static const char *const topic_configs[][2] = {
    {"compression.type",               "uncompressed"},
    {"unclean.leader.election.enable", "false"       },
    {NULL,                             NULL          },
};

static const struct coordinator_type transaction_type = {
    .topic.name = TRANSACTION_TOPIC,
    .topic.partitions_setting = "transaction.state.log.num.partitions",
    .topic.replication_factor_setting = "transaction.state.log.replication.factor",
    .topic.segment_bytes_setting = "transaction.state.log.segment.bytes",
    .topic.min_isr_setting = "transaction.state.log.min.isr",
    .topic.configs = topic_configs,
    .commit_timeout_setting = "request.timeout.ms",
    .load_buffer_setting = "transaction.state.log.load.buffer.size",
    .logger = SAY_IN_BROKER,
    .shared_bytes = sizeof(struct transaction_shared),
    .create = create,
    .load = load,
    .apply = apply,
    .deadline_ms = deadline_ms,
    .tick = tick,
    .unload = unload,
    .loaded = loaded,
    .step_ended = step_ended,
    .maintain = maintain,
    .metadata_relevant = metadata_relevant,
    .metadata_changed = metadata_changed,
};

int transaction_coordinator_open(struct node *node)
{
    int result = coordinator_open(node, &transaction_type);
    if (result != 0) return result;
    struct transaction_shared *shared = coordinator_shared(transaction_coordinator(node));
    shared->wait_ms.name = "add.partitions.to.txn.retry.backoff.max.ms";
    shared->marker_timeout_ms.name = "request.timeout.ms";
    return 0;
}

struct coordinator *transaction_coordinator(const struct node *node)
{
    return coordinator_of(node, &transaction_type);
}

static int64_t oldest_age_ms(const struct transactions *all, int64_t wall_ms)
{
    const struct list *lists[] = {&all->ongoing, &all->prepared, &all->completing};
    int64_t oldest_ms = wall_ms;
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        list_foreach (link, lists[i]) {
            int64_t start_ms = container_of(link, struct transaction, link)->now.start_wall_ms;
            if (start_ms >= 0 && start_ms < oldest_ms) oldest_ms = start_ms;
        }
    }
    return wall_ms - oldest_ms;
}

struct transaction_stats transaction_coordinator_stats(const struct node *node)
{
    struct coordinator *coordinator = transaction_coordinator(node);
    if (coordinator == NULL) return (struct transaction_stats){0};
    const struct transaction_shared *shared = coordinator_shared(coordinator);
    struct transaction_stats stats = shared->totals;
    struct coordinator_part *part;
    for (uint32_t i = 0; (part = coordinator_at(coordinator, i)) != NULL; i++) {
        if (coordinator_status(part) != KAFKA_NONE) continue;
        const struct transaction_machine *m = coordinator_machine(part);
        int64_t age_ms = oldest_age_ms(&m->all, io_wall_ms(node->io));
        stats.oldest_age_ms = MAX(stats.oldest_age_ms, age_ms);
        stats.ids += m->all.by_id.count;
        stats.ongoing += m->all.counts[TRANSACTION_ONGOING];
        stats.completing +=
            m->all.counts[TRANSACTION_PREPARE_COMMIT] + m->all.counts[TRANSACTION_PREPARE_ABORT];
    }
    return stats;
}

struct view transaction_coordinator_owner(const struct node *node,
                                          int64_t producer_id,
                                          int64_t *start_wall_ms)
{
    struct coordinator *coordinator = transaction_coordinator(node);
    struct coordinator_part *part;
    for (uint32_t i = 0; coordinator != NULL && (part = coordinator_at(coordinator, i)) != NULL;
         i++) {
        if (coordinator_status(part) != KAFKA_NONE) continue;
        const struct transaction_machine *m = coordinator_machine(part);
        list_foreach (link, &m->all.ongoing) {
            const struct transaction *transaction = container_of(link, struct transaction, link);
            if (transaction->now.producer.id != producer_id) continue;
            *start_wall_ms = transaction->now.start_wall_ms;
            return transaction->by_id.key;
        }
    }
    return VIEW_NULL;
}

enum kafka_error transaction_coordinator_force_timeout(struct node *node,
                                                       struct view id,
                                                       struct coordinator_part **part)
{
    enum kafka_error error = coordinator_find(transaction_coordinator(node), id, part);
    if (error != KAFKA_NONE) return error;
    struct transaction_machine *m = coordinator_machine(*part);
    const struct transaction *transaction = transactions_find(&m->all, id);
    if (transaction == NULL) return KAFKA_TRANSACTIONAL_ID_NOT_FOUND;
    struct step step;
    coordinator_step(*part, &step, NULL);
    error = transaction_force_timeout(&m->all, &step, transaction);
    if (error == KAFKA_NONE) m->timed_out = transaction;
    enum kafka_error committed = coordinator_commit(*part, &step); /* It may ask for an id. */
    return error != KAFKA_NONE ? error : committed;
}

enum kafka_error transaction_coordinator_check_abort(struct node *node,
                                                     struct view id,
                                                     struct coordinator_part **part)
{
    enum kafka_error error = coordinator_find(transaction_coordinator(node), id, part);
    if (error != KAFKA_NONE) return error;
    const struct transaction_machine *m = coordinator_machine(*part);
    const struct transaction *transaction = transactions_find(&m->all, id);
    bool aborting = transaction != NULL && transaction->now.state == TRANSACTION_PREPARE_ABORT;
    return aborting ? KAFKA_CONCURRENT_TRANSACTIONS : KAFKA_NONE;
}
