/* topics.c - kafka-topics: its options, --list, and the actions that change topics. */
#include "cli/scripts/topics.h"

#include "admin/resources/topics.h"
#include "gen/metadata_request.h"

typedef struct create_topics_request_creatable_replica_assignment replica_list;

static bool has_partitions(const void *answer, const void *change)
{
    const struct metadata_response *response = answer;
    int32_t count = *(const int32_t *)change;
    if (response->topics.count != 1) return true;
    const topic_metadata *topic = response->topics.items;
    if (topic->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED) return true;
    return count == 0 ? topic->partitions.count <= 0 : topic->partitions.count >= count;
}

/* A count of 0 waits until the topic is gone. */
static void await_partitions(struct script *script, struct view name, int32_t count)
{
    struct metadata_request_metadata_request_topic topic = {.name = name};
    struct metadata_request request = {.topics.items = &topic, .topics.count = 1};
    script_await(script,
                 (struct script_check){
                     .question = {&wire_metadata_request, &request, TALK_METADATA_VERSION, NULL},
                     .is_applied = has_partitions,
                     .change = &count
    });
}

static bool is_valid(const replica_list *list, const replica_list *first)
{
    for (int32_t i = 0; i < list->broker_ids.count; i++)
        for (int32_t j = 0; j < i; j++)
            if (list->broker_ids.items[i] == list->broker_ids.items[j]) return false;
    return list->broker_ids.count == first->broker_ids.count;
}

/* "1:2,2:3" gives two partitions two replicas each. */
static bool read_assignment(struct script *script, topics_creation *out)
{
    struct view text = view_of_string(script_value(script, "replica-assignment"));
    struct view rest = config_list(text), item;
    SCRIPT_LIST(script, out->assignments.items, text.size);
    while (config_list_next(&rest, &item)) {
        replica_list *list = &out->assignments.items[out->assignments.count];
        list->partition_index = out->assignments.count++;
        SCRIPT_LIST(script, list->broker_ids.items, item.size);
        for (int64_t id; !item.null;
             list->broker_ids.items[list->broker_ids.count++] = (int32_t)id) {
            if (config_parse_int64(view_until(&item, ':'), &id) && id >= 0 && id <= INT32_MAX)
                continue;
            (void)cli_fail(script->cli, CLI_USAGE,
                           "--replica-assignment takes broker ids such as 1:2,2:3");
            return false;
        }
        if (is_valid(list, out->assignments.items)) continue;
        (void)cli_fail(
            script->cli, CLI_USAGE,
            "--replica-assignment needs the same number of different brokers for each partition");
        return false;
    }
    return true;
}

static bool read_topic(struct script *script, topics_creation *out)
{
    struct properties configs = {0};
    int64_t partitions = -1, replicas = -1;
    *out = (topics_creation){.name = view_of_string(script_value(script, "topic"))};
    if (!script_integer(script, "partitions", (struct cli_range){1, INT32_MAX}, &partitions) ||
        !script_integer(script, "replication-factor", (struct cli_range){1, INT16_MAX},
                        &replicas) ||
        !script_properties(script, NULL, "config", &configs))
        return false;
    out->num_partitions = (int32_t)partitions;
    out->replication_factor = (int16_t)replicas;
    SCRIPT_LIST(script, out->configs.items, configs.count);
    for (uint32_t i = 0; i < configs.count; i++) {
        if (view_contains(configs.items[i].value, "=")) {
            (void)cli_fail(script->cli, CLI_USAGE,
                           "--config takes one NAME=VALUE; repeat the option for each config");
            return false;
        }
        out->configs.items[i].name = configs.items[i].name;
        out->configs.items[out->configs.count++].value = config_trim(configs.items[i].value);
    }
    return read_assignment(script, out);
}

