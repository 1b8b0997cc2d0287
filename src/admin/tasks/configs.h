/* configs.h - the configs of topics, brokers and groups. Results are in the client's arena. */
#pragma once

#include "admin/talk.h"
#include "gen/describe_configs_response.h"
#include "gen/incremental_alter_configs_request.h"

/* The protocol's values. */
enum configs_type {
    CONFIGS_TOPIC = 2,
    CONFIGS_BROKER = 4,
    CONFIGS_BROKER_LOGGER = 8,
    CONFIGS_CLIENT_METRICS = 16,
    CONFIGS_GROUP = 32
};
enum configs_operation { CONFIGS_SET = 0, CONFIGS_DELETE = 1 };
enum configs_source {
    CONFIGS_SOURCE_TOPIC = 1,
    CONFIGS_SOURCE_BROKER = 2,
    CONFIGS_SOURCE_BROKER_DEFAULT = 3,
    CONFIGS_SOURCE_GROUP = 8,
};

typedef struct describe_configs_response_describe_configs_resource_result configs_entry;
typedef struct incremental_alter_configs_request_alterable_config configs_change;

struct configs_resource {
    enum configs_type type;
    const char *name; /* Of a broker: its id, or "" for the cluster-wide defaults. */
};

struct configs {
    configs_entry *items; /* Sorted by name. A sensitive value is null. */
    size_t count;
    bool denied; /* The user may not describe the topic's configs. */
};

/* The effective values. False: an error was reported. */
MUST_USE bool configs_describe(struct talk *talk,
                               struct configs_resource resource,
                               struct configs *out);

/* The same, with the `synonyms` of each entry. */
MUST_USE bool configs_describe_synonyms(struct talk *talk,
                                        struct configs_resource resource,
                                        struct configs *out);

/* "DYNAMIC_TOPIC_CONFIG", "DEFAULT_CONFIG" and so on, as in Kafka's tools. */
const char *configs_source_name(const configs_entry *entry);

/* Whether the value was set on this resource itself. */
bool configs_is_override(struct configs_resource resource, const configs_entry *entry);

/* One numeric config of a topic; -1 if it is unavailable. Reports nothing. */
int64_t configs_try_topic_number(struct talk *talk, const char *topic, const char *name);

/* Applies all changes or none. False: an error was reported. */
MUST_USE bool configs_alter(struct talk *talk,
                            struct configs_resource resource,
                            configs_change *changes,
                            int32_t count);
