/* dial_connect.c - connects to whichever of several addresses accepts first. It follows the rules
 * of io/connector.h. */
#include "client/dial_connect.h"

#include <errno.h>
#include <stdio.h>

#define FIRST_CONNECT_MS 2500

static void note_failure(struct dial_connector *all, uint32_t index, int error)
{
    if (all->next < all->count) all->next_ms = 0;
    all->report.errors[index] = error;
    if (all->error == ECONNREFUSED) return;
    all->error = error;
    all->report.index = index;
}

static void start_attempt(struct dial_connector *all, uint32_t index, int64_t now_ms)
{
    all->next_ms = now_ms + DIAL_NEXT_ADDRESS_MS;
    if (all->sockets[index] >= 0) return;
    int fd = TRANSPORT(all->transport, connect, &all->addresses[index]);
    if (fd < 0) {
        note_failure(all, index, -fd);
        return;
    }
    all->sockets[index] = fd;
    all->pending++;
}

/* A connected socket, or -1. */
static int collect_attempts(struct dial_connector *all)
{
    for (uint32_t i = 0; i < all->count; i++) {
        int fd = all->sockets[i];
        int code = fd < 0 ? -EINPROGRESS : TRANSPORT(all->transport, connect_result, fd);
        if (code == -EINPROGRESS) continue;
        all->sockets[i] = -1;
        all->pending--;
        if (code == 0) {
            all->report.index = i;
            return fd;
        }
        TRANSPORT(all->transport, close, fd);
        note_failure(all, i, -code);
    }
    return -1;
}

void dial_connector_cancel(struct dial_connector *all)
{
    for (uint32_t i = 0; i < all->count; i++) {
        if (all->sockets[i] >= 0) TRANSPORT(all->transport, close, all->sockets[i]);
        all->sockets[i] = -1;
    }
    all->pending = 0;
}

int dial_connector_time_out(struct dial_connector *all)
{
    dial_connector_cancel(all);
    /* A refusal says more than the silence of another address. */
    return all->error == ECONNREFUSED ? -ECONNREFUSED : -ETIMEDOUT;
}

static void begin_round(struct dial_connector *all, int64_t round_ms)
{
    all->next = 0;
    all->next_ms = 0;
    all->round_ms = round_ms;
    all->round_end_ms = TRANSPORT(all->transport, now_ms) + round_ms +
                        (int64_t)(all->count - 1) * DIAL_NEXT_ADDRESS_MS;
}

void dial_connector_begin(const struct client_transport *transport,
                          const struct dial_address *addresses,
                          uint32_t count,
                          struct dial_connector *out)
{
    assert(count > 0 && count <= DIAL_ADDRESSES_MAX);
    *out = (struct dial_connector){.transport = transport, .addresses = addresses, .count = count};
    for (uint32_t i = 0; i < count; i++)
        out->sockets[i] = -1;
    begin_round(out, FIRST_CONNECT_MS);
}

int dial_connector_step(struct dial_connector *all)
{
    int64_t now_ms = TRANSPORT(all->transport, now_ms);
    if (now_ms >= all->next_ms) start_attempt(all, all->next++ % all->count, now_ms);
    int fd = collect_attempts(all);
    if (fd >= 0) {
        dial_connector_cancel(all);
        return fd;
    }
    if (all->next >= all->count && all->pending == 0) return -all->error;
    if (now_ms < all->round_end_ms) return -EINPROGRESS;
    if (dial_connector_time_out(all) == -ECONNREFUSED) return -ECONNREFUSED;
    /* A load balancer sends each retransmission to the same server, even if that one is gone. A new
     * socket may reach another. */
    begin_round(all, 2 * all->round_ms);
    return -EINPROGRESS;
}

uint32_t dial_connector_sockets(const struct dial_connector *all,
                                struct pollfd out[DIAL_ADDRESSES_MAX],
                                int64_t *until_ms)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < all->count; i++)
        if (all->sockets[i] >= 0) out[count++] = (struct pollfd){all->sockets[i], POLLOUT, 0};
    *until_ms = MIN(*until_ms, MIN(all->next_ms, all->round_end_ms));
    return count;
}

void dial_adopt(struct dial *dial, int fd, const struct dial_address *address)
{
    assert(dial->fd < 0);
    dial->fd = fd;
    dial->first_size = 0;
    dial->authenticate_ms = 0;
    (void)snprintf(dial->host, sizeof(dial->host), "%s",
                   dial->server_name != NULL ? dial->server_name : address->host);
    for (uint32_t i = 0; i < DIAL_APIS_MAX; i++)
        dial->apis[i] = (struct dial_range){0, -1};
}

int dial_open_reporting(struct dial *dial,
                        const struct dial_address *addresses,
                        uint32_t count,
                        int timeout_ms,
                        struct dial_report *report)
{
    struct dial_connector all;
    dial->timeout_ms = timeout_ms;
    int64_t limit_ms = dial_limit_ms(dial);
    dial_connector_begin(dial_transport(dial), addresses, count, &all);
    int fd;
    while ((fd = dial_connector_step(&all)) == -EINPROGRESS && dial_now_ms(dial) < limit_ms) {
        struct pollfd sockets[DIAL_ADDRESSES_MAX];
        int64_t until_ms = limit_ms;
        uint32_t pending = dial_connector_sockets(&all, sockets, &until_ms);
        TRANSPORT(all.transport, wait, sockets, pending, until_ms);
    }
    if (fd == -EINPROGRESS) fd = dial_connector_time_out(&all);
    *report = all.report;
    if (fd >= 0) dial_adopt(dial, fd, &addresses[report->index]);
    return MIN(fd, 0);
}

int dial_connect_any(const struct dial_address *addresses,
                     uint32_t count,
                     int timeout_ms,
                     uint32_t *index)
{
    struct dial dial = {.fd = -1};
    struct dial_report report;
    int code = dial_open_reporting(&dial, addresses, count, timeout_ms, &report);
    *index = report.index;
    return code == 0 ? dial.fd : code;
}

int dial_connect(const struct dial_address *address, int timeout_ms)
{
    uint32_t index;
    return dial_connect_any(address, 1, timeout_ms, &index);
}
