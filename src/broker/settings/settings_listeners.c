/* settings_listeners.c - the listener settings of the file: names are looked up, open ones are
 * said. */
#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/node/listeners.h"
#include "broker/settings/settings.h"
#include "core/config.h"
#include "net/transport/transport.h"
#include "sys/host_port.h"

static void told_fault(void *context, const char *setting, const char *text)
{
    settings_fault(context, setting, "%s", text);
}

/* The host as a numeric address, IPv4 before IPv6. */
static const char *resolve(void *context,
                           const char *listener,
                           const char *host,
                           char *out,
                           size_t size)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_ADDRCONFIG}, *found = NULL;
    (void)context;
    (void)listener;
    if (listeners_literal(host, out, size)) return NULL; /* Nobody needs to be asked. */
    if (getaddrinfo(host_port_lookup_name(host), NULL, &hints, &found) != 0)
        return "cannot be resolved";
    const struct addrinfo *best = found;
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next)
        if (at->ai_family == AF_INET && best->ai_family != AF_INET) best = at;
    bool done = getnameinfo(best->ai_addr, best->ai_addrlen, out, (socklen_t)size, NULL, 0,
                            NI_NUMERICHOST) == 0;
    freeaddrinfo(found);
    return done ? NULL : "cannot be resolved";
}

static void own_name(void *context, char *out, size_t size)
{
    (void)context;
    (void)gethostname(out, size - 1);
}

static bool reaches_others(const char *host)
{
    return strcmp(host, "localhost") != 0 && strncmp(host, "127.", 4) != 0 &&
           strcmp(host, "::1") != 0;
}

static void warn_open(const struct settings *settings)
{
    for (uint32_t i = 0; i < settings->listener_count; i++) {
        const struct node_listener *listener = &settings->listeners[i];
        if (listener->protocol != LISTENER_PLAINTEXT ||
            (listener->host[0] != '\0' && !reaches_others(listener->host)))
            continue;
        say(settings->say, SAY_WARN, SAY_IN_CONFIG,
            "listener %s is reachable from the network without authentication or encryption",
            listener->name);
    }
}

static bool applies_to(const char *setting, struct view listener)
{
    static const char prefix[] = "listener.name.";
    if (strncmp(setting, prefix, strlen(prefix)) != 0) return true;
    setting += strlen(prefix);
    return strncasecmp(setting, (const char *)listener.data, listener.size) == 0 &&
           setting[listener.size] == '.';
}

static bool reaches_tls(struct settings *settings,
                        const struct listeners_source *source,
                        const char *setting)
{
    for (uint32_t i = 0; i < settings->listener_count; i++)
        if (listener_uses_tls(settings->listeners[i].protocol) &&
            applies_to(setting, view_of_string(settings->listeners[i].name)))
            return true;
    struct view names = config_list(settings_given(settings, VIEW("controller.listener.names"))),
                name;
    return config_list_next(&names, &name) && applies_to(setting, name) &&
           listener_uses_tls(listeners_protocol(source, name));
}

static void warn_unused_tls(struct settings *settings, const struct listeners_source *source)
{
    for (uint32_t i = 0; i < settings->given.count; i++) {
        const struct property *property = &settings->given.items[i];
        const struct config_def *def = config_resolve(CONFIG_BROKER, property->name);
        if (def == NULL || def->honoured == CONFIG_IGNORED || strncmp(def->name, "ssl.", 4) != 0 ||
            view_is(property->value, def->default_text != NULL ? def->default_text : "") ||
            reaches_tls(settings, source, (const char *)property->name.data))
            continue;
        settings_report(settings, SAY_WARN, property,
                        "accepted but ignored: it applies to no SSL or SASL_SSL listener");
    }
}

static bool uses_security(struct settings *settings, const struct listeners_source *source)
{
    for (uint32_t i = 0; i < settings->listener_count; i++)
        if (settings->listeners[i].protocol != LISTENER_PLAINTEXT) return true;
    struct view names = config_list(settings_given(settings, VIEW("controller.listener.names"))),
                name;
    return config_list_next(&names, &name) && listeners_protocol(source, name) > LISTENER_PLAINTEXT;
}

void settings_listeners(struct settings *settings)
{
    struct listeners_source source = {
        .given = settings_given,
        .fault = told_fault,
        .resolve = resolve,
        .own_name = own_name,
        .context = settings,
        .controller_only = settings->controller_only,
    };
    struct listeners_set set;
    bool fine = listeners_read(&source, &set);
    memcpy(settings->listeners, set.listeners, sizeof(set.listeners));
    settings->listener_count = set.count;
    settings->loopback = set.loopback;
    settings->secured = fine && uses_security(settings, &source);
    if (fine && !set.loopback) warn_open(settings);
    if (fine) warn_unused_tls(settings, &source);
}
