/* providers.c - resolves ${PROVIDER:[PATH:]KEY} in configuration values. */
#include "security/providers.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "core/config.h"
#include "security/java_options.h"
#include "security/rewrite.h"
#include "security/sasl/text.h"
#include "sys/file.h"
#include "sys/say.h"

#define PACKAGE        "org.apache.kafka.common.config.provider."
#define ALLOWED        "org.apache.kafka.automatic.config.providers"
#define FILE_MAX_BYTES (1024u * 1024u)

struct variable {
    const struct properties *properties;
    struct arena *arena;
    struct view provider;
    struct view path, key; /* Followed by NUL. */
    struct view value;
};

#define MESSAGE(v, ...) sasl_string(sasl_format((v)->arena, __VA_ARGS__))

static struct view setting(const struct variable *v, const char *suffix)
{
    const struct property *property =
        properties_find(v->properties, sasl_format(v->arena, "config.providers.%.*s.%s",
                                                   SASL_ARG(v->provider), suffix));
    return property == NULL ? VIEW_NULL : config_trim(property->value);
}

/* Compares real paths, so that neither ".." nor a symbolic link leads outside. */
static bool path_allowed(const struct variable *v, const char *real)
{
    struct view rest = config_list(setting(v, "param.allowed.paths")), item;
    if (rest.null) return true;
    while (config_list_next(&rest, &item)) {
        char root[PATH_MAX];
        struct view below = view_of_string(real);
        if (realpath(sasl_string(sasl_copy(v->arena, item)), root) != NULL &&
            sasl_skip(&below, root) && (below.size == 0 || below.data[0] == '/' || root[1] == '\0'))
            return true;
    }
    return false;
}

static const char *read_file(struct variable *v, const char *path)
{
    char real[PATH_MAX];
    int error = realpath(path, real) == NULL ? -errno : 0;
    if (error == 0 && !path_allowed(v, real))
        return MESSAGE(v, "%s is outside the provider's allowed.paths", path);
    if (error == 0) error = file_read_all(real, FILE_MAX_BYTES, v->arena, &v->value);
    if (error != 0) return MESSAGE(v, "cannot read %s: %s", path, say_errno(error));
    return v->value.size == 0 || sasl_in_range(v->value, 1, 0xff)
               ? NULL
               : MESSAGE(v, "%s has a NUL byte; use UTF-8, not UTF-16", path);
}

static const char *from_file(struct variable *v)
{
    const char *path = sasl_string(v->path), *error = read_file(v, path);
    if (error != NULL) return error;
    struct properties file = {0};
    uint32_t line = 0;
    if (properties_parse(&file, v->value, v->arena, &line) != PROPERTIES_OK)
        return MESSAGE(v, "%s:%u: invalid properties syntax", path, line);
    const struct property *property = properties_find(&file, v->key);
    if (property == NULL) return MESSAGE(v, "%s has no property %s", path, sasl_string(v->key));
    v->value = property->value;
    return NULL;
}

static const char *from_directory(struct variable *v)
{
    if (v->path.size == 0 || sasl_contains(v->key, "/"))
        return "expected ${PROVIDER:DIRECTORY:FILE}";
    return read_file(v, MESSAGE(v, "%s/%s", sasl_string(v->path), sasl_string(v->key)));
}

static const char *from_environment(struct variable *v)
{
    if (v->path.size > 0) return "expected ${PROVIDER:VARIABLE}";
    struct view pattern = setting(v, "param.allowlist.pattern");
    if (!pattern.null) {
        char error[256];
        struct rewrite *allowlist = rewrite_new(pattern, VIEW(""), error, sizeof(error));
        if (allowlist == NULL) return MESSAGE(v, "the provider's allowlist.pattern: %s", error);
        bool allowed = rewrite_matches(allowlist, v->key);
        (void)rewrite_free(allowlist);
        if (!allowed)
            return MESSAGE(v, "%s does not match the provider's allowlist.pattern",
                           sasl_string(v->key));
    }
    v->value = view_of_string(getenv(sasl_string(v->key)));
    return v->value.null ? MESSAGE(v, "the environment variable %s is not set", sasl_string(v->key))
                         : NULL;
}

