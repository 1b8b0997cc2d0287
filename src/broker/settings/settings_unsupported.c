/* settings_unsupported.c - refuses or reports the static settings that would have no effect. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "broker/fetch/fetches.h"
#include "broker/node/dynamic.h"
#include "broker/node/listener_security.h"
#include "broker/settings/settings.h"
#include "core/config.h"
#include "core/protected_topics.h"
#include "net/listener.h"
#include "text/view_text.h"

static bool has_sasl_listener(const struct settings *settings)
{
    for (uint32_t i = 0; i < settings->listener_count; i++)
        if (settings->listeners[i].protocol >= LISTENER_SASL_PLAINTEXT) return true;
    return false;
}

/* Kafka wants the prefix in lower case. */
static bool has_prefix(const char *name, struct view listener)
{
    char prefix[NODE_NAME_BYTES + 16];
    (void)snprintf(prefix, sizeof(prefix), "listener.name.%.*s.", (int)listener.size,
                   listener.data);
    for (char *c = prefix; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

/* Does `name` start with the prefix of a listener that the node has or connects to? */
static bool names_listener(const struct settings *settings, const char *name)
{
    for (uint32_t i = 0; i < settings->listener_count; i++)
        if (has_prefix(name, view_of_string(settings->listeners[i].name))) return true;
    struct view rest = config_list(settings_value(settings, "controller.listener.names")), first;
    return config_list_next(&rest, &first) && has_prefix(name, first);
}

/* Of listener.name.NAME.MECHANISM.SETTING; NULL if it applies or names no mechanism. */
static const char *mechanism_warning(struct view name, const struct config_def *def)
{
    struct view rest = config_without_listener(name);
    if (rest.size == def->name_size) return NULL;
    if (!config_list_has(VIEW("plain,scram-sha-256,scram-sha-512,oauthbearer,gssapi"),
                         view_until(&rest, '.')))
        return "matches no SASL mechanism; the prefix needs its name in lower case";
    return config_list_has(
               VIEW(
                   "sasl.enabled.mechanisms,sasl.server.max.receive.size,connection.failed.authentication.delay.ms"),
               rest)
               ? "accepted but ignored: it cannot be set per mechanism"
               : NULL;
}

/* An implemented setting can still have a value or a prefix that does nothing. */
static void check_implemented(struct settings *settings,
                              const struct property *property,
                              const struct config_def *def)
{
    const char *warning = NULL;
    if (config_is_sasl(def) && !has_sasl_listener(settings))
        warning = "no listener of this node uses SASL";
    else if (view_is(property->name, "replica.selector.class") && property->value.size > 0 &&
             !view_is(config_normalize(def, property->value), FETCHES_RACK_SELECTOR))
        warning = "accepted but ignored: only " FETCHES_RACK_SELECTOR " is built in";
    else if (view_is(property->name, "max.connections.per.ip.overrides"))
        warning = dynamic_host_limits_warning(property->value);
    else if (view_is(property->name, PROTECTED_TOPICS))
        warning = protected_topics_warning(property->value, settings->broker_only
                                                                ? PROTECTED_TOPICS_BROKER_FILE
                                                                : PROTECTED_TOPICS_SHARED);
    else if (property->name.size != def->name_size &&
             !names_listener(settings, (const char *)property->name.data))
        warning = "matches no listener; the prefix needs a name from listeners, in lower case";
    else
        warning = mechanism_warning(property->name, def);
    if (warning != NULL) settings_report(settings, SAY_WARN, property, "%s", warning);
}

void settings_check_unsupported(struct settings *settings)
{
    for (uint32_t i = 0; i < settings->given.count; i++) {
        const struct property *property = &settings->given.items[i];
        const struct config_def *def = config_resolve(CONFIG_BROKER, property->name);
        if (def == NULL) continue;
        const char *reason;
        enum config_effect effect = config_effect(def, property->name, property->value, &reason);
        if (effect == CONFIG_EFFECT_REFUSED ||
            (effect != CONFIG_EFFECT_NORMAL &&
             listener_security_needs_plugin(settings->listeners, settings->listener_count,
                                            settings_given(settings, VIEW("authorizer.class.name")),
                                            property->name, property->value)))
            settings_report(settings, SAY_ERROR, property,
                            "%s; remove the setting to run without it", reason);
        else if (effect != CONFIG_EFFECT_NORMAL)
            settings_report(settings, effect == CONFIG_EFFECT_UNSAFE ? SAY_WARN : SAY_INFO,
                            property, "accepted but ignored: %s", reason);
        else if (def->honoured != CONFIG_IGNORED)
            check_implemented(settings, property, def);
    }
}
