/* dial_reach.c - takes a connection from a host's name to its first request: TCP, TLS, ApiVersions
 * and SASL, at one address after the other. See dial.h and dial_step.h. */
#include "client/dial_step.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>

#include "gen/api_versions_response.h"

struct dial_setup {
    enum { SETUP_CONNECTING, SETUP_VERSIONS, SETUP_LOGIN } phase;
    struct dial_host host;
    struct dial_addresses left; /* Those that have not accepted a connection. */
    struct dial_connector connector;
    struct dial_exchange versions;
    struct arena arena;
};

static void end_setup(struct dial *dial)
{
    struct dial_setup *setup = dial->setup;
    if (setup == NULL) return;
    dial_connector_cancel(&setup->connector);
    arena_free(&setup->arena);
    dial->setup = mem_put(dial->mem, setup, sizeof(*setup));
}

void dial_close(struct dial *dial)
{
    end_setup(dial);
    dial_close_socket(dial);
}

uint32_t dial_sockets(struct dial *dial, struct pollfd out[DIAL_ADDRESSES_MAX], int64_t *until_ms)
{
    if (dial->setup != NULL && dial->setup->phase == SETUP_CONNECTING)
        return dial_connector_sockets(&dial->setup->connector, out, until_ms);
    out[0] = (struct pollfd){.fd = dial->fd, .events = dial->events};
    dial->events = 0;
    return dial->fd >= 0 && out[0].events != 0;
}

bool dial_await(struct dial *dial, enum dial_result *result, int64_t limit_ms)
{
    struct pollfd sockets[DIAL_ADDRESSES_MAX];
    if (*result != DIAL_PENDING) return false;
    if (dial_now_ms(dial) >= limit_ms) {
        *result = DIAL_SILENT;
        return false;
    }
    uint32_t count = dial_sockets(dial, sockets, &limit_ms);
    TRANSPORT(dial_transport(dial), wait, sockets, count, limit_ms);
    return true;
}

/* The error of a server that was reached earlier says more, so it stays. */
static enum dial_result fail(struct dial *dial, enum dial_result result, const char *reason)
{
    if (dial->failure == DIAL_OK) {
        dial->failure = result;
        (void)snprintf(dial->reason, sizeof(dial->reason), "%s", reason);
    }
    dial_close(dial);
    return dial->failure;
}

static enum dial_result begin_connecting(struct dial *dial)
{
    struct dial_setup *setup = dial->setup;
    setup->phase = SETUP_CONNECTING;
    setup->versions = (struct dial_exchange){0};
    dial_connector_begin(dial_transport(dial), setup->left.items, setup->left.count,
                         &setup->connector);
    return DIAL_PENDING;
}

/* `fd` is the connector's result. An address that refuses is preferred too, because its server may
 * be restarting. */
static enum dial_result end_connecting(struct dial *dial, int fd)
{
    struct dial_setup *setup = dial->setup;
    uint32_t index = setup->connector.report.index;
    struct dial_address *address = &setup->left.items[index];
    if (fd >= 0 || fd == -ECONNREFUSED)
        TRANSPORT(dial_transport(dial), prefer, &setup->host, address);
    if (fd < 0) return fail(dial, fd == -ETIMEDOUT ? DIAL_SILENT : DIAL_FAILED, strerror(-fd));
    dial_adopt(dial, fd, address);
    memmove(address, address + 1, (--setup->left.count - index) * sizeof(*address));
    setup->phase = SETUP_VERSIONS;
    return DIAL_OK;
}

/* The server at this address has failed. DIAL_PENDING: there is another address. */
static enum dial_result leave_server(struct dial *dial, enum dial_result result)
{
    struct dial_setup *setup = dial->setup;
    char text[sizeof(dial->reason)];
    (void)snprintf(text, sizeof(text), "%s%.520s", result == DIAL_FAILED ? "" : "the server ",
                   dial_result_text(dial, result));
    memcpy(dial->reason, text, sizeof(text));
    dial->failure = result;
    dial_close_socket(dial);
    if (setup->left.count == 0) return fail(dial, result, text);
    /* That server may have used up the time, so the next connection begins with another. */
    TRANSPORT(dial_transport(dial), prefer, &setup->host, &setup->left.items[0]);
    return begin_connecting(dial);
}

static bool begin_setup(struct dial *dial)
{
    assert(dial->fd < 0 && dial->setup == NULL);
    dial->failure = DIAL_OK;
    dial->setup = mem_get(dial->mem, sizeof(*dial->setup));
    if (dial->setup == NULL) {
        (void)fail(dial, DIAL_FAILED, strerror(ENOMEM));
        return false;
    }
    arena_init(&dial->setup->arena, dial->mem, 0);
    return true;
}

enum dial_result dial_reach_begin(struct dial *dial, const struct dial_host *host)
{
    if (!begin_setup(dial)) return dial->failure;
    dial->setup->host = *host;
    int code = TRANSPORT(dial_transport(dial), resolve, host, &dial->setup->left);
    return code == 0 ? begin_connecting(dial) : fail(dial, DIAL_FAILED, gai_strerror(code));
}

enum dial_result dial_reach_step(struct dial *dial)
{
    struct dial_setup *setup = dial->setup;
    struct api_versions_response versions;
    enum dial_result result = DIAL_OK;
    if (setup->phase == SETUP_CONNECTING) {
        int fd = dial_connector_step(&setup->connector);
        result = fd == -EINPROGRESS ? DIAL_PENDING : end_connecting(dial, fd);
        if (result != DIAL_OK) return result;
    }
    if (setup->phase == SETUP_VERSIONS)
        result = dial_versions_step(dial, &setup->versions, &setup->arena, &versions);
    if (result == DIAL_OK) {
        setup->phase = SETUP_LOGIN;
        result = dial_authenticate_step(dial);
    }
    if (result == DIAL_PENDING) return result;
    if (result != DIAL_OK) return leave_server(dial, result);
    end_setup(dial);
    dial->failure = DIAL_OK;
    return DIAL_OK;
}

static enum dial_result time_out_address(struct dial *dial)
{
    if (dial->setup->phase != SETUP_CONNECTING) return leave_server(dial, DIAL_SILENT);
    return end_connecting(dial, dial_connector_time_out(&dial->setup->connector));
}

void dial_reach_time_out(struct dial *dial)
{
    (void)time_out_address(dial);
    dial_close(dial);
}

static const char *complete(struct dial *dial, int timeout_ms)
{
    dial->timeout_ms = timeout_ms;
    while (dial->setup != NULL) {
        int64_t limit_ms = dial_limit_ms(dial);
        enum dial_result result;
        do
            result = dial_reach_step(dial);
        while (dial_await(dial, &result, limit_ms));
        if (dial->setup != NULL && time_out_address(dial) == DIAL_PENDING &&
            dial_now_ms(dial) >= dial_limit_ms(dial))
            dial_close(dial);
    }
    return dial->failure == DIAL_OK ? NULL : dial->reason;
}

const char *dial_reach(struct dial *dial, const struct dial_host *host, int timeout_ms)
{
    return dial_reach_begin(dial, host) == DIAL_PENDING ? complete(dial, timeout_ms) : dial->reason;
}

const char *dial_reach_address(struct dial *dial,
                               const struct dial_address *address,
                               int timeout_ms)
{
    if (!begin_setup(dial)) return dial->reason;
    dial->setup->left.items[dial->setup->left.count++] = *address;
    (void)begin_connecting(dial);
    return complete(dial, timeout_ms);
}
