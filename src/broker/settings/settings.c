/* settings.c - see settings.h. */
#include "broker/settings/settings.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/utf8.h"
#include "core/config.h"
#include "security/java_options.h"
#include "security/providers.h"
#include "text/text_file.h"

/* With no file and no --data: here, where the user sees it, and not under /tmp. */
#define SETTINGS_DATA_DIR "dohle-data"

/* ---- saying what is wrong -------------------------------------------------------------------- */

/* "server.properties:12: " or "--set: ". */
static void place(const struct settings *settings,
                  const struct property *property,
                  char *out,
                  size_t size)
{
    if (property == NULL)
        out[0] = '\0';
    else if (property->line == 0)
        (void)snprintf(out, size, "--set: ");
    else
        (void)snprintf(out, size, "%s:%u: ", settings->file, property->line);
}

/* Every line is a valid property, including the rest of a JAAS entry, key or password that lost
 * its continuation backslash. So an unknown name is shown only if it looks like a setting. */
static bool name_quotable(const struct property *property)
{
    const char *name = (const char *)property->name.data;
    if (!config_name_quotable(property->name)) return false;
    return property->assigned && (property->line == 0 || strchr(name, '.') != NULL);
}

void settings_report(struct settings *settings,
                     enum say_level level,
                     const struct property *property,
                     const char *format,
                     ...)
{
    char message[512], where[512], name[128] = "[hidden]", value[256];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(message, sizeof(message), format, list);
    va_end(list);
    if (level == SAY_ERROR) settings->wrong = true;
    place(settings, property, where, sizeof(where));
    const struct config_def *def = config_resolve(CONFIG_BROKER, property->name);
    if (def != NULL || name_quotable(property)) (void)say_bytes(property->name, name, sizeof(name));
    if (level == SAY_ERROR && !property->from_provider && config_quotable(def, property->value))
        say(settings->say, level, SAY_IN_CONFIG, "%s%s = \"%s\": %s", where, name,
            say_bytes(property->value, value, sizeof(value)), message);
    else
        say(settings->say, level, SAY_IN_CONFIG, "%s%s: %s", where, name, message);
}

void settings_fault(struct settings *settings, const char *name, const char *format, ...)
{
    char message[512];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(message, sizeof(message), format, list);
    va_end(list);
    settings->wrong = true;
    const struct property *property = properties_find(&settings->given, view_of_string(name));
    enum say_level level = settings->faults_warn ? SAY_WARN : SAY_ERROR;
    if (property != NULL)
        settings_report(settings, level, property, "%s", message);
    else
        say(settings->say, level, SAY_IN_CONFIG, "%s: %s", name, message);
}

/* ---- names and values ------------------------------------------------------------------------ */

static void report_unknown(struct settings *settings, const struct property *property, bool strict)
{
    const struct config_def *nearest = config_nearest(CONFIG_BROKER, property->name);
    enum say_level level = strict ? SAY_ERROR : SAY_WARN;
    const char *problem = strict ? "unknown setting" : "unknown setting, ignored";
    if (nearest == NULL)
        settings_report(settings, level, property, "%s", problem);
    else
        settings_report(settings, level, property, "%s; did you mean %s?", problem, nearest->name);
}

/* Validate a property and replace its value with the normalized, NUL-terminated form. */
static void parse_property(struct settings *settings, struct property *property, bool strict)
{
    if (property->replaced_line != 0 && property->line != 0)
        settings_report(settings, SAY_WARN, property, "overrides the value on line %u",
                        property->replaced_line);
    const struct config_def *def = config_resolve(CONFIG_BROKER, property->name);
    if (def == NULL) {
        if (!providers_setting(property->name) &&
            !settings_is_tier_property(settings, property->name))
            report_unknown(settings, property, strict);
        return;
    }
    if (def->type != CONFIG_PASSWORD && !utf8_is_valid(property->value))
        settings_report(settings, SAY_WARN, property, "is not UTF-8; clients see U+FFFD in it");
    bool allows_auto = view_is(property->name, "dohle.shards");
    if (allows_auto && view_is(config_trim(property->value), "auto")) {
        property->value = VIEW("auto");
        return;
    }
    enum config_fault fault = config_check(def, property->value);
    if (fault != CONFIG_OK) {
        struct view rule = config_requirement(def, fault, settings->config);
        if (rule.null) rule = VIEW("invalid value");
        settings_report(settings, SAY_ERROR, property, "%.*s%s", (int)rule.size,
                        (const char *)rule.data, allows_auto ? ", or auto" : "");
        return;
    }
    struct view value = config_format(def, property->value, settings->config);
    uint8_t *copy = arena_get(settings->config, value.size + 1);
    if (copy == NULL) {
        settings_report(settings, SAY_ERROR, property, "out of memory");
        return;
    }
    memcpy(copy, value.data, value.size);
    property->value = view_of(copy, value.size);
}

/* ---- asking ---------------------------------------------------------------------------------- */

