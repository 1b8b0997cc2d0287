/* settings.c - /config and /mode; see settings.h. As in Confluent, a config is inherited as a
 * whole: see registry_config_in_scope(). */
#include "registry/settings.h"

#include <ctype.h>

#include "text/view_text.h"

#define LEVEL       REGISTRY_LEVEL
#define VALUE_BYTES (64u * 1024u)

/* ---- lookups --------------------------------------------------------------------------------- */

static struct view value_of(const struct registry_settings *config, const char *name)
{
    return registry_config_value(config, view_of_string(name));
}

/* As JSON. */
static struct view level_of(const struct registry_call *call,
                            const struct registry_settings *config)
{
    struct view level = value_of(config, LEVEL);
    return level.null ? registry_store_default_level(call->server->process->registry) : level;
}

/* The content of a JSON string; null for anything else. */
const char *registry_unsupported_setting(const struct registry_settings *config)
{
    static const char *const rules[] = {"overrideRuleSet", "defaultRuleSet"};
    for (size_t i = 0; i < ARRAY_SIZE(rules); i++)
        if (value_of(config, rules[i]).size > 2) return rules[i];
    return NULL;
}

void registry_config_of(struct registry_call *call,
                        struct view subject,
                        struct registry_config *out)
{
    const struct registry_settings *config = registry_config_in_scope(call->image, subject);
    *out = (struct registry_config){
        .level = record_json_unquote(&call->scratch, level_of(call, config)),
        .group = record_json_unquote(&call->scratch, value_of(config, "compatibilityGroup")),
        .default_metadata = arena_copy(&call->scratch, value_of(config, "defaultMetadata")),
        .override_metadata = arena_copy(&call->scratch, value_of(config, "overrideMetadata")),
        .lenient = view_is(value_of(config, "compatibilityPolicy"), "\"LENIENT\""),
        .normalize = view_is(value_of(config, "normalize"), "true"),
        .validate = !view_is(value_of(config, "validateNewSchemas"), "false"),
        .validate_fields = view_is(value_of(config, "validateFields"), "true"),
        .unsupported = registry_unsupported_setting(config),
    };
}

static struct view nearest_value(struct registry_call *call, struct view subject, const char *name)
{
    const struct registry_settings *scopes[REGISTRY_SCOPES];
    struct view value = VIEW_NULL;
    registry_scopes(call->image, subject, scopes);
    for (size_t i = 0; i < REGISTRY_SCOPES && value.null; i++)
        value = value_of(scopes[i], name);
    return arena_copy(&call->scratch, value);
}

bool registry_config_merge(struct registry_call *call,
                           struct view subject,
                           struct registry_config *config)
{
    const struct registry_config own = *config;
    config->normalize = view_is(nearest_value(call, subject, "normalize"), "true");
    config->default_metadata = nearest_value(call, subject, "defaultMetadata");
    config->override_metadata = nearest_value(call, subject, "overrideMetadata");
    return config->normalize != own.normalize ||
           config->default_metadata.null != own.default_metadata.null ||
           config->override_metadata.null != own.override_metadata.null;
}

bool registry_follow_alias(struct registry_call *call, struct view *subject)
{
    if (!registry_lock(call)) return false;
    struct view target =
        record_json_alias_of(&call->scratch, registry_find_subject(call->image, *subject));
    registry_unlock(call);
    if (target.null) return !call->scratch.failed;
    struct view path_context = call->context;
    call->context = REGISTRY_DEFAULT_CONTEXT; /* The target is qualified already. */
    bool valid = registry_qualify(call, target, subject);
    call->context = path_context;
    return valid;
}

/* ---- /config --------------------------------------------------------------------------------- */

/* Whether the request is for inherited settings too. */
static bool inherits(const struct registry_call *call)
{
    return call->subject.size == 0 || view_equal(call->subject, REGISTRY_GLOBAL_SCOPE) ||
           registry_flag(call, "defaultToGlobal");
}

