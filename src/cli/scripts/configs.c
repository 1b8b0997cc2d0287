/* configs.c - kafka-configs: its options, and the configs of topics, brokers and groups. */
#include "cli/scripts/configs.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <strings.h>

#include "admin/tasks/group.h"
#include "gen/describe_configs_request.h"
#include "gen/list_config_resources_request.h"
#include "gen/list_config_resources_response.h"

#define DEFAULT_SOURCE "DYNAMIC_DEFAULT_BROKER_CONFIG"

static const struct entity_type types[] = {
    {"topics",         "topic",          NULL,        CONFIGS_TOPIC,          "DYNAMIC_TOPIC_CONFIG" },
    {"clients",        "client",         "client-id", 0,                      NULL                   },
    {"users",          "user",           "user",      0,                      NULL                   },
    {"brokers",        "broker",         NULL,        CONFIGS_BROKER,         "DYNAMIC_BROKER_CONFIG"},
    {"broker-loggers", "broker-logger",  NULL,        CONFIGS_BROKER_LOGGER,
     "DYNAMIC_BROKER_LOGGER_CONFIG"                                                                  },
    {"ips",            "ip",             "ip",        0,                      NULL                   },
    {"client-metrics", "client-metrics", NULL,        CONFIGS_CLIENT_METRICS,
     "DYNAMIC_CLIENT_METRICS_CONFIG"                                                                 },
    {"groups",         "group",          NULL,        CONFIGS_GROUP,          "DYNAMIC_GROUP_CONFIG" },
};

static bool is_of_broker(const struct entity_type *type)
{
    return type->resource == CONFIGS_BROKER || type->resource == CONFIGS_BROKER_LOGGER;
}

static const char *singular(struct script *script, const struct entity_type *type)
{
    return script_format(script, "%.*s", (int)strlen(type->name) - 1, type->name);
}

/* ---- options --------------------------------------------------------------------------------- */

/* The type that an option names, or NULL. */
static const struct entity_type *type_of(struct script *script, const struct script_given *given)
{
    for (const struct entity_type *type = types; type < types + ARRAY_SIZE(types); type++)
        if (strcmp(given->name, "entity-type") == 0
                ? strcmp(given->value, type->name) == 0
                : strcmp(given->name, type->option) == 0 ||
                      strcmp(given->name, script_format(script, "%s-defaults", type->option)) == 0)
            return type;
    return NULL;
}

static int check_entities(struct script *script, const struct entities *entities)
{
    const struct entity_type *type = entities->types[0],
                             *last = entities->types[entities->count - 1];
    const char *name = entities->names[0];
    int64_t id;
    if (entities->count == 2 && !(type == &types[1] && last == &types[2]) &&
        !(type == &types[2] && last == &types[1]))
        return cli_fail(script->cli, CLI_USAGE, "only users and clients can be given together");
    if (entities->names[entities->count - 1] == NULL &&
        (script_does(script, "alter") || type->resource == CONFIGS_BROKER_LOGGER))
        return cli_fail(script->cli, CLI_USAGE,
                        "--entity-name or --entity-default is required for each entity type");
    if (name == NULL) return CLI_OK;
    if (*name == '\0' && type->quota_type == NULL && type->resource != CONFIGS_BROKER)
        return cli_fail(script->cli, CLI_USAGE, "%s have no default entity; give --entity-name",
                        type->name);
    if (*name != '\0' && is_of_broker(type) &&
        (!config_parse_int64(view_of_string(name), &id) || id < 0 || id > INT32_MAX))
        return cli_fail(script->cli, CLI_USAGE, "the name of a broker is its id, not \"%s\"", name);
    return CLI_OK;
}

