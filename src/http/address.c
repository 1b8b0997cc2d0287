/* address.c - see address.h. */
#include "http/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <unistd.h>

#include "sys/host_port.h"
#include "sys/platform/platform.h"

bool http_is_loopback(const char *host)
{
    struct in_addr four;
    if (strncmp(host, "::ffff:", 7) == 0) host += 7;
    return strcmp(host, "::1") == 0 ||
           (inet_pton(AF_INET, host, &four) == 1 && ntohl(four.s_addr) >> 24 == 127);
}

/* [::] includes IPv4. On a kernel without IPv6, it is replaced with 0.0.0.0. */
static int open_socket(struct sockaddr_storage *address, socklen_t *size)
{
    struct sockaddr_in6 six;
    memcpy(&six, address, sizeof(six));
    int fd = platform_socket(address->ss_family, SOCK_STREAM, PLATFORM_NONBLOCKING);
    if (address->ss_family != AF_INET6 || !IN6_IS_ADDR_UNSPECIFIED(&six.sin6_addr)) return fd;
    if (fd >= 0) (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
    if (fd >= 0 || errno != EAFNOSUPPORT) return fd;
    struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = six.sin6_port};
    *size = sizeof(four);
    memcpy(address, &four, sizeof(four));
    return platform_socket(AF_INET, SOCK_STREAM, PLATFORM_NONBLOCKING);
}

int http_bind(const char *text, struct http_address *out)
{
    struct sockaddr_storage address;
    socklen_t size = 0;
    char host[INET6_ADDRSTRLEN] = "?";
    char port[8] = "?";
    if (host_port_address(text, &address, &size) < 0) return -EINVAL;
    int fd = open_socket(&address, &size);
    if (fd < 0) return -errno;
    platform_keep_alive(fd);
    if (platform_bind(fd, (struct sockaddr *)&address, size) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &size) != 0) {
        int error = errno;
        close(fd);
        return -error;
    }
    (void)getnameinfo((struct sockaddr *)&address, size, host, sizeof(host), port, sizeof(port),
                      NI_NUMERICHOST | NI_NUMERICSERV);
    bool six = address.ss_family == AF_INET6;
    (void)snprintf(out->text, sizeof(out->text), "%s%s%s:%s", six ? "[" : "", host, six ? "]" : "",
                   port);
    out->loopback = http_is_loopback(host);
    return fd;
}
