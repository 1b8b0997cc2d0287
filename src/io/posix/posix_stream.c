/* posix_stream.c - sockets: level-triggered readiness, calls that never block. */
#include "io/posix/posix_inside.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "sys/descriptors.h"
#include "sys/platform/retransmits.h"
#include "sys/say.h"

#define POSIX_BACKLOG             4096
#define POSIX_COPY_BYTES          (32u * 1024u)
#define POSIX_WARNING_INTERVAL_MS 60000

union address {
    struct sockaddr any;
    struct sockaddr_in in;
    struct sockaddr_in6 in6;
    struct sockaddr_un un;
    struct sockaddr_storage storage;
};

static struct posix *posix_of(struct io *io)
{
    return container_of(io, struct posix, io);
}

/* Numeric address -> kernel's form; 0: it is none. */
static socklen_t address_in(const struct io_address *from, union address *to)
{
    memset(to, 0, sizeof(*to));
    if (from->host[0] == '/') {
        to->un.sun_family = AF_UNIX;
        size_t size = strnlen(from->host, sizeof(from->host));
        if (size >= sizeof(to->un.sun_path)) return 0;
        memcpy(to->un.sun_path, from->host, size);
        return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size + 1);
    }
    if (inet_pton(AF_INET, from->host, &to->in.sin_addr) == 1) {
        to->in.sin_family = AF_INET;
        to->in.sin_port = htons(from->port);
        return sizeof(to->in);
    }
    if (inet_pton(AF_INET6, from->host, &to->in6.sin6_addr) == 1) {
        to->in6.sin6_family = AF_INET6;
        to->in6.sin6_port = htons(from->port);
        return sizeof(to->in6);
    }
    return 0;
}

static void address_out(const union address *from, struct io_address *to)
{
    *to = (struct io_address){0};
    if (from->any.sa_family == AF_INET) {
        inet_ntop(AF_INET, &from->in.sin_addr, to->host, sizeof(to->host));
        to->port = ntohs(from->in.sin_port);
    } else if (from->any.sa_family == AF_INET6) {
        if (IN6_IS_ADDR_V4MAPPED(&from->in6.sin6_addr))
            inet_ntop(AF_INET, &from->in6.sin6_addr.s6_addr[12], to->host, sizeof(to->host));
        else
            inet_ntop(AF_INET6, &from->in6.sin6_addr, to->host, sizeof(to->host));
        to->port = ntohs(from->in6.sin6_port);
    } else {
        (void)snprintf(to->host, sizeof(to->host), "%.*s", (int)sizeof(to->host) - 1,
                       from->un.sun_path);
    }
}

/* ---- listeners ------------------------------------------------------------------------------- */

static int socket_bound(const struct io_address *address, bool listens, struct io_address *bound)
{
    union address a;
    socklen_t size = address_in(address, &a);
    if (size == 0) return -EINVAL;
    int fd = platform_socket(a.any.sa_family, SOCK_STREAM, PLATFORM_NONBLOCKING);
    if (fd < 0) return -errno;
    if (a.any.sa_family == AF_UNIX) {
        struct stat s;
        if (stat(address->host, &s) == 0 && S_ISSOCK(s.st_mode))
            unlink(address->host); /* Left by a dead server. */
    } else {
        /* "::" serves IPv4 as well, as Java's wildcard does; a numeric IPv6 address only itself. */
        int only = strcmp(address->host, "::") != 0;
        if (a.any.sa_family == AF_INET6)
            setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only, sizeof(only));
    }
    socklen_t bound_size = sizeof(a);
    int result =
        a.any.sa_family == AF_UNIX ? bind(fd, &a.any, size) : platform_bind(fd, &a.any, size);
    if (result != 0 || (listens && listen(fd, POSIX_BACKLOG) != 0) ||
        getsockname(fd, &a.any, &bound_size) != 0) {
        int reason = -errno;
        close(fd);
        return reason;
    }
    if (bound != NULL) address_out(&a, bound);
    return fd;
}

int posix_listen(struct io *io,
                 const struct io_address *address,
                 const struct io_accept_events *events,
                 void *context,
                 struct io_listener **out,
                 struct io_address *bound)
{
    struct io_listener *listener = calloc(1, sizeof(*listener));
    if (listener == NULL) return -ENOMEM;
    listener->watched = POSIX_LISTENER;
    listener->events = events;
    listener->context = context;
    list_init(&listener->grave);
    listener->fd = socket_bound(address, events != NULL, bound);
    int result = listener->fd < 0 ? listener->fd : 0;
    if (result == 0 &&
        !platform_poller_add(posix_of(io)->poller, listener->fd, IO_READABLE, listener)) {
        result = -errno;
        close(listener->fd);
    }
    if (result != 0) {
        free(listener);
        return result;
    }
    if (address->host[0] == '/') memcpy(listener->path, address->host, sizeof(address->host));
    posix_socket_opened();
    *out = listener;
    return 0;
}

