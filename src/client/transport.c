/* transport.c - the operating system's transport. See transport.h. */
#include "client/transport.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <unistd.h>

#include "client/dial_peers.h"
#include "sys/clock.h"
#include "sys/platform/platform.h"

static int64_t now_ms(void *unused)
{
    return clock_now_ms();
}

static int64_t wall_ms(void *unused)
{
    return clock_wall_ms();
}

static bool fill_random(void *unused, void *out, size_t size)
{
    return platform_random(out, size);
}

static bool is_stopping(void *unused)
{
    return false;
}

static void identify(void *unused, struct client_process *out)
{
    *out = (struct client_process){.pid = getpid()};
    if (gethostname(out->host, sizeof(out->host) - 1) != 0) out->host[0] = '\0';
}

static bool has_exited(void *unused, int64_t pid)
{
    return pid > 0 && pid <= INT32_MAX && kill((pid_t)pid, 0) != 0 && errno == ESRCH;
}

static int resolve(void *unused, const struct dial_host *host, struct dial_addresses *out)
{
    return dial_peers_resolve(host, out);
}

static void prefer(void *unused, const struct dial_host *host, const struct dial_address *address)
{
    dial_peers_prefer(host, address);
}

static int begin_connect(void *unused, const struct dial_address *address)
{
    int fd = platform_socket(address->at.ss_family, SOCK_STREAM, PLATFORM_NONBLOCKING);
    if (fd < 0) return -errno;
    if (connect(fd, (const struct sockaddr *)&address->at, address->size) == 0 ||
        errno == EINPROGRESS)
        return fd;
    int error = errno;
    close(fd);
    return -error;
}

static int connect_result(void *unused, int fd)
{
    int error = 0;
    socklen_t size = sizeof(error);
    if (platform_poll(&(struct pollfd){fd, POLLOUT, 0}, 1, 0) <= 0) return -EINPROGRESS;
    (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) return -error;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    platform_keep_alive(fd);
    return 0;
}

static ssize_t size_or_error(ssize_t size)
{
    if (size >= 0) return size;
    return errno == EINTR ? -EAGAIN : -errno;
}

static ssize_t send_bytes(void *unused, int fd, struct view bytes)
{
    return size_or_error(send(fd, bytes.data, bytes.size, MSG_NOSIGNAL));
}

static ssize_t receive_bytes(void *unused, int fd, uint8_t *out, size_t size)
{
    return size_or_error(recv(fd, out, size, 0));
}

static void close_socket(void *unused, int fd)
{
    close(fd);
}

/* A signal that arrives just before the poll does not interrupt it, so the poll has a bound. */
static void wait_for(void *unused, struct pollfd *sockets, uint32_t count, int64_t until_ms)
{
    enum { POLL_MAX_MS = 1000 };
    int64_t left_ms = clock_left_ms(until_ms);
    (void)platform_poll(sockets, count, (int)MIN(left_ms, POLL_MAX_MS));
}

const struct client_transport client_transport_system = {
    .now_ms = now_ms,
    .wall_ms = wall_ms,
    .random = fill_random,
    .is_stopping = is_stopping,
    .identify = identify,
    .has_exited = has_exited,
    .resolve = resolve,
    .prefer = prefer,
    .connect = begin_connect,
    .connect_result = connect_result,
    .send = send_bytes,
    .receive = receive_bytes,
    .close = close_socket,
    .wait = wait_for,
};
