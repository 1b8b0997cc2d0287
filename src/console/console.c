/* console.c - the listening descriptors and the thread that waits for the first connection. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "console/inside.h"
#include "http/address.h"
#include "sys/platform/platform.h"

#define CONSOLE_BACKLOG     64
#define CONSOLE_RETRY_MS    100
#define CONSOLE_STACK_BYTES (256u * 1024u)

/* ---- listening ------------------------------------------------------------------------------- */

/* Takes a bound descriptor or -errno, and returns a listening one or -errno. */
static int listen_on(int fd)
{
    if (fd < 0 || listen(fd, CONSOLE_BACKLOG) == 0) return fd;
    int reason = -errno;
    close(fd);
    return reason;
}

/* -1: none. */
static int listen_ipv6_loopback(const struct console_options *options,
                                const struct http_address *address)
{
    if (!address->ipv4_wildcard ||
        (options->is_ipv6_loopback_configured != NULL &&
         options->is_ipv6_loopback_configured(options->node, address->port)))
        return -1;
    return http_listen_on_ipv6_loopback(address, CONSOLE_BACKLOG, options->say);
}

static int listen_tcp(struct console *console)
{
    const struct console_options *options = &console->options;
    struct http_address address;
    if (options->address == NULL || options->address[0] == '\0') return 0;
    int fd = listen_on(http_bind(options->address, &address));
    if (fd >= 0) {
        console->fds[0] = fd;
        console->is_on_loopback[CONSOLE_TCP] = address.loopback;
        console->ipv6_fd = listen_ipv6_loopback(options, &address);
        (void)snprintf(console->address, sizeof(console->address), "%s", address.text);
        return 0;
    }
    bool soft = options->address_is_default && fd == -EADDRINUSE;
    say(options->say, soft ? SAY_WARN : SAY_ERROR, SAY_IN_CONSOLE,
        "could not listen on dohle.http.listener = %s: %s%s", options->address, strerror(-fd),
        fd == -EADDRINUSE ? "; set it to another port, or leave it empty to disable it" : "");
    return soft ? 0 : fd;
}

/* Loads the library at once, so that its absence fails the start. */
static int serve_tls(struct console *console)
{
    const struct console_options *options = &console->options;
    struct http_address address;
    int fd = listen_on(http_bind(options->tls_address, &address));
    if (fd >= 0) console->http = http_start(console);
    if (console->http == NULL) {
        say(options->say, SAY_ERROR, SAY_IN_CONSOLE,
            "could not serve dohle.console.https.listener = %s: %s", options->tls_address,
            fd < 0 ? strerror(-fd) : "it needs libmicrohttpd, which cannot be loaded");
        if (fd >= 0) close(fd);
        return fd < 0 ? fd : -EINVAL;
    }
    console->is_on_loopback[CONSOLE_TLS] = address.loopback;
    if (!https_start(console->http, fd, listen_ipv6_loopback(options, &address))) return -EINVAL;
    say(options->say, SAY_INFO, SAY_IN_CONSOLE, "web console on https://%s", options->tls_address);
    return 0;
}

/* The directory's lock is ours, so a socket that lies there is a dead server's. */
static void listen_unix(struct console *console)
{
    const struct console_options *options = &console->options;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (options->socket_path == NULL) return;
    if (strlen(options->socket_path) >= sizeof(address.sun_path)) {
        say(options->say, SAY_WARN, SAY_IN_CONSOLE,
            "could not create the HTTP socket in the data directory: the path is too long; use a "
            "shorter one or dohle.http.listener");
        return;
    }
    memcpy(address.sun_path, options->socket_path, strlen(options->socket_path) + 1);
    memcpy(console->socket_path, address.sun_path, sizeof(address.sun_path));
    struct stat s;
    if (lstat(console->socket_path, &s) == 0 && S_ISSOCK(s.st_mode)) unlink(console->socket_path);
    mode_t mask = umask(0177);
    int fd = platform_socket(AF_UNIX, SOCK_STREAM, PLATFORM_NONBLOCKING);
    bool bound = fd >= 0 && bind(fd, (const struct sockaddr *)&address, sizeof(address)) == 0;
    int result = bound ? listen_on(fd) : -errno;
    umask(mask);
    if (result >= 0) {
        console->fds[1] = result;
        return;
    }
    if (!bound && fd >= 0) close(fd);
    console->socket_path[0] = '\0';
    say(options->say, SAY_WARN, SAY_IN_CONSOLE, "could not create the HTTP socket %s: %s",
        options->socket_path, strerror(-result));
}

