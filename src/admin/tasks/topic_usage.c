/* topic_usage.c - see topic_usage.h. */
#include "admin/tasks/topic_usage.h"

#include <stdio.h>
#include <stdlib.h>

#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"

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

/* The response, or NULL with talk->problem. Its sizes are added to `usages`. */
static const struct describe_log_dirs_response *ask_broker(
    struct talk *talk,
    int32_t broker,
    const struct describe_log_dirs_request *request,
    struct topic_usage *usages,
    size_t count)
{
    struct talk_question question = {&wire_describe_log_dirs_request, request, 4, NULL};
    struct dial *dial = talk_try_broker(talk, broker);
    const struct describe_log_dirs_response *response =
        dial == NULL ? NULL : talk_try(talk, dial, &question);
    for (int32_t d = 0; response != NULL && d < response->results.count; d++)
        for (int32_t t = 0; t < response->results.items[d].topics.count; t++) {
            const struct describe_log_dirs_response_describe_log_dirs_topic *topic =
                &response->results.items[d].topics.items[t];
            struct topic_usage *usage =
                bsearch(&topic->name, usages, count, sizeof(*usages), compare_name);
            if (usage != NULL) add_sizes(usage, broker, topic);
        }
    return response;
}

static bool add_broker(struct talk *talk,
                       int32_t broker,
                       const struct describe_log_dirs_request *request,
                       struct topic_usage *usages,
                       size_t count)
{
    const struct describe_log_dirs_response *response =
        ask_broker(talk, broker, request, usages, count);
    char what[64];
    (void)snprintf(what, sizeof(what), "the sizes on broker %d are missing", broker);
    if (response == NULL) talk_report(talk, TALK_ERROR, "%s: %s", what, talk->problem);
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

bool topic_usage_leader_sizes(struct talk *talk, struct topic_usage *usage)
{
    struct describe_log_dirs_request request;
    if (!prepare_request(talk, usage, 1, &request)) return false;
    for (int32_t b = 0; b < talk->metadata->brokers.count; b++) {
        int32_t broker = talk->metadata->brokers.items[b].node_id;
        bool leads = false;
        for (int32_t i = 0; i < usage->topic->partitions.count && !leads; i++)
            leads = usage->topic->partitions.items[i].leader_id == broker;
        if (leads) (void)ask_broker(talk, broker, &request, usage, 1);
    }
    return true;
}

bool topic_usage_try_sizes(struct talk *talk, struct topic_usage *usages, size_t count)
{
    struct describe_log_dirs_request request;
    if (!prepare_request(talk, usages, count, &request)) return false;
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++)
        (void)ask_broker(talk, talk->metadata->brokers.items[i].node_id, &request, usages, count);
    return true;
}

bool topic_usage_sizes(struct talk *talk, struct topic_usage *usages, size_t count)
{
    struct describe_log_dirs_request request;
    if (!prepare_request(talk, usages, count, &request)) return false;
    bool complete = true;
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++)
        complete =
            add_broker(talk, talk->metadata->brokers.items[i].node_id, &request, usages, count) &&
            complete;
    for (size_t t = 0; t < count; t++)
        complete = check_replicas(talk, &usages[t]) && complete;
    return complete;
}

static bool add_consumer(struct talk *talk,
                         struct view id,
                         struct topic_usage *usages,
                         size_t count)
{
    struct group_description group;
    const char *name = group_name(talk, id);
    if (name == NULL || !group_load(talk, name, &group) || !group_load_offsets(talk, name, &group))
        return false;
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
        *consumer = (struct topic_consumer){usage->consumers, id,          group.type,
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
    for (size_t i = groups.count; i-- > 0;)
        complete = add_consumer(talk, groups.items[i].group_id, usages, count) && complete;
    return complete;
}
