/* produce_validate.c - the checks before an append, in Kafka's order.
 *
 * A batch is tried on the event loop with a small work budget, then on the short compute lane with
 * a larger one, then on the long lane without a limit. A connection has one job at a time, so each
 * lane serves connections in turn, and only a running job holds decompression buffers. */
#include <errno.h>

#include "broker/produce/produce_internal.h"
#include "broker/replica/replica.h"
#include "broker/security/auth.h"

#define PRODUCE_FIRST_OF_BATCHES 3
#define BUDGET_PER_SLICE_UNIT    1000u
#define BUDGET_MIN               100000u

/* The worker reads part->records and writes part->prepared. */
struct prepare_job {
    struct produce_job base;
    struct mem *mem;
    struct batch_rules rules;
    enum io_compute_lane lane;
    bool over_budget;
};

/* The first batch's frame, before anything is known of the replica. Old versions bring message
 * sets, which the log looks at. */
static int16_t produce_check_frame(struct produce_part *part)
{
    struct batch_header header;
    if (part->produce->request->version < PRODUCE_FIRST_OF_BATCHES) return KAFKA_NONE;
    if (part->records.null) return KAFKA_INVALID_RECORD;
    enum record_fault fault = batch_header_load(part->records, &header);
    if (fault == RECORD_OK) return header.magic == 2 ? KAFKA_NONE : KAFKA_INVALID_RECORD;
    int16_t error = record_fault_error(fault);
    if (fault == RECORD_MAGIC || (fault == RECORD_LENGTH && header.length < BATCH_LENGTH_MIN))
        part->out->error_message = view_of_string(record_fault_text(fault));
    return error;
}

/* NONE and `part->wait.replica`, or the partition's error. */
static int16_t produce_check(struct node *node,
                             struct produce_part *part,
                             const struct image_topic *topic,
                             struct view name,
                             int32_t partition)
{
    const struct request *request = part->produce->request;
    if (!auth_allows(request, AUTH_WRITE, AUTH_TOPIC, name))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (topic == NULL || image_partition(topic, partition) == NULL)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    int16_t error = produce_check_frame(part);
    if (error != KAFKA_NONE) return error;
    if (produce_is_transactional(part->records)) error = produce_transaction_check(part);
    if (error != KAFKA_NONE) return error;
    part->internal = topic_is_internal(name);
    if (part->internal && !view_is(request->client_id, "__admin_client"))
        return KAFKA_INVALID_TOPIC_EXCEPTION;
    struct replica *replica;
    error = replica_leader(node, topic, partition, -1, &replica);
    if (error != KAFKA_NONE) return error;
    replica_wait_on(replica, &part->wait);
    if (replica_leads(part->wait.replica) && part->produce->acks == -1 &&
        !partition_enough_in_sync(part->wait.replica->state,
                                  replica_min_insync(part->wait.replica)))
        return KAFKA_NOT_ENOUGH_REPLICAS;
    return KAFKA_NONE;
}

/* One record that its coordinator cannot load would make the whole partition unavailable. */
static void check_internal(struct produce_part *part)
{
    struct node *node = part->produce->node;
    const char *problem;
    if (part->prepared.verdict.fault != RECORD_OK || part->prepared.empty) return;
    int result =
        node->produces->check_internal(part->wait.replica, produce_batch_of(part), &problem);
    if (result == 0) return;
    if (result == -EBADMSG)
        part->out->error_message = broker_text(
            part->produce->request, "the topic's coordinator cannot load the batch: %s", problem);
    produce_fail(part, result == -EBADMSG ? KAFKA_INVALID_RECORD : replica_error(LOG_E_MEMORY));
}

/* The checks that follow Kafka's. `work` is as for struct produce_validator. */
static void check_prepared(struct produce_part *part, struct compress_work *work)
{
    struct produce_validator *validator = part->produce->node->produces->validator;
    if (UNLIKELY(part->internal)) check_internal(part);
    if (UNLIKELY(validator != NULL) && part->state != PRODUCE_DONE)
        validator->check(validator, part, work);
}

void produce_job_begin(struct produce_job *job, struct produce_part *part)
{
    assert(part->produce->job == NULL);
    job->part = part;
    part->produce->job = job;
    part->state = PRODUCE_VALIDATING;
}

