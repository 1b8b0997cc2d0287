/* plan_records.c - writes a topic's first records exactly once. README.md explains how.
 *
 * Each request names one partition, because a node's requests to itself are not split by shard. */
#include "declare/batches.h"
#include "gen/describe_producers_request.h"
#include "gen/describe_producers_response.h"
#include "gen/list_offsets_request.h"
#include "gen/list_offsets_response.h"
#include "gen/produce_request.h"

#define CALLS_MAX 64 /* In flight. */

/* ---- requests -------------------------------------------------------------------------------- */

/* The question has no request if the partition needs none. */
typedef struct talk_question request_builder(const struct declare_batches *batches, int32_t index);

static bool finish(const struct declare_batches *batches, struct talk_call *call)
{
    struct declare_plan *plan = batches->plan;
    if (!declare_is_ok(plan)) {
        talk_cancel(plan->talk, call);
        return false;
    }
    struct view problem =
        talk_finish(plan->talk, call) == NULL ? view_of_string(call->problem) : VIEW_NULL;
    if (call->error == KAFKA_NONE) return true;
    bool is_offline = call->error == KAFKA_LEADER_NOT_AVAILABLE;
    (void)declare_check(plan, batches->topic->place,
                        declare_format(plan->arena, "the first records of %s-%d",
                                       view_string(batches->topic->name), call->to.number),
                        call->error, is_offline ? VIEW("the partition has no leader") : problem);
    if (is_offline && declare_updates(plan))
        declare_hint(plan, "run `dohle cluster health`, or add --skip records to apply the rest");
    return false;
}

/* For the partitions from `index` to before `end`. Keeps the offsets that ListOffsets returns. */
static void request_each(const struct declare_batches *batches,
                         request_builder *build,
                         int32_t index,
                         int32_t end)
{
    struct declare_plan *plan = batches->plan;
    struct talk_call *calls;
    DECLARE_ARRAY(plan->arena, calls, MIN(end - index, CALLS_MAX));
    while (index < end && declare_is_ok(plan)) {
        uint32_t count = 0;
        for (; index < end && count < CALLS_MAX; index++) {
            calls[count] = (struct talk_call){TALK_LEADER(batches->topic->name, index),
                                              build(batches, index), .repeat = TALK_REPEAT_ALWAYS};
            if (calls[count].question.request != NULL) talk_start(plan->talk, &calls[count++]);
        }
        for (struct talk_call *call = calls; call < calls + count; call++) {
            if (!finish(batches, call) || call->question.request != &wire_list_offsets_request)
                continue;
            const struct list_offsets_response *response = call->response;
            batches->partitions.items[call->to.number].end =
                response->topics.items->partitions.items->offset;
        }
    }
}

static struct talk_question build_list_offsets(const struct declare_batches *batches, int32_t index)
{
    struct {
        struct list_offsets_request request;
        struct list_offsets_request_list_offsets_topic topic;
        struct list_offsets_request_list_offsets_partition partition;
    } *m = declare_get(batches->plan->arena, sizeof(*m));
    wire_struct_defaults(&wire_list_offsets_request_list_offsets_partition_shape, &m->partition);
    m->partition.partition_index = index;
    m->partition.timestamp = -1; /* The end offset. */
    m->topic = (struct list_offsets_request_list_offsets_topic){
        batches->topic->name, .partitions.items = &m->partition, .partitions.count = 1};
    m->request = (struct list_offsets_request){
        .replica_id = -1, .topics.items = &m->topic, .topics.count = 1};
    return (struct talk_question){&wire_list_offsets_request, &m->request, 7, NULL};
}

static bool is_pending(const struct declare_partition *partition)
{
    return partition->records.count > 0 && partition->end == 0;
}

static struct talk_question build_produce(const struct declare_batches *batches, int32_t index)
{
    const struct declare_partition *partition = &batches->partitions.items[index];
    struct view name = batches->topic->name;
    if (!is_pending(partition)) return (struct talk_question){0};
    struct {
        struct produce_request request;
        struct produce_request_topic_produce_data topic;
        struct produce_request_partition_produce_data partition;
    } *m = declare_get(batches->plan->arena, sizeof(*m));
    m->partition.index = index;
    m->partition.records = declare_build_batch(batches, partition);
    m->topic = (struct produce_request_topic_produce_data){
        .name = name, .partition_data.items = &m->partition, .partition_data.count = 1};
    m->request = (struct produce_request){
        .transactional_id = VIEW_NULL,
        .acks = -1,
        .timeout_ms = talk_server_timeout_ms(batches->plan->talk, TALK_LEADER(name, index)),
        .topic_data.items = &m->topic,
        .topic_data.count = 1};
    return (struct talk_question){&wire_produce_request, &m->request, 12, NULL};
}

