/* proxy.c - who has sent a request, and to which path, if a proxy is in front of the web console.
 */
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>

#include "console/http.h"
#include "http/address.h"

struct chain {
    const struct console_app *app;
    char user[CONSOLE_PEER_BYTES]; /* Empty: unknown. */
    uint32_t length;
};

/* An entry may have a port, as in 192.0.2.1:4711 or [2001:db8::1]:4711. Sets "" for anything else.
 */
static void parse_entry(const char *text, size_t size, char out[CONSOLE_PEER_BYTES])
{
    char entry[64];
    uint8_t bytes[16];
    (void)snprintf(entry, sizeof(entry), "%.*s", (int)size, text);
    int family = strchr(entry, ':') == strrchr(entry, ':') ? AF_INET : AF_INET6;
    entry[strcspn(entry, family == AF_INET ? ":" : "]")] = '\0';
    if (inet_pton(family, entry + (entry[0] == '['), bytes) != 1 ||
        inet_ntop(family, bytes, out, CONSOLE_PEER_BYTES) == NULL)
        out[0] = '\0';
}

/* Each proxy appends its own peer, to the list or as another header. The user is the last entry
 * that is not a trusted proxy: earlier ones may be the user's invention. */
static enum MHD_Result read_header(void *context,
                                   enum MHD_ValueKind kind,
                                   const char *name,
                                   const char *value)
{
    struct chain *chain = context;
    if (value == NULL || strcasecmp(name, "X-Forwarded-For") != 0) return MHD_YES;
    for (value += strspn(value, ", \t"); *value != '\0'; value += strspn(value, ", \t")) {
        char entry[CONSOLE_PEER_BYTES] = "";
        size_t size = strcspn(value, ", \t");
        parse_entry(value, size, entry);
        if (chain->length++ == 0 || !chain->app->is_trusted_proxy(chain->app->context, entry))
            memcpy(chain->user, entry, sizeof(entry));
        value += size;
    }
    return MHD_YES;
}

bool proxy_find_user(const struct console_http *http,
                     struct MHD_Connection *connection,
                     char out[CONSOLE_PEER_BYTES])
{
    struct chain chain = {.app = &http->console->options.app};
    const union MHD_ConnectionInfo *info =
        http->library.MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    const struct sockaddr *address = info == NULL ? NULL : info->client_addr;
    out[0] = '\0';
    if (address == NULL) return false;
    (void)getnameinfo(address,
                      address->sa_family == AF_INET ? sizeof(struct sockaddr_in)
                                                    : sizeof(struct sockaddr_in6),
                      out, CONSOLE_PEER_BYTES, NULL, 0, NI_NUMERICHOST);
    if (!chain.app->is_trusted_proxy(chain.app->context, out)) return false;
    http->library.MHD_get_connection_values(connection, MHD_HEADER_KIND, read_header, &chain);
    if (chain.user[0] != '\0') memcpy(out, chain.user, sizeof(chain.user));
    return chain.length > 0;
}

bool proxy_has_header(const struct console_http *http, struct MHD_Connection *connection)
{
    static const char *const names[] = {"Forwarded",         "X-Forwarded-For", "X-Forwarded-Host",
                                        "X-Forwarded-Proto", "X-Real-IP",       "Via"};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        const char *value = http_header(&http->library, connection, names[i]);
        if (value != NULL && value[0] != '\0') return true;
    }
    return false;
}

bool proxy_is_local_host(const char *host)
{
    char name[64];
    bool six = host[0] == '[';
    (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(host + six, six ? "]" : ":"),
                   host + six);
    return strcasecmp(name, "localhost") == 0 || http_is_loopback(name);
}

static bool is_app_path(const char *path)
{
    return strcmp(path, "/") == 0 || strncmp(path, "/console/", strlen("/console/")) == 0;
}

const char *proxy_app_path(const struct console_app *app, const char *path)
{
    struct view base = app->base_path;
    if (base.size > 0 && strncmp(path, (const char *)base.data, base.size) == 0 &&
        (path[base.size] == '\0' || is_app_path(path + base.size)))
        return path + base.size;
    return is_app_path(path) ? path : NULL;
}
