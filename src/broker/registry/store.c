/* store.c - the store's lifecycle and its operations; see store.h. */
#include <errno.h>
#include <stdio.h>

#include "broker/registry/store_inside.h"
#include "core/join.h"

#define OVERDUE_WAIT_MS      100          /* Lets a sync complete if the outage has just ended. */
#define DEFAULT_BUDGET_BYTES (1ULL << 30) /* Without dohle.memory.max. */

const char *store_explain(int16_t error, bool *final)
{
    *final = true;
    switch (error) {
    case KAFKA_INVALID_PARTITIONS:
        return "has more than one partition; create it again with one, or set dohle.registry.topic";
    case KAFKA_INVALID_CONFIG:
        return "would lose schemas; set its cleanup.policy to exactly compact";
    case STORE_TOPIC_DELETED:
        return "was deleted; create it again with one partition and cleanup.policy=compact, and "
               "restore its records if you have a copy";
    case STORE_IMAGE_FULL:
        return "has more schemas than this node may keep in memory; raise dohle.memory.max, and "
               "restart the node";
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
        return "is denied to this broker; give the brokers' principal Read and Write on it";
    case KAFKA_INVALID_RECORD:
    case KAFKA_UNSUPPORTED_VERSION:
        return "is led by a broker that cannot guard its ids (Apache Kafka), or "
               "refuses the record's timestamp; move the partition to Dohle nodes";
    case KAFKA_CORRUPT_MESSAGE: return "has a corrupt batch; run `dohle repair`";
    default: *final = false;
    }
    switch (error) {
    case KAFKA_NONE: return "is loading or busy; try again";
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
        return "does not exist yet; its creation needs offsets.topic.replication.factor brokers";
    case STORE_UNCONFIRMED:
        return "may not exist yet, but the controller cannot confirm that; run `dohle cluster health`";
    case KAFKA_NOT_ENOUGH_REPLICAS:
    case KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
        return "has fewer in-sync replicas than min.insync.replicas";
    case KAFKA_KAFKA_STORAGE_ERROR: return "is on a disk that is full or has failed";
    case KAFKA_COORDINATOR_NOT_AVAILABLE:
        return "may have another registry; a group coordinator that would know is not available";
    case KAFKA_UNKNOWN_SERVER_ERROR:
        return "cannot be used for lack of memory; see dohle.memory.max";
    default: return "has no leader, or an in-sync replica that does not respond; try again";
    }
}

/* ---- operations ------------------------------------------------------------------------------ */

void store_finish(struct registry_operation *operation)
{
    list_remove(&operation->link);
    shard_timer_cancel(&operation->timer);
    operation->done(operation);
}

void store_fail(struct registry_operation *operation,
                enum registry_error error,
                const char *problem)
{
    operation->result = (struct registry_decision){
        .verdict = REGISTRY_REFUSED,
        .error = error,
        .message = JOIN(operation->arena, VIEW("The topic "), operation->store->topic, VIEW(" "),
                        view_of_string(problem))};
    store_finish(operation);
}

static void expired(struct shard *shard, struct shard_timer *timer)
{
    struct registry_operation *operation = container_of(timer, struct registry_operation, timer);
    struct registry_store *store = operation->store;
    int16_t error = store->reader.error;
    bool final = false;
    if (error == KAFKA_NONE && operation->command != NULL) error = store->writer.error;
    if (operation->fail_fast) store->reader.overdue = true;
    if (operation == store->writer.current)
        store_writer_abandon(store);
    else if (error == STORE_IMAGE_FULL) /* The attempt in progress will end in the same way. */
        store_fail(operation, REGISTRY_E_STORE, store_explain(error, &final));
    else
        store_fail(operation, REGISTRY_E_TIMEOUT, store_explain(error, &final));
}

void registry_store_submit(struct registry_store *store, struct registry_operation *operation)
{
    struct node *node = store->node;
    int32_t timeout_ms = operation->timeout_ms;
    if (operation->fail_fast && store->reader.overdue)
        timeout_ms = MIN(timeout_ms, OVERDUE_WAIT_MS);
    operation->store = store;
    operation->result = (struct registry_decision){0};
    list_init(&operation->link);
    shard_timer_init(&operation->timer, expired);
    if (store->state != STORE_STARTED) {
        store_fail(operation, REGISTRY_E_STORE, "is not available while this node starts or stops");
        return;
    }
    shard_timer_set(node->shard, &operation->timer, io_now_ms(node->io) + timeout_ms);
    if (operation->command != NULL) {
        list_append(&store->writer.queue, &operation->link);
        store_writer_next(store);
    } else {
        operation->sync = store->reader.started + 1;
        list_append(&store->reader.waiting, &operation->link);
        (void)store_reader_sync(store);
    }
}

const struct registry_image *registry_store_lock(struct registry_store *store)
{
    pthread_rwlock_rdlock(&store->lock);
    if (store->position.loaded) return &store->image;
    pthread_rwlock_unlock(&store->lock);
    return NULL;
}

