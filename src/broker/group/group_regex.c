/* group_regex.c - see group_regex.h. */
#include "broker/group/group_regex.h"

#include "base/view_sort.h"
#include "broker/broker.h"
#include "broker/group/group_coordinator.h"
#include "broker/security/auth.h"
#include "core/consumer_group/consumer_group.h"
#include "gen/consumer_group_heartbeat_request.h"
#include "regex/regex.h"

/* Work is counted in the units of net/slice.h. */
#define RUN_UNITS     2000u /* Of one run, on the shard or on a compute thread. */
#define COMPILE_UNITS 30u   /* Plus regex_size(). */
#define LANE_JOBS_MAX 8u    /* Each holds a copy of all topic names. */

/* The expressions of one group on their way. */
struct regex_job {
    struct list link;
    struct coordinator_part *part;
    uint64_t generation; /* Of `part`. */
    struct group_regexes *regexes;
    struct io_op op; /* While it is in flight, the shard reads only the fields above and `group`. */
    enum io_compute_lane lane;
    struct arena arena; /* Of all that follows. */
    struct view group;
    struct view *texts; /* `count` expressions, and what the first `done` of them match. */
    struct consumer_group_matched *matched;
    uint32_t count, done;
    struct view *names; /* `name_count` topics. */
    uint32_t name_count;
    struct regex *compiled; /* Of the expression that is worked on; NULL: not begun. */
    uint64_t size;          /* Its regex_size(). */
    uint32_t at;            /* How many topics it has been matched with. */
    struct view *hits;      /* And which of them matched. */
    uint32_t hit_count;
    int64_t version; /* Of the image that the topics are of. */
};

void group_regexes_init(struct group_regexes *regexes, struct node *node)
{
    regexes->node = node;
    regexes->offloaded_ms = INT64_MIN;
    list_init(&regexes->jobs);
}

bool group_regexes_idle(const struct group_regexes *regexes)
{
    return regexes->validations == 0 && list_empty(&regexes->jobs);
}

/* ---- validation ------------------------------------------------------------------------------ */

struct validation {
    struct io_op op;
    struct request *request;
    void (*done)(struct request *request, struct view error);
    struct arena arena; /* Of `reason`. */
    struct view text, reason;
    bool valid;
};

static int64_t validation_run(struct io *io, void *argument)
{
    struct validation *v = argument;
    struct regex *compiled = regex_new(&v->arena, v->text, &v->reason);
    (void)io;
    v->valid = compiled != NULL;
    (void)regex_free(compiled);
    return 0;
}

static void validation_done(struct io_op *op)
{
    struct validation *v = container_of(op, struct validation, op);
    struct view error = VIEW_NULL;
    if (v->reason.size > 0)
        error = broker_text(v->request,
                            "SubscribedTopicRegex `%.*s` is not a valid regular expression: %.*s.",
                            (int)v->text.size, (const char *)v->text.data, (int)v->reason.size,
                            (const char *)v->reason.data);
    arena_free(&v->arena);
    group_coordinator_regexes(node_of(v->request->shard))->validations--;
    if (!v->valid && error.size == 0)
        request_close(v->request, "out of memory for a regular expression");
    else
        v->done(v->request, error);
}

void group_regex_validate(struct request *request,
                          void (*done)(struct request *request, struct view error))
{
    const struct consumer_group_heartbeat_request *in = request->message;
    struct node *node = node_of(request->shard);
    struct validation *v = broker_array(request, 1, sizeof(*v));
    if (v == NULL) {
        request_close(request, "out of memory for a regular expression");
        return;
    }
    *v = (struct validation){.op.done = validation_done,
                             .request = request,
                             .done = done,
                             .text = in->subscribed_topic_regex};
    list_init(&v->op.link);
    arena_init(&v->arena, node->mem, 0);
    group_coordinator_regexes(node)->validations++;
    uint64_t units = COMPILE_UNITS + regex_size(v->text);
    if (units > RUN_UNITS) {
        io_compute(node->io, &v->op, IO_COMPUTE_LONG, validation_run, v);
        return;
    }
    slice_spend(request->shard, units);
    (void)validation_run(node->io, v);
    validation_done(&v->op);
}

/* ---- jobs ------------------------------------------------------------------------------------ */

static void job_free(struct regex_job *job)
{
    list_remove(&job->link);
    (void)regex_free(job->compiled);
    arena_free(&job->arena);
    mem_put(job->regexes->node->mem, job, sizeof(*job));
}

static void *array(struct arena *arena, size_t count, size_t item_bytes)
{
    return arena_get(arena, (count + 1) * item_bytes);
}

/* What is to be matched, copied: the image and the group go on. False: no memory. */
static bool job_fill(struct regex_job *job, const struct request *request, const struct view *texts)
{
    const struct node *node = node_of(request->shard);
    const struct consumer_group_heartbeat_request *in = request->message;
    uint32_t topics = image_count(node->image, IMAGE_TOPIC);
    job->texts = array(&job->arena, job->count, sizeof(*job->texts));
    job->matched = array(&job->arena, job->count, sizeof(*job->matched));
    job->names = array(&job->arena, topics, sizeof(*job->names));
    job->hits = array(&job->arena, topics, sizeof(*job->hits));
    if (job->arena.failed) return false;
    job->group = arena_copy(&job->arena, in->group_id);
    for (uint32_t i = 0; i < job->count; i++)
        job->texts[i] = arena_copy(&job->arena, texts[i]);
    for (const struct image_object *object = NULL;
         (object = image_next(node->image, IMAGE_TOPIC, object)) != NULL;) {
        struct view name = ((const struct image_topic *)object)->name;
        if (auth_probe(request, AUTH_DESCRIBE, AUTH_TOPIC, name))
            job->names[job->name_count++] = arena_copy(&job->arena, name);
    }
    job->version = node->image_offset - 1;
    slice_spend(request->shard, topics / 8);
    return !job->arena.failed;
}