/* The first name belongs to the first type, and so on. */
static int read_entities(struct script *script, struct entities *out)
{
    int named = 0;
    bool general = false, specific = false;
    *out = (struct entities){0};
    for (const struct script_given *given = script->given;
         given < script->given + script->given_count; given++) {
        const struct entity_type *type = type_of(script, given);
        bool is_type = strcmp(given->name, "entity-type") == 0;
        bool is_general = strncmp(given->name, "entity-", strlen("entity-")) == 0;
        bool is_name = !is_type && (type != NULL || is_general);
        general = general || is_general;
        specific = specific || (type != NULL && !is_general);
        if (general && specific)
            return cli_fail(
                script->cli, CLI_USAGE,
                "use either --entity-type and --entity-name, or options such as --topic and --user");
        if (is_type && type == NULL)
            return cli_fail(script->cli, CLI_USAGE, "unknown entity type \"%s\"", given->value);
        if ((type != NULL && out->count == 2) || (is_name && named == 2))
            return cli_fail(script->cli, CLI_USAGE, "too many entities");
        if (type != NULL) out->types[out->count++] = type;
        if (is_name) out->names[named++] = given->value;
    }
    if (out->count > 0 && named <= out->count) return check_entities(script, out);
    (void)cli_fail(script->cli, CLI_USAGE, "--entity-type is required for each entity");
    return CLI_USAGE;
}

/* As view_until(), but a separator before a closing bracket does not count. */
static struct view until_outside_brackets(struct view *rest, char separator)
{
    struct view all = *rest;
    uint32_t found = all.size;
    bool inside = false;
    for (uint32_t at = all.size; at-- > 0;) {
        if (all.data[at] == '[' || all.data[at] == ']') inside = all.data[at] == ']';
        if (all.data[at] == (uint8_t)separator && !inside) found = at;
    }
    *rest = found == all.size ? VIEW_NULL : view_of(all.data + found + 1, all.size - found - 1);
    return view_of(all.data, found);
}

static struct view without_brackets(struct script *script, struct view text)
{
    char *copy = script_list(script, text.size + 1U, 1), *end = copy;
    for (uint32_t i = 0; i < text.size; i++)
        if (text.data[i] != '[' && text.data[i] != ']') *end++ = (char)text.data[i];
    return config_trim(view_of(copy, (uint32_t)(end - copy)));
}

/* "a=1,b=[2,3]". The messages quote nothing, because a value may be a password. */
static bool add_pairs(struct script *script, struct view text, struct properties *out)
{
    while (text.size > 0 && text.data[text.size - 1] == ',')
        text.size--;
    while (!text.null) {
        struct view pair = until_outside_brackets(&text, ','),
                    name = until_outside_brackets(&pair, '='),
                    value = pair.null ? VIEW_NULL : until_outside_brackets(&pair, '=');
        if (!value.null && pair.null &&
            properties_set(out, config_trim(name), without_brackets(script, value),
                           &script->arena) == PROPERTIES_OK)
            continue;
        (void)cli_fail(
            script->cli, CLI_USAGE,
            "--add-config takes NAME=VALUE,NAME=VALUE; put a value with , or = in square brackets");
        return false;
    }
    return true;
}

/* A broker would store a config of any name. */
static bool check_names(struct script *script, const struct properties *added)
{
    for (uint32_t i = 0; i < added->count; i++) {
        if (fnmatch("*[!$a-zA-Z0-9._-]*", script_string(script, added->items[i].name), 0) != 0)
            continue;
        (void)cli_fail(
            script->cli, CLI_USAGE,
            "the name of config number %u is invalid; use only letters, digits and . _ - $", i + 1);
        return false;
    }
    return true;
}

