/* shell_system.c - the sockets, clocks and event loops of a simulated command. See shell.h. */
#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>

#include "client/dial.h"
#include "io/sim/sim_inside.h"
#include "sim/commands/drill.h"

/* ---- the process ----------------------------------------------------------------------------- */

static int64_t now_ms(void *context)
{
    const struct shell *shell = context;
    return io_now_us(shell->io) / 1000;
}

static int64_t wall_ms(void *context)
{
    const struct shell *shell = context;
    return sim_node_wall_ms(shell->machine);
}

static bool fill_random(void *context, void *out, size_t size)
{
    const struct shell *shell = context;
    for (size_t i = 0; i < size; i++)
        ((uint8_t *)out)[i] = (uint8_t)io_random(shell->io, IO_RANDOM_IDS);
    return true;
}

static bool is_stopping(void *context)
{
    const struct shell *shell = context;
    return shell->stop_signal != 0;
}

static void identify(void *context, struct client_process *out)
{
    const struct shell *shell = context;
    out->pid = shell->pid;
    (void)snprintf(out->host, sizeof(out->host), "host%d",
                   shell->drill->features[DRILL_OTHER_HOSTS] ? (int)shell->pid : 0);
}

static bool has_exited(void *context, int64_t pid)
{
    const struct drill *drill = ((const struct shell *)context)->drill;
    for (uint32_t i = 0; i < DRILL_SHELLS; i++)
        if (drill->shells[i].pid == pid) return !shell_is_running(&drill->shells[i]);
    return true;
}

static void print(void *context, struct view text)
{
    const struct shell *shell = context;
    (void)fwrite(text.data, 1, text.size, shell->stream);
}

static uint32_t blocking_turn(struct io *io, int64_t until_ms)
{
    struct shell *shell = sim_tag_of(io);
    return fiber_turn(&shell->fiber, io, until_ms);
}

static struct io *new_io(void *context)
{
    struct shell *shell = context;
    struct io *io = fiber_io_new(shell->machine);
    io->backend = &shell->blocking_backend;
    sim_tag(io, shell);
    return io;
}

/* ---- sockets --------------------------------------------------------------------------------- */

static int resolve(void *context, const struct dial_host *host, struct dial_addresses *out)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(host->port)};
    struct dial_address *address = &out->items[0];
    if (inet_pton(AF_INET, host->name, &at.sin_addr) != 1) return EAI_NONAME;
    *address = (struct dial_address){.size = sizeof(at)};
    memcpy(&address->at, &at, sizeof(at));
    memcpy(address->host, host->name, sizeof(address->host));
    (void)snprintf(address->text, sizeof(address->text), "%.15s:%u", host->name, host->port);
    out->count = 1;
    return 0;
}

/* Each host has one address. */
static void prefer(void *context, const struct dial_host *host, const struct dial_address *address)
{
}

static int open_socket(void *context, const struct dial_address *address)
{
    struct shell *shell = context;
    struct io_address to = {.port = dial_port(address)};
    (void)snprintf(to.host, sizeof(to.host), "%.15s", address->host);
    for (int i = 0; i < (int)SHELL_SOCKETS_MAX; i++) {
        if (shell->sockets[i].stream != NULL) continue;
        int result = io_connect(shell->io, &to, &shell->sockets[i].stream);
        return result == 0 ? i : result;
    }
    return -EMFILE;
}

static struct shell_socket *socket_of(struct shell *shell, int number)
{
    assert(number >= 0 && number < (int)SHELL_SOCKETS_MAX);
    assert(shell->sockets[number].stream != NULL);
    return &shell->sockets[number];
}

static ssize_t send_bytes(void *context, int number, struct view bytes)
{
    struct shell *shell = context;
    struct iovec part = {.iov_len = bytes.size};
    memcpy((void *)&part.iov_base, (const void *)&bytes.data, sizeof(part.iov_base));
    return io_stream_send(shell->io, socket_of(shell, number)->stream, &part, 1, false);
}

static ssize_t receive_bytes(void *context, int number, uint8_t *out, size_t size)
{
    struct shell *shell = context;
    return io_stream_recv(shell->io, socket_of(shell, number)->stream, out, size);
}

static int connect_result(void *context, int number)
{
    int seen = socket_of(context, number)->seen;
    if ((seen & IO_HANGUP) != 0) return (int)send_bytes(context, number, VIEW("?")); /* It fails. */
    return seen != 0 ? 0 : -EINPROGRESS;
}

static void close_socket(void *context, int number)
{
    struct shell *shell = context;
    io_stream_close(shell->io, socket_of(shell, number)->stream);
    shell->sockets[number] = (struct shell_socket){0};
}

static void on_ready(void *context, struct io_stream *stream, int ready)
{
    ((struct shell_socket *)context)->seen |= ready;
}

static void await_sockets(void *context, struct pollfd *sockets, uint32_t count, int64_t until_ms)
{
    static const struct io_stream_events events = {on_ready};
    struct shell *shell = context;
    for (uint32_t i = 0; i < count; i++) {
        if (sockets[i].fd < 0) continue;
        struct shell_socket *socket = socket_of(shell, sockets[i].fd);
        int want = (sockets[i].events & POLLIN ? IO_READABLE : 0) |
                   (sockets[i].events & POLLOUT ? IO_WRITABLE : 0);
        sim_watch(shell->io, socket->stream, want, &events, socket);
    }
    (void)fiber_turn(&shell->fiber, shell->io, until_ms);
    for (uint32_t i = 0; i < count; i++)
        if (sockets[i].fd >= 0)
            sim_watch(shell->io, socket_of(shell, sockets[i].fd)->stream, 0, NULL, NULL);
}

void shell_system_init(struct shell *shell)
{
    shell->blocking_backend = sim_backend;
    shell->blocking_backend.turn = blocking_turn;
    shell->system = (struct cli_system){&shell->transport, shell, new_io, print};
    shell->transport = (struct client_transport){
        .context = shell,
        .now_ms = now_ms,
        .wall_ms = wall_ms,
        .random = fill_random,
        .is_stopping = is_stopping,
        .identify = identify,
        .has_exited = has_exited,
        .resolve = resolve,
        .prefer = prefer,
        .connect = open_socket,
        .connect_result = connect_result,
        .send = send_bytes,
        .receive = receive_bytes,
        .close = close_socket,
        .wait = await_sockets,
    };
}