void posix_unlisten(struct io *io, struct io_listener *listener)
{
    assert(!listener->closed);
    listener->closed = true;
    list_remove(&listener->grave);
    platform_poller_remove(posix_of(io)->poller, listener->fd);
    close(listener->fd);
    posix_socket_closed();
    if (listener->path[0] != '\0') unlink(listener->path);
    list_append(&posix_of(io)->graves, &listener->grave);
}

static void set_buffer(int fd, int option, int bytes)
{
    if (bytes > 0) (void)setsockopt(fd, SOL_SOCKET, option, &bytes, sizeof(bytes));
}

static struct io_stream *stream_new(int fd)
{
    struct io_stream *stream = calloc(1, sizeof(*stream));
    if (stream == NULL) {
        close(fd);
        return NULL;
    }
    int one = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    platform_keep_alive(fd);
    stream->watched = POSIX_STREAM;
    stream->fd = fd;
    list_init(&stream->grave);
    posix_socket_opened();
    return stream;
}

/* Without a descriptor for it the connection stays in the queue and the listener ready: it rests,
 * or the shard would spin. */
static void listener_mute(struct posix *p, struct io_listener *listener, int error)
{
    if (error != -EBUSY && p->say != NULL && p->now_ms >= p->next_warning_ms) {
        p->next_warning_ms = p->now_ms + POSIX_WARNING_INTERVAL_MS;
        if (error == -EMFILE)
            say(p->say, SAY_WARN, SAY_IN_NET,
                "new connections wait until others close: the rest of the limit of %u open files is reserved for storage; raise the hard limit (ulimit -Hn, LimitNOFILE)",
                descriptors_limit());
        else
            say(p->say, SAY_WARN, SAY_IN_NET, "cannot accept connections: %s; retrying",
                say_errno(error));
    }
    (void)platform_poller_change(p->poller, listener->fd, 0, listener);
    if (list_empty(&p->muted)) p->unmute_ms = p->now_ms + POSIX_MUTE_MS;
    list_append(&p->muted, &listener->grave);
}

void posix_unmute(struct posix *p)
{
    if (p->now_ms < p->unmute_ms) return;
    struct list *node;
    while ((node = list_pop(&p->muted)) != NULL) {
        struct io_listener *listener = container_of(node, struct io_listener, grave);
        (void)platform_poller_change(p->poller, listener->fd, IO_READABLE, listener);
    }
}

/* The new descriptor, or -errno. */
static int accept_one(struct io_listener *listener, union address *peer)
{
    const struct io_accept_events *events = listener->events;
    if (events->is_busy != NULL && events->is_busy(listener->context)) return -EBUSY;
    if (!posix_socket_allowed(events->low_priority)) return -EMFILE;
    socklen_t size = sizeof(*peer);
    memset(peer, 0, sizeof(*peer));
    int fd = platform_accept(listener->fd, &peer->any, &size, PLATFORM_NONBLOCKING);
    return fd < 0 ? -errno : fd;
}

/* accept(2) passes on the pending error of the new connection; the next one may be fine. */
static bool concerns_one_connection(int error)
{
    switch (-error) {
    case EINTR:
    case ECONNABORTED:
    case EPROTO:
    case ENOPROTOOPT:
    case ENETDOWN:
    case ENETUNREACH:
    case EHOSTDOWN:
    case EHOSTUNREACH:
    case ETIMEDOUT: return true;
    default: return false;
    }
}

void posix_accept_ready(struct posix *p, struct io_listener *listener)
{
    for (int i = 0; i < (int)IO_ACCEPTS_PER_TURN && !listener->closed; i++) {
        union address a;
        int fd = accept_one(listener, &a);
        if (concerns_one_connection(fd)) continue;
        if (fd < 0 && fd != -EAGAIN) listener_mute(p, listener, fd);
        if (fd < 0) return;
        struct io_address peer;
        address_out(&a, &peer);
        set_buffer(fd, SO_SNDBUF, p->buffers.accepted_send);
        set_buffer(fd, SO_RCVBUF, p->buffers.accepted_receive);
        struct io_stream *stream = stream_new(fd);
        if (stream != NULL) listener->events->accepted(listener->context, stream, &peer);
    }
}

/* ---- streams --------------------------------------------------------------------------------- */

int posix_connect(struct io *io, const struct io_address *address, struct io_stream **out)
{
    union address a;
    socklen_t size = address_in(address, &a);
    if (size == 0) return -EINVAL;
    int fd = platform_socket(a.any.sa_family, SOCK_STREAM, PLATFORM_NONBLOCKING);
    if (fd < 0) return -errno;
    set_buffer(fd, SO_RCVBUF, posix_of(io)->buffers.connected_receive);
    if (connect(fd, &a.any, size) != 0 && errno != EINPROGRESS && errno != EINTR) {
        int reason = -errno;
        close(fd);
        return reason;
    }
    *out = stream_new(fd);
    return *out == NULL ? -ENOMEM : 0;
}

void posix_want(struct io *io, struct io_stream *stream, int want)
{
    assert(!stream->closed);
    if (stream->registered && stream->want == want) return;
    struct platform_poller *poller = posix_of(io)->poller;
    stream->want = want;
    if (!list_empty(&stream->grave)) return;
    if (stream->registered ? platform_poller_change(poller, stream->fd, want, stream)
                           : platform_poller_add(poller, stream->fd, want, stream))
        stream->registered = true;
    else /* No memory, or too many watched: of no use any more. */
        list_append(&posix_of(io)->unwatched, &stream->grave);
}

