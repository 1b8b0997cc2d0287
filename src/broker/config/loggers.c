/* loggers.c - see loggers.h. A level applies to this process until it exits; it is not stored. */
#include "broker/config/loggers.h"

#include "broker/security/auth.h"
#include "core/config.h"
#include "core/join.h"
#include "core/names.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"

enum logger_op { LOGGER_SET, LOGGER_DELETE, LOGGER_APPEND, LOGGER_SUBTRACT };

#define CONFIG_OF   incremental_alter_configs_request_alterable_config
#define RESOURCE_OF incremental_alter_configs_request_alter_configs_resource
#define ANSWER_OF   incremental_alter_configs_response_alter_configs_resource_response

/* Kafka's names, by enum say_level. */
static const char *const level_names[] = {"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"};

const char *loggers_level_name(enum say_level level)
{
    assert(level < ARRAY_SIZE(level_names));
    return level_names[level];
}

bool loggers_own_id(const struct request *request, struct view name)
{
    int64_t id = -1;
    return name.size > 0 && !config_spaced(name) && config_parse_int64(name, &id) &&
           id == node_of(request->shard)->options.node_id;
}

static bool level_of(struct view text, enum say_level *out)
{
    for (uint32_t i = 0; i < ARRAY_SIZE(level_names); i++) {
        if (!view_is(text, level_names[i])) continue;
        *out = (enum say_level)i;
        return true;
    }
    return false;
}

static bool area_of(struct view text, enum say_area *out)
{
    for (uint32_t i = 0; i < SAY_AREAS; i++) {
        if (!view_is(text, say_area_name((enum say_area)i))) continue;
        *out = (enum say_area)i;
        return true;
    }
    return false;
}

/* ---- one resource ---------------------------------------------------------------------------- */

static int16_t refuse(struct ANSWER_OF *out, int16_t error, struct view why)
{
    out->error_code = error;
    out->error_message = why;
    return error;
}

/* What is wrong with the whole of it, before its loggers are looked at. False: no memory. */
static bool check_shape(struct request *request,
                        const struct RESOURCE_OF *in,
                        struct ANSWER_OF *out)
{
    struct names names;
    uint32_t count = (uint32_t)MAX(in->configs.count, 0);
    if (!names_init(&names, &request->arena, count, io_random(request->shard->io, IO_RANDOM_HASH)))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        const struct CONFIG_OF *config = &in->configs.items[i];
        if (names_see(&names, config->name) > 1)
            refuse(out, KAFKA_INVALID_REQUEST, VIEW("duplicate logger name"));
        else if (config->value.null && config->config_operation != LOGGER_DELETE)
            refuse(out, KAFKA_INVALID_REQUEST, VIEW("the log level must not be null"));
    }
    return true;
}

static int16_t check_config(struct request *request,
                            const struct CONFIG_OF *in,
                            struct ANSWER_OF *out)
{
    enum say_area area;
    enum say_level level;
    struct arena *arena = &request->arena;
    if (in->config_operation != LOGGER_SET && in->config_operation != LOGGER_DELETE)
        return refuse(out, KAFKA_INVALID_REQUEST,
                      VIEW("only SET and DELETE are allowed for a log level"));
    if (!area_of(in->name, &area))
        return refuse(out, KAFKA_INVALID_CONFIG,
                      JOIN(arena, VIEW("unknown logger \""), in->name,
                           VIEW("\"; describe this resource to list the loggers")));
    if (in->config_operation == LOGGER_SET && !level_of(in->value, &level))
        return refuse(
            out, KAFKA_INVALID_CONFIG,
            JOIN(arena, VIEW("\""), in->value,
                 VIEW("\" is not a log level; use one of TRACE, DEBUG, INFO, WARN, ERROR, FATAL")));
    if (in->config_operation == LOGGER_DELETE && area == SAY_IN_ROOT)
        return refuse(out, KAFKA_INVALID_REQUEST, VIEW("the root log level cannot be deleted"));
    return KAFKA_NONE;
}

static void apply_config(struct node *node, const struct CONFIG_OF *in)
{
    enum say_area area;
    enum say_level level;
    if (!area_of(in->name, &area)) return;
    if (in->config_operation == LOGGER_DELETE)
        say_unset(node->say->levels, area);
    else if (level_of(in->value, &level))
        say_set(node->say->levels, area, level);
    say(node->say, SAY_INFO, SAY_IN_CONFIG, "log level of %s set to %s", say_area_name(area),
        loggers_level_name(say_level_of(node->say, area)));
}

bool loggers_alter(struct request *request,
                   const struct RESOURCE_OF *in,
                   bool once,
                   struct ANSWER_OF *out)
{
    const struct incremental_alter_configs_request *all = request->message;
    struct node *node = node_of(request->shard);
    wire_struct_defaults(
        &wire_incremental_alter_configs_response_alter_configs_resource_response_shape, out);
    out->error_message = VIEW_NULL;
    out->resource_type = in->resource_type;
    out->resource_name = in->resource_name;
    if (!once)
        refuse(out, KAFKA_INVALID_REQUEST, VIEW("duplicate resource"));
    else if (!check_shape(request, in, out))
        return false;
    enum auth_operation needed =
        request->listener->kind == WIRE_CONTROLLER ? AUTH_CLUSTER_ACTION : AUTH_ALTER_CONFIGS;
    if (out->error_code == KAFKA_NONE &&
        !auth_allows(request, needed, AUTH_CLUSTER, AUTH_CLUSTER_NAME))
        refuse(out, KAFKA_CLUSTER_AUTHORIZATION_FAILED, VIEW_NULL);
    if (out->error_code == KAFKA_NONE && !loggers_own_id(request, in->resource_name))
        refuse(out, KAFKA_INVALID_REQUEST,
               broker_text(request, "unexpected node id, expected %d", node->options.node_id));
    for (int32_t i = 0; i < in->configs.count && out->error_code == KAFKA_NONE; i++)
        (void)check_config(request, &in->configs.items[i], out);
    if (out->error_code != KAFKA_NONE) request_error(request, out->error_code);
    for (int32_t i = 0; i < in->configs.count; i++)
        if (out->error_code == KAFKA_NONE && !all->validate_only)
            apply_config(node, &in->configs.items[i]);
    return true;
}