void registry_store_unlock(struct registry_store *store)
{
    pthread_rwlock_unlock(&store->lock);
}

void registry_store_watch(struct registry_store *store, struct registry_watcher *watcher)
{
    assert(store->watcher == NULL);
    store->watcher = watcher;
}

uint64_t registry_store_sequence(const struct registry_store *store)
{
    return store->image_sequence;
}

struct view registry_store_default_level(const struct registry_store *store)
{
    return view_of_string(store->default_level);
}

void registry_store_count_request(struct registry_store *store, int http_status)
{
    store->requests++;
    if (http_status >= 500) store->server_errors++;
}

void registry_store_count_stale(struct registry_store *store)
{
    store->stale_responses++;
}

struct registry_listener *registry_store_listener(struct registry_store *store)
{
    return &store->listener;
}

struct registry_stats registry_store_stats(const struct registry_store *store)
{
    struct registry_stats stats = store->stats;
    stats.stored_bytes = mem_used(&store->image_memory.mem);
    stats.requests = store->requests;
    stats.stale_responses = store->stale_responses;
    stats.server_errors = store->server_errors;
    stats.ready = (store->reader.completed > 0 && store->reader.error == KAFKA_NONE) ||
                  (store->reader.error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
                   store->reader.logged == NULL); /* No request has needed the topic yet. */
    return stats;
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

static struct registry_store *store_of(const struct node *node)
{
    return node->index == 0 ? node->process->registry : NULL;
}

/* The image may outgrow the budget through records that other nodes, releases or registries have
 * written. Its limit is above dohle.memory.max, so whatever a release has held with that setting
 * loads again. */
static void open_image(struct registry_store *store)
{
    struct node *node = store->node;
    uint64_t node_bytes = (uint64_t)broker_setting_number(node, "dohle.memory.max");
    uint64_t budget = (uint64_t)broker_setting_number(node, "dohle.registry.schemas.max.bytes");
    if (budget == 0) budget = node_bytes > 0 ? node_bytes / 8 : DEFAULT_BUDGET_BYTES;
    uint64_t counted_bytes = MAX(node->mem->limit_bytes / 3 * 2, budget + budget / 8);
    image_memory_init(&store->image_memory, node->mem, node_bytes > 0 ? counted_bytes : UINT64_MAX);
    registry_image_init(&store->image, &store->image_memory.mem,
                        io_random(node->io, IO_RANDOM_HASH));
    store->image.budget_bytes = budget;
    store->image_max_bytes = node_bytes > 0 ? node_bytes + node_bytes / 8 : UINT64_MAX;
}

int registry_store_open(struct node *first)
{
    if (first->options.controller_only ||
        broker_setting(first, VIEW("dohle.registry.listener")).size == 0)
        return 0;
    struct registry_store *store = mem_get(first->mem, sizeof(*store));
    if (store == NULL) return -ENOMEM;
    store->node = first;
    store->topic = broker_setting(first, VIEW("dohle.registry.topic"));
    struct view level = broker_setting(first, VIEW("dohle.registry.schema.compatibility.level"));
    (void)snprintf(store->default_level, sizeof(store->default_level), "\"%.*s\"", (int)level.size,
                   (const char *)level.data);
    pthread_rwlock_init(&store->lock, NULL);
    open_image(store);
    store_reader_init(store);
    store_writer_init(store);
    first->process->registry = store;
    return 0;
}

void registry_store_start(struct node *node)
{
    struct registry_store *store = store_of(node);
    if (store == NULL || store->state != STORE_OPEN) return;
    store->state = STORE_STARTED;
    shard_timer_set(node->shard, &store->reader.timer, io_now_ms(node->io));
}

static void fail_all(struct list *operations)
{
    while (!list_empty(operations))
        store_fail(container_of(operations->next, struct registry_operation, link),
                   REGISTRY_E_STORE, "is not available while this node stops");
}

void registry_store_stop(struct node *node)
{
    struct registry_store *store = store_of(node);
    if (store == NULL || store->state == STORE_STOPPED) return;
    store->state = STORE_STOPPED;
    if (store->watcher != NULL) store->watcher->cancelled = true;
    shard_timer_cancel(&store->reader.timer);
    shard_timer_cancel(&store->writer.timer);
    fail_all(&store->reader.waiting);
    fail_all(&store->writer.queue);
    if (store->writer.current != NULL) store_writer_abandon(store);
}

bool registry_store_idle(const struct node *node)
{
    const struct registry_store *store = store_of(node);
    if (store != NULL && store->watcher != NULL && store->watcher->busy) return false;
    return store == NULL ||
           (store->reader.state != READER_BUSY && store->writer.state < WRITER_DECIDING);
}

void registry_store_close(struct node *node)
{
    struct registry_store *store = store_of(node);
    if (store == NULL) return;
    buf_release(store->reader.load.batches);
    buf_release(store->writer.batch);
    arena_free(&store->writer.scratch);
    registry_image_free(&store->image);
    pthread_rwlock_destroy(&store->lock);
    node->process->registry = mem_put(node->mem, store, sizeof(*store));
}
