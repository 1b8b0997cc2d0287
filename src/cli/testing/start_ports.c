/* start_ports.c - see start_ports.h. */
#include "cli/testing/start_ports.h"

#include <arpa/inet.h>

#include "core/config.h"
#include "sys/platform/platform.h"

#define ADDRESS "127.0.0.1:"

/* Settings that differ between the nodes. */
static const struct {
    const char *name, *option; /* The option that replaces it, or NULL. */
} per_node[] = {
    {"node.id",                             "node-id"},
    {"broker.id",                           "node-id"},
    {"listeners",                           "port"   },
    {"advertised.listeners",                "port"   },
    {"process.roles",                       NULL     },
    {"controller.listener.names",           NULL     },
    {"controller.quorum.voters",            NULL     },
    {"controller.quorum.bootstrap.servers", NULL     },
};

/* Returns how many numbers the option's lists have; -1: an error was printed. Unless `has_address`
 * is NULL, ADDRESS may precede each. */
static int read_numbers(struct cli *cli,
                        const char *name,
                        int count,
                        int64_t max,
                        int64_t *out,
                        bool *has_address)
{
    int found = 0, at = 0;
    for (const char *text; (text = cli_next(cli, name, &at)) != NULL;) {
        for (const char *item = text; item != NULL; found++) {
            bool prefixed = has_address != NULL && strncmp(item, ADDRESS, strlen(ADDRESS)) == 0;
            if (prefixed) item += strlen(ADDRESS);
            size_t size = strcspn(item, ",");
            int64_t number;
            if (!config_parse_int64(view_of(item, (uint32_t)size), &number) || number < 0 ||
                number > max) {
                cli_fail(cli, CLI_USAGE, "--%s takes numbers from 0 to %lld and commas, not \"%s\"",
                         name, (long long)max, text);
                return -1;
            }
            if (found == count) {
                cli_fail(cli, CLI_USAGE, "--%s has more numbers than there are nodes; see --nodes",
                         name);
                return -1;
            }
            out[found] = number;
            if (prefixed) has_address[found] = true;
            item = item[size] == ',' ? item + size + 1 : NULL;
        }
    }
    return found;
}

/* A --set would silently replace what the option has chosen. */
static enum cli_exit check_overrides(struct cli *cli)
{
    int at = 0;
    for (const char *text; (text = cli_next(cli, "set", &at)) != NULL;) {
        struct view name = config_trim(view_of(text, (uint32_t)strcspn(text, "=")));
        for (size_t i = 0; i < ARRAY_SIZE(per_node); i++)
            if (view_is(name, per_node[i].name) && per_node[i].option != NULL &&
                cli_has(cli, per_node[i].option))
                return (enum cli_exit)cli_fail(cli, CLI_USAGE, "%s cannot be used with --%s",
                                               per_node[i].name, per_node[i].option);
    }
    return CLI_OK;
}

enum cli_exit start_ports_read(struct cli *cli, int count, struct start_ports *out)
{
    int64_t ports[FAULT_NODES_MAX] = {0}, ids[FAULT_NODES_MAX] = {0};
    bool has_address[FAULT_NODES_MAX] = {0};
    assert(count >= 1 && count <= (int)FAULT_NODES_MAX);
    int id_count = read_numbers(cli, "node-id", count, INT32_MAX - FAULT_NODES_MAX, ids, NULL);
    if (id_count < 0 || read_numbers(cli, "port", count, UINT16_MAX, ports, has_address) < 0)
        return CLI_USAGE;
    int64_t highest = 0;
    for (int i = 0; i < count; i++) {
        if (i >= id_count) ids[i] = highest + 1;
        highest = MAX(highest, ids[i]);
        for (int k = 0; k < i; k++) {
            bool same_id = ids[k] == ids[i];
            if (same_id || (ports[i] != 0 && ports[k] == ports[i]))
                return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--%s has %lld twice",
                                               same_id ? "node-id" : "port",
                                               (long long)(same_id ? ids[i] : ports[i]));
        }
        out->ports[i] = (uint16_t)ports[i];
        out->by_name[i] = ports[i] != 0 && !has_address[i];
        out->ids[i] = (int32_t)ids[i];
    }
    return check_overrides(cli);
}

static bool is_given(const struct settings *settings, const char *name)
{
    const struct property *given = properties_find(&settings->given, view_of_string(name));
    return given != NULL && given->value.size > 0;
}

/* The commands of the control protocol connect to it. */
static enum cli_exit take_listener(struct cli *cli, const struct settings *settings, uint16_t *port)
{
    const struct node_listener *listener = &settings->listeners[0];
    const char *name = cli_has(cli, "secure") ? "SASL_SSL" : "PLAINTEXT", *host = listener->host;
    if (settings->listener_count != 1 || strcmp(listener->name, name) != 0 ||
        (host[0] != '\0' && strcmp(host, "0.0.0.0") != 0 && strcmp(host, "127.0.0.1") != 0))
        return (enum cli_exit)cli_fail(
            cli, CLI_USAGE,
            "with --nodes 1, listeners must be one %s listener on 127.0.0.1 or all addresses",
            name);
    *port = listener->port;
    return CLI_OK;
}

enum cli_exit start_ports_check_settings(struct cli *cli,
                                         const struct settings *settings,
                                         int count,
                                         struct start_ports *out)
{
    for (size_t i = 0; i < ARRAY_SIZE(per_node); i++) {
        const char *name = per_node[i].name, *option = per_node[i].option;
        if (!is_given(settings, name) || (count == 1 && option != NULL && !cli_has(cli, option)))
            continue;
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "%s cannot be used with --nodes%s%s", name,
                                       option != NULL ? "; use --" : "",
                                       option != NULL ? option : "");
    }
    if (count != 1) return CLI_OK;
    if (settings->node_id >= 0) out->ids[0] = settings->node_id;
    return is_given(settings, "listeners") ? take_listener(cli, settings, &out->ports[0]) : CLI_OK;
}

int start_ports_reserve(uint16_t *port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(*port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct sockaddr *any = (struct sockaddr *)&address;
    socklen_t size = sizeof(address);
    int fd = platform_socket(AF_INET, SOCK_STREAM, PLATFORM_BLOCKING);
    /* A chosen port may have connections of the last server in TIME_WAIT. A free one is picked
     * without SO_REUSEADDR, so that it is not one that another server has reserved. */
    if (fd < 0 || (*port != 0 ? platform_bind(fd, any, size) : bind(fd, any, size)) != 0 ||
        getsockname(fd, any, &size) != 0)
        return -1;
    *port = ntohs(address.sin_port);
    return fd;
}
