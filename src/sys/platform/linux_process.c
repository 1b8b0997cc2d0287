/* linux_process.c - threads, processes and facts about the machine on Linux. */
#include "sys/platform/platform_inside.h"

#include <fcntl.h>
#include <malloc.h>
#include <sched.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "sys/clock.h"

#define KERNEL_CPUS_MAX 8192

const clockid_t platform_awake_clock = CLOCK_MONOTONIC;

const struct platform_directories platform_directories = {.processes = "/proc",
                                                          .descriptors = "/proc/self/fd",
                                                          .network = "/proc/sys/net"};

/* ---- threads --------------------------------------------------------------------------------- */

void platform_thread_lower_priority(int steps)
{
    (void)setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + steps);
}

void platform_condition_init(pthread_cond_t *condition)
{
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(condition, &attributes);
    pthread_condattr_destroy(&attributes);
}

bool platform_condition_wait(pthread_cond_t *condition, pthread_mutex_t *lock, int64_t deadline_ms)
{
    struct timespec until = {deadline_ms / 1000, deadline_ms % 1000 * 1000000};
    return pthread_cond_timedwait(condition, lock, &until) == 0;
}

/* ---- processes ------------------------------------------------------------------------------- */

bool platform_pipe(int ends[2])
{
    return pipe2(ends, O_CLOEXEC) == 0;
}

bool platform_signal_when_orphaned(int number)
{
    return prctl(PR_SET_PDEATHSIG, number) == 0;
}

bool platform_become_dependent(void)
{
    return platform_signal_when_orphaned(SIGKILL);
}

/* Not the death signal: that follows the parent's thread, which Java and Go may end at any time. */
int platform_watch_parent(pid_t parent)
{
    return (int)syscall(SYS_pidfd_open, parent, 0);
}

int platform_watch_stop_signals(void)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    return sigprocmask(SIG_BLOCK, &signals, NULL) == 0 ? signalfd(-1, &signals, SFD_CLOEXEC) : -1;
}

int platform_shared_memory(size_t size_bytes)
{
    int fd = memfd_create("dohle", MFD_CLOEXEC);
    if (fd < 0 || ftruncate(fd, (off_t)size_bytes) == 0) return fd;
    int error = errno;
    close(fd);
    errno = error;
    return -1;
}

/* ---- the machine ----------------------------------------------------------------------------- */

bool platform_random(void *out, size_t size)
{
    return PLATFORM_RETRY(getrandom(out, size, 0)) == (long)size;
}

/* The affinity mask reflects the cpuset controller too. */
uint64_t platform_cpu_count(void)
{
    cpu_set_t mask[KERNEL_CPUS_MAX / (8 * sizeof(cpu_set_t))];
    long count = sched_getaffinity(0, sizeof(mask), mask) == 0 ? CPU_COUNT_S(sizeof(mask), mask)
                                                               : sysconf(_SC_NPROCESSORS_ONLN);
    return (uint64_t)MAX(count, 1);
}

uint32_t platform_descriptors_max(void)
{
    return INT32_MAX;
}

void platform_limit_heaps(struct platform_heaps heaps)
{
#ifdef __GLIBC__
    (void)mallopt(M_ARENA_MAX, (int)heaps.count);
    (void)mallopt(M_MMAP_THRESHOLD, (int)heaps.mapped_bytes);
    (void)mallopt(M_TRIM_THRESHOLD, (int)heaps.spare_bytes);
#endif
}

void platform_trim_heaps(void)
{
#ifdef __GLIBC__
    (void)malloc_trim(0);
#endif
}