bool registry_get_config(struct registry_call *call)
{
    const struct registry_settings *scopes[REGISTRY_SCOPES];
    if (!registry_authorize(call, RIGHT_READ, call->subject) || !registry_lock(call)) return false;
    registry_scopes(call->image, call->subject, scopes);
    if (!inherits(call) && (scopes[0] == NULL || scopes[0]->members == NULL))
        return registry_fail(call, REGISTRY_E_NO_CONFIG,
                             "Subject '%.*s' does not have subject-level compatibility configured",
                             VIEW_ARG(call->subject));
    const struct registry_settings *config = registry_config_in_scope(call->image, call->subject);
    JSON_PUT(&call->json, JSON_OBJECT(NULL), JSON_RAW(LEVEL, level_of(call, config)));
    for (uint32_t i = 0; config != NULL && i < config->member_count; i++) {
        const struct registry_member *member = &config->members[i];
        if (!view_is(member->name, LEVEL) &&
            (config == scopes[0] || !view_is(member->name, "alias")))
            JSON_PUT(&call->json, JSON_KEY(member->name), JSON_RAW(NULL, member->value));
    }
    return true;
}

enum setting_type {
    SETTING_TEXT,
    SETTING_SWITCH,
    SETTING_CHOICE,
    SETTING_METADATA,
    SETTING_ABSENT
};

static const struct setting {
    const char *name;
    enum setting_type type;
    const char *choices;
} settings[] = {
    {"alias",               SETTING_TEXT,     NULL                                      },
    {"normalize",           SETTING_SWITCH,   NULL                                      },
    {"validateFields",      SETTING_SWITCH,   NULL                                      },
    {"validateNewSchemas",  SETTING_SWITCH,   NULL                                      },
    {"validateRules",       SETTING_SWITCH,   NULL                                      },
    {"compatibility",       SETTING_CHOICE,
     "NONE BACKWARD FORWARD FULL BACKWARD_TRANSITIVE FORWARD_TRANSITIVE FULL_TRANSITIVE"},
    {"compatibilityPolicy", SETTING_CHOICE,   "STRICT LENIENT"                          },
    {"compatibilityGroup",  SETTING_TEXT,     NULL                                      },
    {"defaultMetadata",     SETTING_METADATA, NULL                                      },
    {"overrideMetadata",    SETTING_METADATA, NULL                                      },
    {"defaultRuleSet",      SETTING_ABSENT,   NULL                                      },
    {"overrideRuleSet",     SETTING_ABSENT,   NULL                                      },
    {"aliasForDeks",        SETTING_ABSENT,   NULL                                      },
};

/* As JSON; null if it is none of them. */
static struct view choose(struct registry_call *call, const char *choices, struct view given)
{
    for (struct view rest = view_of_string(choices); !rest.null;) {
        struct view choice = view_until(&rest, ' ');
        if (view_is_ignoring_case(given, view_string(view_copy(&call->scratch, choice))))
            return view_format(&call->scratch, "\"%.*s\"", VIEW_ARG(choice));
    }
    return VIEW_NULL;
}

/* `*out` is the value to store; null removes the setting. */
static bool read_setting(struct registry_call *call,
                         const struct setting *setting,
                         struct json_object *value,
                         struct view *out)
{
    *out = VIEW_NULL;
    if (value == NULL) return true;
    *out = record_json_print(value, &call->scratch);
    bool valid = out->size <= VALUE_BYTES;
    switch (setting->type) {
    case SETTING_TEXT: valid = valid && json_object_is_type(value, json_type_string); break;
    case SETTING_SWITCH:
        *out = choose(call, "true false", view_of_string(json_object_get_string(value)));
        valid = out->size > 2;
        if (valid) *out = view_of(out->data + 1, out->size - 2);
        break;
    case SETTING_CHOICE:
        *out = choose(call, setting->choices, view_of_string(json_object_get_string(value)));
        return !out->null ||
               registry_fail(call, REGISTRY_E_INVALID_LEVEL, "Invalid %s; use one of: %s",
                             setting->name, setting->choices);
    case SETTING_METADATA:
        *out = record_json_metadata(value, &call->scratch);
        valid = valid && !out->null;
        if (out->size == 0) *out = VIEW_NULL;
        break;
    case SETTING_ABSENT:
        if (out->size > 2 && !view_is(*out, "false"))
            return registry_fail(call, REGISTRY_E_NOT_PERMITTED,
                                 "Dohle does not support %s; omit it", setting->name);
        if (out->size <= 2) *out = VIEW_NULL;
    }
    return valid || registry_fail(call, REGISTRY_E_BAD_REQUEST,
                                  "%s has the wrong type, or is larger than 64 KiB", setting->name);
}

