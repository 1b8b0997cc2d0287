/* validation.c - the produce_validator of a shard, and the life of its jobs:
 *
 *   check on the short lane -> (schema lane) -> (sync of the registry -> check again) -> result
 *
 * A job blocks the later batches of its connection, as every produce_job does. */
#include "broker/validation/validation.h"

#include <errno.h>

#include "broker/produce/produce_internal.h"
#include "broker/registry/store.h"
#include "broker/validation/retries.h"
#include "broker/validation/schema_check.h"
#include "broker/validation/unenforced.h"
#include "broker/validation/workers.h"
#include "net/shard_message.h"

#define SYNC_TIMEOUT_MS      1500
#define CHECK_TIMEOUT_MIN_MS 60000 /* How long librdkafka waits for a response by default. */
#define MEMORY_BYTES_MAX     (INT64_C(512) << 20)
#define RETRIABLE_ERROR      KAFKA_NOT_ENOUGH_REPLICAS /* Every client retries it. */
#define NO_MEMORY_TEXT                                                                             \
    "the broker has too little memory for schema validation; see dohle.memory.max"

/* A request's `validator_state`. A sync serves all its batches, because they arrived before it. */
enum sync_state { SYNC_NOT_TRIED, SYNC_DONE, SYNC_FAILED };

struct validation {
    struct produce_validator validator;
    struct node *node;
    struct parsed_cache *cache;    /* Owned by the first shard. */
    struct unenforced *unenforced; /* Only on the first shard. */
    struct workers workers;
    struct accepted_table accepted;
    struct say_limit refusal_log;
    struct retries retries;
};

struct job {
    struct produce_job base;
    struct validation *validation;
    struct workers_topic *share;
    enum io_compute_lane lane;
    struct shard_timer timeout; /* Set on a schema lane. */
    uint32_t config_changes;    /* When the rules were read. */
    struct arena arena;         /* The first shard's during a sync. */
    struct schema_check check;
    struct letter letter;
    struct registry_operation sync;
};

static struct validation *validation_of(const struct node *node)
{
    if (node->produces == NULL || node->produces->validator == NULL) return NULL;
    return container_of(node->produces->validator, struct validation, validator);
}

static struct retries_batch identity_of(const struct produce_part *part)
{
    const struct replica *replica = part->wait.replica;
    const uint8_t *batch = produce_batch_of(part).data;
    return (struct retries_batch){.topic_id = replica->topic_id,
                                  .producer_id = (int64_t)load_be64(batch + BATCH_AT_PRODUCER_ID),
                                  .partition = replica->partition,
                                  .leader_epoch = partition_leader_epoch(replica->state),
                                  .sequence = (int32_t)load_be32(batch + BATCH_AT_BASE_SEQUENCE),
                                  .producer_epoch =
                                      (int16_t)load_be16(batch + BATCH_AT_PRODUCER_EPOCH)};
}

/* ---- results --------------------------------------------------------------------------------- */

static void log_refusal(struct validation *validation, const struct produce_part *part)
{
    const struct node *node = validation->node;
    struct view topic = log_topic(part->wait.replica->log);
    struct view message = part->out->error_message;
    char client[128];
    char note[SAY_DROPPED_NOTE_BYTES];
    uint32_t dropped = 0;
    if (message.size == 0 || !say_allowed(&validation->refusal_log, io_now_ms(node->io), &dropped))
        return;
    say(node->say, SAY_INFO, SAY_IN_BROKER, "refused a batch of client \"%s\" for %.*s-%d: %.*s%s",
        say_bytes(part->produce->request->client_id, client, sizeof(client)), (int)topic.size,
        (const char *)topic.data, part->out->index, (int)message.size, (const char *)message.data,
        say_dropped_note(dropped, note));
}

static void fail_for_now(struct validation *validation,
                         struct produce_part *part,
                         struct view reason)
{
    struct retries_batch batch = identity_of(part);
    retries_add(&validation->retries, &batch, io_now_ms(validation->node->io));
    part->out->error_message = reason;
    log_refusal(validation, part);
    produce_fail(part, RETRIABLE_ERROR);
}

static void refuse(struct job *job)
{
    struct produce_part *part = job->base.part;
    struct request *request = part->produce->request;
    const struct schema_check_error *error = job->check.errors;
    part->out->log_start_offset = log_start(part->wait.replica->log);
    part->out->error_message =
        broker_text(request, "record %d failed schema validation: %.*s", error->index,
                    (int)error->reason.size, (const char *)error->reason.data);
    struct produce_response_batch_index_and_error_message *items =
        broker_array(request, job->check.error_count, sizeof(*items));
    part->out->record_errors.items = items;
    for (; items != NULL && error != NULL; error = error->next) {
        struct produce_response_batch_index_and_error_message *item =
            &items[part->out->record_errors.count++];
        item->batch_index = error->index;
        item->batch_index_error_message = arena_copy(&request->arena, error->reason);
    }
    log_refusal(job->validation, part);
    traffic_count(&job->validation->node->replicas->traffic, job->check.topic_id,
                  (struct traffic_counts){.schema_refusals = 1});
    produce_fail(part, KAFKA_INVALID_RECORD);
}