/* ---- what is left to write ------------------------------------------------------------------- */

/* The lowest partition with records. It is written before the others. */
static int32_t first_partition(const struct declare_batches *batches)
{
    int32_t index = 0;
    while (batches->partitions.items[index].records.count == 0)
        index++;
    return index;
}

typedef struct describe_producers_response_partition_response partition_producers;

static struct talk_call describe_producers(const struct declare_batches *batches)
{
    struct {
        struct describe_producers_request request;
        struct describe_producers_request_topic_request topic;
        int32_t index;
    } *m = declare_get(batches->plan->arena, sizeof(*m));
    m->index = first_partition(batches);
    m->topic = (struct describe_producers_request_topic_request){
        batches->topic->name, .partition_indexes.items = &m->index, .partition_indexes.count = 1};
    m->request = (struct describe_producers_request){.topics.items = &m->topic, .topics.count = 1};
    struct talk_question question = {&wire_describe_producers_request, &m->request, 0, NULL};
    return (struct talk_call){.to = TALK_LEADER(m->topic.name, m->index), .question = question};
}

static bool has_own_producer(const struct declare_batches *batches,
                             const partition_producers *found)
{
    declare_foreach (producer, found->active_producers)
        if (producer->producer_id == batches->producer_id) return true;
    return false;
}

/* Whether the topic is known to have these very records. A failed request is no error. */
static bool was_written(const struct declare_batches *batches)
{
    if (batches->problem != NULL || !declare_is_ok(batches->plan)) return false;
    struct talk_call call = describe_producers(batches);
    talk_start(batches->plan->talk, &call);
    const struct describe_producers_response *response = talk_finish(batches->plan->talk, &call);
    return response != NULL && call.error == KAFKA_NONE &&
           has_own_producer(batches, response->topics.items->partitions.items);
}

/* Whether the topic's records are those of an apply that has not finished. */
static bool was_begun(const struct declare_batches *batches)
{
    int32_t index = first_partition(batches);
    struct talk_call call = describe_producers(batches);
    talk_start(batches->plan->talk, &call);
    if (!finish(batches, &call)) return false;
    const struct describe_producers_response *response = call.response;
    const partition_producers *found = response->topics.items->partitions.items;
    if (has_own_producer(batches, found)) return true;
    /* The producer id may have expired. Then only the exact numbers of records are evidence. */
    declare_foreach (partition, batches->partitions)
        if (partition->end != 0 && partition->end != partition->records.count) return false;
    return found->active_producers.count <= 0 && batches->partitions.items[index].end > 0;
}

enum survey { SURVEY_PENDING, SURVEY_DONE, SURVEY_IN_USE };

/* Sets the end offsets. */
static enum survey survey(const struct declare_batches *batches, const topic_metadata *metadata)
{
    bool is_empty = true;
    bool has_pending = false;
    request_each(batches, build_list_offsets, 0,
                 MIN(metadata->partitions.count, (int32_t)batches->partitions.count));
    declare_foreach (partition, batches->partitions) {
        is_empty &= partition->end == 0;
        has_pending |= is_pending(partition);
    }
    if (!declare_is_ok(batches->plan)) return SURVEY_DONE;
    if (is_empty) return SURVEY_PENDING;
    if (!has_pending || batches->problem != NULL) return SURVEY_DONE;
    /* An apply begins with this partition, so none has begun if the plan has yet to add it. */
    if (first_partition(batches) >= metadata->partitions.count) return SURVEY_IN_USE;
    return was_begun(batches) ? SURVEY_PENDING : SURVEY_IN_USE;
}

static bool has_all_leaders(const topic_metadata *metadata)
{
    declare_foreach (partition, metadata->partitions)
        if (partition->leader_id < 0) return false;
    return true;
}

/* ---- the step -------------------------------------------------------------------------------- */

/* `part` is "key" or "value". A failed request is no error. */
static void warn_about_subject(struct declare_plan *plan,
                               const struct declare_topic *topic,
                               const char *part)
{
    struct view subject = declare_format(plan->arena, "%s-%s", view_string(topic->name), part);
    if (declaration_find_schema(plan->declaration, subject) != NULL) return;
    struct serde_request request = {.path = serde_registry_path(plan->arena, "/subjects/",
                                                                view_string(subject),
                                                                "/versions/latest")};
    if (serde_registry_call(plan->options.registry, &request, plan->arena).problem == NULL)
        declare_notice(
            plan, topic->place,
            "the records are not encoded with the registered subject \"%s\"; to encode them, declare it below \"schemas\"",
            view_string(subject));
}