/* ---- the thread ------------------------------------------------------------------------------ */

/* Whether there are descriptors to load the library and start its event loops, which is tried only
 * once. */
static bool descriptors_available(const struct console *console)
{
    int probes[6];
    size_t count = 0;
    while (count < ARRAY_SIZE(probes) && (probes[count] = dup(console->stop.fd)) >= 0)
        count++;
    for (size_t i = 0; i < count; i++)
        close(probes[i]);
    return count == ARRAY_SIZE(probes);
}

static void *wait_main(void *argument)
{
    struct console *console = argument;
    struct pollfd fds[] = {
        {console->fds[0],  POLLIN, 0},
        {console->fds[1],  POLLIN, 0},
        {console->stop.fd, POLLIN, 0},
        {console->ipv6_fd, POLLIN, 0}
    };
    bool tried = console->http != NULL;
    for (;;) {
        if (platform_poll(fds, ARRAY_SIZE(fds), -1) < 0) continue;
        if (fds[2].revents != 0) return NULL;
        if (!descriptors_available(console)) {
            (void)platform_poll(&fds[2], 1, CONSOLE_RETRY_MS);
            continue;
        }
        if (!tried) {
            tried = true;
            console->http = http_start(console);
            if (console->http == NULL)
                say(console->options.say, SAY_WARN, SAY_IN_CONSOLE,
                    "the HTTP endpoints are unavailable, except /healthz and /readyz: libmicrohttpd cannot be loaded; install it and restart");
        }
        for (int i = 0; i < 2; i++) {
            if (console->http != NULL)
                fds[i].fd = -1; /* The library accepts now. */
            else if (fds[i].revents != 0)
                fallback_serve(console, fds[i].fd, (enum console_socket)i);
        }
        if (fds[3].revents != 0 && console->http != NULL)
            http_accept_ipv6(console->http);
        else if (fds[3].revents != 0)
            fallback_serve(console, console->ipv6_fd, CONSOLE_TCP);
    }
}

static int start_thread(struct console *console)
{
    if (!platform_waker_open(&console->stop)) return -errno;
    int result = platform_thread_start(&console->thread, CONSOLE_STACK_BYTES, wait_main, console);
    if (result != 0) platform_waker_close(&console->stop);
    return -result;
}

/* ---- life ------------------------------------------------------------------------------------ */

static void close_all(struct console *console)
{
    http_stop(console->http);
    for (size_t i = 0; i < ARRAY_SIZE(console->fds); i++)
        if (console->fds[i] >= 0) close(console->fds[i]);
    if (console->ipv6_fd >= 0) close(console->ipv6_fd);
    if (console->socket_path[0] != '\0') unlink(console->socket_path);
    pthread_mutex_destroy(&console->lock);
    free(console);
}

int console_start(const struct console_options *options, struct console **out)
{
    struct console *console = calloc(1, sizeof(*console));
    if (console == NULL) return -ENOMEM;
    console->options = *options;
    console->fds[0] = console->fds[1] = console->ipv6_fd = -1;
    pthread_mutex_init(&console->lock, NULL);
    int result = listen_tcp(console);
    if (result == 0) listen_unix(console);
    console->options.socket_path = console->socket_path;
    if (result == 0 && options->tls_address != NULL) result = serve_tls(console);
    if (result == 0) result = start_thread(console);
    if (result != 0) {
        close_all(console);
        return result;
    }
    *out = console;
    return 0;
}

static void set_shard(struct console *console, struct shard *shard)
{
    pthread_mutex_lock(&console->lock);
    console->shard = shard;
    pthread_mutex_unlock(&console->lock);
}

void console_attach(struct console *console, struct shard *shard)
{
    assert(shard != NULL);
    set_shard(console, shard);
}

const char *console_address(const struct console *console)
{
    return console->address;
}

struct console *console_stop(struct console *console)
{
    if (console == NULL) return NULL;
    set_shard(console, NULL);
    platform_waker_wake(&console->stop);
    pthread_join(console->thread, NULL);
    platform_waker_close(&console->stop);
    close_all(console);
    return NULL;
}
