/* cluster_health_min_isr.c - each topic's min.insync.replicas, as a given leader enforces it. */
#include <stdlib.h>

#include "admin/tasks/cluster_health.h"
#include "admin/tasks/configs.h"
#include "base/sort.h"
#include "core/acl/acl.h"
#include "core/config.h"
#include "gen/describe_configs_request.h"
#include "gen/metadata_request.h"

typedef struct describe_configs_request_describe_configs_resource resource;
typedef struct describe_configs_response_describe_configs_result result;

struct topic_value {
    struct view name;
    int32_t value;
    bool is_inherited;
};

struct health_min_isr {
    struct topic_value *topics; /* By name. */
    size_t topic_count;
    struct {
        int32_t broker, value;
    } *defaults; /* Brokers can differ in their settings files. */
    int32_t default_count;
};

static int compare_names(const void *a, const void *b)
{
    return view_compare(((const struct topic_value *)a)->name,
                        ((const struct topic_value *)b)->name);
}

/* With ACLs, each topic's permitted operations, because a denial would be in the audit log. */
static const struct metadata_response *list_topics(struct health *health)
{
    struct metadata_request request;
    if (!health->restricted) return health->talk->metadata;
    wire_defaults(&wire_metadata_request, &request);
    request.topics.count = -1;
    request.include_topic_authorized_operations = true;
    struct talk_question question = {&wire_metadata_request, &request, TALK_METADATA_VERSION, NULL};
    return talk_try(health->talk, TALK_ANY, &question) ?: health->talk->metadata;
}

/* Otherwise the config changes nothing, and no advice depends on it. */
static bool matters(const struct health *health, const topic_metadata *topic)
{
    for (int32_t i = 0; i < topic->partitions.count; i++)
        if (topic->partitions.items[i].replica_nodes.count > 1) return true;
    return health->stop.node >= 0 && health->broker_count > 1;
}

static bool may_read(const topic_metadata *topic)
{
    int32_t operations = topic->topic_authorized_operations;
    return operations == INT32_MIN || (operations & 1 << ACL_DESCRIBE_CONFIGS) != 0;
}

static struct topic_value value_of(const result *in)
{
    struct topic_value out = {.name = in->resource_name};
    int64_t value = 0;
    if (in->error_code != KAFKA_NONE || in->configs.count != 1 ||
        !config_parse_int64(in->configs.items->value, &value))
        return out;
    out.value = (int32_t)MIN(MAX(value, 1), INT16_MAX);
    out.is_inherited = in->configs.items->config_source != CONFIGS_SOURCE_TOPIC;
    return out;
}

static void take_default(struct health *health, int32_t broker, const void *body)
{
    const struct describe_configs_response *response = body;
    struct health_min_isr *all = health->min_isr;
    struct topic_value found =
        response->results.count == 1 ? value_of(response->results.items) : (struct topic_value){0};
    if (!found.is_inherited) return;
    all->defaults[all->default_count].broker = broker;
    all->defaults[all->default_count++].value = found.value;
}

void cluster_health_min_isr_load(struct health *health)
{
    struct talk *talk = health->talk;
    struct view key = VIEW("min.insync.replicas");
    struct describe_configs_request request = {0};
    struct talk_question question = {&wire_describe_configs_request, &request, 4, NULL};
    const struct metadata_response *metadata = list_topics(health);
    resource *wanted = talk_get(talk, (size_t)MAX(metadata->topics.count, 0) * sizeof(*wanted));
    request.resources.items = wanted;
    for (int32_t i = 0; wanted != NULL && i < metadata->topics.count; i++)
        if (matters(health, &metadata->topics.items[i]) && may_read(&metadata->topics.items[i]))
            wanted[request.resources.count++] = (resource){
                .resource_type = CONFIGS_TOPIC,
                .resource_name = metadata->topics.items[i].name,
                .configuration_keys = {&key, 1}
            };
    const struct describe_configs_response *response =
        request.resources.count > 0 ? talk_try(talk, TALK_ANY, &question) : NULL;
    struct health_min_isr *all = response != NULL ? talk_get(talk, sizeof(*all)) : NULL;
    if (all == NULL) return;
    all->topic_count = (size_t)MAX(response->results.count, 0);
    all->topics = talk_get(talk, all->topic_count * sizeof(*all->topics));
    all->defaults = talk_get(talk, (size_t)health->broker_count * sizeof(*all->defaults));
    if (all->topics == NULL || all->defaults == NULL) return;
    request.resources.count = 0;
    for (size_t i = 0; i < all->topic_count; i++) {
        all->topics[i] = value_of(&response->results.items[i]);
        if (!all->topics[i].is_inherited) continue;
        wanted->resource_name = all->topics[i].name;
        request.resources.count = 1;
    }
    sort_items(all->topics, all->topic_count, sizeof(*all->topics), compare_names);
    health->min_isr = all;
    if (request.resources.count > 0) cluster_health_brokers_ask(health, question, take_default);
}

int32_t cluster_health_min_isr_of(const struct health *health, struct view topic, int32_t leader)
{
    const struct health_min_isr *all = health->min_isr;
    struct topic_value key = {.name = topic};
    const struct topic_value *found =
        all == NULL ? NULL
                    : bsearch(&key, all->topics, all->topic_count, sizeof(key), compare_names);
    if (found == NULL) return 0;
    for (int32_t i = 0; found->is_inherited && i < all->default_count; i++)
        if (all->defaults[i].broker == leader) return all->defaults[i].value;
    return found->value;
}
