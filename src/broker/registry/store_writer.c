/* store_writer.c - runs one command at a time:
 *
 *   SYNCING -> DECIDING -> CHECKING -> APPENDING -> done
 *      ^                                   |
 *      +------------- PAUSED <-------------+  another writer came first, or the outcome is unknown
 */
#include "broker/produce/condition.h"
#include "broker/registry/record_json.h"
#include "broker/registry/store_inside.h"
#include "core/join.h"
#include "core/metadata/copies.h"
#include "record/batch_build.h"

#define RETRY_MS   50
#define STREAK_MAX 16u

enum decide_result { DECIDED, DECIDE_LANDED, DECIDE_LOADING, DECIDE_NO_MEMORY };

static void pause_for(struct registry_store *store, int64_t pause_ms)
{
    store->writer.state = WRITER_PAUSED;
    store->writer.streak = 0;
    if (store->state == STORE_STOPPED) return;
    shard_timer_set(store->node->shard, &store->writer.timer,
                    io_now_ms(store->node->io) + pause_ms);
}

static void sync_first(struct registry_store *store)
{
    struct store_writer *writer = &store->writer;
    writer->state = WRITER_SYNCING;
    writer->began_ms = io_now_ms(store->node->io);
    writer->sync = store->reader.started + 1;
    (void)store_reader_sync(store);
}

static void timer_fired(struct shard *shard, struct shard_timer *timer)
{
    struct registry_store *store = container_of(timer, struct registry_store, writer.timer);
    struct store_writer *writer = &store->writer;
    if (writer->current == NULL) {
        struct list *link = list_pop(&writer->queue);
        writer->state = WRITER_IDLE;
        if (link == NULL) return;
        writer->current = container_of(link, struct registry_operation, link);
        writer->history = WRITER_NEW;
        writer->checked = writer->overdue = false;
        writer->error = KAFKA_NONE;
    }
    sync_first(store);
}

void store_writer_next(struct registry_store *store)
{
    if (store->writer.state == WRITER_IDLE) timer_fired(store->node->shard, &store->writer.timer);
}

/* Takes the current operation, for the caller to end. A node that wrote without a pause would
 * always beat the nodes that are further from the leader. */
static struct registry_operation *take_current(struct registry_store *store)
{
    struct store_writer *writer = &store->writer;
    struct registry_operation *operation = writer->current;
    uint32_t streak = writer->streak;
    bool yields = streak >= STREAK_MAX;
    writer->current = NULL;
    pause_for(store,
              yields ? MIN(2 * (io_now_ms(store->node->io) - writer->began_ms) + 2, 100) : 0);
    if (!yields) writer->streak = streak;
    return operation;
}

static void refuse(struct registry_store *store, enum registry_error error, const char *problem)
{
    store_fail(take_current(store), error, problem);
}

void store_writer_abandon(struct registry_store *store)
{
    struct store_writer *writer = &store->writer;
    struct registry_operation *operation = writer->current;
    int16_t error = store->reader.error;
    bool final = false;
    if (error == KAFKA_NONE) error = writer->error;
    writer->overdue = true;
    if (writer->state == WRITER_DECIDING) return; /* The job uses the command. */
    if (writer->state > WRITER_DECIDING)
        writer->current = NULL;
    else
        (void)take_current(store);
    store_fail(operation, REGISTRY_E_TIMEOUT, store_explain(error, &final));
}

/* ---- the result ------------------------------------------------------------------------------ */

/* The decision has taken effect, or needs no records. */
static void conclude(struct registry_store *store)
{
    struct store_writer *writer = &store->writer;
    struct registry_operation *operation = writer->current;
    struct registry_decision *result = &operation->result;
    struct registry_decision next = writer->decision;
    struct arena *arena = operation->arena;
    store->stats.writes += next.record_count > 0;
    writer->history = WRITER_NEW;
    next.records = NULL;
    next.record_count = 0;
    next.message = arena_copy(arena, next.message);
    if (result->verdict == REGISTRY_MORE) { /* The first decision has listed all versions. */
        next.versions = result->versions;
        next.version_count = result->version_count;
    } else if (next.version_count > 0) {
        next.versions = arena_take(arena, next.version_count * sizeof(int32_t));
        if (next.versions != NULL)
            memcpy(next.versions, writer->decision.versions, next.version_count * sizeof(int32_t));
    }
    if (next.member_count > 0)
        next.members = arena_take(arena, next.member_count * sizeof(*next.members));
    for (uint32_t i = 0; next.members != NULL && i < next.member_count; i++)
        next.members[i] =
            (struct registry_member){arena_copy(arena, writer->decision.members[i].name),
                                     arena_copy(arena, writer->decision.members[i].value)};
    *result = next;
    if (arena->failed)
        refuse(store, REGISTRY_E_STORE, "may have changed, but the result exceeds the memory");
    else if (next.verdict == REGISTRY_MORE)
        pause_for(store, 0);
    else
        store_finish(take_current(store));
}

