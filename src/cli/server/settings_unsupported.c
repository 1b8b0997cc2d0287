/* settings_unsupported.c - refuses or reports the static settings that would have no effect. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "broker/fetch/fetches.h"
#include "broker/node/dynamic.h"
#include "cli/server/settings.h"
#include "core/config.h"
#include "net/listener.h"

static bool has_sasl_listener(const struct settings *settings)
{
    for (uint32_t i = 0; i < settings->listener_count; i++)
        if (settings->listeners[i].protocol >= LISTENER_SASL_PLAINTEXT) return true;
    return false;
}

/* Does `name` start with the prefix of a configured listener? Kafka wants it in lower case. */
static bool names_listener(const struct settings *settings, const char *name)
{
    for (uint32_t i = 0; i < settings->listener_count; i++) {
        char prefix[NODE_NAME_BYTES + 16];
        (void)snprintf(prefix, sizeof(prefix), "listener.name.%s.", settings->listeners[i].name);
        for (char *c = prefix; *c != '\0'; c++)
            *c = (char)tolower((unsigned char)*c);
        if (strncmp(name, prefix, strlen(prefix)) == 0) return true;
    }
    return false;
}

/* An implemented setting can still have a value or a prefix that does nothing. */
static void check_implemented(struct settings *settings,
                              const struct property *property,
                              const struct config_def *def)
{
    const char *warning = NULL;
    if (def->needs == CONFIG_NEEDS_SASL && !has_sasl_listener(settings))
        warning = "no listener of this node uses SASL";
    else if (view_is(property->name, "replica.selector.class") && property->value.size > 0 &&
             !view_is(config_normalize(def, property->value), FETCHES_RACK_SELECTOR))
        warning = "accepted but ignored: only " FETCHES_RACK_SELECTOR " is built in";
    else if (view_is(property->name, "max.connections.per.ip.overrides"))
        warning = dynamic_host_limits_warning(property->value);
    else if (property->name.size != def->name_size &&
             !names_listener(settings, (const char *)property->name.data))
        warning = "matches no listener; the prefix needs a name from listeners, in lower case";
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
        if (effect == CONFIG_EFFECT_REFUSED)
            settings_report(settings, SAY_ERROR, property,
                            "%s; remove the setting to run without it", reason);
        else if (effect != CONFIG_EFFECT_NORMAL)
            settings_report(settings, effect == CONFIG_EFFECT_UNSAFE ? SAY_WARN : SAY_INFO,
                            property, "accepted but ignored: %s", reason);
        else if (def->honoured != CONFIG_IGNORED)
            check_implemented(settings, property, def);
    }
}