/* Whoever uses an alias acts on its target, so the target's owner must agree. */
static bool authorize_alias(struct registry_call *call)
{
    struct view alias = record_json_string(call->input, "alias", &call->scratch);
    struct registry_name name = registry_name_split(call->subject);
    if (alias.size == 0) return true;
    call->context = name.context;
    if (!registry_qualify(call, alias, &alias)) return false;
    if (name.local.size == 0 || registry_name_split(alias).local.size == 0)
        return registry_fail(
            call, REGISTRY_E_INVALID_SUBJECT,
            "An alias leads from a subject to a subject, not to or from a context");
    return registry_authorize(call, RIGHT_CONFIGURE, alias);
}

bool registry_put_config(struct registry_call *call)
{
    struct registry_member members[ARRAY_SIZE(settings)];
    struct registry_command command = {
        .verb = REGISTRY_SET_CONFIG, .subject = call->subject, .members = members};
    struct registry_decision decision;
    if (!registry_authorize(call, RIGHT_CONFIGURE, call->subject)) return false;
    for (const struct setting *at = settings; at < settings + ARRAY_SIZE(settings); at++) {
        struct json_object *value = NULL;
        struct registry_member *member = &members[command.member_count];
        if (!json_object_object_get_ex(call->input, at->name, &value)) continue;
        if (!read_setting(call, at, value, &member->value)) return false;
        member->name = view_of_string(strcmp(at->name, "compatibility") == 0 ? LEVEL : at->name);
        command.member_count++;
    }
    if (command.member_count == 0 && json_object_object_get(call->input, LEVEL) != NULL)
        return registry_fail(call, REGISTRY_E_INVALID_LEVEL,
                             "A PUT takes \"compatibility\", not \"" LEVEL "\"");
    if (!authorize_alias(call) || !registry_execute(call, &command, &decision)) return false;
    JSON_PUT(&call->json, JSON_OBJECT(NULL));
    for (uint32_t i = 0; i < decision.member_count; i++) {
        struct view name = decision.members[i].name;
        JSON_PUT(&call->json, JSON_KEY(view_is(name, LEVEL) ? VIEW("compatibility") : name),
                 JSON_RAW(NULL, decision.members[i].value));
    }
    return true;
}

bool registry_delete_config(struct registry_call *call)
{
    struct registry_command command = {.verb = REGISTRY_REMOVE_CONFIG, .subject = call->subject};
    struct registry_decision decision;
    bool has_level = false;
    if (!registry_authorize(call, RIGHT_CONFIGURE, call->subject) ||
        !registry_execute(call, &command, &decision))
        return false;
    JSON_PUT(&call->json, JSON_OBJECT(NULL));
    for (uint32_t i = 0; i < decision.member_count; i++) {
        const struct registry_member *member = &decision.members[i];
        has_level = has_level || view_is(member->name, LEVEL);
        JSON_PUT(&call->json, JSON_KEY(member->name), JSON_RAW(NULL, member->value));
    }
    JSON_PUT(&call->json, JSON_IF(!has_level, JSON_RAW(LEVEL, level_of(call, NULL))));
    return true;
}

/* ---- /mode ----------------------------------------------------------------------------------- */