struct view settings_given(void *context, struct view name)
{
    const struct settings *settings = context;
    const struct property *property = properties_find(&settings->given, name);
    return property == NULL ? VIEW_NULL : property->value;
}

struct view settings_value(const struct settings *settings, const char *name)
{
    const struct property *property = properties_find(&settings->given, view_of_string(name));
    if (property != NULL) return property->value;
    const struct config_def *def = config_find(CONFIG_BROKER, view_of_string(name));
    assert(def != NULL);
    return view_of_string(def->default_text);
}

int64_t settings_number(const struct settings *settings, const char *name)
{
    int64_t number = 0;
    bool parsed = config_parse_int64(settings_value(settings, name), &number);
    assert(parsed);
    return number;
}

bool settings_switch(const struct settings *settings, const char *name)
{
    bool on = false;
    bool parsed = config_parse_bool(settings_value(settings, name), &on);
    assert(parsed);
    return on;
}

static bool is_given(const struct settings *settings, const char *name)
{
    return properties_find(&settings->given, view_of_string(name)) != NULL;
}

/* ---- settings that belong together ----------------------------------------------------------- */

static void check_ids(struct settings *settings)
{
    settings->node_id = -1;
    if (is_given(settings, "node.id"))
        settings->node_id = (int32_t)settings_number(settings, "node.id");
    if (!is_given(settings, "broker.id")) return;
    int64_t broker_id = settings_number(settings, "broker.id");
    if (broker_id < 0) return;
    if (settings->node_id >= 0 && broker_id != settings->node_id)
        settings_fault(settings, "broker.id", "must equal node.id (%d)", settings->node_id);
    settings->node_id = (int32_t)broker_id;
}

static void check_roles(struct settings *settings)
{
    struct view roles = settings_given(settings, VIEW("process.roles"));
    settings->controller_only = !roles.null && !config_list_has(roles, VIEW("broker"));
    settings->broker_only = !roles.null && !config_list_has(roles, VIEW("controller"));
    if (settings->controller_only && settings->broker_only)
        settings_fault(settings, "process.roles", "must contain broker, controller or both");
}

#define MEMORY_MIN_BYTES (64 * 1024 * 1024)

static void check_limits(struct settings *settings)
{
    int64_t memory_bytes = settings_number(settings, "dohle.memory.max");
    if (memory_bytes > 0 && memory_bytes < MEMORY_MIN_BYTES)
        settings_report(
            settings, SAY_WARN, properties_find(&settings->given, VIEW("dohle.memory.max")),
            "is below the minimum of %d bytes (64 MiB), so the node may use more than that",
            MEMORY_MIN_BYTES);
    int64_t budget = settings_number(settings, "queued.max.request.bytes");
    if (budget > 0 && budget < settings_number(settings, "socket.request.max.bytes"))
        settings_fault(settings, "queued.max.request.bytes",
                       "must not be less than socket.request.max.bytes, which is %lld",
                       (long long)settings_number(settings, "socket.request.max.bytes"));
    if (settings_number(settings, "max.connections.per.ip") == 0 &&
        settings_value(settings, "max.connections.per.ip.overrides").size == 0)
        settings_fault(settings, "max.connections.per.ip",
                       "can be 0 only if max.connections.per.ip.overrides is set");
}

const char *settings_absolute_path(struct settings *settings, const char *name, struct view path)
{
    char folder[PATH_MAX] = "";
    bool relative = path.size == 0 || path.data[0] != '/';
    if (relative && getcwd(folder, sizeof(folder)) == NULL) {
        settings_fault(settings, name, "the working directory does not exist");
        return "";
    }
    size_t room = strlen(folder) + 1 + path.size + 1;
    char *text = arena_get(settings->config, room);
    if (text == NULL) return "";
    (void)snprintf(text, room, "%s%s%.*s", folder, relative ? "/" : "", (int)path.size,
                   (const char *)path.data);
    return text;
}

/* Equal but for trailing slashes. */
static bool same_path(const char *a, const char *b)
{
    for (; *a != '\0' && *a == *b; a++)
        b++;
    return a[strspn(a, "/")] == '\0' && b[strspn(b, "/")] == '\0';
}

/* A node whose paths are all absolute needs none. */
static void read_working_dir(struct settings *settings)
{
    char folder[PATH_MAX];
    if (getcwd(folder, sizeof(folder)) != NULL)
        settings->working_dir =
            settings_absolute_path(settings, "log.dirs", view_of_string(folder));
}

