/* topic_usage.c - see topic_usage.h. */
#include "admin/tasks/topic_usage.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/tasks/disk_forecast.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"
#include "gen/tags/log_growth.h"

static int compare_name(const void *name, const void *usage)
{
    return view_compare(*(const struct view *)name,
                        ((const struct topic_usage *)usage)->topic->name);
}

static void add_sizes(struct topic_usage *usage,
                      int32_t broker,
                      const struct describe_log_dirs_response_describe_log_dirs_topic *topic)
{
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct describe_log_dirs_response_describe_log_dirs_partition *replica =
            &topic->partitions.items[i];
        int32_t index = replica->partition_index;
        if (index < 0 || index >= usage->topic->partitions.count) continue;
        usage->sizes[index].total_bytes += replica->partition_size;
        if (replica->is_future_key) continue;
        usage->sizes[index].replicas++;
        if (usage->topic->partitions.items[index].leader_id != broker) continue;
        usage->sizes[index].leader_bytes = replica->partition_size;
        usage->sizes[index].tiered = remote_report_read(replica->tags, &usage->sizes[index].remote);
    }
}

static void add_response(const struct talk_call *call, struct topic_usage *usages, size_t count)
{
    const struct describe_log_dirs_response *response = call->response;
    for (int32_t d = 0; d < response->results.count; d++)
        for (int32_t t = 0; t < response->results.items[d].topics.count; t++) {
            const struct describe_log_dirs_response_describe_log_dirs_topic *topic =
                &response->results.items[d].topics.items[t];
            struct topic_usage *usage =
                bsearch(&topic->name, usages, count, sizeof(*usages), compare_name);
            if (usage != NULL) add_sizes(usage, call->broker, topic);
        }
}

static bool check_response(struct talk *talk, const struct talk_call *call)
{
    const struct describe_log_dirs_response *response = call->response;
    char what[64];
    (void)snprintf(what, sizeof(what), "the sizes on broker %d are missing", call->to.number);
    if (response == NULL) talk_report(talk, TALK_ERROR, "%s: %s", what, call->problem);
    if (response != NULL && response->error_code != KAFKA_NONE)
        (void)talk_fail(talk, what, response->error_code);
    return response != NULL && response->error_code == KAFKA_NONE;
}

/* Replicas of fenced brokers and offline log directories are in no response. */
static bool check_replicas(struct talk *talk, const struct topic_usage *usage)
{
    int32_t missing = 0;
    for (int32_t i = 0; i < usage->topic->partitions.count; i++)
        missing += MAX(
            usage->topic->partitions.items[i].replica_nodes.count - usage->sizes[i].replicas, 0);
    if (missing > 0)
        talk_report(talk, TALK_ERROR, "topic \"%.*s\": the size of %d replica%s is missing",
                    (int)usage->topic->name.size, (const char *)usage->topic->name.data, missing,
                    missing == 1 ? "" : "s");
    return missing == 0;
}

/* Also allocates the sizes. False: out of memory. */
static bool prepare_request(struct talk *talk,
                            struct topic_usage *usages,
                            size_t count,
                            struct describe_log_dirs_request *request)
{
    *request = (struct describe_log_dirs_request){.topics.count = (int32_t)count,
                                                  .tags = REMOTE_REPORT_REQUEST};
    request->topics.items = talk_get(talk, count * sizeof(*request->topics.items));
    if (request->topics.items == NULL) return false;
    for (size_t t = 0; t < count; t++) {
        int32_t partitions = MAX(usages[t].topic->partitions.count, 0);
        int32_t *indexes = talk_get(talk, (size_t)partitions * sizeof(*indexes));
        usages[t].sizes = talk_get(talk, (size_t)partitions * sizeof(*usages[t].sizes));
        if (indexes == NULL || usages[t].sizes == NULL) return false;
        for (int32_t i = 0; i < partitions; i++) {
            indexes[i] = i;
            usages[t].sizes[i].leader_bytes = -1;
        }
        request->topics.items[t].topic = usages[t].topic->name;
        request->topics.items[t].partitions.items = indexes;
        request->topics.items[t].partitions.count = partitions;
    }
    return true;
}

static bool leads(const topic_metadata *topic, int32_t broker)
{
    for (int32_t i = 0; i < topic->partitions.count; i++)
        if (topic->partitions.items[i].leader_id == broker) return true;
    return false;
}

/* Asks the leaders of `only`, or else all brokers. Returns a call for each broker of the metadata.
 * NULL: out of memory. */
