/* providers.c - resolves ${PROVIDER:[PATH:]KEY} in configuration values. */
#include "security/providers.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "security/java_options.h"
#include "security/rewrite.h"
#include "sys/file.h"
#include "sys/say.h"
#include "text/out.h"
#include "text/text_file.h"
#include "text/view_text.h"

#define PACKAGE        "org.apache.kafka.common.config.provider."
#define ALLOWED        "org.apache.kafka.automatic.config.providers"
#define FILE_MAX_BYTES (1024u * 1024u)

/* For one dynamic config, which is resolved on an event loop. */
#define DYNAMIC_VARIABLES_MAX  256u
#define DYNAMIC_READ_MAX_BYTES (4u * FILE_MAX_BYTES)

struct variable {
    config_lookup *lookup;
    void *context;
    bool dynamic;
    uint32_t count, read_bytes; /* So far. */
    bool after_mark;            /* A byte order mark preceded a property that was read. */
    struct arena *arena;
    struct view provider;
    struct view path, key; /* Followed by NUL. */
    struct view value;
};

#define MESSAGE(v, ...) view_string(view_format((v)->arena, __VA_ARGS__))

static struct view setting(const struct variable *v, const char *suffix)
{
    struct view value = v->lookup(v->context, view_format(v->arena, "config.providers.%.*s.%s",
                                                          VIEW_ARG(v->provider), suffix));
    return value.null ? value : config_trim(value);
}

/* Compares real paths, so that neither ".." nor a symbolic link leads outside. */
static bool path_allowed(const struct variable *v, const char *real)
{
    struct view rest = config_list(setting(v, "param.allowed.paths")), item;
    if (rest.null) return !v->dynamic;
    while (config_list_next(&rest, &item)) {
        char root[PATH_MAX];
        struct view below = view_of_string(real);
        if (realpath(view_string(view_copy(v->arena, item)), root) != NULL &&
            view_skip(&below, root) && (below.size == 0 || below.data[0] == '/' || root[1] == '\0'))
            return true;
    }
    return false;
}

static const char *read_file(struct variable *v, const char *path)
{
    char real[PATH_MAX];
    int error = realpath(path, real) == NULL ? -errno : 0;
    bool allowed = error == 0 && path_allowed(v, real);
    if (v->dynamic && !allowed) /* One message, so that a client cannot probe for files. */
        return MESSAGE(v, "%s does not exist or is outside the provider's allowed.paths", path);
    if (error == 0 && !allowed)
        return MESSAGE(v, "%s is outside the provider's allowed.paths", path);
    if (error == 0) error = file_read_all(real, FILE_MAX_BYTES, v->arena, &v->value);
    if (error != 0) return MESSAGE(v, "cannot read %s: %s", path, say_errno(error));
    v->read_bytes += v->value.size;
    return text_file_is_text(v->value) ? NULL : MESSAGE(v, "%s: " TEXT_FILE_PROBLEM, path);
}

static const char *from_file(struct variable *v)
{
    const char *path = view_string(v->path), *error = read_file(v, path);
    if (error != NULL) return error;
    struct properties file = {0};
    uint32_t line = 0;
    if (properties_parse(&file, v->value, v->arena, &line) != PROPERTIES_OK)
        return MESSAGE(v, "%s:%u: invalid properties syntax", path, line);
    const struct property *property = properties_find(&file, v->key);
    if (property == NULL) return MESSAGE(v, "%s has no property %s", path, view_string(v->key));
    v->value = property->value;
    v->after_mark |= property->after_mark;
    return NULL;
}

static const char *from_directory(struct variable *v)
{
    if (v->path.size == 0 || view_contains(v->key, "/"))
        return "expected ${PROVIDER:DIRECTORY:FILE}";
    return read_file(v, MESSAGE(v, "%s/%s", view_string(v->path), view_string(v->key)));
}

static const char *from_environment(struct variable *v)
{
    if (v->path.size > 0) return "expected ${PROVIDER:VARIABLE}";
    struct view pattern = setting(v, "param.allowlist.pattern");
    if (!pattern.null) {
        char error[256];
        struct rewrite *allowlist = rewrite_new(pattern, VIEW(""), false, error, sizeof(error));
        if (allowlist == NULL) return MESSAGE(v, "the provider's allowlist.pattern: %s", error);
        bool allowed = rewrite_matches(allowlist, v->key);
        (void)rewrite_free(allowlist);
        if (!allowed)
            return MESSAGE(v, "%s does not match the provider's allowlist.pattern",
                           view_string(v->key));
    }
    v->value = view_of_string(getenv(view_string(v->key)));
    return v->value.null ? MESSAGE(v, "the environment variable %s is not set", view_string(v->key))
                         : NULL;
}

static const char *validate_dynamic(const struct variable *v, struct view class)
{
    const char *allowlist = view_is(class, PACKAGE "EnvVarConfigProvider")
                                ? "param.allowlist.pattern"
                                : "param.allowed.paths";
    if (v->count >= DYNAMIC_VARIABLES_MAX || v->read_bytes >= DYNAMIC_READ_MAX_BYTES)
        return "a dynamic config can have at most 256 variables, which read at most 4 MiB";
    if (!view_in_range(view_format(v->arena, "%.*s:%.*s", VIEW_ARG(v->path), VIEW_ARG(v->key)), ' ',
                       0xff))
        return "a variable has a control character";
    if (setting(v, allowlist).size > 0) return NULL;
    return MESSAGE(
        v,
        "config provider variables in dynamic configs need config.providers.%.*s.%s in the configuration file",
        VIEW_ARG(v->provider), allowlist);
}