static bool read_changes(struct script *script, struct entity_changes *out)
{
    struct properties added = {0};
    const char *text = script_value(script, "add-config"), *deleted = "";
    if (!script_excludes(script, "add-config", "add-config-file") ||
        !script_properties(script, "add-config-file", NULL, &added))
        return false;
    if ((text != NULL && !add_pairs(script, view_of_string(text), &added)) ||
        !check_names(script, &added))
        return false;
    for (int at = 0; (text = script_next(script, "delete-config", &at)) != NULL;)
        deleted = script_format(script, "%s,%s", deleted, text);
    out->count = 0;
    SCRIPT_LIST(script, out->items, added.count + strlen(deleted));
    for (struct view rest = config_list(view_of_string(deleted)), name;
         config_list_next(&rest, &name);)
        if (name.size > 0)
            out->items[out->count++] = (configs_change){name, CONFIGS_DELETE, .value = VIEW_EMPTY};
    for (uint32_t i = 0; i < added.count; i++)
        out->items[out->count++] =
            (configs_change){added.items[i].name, CONFIGS_SET, .value = added.items[i].value};
    if (out->count == 0)
        (void)cli_fail(script->cli, CLI_USAGE,
                       "--alter needs --add-config, --add-config-file or --delete-config");
    return out->count > 0;
}

/* ---- --describe ------------------------------------------------------------------------------ */

struct names {
    struct view *items;
    size_t count;
};

static int compare_names(const void *a, const void *b)
{
    return view_compare(*(const struct view *)a, *(const struct view *)b);
}

/* The groups or subscriptions that have configs, as far as the cluster tells, and all other groups.
 */
static bool list_resources(struct script *script, enum configs_type type, struct names *out)
{
    struct group_list groups = {0};
    int8_t code = (int8_t)type;
    struct list_config_resources_request request = {.resource_types.items = &code,
                                                    .resource_types.count = 1};
    struct talk_question question = {&wire_list_config_resources_request, &request, 1, NULL};
    if (type == CONFIGS_GROUP && !group_list(&script->talk, &groups)) return false;
    const struct list_config_resources_response *response =
        type == CONFIGS_GROUP ? talk_try(&script->talk, TALK_ANY, &question)
                              : talk_require(&script->talk, TALK_ANY, NULL, &question);
    int32_t listed = response != NULL ? MAX(response->config_resources.count, 0) : 0;
    SCRIPT_LIST(script, out->items, groups.count + (size_t)listed);
    for (size_t i = 0; i < groups.count; i++)
        out->items[out->count++] = groups.items[i].group_id;
    for (int32_t i = 0; i < listed; i++)
        if (response->config_resources.items[i].resource_type == code)
            out->items[out->count++] = response->config_resources.items[i].resource_name;
    qsort(out->items, out->count, sizeof(*out->items), compare_names);
    return response != NULL || type == CONFIGS_GROUP;
}

static bool list_entities(struct script *script, const struct entity_type *type, struct names *out)
{
    const struct metadata_response *metadata = script->talk.metadata;
    if (type->resource != CONFIGS_TOPIC && !is_of_broker(type))
        return list_resources(script, type->resource, out);
    SCRIPT_LIST(script, out->items, MAX(metadata->topics.count, metadata->brokers.count) + 1);
    for (int32_t i = 0; !is_of_broker(type) && i < metadata->topics.count; i++)
        out->items[out->count++] = metadata->topics.items[i].name;
    for (int32_t i = 0; is_of_broker(type) && i < metadata->brokers.count; i++)
        out->items[out->count++] =
            view_of_string(script_format(script, "%d", metadata->brokers.items[i].node_id));
    if (is_of_broker(type)) out->items[out->count++] = VIEW("");
    return true;
}

static void put_entry(struct script *script, const configs_entry *entry)
{
    out_format(script->out, "  %s=%s sensitive=%s synonyms={", script_shown(script, entry->name),
               script_shown(script, entry->value), entry->is_sensitive ? "true" : "false");
    for (int32_t i = 0; i < entry->synonyms.count; i++) {
        const struct describe_configs_response_describe_configs_synonym *synonym =
            &entry->synonyms.items[i];
        out_format(script->out, "%s%s:%s=%s", i > 0 ? ", " : "",
                   configs_source_name(&(configs_entry){.config_source = synonym->source}),
                   script_shown(script, synonym->name), script_shown(script, synonym->value));
    }
    out_text(script->out, "}\n");
}

