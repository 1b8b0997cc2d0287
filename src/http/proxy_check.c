/* proxy_check.c - see proxy_check.h. */
#include "http/proxy_check.h"

#include <netdb.h>

#include "net/transport/proxy_header.h"
#include "sys/clock.h"
#include "sys/platform/platform.h"

#define PERIOD_US          10000000
#define PERIOD_WAIT_US     200000
#define CONNECTION_WAIT_MS 50

static void await_first_bytes(struct proxy_check *check, int fd)
{
    int64_t start_us = clock_now_us();
    if (start_us >= check->period_end_us) {
        check->period_end_us = start_us + PERIOD_US;
        check->wait_left_us = PERIOD_WAIT_US;
    }
    int64_t wait_ms = MIN(check->wait_left_us / 1000, CONNECTION_WAIT_MS);
    if (wait_ms <= 0) return;
    (void)platform_poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, (int)wait_ms);
    check->wait_left_us -= clock_now_us() - start_us;
}

void proxy_check_connection(struct proxy_check *check,
                            int fd,
                            const char *listener,
                            const struct say *log)
{
    uint8_t first[16];
    uint32_t dropped = 0;
    await_first_bytes(check, fd);
    ssize_t size = recv(fd, first, sizeof(first), MSG_PEEK);
    const char *problem = size > 0 ? proxy_header_problem(view_of(first, (uint32_t)size)) : NULL;
    if (problem == NULL || !say_allowed(&check->lines, clock_now_ms(), &dropped)) return;

    struct sockaddr_storage peer;
    socklen_t peer_size = sizeof(peer);
    char host[64] = "?";
    char note[SAY_DROPPED_NOTE_BYTES];
    if (getpeername(fd, (struct sockaddr *)&peer, &peer_size) == 0)
        (void)getnameinfo((struct sockaddr *)&peer, peer_size, host, sizeof(host), NULL, 0,
                          NI_NUMERICHOST);
    say(log, SAY_WARN, SAY_IN_NET, "%s: connection from %s: %s%s", listener, host, problem,
        say_dropped_note(dropped, note));
}
