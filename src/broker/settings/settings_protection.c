/* settings_protection.c - refuses the settings that ask for a protection which the node would not
 * enforce. Other settings without an effect are only logged, by the checks of their subject. */
#include <ctype.h>
#include <stdio.h>

#include "broker/node/listener_security.h"
#include "broker/node/listeners.h"
#include "broker/settings/settings.h"
#include "core/acl/acl_groups.h"
#include "core/config.h"
#include "net/transport/transport.h"
#include "text/view_text.h"

enum requirement { NEEDS_NOTHING, NEEDS_AUTHORIZER, NEEDS_TLS, NEEDS_SASL };

static enum requirement requirement_of(struct view name, struct view value)
{
    static const struct {
        const char *name;
        const char *harmless; /* The values that keep nobody out, besides the empty one. */
        enum requirement needs;
    } table[] = {
        {"authorizer.class.name",                "",               NEEDS_AUTHORIZER},
        {"super.users",                          "",               NEEDS_AUTHORIZER},
        {"allow.everyone.if.no.acl.found",       "true",           NEEDS_AUTHORIZER},
        {ACL_GROUPS_CONFIG,                      "",               NEEDS_AUTHORIZER},
        {"ssl.client.auth",                      "none,requested", NEEDS_TLS       },
        {"dohle.ssl.crl.location",               "",               NEEDS_TLS       },
        {"sasl.enabled.mechanisms",              "GSSAPI",         NEEDS_SASL      },
        {"sasl.jaas.config",                     "",               NEEDS_SASL      },
        {"connections.max.reauth.ms",            "0",              NEEDS_SASL      },
        {"dohle.oauthbearer.required.claims",    "",               NEEDS_SASL      },
        {"dohle.oauthbearer.refuse.local.users", "false",          NEEDS_SASL      },
    };
    for (size_t i = 0; i < ARRAY_SIZE(table) && config_trim(value).size > 0; i++)
        if (view_is(name, table[i].name) &&
            !config_list_has(view_of_string(table[i].harmless), config_trim(value)))
            return table[i].needs;
    return NEEDS_NOTHING;
}

static bool meets(int protocol, enum requirement needs)
{
    return needs == NEEDS_TLS ? listener_uses_tls(protocol) : protocol >= LISTENER_SASL_PLAINTEXT;
}

/* ---- listeners ------------------------------------------------------------------------------- */

/* Whether the setting has this listener's prefix, which Kafka reads only in lower case. */
static bool has_prefix(struct view setting, struct view listener)
{
    if (!view_skip(&setting, "listener.name.") || setting.size <= listener.size) return false;
    for (uint32_t i = 0; i < listener.size; i++)
        if (setting.data[i] != tolower(listener.data[i])) return false;
    return setting.data[listener.size] == '.';
}

/* Nodes often share their settings, so a prefix may name a listener of other nodes. */
static bool names_mapped_listener(struct settings *settings, struct view setting)
{
    struct view rest =
        config_list(settings_given(settings, VIEW("listener.security.protocol.map")));
    struct view item, name, protocol;
    while (config_list_next(&rest, &item))
        if (config_map_entry(item, &name, &protocol) && has_prefix(setting, name)) return true;
    rest = config_list(settings_given(settings, VIEW("controller.listener.names")));
    while (config_list_next(&rest, &name))
        if (has_prefix(setting, name)) return true;
    return false;
}

static const char *prefix_problem(struct settings *settings,
                                  struct view setting,
                                  const struct config_def *def,
                                  enum requirement needs)
{
    struct view rest = config_without_listener(setting);
    if (rest.size != def->name_size &&
        !config_list_has(VIEW("plain,scram-sha-256,scram-sha-512,oauthbearer,gssapi"),
                         view_until(&rest, '.')))
        return "its prefix matches no SASL mechanism; write the mechanism in lower case";
    for (uint32_t i = 0; i < settings->listener_count; i++) {
        const struct node_listener *listener = &settings->listeners[i];
        if (!has_prefix(setting, view_of_string(listener->name))) continue;
        if (meets(listener->protocol, needs)) return NULL;
        return needs == NEEDS_TLS
                   ? "its listener has no TLS; change that in listener.security.protocol.map"
                   : "its listener has no SASL; change that in listener.security.protocol.map";
    }
    return settings->controller_only || names_mapped_listener(settings, setting)
               ? NULL
               : "its prefix matches no listener; write a name from listeners, in lower case";
}

