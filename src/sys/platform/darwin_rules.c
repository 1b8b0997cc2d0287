/* darwin_rules.c - makes Linux refuse what Darwin refuses, in the POSIX build that the tests run.
 *
 * The linker sends each call of a function X to __wrap_X here; the Makefile finds the names in this
 * file. Libraries that are loaded at run time keep the real functions. Each rule names its source
 * in XNU, or the manual page. */
#include "sys/platform/platform.h"

#include <linux/magic.h>
#include <netinet/in.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <unistd.h>

#define DARWIN_OPEN_MAX          10240
#define DARWIN_FILES_AT_START    256
#define DARWIN_STACK_BYTES       ((size_t)512 << 10)
#define DARWIN_SOCKET_PATH_BYTES 104
#define DARWIN_UNIX_BUFFER_BYTES 8192

#define WRAP(type, name, ...)                                                                      \
    type __real_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

static int refuse(int error)
{
    errno = error;
    return -1;
}

/* ---- limits and threads ---------------------------------------------------------------------- */

/* getrlimit(2), "COMPATIBILITY". */
WRAP(int, setrlimit, int resource, const struct rlimit *limit)
{
    if (resource == RLIMIT_NOFILE && limit->rlim_cur > DARWIN_OPEN_MAX) return refuse(EINVAL);
    return __real_setrlimit(resource, limit);
}

__attribute__((constructor)) static void lower_defaults(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur > DARWIN_FILES_AT_START) {
        limit.rlim_cur = DARWIN_FILES_AT_START;
        (void)__real_setrlimit(RLIMIT_NOFILE, &limit);
    }
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, DARWIN_STACK_BYTES);
    pthread_setattr_default_np(&attributes);
    pthread_attr_destroy(&attributes);
}

WRAP(int, sem_init, sem_t *semaphore, int shared, unsigned value)
{
    return refuse(ENOSYS);
}

/* It would succeed, and slow down the whole process unnoticed: setpriority(2). */
WRAP(int, setpriority, int which, id_t who, int priority)
{
    abort();
}

/* ---- files ----------------------------------------------------------------------------------- */

/* unlink(2). */
WRAP(int, unlink, const char *path)
{
    int result = __real_unlink(path);
    return result != 0 && errno == EISDIR ? refuse(EPERM) : result;
}

/* ---- sockets --------------------------------------------------------------------------------- */

/* There are no flags in the type, and Unix sockets have no SOCK_SEQPACKET: uipc_proto.c. */
static bool has_type(int type)
{
    return type == SOCK_STREAM || type == SOCK_DGRAM;
}

/* Linux doubles the size. Darwin's is in uipc_usrreq.c. */
static int with_small_buffer(int fd, int family)
{
    if (fd >= 0 && family == AF_UNIX)
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){DARWIN_UNIX_BUFFER_BYTES / 2},
                         sizeof(int));
    return fd;
}

WRAP(int, socket, int family, int type, int protocol)
{
    if (!has_type(type)) return refuse(EPROTONOSUPPORT);
    return with_small_buffer(__real_socket(family, type, protocol), family);
}

WRAP(int, socketpair, int family, int type, int protocol, int ends[2])
{
    if (!has_type(type)) return refuse(EPROTONOSUPPORT);
    if (__real_socketpair(family, type, protocol, ends) != 0) return -1;
    (void)with_small_buffer(ends[0], family);
    (void)with_small_buffer(ends[1], family);
    return 0;
}

static void set_reuse(int fd, int on)
{
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
}

/* SO_REUSEADDR does not let two sockets bind one address: in_pcbbind(). Linux allows that if both
 * have the option and neither listens, so a socket goes without it until listen(). It has it only
 * to bind beside connections in TIME_WAIT.
 *
 * The option does let a specific address overlap a wildcard. Linux can imitate that only if the
 * other socket has SO_REUSEPORT. */
