/* listeners.c - see listeners.h.
 *
 * Kafka's rules and their reasons to refuse; where Kafka wants controller.listener.names in the
 * combined mode, we do without: the control part then answers in the process only. */
#include "broker/node/listeners.h"

#include <arpa/inet.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/decimal.h"
#include "core/config.h"
#include "net/listener.h"

#define DEFAULT_PORT 9092

/* One item NAME://HOST:PORT. */
struct endpoint {
    char name[NODE_NAME_BYTES];
    char host[256]; /* Without brackets; empty: none given. */
    int32_t port;   /* -1: below 0 */
};

struct reading {
    const struct listeners_source *source;
    struct listeners_set *out;
    bool wrong;
};

static struct view value_of(struct reading *r, struct view name)
{
    return r->source->given(r->source->context, name);
}

static PRINTF(3, 4) void fault(struct reading *r, const char *setting, const char *format, ...)
{
    char text[LISTENERS_FAULT_BYTES];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(text, sizeof(text), format, list);
    va_end(list);
    r->wrong = true;
    r->source->fault(r->source->context, setting, text);
}

static const char *const protocol_names[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};

static char upper(char c)
{
    return c >= 'a' && c <= 'z' ? (char)(c - 'a' + 'A') : c;
}

static bool copy_upper(struct view from, char *out, size_t size)
{
    if (from.size == 0 || from.size >= size) return false;
    for (uint32_t i = 0; i < from.size; i++)
        out[i] = upper((char)from.data[i]);
    out[from.size] = '\0';
    return true;
}

static bool host_byte(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           (c != '\0' && strchr("-%._:", c) != NULL);
}

/* ---- one item -------------------------------------------------------------------------------- */

static bool parse_port(struct view text, int32_t *out)
{
    bool negative = text.size > 0 && text.data[0] == '-';
    if (text.size == 0 || text.size > 10) return false;
    int64_t number = decimal_parse(view_of(text.data + negative, text.size - negative), INT64_MAX);
    if (number < 0) return false;
    *out = negative ? -1 : (int32_t)MIN(number, 65536);
    return true;
}

static bool parse_host(struct view text, char *out, size_t size)
{
    if (text.size > 0 && text.data[0] == '[') text = view_of(text.data + 1, text.size - 1);
    if (text.size > 0 && text.data[text.size - 1] == ']') text.size--;
    if (text.size >= size) return false;
    for (uint32_t i = 0; i < text.size; i++)
        if (!host_byte(text.data[i])) return false;
    if (text.size > 0) memcpy(out, text.data, text.size);
    out[text.size] = '\0';
    return true;
}

static bool parse_endpoint(struct view item, struct endpoint *out)
{
    uint32_t name = 0;
    while (name + 3 <= item.size && memcmp(item.data + name, "://", 3) != 0)
        name++;
    if (name + 3 > item.size) return false;
    uint32_t colon = item.size;
    while (colon > name + 3 && item.data[colon - 1] != ':')
        colon--;
    if (colon == name + 3) return false;                    /* No port. */
    if (memchr(item.data, '=', name) != NULL) return false; /* Two properties on one line. */
    uint32_t host = name + 3;
    return copy_upper(view_of(item.data, name), out->name, sizeof(out->name)) &&
           parse_host(view_of(item.data + host, colon - 1 - host), out->host, sizeof(out->host)) &&
           parse_port(view_of(item.data + colon, item.size - colon), &out->port);
}

/* All items of a list setting. Returns their number. */
static uint32_t parse_endpoints(struct reading *r, const char *name, struct endpoint *out)
{
    struct view rest = value_of(r, view_of_string(name)), item;
    uint32_t count = 0;
    for (uint32_t entry = 1; config_list_next(&rest, &item); entry++) {
        if (count == NODE_LISTENERS_MAX) {
            fault(r, name, "more than %u listeners", NODE_LISTENERS_MAX);
            break;
        }
        struct endpoint *endpoint = &out[count];
        if (!parse_endpoint(item, endpoint)) {
            fault(r, name, "entry %u is not NAME://HOST:PORT", entry);
            continue;
        }
        if (endpoint->port < 0 || endpoint->port > 65535)
            fault(r, name, "the port of %s must be between 0 and 65535", endpoint->name);
        for (uint32_t i = 0; i < count; i++)
            if (strcmp(out[i].name, endpoint->name) == 0)
                fault(r, name, "duplicate listener name %s", endpoint->name);
        count++;
    }
    return count;
}