/* One job for each group. Those for a compute thread are limited in number, and start one for each
 * iteration because they copy many names. */
static bool job_may_start(const struct group_regexes *regexes,
                          struct view group,
                          enum io_compute_lane lane,
                          bool offload)
{
    uint32_t in_lane = 0;
    list_foreach (link, &regexes->jobs) {
        const struct regex_job *job = container_of(link, struct regex_job, link);
        if (view_equal(job->group, group)) return false;
        in_lane += job->lane == lane;
    }
    return !offload ||
           (in_lane < LANE_JOBS_MAX && regexes->offloaded_ms != io_now_ms(regexes->node->io));
}

/* ---- matching -------------------------------------------------------------------------------- */

/* The expression that is worked on has been matched with all topics. */
static void job_next(struct regex_job *job)
{
    struct view *topics = array(&job->arena, job->hit_count, sizeof(*topics));
    for (uint32_t i = 0; topics != NULL && i < job->hit_count; i++)
        topics[i] = job->hits[i];
    if (topics != NULL) view_sort(topics, job->hit_count);
    job->matched[job->done] = (struct consumer_group_matched){
        .regex = job->texts[job->done],
        .topics = topics,
        .topic_count = job->hit_count,
        .version = job->version,
    };
    job->done++;
    job->at = job->hit_count = 0;
    job->compiled = regex_free(job->compiled);
}

/* One run; returns its units. Runs are short so that jobs take turns and a stop need not wait. */
static int64_t job_run(struct io *io, void *argument)
{
    struct regex_job *job = argument;
    uint64_t units = 0;
    (void)io;
    while (job->done < job->count && units < RUN_UNITS) {
        if (job->compiled == NULL) {
            struct view reason;
            job->size = regex_size(job->texts[job->done]);
            job->compiled = regex_new(&job->arena, job->texts[job->done], &reason);
            units += COMPILE_UNITS + job->size;
            if (job->compiled == NULL) job_next(job); /* Only another server accepted it. */
        } else if (job->at < job->name_count) {
            struct view name = job->names[job->at++];
            if (regex_matches(job->compiled, name)) job->hits[job->hit_count++] = name;
            units += 1 + job->size * name.size / 512;
        } else {
            job_next(job);
        }
    }
    return (int64_t)units;
}

/* If the step fails, the old result stands until it is due again. */
static void job_commit(struct regex_job *job)
{
    struct step step;
    coordinator_step(job->part, &step, NULL);
    if (consumer_group_resolved(group_coordinator_groups(job->part), &step, job->group,
                                job->matched, job->count) == STEP_DONE)
        (void)coordinator_commit(job->part, &step);
}

static void job_continue(struct io_op *op)
{
    struct regex_job *job = container_of(op, struct regex_job, op);
    bool wanted = coordinator_generation(job->part) == job->generation && !job->arena.failed;
    if (wanted && job->done < job->count) {
        io_compute(job->regexes->node->io, &job->op, job->lane, job_run, job);
        return;
    }
    if (wanted) job_commit(job);
    job_free(job);
}

void group_regex_resolve(struct request *request,
                         struct coordinator_part *part,
                         struct step *step,
                         bool fresh)
{
    const struct consumer_group_heartbeat_request *in = request->message;
    struct node *node = node_of(request->shard);
    struct groups *groups = group_coordinator_groups(part);
    uint32_t count;
    const struct view *texts = consumer_group_regex_due(groups, step, in->group_id, fresh, &count);
    if (texts == NULL) return;
    struct group_regexes *regexes = group_coordinator_regexes(node);
    uint64_t units = 0;
    for (uint32_t i = 0; i < count && units <= RUN_UNITS; i++)
        units += COMPILE_UNITS + regex_size(texts[i]);
    enum io_compute_lane lane = units > RUN_UNITS ? IO_COMPUTE_LONG : IO_COMPUTE_SHORT;
    bool offload = units + (uint64_t)count * image_count(node->image, IMAGE_TOPIC) > RUN_UNITS;
    struct regex_job *job = NULL;
    if (job_may_start(regexes, in->group_id, lane, offload)) job = mem_get(node->mem, sizeof(*job));
    if (job == NULL) {
        consumer_group_regex_postpone(groups, in->group_id);
        return;
    }
    *job = (struct regex_job){
        .part = part,
        .generation = coordinator_generation(part),
        .regexes = regexes,
        .op.done = job_continue,
        .lane = lane,
        .count = count,
    };
    list_init(&job->op.link);
    arena_init(&job->arena, node->mem, GROUP_REGEX_BYTES_MAX);
    list_append(&regexes->jobs, &job->link);
    if (offload) regexes->offloaded_ms = io_now_ms(node->io);
    if (job_fill(job, request, texts) && !offload)
        slice_spend(request->shard, (uint64_t)job_run(node->io, job));
    job_continue(&job->op);
}
