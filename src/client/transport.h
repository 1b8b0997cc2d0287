/* transport.h - all that the commands' Kafka client, the copier and the moves need from the system:
 * sockets, waiting, clocks, randomness and the stop signal. The simulator has its own.
 *
 * Only `wait` and `resolve` may block. A socket is any number from 0. An implementation with state
 * sets `context`. */
#pragma once

#include <poll.h>
#include <sys/types.h>

#include "base/view.h"

struct dial_host;
struct dial_address;
struct dial_addresses;

struct client_process {
    char host[256]; /* Empty if it is unknown. */
    int64_t pid;
};

struct client_transport {
    void *context;

    int64_t (*now_ms)(void *context); /* Monotonic, and above 0. */
    int64_t (*wall_ms)(void *context);
    bool (*random)(void *context, void *out, size_t size); /* At most 256 bytes. */
    bool (*is_stopping)(void *context);                    /* The user has asked for a stop. */
    void (*identify)(void *context, struct client_process *out);
    bool (*has_exited)(void *context, int64_t pid); /* Of this host. False if in doubt. */

    /* 0, or a getaddrinfo() code. `prefer` names the address to return first from now on. */
    int (*resolve)(void *context, const struct dial_host *host, struct dial_addresses *out);
    void (*prefer)(void *context, const struct dial_host *host, const struct dial_address *address);

    /* Begins to connect. A socket, which reports POLLOUT when the attempt has ended, or -errno. */
    int (*connect)(void *context, const struct dial_address *address);
    int (*connect_result)(void *context, int socket); /* 0, -EINPROGRESS or another -errno. */
    /* A number of bytes, -EAGAIN or another -errno. `receive` returns 0 at the end of the input. */
    ssize_t (*send)(void *context, int socket, struct view bytes);
    ssize_t (*receive)(void *context, int socket, uint8_t *out, size_t size);
    void (*close)(void *context, int socket);

    /* Returns when a socket is ready for its `events` or has failed, at `until_ms`, or at a stop
     * signal. It may return earlier, and need not set `revents`. Without sockets, it sleeps. */
    void (*wait)(void *context, struct pollfd *sockets, uint32_t count, int64_t until_ms);
};

/* The operating system's. It ignores `context`, and is never stopping. Thread: any. */
extern const struct client_transport client_transport_system;

/* TRANSPORT(transport, close, socket) calls a function with its context. */
#define TRANSPORT(transport, function, ...)                                                        \
    ((transport)->function((transport)->context, ##__VA_ARGS__))