/* ---- names and protocols --------------------------------------------------------------------- */

static int protocol_of_name(struct view name)
{
    char text[NODE_NAME_BYTES];
    if (!copy_upper(name, text, sizeof(text))) return -1;
    for (int i = 0; i < (int)ARRAY_SIZE(protocol_names); i++)
        if (strcmp(text, protocol_names[i]) == 0) return i;
    return -1;
}

/* Is the name in a list setting? Names compare in upper case. */
static bool name_in(struct reading *r, const char *setting, const char *name)
{
    struct view rest = value_of(r, view_of_string(setting)), item;
    char text[NODE_NAME_BYTES];
    while (!rest.null && config_list_next(&rest, &item))
        if (copy_upper(item, text, sizeof(text)) && strcmp(text, name) == 0) return true;
    return false;
}

static bool is_controller(struct reading *r, const char *name)
{
    return name_in(r, "controller.listener.names", name);
}

/* Whether an entry is named after a protocol other than PLAINTEXT. A controller listener then has
 * no default protocol, so that a secured node does not open it in plaintext by omission. */
static bool names_secured(struct reading *r, struct view setting)
{
    struct view rest = config_list(value_of(r, setting)), item;
    while (config_list_next(&rest, &item)) {
        const uint8_t *colon = item.size == 0 ? NULL : memchr(item.data, ':', item.size);
        if (colon != NULL) item.size = (uint32_t)(colon - item.data);
        if (protocol_of_name(item) > LISTENER_PLAINTEXT) return true;
    }
    return false;
}

/* The protocol of a listener by listener.security.protocol.map; -1: not in the map. */
static int protocol_of(struct reading *r, const char *name)
{
    struct view rest = value_of(r, VIEW("listener.security.protocol.map")), item;
    if (rest.null) {
        int protocol = protocol_of_name(view_of_string(name));
        return protocol < 0 && is_controller(r, name) && !names_secured(r, VIEW("listeners")) &&
                       !names_secured(r, VIEW("controller.listener.names"))
                   ? LISTENER_PLAINTEXT
                   : protocol;
    }
    int protocol = -1;
    while (config_list_next(&rest, &item)) { /* The last entry of a name wins, as in Kafka. */
        struct view key, value;
        char text[NODE_NAME_BYTES];
        if (!config_map_entry(item, &key, &value) || !copy_upper(key, text, sizeof(text))) {
            if (protocol >= 0) continue; /* Such as a trailing comma. */
            fault(r, "listener.security.protocol.map", "entries must be NAME:PROTOCOL");
            return -1;
        }
        if (strcmp(text, name) != 0) continue;
        protocol = protocol_of_name(value);
        if (protocol < 0)
            fault(r, "listener.security.protocol.map",
                  "the security protocol of %s must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
                  name);
    }
    return protocol;
}

int listeners_protocol(const struct listeners_source *source, struct view name)
{
    struct reading r = {.source = source};
    char text[NODE_NAME_BYTES];
    return copy_upper(name, text, sizeof(text)) ? protocol_of(&r, text) : -1;
}

static bool secured(int protocol)
{
    return protocol != LISTENER_PLAINTEXT;
}

/* Which protocols there are in this build. */
static void check_protocol(struct reading *r, const struct endpoint *endpoint, int protocol)
{
    if (protocol < 0)
        fault(r, "listeners", "%s is not in listener.security.protocol.map", endpoint->name);
}

/* ---- addresses ------------------------------------------------------------------------------- */

bool listeners_literal(const char *host, char *out, size_t size)
{
    struct in6_addr address; /* Large enough for both. */
    for (int i = 0; i < 2; i++) {
        int family = i == 0 ? AF_INET : AF_INET6;
        if (inet_pton(family, host, &address) == 1)
            return inet_ntop(family, &address, out, (socklen_t)size) != NULL;
    }
    return false;
}

static bool is_numeric(const char *host)
{
    char text[INET6_ADDRSTRLEN];
    return listeners_literal(host, text, sizeof(text));
}

