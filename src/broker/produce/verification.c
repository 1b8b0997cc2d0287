/* verification.c - see verification.h. */
#include "broker/produce/verification.h"

#include "broker/metadata/metadata.h"
#include "broker/produce/produce.h"
#include "broker/replica/replica.h"
#include "core/metadata/copies.h"
#include "gen/add_partitions_to_txn_request.h"
#include "gen/add_partitions_to_txn_response.h"
#include "log/partition/producers_query.h"

/* An entry that no marker removes is kept while its producer may still retry, or its transaction is
 * open. */
#define ENTRY_IDLE_MS 300000
#define UNAVAILABLE   KAFKA_COORDINATOR_LOAD_IN_PROGRESS

struct entry_key {
    struct replica_key replica;
    uint8_t producer_id[8];
};

/* A producer that has begun to write a transaction to a partition. */
struct entry {
    struct map_node node;
    struct list link;
    struct entry_key key;
    int32_t lowest_sequence; /* In `epoch`. */
    int16_t epoch;
    bool adds; /* The producer uses transaction version 2 in `epoch`. */
    uint64_t token;
    int64_t used_ms;
    /* Of the admitted transaction, for verification_owner(). */
    int64_t first_offset, start_wall_ms;
    uint32_t owner_bytes; /* 0: none was admitted. */
    uint8_t owner[256];
};

struct verifications {
    struct map entries;
    struct list by_age;
    uint64_t token_last;
    uint32_t config_changes; /* When `enabled` was read. */
    bool enabled;
};

/* ---- entries --------------------------------------------------------------------------------- */

static struct verifications *state_of(struct node *node)
{
    struct verifications *all = node->produces->verifications;
    if (all == NULL) {
        all = node->produces->verifications = mem_get(node->mem, sizeof(*all));
        if (all == NULL) return NULL;
        map_init(&all->entries, node->mem, io_random(node->io, IO_RANDOM_HASH));
        list_init(&all->by_age);
    }
    if (all->config_changes != node->config_changes)
        all->enabled = view_is(
            broker_setting(node, VIEW("transaction.partition.verification.enable")), "true");
    all->config_changes = node->config_changes;
    return all;
}

static struct entry_key key_of(const struct replica *replica, int64_t producer_id)
{
    struct entry_key key = {.replica = replica->key};
    memcpy(key.producer_id, &producer_id, sizeof(producer_id));
    return key;
}

static struct entry *entry_find(const struct replica *replica, int64_t producer_id)
{
    const struct verifications *all = replica->node->produces->verifications;
    struct entry_key key = key_of(replica, producer_id);
    struct map_node *node =
        all == NULL ? NULL : map_find(&all->entries, view_of(&key, sizeof(key)));
    return node == NULL ? NULL : container_of(node, struct entry, node);
}

static void entry_free(struct verifications *all, struct entry *entry)
{
    map_remove(&all->entries, &entry->node);
    list_remove(&entry->link);
    mem_put(all->entries.mem, entry, sizeof(*entry));
}

/* Called for each new entry, and looks at more than one. */
static void entries_expire(struct verifications *all, const struct node *node)
{
    int64_t now_ms = io_now_ms(node->io);
    for (uint32_t i = 0; i < 4 && !list_empty(&all->by_age); i++) {
        struct entry *oldest = container_of(all->by_age.next, struct entry, link);
        if (now_ms - oldest->used_ms < ENTRY_IDLE_MS) return;
        const struct replica *replica =
            replica_find(node, oldest->key.replica.topic_id, oldest->key.replica.partition);
        if (oldest->owner_bytes > 0 && replica != NULL && replica_leads(replica) &&
            log_is_ready(replica->log) && log_last_stable(replica->log) <= oldest->first_offset) {
            oldest->used_ms = now_ms;
            list_append(&all->by_age, list_pop(&all->by_age));
        } else {
            entry_free(all, oldest);
        }
    }
}