static bool has_own_client_auth(struct settings *settings, const struct node_listener *listener)
{
    char name[NODE_NAME_BYTES + 32];
    (void)snprintf(name, sizeof(name), "listener.name.%s.ssl.client.auth", listener->name);
    for (char *c = name; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    return !settings_given(settings, view_of_string(name)).null;
}

/* Kafka applies it to no SASL_SSL listener. If no SSL listener takes it, it was meant for one. */
static const char *client_auth_problem(struct settings *settings)
{
    const char *problem = NULL;
    for (uint32_t i = 0; i < settings->listener_count; i++) {
        const struct node_listener *listener = &settings->listeners[i];
        if (has_own_client_auth(settings, listener)) continue;
        if (listener->protocol == LISTENER_SSL) return NULL;
        if (listener->protocol == LISTENER_SASL_SSL)
            problem = "on SASL_SSL, it applies only with the prefix listener.name.NAME; add that";
    }
    return problem;
}

static void ignore_fault(void *context, const char *setting, const char *text)
{
}

/* A controller has no listener for clients, and often has the settings of the brokers. */
static const char *shared_problem(struct settings *settings,
                                  struct view setting,
                                  enum requirement needs)
{
    struct listeners_source source = {
        .given = settings_given, .fault = ignore_fault, .context = settings};
    struct view controller = settings_controller_listener(settings);
    bool met = controller.size > 0 && meets(listeners_protocol(&source, controller), needs);
    if (settings->controller_only) return NULL;
    for (uint32_t i = 0; i < settings->listener_count; i++)
        met = met || meets(settings->listeners[i].protocol, needs);
    if (met) return view_is(setting, "ssl.client.auth") ? client_auth_problem(settings) : NULL;
    return needs == NEEDS_TLS ? "no listener uses TLS; put an SSL listener into listeners"
                              : "no listener uses SASL; put a SASL_SSL listener into listeners";
}

/* ---- all settings ---------------------------------------------------------------------------- */

static const char *spelling_problem(struct settings *settings, const struct property *property)
{
    const struct config_def *nearest =
        config_nearest(CONFIG_BROKER, config_without_listener(property->name));
    if (nearest == NULL || !property->assigned ||
        requirement_of(config_name(nearest), property->value) == NEEDS_NOTHING ||
        !settings_given(settings, config_name(nearest)).null)
        return NULL;
    return view_string(view_format(settings->config, "it is unknown; write %s", nearest->name));
}

static const char *problem_of(struct settings *settings, const struct property *property)
{
    const struct config_def *def = config_resolve(CONFIG_BROKER, property->name);
    if (def == NULL) return spelling_problem(settings, property);
    enum requirement needs = requirement_of(config_name(def), property->value);
    if (needs == NEEDS_NOTHING) return NULL;
    if (needs == NEEDS_AUTHORIZER)
        return config_trim(settings_value(settings, "authorizer.class.name")).size > 0
                   ? NULL
                   : "without an authorizer, every client may do everything; set " UNENFORCED_AUTHORIZER;
    return property->name.size == def->name_size
               ? shared_problem(settings, property->name, needs)
               : prefix_problem(settings, property->name, def, needs);
}

void settings_check_protection(struct settings *settings)
{
    if (settings_switch(settings, UNENFORCED_ALLOWED)) return;
    for (uint32_t i = 0; i < settings->given.count; i++) {
        const struct property *property = &settings->given.items[i];
        const char *problem = problem_of(settings, property);
        if (problem != NULL)
            settings_report(settings, SAY_ERROR, property,
                            "would not be enforced: %s, or remove this setting" UNENFORCED_HINT,
                            problem);
    }
}