uint32_t posix_hang_up_unwatched(struct posix *p)
{
    struct list batch;
    list_init(&batch);
    struct list *node;
    while ((node = list_pop(&p->unwatched)) != NULL)
        list_append(&batch, node);
    uint32_t count = 0;
    while ((node = list_pop(&batch)) != NULL) {
        struct io_stream *stream = container_of(node, struct io_stream, grave);
        stream->events->ready(stream->context, stream, IO_HANGUP);
        if (!stream->closed) list_append(&p->unwatched, node);
        count++;
    }
    return count;
}

void posix_watch(struct io *io,
                 struct io_stream *stream,
                 int want,
                 const struct io_stream_events *events,
                 void *context)
{
    stream->events = events;
    stream->context = context;
    posix_want(io, stream, want);
}

int64_t posix_recv(struct io *io, struct io_stream *stream, void *out, size_t size)
{
    (void)io;
    ssize_t got;
    do {
        got = recv(stream->fd, out, size, 0);
    } while (got < 0 && errno == EINTR);
    return got < 0 ? -errno : got;
}

int64_t posix_send(struct io *io,
                   struct io_stream *stream,
                   const struct iovec *iov,
                   uint32_t count,
                   bool more)
{
    (void)io;
    ssize_t put = platform_send(stream->fd, iov, count, more);
    return put < 0 ? -errno : put;
}

/* Where a file cannot be sent directly. Bytes that the socket does not take are read again. */
static int64_t send_copy(struct io *io,
                         struct io_stream *stream,
                         struct io_file *file,
                         uint64_t offset,
                         size_t size)
{
    uint8_t bytes[POSIX_COPY_BYTES];
    struct iovec iov = {bytes, MIN(size, sizeof(bytes))};
    int64_t got = posix_readv(file->fd, &iov, 1, offset);
    if (got <= 0) return got;
    iov.iov_len = (size_t)got;
    return posix_send(io, stream, &iov, 1, false);
}

int64_t posix_send_file(struct io *io,
                        struct io_stream *stream,
                        struct io_file *file,
                        uint64_t offset,
                        size_t size)
{
    ssize_t put = platform_send_file(stream->fd, file->fd, offset, size);
    if (put < 0 && errno == EOPNOTSUPP) return send_copy(io, stream, file, offset, size);
    return put < 0 ? -errno : put;
}

void posix_local(struct io *io, struct io_stream *stream, struct io_address *out)
{
    (void)io;
    union address a;
    socklen_t size = sizeof(a);
    memset(&a, 0, sizeof(a));
    getsockname(stream->fd, &a.any, &size);
    address_out(&a, out);
}

void posix_peer(struct io *io, struct io_stream *stream, struct io_address *out)
{
    (void)io;
    union address a;
    socklen_t size = sizeof(a);
    memset(&a, 0, sizeof(a));
    getpeername(stream->fd, &a.any, &size);
    address_out(&a, out);
}

uint32_t posix_retransmits(struct io *io, struct io_stream *stream)
{
    return platform_retransmits(stream->fd);
}

void posix_retransmit_evenly(struct io *io, struct io_stream *stream)
{
    platform_retransmit_evenly(stream->fd);
}

void posix_close_stream(struct io *io, struct io_stream *stream)
{
    assert(!stream->closed);
    stream->closed = true;
    list_remove(&stream->grave);
    if (stream->registered) platform_poller_remove(posix_of(io)->poller, stream->fd);
    close(stream->fd);
    posix_socket_closed();
    list_append(&posix_of(io)->graves, &stream->grave);
}

void posix_half_close(struct io *io, struct io_stream *stream)
{
    (void)io;
    (void)shutdown(stream->fd, SHUT_WR); /* A broken stream is reported as IO_HANGUP. */
}

void posix_abandon(struct io *io, struct io_stream *stream)
{
    (void)io;
    const struct linger at_once = {.l_onoff = 1};
    /* It can only fail for a broken stream, which retransmits nothing. */
    (void)setsockopt(stream->fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
}

/* A stream that nobody watches is known to no handle. */
void posix_give_stream(struct io *io, struct io_stream *stream)
{
    assert(!stream->closed);
    if (stream->registered) platform_poller_remove(posix_of(io)->poller, stream->fd);
    stream->registered = false;
    stream->events = NULL;
    list_remove(&stream->grave);
}

void posix_take_stream(struct io *io, struct io_stream *stream)
{
    (void)io;
    assert(!stream->registered);
}

/* Free what was closed: not before the turn's end, as its events may still be in the batch. */
void posix_bury(struct posix *p)
{
    struct list *node;
    while ((node = list_pop(&p->graves)) != NULL) {
        struct io_stream *stream = container_of(node, struct io_stream, grave);
        free(stream); /* Listeners begin alike: the same offset leads to the block's start. */
    }
}

_Static_assert(offsetof(struct io_stream, grave) == offsetof(struct io_listener, grave),
               "both are buried alike");