/* Kafka lets one IPv4 and one IPv6 literal share a port, nothing else. */
static void check_ports(struct reading *r, const struct endpoint *endpoints, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t k = i + 1; k < count; k++) {
            const struct endpoint *a = &endpoints[i], *b = &endpoints[k];
            if (a->port == 0 || a->port != b->port) continue;
            bool literal = a->host[0] != '\0' && b->host[0] != '\0' && is_numeric(a->host) &&
                           is_numeric(b->host);
            bool differ = (strchr(a->host, ':') == NULL) != (strchr(b->host, ':') == NULL);
            if (!literal || !differ)
                fault(
                    r, "listeners",
                    "%s and %s share port %d; each listener needs its own port, unless one is IPv4 and the other IPv6",
                    a->name, b->name, a->port);
        }
    }
}

/* ---- together -------------------------------------------------------------------------------- */

static bool names_an_address(const char *host)
{
    return host[0] != '\0' && strcmp(host, "0.0.0.0") != 0 && strcmp(host, "::") != 0;
}

static void fill(struct reading *r, struct node_listener *out, const struct endpoint *endpoint)
{
    int protocol = protocol_of(r, endpoint->name);
    check_protocol(r, endpoint, protocol);
    *out = (struct node_listener){.port = (uint16_t)endpoint->port,
                                  .advertised_port = 0,
                                  .protocol = (int16_t)MAX(protocol, 0),
                                  .controller = is_controller(r, endpoint->name)};
    memcpy(out->name, endpoint->name, sizeof(out->name));
    memcpy(out->named, endpoint->host, sizeof(out->named));
    if (out->controller && !names_an_address(endpoint->host)) /* Brokers must find it by a name. */
        r->source->own_name(r->source->context, out->advertised_host, sizeof(out->advertised_host));
    if (endpoint->host[0] == '\0') return;
    const char *why = r->source->resolve(r->source->context, endpoint->name, endpoint->host,
                                         out->host, sizeof(out->host));
    if (why != NULL) fault(r, "listeners", "the host %s %s", endpoint->host, why);
    if (names_an_address(endpoint->host))
        memcpy(out->advertised_host, endpoint->host, sizeof(out->advertised_host));
}

static struct node_listener *listener_by_name(struct reading *r, const char *name)
{
    for (uint32_t i = 0; i < r->out->count; i++)
        if (strcmp(r->out->listeners[i].name, name) == 0) return &r->out->listeners[i];
    return NULL;
}

static void advertise(struct reading *r)
{
    struct endpoint endpoints[NODE_LISTENERS_MAX];
    const char *setting = "advertised.listeners";
    uint32_t count = parse_endpoints(r, setting, endpoints);
    for (uint32_t i = 0; i < count; i++) {
        const struct endpoint *endpoint = &endpoints[i];
        struct node_listener *listener = listener_by_name(r, endpoint->name);
        if (listener == NULL) {
            fault(r, setting, "%s is not in listeners", endpoint->name);
            continue;
        }
        if (strcmp(endpoint->host, "0.0.0.0") == 0 || strcmp(endpoint->host, "::") == 0)
            fault(r, setting,
                  "cannot advertise the nonroutable address %s; use one that clients can reach",
                  endpoint->host);
        memcpy(listener->advertised_host, endpoint->host, sizeof(listener->advertised_host));
        listener->advertised_port = (uint16_t)endpoint->port;
    }
    if (count == 0) return;
    for (uint32_t i = 0; i < r->out->count; i++) {
        const struct node_listener *listener = &r->out->listeners[i];
        bool there = listener->controller;
        for (uint32_t k = 0; k < count; k++)
            there = there || strcmp(endpoints[k].name, listener->name) == 0;
        if (!there && listener->inter_broker)
            fault(r, setting, "the inter-broker listener %s is missing", listener->name);
    }
}