static void read_log_dirs(struct settings *settings, const struct settings_source *source)
{
    const char *name = is_given(settings, "log.dirs") ? "log.dirs" : "log.dir";
    struct view rest = settings_value(settings, name), item;
    if (source->data != NULL && is_given(settings, name))
        say(settings->say, SAY_INFO, SAY_IN_CONFIG, "--data %s overrides %s", source->data, name);
    if (source->data != NULL)
        rest = view_of_string(source->data);
    else if (source->file == NULL && !is_given(settings, name))
        rest = VIEW(SETTINGS_DATA_DIR);
    while (config_list_next(&rest, &item)) {
        if (settings->log_dir_count == LOG_DIRS_MAX) {
            settings_fault(settings, name, "more than %u directories", LOG_DIRS_MAX);
            return;
        }
        const char *path = settings_absolute_path(settings, "log.dirs", item);
        for (uint32_t i = 0; i < settings->log_dir_count; i++)
            if (same_path(settings->log_dirs[i], path))
                settings_fault(settings, name, "duplicate directory %s", path);
        settings->log_dirs[settings->log_dir_count++] = path;
    }
    if (settings->log_dir_count == 0)
        settings_fault(settings, name, "must contain at least one directory");
}

static void read_metadata_dir(struct settings *settings, const struct settings_source *source)
{
    static const char name[] = "metadata.log.dir";
    struct view given = settings_given(settings, view_of_string(name));
    if (given.size == 0 || settings->log_dir_count == 0) return;
    const char *path = settings_absolute_path(settings, name, given);
    uint32_t index = 0;
    while (index < settings->log_dir_count && !same_path(path, settings->log_dirs[index]))
        index++;
    bool separate = index == settings->log_dir_count;
    if (separate && source->data != NULL) { /* The metadata describes the file's log.dirs. */
        settings_fault(settings, name,
                       "a separate directory requires log.dirs, not --data or --test");
    } else if (index == LOG_DIRS_MAX) {
        settings_fault(settings, name, "more than %u directories with log.dirs", LOG_DIRS_MAX);
    } else {
        settings->metadata_dir = index;
        if (separate) settings->log_dirs[index] = path;
    }
}

/* ---- loading --------------------------------------------------------------------------------- */

static bool read_file(struct settings *settings, const struct settings_source *source)
{
    static const char *const words[] = {
        [PROPERTIES_E_ESCAPE] = "\\u without four hexadecimal digits",
        [PROPERTIES_E_NUL] = TEXT_FILE_PROBLEM,
        [PROPERTIES_E_TOO_MANY] = "too many settings",
        [PROPERTIES_E_NO_MEMORY] = "out of memory",
    };
    uint32_t line = 0;
    enum properties_result result =
        properties_parse(&settings->given, source->text, settings->config, &line);
    if (result == PROPERTIES_OK) return true;
    say(settings->say, SAY_ERROR, SAY_IN_CONFIG, "%s:%u: %s", source->file, line, words[result]);
    return false;
}

static bool read_set(struct settings *settings, const char *text)
{
    const char *sign = strchr(text, '=');
    if (sign == NULL || sign == text) {
        say(settings->say, SAY_ERROR, SAY_IN_CONFIG, "--set: expected NAME=VALUE");
        return false;
    }
    enum properties_result result =
        properties_set(&settings->given, config_trim(view_of(text, (uint32_t)(sign - text))),
                       view_of_string(sign + 1), settings->config);
    if (result == PROPERTIES_OK) return true;
    say(settings->say, SAY_ERROR, SAY_IN_CONFIG, "--set: out of memory");
    return false;
}

static bool keep_unresolved(struct settings *settings)
{
    for (uint32_t i = 0; i < settings->given.count; i++) {
        const struct property *property = &settings->given.items[i];
        if (!providers_has_variable(property->value) ||
            properties_set(&settings->unresolved, property->name, property->value,
                           settings->config) == PROPERTIES_OK)
            continue;
        settings_report(settings, SAY_ERROR, property, "out of memory");
        return false;
    }
    return true;
}

bool settings_load(struct settings *settings,
                   const struct settings_source *source,
                   struct arena *config,
                   const struct say *say)
{
    *settings = (struct settings){.config = config, .say = say, .file = source->file};
    if (source->file != NULL && !read_file(settings, source)) return false;
    for (uint32_t i = 0; i < source->set_count; i++)
        if (!read_set(settings, source->set[i])) return false;
    java_options_export(config);
    if (!keep_unresolved(settings)) return false;
    const struct property *failed;
    const char *error = providers_resolve(&settings->given, config, &failed);
    if (error != NULL) {
        settings_report(settings, SAY_ERROR, failed, "%s", error);
        return false;
    }
    for (uint32_t i = 0; i < settings->given.count; i++)
        parse_property(settings, &settings->given.items[i], source->strict);
    if (settings->wrong) return false; /* What follows rests on values that parse. */
    check_ids(settings);
    check_roles(settings);
    check_limits(settings);
    read_working_dir(settings);
    read_log_dirs(settings, source);
    settings_listeners(settings);
    read_metadata_dir(settings, source);
    settings_resolve_shards(settings, source->size_shards);
    settings_check_quorum(settings);
    settings_check_authorizer(settings);
    settings_tier(settings, source->strict);
    settings_check_unsupported(settings);
    if (!settings->wrong) settings_check_protection(settings);
    if (settings->secured && !source->skip_java_options) java_options_check(config, say, SAY_WARN);
    return !settings->wrong && !config->failed;
}
