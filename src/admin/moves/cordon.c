/* cordon.c - see cordon.h. */
#include "admin/moves/cordon.h"

#include <stdio.h>

#include "admin/tasks/configs.h"
#include "core/metadata/feature.h"
#include "gen/api_versions_response.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"

#define CONFIG_NAME       "cordoned.log.dirs"
#define POLL_MS           100
#define HEARTBEAT_WAIT_MS 5000

bool cordon_is_supported(struct talk *talk)
{
    const struct api_versions_response *versions = talk_try_features(talk);
    if (versions == NULL) return true;
    for (int32_t i = 0; i < versions->finalized_features.count; i++)
        if (view_is(versions->finalized_features.items[i].name, FEATURE_METADATA))
            return versions->finalized_features.items[i].max_version_level >=
                   FEATURE_METADATA_CORDON;
    return false;
}

/* `*value` is the dynamic config, or null. */
static bool read_cordon(struct talk *talk, struct configs_resource broker, struct view *value)
{
    struct configs configs;
    *value = VIEW_NULL;
    if (!configs_describe(talk, broker, &configs)) return false;
    for (size_t i = 0; i < configs.count; i++)
        if (view_is(configs.items[i].name, CONFIG_NAME) &&
            configs_is_override(broker, &configs.items[i]))
            *value = configs.items[i].value;
    return true;
}

static bool write_cordon(struct talk *talk, struct configs_resource broker, struct view value)
{
    configs_change change = {.name = VIEW(CONFIG_NAME),
                             .config_operation = value.null ? CONFIGS_DELETE : CONFIGS_SET,
                             .value = value};
    return configs_alter(talk, broker, &change, 1);
}

/* Validates a topic on the broker, without creating it. */
static bool controller_refuses(struct talk *talk, int32_t broker)
{
    struct create_topics_request_creatable_replica_assignment assignment = {
        .broker_ids.items = &broker, .broker_ids.count = 1};
    struct create_topics_request_creatable_topic topic = {.name = VIEW("dohle-cordon-check"),
                                                          .num_partitions = -1,
                                                          .replication_factor = -1,
                                                          .assignments.items = &assignment,
                                                          .assignments.count = 1};
    struct create_topics_request request = {.topics.items = &topic,
                                            .topics.count = 1,
                                            .timeout_ms = talk->timeout_ms,
                                            .validate_only = true};
    struct talk_question question = {&wire_create_topics_request, &request, 7, NULL};
    const void *response = talk_try(talk, TALK_ANY, &question);
    return response != NULL && talk_error(&question, response) == KAFKA_INVALID_REPLICA_ASSIGNMENT;
}

/* The broker tells the controller in a heartbeat. A user who may not create topics cannot see that,
 * and waits for longer than it usually takes. */
static void await_controller(struct talk *talk, int32_t broker, bool cordoned)
{
    int64_t deadline_ms = talk_now_ms(talk) + HEARTBEAT_WAIT_MS;
    while (controller_refuses(talk, broker) != cordoned && talk_now_ms(talk) < deadline_ms)
        talk_pause(talk, POLL_MS);
}

bool cordon_set(struct talk *talk, struct saved_configs *saved, int32_t broker)
{
    char name[16];
    struct view before;
    (void)snprintf(name, sizeof(name), "%d", broker);
    const struct configs_resource resource = {CONFIGS_BROKER, name};
    if (!read_cordon(talk, resource, &before)) return false;
    if (before.size > 0 && !view_is(before, "*")) {
        struct saved_config *entry =
            saved_configs_add(talk, saved, "cordon", name, (struct view[]){before, VIEW_NULL});
        if (entry == NULL || !saved_configs_store(talk, saved, entry, true)) return false;
    }
    if (!write_cordon(talk, resource, VIEW("*"))) return false;
    await_controller(talk, broker, true);
    return true;
}

bool cordon_lift(struct talk *talk, struct saved_configs *saved, int32_t broker)
{
    char name[16];
    struct view now;
    (void)snprintf(name, sizeof(name), "%d", broker);
    const struct configs_resource resource = {CONFIGS_BROKER, name};
    struct saved_config *entry = saved_configs_find(saved, "cordon", name);
    if (!read_cordon(talk, resource, &now)) return false;
    if (now.size > 0 && view_is(now, "*")) {
        if (!write_cordon(talk, resource, entry != NULL ? entry->values[0] : VIEW_NULL))
            return false;
        await_controller(talk, broker, false);
    }
    return entry == NULL || saved_configs_store(talk, saved, entry, false);
}
