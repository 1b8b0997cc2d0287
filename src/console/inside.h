/* inside.h - what the files of console/ share. */
#pragma once

#include <pthread.h>

#include "console/console.h"
#include "http/proxy_check.h"
#include "sys/platform/platform.h"

struct console_http; /* http.c: the daemons. */

enum console_socket { CONSOLE_TCP, CONSOLE_UNIX, CONSOLE_TLS, CONSOLE_SOCKETS };

struct console {
    struct console_options options;
    char address[80]; /* As bound. */
    char socket_path[108];
    int fds[CONSOLE_TLS]; /* -1: none. */
    bool is_on_loopback[CONSOLE_SOCKETS];
    int ipv6_fd;          /* CONSOLE_TCP's port on ::1, or -1. `thread` accepts its connections. */
    struct platform_waker stop;
    pthread_t thread;
    struct console_http *http;      /* NULL until the first connection. */
    struct proxy_check proxy_check; /* Of CONSOLE_TCP. */

    pthread_mutex_t lock; /* For what follows. */
    struct shard *shard;  /* NULL: none to ask. */
};

struct console_reply {
    bool restricted; /* Set by the caller: it must name no topic, group or client. */
    int status;
    const char *type;
    struct out body;
};

/* page.c: the page of a path. The body's memory is the caller's `mem`. */
void page_make(struct console *console,
               const char *path,
               struct mem *mem,
               struct console_reply *reply);

/* ask.c: have `fill` run on the thread of this shard of the node (0: the first) and wait for it.
 *   ASK_DONE     it has run.
 *   ASK_NONE     there is no such shard (yet, or any more).
 *   ASK_SILENT   it did not come round within CONSOLE_ASK_MS; `fill` will not run, and the shard
 *                calls `drop`, unless it is NULL, on `argument` later. */
enum ask_result { ASK_DONE, ASK_NONE, ASK_SILENT };
enum ask_result ask_shard(struct console *console,
                          uint32_t index,
                          void (*fill)(struct shard *, void *argument),
                          void *argument,
                          void (*drop)(void *argument));

/* http.c: load libmicrohttpd and serve on the console's descriptors. NULL: it cannot be loaded. */
struct console_http *http_start(struct console *console);
void http_stop(struct console_http *http);
/* Accepts a connection of `ipv6_fd`, and passes it to the daemon of CONSOLE_TCP. */
void http_accept_ipv6(struct console_http *http);

/* fallback.c: accept a connection without libmicrohttpd, and answer only health checks. */
void fallback_serve(struct console *console, int listen_fd, enum console_socket kind);

/* https.c: also serve the TLS listener. Takes both sockets; `ipv6_fd` may be -1. False: the reason
 * was logged. */
bool https_start(struct console_http *http, int listen_fd, int ipv6_fd);