WRAP(int, bind, int fd, const struct sockaddr *address, socklen_t size)
{
    const struct sockaddr_un *local = (const struct sockaddr_un *)address;
    if (address->sa_family == AF_UNIX && strlen(local->sun_path) >= DARWIN_SOCKET_PATH_BYTES)
        return refuse(ENAMETOOLONG);
    int reuse = 0;
    (void)getsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &reuse, &(socklen_t){sizeof(reuse)});
    set_reuse(fd, 0);
    if (__real_bind(fd, address, size) == 0) return 0;
    if (errno != EADDRINUSE || reuse == 0) return -1;
    set_reuse(fd, 1);
    if (__real_bind(fd, address, size) != 0 &&
        (setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &reuse, sizeof(reuse)) != 0 ||
         __real_bind(fd, address, size) != 0))
        return -1;
    set_reuse(fd, 0);
    return 0;
}

WRAP(int, listen, int fd, int backlog)
{
    set_reuse(fd, 1);
    return __real_listen(fd, MIN(backlog, 128)); /* kern.ipc.somaxconn */
}

/* MSG_DONTWAIT does not keep a blocking socket from waiting for room: sosendcheck(). */
WRAP(ssize_t, send, int fd, const void *bytes, size_t size, int flags)
{
    return __real_send(fd, bytes, size, flags & ~MSG_DONTWAIT);
}

/* ---- poll: poll_nocancel() and poll_callback() in sys_generic.c ------------------------------ */

/* Of the character devices, poll() takes only terminals, and not /dev/tty: filt_specattach(). */
static bool is_rejected(int fd)
{
    struct stat status;
    return fd <= STDERR_FILENO && fstat(fd, &status) == 0 && S_ISCHR(status.st_mode) &&
           (isatty(fd) != 1 || status.st_rdev == makedev(5, 0));
}

/* A named pipe is reported only while it has bytes: filt_vnode_common(). */
static bool is_ended_named_pipe(const struct pollfd *entry)
{
    struct stat status;
    struct statfs system;
    return entry->revents == POLLHUP && fstat(entry->fd, &status) == 0 &&
           S_ISFIFO(status.st_mode) && fstatfs(entry->fd, &system) == 0 &&
           system.f_type != PIPEFS_MAGIC;
}

/* Returns whether it has removed any. */
static bool remove_ended_named_pipes(struct pollfd *fds, nfds_t count)
{
    bool removed = false;
    for (nfds_t i = 0; i < count; i++) {
        if (!is_ended_named_pipe(&fds[i])) continue;
        fds[i].fd = -1;
        removed = true;
    }
    return removed;
}

static short as_on_darwin(short events, short found)
{
    if ((found & (POLLRDHUP | POLLHUP | POLLERR)) == 0) return found;
    return (short)(POLLHUP | (events & POLLIN));
}

WRAP(int, poll, struct pollfd *fds, nfds_t count, int timeout_ms)
{
    if (count > DARWIN_OPEN_MAX) return refuse(EINVAL);
    struct pollfd *asked = calloc(count + 1, sizeof(*asked));
    if (asked == NULL) return refuse(EAGAIN);
    for (nfds_t i = 0; i < count; i++) {
        bool watched = fds[i].fd >= 0 && (fds[i].events & (POLLIN | POLLOUT)) != 0;
        fds[i].revents = watched && is_rejected(fds[i].fd) ? POLLNVAL : 0;
        if (fds[i].revents != 0) timeout_ms = 0;
        asked[i].fd = watched && fds[i].revents == 0 ? fds[i].fd : -1;
        asked[i].events =
            (short)((fds[i].events & POLLIN ? POLLIN | POLLRDHUP : 0) | (fds[i].events & POLLOUT));
    }
    int ready = 0;
    do
        ready = __real_poll(asked, count, timeout_ms) < 0 ? -1 : 0;
    while (ready == 0 && remove_ended_named_pipes(asked, count));
    int error = errno;
    for (nfds_t i = 0; i < count && ready >= 0; i++) {
        fds[i].revents |= as_on_darwin(fds[i].events, asked[i].revents);
        ready += fds[i].revents != 0;
    }
    free(asked);
    errno = error;
    return ready;
}
