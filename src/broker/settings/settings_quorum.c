/* settings_quorum.c - validates the controller quorum, and finds out whether it has other nodes.
 *
 * Only a node without any may format itself as the sole voter; otherwise a wiped controller would
 * become a second leader of its cluster. A voter is identified by its id, a bootstrap server by its
 * address. */
#include <ctype.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/settings/settings.h"
#include "core/config.h"
#include "sys/host_port.h"
#include "sys/platform/platform.h"

#define HOST_BYTES 256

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

bool settings_parse_voter(struct view text, struct settings_voter *out)
{
    const uint8_t *at = memchr(text.data, '@', text.size);
    if (at == NULL) return false;
    uint32_t size = (uint32_t)(at - text.data);
    int64_t id, port;
    if (!config_parse_int64(view_of(text.data, size), &id) || id < 0 || id > INT32_MAX ||
        !parse_address(view_of(at + 1, text.size - size - 1), out->host, &port))
        return false;
    out->id = (int32_t)id;
    out->port = (uint16_t)port;
    return true;
}

struct view settings_controller_listener(const struct settings *settings)
{
    struct view rest = config_list(settings_value(settings, "controller.listener.names")), name;
    if (!config_list_next(&rest, &name)) return VIEW_NULL;
    uint8_t *upper = arena_get(settings->config, name.size);
    if (upper == NULL) return VIEW_NULL;
    for (uint32_t i = 0; i < name.size; i++)
        upper[i] = (uint8_t)toupper(name.data[i]);
    return view_of(upper, name.size);
}

static bool has_voter(struct view list, int32_t id)
{
    struct settings_voter voter;
    for (struct view item; config_list_next(&list, &item);)
        if (settings_parse_voter(item, &voter) && voter.id == id) return true;
    return false;
}

bool settings_check_voter(struct settings *settings, int32_t node_id)
{
    static const char setting[] = "controller.quorum.voters";
    struct view all = config_list(settings_value(settings, setting));
    settings->voter_count = 0;
    for (struct view rest = all, item; config_list_next(&rest, &item); settings->voter_count++) {
        struct settings_voter voter;
        if (!settings_parse_voter(item, &voter))
            settings_fault(settings, setting, "must be ID@HOST:PORT, separated by commas");
        else if (has_voter(rest, voter.id))
            settings_fault(settings, setting, "duplicate voter id %d", voter.id);
        else
            continue;
        return false;
    }
    if (node_id < 0 || settings->voter_count == 0) return true;
    if (has_voter(all, node_id) != settings->broker_only) return true;
    settings_fault(
        settings, setting, "must %scontain node.id %d, because this node is %sa controller",
        settings->broker_only ? "not " : "", node_id, settings->broker_only ? "not " : "");
    return false;
}

static bool is_wildcard(const char *host)
{
    return host[0] == '\0' || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

/* By bind(), because getifaddrs() needs a netlink socket, which the systemd unit forbids. */
static bool is_local(const struct addrinfo *address)
{
    int fd = platform_socket(address->ai_family, SOCK_DGRAM, PLATFORM_BLOCKING);
    if (fd < 0) return false;
    bool local = bind(fd, address->ai_addr, address->ai_addrlen) == 0;
    (void)close(fd);
    return local;
}

/* Does a connection to `host` arrive at this listener's address? */
static bool resolves_to(const char *host, const struct node_listener *listener)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *all;
    if (getaddrinfo(host_port_lookup_name(host), NULL, &hints, &all) != 0) {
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

/* Settings whose defaults suit only a standalone node. */
static void check_member(struct settings *settings)
{
    static const char required[] = "is required when the controller quorum has other nodes";
    if (settings->quorum == NODE_QUORUM_JOIN && settings->voter_count == 1)
        settings_fault(
            settings, "controller.quorum.bootstrap.servers",
            "names another node, but this node is the only one in controller.quorum.voters");
    if (settings->node_id < 0) settings_fault(settings, "node.id", "%s", required);
    if (settings_value(settings, "controller.listener.names").size == 0)
        settings_fault(settings, "controller.listener.names", "%s", required);
    if (settings->loopback) settings_fault(settings, "listeners", "%s", required);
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
        else if (settings->quorum == NODE_QUORUM_STANDALONE &&
                 !is_this_controller(settings, host, port))
            settings->quorum = NODE_QUORUM_JOIN;
    }
    if (settings->voter_count > (settings->broker_only ? 0 : 1))
        settings->quorum = NODE_QUORUM_STATIC;
    if (settings->wrong) return;
    if (settings->quorum != NODE_QUORUM_STANDALONE)
        check_member(settings);
    else if (settings->broker_only)
        settings_fault(settings, "process.roles", "a broker needs %s or controller.quorum.voters",
                       setting);
}
