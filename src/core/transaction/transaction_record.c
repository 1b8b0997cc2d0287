/* transaction_record.c - the records of __transaction_state, and the state that they build. */
#include "base/bytes.h"
#include "core/transaction/transaction_internal.h"
#include "gen/transaction_log_key.h"
#include "gen/transaction_log_value.h"

/* A step's record, with the metadata that it stands for. */
struct decided {
    struct transaction_log_value value;
    struct transaction_log_key key;
    struct transaction_metadata next;
};

const char *transaction_state_name(enum transaction_state state)
{
    static const char *const names[TRANSACTION_STATES] = {
        "Empty",          "Ongoing",       "PrepareCommit", "PrepareAbort",
        "CompleteCommit", "CompleteAbort", "Dead",          "PrepareEpochFence"};
    return names[state];
}

/* ---- state ----------------------------------------------------------------------------------- */

void transactions_init(struct transactions *all,
                       struct mem *mem,
                       const struct transaction_options *options,
                       uint64_t seed)
{
    *all = (struct transactions){.mem = mem, .options = *options, .spare_producer_id = -1};
    map_init(&all->by_id, mem, seed);
    list_init(&all->idle);
    list_init(&all->ongoing);
    list_init(&all->prepared);
    list_init(&all->completing);
}

struct transaction *transactions_find(const struct transactions *all, struct view id)
{
    struct map_node *node = map_find(&all->by_id, id);
    return node == NULL ? NULL : container_of(node, struct transaction, by_id);
}

static struct transaction *create(struct transactions *all, struct view id)
{
    struct transaction *transaction = mem_get(all->mem, sizeof(*transaction) + id.size);
    if (transaction == NULL) return NULL;
    if (id.size > 0) memcpy(transaction + 1, id.data, id.size);
    transaction->by_id.key = view_of(transaction + 1, id.size);
    if (!map_insert(&all->by_id, &transaction->by_id))
        return mem_put(all->mem, transaction, sizeof(*transaction) + id.size);
    list_append(&all->idle, &transaction->link);
    all->counts[TRANSACTION_EMPTY]++;
    return transaction;
}

static void destroy(struct transactions *all, struct transaction *transaction)
{
    all->counts[transaction->now.state]--;
    map_remove(&all->by_id, &transaction->by_id);
    list_remove(&transaction->link);
    transaction_partitions_free(all->mem, transaction->now.partitions);
    mem_put(all->mem, transaction, sizeof(*transaction) + transaction->by_id.key.size);
}

bool transactions_release(struct transactions *all, uint32_t count)
{
    struct list *lists[] = {&all->idle, &all->ongoing, &all->prepared, &all->completing};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        for (; count > 0 && !list_empty(lists[i]); count--)
            destroy(all, container_of(lists[i]->next, struct transaction, link));
    if (all->by_id.count > 0) return false;
    map_free(&all->by_id);
    return true;
}

/* `next` is NULL for a tombstone. Its partitions may point into the present ones. */
static enum transactions_result store(struct transactions *all,
                                      struct view id,
                                      const struct transaction_metadata *next)
{
    struct transaction *transaction = transactions_find(all, id);
    if (next == NULL) {
        if (transaction != NULL) destroy(all, transaction);
        return TRANSACTIONS_OK;
    }
    if (transaction == NULL) transaction = create(all, id);
    if (transaction == NULL) return TRANSACTIONS_E_MEMORY;
    struct transaction_partitions partitions = next->partitions;
    if (partitions.keys != transaction->now.partitions.keys) {
        if (!transaction_partitions_own(all->mem, &partitions)) return TRANSACTIONS_E_MEMORY;
        transaction_partitions_free(all->mem, transaction->now.partitions);
    }
    all->counts[transaction->now.state]--;
    all->counts[next->state]++;
    transaction->now = *next;
    transaction->now.partitions = partitions;
    transaction->completion = NULL;
    struct list *list = transaction_is_prepared(next) ? &all->prepared : &all->idle;
    list_remove(&transaction->link);
    list_append(next->state == TRANSACTION_ONGOING ? &all->ongoing : list, &transaction->link);
    return TRANSACTIONS_OK;
}

struct transaction *transactions_next_prepared(const struct transactions *all)
{
    return list_empty(&all->prepared) ? NULL
                                      : container_of(all->prepared.next, struct transaction, link);
}

void transaction_begin_completion(struct transactions *all,
                                  struct transaction *transaction,
                                  void *completion)
{
    assert(transaction_is_prepared(&transaction->now) && transaction->completion == NULL);
    transaction->completion = completion;
    list_remove(&transaction->link);
    list_append(&all->completing, &transaction->link);
}

/* ---- writing --------------------------------------------------------------------------------- */

static void value_fill(struct arena *arena,
                       const struct transaction_metadata *in,
                       struct transaction_log_value *out)
{
    int32_t count;
    const struct transaction_topic *topics = transaction_topics(arena, in->partitions, &count);
    struct transaction_log_value_partitions_schema *items =
        count == 0 ? NULL : arena_get(arena, (size_t)count * sizeof(*items));
    for (int32_t i = 0; items != NULL && i < count; i++) {
        items[i].topic = topics[i].name;
        items[i].partition_ids.items = topics[i].partitions;
        items[i].partition_ids.count = topics[i].count;
    }
    *out = (struct transaction_log_value){
        .producer_id = in->producer.id,
        .previous_producer_id = in->previous_producer_id,
        .next_producer_id = in->next_producer_id,
        .last_producer_epoch = in->last_epoch,
        .producer_epoch = in->producer.epoch,
        .next_producer_epoch = -1,
        .transaction_timeout_ms = in->timeout_ms,
        .transaction_status = (int8_t)in->state,
        .transaction_partitions.items = items,
        .transaction_partitions.count = in->state == TRANSACTION_EMPTY ? -1 : count,
        .transaction_last_update_timestamp_ms = in->update_wall_ms,
        .transaction_start_timestamp_ms = in->start_wall_ms,
        .client_transaction_version = in->version,
    };
}

