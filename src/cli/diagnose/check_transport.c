/* check_transport.c - see check_transport.h. */
#include "cli/diagnose/check_transport.h"

#include <stdlib.h>

#include "client/dial.h"

#define CONNECT_TIMEOUT_MS 10000

static enum peer_result peer_result_of(enum dial_result result)
{
    if (result == DIAL_OK) return PEER_OK;
    return result == DIAL_SILENT ? PEER_SILENT : PEER_CLOSED;
}

static const char *reach(const struct check_target *target, struct dial *dial)
{
    const struct check_secure_transport *secure =
        container_of(target->transport, struct check_secure_transport, transport);
    struct dial_host host = {.port = (uint16_t)strtoul(target->port, NULL, 10)};
    (void)snprintf(host.name, sizeof(host.name), "%s", target->host);
    *dial = (struct dial){.fd = -1, .mem = secure->mem, .security = &secure->security};
    return dial_reach(dial, &host, CONNECT_TIMEOUT_MS);
}

static void *open_connection(const struct check_target *target)
{
    struct mem *mem =
        container_of(target->transport, struct check_secure_transport, transport)->mem;
    struct dial *dial = mem_get(mem, sizeof(*dial));
    return dial == NULL || reach(target, dial) == NULL ? dial : mem_put(mem, dial, sizeof(*dial));
}

static void close_connection(void *connection)
{
    struct dial *dial = connection;
    dial_close(dial);
    mem_put(dial->mem, dial, sizeof(*dial));
}

static enum peer_result send_bytes(void *connection, struct view bytes, int64_t deadline_ms)
{
    return peer_result_of(dial_send(connection, bytes, deadline_ms));
}

static enum peer_result receive_bytes(void *connection,
                                      uint8_t *out,
                                      uint32_t size,
                                      int64_t deadline_ms)
{
    uint32_t got;
    return peer_result_of(dial_receive(connection, out, size, deadline_ms, &got));
}

enum cli_exit check_transport_open(struct cli *cli,
                                   struct arena *arena,
                                   struct check_target *target,
                                   struct check_secure_transport *out)
{
    struct client_config config;
    struct dial dial;
    enum cli_exit code = client_config_read_properties(cli, arena, &config);
    if (code == CLI_OK) code = client_security_open(cli, &config, arena, &out->security);
    if (code != CLI_OK || (out->security.tls == NULL && out->security.login == NULL)) return code;
    out->transport =
        (struct peer_transport){open_connection, close_connection, send_bytes, receive_bytes};
    out->mem = cli->mem;
    target->transport = &out->transport;
    const char *error = reach(target, &dial);
    dial_close(&dial);
    if (error == NULL) return CLI_OK;
    return (enum cli_exit)cli_fail(cli, CLI_FAILED, "could not connect to %s:%s: %s", target->host,
                                   target->port, error);
}
