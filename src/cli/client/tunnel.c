/* tunnel.c - see tunnel.h. */
#include "cli/client/tunnel.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "sys/clock.h"
#include "sys/host_port.h"
#include "sys/platform/platform.h"

#define SEND_BYTES    TLS_RECORD_BYTES
#define RECEIVE_BYTES (256u * 1024u)
#define SEND_LIMIT_MS 60000

struct tunnel {
    struct tunnels *all;
    int local; /* The thread's end of the socket pair. */
    int keepalive;
    struct dial_address address;
    struct dial dial;
    uint8_t buffer[RECEIVE_BYTES];
};

void tunnels_init(struct tunnels *tunnels, const struct talk *talk)
{
    *tunnels = (struct tunnels){
        .talk = talk, .lock = PTHREAD_MUTEX_INITIALIZER, .ended = PTHREAD_COND_INITIALIZER};
}

/* Passes on all that the broker has sent. False: a side has closed. */
static bool forward_responses(struct tunnel *tunnel)
{
    enum dial_result result = DIAL_OK;
    while (result == DIAL_OK) {
        uint32_t size;
        result = dial_receive(&tunnel->dial, tunnel->buffer, RECEIVE_BYTES, 0, &size);
        for (uint32_t at = 0; at < size;) {
            ssize_t sent = send(tunnel->local, tunnel->buffer + at, size - at, MSG_NOSIGNAL);
            if (sent < 0 && errno != EINTR) return false;
            at += (uint32_t)MAX(sent, 0);
        }
    }
    return result == DIAL_SILENT;
}

/* A request is read only when the broker can take it, because a broker that cannot send its
 * responses stops reading. */
static void relay(struct tunnel *tunnel)
{
    for (bool waiting = false;;) {
        struct pollfd fds[] = {
            {tunnel->dial.fd,              waiting ? POLLIN | POLLOUT : POLLIN, 0},
            {waiting ? -1 : tunnel->local, POLLIN,                              0},
        };
        if (platform_poll(fds, ARRAY_SIZE(fds), -1) < 0) continue;
        if ((fds[0].revents & ~POLLOUT) != 0 && !forward_responses(tunnel)) return;
        waiting = waiting || fds[1].revents != 0;
        if ((fds[0].revents & POLLOUT) == 0) continue;
        ssize_t size = recv(tunnel->local, tunnel->buffer, SEND_BYTES, MSG_DONTWAIT);
        if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR)) return;
        waiting = size > 0;
        if (waiting && dial_send(&tunnel->dial, view_of(tunnel->buffer, (uint32_t)size),
                                 clock_now_ms() + SEND_LIMIT_MS) != DIAL_OK)
            return;
    }
}

static void *run_tunnel(void *argument)
{
    struct tunnel *tunnel = argument;
    struct tunnels *all = tunnel->all;
    const char *error = dial_reach_address(&tunnel->dial, &tunnel->address, all->talk->timeout_ms);
    pthread_mutex_lock(&all->lock);
    all->problem[0] = '\0';
    if (error != NULL)
        (void)snprintf(all->problem, sizeof(all->problem), "%s:%u: %s", tunnel->address.host,
                       dial_port(&tunnel->address), error);
    pthread_mutex_unlock(&all->lock);
    if (error == NULL) {
        (void)setsockopt(tunnel->dial.fd, SOL_SOCKET, SO_KEEPALIVE, &tunnel->keepalive,
                         sizeof(int));
        relay(tunnel);
    }
    dial_close(&tunnel->dial);
    close(tunnel->local);
    mem_put(tunnel->dial.mem, tunnel, sizeof(*tunnel));
    pthread_mutex_lock(&all->lock);
    all->count--;
    pthread_cond_signal(&all->ended);
    pthread_mutex_unlock(&all->lock);
    return NULL;
}

/* Puts one end of a socket pair in the place of `fd`, and starts the thread on the other. */
static int start(struct tunnel *tunnel, int fd)
{
    int pair[2];
    pthread_t thread;
    if (!platform_socket_pair(pair, PLATFORM_BLOCKING)) return errno;
    tunnel->local = pair[1];
    int error = fcntl(pair[0], F_SETFL, O_NONBLOCK) < 0 || dup2(pair[0], fd) < 0 ||
                        fcntl(fd, F_SETFD, FD_CLOEXEC) < 0
                    ? errno
                    : 0;
    close(pair[0]);
    struct tunnels *all = tunnel->all;
    pthread_mutex_lock(&all->lock);
    if (error == 0)
        error = platform_thread_start(&thread, PLATFORM_STACK_BYTES, run_tunnel, tunnel);
    if (error == 0) {
        pthread_detach(thread);
        all->count++;
    } else {
        close(pair[1]);
    }
    pthread_mutex_unlock(&all->lock);
    return error;
}

int tunnels_connect(struct tunnels *tunnels,
                    int fd,
                    const struct sockaddr *address,
                    socklen_t address_size,
                    const char *name)
{
    const struct talk *talk = tunnels->talk;
    /* An IPv6 address may come without brackets. */
    struct host_port parts = host_port_split(view_of_string(name));
    if (parts.port.null || parts.host.size == 0 || address_size > sizeof(struct sockaddr_storage))
        return EINVAL;
    struct tunnel *tunnel = mem_get(talk->cli->mem, sizeof(*tunnel));
    if (tunnel == NULL) return ENOMEM;
    tunnel->all = tunnels;
    tunnel->keepalive = !client_config_is(&talk->config, "socket.keepalive.enable", "false");
    tunnel->address = (struct dial_address){.size = address_size};
    memcpy(&tunnel->address.at, address, address_size);
    (void)snprintf(tunnel->address.host, sizeof(tunnel->address.host), "%.*s", (int)parts.host.size,
                   (const char *)parts.host.data);
    tunnel->dial = (struct dial){.fd = -1,
                                 .mem = talk->cli->mem,
                                 .security = &talk->security,
                                 .client_id = client_config_get(&talk->config, "client.id")};
    int error = start(tunnel, fd);
    if (error != 0) mem_put(talk->cli->mem, tunnel, sizeof(*tunnel));
    return error;
}

bool tunnels_problem(struct tunnels *tunnels, char *out, size_t out_bytes)
{
    pthread_mutex_lock(&tunnels->lock);
    bool failed = tunnels->problem[0] != '\0';
    if (failed) (void)snprintf(out, out_bytes, "%s", tunnels->problem);
    pthread_mutex_unlock(&tunnels->lock);
    return failed;
}

void tunnels_wait(struct tunnels *tunnels)
{
    pthread_mutex_lock(&tunnels->lock);
    while (tunnels->count > 0)
        pthread_cond_wait(&tunnels->ended, &tunnels->lock);
    pthread_mutex_unlock(&tunnels->lock);
}