/* ---- appending ------------------------------------------------------------------------------- */

/* This node and the topic's leader may see a promotion at different times. */
static void refused_by_copy(struct registry_store *store)
{
    enum copies_state state = copies_state(store->node->image, store->topic);
    if (state == COPIES_WRITABLE)
        pause_for(store, RETRY_MS);
    else if (state == COPIES_RESTORING)
        refuse(store, REGISTRY_E_NOT_PERMITTED,
               "is being restored; if `dohle restore` has stopped, run it again");
    else
        refuse(
            store, REGISTRY_E_NOT_PERMITTED,
            "is a read-only mirror; change schemas in the source cluster, or run `dohle mirror promote`");
}

static void produced(struct partition_writer *client, int16_t code)
{
    struct registry_store *store = container_of(client, struct registry_store, writer.client);
    struct store_writer *writer = &store->writer;
    bool final = false;
    const char *problem = store_explain(code, &final);
    writer->history = WRITER_UNCERTAIN;
    if (writer->current == NULL) {
        pause_for(store, 0);
    } else if (code == KAFKA_NONE) {
        writer->streak++;
        conclude(store);
        if (store->state == STORE_STARTED) (void)store_reader_sync(store);
    } else if (code == KAFKA_MESSAGE_TOO_LARGE || code == KAFKA_RECORD_LIST_TOO_LARGE) {
        refuse(store, REGISTRY_E_TOO_LARGE,
               "does not take a record of this size; split the schema with references, or raise "
               "the topic's max.message.bytes");
    } else if (code == KAFKA_POLICY_VIOLATION) {
        refused_by_copy(store);
    } else if (final) {
        refuse(store, REGISTRY_E_STORE, problem);
    } else if (code == PRODUCE_CONDITION_FAILED) {
        store->stats.write_conflicts++;
        pause_for(store, (int64_t)(io_random(store->node->io, IO_RANDOM_JITTER) % 3));
    } else {
        writer->error = code;
        pause_for(store, RETRY_MS);
    }
}

static void append(struct registry_store *store)
{
    struct store_writer *writer = &store->writer;
    struct produce_condition condition = {writer->decided_at.next_offset,
                                          writer->decided_at.leader_epoch};
    struct buf *batch = writer->batch;
    writer->batch = NULL;
    writer->state = WRITER_APPENDING;
    writer->client.address.topic_id = writer->decided_at.topic_id;
    writer->client.tags = produce_condition_attach(&writer->scratch, condition, batch->data);
    if (writer->client.tags.null) batch = buf_release(batch);
    if (partition_client_produce(&writer->client, batch, produced) != KAFKA_NONE)
        produced(&writer->client, KAFKA_NETWORK_EXCEPTION);
}

void store_writer_checked(struct registry_store *store, enum kafka_error error, struct view group)
{
    struct store_writer *writer = &store->writer;
    assert(writer->state == WRITER_CHECKING);
    writer->error = (int16_t)error;
    if (writer->current == NULL || error != KAFKA_NONE) {
        pause_for(store, RETRY_MS);
    } else if (group.null) {
        writer->checked = true;
        append(store);
    } else {
        struct registry_operation *operation = take_current(store);
        operation->result = (struct registry_decision){
            .verdict = REGISTRY_REFUSED,
            .error = REGISTRY_E_NOT_PERMITTED,
            .message =
                JOIN(operation->arena, VIEW("Another schema registry is active in group '"), group,
                     VIEW("'. Stop it first; if it uses another topic, set "
                          "dohle.registry.other.group.id"))};
        store_finish(operation);
    }
}

/* ---- deciding -------------------------------------------------------------------------------- */

