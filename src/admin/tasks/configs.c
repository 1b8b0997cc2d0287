/* configs.c - see configs.h. */
#include "admin/tasks/configs.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/config.h"
#include "gen/describe_configs_request.h"
#include "gen/incremental_alter_configs_response.h"

const char *configs_source_name(const configs_entry *entry)
{
    static const char *const names[] = {"UNKNOWN",
                                        "DYNAMIC_TOPIC_CONFIG",
                                        "DYNAMIC_BROKER_CONFIG",
                                        "DYNAMIC_DEFAULT_BROKER_CONFIG",
                                        "STATIC_BROKER_CONFIG",
                                        "DEFAULT_CONFIG",
                                        "DYNAMIC_BROKER_LOGGER_CONFIG",
                                        "DYNAMIC_CLIENT_METRICS_CONFIG",
                                        "DYNAMIC_GROUP_CONFIG"};
    size_t source = (uint8_t)entry->config_source;
    return names[source < ARRAY_SIZE(names) ? source : 0];
}

bool configs_is_override(struct configs_resource resource, const configs_entry *entry)
{
    if (resource.type == CONFIGS_TOPIC) return entry->config_source == CONFIGS_SOURCE_TOPIC;
    if (resource.type == CONFIGS_GROUP) return entry->config_source == CONFIGS_SOURCE_GROUP;
    return entry->config_source ==
           (*resource.name == '\0' ? CONFIGS_SOURCE_BROKER_DEFAULT : CONFIGS_SOURCE_BROKER);
}

static void name_resource(struct configs_resource resource,
                          const char *prefix,
                          char *out,
                          size_t size)
{
    const char *type = resource.type == CONFIGS_TOPIC            ? "topic"
                       : resource.type == CONFIGS_GROUP          ? "group"
                       : resource.type == CONFIGS_CLIENT_METRICS ? "subscription"
                                                                 : "broker";
    (void)snprintf(out, size, "%s%s \"%.300s\"", prefix, type, resource.name);
}

/* Only a broker itself knows its configs. */
static struct talk_destination destination_of(struct configs_resource resource)
{
    bool of_broker = resource.type == CONFIGS_BROKER || resource.type == CONFIGS_BROKER_LOGGER;
    if (!of_broker || *resource.name == '\0') return TALK_ANY;
    return TALK_BROKER((int32_t)strtol(resource.name, NULL, 10));
}

static int compare_entries(const void *a, const void *b)
{
    return view_compare(((const configs_entry *)a)->name, ((const configs_entry *)b)->name);
}

static bool describe(struct talk *talk,
                     struct configs_resource resource,
                     bool synonyms,
                     struct configs *out)
{
    struct describe_configs_request_describe_configs_resource wanted = {
        .resource_type = (int8_t)resource.type,
        .resource_name = view_of_string(resource.name),
        .configuration_keys.count = -1};
    struct describe_configs_request request = {
        .resources.items = &wanted, .resources.count = 1, .include_synonyms = synonyms};
    char what[340];
    *out = (struct configs){0};
    const struct describe_configs_response *response =
        talk_ask(talk, destination_of(resource),
                 &(struct talk_question){&wire_describe_configs_request, &request, 4, NULL});
    if (response == NULL) return false;
    const struct describe_configs_response_describe_configs_result *result =
        response->results.items;
    name_resource(resource, "configs of ", what, sizeof(what));
    if (response->results.count != 1) {
        (void)talk_fail(talk, what, KAFKA_UNKNOWN_SERVER_ERROR);
        return false;
    }
    if (result->error_code != KAFKA_NONE) {
        (void)talk_fail_with(talk, what, result->error_code, result->error_message);
        out->denied = result->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED;
        return false;
    }
    *out = (struct configs){.items = result->configs.items,
                            .count = (size_t)MAX(result->configs.count, 0)};
    if (out->count > 0) qsort(out->items, out->count, sizeof(*out->items), compare_entries);
    return true;
}

bool configs_describe(struct talk *talk, struct configs_resource resource, struct configs *out)
{
    return describe(talk, resource, false, out);
}

bool configs_describe_synonyms(struct talk *talk,
                               struct configs_resource resource,
                               struct configs *out)
{
    return describe(talk, resource, true, out);
}

int64_t configs_try_topic_number(struct talk *talk, const char *topic, const char *name)
{
    struct view key = view_of_string(name);
    struct describe_configs_request_describe_configs_resource wanted = {
        .resource_type = CONFIGS_TOPIC,
        .resource_name = view_of_string(topic),
        .configuration_keys.items = &key,
        .configuration_keys.count = 1};
    struct describe_configs_request request = {.resources.items = &wanted, .resources.count = 1};
    const struct describe_configs_response *response = talk_try_briefly(
        talk, &(struct talk_question){&wire_describe_configs_request, &request, 4, NULL});
    int64_t number;
    bool found = response != NULL && response->results.count == 1 &&
                 response->results.items->configs.count == 1 &&
                 config_parse_int64(response->results.items->configs.items->value, &number);
    return found ? number : -1;
}

bool configs_alter(struct talk *talk,
                   struct configs_resource resource,
                   configs_change *changes,
                   int32_t count)
{
    struct incremental_alter_configs_request_alter_configs_resource altered = {
        .resource_type = (int8_t)resource.type,
        .resource_name = view_of_string(resource.name),
        .configs.items = changes,
        .configs.count = count};
    struct incremental_alter_configs_request request = {.resources.items = &altered,
                                                        .resources.count = 1};
    struct talk_question question = {&wire_incremental_alter_configs_request, &request, 1, NULL};
    char what[340];
    const struct incremental_alter_configs_response *response =
        talk_ask(talk, destination_of(resource), &question);
    if (response == NULL) return false;
    name_resource(resource, "", what, sizeof(what));
    if (response->responses.count != 1) {
        (void)talk_fail(talk, what, KAFKA_UNKNOWN_SERVER_ERROR);
        return false;
    }
    int16_t error = response->responses.items->error_code;
    if (error != KAFKA_NONE)
        (void)talk_fail_with(talk, what, error, response->responses.items->error_message);
    return error == KAFKA_NONE;
}