/* NULL: no memory. */
static struct entry *entry_use(struct verifications *all,
                               struct replica *replica,
                               int64_t producer_id)
{
    int64_t now_ms = io_now_ms(replica->node->io);
    struct entry *entry = entry_find(replica, producer_id);
    if (entry == NULL) {
        entries_expire(all, replica->node);
        entry = mem_get(all->entries.mem, sizeof(*entry));
        if (entry == NULL) return NULL;
        entry->key = key_of(replica, producer_id);
        entry->node.key = view_of(&entry->key, sizeof(entry->key));
        entry->epoch = -1;
        entry->token = ++all->token_last;
        if (!map_insert(&all->entries, &entry->node))
            return mem_put(all->entries.mem, entry, sizeof(*entry));
    } else {
        list_remove(&entry->link);
    }
    list_append(&all->by_age, &entry->link);
    entry->used_ms = now_ms;
    return entry;
}

void verification_marker_appended(struct replica *replica,
                                  int64_t producer_id,
                                  int16_t producer_epoch,
                                  int16_t version)
{
    struct entry *entry = entry_find(replica, producer_id);
    /* At version 2, the marker's epoch is already that of the next transaction. Markers from before
     * Kafka 4.2 do not state their version. */
    if (entry == NULL || ((version >= 2 || entry->adds) && entry->epoch >= producer_epoch)) return;
    entry_free(replica->node->produces->verifications, entry);
}

struct view verification_owner(const struct replica *replica,
                               int64_t producer_id,
                               int64_t first_offset,
                               int64_t *start_wall_ms)
{
    const struct entry *entry = entry_find(replica, producer_id);
    if (entry == NULL || entry->owner_bytes == 0 || entry->first_offset != first_offset)
        return VIEW_NULL;
    *start_wall_ms = entry->start_wall_ms;
    return view_of(entry->owner, entry->owner_bytes);
}

void verifications_free(struct verifications *all)
{
    if (all == NULL) return;
    struct mem *mem = all->entries.mem;
    list_foreach (link, &all->by_age)
        entry_free(all, container_of(link, struct entry, link));
    map_free(&all->entries);
    mem_put(mem, all, sizeof(*all));
}

/* ---- guards ---------------------------------------------------------------------------------- */

enum standing { PRODUCER_UNKNOWN, PRODUCER_FENCED, PRODUCER_KNOWN, PRODUCER_IN_TRANSACTION };

static enum standing standing_of(struct replica *replica, struct transaction_producer producer)
{
    struct log_producer known;
    if (!replica_leads(replica) || !log_producer_find(replica->log, producer.id, &known))
        return PRODUCER_UNKNOWN;
    if (producer.epoch < known.epoch) return PRODUCER_FENCED;
    return producer.epoch == known.epoch && known.txn_offset_first >= 0 ? PRODUCER_IN_TRANSACTION
                                                                        : PRODUCER_KNOWN;
}

void verification_include(struct verification *verification,
                          struct verification_guard *guard,
                          struct replica *replica,
                          int32_t sequence)
{
    struct node *node = replica->node;
    struct transaction_producer producer = verification->producer;
    guard->verification = verification;
    guard->sequence = sequence;
    guard->leader_epoch = replica_metadata(replica)->leader_epoch;
    enum standing standing = standing_of(replica, producer);
    if (standing == PRODUCER_FENCED) guard->error = KAFKA_INVALID_PRODUCER_EPOCH;
    if (standing == PRODUCER_FENCED || standing == PRODUCER_IN_TRANSACTION) return;
    struct verifications *all = state_of(node);
    guard->unverified = all != NULL && !all->enabled && verification->mode != VERIFICATION_ADD;
    if (guard->unverified) return;
    guard->error = UNAVAILABLE; /* Until the coordinator responds. */
    if (all == NULL || verification->partitions.count == VERIFICATION_PARTITIONS_MAX) return;
    struct entry *entry = entry_use(all, replica, producer.id);
    if (entry == NULL) return;
    if (producer.epoch > entry->epoch ||
        (producer.epoch == entry->epoch && sequence < entry->lowest_sequence)) {
        entry->epoch = producer.epoch;
        entry->lowest_sequence = sequence;
        entry->adds = verification->mode == VERIFICATION_ADD;
    }
    guard->token = entry->token;
    guard->key =
        transaction_key(&verification->request->arena, log_topic(replica->log), replica->partition);
    guard->next = verification->guards;
    verification->guards = guard;
    verification->partitions.count++;
}