static int create(struct script *script)
{
    topics_creation topic;
    struct topics_result result;
    if (!read_topic(script, &topic) ||
        topics_create(&script->talk, &topic, 1, TOPICS_EXECUTE, &result) != 1)
        return CLI_FAILED;
    if (result.error == KAFKA_TOPIC_ALREADY_EXISTS && script_has(script, "if-not-exists"))
        return CLI_OK;
    if (result.error != KAFKA_NONE) return script_fail(script, result.error, result.message);
    await_partitions(script, topic.name, 1);
    out_format(script->out, "Created topic %s.\n", script_shown(script, topic.name));
    return CLI_OK;
}

static int finish(struct script *script,
                  const struct topics_result *results,
                  int32_t count,
                  int32_t partitions)
{
    int code = CLI_OK;
    for (int32_t i = 0; i < count; i++)
        if (results[i].error != KAFKA_NONE)
            code = script_fail(script, results[i].error, results[i].message);
    if (code == CLI_OK) await_partitions(script, results[count - 1].name, partitions);
    return code;
}

static int alter(struct script *script, struct script_topics topics, struct topics_result *results)
{
    topics_creation wanted;
    topics_growth *growths;
    if (!read_topic(script, &wanted)) return CLI_FAILED;
    SCRIPT_LIST(script, growths, topics.count);
    for (int32_t i = 0; i < topics.count; i++) {
        topics_growth *growth = &growths[i];
        *growth = (topics_growth){topics.items[i]->name, wanted.num_partitions,
                                  .assignments.count = wanted.assignments.count > 0 ? 0 : -1};
        SCRIPT_LIST(script, growth->assignments.items, wanted.assignments.count);
        for (int32_t p = topics.items[i]->partitions.count; p < wanted.assignments.count; p++) {
            const replica_list *list = &wanted.assignments.items[p];
            growth->assignments.items[growth->assignments.count].broker_ids.items =
                list->broker_ids.items;
            growth->assignments.items[growth->assignments.count++].broker_ids.count =
                list->broker_ids.count;
        }
    }
    if (topics_add_partitions(&script->talk, growths, topics.count, TOPICS_EXECUTE, results) !=
        topics.count)
        return CLI_FAILED;
    return finish(script, results, topics.count, wanted.num_partitions);
}

static int delete_topics(struct script *script,
                         struct script_topics topics,
                         struct topics_result *results)
{
    struct view *names;
    SCRIPT_LIST(script, names, topics.count);
    for (int32_t i = 0; i < topics.count; i++)
        names[i] = topics.items[i]->name;
    if (topics_delete(&script->talk, names, topics.count, results) != topics.count)
        return CLI_FAILED;
    return finish(script, results, topics.count, 0);
}

static void keep_topic_id(struct script *script, const char *id, struct script_topics *topics)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < topics->count; i++) {
        struct view bytes = view_of(&topics->items[i]->topic_id, sizeof(struct uuid));
        if (view_is(view_base64url(&script->arena, bytes), id))
            topics->items[kept++] = topics->items[i];
    }
    topics->count = kept;
}

static int act(struct script *script)
{
    const char *id = script_value(script, "topic-id");
    const char *filter = id != NULL ? NULL : script_value(script, "topic"),
               *named = id != NULL ? id : filter;
    struct script_topics topics;
    struct topics_result *results;
    if (!script_select(script, filter, !script_has(script, "exclude-internal"), &topics))
        return CLI_FAILED;
    if (id != NULL) keep_topic_id(script, id, &topics);
    if (script_does(script, "list")) {
        for (int32_t i = 0; i < topics.count; i++)
            out_format(script->out, "%s\n", script_shown(script, topics.items[i]->name));
        if (topics.count == 0) out_char(script->out, '\n');
        return CLI_OK;
    }
    if (topics.count == 0) {
        if (named == NULL || *named == '\0' || script_has(script, "if-exists")) return CLI_OK;
        talk_report(&script->talk, TALK_ERROR, "Topic%s '%s' does not exist as expected",
                    id != NULL ? "Id" : "", named);
        return CLI_FAILED;
    }
    if (script_does(script, "describe")) return topics_print_descriptions(script, topics);
    SCRIPT_LIST(script, results, topics.count);
    return script_does(script, "alter") ? alter(script, topics, results)
                                        : delete_topics(script, topics, results);
}