/* Sets the writer's batch and the attempt. False: out of memory. */
static bool build_batch(struct registry_store *store)
{
    struct store_writer *writer = &store->writer;
    struct mem *mem = store->node->mem;
    struct batch_build build;
    struct sink sink;
    struct out text;
    struct view bytes = VIEW_NULL;
    uint64_t hash = 0;
    sink_init(&sink, mem, INT32_MAX);
    out_init(&text, mem);
    batch_build_begin(&build, NULL, &sink, &batch_build_plain);
    for (uint32_t i = 0; i < writer->decision.record_count; i++) {
        const struct registry_record *record = &writer->decision.records[i];
        out_reset(&text);
        record_json_key(&text, record);
        uint32_t key_size = (uint32_t)text.size_bytes;
        if (!record->tombstone) record_json_value(&text, record);
        if (text.failed) break;
        struct record_input input = {
            .timestamp_ms = writer->wall_ms,
            .key = view_of(text.text, key_size),
            .value = record->tombstone
                         ? VIEW_NULL
                         : view_of(text.text + key_size, (uint32_t)text.size_bytes - key_size)};
        hash = store_hash(hash, input.key, input.value);
        batch_build_add(&build, &input);
    }
    if (text.failed)
        batch_build_abort(&build);
    else if (batch_build_finish(&build, -1, &bytes) == RECORD_OK)
        writer->batch = buf_new(mem, bytes.size);
    if (writer->batch != NULL) {
        memcpy(writer->batch->data, bytes.data, bytes.size);
        store->attempt = (struct store_attempt){.offset = store->position.next_offset,
                                                .count = writer->decision.record_count,
                                                .hash = hash};
    }
    out_free(&text);
    sink_free(&sink);
    return writer->batch != NULL;
}

static int64_t decide_run(struct io *io, void *argument)
{
    struct registry_store *store = argument;
    struct store_writer *writer = &store->writer;
    const struct store_attempt *attempt = &store->attempt;
    if (!store->position.loaded) return DECIDE_LOADING;
    if (writer->history == WRITER_UNCERTAIN && attempt->count > 0 &&
        attempt->seen_count == attempt->count && attempt->seen_hash == attempt->hash)
        return DECIDE_LANDED;
    store->attempt = (struct store_attempt){0};
    arena_reset(&writer->scratch);
    writer->decided_at = store->position;
    writer->decision = registry_decide(&store->image, writer->current->command, &writer->scratch);
    if (writer->scratch.failed) return DECIDE_NO_MEMORY;
    return writer->decision.record_count == 0 || build_batch(store) ? DECIDED : DECIDE_NO_MEMORY;
}

static void decided(struct io_op *op)
{
    struct registry_store *store = container_of(op, struct registry_store, writer.op);
    struct store_writer *writer = &store->writer;
    writer->state = WRITER_PAUSED;
    if (op->result == DECIDE_NO_MEMORY) writer->error = KAFKA_UNKNOWN_SERVER_ERROR;
    if (writer->overdue) {
        store_writer_abandon(store);
    } else if (op->result == DECIDE_LOADING || op->result == DECIDE_NO_MEMORY) {
        pause_for(store, RETRY_MS);
    } else if (op->result == DECIDE_LANDED || writer->decision.record_count == 0) {
        conclude(store);
    } else if (writer->checked) {
        append(store);
    } else {
        writer->state = WRITER_CHECKING;
        store_others_check(store);
    }
}

void store_writer_synced(struct registry_store *store, const char *problem)
{
    struct store_writer *writer = &store->writer;
    if (writer->state != WRITER_SYNCING || writer->sync > store->reader.started) return;
    if (problem != NULL) {
        refuse(store, REGISTRY_E_STORE, problem);
        return;
    }
    writer->state = WRITER_DECIDING;
    writer->batch = buf_release(writer->batch);
    writer->wall_ms = io_wall_ms(store->node->io);
    writer->op = (struct io_op){.done = decided};
    io_compute(store->node->io, &writer->op, STORE_LANE, decide_run, store);
}

void store_writer_init(struct registry_store *store)
{
    struct store_writer *writer = &store->writer;
    list_init(&writer->queue);
    shard_timer_init(&writer->timer, timer_fired);
    arena_init(&writer->scratch, store->node->mem, 0);
    writer->client.address = (struct partition_address){.node = store->node, .topic = store->topic};
}