static int describe_one(struct script *script, const struct entity_type *type, struct view name)
{
    bool all = script_has(script, "all");
    const char *source = name.size > 0 ? type->source : DEFAULT_SOURCE;
    struct configs configs;
    if (name.size == 0)
        out_format(script->out, "Default configs for %s in the cluster are:\n", type->name);
    else
        out_format(script->out, "%s configs for %s %s are:\n", all ? "All" : "Dynamic",
                   singular(script, type), script_shown(script, name));
    if (!configs_describe_synonyms(
            &script->talk, (struct configs_resource){type->resource, script_string(script, name)},
            &configs))
        return CLI_FAILED;
    for (size_t i = 0; i < configs.count; i++)
        if (all || strcmp(configs_source_name(&configs.items[i]), source) == 0)
            put_entry(script, &configs.items[i]);
    return CLI_OK;
}

static int describe(struct script *script, const struct entity_type *type, const char *name)
{
    struct names names = {0};
    bool found = false;
    if (name != NULL && script_has(script, "all"))
        return describe_one(script, type, view_of_string(name));
    if (!list_entities(script, type, &names)) return CLI_FAILED;
    for (size_t i = 0; i < names.count; i++) {
        if ((name != NULL && !view_is(names.items[i], name)) ||
            (i > 0 && view_equal(names.items[i], names.items[i - 1])))
            continue;
        if (describe_one(script, type, names.items[i]) != CLI_OK) return CLI_FAILED;
        found = true;
    }
    if (name != NULL && !found)
        out_format(script->out, "The %s '%s' doesn't exist and doesn't have dynamic config.\n",
                   singular(script, type), name);
    return CLI_OK;
}

/* ---- --alter --------------------------------------------------------------------------------- */

struct alteration {
    struct entity_changes changes;
    const char *source;
};

/* A broker may print a number or a list in another way than it was given. */
static bool is_same_value(struct view given, struct view shown)
{
    double a, b;
    if (config_parse_double(given, &a) && config_parse_double(shown, &b)) return a == b;
    struct view left = config_list(given), right = config_list(shown), one, other;
    while (config_list_next(&left, &one))
        if (!config_list_next(&right, &other) || one.size != other.size ||
            (one.size > 0 &&
             strncasecmp((const char *)one.data, (const char *)other.data, one.size) != 0))
            return false;
    return !config_list_next(&right, &other);
}

static bool shows_configs(const void *answer, const void *context)
{
    const struct describe_configs_response *response = answer;
    const struct alteration *alteration = context;
    for (int32_t i = 0; response->results.count == 1 && i < response->results.items->configs.count;
         i++) {
        const configs_entry *entry = &response->results.items->configs.items[i];
        bool is_set = strcmp(configs_source_name(entry), alteration->source) == 0;
        for (int32_t c = 0; c < alteration->changes.count; c++) {
            const configs_change *change = &alteration->changes.items[c];
            if (!view_equal(change->name, entry->name)) continue;
            if (is_set != (change->config_operation == CONFIGS_SET)) return false;
            if (is_set && !entry->value.null && !is_same_value(change->value, entry->value))
                return false;
        }
    }
    return true;
}

/* The default of brokers lists only the configs that are set. */
static bool shows_defaults(const void *answer, const void *context)
{
    const struct describe_configs_response *response = answer;
    const struct alteration *alteration = context;
    int32_t missing = 0;
    if (response->results.count != 1 || response->results.items->error_code != KAFKA_NONE)
        return true;
    for (int32_t c = 0; c < alteration->changes.count; c++) {
        const configs_change *change = &alteration->changes.items[c];
        missing += change->config_operation == CONFIGS_SET;
        for (int32_t i = 0; i < response->results.items->configs.count; i++)
            missing -= view_equal(response->results.items->configs.items[i].name, change->name);
    }
    return missing <= 0 && shows_configs(answer, context);
}