enum kafka_error transaction_record_add(const struct transactions *all,
                                        struct step *step,
                                        struct view id,
                                        const struct transaction_metadata *next)
{
    struct decided *record = arena_take(step->arena, sizeof(*record));
    if (record == NULL) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    record->key.transactional_id = id;
    struct step_part key = {.message = &wire_transaction_log_key, .value = &record->key};
    struct step_part value = {.bytes = VIEW_NULL};
    if (next != NULL) {
        record->next = *next;
        value_fill(step->arena, next, &record->value);
        value = (struct step_part){.message = &wire_transaction_log_value,
                                   .value = &record->value,
                                   .version = all->options.version >= 1 ? 1 : 0};
    }
    bool added = !step->arena->failed && step_add_keyed(step, key, value);
    return added ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

static void assert_transition(const struct transaction_metadata *from,
                              const struct transaction_metadata *to)
{
    assert((from->state == TRANSACTION_PREPARE_COMMIT) ==
           (to->state == TRANSACTION_COMPLETE_COMMIT));
    assert((from->state == TRANSACTION_PREPARE_ABORT) == (to->state == TRANSACTION_COMPLETE_ABORT));
    assert(from->producer.id != to->producer.id || from->producer.epoch <= to->producer.epoch);
    if (from->state != TRANSACTION_ONGOING) return;
    assert(to->state != TRANSACTION_EMPTY && from->producer.id == to->producer.id);
    assert(from->partitions.count <= to->partitions.count);
}

enum transactions_result transactions_apply(struct transactions *all, const struct step *step)
{
    if (step->record_count == 0) return TRANSACTIONS_OK;
    assert(step->record_count == 1);
    const struct transaction_log_key *key = step->records[0].key.value;
    const struct decided *record = step->records[0].value.value; /* Its first member. */
    const struct transaction *before = transactions_find(all, key->transactional_id);
    if (record == NULL) {
        all->expire_at_ms = 0; /* The next id may have expired too. */
        return store(all, key->transactional_id, NULL);
    }
    if (before != NULL) assert_transition(&before->now, &record->next);
    return store(all, key->transactional_id, &record->next);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Both halves begin with an int16; the key's type and version are 0. */
static bool decode(struct arena *arena,
                   const struct wire_message *message,
                   struct view bytes,
                   void *out)
{
    if (bytes.size < 2) return false;
    const struct wire_form *form = wire_form(message, (int16_t)load_be16(bytes.data));
    struct reader in = reader_of(view_of(bytes.data + 2, bytes.size - 2));
    return form != NULL && wire_decode(&in, form, arena, out);
}

static struct transaction_partitions partitions_of(struct arena *arena,
                                                   const struct transaction_log_value *in)
{
    const struct transaction_log_value_partitions_schema *topics = in->transaction_partitions.items;
    struct transaction_partitions set = {0};
    size_t count = 0;
    for (int32_t t = 0; t < in->transaction_partitions.count; t++)
        count += (size_t)MAX(topics[t].partition_ids.count, 0);
    if (count > 0) set.keys = arena_take(arena, count * sizeof(*set.keys));
    for (int32_t t = 0; set.keys != NULL && t < in->transaction_partitions.count; t++)
        for (int32_t p = 0; p < topics[t].partition_ids.count; p++)
            set.keys[set.count++] =
                transaction_key(arena, topics[t].topic, topics[t].partition_ids.items[p]);
    transaction_partitions_sort(&set);
    return set;
}

enum transactions_result transactions_load(struct transactions *all,
                                           struct arena *scratch,
                                           struct view key,
                                           struct view value)
{
    struct transaction_log_key id;
    struct transaction_log_value in;
    if (key.size >= 2 && load_be16(key.data) != 0)
        return TRANSACTIONS_OK; /* A later release's type. */
    if (!decode(scratch, &wire_transaction_log_key, key, &id) ||
        (!value.null && !decode(scratch, &wire_transaction_log_value, value, &in)))
        return scratch->failed ? TRANSACTIONS_E_MEMORY : TRANSACTIONS_E_CORRUPT;
    if (value.null || in.transaction_status == TRANSACTION_DEAD)
        return store(all, id.transactional_id, NULL);
    if (in.transaction_status < 0 || in.transaction_status > TRANSACTION_DEAD || in.producer_id < 0)
        return TRANSACTIONS_E_CORRUPT;
    struct transaction_metadata next = {
        .producer.id = in.producer_id,
        .producer.epoch = in.producer_epoch,
        .previous_producer_id = in.previous_producer_id,
        .next_producer_id = in.next_producer_id,
        .start_wall_ms = in.transaction_start_timestamp_ms,
        .update_wall_ms = in.transaction_last_update_timestamp_ms,
        .timeout_ms = in.transaction_timeout_ms,
        .last_epoch = in.last_producer_epoch,
        .version = in.client_transaction_version,
        .state = (enum transaction_state)in.transaction_status,
    };
    if (next.state == TRANSACTION_ONGOING || transaction_is_prepared(&next))
        next.partitions = partitions_of(scratch, &in);
    return scratch->failed ? TRANSACTIONS_E_MEMORY : store(all, id.transactional_id, &next);
}
