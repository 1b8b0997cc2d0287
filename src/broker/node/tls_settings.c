/* tls_settings.c - see tls_settings.h. */
#include "broker/node/tls_settings.h"

#include <ctype.h>
#include <stdio.h>

#include "broker/broker.h"
#include "broker/node/listener_tls.h"
#include "broker/node/listening.h"
#include "broker/security/config_variables.h"
#include "core/config.h"
#include "core/step.h"
#include "security/providers.h"
#include "sys/properties.h"
#include "text/view_text.h"

#define CONSOLE_PEM "dohle.console.https.pem.location"

struct view tls_settings_dynamic(const struct tls_source *source, struct view name)
{
    struct view value = listening_dynamic_setting(source->node, name);
    for (uint32_t i = 0; i < source->override_count; i++)
        if (view_equal(source->overrides[i].name, name)) value = source->overrides[i].value;
    return value;
}

static struct view static_value(const struct node *node, const char *name)
{
    struct view value = node->options.setting(node->options.setting_context, view_of_string(name));
    return value.null ? value : config_trim(value);
}

struct view tls_settings_lookup(const struct tls_source *source, const char *name)
{
    struct view value = tls_settings_dynamic(source, view_of_string(name));
    return value.null ? static_value(source->node, name) : config_trim(value);
}

const char *tls_settings_effective_name(const struct tls_source *source,
                                        const struct tls_table_entry *entry,
                                        enum tls_setting setting,
                                        char full[TLS_CONFIG_NAME_BYTES])
{
    (void)snprintf(full, TLS_CONFIG_NAME_BYTES, "listener.name.%s.%s", entry->name,
                   tls_setting_name(setting));
    for (char *c = full; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    /* On SASL_SSL, Kafka reads ssl.client.auth only with the listener prefix. */
    if (entry->sasl && setting == TLS_CLIENT_AUTH) return full;
    return tls_settings_lookup(source, full).null ? tls_setting_name(setting) : full;
}

/* ---- the web console ------------------------------------------------------------------------- */

bool tls_settings_is_console(const struct tls_table_entry *entry)
{
    return strcmp(entry->name, LISTENER_TLS_CONSOLE) == 0;
}

struct view tls_settings_console_pem(const struct tls_source *source)
{
    bool served = static_value(source->node, "dohle.console.https.listener").size > 0 &&
                  !view_is(static_value(source->node, "dohle.console.enable"), "false");
    return served ? static_value(source->node, CONSOLE_PEM) : VIEW_EMPTY;
}

static void set_console_values(const struct tls_source *source, struct view *values)
{
    for (int i = 0; i < TLS_SETTING_COUNT; i++)
        values[i] = VIEW_NULL;
    values[TLS_KEYSTORE_TYPE] = VIEW("PEM");
    values[TLS_KEYSTORE_LOCATION] = tls_settings_console_pem(source);
    values[TLS_ALLOW_DN_CHANGES] = values[TLS_ALLOW_SAN_CHANGES] = VIEW("true");
}

void tls_settings_explain(const struct tls_table_entry *entry, struct tls_error *error)
{
    struct tls_error original = *error;
    struct view rest = view_of_string(original.text);
    if (tls_settings_is_console(entry) && view_skip(&rest, tls_setting_name(TLS_KEYSTORE_LOCATION)))
        (void)snprintf(error->text, sizeof(error->text),
                       CONSOLE_PEM "%.380s; it needs an unencrypted key with its certificate",
                       (const char *)rest.data);
}

/* ---- listeners ------------------------------------------------------------------------------- */

static struct view unresolved_value(const struct node *node, const char *name)
{
    const struct listener_tls *tls = node->process != NULL ? node->process->tls : NULL;
    if (tls == NULL || tls->unresolved == NULL) return VIEW_NULL;
    const struct property *property = properties_find(tls->unresolved, view_of_string(name));
    return property != NULL ? property->value : VIEW_NULL;
}

struct tls_entry_settings tls_settings_of(const struct tls_source *source,
                                          const struct tls_table_entry *entry)
{
    struct tls_entry_settings settings = {
        .tls = {.io = source->node->io,
                .say = source->node->say,
                .server = entry->server,
                .client = entry->client}
    };
    for (int i = 0; i < TLS_RELOADABLE_COUNT; i++)
        settings.unresolved[i] = VIEW_NULL;
    if (tls_settings_is_console(entry)) {
        set_console_values(source, settings.tls.values);
        return settings;
    }
    for (int i = 0; i < TLS_SETTING_COUNT; i++) {
        char full[TLS_CONFIG_NAME_BYTES];
        const char *name = tls_settings_effective_name(source, entry, i, full);
        struct view dynamic = tls_settings_dynamic(source, view_of_string(name));
        settings.tls.values[i] = tls_settings_lookup(source, name);
        settings.variable[i] = providers_has_variable(dynamic);
        if (dynamic.null && i < TLS_RELOADABLE_COUNT)
            settings.unresolved[i] = unresolved_value(source->node, name);
    }
    return settings;
}

/* Only a key or certificate must be read again. The file of a password, for one, may exist just for
 * the start, whose value then stays. Returns NULL or the error. */
static const char *resolve_static(const struct node *node,
                                  struct tls_entry_settings *settings,
                                  enum tls_setting setting,
                                  struct arena *arena)
{
    struct view value = settings->unresolved[setting];
    const char *reason = providers_resolve_again(node->options.setting,
                                                 node->options.setting_context, arena, &value);
    if (reason == NULL) settings->tls.values[setting] = value;
    bool is_contents = setting == TLS_KEYSTORE_KEY || setting == TLS_KEYSTORE_CHAIN ||
                       setting == TLS_TRUSTSTORE_CERTIFICATES;
    return is_contents ? reason : NULL;
}

bool tls_settings_resolve(const struct node *node,
                          struct tls_entry_settings *settings,
                          struct arena *arena,
                          struct tls_error *error)
{
    for (int i = 0; i < TLS_SETTING_COUNT; i++) {
        struct view *value = &settings->tls.values[i];
        const char *name = tls_setting_name(i), *reason = NULL;
        if (settings->variable[i])
            reason = config_variables_resolve(node, arena, view_of_string(name), value);
        else if (i < TLS_RELOADABLE_COUNT && !settings->unresolved[i].null)
            reason = resolve_static(node, settings, i, arena);
        else
            continue;
        if (reason != NULL) {
            (void)snprintf(error->text, sizeof(error->text), "%s: %s", name, reason);
            return false;
        }
        *value = config_trim(*value);
    }
    settings->tls.hide_locations =
        settings->variable[TLS_KEYSTORE_LOCATION] || settings->variable[TLS_TRUSTSTORE_LOCATION];
    return tls_settings_apply_java(&settings->tls, arena, error);
}