int16_t verification_admit(const struct verification_guard *guard, struct replica *replica)
{
    const struct verification *verification = guard->verification;
    if (guard->error != KAFKA_NONE || guard->unverified) return guard->error;
    /* Another leader may have appended a marker. */
    if (verification == NULL || guard->leader_epoch != partition_leader_epoch(replica->state))
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    enum standing standing = standing_of(replica, verification->producer);
    if (standing == PRODUCER_IN_TRANSACTION) return KAFKA_NONE;
    if (standing == PRODUCER_FENCED) return KAFKA_INVALID_PRODUCER_EPOCH;
    struct entry *entry = entry_find(replica, verification->producer.id);
    if (entry == NULL || entry->token != guard->token) return KAFKA_INVALID_TXN_STATE;
    entry->first_offset = log_end_assigned(replica->log);
    entry->start_wall_ms = io_wall_ms(replica->node->io);
    entry->owner_bytes = MIN(verification->transactional_id.size, (uint32_t)sizeof(entry->owner));
    memcpy(entry->owner, verification->transactional_id.data, entry->owner_bytes);
    /* The log accepts any sequence of an unknown producer, even if an earlier batch has failed. */
    int32_t first = verification->mode == VERIFICATION_ADD ? 0 : entry->lowest_sequence;
    return standing == PRODUCER_UNKNOWN && guard->sequence > first
               ? KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER
               : KAFKA_NONE;
}

/* ---- the call -------------------------------------------------------------------------------- */

static int16_t translate(const struct verification *verification, int16_t error)
{
    switch (error) {
    case KAFKA_PRODUCER_FENCED: return KAFKA_INVALID_PRODUCER_EPOCH;
    case KAFKA_INVALID_PRODUCER_ID_MAPPING:
        /* It may be from the source of a copy. Kafka Streams survives fencing, but not this. */
        if (verification->mode == VERIFICATION_ADD &&
            copies_have_existed(node_of(verification->request->shard)->image))
            return KAFKA_INVALID_PRODUCER_EPOCH;
        return error;
    case KAFKA_CLUSTER_AUTHORIZATION_FAILED: return KAFKA_INVALID_TXN_STATE;
    case KAFKA_TRANSACTION_ABORTABLE:
        return verification->mode == VERIFICATION_LEGACY ? KAFKA_INVALID_TXN_STATE
                                                         : KAFKA_TRANSACTION_ABORTABLE;
    case KAFKA_CONCURRENT_TRANSACTIONS:
        return verification->mode == VERIFICATION_ADD ? KAFKA_CONCURRENT_TRANSACTIONS : UNAVAILABLE;
    case KAFKA_UNSUPPORTED_VERSION: /* The coordinator predates verification. */
        return verification->mode == VERIFICATION_ADD ? KAFKA_UNSUPPORTED_VERSION : KAFKA_NONE;
    case KAFKA_OPERATION_NOT_ATTEMPTED:
    case KAFKA_NETWORK_EXCEPTION:
    case KAFKA_NOT_COORDINATOR:
    case KAFKA_COORDINATOR_NOT_AVAILABLE: return UNAVAILABLE;
    default: return error;
    }
}

static void read_result(
    struct verification *verification,
    const struct add_partitions_to_txn_response_add_partitions_to_txn_result *result)
{
    if (!view_equal(result->transactional_id, verification->transactional_id)) return;
    for (int32_t t = 0; t < result->topic_results.count; t++) {
        const struct add_partitions_to_txn_response_add_partitions_to_txn_topic_result *topic =
            &result->topic_results.items[t];
        for (int32_t p = 0; p < topic->results_by_partition.count; p++) {
            struct view key = transaction_key(&verification->request->arena, topic->name,
                                              topic->results_by_partition.items[p].partition_index);
            int32_t at = transaction_partitions_find(verification->partitions, key);
            if (at >= 0)
                verification->errors[at] =
                    topic->results_by_partition.items[p].partition_error_code;
        }
    }
}

/* Kafka's coordinator does not wait for the previous transaction to complete. */
static bool retry_later(struct verification *verification)
{
    struct node *node = node_of(verification->request->shard);
    if (verification->mode != VERIFICATION_ADD ||
        verification->errors[0] != KAFKA_CONCURRENT_TRANSACTIONS)
        return false;
    int64_t now_ms = io_now_ms(node->io);
    if (now_ms - verification->started_ms >=
        broker_setting_number(node, "add.partitions.to.txn.retry.backoff.max.ms"))
        return false;
    shard_timer_set(node->shard, &verification->retry,
                    now_ms + broker_setting_number(node, "add.partitions.to.txn.retry.backoff.ms"));
    return true;
}