/* A start must not wait for the registry only for the sake of a warning. */
static void warn_about_subjects(struct declare_plan *plan, const struct declare_topic *topic)
{
    bool has_keys = false;
    bool has_values = false;
    if (plan->options.registry == NULL || !declare_updates(plan) || !declare_is_ok(plan)) return;
    declare_foreach (record, topic->records) {
        has_keys |= !record->key.json.null;
        has_values |= !record->value.json.null;
    }
    if (has_keys) warn_about_subject(plan, topic, "key");
    if (has_values) warn_about_subject(plan, topic, "value");
}

static void plan_topic(struct declare_plan *plan,
                       const struct declare_topic *topic,
                       const struct planned_topic *planned)
{
    const topic_metadata *metadata =
        planned->state == PLANNED_EXISTING ? talk_find_topic(plan->talk, topic->name) : NULL;
    uint32_t count = 0;
    /* A start must not wait for another node, which checks the records when it starts itself. */
    if (metadata != NULL && !declare_updates(plan) && !has_all_leaders(metadata)) {
        declare_notice(
            plan, topic->place,
            "the first records of topic \"%s\" are not checked, because a partition has no leader",
            view_string(topic->name));
        return;
    }
    struct declare_batches batches = declare_distribute(plan, topic, MAX(planned->partitions, 1));
    enum survey found = metadata == NULL ? SURVEY_PENDING : survey(&batches, metadata);
    if (found == SURVEY_IN_USE ||
        (found == SURVEY_DONE && declare_updates(plan) && !was_written(&batches)))
        declare_add_change(plan, DECLARE_RECORDS, DECLARE_KEEP, topic->name)->reason =
            "the topic has had records already";
    if (found != SURVEY_PENDING || !declare_is_ok(plan)) return;
    declare_check_batches(&batches, &planned->configs);
    warn_about_subjects(plan, topic);
    declare_foreach (partition, batches.partitions)
        if (is_pending(partition)) count += partition->records.count;
    declare_add_change(plan, DECLARE_RECORDS, DECLARE_CREATE, topic->name)->item = topic;
    declare_add_property(plan, VIEW("count"), VIEW_NULL, declare_number(plan, count));
}

void declare_plan_records(struct declare_plan *plan)
{
    if (declare_skips(plan, DECLARE_TOPICS)) return;
    for (uint32_t i = 0; i < plan->declaration->topics.count && declare_is_ok(plan); i++)
        if (plan->declaration->topics.items[i].records.count > 0 &&
            plan->topics[i].state != PLANNED_UNTOUCHED)
            plan_topic(plan, &plan->declaration->topics.items[i], &plan->topics[i]);
}

/* The schemas have their ids only now, and the plan may have waited for a confirmation. */
static void write_topic(struct declare_plan *plan, const struct declare_topic *topic)
{
    const struct planned_topic *planned = &plan->topics[topic - plan->declaration->topics.items];
    const topic_metadata *metadata = talk_find_topic(plan->talk, topic->name);
    if (metadata == NULL || metadata->partitions.count <= 0) {
        (void)declare_check_topic(
            plan, &(struct topics_result){topic->name, .error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION});
        return;
    }
    struct declare_batches batches = declare_distribute(plan, topic, metadata->partitions.count);
    if (batches.problem != NULL) declare_check_batches(&batches, &planned->configs);
    enum survey found =
        planned->state == PLANNED_CREATED ? SURVEY_PENDING : survey(&batches, metadata);
    if (!declare_is_ok(plan)) return;
    if (found == SURVEY_IN_USE)
        declare_notice(
            plan, topic->place,
            "the first records are not written, because a client has written to topic \"%s\" meanwhile",
            view_string(topic->name));
    if (found != SURVEY_PENDING) return;
    int32_t first = first_partition(&batches);
    request_each(&batches, build_produce, first, first + 1);
    request_each(&batches, build_produce, first + 1, metadata->partitions.count);
}

void declare_execute_records(struct declare_plan *plan)
{
    declare_foreach (change, plan->changes)
        if (change->kind == DECLARE_RECORDS && change->action == DECLARE_CREATE &&
            declare_is_ok(plan))
            write_topic(plan, change->item);
}