void produce_job_end(struct produce_job *job)
{
    struct produce *produce = job->part->produce;
    assert(produce->job == job);
    produce->request->cpu_ns += job->cpu_ns; /* Counts against the request quota. */
    produce->job = NULL;
}

bool produce_job_wanted(const struct produce_job *job)
{
    return !atomic_load(&job->cancelled) && job->part->wait.replica != NULL;
}

static int64_t job_run(struct io *io, void *argument)
{
    struct prepare_job *job = argument;
    struct produce_part *part = job->base.part;
    struct compress_work work;
    if (atomic_load(&job->base.cancelled)) return 0;
    int64_t start_ns = io_cpu_ns(io);
    compress_work_init(&work, job->mem);
    if (job->lane == IO_COMPUTE_SHORT) compress_work_budget(&work, COMPRESS_BUDGET_SHORT);
    batch_prepare(&work, &job->rules, part->records, &part->prepared);
    job->over_budget = work.over_budget;
    compress_work_free(&work);
    job->base.cpu_ns += io_cpu_ns(io) - start_ns;
    return 0;
}

static void job_done(struct io_op *op)
{
    struct prepare_job *job = container_of(op, struct prepare_job, base.op);
    struct produce_part *part = job->base.part;
    struct produce *produce = part->produce;
    bool wanted = produce_job_wanted(&job->base);
    if (job->over_budget && wanted) {
        assert(job->lane == IO_COMPUTE_SHORT);
        job->lane = IO_COMPUTE_LONG;
        io_compute(produce->node->io, op, job->lane, job_run, job);
        return;
    }
    produce_job_end(&job->base);
    mem_put(job->mem, job, sizeof(*job));
    if (wanted) check_prepared(part, NULL);
    if (produce->job == NULL) produce_validated(part);
}

static void job_start(struct produce_part *part, const struct batch_rules *rules)
{
    struct node *node = part->produce->node;
    struct prepare_job *job = mem_get(node->mem, sizeof(*job));
    if (job == NULL) {
        produce_fail(part, replica_error(LOG_E_MEMORY));
        return;
    }
    job->base.op.done = job_done;
    job->mem = node->mem;
    job->rules = *rules;
    job->lane = IO_COMPUTE_SHORT;
    produce_job_begin(&job->base, part);
    io_compute(node->io, &job->base.op, job->lane, job_run, job);
}

/* The inline budget is shared by all batches of an iteration, so it bounds the delay however many
 * connections send at once. A batch that costs about as much as a job's handover always fits. */
static uint64_t inline_budget(struct node *node)
{
    struct produces *produces = node->produces;
    int64_t now_ms = io_now_ms(node->io);
    if (produces->inline_at_ms != now_ms) produces->inline_units = 0;
    produces->inline_at_ms = now_ms;
    return COMPRESS_BUDGET_INLINE -
           MIN(produces->inline_units, COMPRESS_BUDGET_INLINE - BUDGET_MIN);
}

void produce_validate(struct produce_part *part, const struct image_topic *topic, struct view name)
{
    struct request *request = part->produce->request;
    struct node *node = part->produce->node;
    if (part->records.null && request->version < PRODUCE_FIRST_OF_BATCHES)
        part->records = view_of(request->buf->data, 0); /* An empty set. */
    int16_t error = produce_check(node, part, topic, name, part->out->index);
    if (error == KAFKA_NONE && (part->produce->acks < -1 || part->produce->acks > 1))
        error = KAFKA_INVALID_REQUIRED_ACKS;
    if (error != KAFKA_NONE) {
        produce_fail(part, error);
        return;
    }
    struct log_append in = {
        .wall_ms = io_wall_ms(node->io), .origin = LOG_CLIENT, .produce_version = request->version};
    struct batch_rules rules;
    struct compress_work *work = &node->produces->compress;
    log_batch_rules(part->wait.replica->log, &in, &rules);
    uint64_t budget = inline_budget(node);
    compress_work_budget(work, budget);
    batch_prepare(work, &rules, part->records, &part->prepared);
    if (work->over_budget)
        job_start(part, &rules);
    else
        check_prepared(part, work);
    node->produces->inline_units += budget - work->budget;
    slice_spend(node->shard, (budget - work->budget) / BUDGET_PER_SLICE_UNIT);
}