static bool check_describe(struct script *script)
{
    static const char *const filters[] = {"under-replicated-partitions", "unavailable-partitions",
                                          "under-min-isr-partitions", "at-min-isr-partitions"};
    for (size_t i = 0; i < ARRAY_SIZE(filters); i++)
        if (!script_excludes(script, "topics-with-overrides", filters[i])) return false;
    return !script_has(script, "if-exists") || script_has(script, "topic-id") ||
           script_requires(script, "topic");
}

static int run(struct script *script)
{
    if (script_does(script, "describe") && !check_describe(script)) return CLI_USAGE;
    bool reads = script_does(script, "list") || script_does(script, "describe");
    if (!reads && !script_requires(script, "topic")) return CLI_USAGE;
    if (script_does(script, "alter") && script_has(script, "config"))
        return cli_fail(
            script->cli, CLI_USAGE,
            "--config cannot be used with --alter; use kafka-configs or `dohle topic alter`");
    if (script_does(script, "alter") && !script_requires(script, "partitions")) return CLI_USAGE;
    if (!script_does(script, "create")) return script_connect(script, NULL, act);
    if (!script_excludes(script, "replica-assignment", "partitions") ||
        !script_excludes(script, "replica-assignment", "replication-factor"))
        return CLI_USAGE;
    return script_connect(script, NULL, create);
}

static const struct script_option options[] = {
    {"list",                        SCRIPT_ACTION,  NULL,                    NULL                                      },
    {"describe",                    SCRIPT_ACTION,  NULL,                    NULL                                      },
    {"create",                      SCRIPT_ACTION,  NULL,                    NULL                                      },
    {"alter",                       SCRIPT_ACTION,  NULL,                    NULL                                      },
    {"delete",                      SCRIPT_ACTION,  NULL,                    NULL                                      },
    {"topic",                       SCRIPT_VALUE,   NULL,                    NULL                                      },
    {"topic-id",                    SCRIPT_VALUE,   "describe",              NULL                                      },
    {"partitions",                  SCRIPT_VALUE,   "create,alter",          NULL                                      },
    {"replication-factor",          SCRIPT_VALUE,   "create",                NULL                                      },
    {"replica-assignment",          SCRIPT_VALUE,   "create,alter",          NULL                                      },
    {"config",                      SCRIPT_VALUES,  "create,alter",          NULL                                      },
    {"if-not-exists",               SCRIPT_FLAG,    "create",                NULL                                      },
    {"if-exists",                   SCRIPT_FLAG,    "describe,alter,delete", NULL                                      },
    {"exclude-internal",            SCRIPT_FLAG,    "list,describe",         NULL                                      },
    {"topics-with-overrides",       SCRIPT_FLAG,    "describe",              NULL                                      },
    {"under-replicated-partitions", SCRIPT_FLAG,    "describe",              NULL                                      },
    {"unavailable-partitions",      SCRIPT_FLAG,    "describe",              NULL                                      },
    {"under-min-isr-partitions",    SCRIPT_FLAG,    "describe",              NULL                                      },
    {"at-min-isr-partitions",       SCRIPT_FLAG,    "describe",              NULL                                      },
    {"delete-config",               SCRIPT_REFUSED, NULL,                    "use kafka-configs or `dohle topic alter`"},
    {NULL,                          SCRIPT_FLAG,    NULL,                    NULL                                      },
};

const struct script_command script_topics = {
    .name = "kafka-topics",
    .class_name = "TopicCommand",
    .instead = "topic",
    .options = options,
    .error_prefix = "Error while executing topic command : ",
    .run = run,
};
