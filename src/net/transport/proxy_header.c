/* proxy_header.c - see proxy_header.h. */
#include "net/transport/proxy_header.h"

#define PROBLEM(version)                                                                           \
    "received a PROXY protocol " version                                                           \
    " header, which is not supported; turn off the PROXY protocol in the load balancer"

static bool matches(struct view bytes, struct view signature)
{
    return bytes.size >= 4 &&
           memcmp(bytes.data, signature.data, MIN(bytes.size, signature.size)) == 0;
}

const char *proxy_header_problem(struct view bytes)
{
    static const char binary[] = "\r\n\r\n\0\r\nQUIT\n";
    if (matches(bytes, VIEW("PROXY "))) return PROBLEM("v1");
    return matches(bytes, view_of(binary, sizeof(binary) - 1)) ? PROBLEM("v2") : NULL;
}