static void remember_ids(const struct job *job)
{
    const struct schema_check *check = &job->check;
    const struct accepted_scope scope = {check->topic_id, check->registry_sequence,
                                         job->config_changes};
    for (uint32_t i = 0; i < check->accepted_count; i++)
        accepted_add(&job->validation->accepted, &scope, &check->accepted[i]);
}

static void apply_outcome(struct job *job, enum schema_check_outcome outcome)
{
    struct produce_part *part = job->base.part;
    remember_ids(job);
    switch (outcome) {
    case SCHEMA_CHECK_VALID: break;
    case SCHEMA_CHECK_INVALID: refuse(job); break;
    case SCHEMA_CHECK_MALFORMED: part->prepared.verdict.fault = job->check.fault; break;
    case SCHEMA_CHECK_NO_MEMORY: fail_for_now(job->validation, part, VIEW(NO_MEMORY_TEXT)); break;
    case SCHEMA_CHECK_UNDECIDED:
        fail_for_now(job->validation, part,
                     VIEW("the broker does not know a schema id of the batch, and cannot read the "
                          "schema registry's topic now"));
        break;
    case SCHEMA_CHECK_OVER_BUDGET:
    case SCHEMA_CHECK_CANCELLED: assert(false);
    }
}

/* ---- jobs ------------------------------------------------------------------------------------ */

static void job_free(struct job *job)
{
    shard_timer_cancel(&job->timeout);
    workers_leave(&job->validation->workers, job->share);
    arena_free(&job->check.results);
    arena_free(&job->arena);
    mem_put(job->arena.mem, job, sizeof(*job));
}

static int64_t job_run(struct io *io, void *argument)
{
    struct job *job = argument;
    int64_t start_ns = io_cpu_ns(io);
    job->check.budget =
        job->lane == IO_COMPUTE_SHORT ? workers_short_budget(job->share) : COMPRESS_BUDGET_NONE;
    enum schema_check_outcome outcome = schema_check_run(&job->check);
    job->base.cpu_ns += io_cpu_ns(io) - start_ns;
    return outcome;
}

static void job_submit(struct job *job)
{
    job->check.synced = job->base.part->produce->validator_state == SYNC_DONE;
    io_compute(job->validation->node->io, &job->base.op, job->lane, job_run, job);
}

/* Even a sync that has failed may have applied the registration. */
static void sync_returned(void *shard, struct letter *letter)
{
    struct job *job = container_of(letter, struct job, letter);
    job->base.part->produce->validator_state =
        job->sync.result.verdict == REGISTRY_DONE ? SYNC_DONE : SYNC_FAILED;
    job_submit(job);
}

/* This and the next run on the first shard. */
static void sync_done(struct registry_operation *operation)
{
    struct job *job = container_of(operation, struct job, sync);
    const struct node *origin = job->validation->node;
    job->letter = (struct letter){.open = sync_returned};
    shard_send(origin->process->shards[0], origin->process->shards[origin->index], &job->letter);
}

static void sync_begin(void *shard, struct letter *letter)
{
    struct job *job = container_of(letter, struct job, letter);
    job->sync = (struct registry_operation){
        .arena = &job->arena, .timeout_ms = SYNC_TIMEOUT_MS, .fail_fast = true, .done = sync_done};
    registry_store_submit(job->check.store, &job->sync);
}

static void job_expired(struct shard *shard, struct shard_timer *timer)
{
    atomic_store(&container_of(timer, struct job, timeout)->base.cancelled, true);
}

/* A producer that has timed out sends the batch again, so checks without a timeout would pile up.
 * A Produce request is not told when its client disconnects. */
static void move_to_schema_lane(struct job *job)
{
    struct node *node = job->validation->node;
    const struct produce_request *message = job->base.part->produce->request->message;
    assert(job->lane == IO_COMPUTE_SHORT);
    job->lane = workers_lane(&job->validation->workers, job->share);
    shard_timer_set(node->shard, &job->timeout,
                    io_now_ms(node->io) + MAX(message->timeout_ms, CHECK_TIMEOUT_MIN_MS));
    job_submit(job);
}

static void job_done(struct io_op *op)
{
    struct job *job = container_of(op, struct job, base.op);
    struct produce_part *part = job->base.part;
    struct node *node = job->validation->node;
    enum schema_check_outcome outcome = (enum schema_check_outcome)op->result;
    bool wanted = produce_job_wanted(&job->base);
    if (wanted && outcome == SCHEMA_CHECK_OVER_BUDGET) {
        move_to_schema_lane(job);
        return;
    }
    if (wanted && outcome == SCHEMA_CHECK_UNDECIDED &&
        part->produce->validator_state == SYNC_NOT_TRIED) {
        job->letter = (struct letter){.open = sync_begin};
        shard_send(node->shard, node->process->shards[0], &job->letter);
        return;
    }
    produce_job_end(&job->base);
    /* In the remaining cases, produce_validated() fails the part. */
    if (wanted)
        apply_outcome(job, outcome);
    else if (part->produce->abort_error == KAFKA_NONE && part->wait.replica != NULL)
        fail_for_now(
            job->validation, part,
            VIEW("schema validation has timed out; raise the producer's request.timeout.ms, "
                 "or lower its batch.size"));
    job_free(job);
    produce_validated(part);
}