static void call_done(struct rpc_call *call, enum kafka_error error, const void *response)
{
    struct verification *verification = container_of(call, struct verification, call);
    const struct add_partitions_to_txn_response *out = response;
    if (error == KAFKA_NONE) error = (enum kafka_error)out->error_code;
    for (uint32_t i = 0; i < verification->partitions.count; i++)
        verification->errors[i] = (int16_t)(error != KAFKA_NONE ? error : UNAVAILABLE);
    for (int32_t i = 0; error == KAFKA_NONE && i < out->results_by_transaction.count; i++)
        read_result(verification, &out->results_by_transaction.items[i]);
    for (struct verification_guard *guard = verification->guards; guard != NULL;
         guard = guard->next) {
        int32_t at = transaction_partitions_find(verification->partitions, guard->key);
        guard->error = translate(verification, verification->errors[at]);
    }
    if (!retry_later(verification)) verification->done(verification);
}

static bool call_send(struct verification *verification)
{
    struct node *node = node_of(verification->request->shard);
    /* A producer from the source of a copy retries forever, and sends no FindCoordinator. */
    if (copies_have_existed(node->image) &&
        image_topic(node->image, VIEW(TRANSACTION_TOPIC)) == NULL)
        metadata_auto_create(node, VIEW(TRANSACTION_TOPIC), NULL);
    return rpc_send_to_coordinator(node, VIEW(TRANSACTION_TOPIC), verification->transactional_id,
                                   &verification->call);
}

static void retry_due(struct shard *shard, struct shard_timer *timer)
{
    struct verification *verification = container_of(timer, struct verification, retry);
    if (!call_send(verification)) verification->done(verification);
}

/* NULL: no memory. */
static const void *request_build(struct verification *verification)
{
    struct request *request = verification->request;
    int32_t count;
    const struct transaction_topic *topics =
        transaction_topics(&request->arena, verification->partitions, &count);
    struct add_partitions_to_txn_request *out = broker_array(request, 1, sizeof(*out));
    struct add_partitions_to_txn_request_add_partitions_to_txn_transaction *one =
        broker_array(request, 1, sizeof(*one));
    struct add_partitions_to_txn_request_add_partitions_to_txn_topic *items =
        broker_array(request, (size_t)count, sizeof(*items));
    if (request->arena.failed) return NULL;
    for (int32_t t = 0; t < count; t++) {
        items[t].name = topics[t].name;
        items[t].partitions.items = topics[t].partitions;
        items[t].partitions.count = topics[t].count;
    }
    one->transactional_id = verification->transactional_id;
    one->producer_id = verification->producer.id;
    one->producer_epoch = verification->producer.epoch;
    one->verify_only = verification->mode != VERIFICATION_ADD;
    one->topics.items = items;
    one->topics.count = count;
    out->transactions.items = one;
    out->transactions.count = 1;
    return out;
}

bool verification_start(struct verification *verification)
{
    static const struct rpc_type type = {
        .api_key = API_ADD_PARTITIONS_TO_TXN,
        .version_min = 4,
        .version_max = 5,
        .item_bytes =
            sizeof(struct add_partitions_to_txn_request_add_partitions_to_txn_transaction),
        .items_at = offsetof(struct add_partitions_to_txn_request, transactions),
    };
    struct request *request = verification->request;
    struct transaction_partitions *set = &verification->partitions;
    if (set->count == 0) return false;
    set->keys = broker_array(request, set->count, sizeof(*set->keys));
    verification->errors = broker_array(request, set->count, sizeof(*verification->errors));
    if (request->arena.failed) return false;
    struct view *key = set->keys;
    for (const struct verification_guard *guard = verification->guards; guard != NULL;
         guard = guard->next)
        *key++ = guard->key;
    transaction_partitions_sort(set);
    verification->call = (struct rpc_call){.type = &type,
                                           .request = request_build(verification),
                                           .batch_key = verification->transactional_id,
                                           .done = call_done};
    verification->started_ms = io_now_ms(request->shard->io);
    shard_timer_init(&verification->retry, retry_due);
    return verification->call.request != NULL && call_send(verification);
}