static const struct talk_call *ask_brokers(struct talk *talk,
                                           struct topic_usage *usages,
                                           size_t count,
                                           const topic_metadata *only)
{
    struct describe_log_dirs_request request;
    size_t broker_count = (size_t)MAX(talk->metadata->brokers.count, 0);
    struct talk_call *calls = talk_get(talk, broker_count * sizeof(*calls));
    if (calls == NULL || !prepare_request(talk, usages, count, &request)) return NULL;
    for (size_t i = 0; i < broker_count; i++) {
        calls[i].to = TALK_BROKER(talk->metadata->brokers.items[i].node_id);
        calls[i].question =
            (struct talk_question){&wire_describe_log_dirs_request, &request, 4, NULL};
        if (only == NULL || leads(only, calls[i].to.number)) talk_start(talk, &calls[i]);
    }
    for (size_t i = 0; i < broker_count; i++)
        if (talk_finish(talk, &calls[i]) != NULL) add_response(&calls[i], usages, count);
    return calls;
}

bool topic_usage_leader_sizes(struct talk *talk, struct topic_usage *usage)
{
    return ask_brokers(talk, usage, 1, usage->topic) != NULL;
}

bool topic_usage_try_sizes(struct talk *talk, struct topic_usage *usages, size_t count)
{
    return ask_brokers(talk, usages, count, NULL) != NULL;
}

bool topic_usage_sizes(struct talk *talk, struct topic_usage *usages, size_t count)
{
    const struct talk_call *calls = ask_brokers(talk, usages, count, NULL);
    if (calls == NULL) return false;
    bool complete = true;
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++)
        complete = check_response(talk, &calls[i]) && complete;
    for (size_t t = 0; t < count; t++)
        complete = check_replicas(talk, &usages[t]) && complete;
    return complete;
}

void topic_usage_growth(struct talk *talk, struct topic_usage *usages, size_t count)
{
    struct describe_log_dirs_request request = {.tags = LOG_GROWTH_REQUEST};
    const struct talk_call *calls = talk_try_all(
        talk, &(struct talk_question){&wire_describe_log_dirs_request, &request, 4, NULL});
    for (int32_t i = 0; calls != NULL && i < talk->metadata->brokers.count; i++) {
        const struct describe_log_dirs_response *response = calls[i].response;
        for (int32_t d = 0; response != NULL && d < response->results.count; d++)
            for (int32_t t = 0; t < response->results.items[d].topics.count; t++) {
                const disk_topic *topic = &response->results.items[d].topics.items[t];
                struct topic_usage *usage =
                    bsearch(&topic->name, usages, count, sizeof(*usages), compare_name);
                if (usage != NULL) usage->growth_bytes_per_hour += disk_forecast_growth_of(topic);
            }
    }
}

struct chosen_topics {
    struct topic_usage *usages;
    size_t count;
};

static bool is_chosen(const void *context, struct view topic)
{
    const struct chosen_topics *chosen = context;
    return bsearch(&topic, chosen->usages, chosen->count, sizeof(*chosen->usages), compare_name) !=
           NULL;
}

static bool add_consumer(struct talk *talk,
                         struct group_description group,
                         struct topic_usage *usages,
                         size_t count)
{
    bool complete = true;
    for (uint32_t first = 0, end = 0; first < group.offsets.count; first = end) {
        struct view topic = group.offsets.items[first].topic;
        while (end < group.offsets.count && view_equal(group.offsets.items[end].topic, topic))
            end++;
        struct topic_usage *usage = bsearch(&topic, usages, count, sizeof(*usages), compare_name);
        if (usage == NULL) continue;
        struct offset_rows rows = {.items = group.offsets.items + first, .count = end - first};
        struct topic_consumer *consumer = talk_get(talk, sizeof(*consumer));
        if (consumer == NULL) return false;
        *consumer = (struct topic_consumer){usage->consumers, group.id,    group.type,
                                            group.state,      group.count, group_total_lag(&rows)};
        usage->consumers = consumer;
        complete = offsets_report(talk, &rows) && complete;
    }
    return complete;
}

bool topic_usage_consumers(struct talk *talk, struct topic_usage *usages, size_t count)
{
    struct group_list groups;
    bool complete = group_list(talk, &groups);
    complete = group_load_many(talk, groups.groups, groups.count, false) && complete;
    for (size_t i = 0; i < groups.count; i++)
        group_keep_topics(&groups.groups[i], is_chosen, &(struct chosen_topics){usages, count});
    if (!group_load_ages(talk, groups.groups, groups.count, GROUP_NO_AGES)) return false;
    for (size_t i = groups.count; i-- > 0;)
        complete = add_consumer(talk, groups.groups[i], usages, count) && complete;
    return complete;
}