static const char *resolve(struct variable *v)
{
    struct view class = setting(v, "class"), allowed = java_options_property(v->arena, ALLOWED);
    if (!allowed.null && !config_list_has(allowed, class))
        return "the provider's class is not listed in " ALLOWED " of KAFKA_OPTS";
    const char *error = v->dynamic ? validate_dynamic(v, class) : NULL;
    if (error != NULL) return error;
    v->count++;
    if (view_is(class, PACKAGE "FileConfigProvider")) return from_file(v);
    if (view_is(class, PACKAGE "DirectoryConfigProvider")) return from_directory(v);
    if (view_is(class, PACKAGE "EnvVarConfigProvider")) return from_environment(v);
    return MESSAGE(
        v,
        "config.providers.%.*s.class must be " PACKAGE
        "FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider; Java classes cannot be loaded",
        VIEW_ARG(v->provider));
}

/* Removes "{PROVIDER:[PATH:]KEY}" from `*rest`. False: something else follows the '$'. */
static bool parse_variable(struct variable *v, struct view *rest)
{
    struct view after = *rest;
    if (!view_skip(&after, "{")) return false;
    struct view inside = view_until(&after, '}');
    v->provider = view_until(&inside, ':');
    if (after.null || inside.null) return false;
    v->path =
        view_copy(v->arena, view_contains(inside, ":") ? view_until(&inside, ':') : VIEW_EMPTY);
    v->key = view_copy(v->arena, inside);
    *rest = after;
    return true;
}

/* Removes the variable that follows a '$' from `*rest` and sets `v->value`, to "$" if there is
 * none. */
static const char *expand_one(struct variable *v, struct view *rest, bool password)
{
    struct view after = *rest;
    v->value = VIEW("$");
    if (!parse_variable(v, &after)) return NULL;
    if (config_list_has(v->lookup(v->context, VIEW("config.providers")), v->provider)) {
        *rest = after;
        return resolve(v);
    }
    if (v->dynamic)
        return "config provider variables need their provider in config.providers of the configuration file";
    return password ? "has a ${PROVIDER:...} variable whose provider is not in config.providers"
                    : NULL;
}

/* What a provider returns is not expanded again. */
static const char *expand(struct variable *v, struct view *value, bool password)
{
    const char *error = NULL;
    struct out out;
    out_init(&out, v->arena->mem);
    for (struct view rest = *value; error == NULL;) {
        struct view literal = view_until(&rest, '$');
        out_format(&out, "%.*s", VIEW_ARG(literal));
        if (rest.null) break;
        error = expand_one(v, &rest, password);
        if (error == NULL) out_format(&out, "%.*s", VIEW_ARG(v->value));
    }
    if (error == NULL)
        *value = out.size_bytes == 0 ? VIEW("") : view_copy(v->arena, out_so_far(&out));
    if (out.failed || v->arena->failed) error = "out of memory";
    out_free(&out);
    return error;
}

static struct view find_property(void *context, struct view name)
{
    const struct property *property = properties_find(context, name);
    return property == NULL ? VIEW_NULL : property->value;
}

const char *providers_resolve(struct properties *properties,
                              struct arena *arena,
                              const struct property **failed)
{
    for (uint32_t i = 0; i < properties->count; i++) {
        struct property *property = &properties->items[i];
        *failed = property;
        if (!view_contains(property->value, "${")) continue;
        struct variable v = {.lookup = find_property, .context = properties, .arena = arena};
        const struct config_def *def = config_resolve(CONFIG_BROKER, property->name);
        const char *error =
            expand(&v, &property->value, def != NULL && def->type == CONFIG_PASSWORD);
        if (error != NULL) return error;
        property->from_provider = v.count > 0;
        property->after_mark |= v.after_mark;
    }
    return NULL;
}

const char *providers_resolve_again(config_lookup *lookup,
                                    void *context,
                                    struct arena *arena,
                                    struct view *value)
{
    return expand(&(struct variable){.lookup = lookup, .context = context, .arena = arena}, value,
                  false);
}

const char *providers_resolve_dynamic(config_lookup *lookup,
                                      void *context,
                                      struct arena *arena,
                                      struct view *value)
{
    struct variable v = {.lookup = lookup, .context = context, .dynamic = true, .arena = arena};
    if (!view_in_range(*value, 1, 0xff)) return "the value has a NUL byte";
    return expand(&v, value, true);
}

bool providers_setting(struct view name)
{
    if (!view_skip(&name, "config.providers.")) return false;
    (void)view_until(&name, '.');
    return view_is(name, "class") || view_is(name, "param.allowed.paths") ||
           view_is(name, "param.allowlist.pattern");
}

bool providers_has_variable(struct view value)
{
    for (struct view rest = value; (void)view_until(&rest, '$'), !rest.null;)
        if (view_skip(&rest, "{") && view_contains(view_until(&rest, '}'), ":") && !rest.null)
            return true;
    return false;
}
