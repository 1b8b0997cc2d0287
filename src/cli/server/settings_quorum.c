/* settings_quorum.c - refuses a controller quorum that contains another node.
 *
 * A node always elects itself. One that was configured to join another controller would become a
 * second leader of that cluster. A voter is identified by its id, a bootstrap server by its
 * address. */
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/server/settings.h"
#include "core/config.h"

#define SINGLE_NODE "only a single-node controller quorum is supported"
#define HOST_BYTES  256

static bool parse_address(struct view text, char host[HOST_BYTES], int64_t *port)
{
    struct view name, number;
    if (!config_map_entry(text, &name, &number) || !config_parse_int64(number, port)) return false;
    for (uint32_t i = name.size; i > 0; i--) { /* Kafka skips a leading NAME://. */
        if (name.data[i - 1] != '/') continue;
        name = view_of(name.data + i, name.size - i);
        break;
    }
    if (name.size > 2 && name.data[0] == '[') name = view_of(name.data + 1, name.size - 2);
    (void)snprintf(host, HOST_BYTES, "%.*s", (int)name.size, (const char *)name.data);
    return name.size < HOST_BYTES && *port >= 0 && *port <= UINT16_MAX;
}

bool settings_check_voter(struct settings *settings, int32_t node_id)
{
    static const char setting[] = "controller.quorum.voters";
    struct view rest = config_list(settings_value(settings, setting)), voter;
    if (!config_list_next(&rest, &voter)) return true;
    const uint8_t *at = memchr(voter.data, '@', voter.size);
    char host[HOST_BYTES];
    int64_t id, port;
    if (!rest.null)
        settings_fault(settings, setting, "more than one voter; " SINGLE_NODE);
    else if (at == NULL ||
             !config_parse_int64(view_of(voter.data, (uint32_t)(at - voter.data)), &id) ||
             !parse_address(voter, host, &port))
        settings_fault(settings, setting, "must be ID@HOST:PORT");
    else if (node_id >= 0 && id != node_id)
        settings_fault(settings, setting, "voter %lld is not this node (node.id %d); " SINGLE_NODE,
                       (long long)id, node_id);
    else
        return true;
    return false;
}

static bool is_wildcard(const char *host)
{
    return host[0] == '\0' || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

/* By bind(), because getifaddrs() needs a netlink socket, which the systemd unit forbids. */
static bool is_local(const struct addrinfo *address)
{
    int fd = socket(address->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    bool local = bind(fd, address->ai_addr, address->ai_addrlen) == 0;
    (void)close(fd);
    return local;
}

/* Does a connection to `host` arrive at this listener's address? */
static bool resolves_to(const char *host, const struct node_listener *listener)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *all;
    if (getaddrinfo(host, NULL, &hints, &all) != 0) {
        /* A pod's name, HOSTNAME.SERVICE, may not resolve until the pod is ready. */
        char own[HOST_BYTES] = "";
        size_t size = gethostname(own, sizeof(own) - 1) == 0 ? strlen(own) : 0;
        return size > 0 && strncasecmp(host, own, size) == 0 &&
               (host[size] == '.' || host[size] == '\0');
    }
    bool found = false;
    for (const struct addrinfo *one = all; one != NULL && !found; one = one->ai_next) {
        char address[HOST_BYTES];
        if (getnameinfo(one->ai_addr, one->ai_addrlen, address, HOST_BYTES, NULL, 0,
                        NI_NUMERICHOST) != 0)
            continue;
        found = is_wildcard(listener->host) ? is_local(one) : strcmp(address, listener->host) == 0;
    }
    freeaddrinfo(all);
    return found;
}

static bool is_advertised(const struct settings *settings, const char *host)
{
    for (uint32_t i = 0; i < settings->listener_count; i++)
        if (strcasecmp(host, settings->listeners[i].advertised_host) == 0) return true;
    return false;
}

static bool is_this_controller(const struct settings *settings, const char *host, int64_t port)
{
    for (uint32_t i = 0; i < settings->listener_count; i++) {
        const struct node_listener *listener = &settings->listeners[i];
        if (!listener->controller) continue;
        int64_t advertised =
            listener->advertised_port != 0 ? listener->advertised_port : listener->port;
        if (port == advertised && strcasecmp(host, listener->advertised_host) == 0) return true;
        if (port != listener->port) continue;
        if (is_wildcard(listener->host) && (is_wildcard(host) || is_advertised(settings, host)))
            return true;
        if (resolves_to(host, listener)) return true;
    }
    return false;
}

void settings_check_quorum(struct settings *settings)
{
    static const char setting[] = "controller.quorum.bootstrap.servers";
    (void)settings_check_voter(settings, settings->node_id);
    struct view rest = config_list(settings_value(settings, setting)), server;
    for (uint32_t entry = 1; config_list_next(&rest, &server); entry++) {
        char host[HOST_BYTES];
        int64_t port;
        if (!parse_address(server, host, &port))
            settings_fault(settings, setting, "entry %u is not HOST:PORT", entry);
        else if (!is_this_controller(settings, host, port))
            settings_fault(settings, setting,
                           "entry %u is not a controller listener of this node, and " SINGLE_NODE
                           "; use this node's address or remove the setting",
                           entry);
    }
}
