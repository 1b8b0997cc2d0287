/* start_registry.c - see start_registry.h. */
#include "cli/server/start_registry.h"

#include "broker/broker.h"
#include "cli/version.h"
#include "sys/host_port.h"
#include "text/view_text.h"

#define SECURITY_SETTING "dohle.registry.security.listener.name"

/* The strongest protocol wins, so that an open internal listener is no way around a login. */
static const struct node_listener *choose_listener(const struct settings *settings)
{
    struct view wanted = settings_value(settings, SECURITY_SETTING);
    const struct node_listener *best = NULL;
    for (uint32_t i = 0; i < settings->listener_count; i++) {
        const struct node_listener *next = &settings->listeners[i];
        if (next->controller || (wanted.size > 0 && !view_is_ignoring_case(wanted, next->name)))
            continue;
        if (best == NULL || next->protocol > best->protocol ||
            (next->protocol == best->protocol && best->inter_broker))
            best = next;
    }
    return best;
}

/* Clients find the registry with DescribeConfigs, so the settings must show what the node chose. */
static bool publish(struct settings *settings,
                    const struct registry_server *server,
                    const struct node_listener *security)
{
    struct view bound = view_of_string(strstr(registry_server_url(server), "//") + 2);
    bool any_port =
        host_port_number(
            host_port_split(settings_value(settings, "dohle.registry.listener")).port) == 0;
    if ((!any_port || properties_set(&settings->given, VIEW("dohle.registry.listener"), bound,
                                     settings->config) == PROPERTIES_OK) &&
        properties_set(&settings->given, VIEW(SECURITY_SETTING), view_of_string(security->name),
                       settings->config) == PROPERTIES_OK)
        return true;
    say(settings->say, SAY_ERROR, SAY_IN_CONFIG,
        "out of memory for the schema registry's settings");
    return false;
}

enum cli_exit start_registry_open(struct settings *settings, struct registry_server **out)
{
    struct view address = settings_value(settings, "dohle.registry.listener");
    struct view topic = settings_value(settings, "dohle.registry.topic");
    const struct node_listener *security = choose_listener(settings);
    if (address.size == 0) return CLI_OK;
    if (settings->controller_only) {
        say(settings->say, SAY_WARN, SAY_IN_CONFIG,
            "dohle.registry.listener has no effect on a node without the broker role");
        return CLI_OK;
    }
    if (!topic_name_valid(topic) || topic_is_internal(topic)) {
        settings_fault(settings, "dohle.registry.topic",
                       "it must be the name of an ordinary topic");
        return CLI_USAGE;
    }
    if (security == NULL) {
        settings_fault(settings, SECURITY_SETTING, "it must name a broker listener of this node");
        return CLI_USAGE;
    }
    *out = registry_server_open((const char *)address.data, security, DOHLE_VERSION, settings->say);
    return *out != NULL && publish(settings, *out, security) ? CLI_OK : CLI_FAILED;
}

bool start_registry_serve(struct registry_server *server,
                          struct process *node,
                          const struct say *log)
{
    if (server == NULL) return true;
    if (!registry_server_start(server, node)) return false;
    say(log, SAY_INFO, SAY_IN_START, "schema registry on %s", registry_server_url(server));
    return true;
}