static int alter(struct script *script,
                 const struct entity_type *type,
                 const char *name,
                 struct entity_changes changes)
{
    struct alteration alteration = {changes, *name != '\0' ? type->source : DEFAULT_SOURCE};
    struct describe_configs_request_describe_configs_resource resource = {
        .resource_type = (int8_t)type->resource,
        .resource_name = view_of_string(name),
        .configuration_keys.count = -1};
    struct describe_configs_request request = {.resources.items = &resource, .resources.count = 1};
    if (!configs_alter(&script->talk, (struct configs_resource){type->resource, name},
                       changes.items, changes.count))
        return CLI_FAILED;
    if (type->resource == CONFIGS_BROKER_LOGGER)
        return CLI_OK; /* The broker itself has set them. */
    script_await(script, (struct script_check){
                             .question = {&wire_describe_configs_request, &request, 4, NULL},
                             .is_applied = *name != '\0' ? shows_configs : shows_defaults,
                             .change = &alteration,
                             .broker = is_of_broker(type) ? name : NULL
    });
    return CLI_OK;
}

/* ---- the script ------------------------------------------------------------------------------ */

static int act(struct script *script)
{
    struct entities entities;
    struct entity_changes changes;
    if (read_entities(script, &entities) != CLI_OK) return CLI_USAGE;
    const struct entity_type *type = entities.types[0];
    const char *name = entities.names[0];
    if (script_does(script, "describe"))
        return type->quota_type != NULL ? configs_clients_describe(script, &entities)
                                        : describe(script, type, name);
    if (name == NULL || !read_changes(script, &changes)) return CLI_USAGE;
    int code = type->quota_type != NULL ? configs_clients_alter(script, &entities, changes)
                                        : alter(script, type, name, changes);
    if (code != CLI_OK) return code;
    if (*name != '\0')
        out_format(script->out, "Completed updating config for %s %s.\n", singular(script, type),
                   name);
    else
        out_format(script->out, "Completed updating default config for %s in the cluster.\n",
                   type->name);
    return CLI_OK;
}

static int run(struct script *script)
{
    struct entities entities;
    return read_entities(script, &entities) == CLI_OK ? script_connect(script, NULL, act)
                                                      : CLI_USAGE;
}

static const struct script_option options[] = {
    {"describe",        SCRIPT_ACTION, NULL,       NULL},
    {"alter",           SCRIPT_ACTION, NULL,       NULL},
    {"entity-type",     SCRIPT_VALUES, NULL,       NULL},
    {"entity-name",     SCRIPT_VALUES, NULL,       NULL},
    {"entity-default",  SCRIPT_FLAG,   NULL,       NULL},
    {"all",             SCRIPT_FLAG,   "describe", NULL},
    {"add-config",      SCRIPT_VALUE,  "alter",    NULL},
    {"add-config-file", SCRIPT_VALUE,  "alter",    NULL},
    {"delete-config",   SCRIPT_VALUES, "alter",    NULL},
    {"topic",           SCRIPT_VALUE,  NULL,       NULL},
    {"client",          SCRIPT_VALUE,  NULL,       NULL},
    {"user",            SCRIPT_VALUE,  NULL,       NULL},
    {"broker",          SCRIPT_VALUE,  NULL,       NULL},
    {"broker-logger",   SCRIPT_VALUE,  NULL,       NULL},
    {"ip",              SCRIPT_VALUE,  NULL,       NULL},
    {"client-metrics",  SCRIPT_VALUE,  NULL,       NULL},
    {"group",           SCRIPT_VALUE,  NULL,       NULL},
    {"client-defaults", SCRIPT_FLAG,   NULL,       NULL},
    {"user-defaults",   SCRIPT_FLAG,   NULL,       NULL},
    {"broker-defaults", SCRIPT_FLAG,   NULL,       NULL},
    {"ip-defaults",     SCRIPT_FLAG,   NULL,       NULL},
    {"force",           SCRIPT_FLAG,   NULL,       NULL}, /* The script never asks. */
    {NULL,              SCRIPT_FLAG,   NULL,       NULL},
};

const struct script_command script_configs = {
    .name = "kafka-configs",
    .class_name = "ConfigCommand",
    .instead = "config",
    .options = options,
    .run = run,
};