static const char *resolve(struct variable *v)
{
    struct view class = setting(v, "class"), allowed = java_options_property(v->arena, ALLOWED);
    if (!allowed.null && !config_list_has(allowed, class))
        return "the provider's class is not listed in " ALLOWED " of KAFKA_OPTS";
    if (view_is(class, PACKAGE "FileConfigProvider")) return from_file(v);
    if (view_is(class, PACKAGE "DirectoryConfigProvider")) return from_directory(v);
    if (view_is(class, PACKAGE "EnvVarConfigProvider")) return from_environment(v);
    return MESSAGE(
        v,
        "config.providers.%.*s.class must be " PACKAGE
        "FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider; Java classes cannot be loaded",
        SASL_ARG(v->provider));
}

/* Removes "{PROVIDER:[PATH:]KEY}" from `*rest`. False: something else follows the '$'. */
static bool parse_variable(struct variable *v, struct view *rest)
{
    struct view after = *rest;
    if (!sasl_skip(&after, "{")) return false;
    struct view inside = sasl_until(&after, '}');
    v->provider = sasl_until(&inside, ':');
    if (after.null || inside.null) return false;
    v->path =
        sasl_copy(v->arena, sasl_contains(inside, ":") ? sasl_until(&inside, ':') : VIEW_EMPTY);
    v->key = sasl_copy(v->arena, inside);
    *rest = after;
    return true;
}

/* What a provider returns is not expanded again. */
static const char *expand(struct variable *v, struct view providers, struct property *property)
{
    const struct config_def *def = config_resolve(CONFIG_BROKER, property->name);
    struct view rest = property->value, done = sasl_until(&rest, '$');
    while (!rest.null) {
        struct view after = rest;
        bool variable = parse_variable(v, &after);
        v->value = VIEW("$");
        if (variable && config_list_has(providers, v->provider)) {
            const char *error = resolve(v);
            if (error != NULL) return error;
            rest = after;
            property->from_provider = true;
        } else if (variable && def != NULL && def->type == CONFIG_PASSWORD) {
            return "has a ${PROVIDER:...} variable whose provider is not in config.providers";
        }
        struct view literal = sasl_until(&rest, '$');
        done = sasl_format(v->arena, "%.*s%.*s%.*s", SASL_ARG(done), SASL_ARG(v->value),
                           SASL_ARG(literal));
    }
    property->value = done;
    return v->arena->failed ? "out of memory" : NULL;
}

const char *providers_resolve(struct properties *properties,
                              struct arena *arena,
                              const struct property **failed)
{
    const struct property *providers = properties_find(properties, VIEW("config.providers"));
    struct variable v = {.properties = properties, .arena = arena};
    for (uint32_t i = 0; i < properties->count; i++) {
        *failed = &properties->items[i];
        if (!sasl_contains(properties->items[i].value, "${")) continue;
        const char *error =
            expand(&v, providers == NULL ? VIEW_NULL : providers->value, &properties->items[i]);
        if (error != NULL) return error;
    }
    return NULL;
}

bool providers_setting(struct view name)
{
    if (!sasl_skip(&name, "config.providers.")) return false;
    (void)sasl_until(&name, '.');
    return view_is(name, "class") || view_is(name, "param.allowed.paths") ||
           view_is(name, "param.allowlist.pattern");
}

const char *providers_validate_dynamic(struct view value)
{
    for (struct view rest = value; (void)sasl_until(&rest, '$'), !rest.null;)
        if (sasl_skip(&rest, "{") && sasl_contains(sasl_until(&rest, '}'), ":") && !rest.null)
            return "config provider variables are resolved only in the configuration file";
    return NULL;
}