/* False: out of memory. */
static bool job_start(struct validation *validation,
                      struct produce_part *part,
                      const struct rules *rules)
{
    struct node *node = validation->node;
    const struct log *log = part->wait.replica->log;
    struct job *job = mem_get(node->mem, sizeof(*job));
    if (job == NULL) return false;
    job->base.op.done = job_done;
    job->validation = validation;
    job->share = workers_join(&validation->workers, part->wait.replica->topic_id);
    job->lane = IO_COMPUTE_SHORT;
    shard_timer_init(&job->timeout, job_expired);
    job->config_changes = node->config_changes;
    arena_init(&job->arena, node->mem, 0);
    struct batch_rules limits;
    log_batch_rules(log, &(struct log_append){.origin = LOG_CLIENT}, &limits);
    job->check = (struct schema_check){
        .mem = node->mem,
        .store = node->process->registry,
        .cache = validation->cache,
        .cancelled = &job->base.cancelled,
        .rules = *rules,
        .topic_id = part->wait.replica->topic_id,
        .topic = arena_copy(&job->arena, log_topic(log)),
        .context = rules_context(node, log_topic(log), &job->arena),
        .batch = produce_batch_of(part),
        .received_bytes = part->records.size,
        .message_bytes_max = limits.message_bytes_max,
        .hash_seed = validation->accepted.seed,
        .has_acls = node->authorizer != NULL,
    };
    arena_init(&job->check.results, node->mem, 0);
    if (job->arena.failed || job->share == NULL) {
        job_free(job);
        return false;
    }
    produce_job_begin(&job->base, part);
    job_submit(job);
    return true;
}

/* ---- the validator --------------------------------------------------------------------------- */

static bool is_in_turn(struct validation *validation, struct produce_part *part, int64_t now_ms)
{
    struct retries_batch batch = identity_of(part);
    if (retries_admit(&validation->retries, &batch, now_ms)) return true;
    part->out->error_message = VIEW("an earlier batch of the producer could not be validated yet");
    produce_fail(part, RETRIABLE_ERROR);
    return false;
}

static void check_part(struct produce_validator *validator,
                       struct produce_part *part,
                       struct compress_work *work)
{
    struct validation *validation = container_of(validator, struct validation, validator);
    struct node *node = validation->node;
    int64_t now_ms = io_now_ms(node->io);
    struct rules rules;
    if (part->prepared.verdict.fault != RECORD_OK || part->prepared.empty) return;
    if (retries_pending(&validation->retries, now_ms) && !is_in_turn(validation, part, now_ms))
        return;
    if (!rules_of(part->wait.replica, &rules)) return;
    const struct accepted_scope scope = {part->wait.replica->topic_id,
                                         registry_store_sequence(node->process->registry),
                                         node->config_changes};
    if (work != NULL && !rules.payload &&
        accepted_covers(&validation->accepted, &scope, &rules, work, produce_batch_of(part)))
        return;
    if (!job_start(validation, part, &rules)) fail_for_now(validation, part, VIEW(NO_MEMORY_TEXT));
}

int validation_open(struct node *node)
{
    if (node->process->registry == NULL) return 0;
    struct validation *validation = mem_get(node->mem, sizeof(*validation));
    if (validation == NULL) return -ENOMEM;
    validation->validator.check = check_part;
    validation->node = node;
    validation->accepted.mem = node->mem;
    validation->accepted.seed = io_random(node->io, IO_RANDOM_HASH);
    validation->workers.mem = node->mem;
    map_init(&validation->workers.topics, node->mem, validation->accepted.seed);
    node->produces->validator = &validation->validator;
    uint64_t limit_bytes = (uint64_t)MIN(broker_memory_bytes(node, true) / 8, MEMORY_BYTES_MAX);
    validation->cache = node->index == 0 ? parsed_cache_new(node->mem, limit_bytes)
                                         : validation_of(node->process->peers[0])->cache;
    if (validation->cache == NULL) return -ENOMEM;
    if (node->index != 0) return 0;
    validation->unenforced = unenforced_new(node, validation->cache, &validation->workers);
    return validation->unenforced != NULL ? 0 : -ENOMEM;
}

void validation_close(struct node *node)
{
    struct validation *validation = validation_of(node);
    if (validation == NULL) return;
    unenforced_free(validation->unenforced);
    map_free(&validation->workers.topics);
    if (node->index == 0) parsed_cache_free(validation->cache);
    accepted_free(&validation->accepted);
    mem_put(node->mem, validation, sizeof(*validation));
    node->produces->validator = NULL;
}
