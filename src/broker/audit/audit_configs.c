/* audit_configs.c - the audit lines of changes to configs and log levels. */
#include "broker/audit/audit_writer.h"
#include "core/config.h"
#include "gen/alter_configs_request.h"
#include "gen/alter_configs_response.h"
#include "gen/config_record.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"

#define OPERATION_APPEND 2 /* SUBTRACT follows. */

static const struct resource {
    int8_t type;
    enum config_scope scope;
    const char *field;
} resources[] = {
    {IMAGE_RESOURCE_TOPIC,          CONFIG_TOPIC,          "topic"         },
    {IMAGE_RESOURCE_BROKER,         CONFIG_BROKER,         "broker"        },
    {IMAGE_RESOURCE_BROKER_LOGGER,  CONFIG_BROKER,         "broker-logger" },
    {IMAGE_RESOURCE_CLIENT_METRICS, CONFIG_CLIENT_METRICS, "client-metrics"},
    {IMAGE_RESOURCE_GROUP,          CONFIG_GROUP,          "group"         },
    {0,                             CONFIG_BROKER,         "resource"      },
};

static const struct resource *resource_of(int8_t type)
{
    const struct resource *resource = resources;
    while (resource->type != type && resource->type != 0)
        resource++;
    return resource;
}

/* A refused value can be anything, and so can a broker's free text, such as a URL with a login. */
static bool is_public(const struct audit_config *config, int16_t outcome)
{
    double number;
    if (outcome != KAFKA_NONE) return false;
    if (config->resource_type == IMAGE_RESOURCE_BROKER_LOGGER) return true;
    const struct config_def *def =
        config_resolve(resource_of(config->resource_type)->scope, config->name);
    if (def == NULL || def->type == CONFIG_PASSWORD) return false;
    if (def->scope != CONFIG_BROKER || def->values != NULL || def->type == CONFIG_BOOLEAN)
        return true;
    return def->type >= CONFIG_INT && def->type <= CONFIG_DOUBLE &&
           config_parse_double(config->value, &number);
}

static void put_config(struct audit_line *line, const struct audit_config *config, int16_t outcome)
{
    audit_line_field(line, config->verb, config->name);
    if (config->value.null) return;
    audit_line_format(line, "=");
    audit_line_value(line, is_public(config, outcome) ? config->value : VIEW("[hidden]"));
}

void audit_config(struct audit_writer *w, const struct audit_config *config)
{
    audit_detail(w);
    put_config(&w->line, config, w->outcome);
}

static void put_resource(struct audit_line *line, int8_t type, struct view name)
{
    audit_line_field(line, resource_of(type)->field, name.size > 0 ? name : VIEW("<default>"));
}

static bool begin_resource(struct audit_writer *w, int8_t type, struct view name)
{
    /* A silent logger counts no failures. */
    if (!say_on(&w->log, SAY_INFO, SAY_IN_AUDIT) || !audit_begin(w, audit_outcome(w, name, type)))
        return false;
    put_resource(&w->line, type, name);
    return true;
}

void audit_alter_configs(struct audit_writer *w, const void *request, const void *response)
{
    const struct alter_configs_request *in = request;
    const struct alter_configs_response *out = response;
    if (in->validate_only) return;
    audit_foreach (result, out->responses)
        audit_result(w, result->resource_name, result->resource_type, result->error_code);
    audit_foreach (resource, in->resources) {
        if (!begin_resource(w, resource->resource_type, resource->resource_name)) continue;
        audit_foreach (config, resource->configs)
            audit_config(w, &(struct audit_config){resource->resource_type, "set", config->name,
                                                   config->value});
    }
}

static bool sets_audit_level(const struct incremental_alter_configs_request *in)
{
    audit_foreach (resource, in->resources)
        audit_foreach (config, resource->configs)
            if (resource->resource_type == IMAGE_RESOURCE_BROKER_LOGGER &&
                (view_is(config->name, "audit") || view_is(config->name, "root")))
                return true;
    return false;
}

void audit_incremental_alter_configs(struct audit_writer *w,
                                     const void *request,
                                     const void *response)
{
    const struct incremental_alter_configs_request *in = request;
    const struct incremental_alter_configs_response *out = response;
    static const char *const verbs[] = {"set", "delete", "append", "subtract", "invalid"};
    if (in->validate_only) return;
    if (sets_audit_level(in)) w->log.levels = NULL; /* Nobody turns the trail off unseen. */
    audit_foreach (result, out->responses)
        audit_result(w, result->resource_name, result->resource_type, result->error_code);
    audit_foreach (resource, in->resources) {
        if (!begin_resource(w, resource->resource_type, resource->resource_name)) continue;
        audit_foreach (config, resource->configs) {
            const char *verb = verbs[MIN((uint8_t)config->config_operation, ARRAY_SIZE(verbs) - 1)];
            struct view value = strcmp(verb, "delete") == 0 ? VIEW_NULL : config->value;
            audit_config(
                w, &(struct audit_config){resource->resource_type, verb, config->name, value});
        }
    }
}

/* ---- effects --------------------------------------------------------------------------------- */

enum audit_unnamed_configs audit_unnamed_configs(const struct request *request)
{
    if (request->api->key == API_CREATE_TOPICS) return AUDIT_UNNAMED_NONE;
    if (request->api->key == API_ALTER_CONFIGS) return AUDIT_UNNAMED_DELETIONS;
    if (request->api->key != API_INCREMENTAL_ALTER_CONFIGS) return AUDIT_UNNAMED_ALL;
    const struct incremental_alter_configs_request *in = request->message;
    audit_foreach (resource, in->resources)
        audit_foreach (config, resource->configs)
            if (config->config_operation >= OPERATION_APPEND) return AUDIT_UNNAMED_LISTS;
    return AUDIT_UNNAMED_NONE;
}

static bool is_unnamed(const struct config_record *record, enum audit_unnamed_configs unnamed)
{
    if (unnamed == AUDIT_UNNAMED_DELETIONS) return record->value.null;
    if (unnamed != AUDIT_UNNAMED_LISTS) return unnamed == AUDIT_UNNAMED_ALL;
    const struct config_def *def =
        config_resolve(resource_of(record->resource_type)->scope, record->name);
    return def != NULL && def->type == CONFIG_LIST;
}

void audit_config_effect(struct audit_line *out,
                         const struct config_record *record,
                         enum audit_unnamed_configs unnamed)
{
    if (!is_unnamed(record, unnamed)) return;
    struct audit_config config = {record->resource_type, record->value.null ? "delete" : "set",
                                  record->name, record->value};
    put_resource(out, record->resource_type, record->resource_name);
    put_config(out, &config, KAFKA_NONE);
}