/* The listener between brokers, put first. */
static void choose_inter_broker(struct reading *r)
{
    char name[NODE_NAME_BYTES] = "PLAINTEXT";
    struct view given = value_of(r, VIEW("inter.broker.listener.name"));
    struct view protocol = value_of(r, VIEW("security.inter.broker.protocol"));
    const char *setting = "inter.broker.listener.name";
    if (!given.null && !protocol.null)
        fault(r, setting, "cannot be set together with security.inter.broker.protocol");
    if (given.null && !protocol.null) setting = "security.inter.broker.protocol";
    if (!given.null || !protocol.null)
        (void)copy_upper(given.null ? protocol : given, name, sizeof(name));
    struct node_listener *chosen = listener_by_name(r, name);
    if (chosen == NULL && given.null &&
        protocol.null) /* Only one to choose: no reason to refuse. */
        for (uint32_t i = 0; i < r->out->count && chosen == NULL; i++)
            if (!r->out->listeners[i].controller) chosen = &r->out->listeners[i];
    if (chosen == NULL) {
        fault(r, setting, "must name a broker listener that is in listeners");
        return;
    }
    if (chosen->controller) fault(r, setting, "%s is a controller listener", name);
    chosen->inter_broker = true;
    struct node_listener first = *chosen;
    *chosen = r->out->listeners[0];
    r->out->listeners[0] = first;
}

static void check_controllers(struct reading *r)
{
    const char *setting = "controller.listener.names";
    struct view rest = value_of(r, view_of_string(setting)), item;
    char name[NODE_NAME_BYTES];
    struct view roles = value_of(r, VIEW("process.roles"));
    bool broker_only = !roles.null && !config_list_has(roles, VIEW("controller"));
    for (uint32_t entry = 1; config_list_next(&rest, &item); entry++) {
        bool listed = copy_upper(item, name, sizeof(name)) && listener_by_name(r, name) != NULL;
        if (listed && broker_only)
            fault(r, setting, "entry %u is in listeners, but process.roles is broker", entry);
        if (!listed && broker_only && listeners_protocol(r->source, item) < 0)
            fault(r, setting, "entry %u is not in listener.security.protocol.map", entry);
        if (!listed && !broker_only) fault(r, setting, "entry %u is not in listeners", entry);
    }
}

/* A controller's port stands in the record of the voters, which brokers go by. */
static void check_controller_ports(struct reading *r)
{
    for (uint32_t i = 0; i < r->out->count; i++) {
        const struct node_listener *listener = &r->out->listeners[i];
        if (listener->controller && listener->port == 0 && listener->advertised_port == 0)
            fault(r, "listeners", "controller listener %s needs a fixed port", listener->name);
        if (!listener->controller && r->source->controller_only)
            fault(r, "listeners",
                  "%s is not in controller.listener.names, but process.roles is controller",
                  listener->name);
    }
}

/* No `listeners`: the machine itself may connect, nobody else. */
static void loopback(struct reading *r)
{
    int protocol = value_of(r, VIEW("listener.security.protocol.map")).size > 0
                       ? protocol_of(r, "PLAINTEXT")
                       : -1;
    if (protocol >= 0 && secured(protocol))
        fault(r, "listeners", "must be set to use security protocol %s", protocol_names[protocol]);
    struct view between = value_of(r, VIEW("security.inter.broker.protocol"));
    if (!between.null && secured(protocol_of_name(between)))
        fault(r, "security.inter.broker.protocol", "needs a listener of that name in listeners");
    r->out->loopback = true;
    r->out->count = 1;
    r->out->listeners[0] =
        (struct node_listener){.name = "PLAINTEXT", .port = DEFAULT_PORT, .inter_broker = true};
    advertise(r);
}

static void read_listeners(struct reading *r)
{
    struct endpoint endpoints[NODE_LISTENERS_MAX];
    uint32_t count = parse_endpoints(r, "listeners", endpoints);
    if (r->wrong) return;
    check_ports(r, endpoints, count);
    r->out->count = count;
    for (uint32_t i = 0; i < count; i++)
        fill(r, &r->out->listeners[i], &endpoints[i]);
    check_controllers(r);
    check_controller_ports(r);
    if (!r->source->controller_only) choose_inter_broker(r);
    advertise(r);
}

bool listeners_read(const struct listeners_source *source, struct listeners_set *out)
{
    struct reading r = {.source = source, .out = out};
    *out = (struct listeners_set){0};
    if (!value_of(&r, VIEW("listeners")).null) {
        read_listeners(&r);
    } else {
        if (source->controller_only) fault(&r, "listeners", "must include a controller listener");
        loopback(&r);
    }
    return !r.wrong;
}
