/* acl_network.c - see acl_network.h. */
#include "security/acl_network.h"

#include <arpa/inet.h>

#include "core/config.h"

/* Kafka reads numbers with leading zeros as decimal, but inet_pton() rejects them. */
static void strip_leading_zeros(char *text)
{
    char *to = text;
    for (const char *at = text; *at != '\0'; at++)
        if (*at != '0' || (to > text && to[-1] != '.' && to[-1] != ':') || at[1] < '0' ||
            at[1] > '9')
            *to++ = *at;
    *to = '\0';
}

static struct acl_network address_of(const char *text)
{
    struct acl_network out = {.family = ACL_IPV4, .bits = 32};
    struct in6_addr six;
    if (inet_pton(AF_INET, text, out.bytes) == 1) return out;
    if (inet_pton(AF_INET6, text, &six) != 1) return (struct acl_network){.family = ACL_NO_HOST};
    if (!IN6_IS_ADDR_V4MAPPED(&six)) out = (struct acl_network){.family = ACL_IPV6, .bits = 128};
    memcpy(out.bytes, six.s6_addr + sizeof(six) - out.bits / 8, out.bits / 8);
    return out;
}

struct acl_network acl_network_parse(struct view host)
{
    const struct acl_network none = {.family = ACL_NO_HOST};
    char text[80];
    if (view_is(host, "*")) return (struct acl_network){.family = ACL_ANY_HOST};
    if (host.size == 0 || host.size >= sizeof(text) || memchr(host.data, 0, host.size) != NULL)
        return none;
    memcpy(text, host.data, host.size);
    text[host.size] = '\0';
    const char *slash = strchr(text, '/');
    text[strcspn(text, strchr(text, ':') != NULL ? "%/" : "/")] = '\0';
    strip_leading_zeros(text);
    struct acl_network out = address_of(text);
    if (slash == NULL) return out;
    int64_t bits;
    if (!config_parse_int64(view_of_string(slash + 1), &bits) || bits < 0 || bits > out.bits)
        return none;
    out.bits = (uint8_t)bits;
    return out;
}
