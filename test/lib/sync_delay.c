/* sync_delay.c - a preloaded library that delays or holds syncs, reads and writes, for holds.py
 * and disks.py. Symbolic links control it, because they change atomically and need no descriptor:
 *
 *   $TEST_HOLDS/syncs, reads, writes   apply to those calls on any file
 *   disk-NAME.delay                    applies to syncs below the directory disk-NAME beside it
 *
 * A link's target is one of these:
 *
 *   MILLISECONDS   Each call is delayed so long. -1 means until the link changes.
 *   -1 ID GLOB     Calls on matching paths are held until the link changes. Each reports that by
 *                  creating the link LINK.ID.THREAD, whose target is the path.
 *
 * Benchmarks leave TEST_HOLDS unset, so that reads and writes make no additional system call. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define POLL_US           10000
#define SYSCALL_ARGUMENTS 6

/* The function that this library replaces. */
#define REAL(name)                                                                                 \
    __extension__({                                                                                \
        static void *_Atomic real;                                                                 \
        if (real == NULL) real = dlsym(RTLD_NEXT, #name);                                          \
        (__typeof__(&(name)))real;                                                                 \
    })

struct rule {
    long delay_ms; /* 0 if the link is missing or its glob does not match. */
    long hold_id;  /* 0 if the link has none. */
};

static const char *holds_directory;

__attribute__((constructor)) static void read_environment(void)
{
    holds_directory = getenv("TEST_HOLDS");
}

static long now_us(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static bool read_link(const char *link, char target[PATH_MAX])
{
    ssize_t size = readlink(link, target, PATH_MAX - 1);
    target[size < 0 ? 0 : size] = '\0';
    return size > 0;
}

static bool path_of(int fd, char path[PATH_MAX])
{
    char link[32];
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    return read_link(link, path);
}

static struct rule read_rule(const char *link, const char *path)
{
    char target[PATH_MAX], *rest = NULL;
    struct rule rule = {0};
    if (!read_link(link, target)) return rule;
    rule.delay_ms = strtol(target, &rest, 10);
    rule.hold_id = strtol(rest, &rest, 10);
    return *rest == '\0' || fnmatch(rest + 1, path, 0) == 0 ? rule : (struct rule){0};
}

static void report_held(const char *link, long hold_id, const char *path)
{
    char report[PATH_MAX + 64];
    (void)snprintf(report, sizeof(report), "%s.%ld.%d", link, hold_id, gettid());
    if (symlink(path, report) != 0) perror(report);
}

static void apply_rule(const char *link, const char *path)
{
    long began_us = now_us(), held_by = 0;
    for (;;) {
        struct rule rule = read_rule(link, path);
        if (rule.hold_id != 0 && rule.hold_id != held_by) {
            if (held_by != 0) return; /* Released, and the next hold began before this poll. */
            held_by = rule.hold_id;
            report_held(link, held_by, path);
        }
        long left_us = rule.delay_ms < 0 ? POLL_US : began_us + rule.delay_ms * 1000 - now_us();
        if (left_us <= 0) return;
        (void)usleep((useconds_t)(left_us < POLL_US ? left_us : POLL_US));
    }
}

/* Whether there is a hold on this kind of call. If so, `link` is the link that controls it. */
static bool find_hold(const char *calls, char link[PATH_MAX])
{
    char target[PATH_MAX];
    if (holds_directory == NULL) return false;
    (void)snprintf(link, PATH_MAX, "%s/%s", holds_directory, calls);
    return read_link(link, target);
}

static void wait_if_held(const char *calls, int fd)
{
    char link[PATH_MAX], path[PATH_MAX];
    if (find_hold(calls, link) && path_of(fd, path)) apply_rule(link, path);
}

static void wait_for_disk(int fd)
{
    char link[PATH_MAX], path[PATH_MAX];
    const char *disk = path_of(fd, path) ? strstr(path, "/disk-") : NULL;
    if (disk == NULL) return;
    int size = (int)(disk + 1 - path) + (int)strcspn(disk + 1, "/");
    (void)snprintf(link, sizeof(link), "%.*s.delay", size, path);
    apply_rule(link, path);
}

/* While reads are held, the page cache appears empty, so that the server makes blocking reads. */
static bool cache_misses(void)
{
    char link[PATH_MAX];
    if (!find_hold("reads", link)) return false;
    errno = EAGAIN;
    return true;
}

int fsync(int fd)
{
    wait_if_held("syncs", fd);
    wait_for_disk(fd);
    return REAL(fsync)(fd);
}

int fdatasync(int fildes)
{
    wait_if_held("syncs", fildes);
    wait_for_disk(fildes);
    return REAL(fdatasync)(fildes);
}

/* The descriptor is that of an arbitrary file, so globs are matched against "/" instead. */
int syncfs(int fd)
{
    char link[PATH_MAX];
    if (find_hold("syncs", link)) apply_rule(link, "/");
    wait_for_disk(fd);
    return REAL(syncfs)(fd);
}

/* The POSIX build syncs all files of a batch but one with this: platform_write_to_device(). */
long syscall(long sysno, ...)
{
    long words[SYSCALL_ARGUMENTS];
    va_list arguments;
    va_start(arguments, sysno);
    for (int i = 0; i < SYSCALL_ARGUMENTS; i++)
        words[i] = va_arg(arguments, long);
    va_end(arguments);
    if (sysno == SYS_fsync) wait_if_held("syncs", (int)words[0]);
    return REAL(syscall)(sysno, words[0], words[1], words[2], words[3], words[4], words[5]);
}

ssize_t pwritev(int fd, const struct iovec *iovec, int count, off_t offset)
{
    wait_if_held("writes", fd);
    return REAL(pwritev)(fd, iovec, count, offset);
}

ssize_t preadv(int fd, const struct iovec *iovec, int count, off_t offset)
{
    wait_if_held("reads", fd);
    return REAL(preadv)(fd, iovec, count, offset);
}

ssize_t preadv2(int fp, const struct iovec *iovec, int count, off_t offset, int flags)
{
    return cache_misses() ? -1 : REAL(preadv2)(fp, iovec, count, offset, flags);
}

int mincore(void *start, size_t len, unsigned char *vec)
{
    return cache_misses() ? -1 : REAL(mincore)(start, len, vec);
}