bool registry_get_mode(struct registry_call *call)
{
    const struct registry_settings *scopes[REGISTRY_SCOPES];
    if (!registry_authorize(call, RIGHT_READ, call->subject) || !registry_lock(call)) return false;
    registry_scopes(call->image, call->subject, scopes);
    if (!inherits(call) && (scopes[0] == NULL || scopes[0]->mode == REGISTRY_MODE_UNSET))
        return registry_fail(call, REGISTRY_E_NO_MODE,
                             "Subject '%.*s' does not have subject-level mode configured",
                             VIEW_ARG(call->subject));
    JSON_ELEMENT(&call->json, JSON_TEXT("mode", record_json_mode_name(registry_mode_in_scope(
                                                    call->image, call->subject))));
    return true;
}

/* A subject's own mode overrides its context's. Unless it only restricts the subject, that needs
 * the right to the cluster. Without that right, READWRITE yields to any later mode of the context.
 */
static bool authorize_mode(struct registry_call *call, struct registry_command *command)
{
    struct registry_name context = {registry_name_split(call->subject).context, VIEW("")};
    struct view scope = registry_name_join(&call->scratch, context);
    bool may_exempt = false;
    if (!registry_authorize(call, RIGHT_CONFIGURE, call->subject)) return false;
    if (command->mode != REGISTRY_READWRITE && command->mode != REGISTRY_IMPORT) return true;
    if (!registry_lock(call)) return false;
    bool frozen = registry_mode_in_scope(call->image, scope) != REGISTRY_READWRITE;
    registry_unlock(call);
    if (frozen || command->mode == REGISTRY_IMPORT)
        return registry_authorize(call, RIGHT_CONFIGURE, VIEW(""));
    if (!registry_probe_cluster_right(call, &may_exempt)) return false;
    command->mode_yields = !may_exempt;
    return true;
}

static bool remove_mode(struct registry_call *call,
                        bool recursive,
                        struct registry_decision *decision)
{
    struct registry_command command = {
        .verb = REGISTRY_REMOVE_MODE, .subject = call->subject, .recursive = recursive};
    return registry_authorize(call, RIGHT_CONFIGURE, call->subject) &&
           registry_execute(call, &command, decision);
}

bool registry_delete_mode(struct registry_call *call)
{
    struct registry_decision decision;
    if (!remove_mode(call, registry_flag(call, "recursive"), &decision)) return false;
    if (decision.mode == REGISTRY_MODE_UNSET && call->subject.size == 0)
        decision.mode = REGISTRY_READWRITE;
    JSON_PUT(&call->json, JSON_OBJECT(NULL));
    if (decision.mode != REGISTRY_MODE_UNSET)
        JSON_PUT(&call->json, JSON_TEXT("mode", record_json_mode_name(decision.mode)));
    return true;
}

/* An explicit null removes the mode. */
bool registry_put_mode(struct registry_call *call)
{
    struct json_object *value = NULL;
    if (json_object_object_get_ex(call->input, "mode", &value) && value == NULL) {
        struct registry_decision removal;
        if (!remove_mode(call, false, &removal)) return false;
        JSON_PUT(&call->json, JSON_OBJECT(NULL));
        return true;
    }
    struct view given = record_json_string(call->input, "mode", &call->scratch);
    uint8_t upper[32];
    uint32_t size = MIN(given.size, (uint32_t)sizeof(upper));
    for (uint32_t i = 0; i < size; i++)
        upper[i] = (uint8_t)toupper(given.data[i]);
    struct registry_command command = {.verb = REGISTRY_SET_MODE,
                                       .subject = call->subject,
                                       .mode = record_json_mode_of(view_of(upper, size)),
                                       .force = registry_flag(call, "force")};
    struct registry_decision decision;
    if (command.mode == REGISTRY_MODE_UNSET || command.mode == REGISTRY_FORWARD)
        return registry_fail(call, REGISTRY_E_INVALID_MODE,
                             "Invalid mode; use READWRITE, READONLY, READONLY_OVERRIDE or IMPORT");
    if (!authorize_mode(call, &command) || !registry_execute(call, &command, &decision))
        return false;
    JSON_ELEMENT(&call->json, JSON_STRING("mode", given));
    return true;
}
