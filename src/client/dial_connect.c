/* dial_connect.c - connects to whichever of several addresses accepts first. It blocks, and
 * otherwise follows the rules of io/connector.h. */
#include "client/dial_connect.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "sys/clock.h"
#include "sys/platform/platform.h"

#define FIRST_CONNECT_MS 2500

struct attempts {
    const struct dial_address *addresses;
    uint32_t count;
    struct pollfd sockets[DIAL_ADDRESSES_MAX]; /* By address; -1: no attempt is pending. */
    uint32_t pending;
    uint32_t next; /* The index of the next address, modulo their count. */
    int64_t next_ms;
    int error; /* The errno of the first refusal, or else of the last failure. */
    struct dial_report *report;
};

static void note_failure(struct attempts *all, uint32_t index, int error)
{
    if (all->next < all->count) all->next_ms = 0;
    all->report->errors[index] = error;
    if (all->error == ECONNREFUSED) return;
    all->error = error;
    all->report->index = index;
}

static void start_attempt(struct attempts *all, uint32_t index)
{
    const struct dial_address *address = &all->addresses[index];
    all->next_ms = clock_now_ms() + DIAL_NEXT_ADDRESS_MS;
    if (all->sockets[index].fd >= 0) return;
    int fd = platform_socket(address->at.ss_family, SOCK_STREAM, PLATFORM_NONBLOCKING);
    if (fd < 0 || (connect(fd, (const struct sockaddr *)&address->at, address->size) != 0 &&
                   errno != EINPROGRESS)) {
        note_failure(all, index, errno);
        if (fd >= 0) close(fd);
        return;
    }
    all->sockets[index].fd = fd;
    all->pending++;
}

/* Waits for attempts to end. Returns a connected socket, or -1. */
static int await_attempts(struct attempts *all, int64_t until_ms)
{
    int64_t wait_ms = until_ms - clock_now_ms();
    if (platform_poll(all->sockets, all->count, (int)MAX(wait_ms, 0)) <= 0) return -1;
    for (uint32_t i = 0; i < all->count; i++) {
        int fd = all->sockets[i].fd, error = 0;
        socklen_t size = sizeof(error);
        if (fd < 0 || all->sockets[i].revents == 0) continue;
        all->sockets[i].fd = -1;
        all->pending--;
        (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
        if (error == 0) {
            all->report->index = i;
            return fd;
        }
        close(fd);
        note_failure(all, i, error);
    }
    return -1;
}

static bool has_failed(const struct attempts *all)
{
    return all->next >= all->count && all->pending == 0;
}

static int connect_until(struct attempts *all, int64_t limit_ms)
{
    int fd = -1;
    for (uint32_t i = 0; i < all->count; i++)
        all->sockets[i] = (struct pollfd){.fd = -1, .events = POLLOUT};
    do {
        if (clock_now_ms() >= all->next_ms) start_attempt(all, all->next++ % all->count);
        if (all->pending > 0) fd = await_attempts(all, MIN(all->next_ms, limit_ms));
    } while (fd < 0 && !has_failed(all) && clock_now_ms() < limit_ms);
    for (uint32_t i = 0; i < all->count; i++)
        if (all->sockets[i].fd >= 0) close(all->sockets[i].fd);
    if (fd < 0) return has_failed(all) ? -all->error : -ETIMEDOUT;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    platform_keep_alive(fd);
    return fd;
}

/* A load balancer sends each retransmission to the same server, even if that one is gone. A new
 * socket may reach another. */
int dial_connect_reporting(const struct dial_address *addresses,
                           uint32_t count,
                           int timeout_ms,
                           struct dial_report *report)
{
    assert(count > 0 && count <= DIAL_ADDRESSES_MAX);
    *report = (struct dial_report){0};
    int64_t limit_ms = clock_now_ms() + timeout_ms;
    for (int64_t wait_ms = FIRST_CONNECT_MS;; wait_ms = MIN(2 * wait_ms, timeout_ms)) {
        struct attempts all = {.addresses = addresses, .count = count, .report = report};
        int64_t until_ms = clock_now_ms() + wait_ms + (int64_t)(count - 1) * DIAL_NEXT_ADDRESS_MS;
        int fd = connect_until(&all, MIN(until_ms, limit_ms));
        if (fd != -ETIMEDOUT) return fd;
        /* A refusal says more than the silence of another address. */
        if (all.error == ECONNREFUSED) return -ECONNREFUSED;
        if (clock_now_ms() >= limit_ms) return fd;
    }
}

int dial_connect_any(const struct dial_address *addresses,
                     uint32_t count,
                     int timeout_ms,
                     uint32_t *index)
{
    struct dial_report report;
    int fd = dial_connect_reporting(addresses, count, timeout_ms, &report);
    *index = report.index;
    return fd;
}

int dial_connect(const struct dial_address *address, int timeout_ms)
{
    uint32_t index;
    return dial_connect_any(address, 1, timeout_ms, &index);
}
