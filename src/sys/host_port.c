/* host_port.c - see host_port.h. */
#include "sys/host_port.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/search.h"

static bool in_brackets(struct view text)
{
    return text.size >= 2 && text.data[0] == '[' && text.data[text.size - 1] == ']';
}

struct host_port host_port_split(struct view text)
{
    struct host_port parts = {.host = text, .port = VIEW_NULL};
    const uint8_t *colon = search_last(text.data, text.size, ':');
    if (colon != NULL && !in_brackets(text)) {
        parts.host.size = (uint32_t)(colon - text.data);
        parts.port = view_of(colon + 1, text.size - parts.host.size - 1);
    }
    parts.bracketed = in_brackets(parts.host);
    if (parts.bracketed) parts.host = view_of(text.data + 1, parts.host.size - 2);
    return parts;
}

int32_t host_port_number(struct view port)
{
    char text[32] = "", *end;
    if (port.size == 0 || port.size >= sizeof(text)) return -1;
    long number = strtol(memcpy(text, port.data, port.size), &end, 10);
    return end == text + port.size && number >= 0 && number <= UINT16_MAX ? (int32_t)number : -1;
}

int32_t host_port_address(const char *text, struct sockaddr_storage *out, socklen_t *size)
{
    struct host_port parts = host_port_split(view_of_string(text));
    struct view name = view_is(parts.host, "localhost") ? VIEW("127.0.0.1") : parts.host;
    int32_t port = host_port_number(parts.port);
    struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_port = htons((uint16_t)port)};
    char host[64];
    (void)snprintf(host, sizeof(host), "%.*s", (int)name.size, (const char *)name.data);
    bool is_four = inet_pton(AF_INET, host, &four.sin_addr) == 1;
    if (!is_four && inet_pton(AF_INET6, host, &six.sin6_addr) != 1) return -1;
    *size = is_four ? sizeof(four) : sizeof(six);
    memset(out, 0, sizeof(*out));
    memcpy(out, is_four ? (const void *)&four : (const void *)&six, *size);
    return port;
}

const char *host_port_lookup_name(const char *host)
{
    return strcasecmp(host, "localhost") == 0 && access("/etc/hosts", R_OK) != 0 ? "127.0.0.1"
                                                                                 : host;
}
