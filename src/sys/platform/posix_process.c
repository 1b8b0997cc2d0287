/* posix_process.c - threads, processes and facts about the machine with POSIX calls. */
#include "sys/platform/platform_inside.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <unistd.h>

#include "sys/clock.h"

#define WAIT_SLICE_MS     1000
#define PARENT_CHECK_NS   100000000
#define WATCH_STACK_BYTES ((size_t)256 << 10)

/* Darwin's OPEN_MAX. poll() takes no more entries, and setrlimit() may refuse a higher limit. */
#define DESCRIPTORS_MAX 10240u

/* Darwin's CLOCK_MONOTONIC counts sleep. On Linux, the raw clock lets a test tell the two apart. */
#ifdef __APPLE__
const clockid_t platform_awake_clock = CLOCK_UPTIME_RAW;
#else
const clockid_t platform_awake_clock = CLOCK_MONOTONIC_RAW;
#endif

const struct platform_directories platform_directories = {.descriptors = "/dev/fd"};

/* ---- threads --------------------------------------------------------------------------------- */

/* The nice value belongs to the whole process. */
void platform_thread_lower_priority(int steps)
{
}

void platform_condition_init(pthread_cond_t *condition)
{
    pthread_cond_init(condition, NULL);
}

/* Darwin waits only by the wall clock. That may be set meanwhile, so it does not decide. */
bool platform_condition_wait(pthread_cond_t *condition, pthread_mutex_t *lock, int64_t deadline_ms)
{
    int64_t left_ms = clock_left_ms(deadline_ms);
    if (left_ms == 0) return false;
    int64_t wall_ms = clock_wall_ms() + MIN(left_ms, WAIT_SLICE_MS) + 1;
    struct timespec until = {wall_ms / 1000, wall_ms % 1000 * 1000000};
    return pthread_cond_timedwait(condition, lock, &until) == 0 || clock_now_ms() < deadline_ms;
}

/* ---- processes ------------------------------------------------------------------------------- */

bool platform_signal_when_orphaned(int number)
{
    return false;
}

/* When a process group is orphaned, its paused members get SIGHUP and SIGCONT. So a child in a
 * group of its own runs again when its parent dies, and finds that the pipe has ended. */
bool platform_become_dependent(void)
{
    return setpgid(0, 0) == 0 && signal(SIGTTOU, SIG_IGN) != SIG_ERR; /* It logs to the terminal. */
}

struct parent_watch {
    pid_t parent;
    struct platform_waker waker;
};

static void *watch_parent(void *argument)
{
    struct parent_watch *watch = argument;
    while (getppid() == watch->parent)
        (void)nanosleep(&(struct timespec){0, PARENT_CHECK_NS}, NULL);
    platform_waker_wake(&watch->waker);
    free(watch);
    return NULL;
}

int platform_watch_parent(pid_t parent)
{
    pthread_t thread;
    struct parent_watch *watch = malloc(sizeof(*watch));
    if (watch == NULL) return -1;
    watch->parent = parent;
    int error = platform_waker_open(&watch->waker) ? 0 : errno, fd = watch->waker.fd;
    if (error == 0) error = platform_thread_start(&thread, WATCH_STACK_BYTES, watch_parent, watch);
    if (error == 0) {
        pthread_detach(thread);
        return fd;
    }
    platform_waker_close(&watch->waker);
    free(watch);
    errno = error;
    return -1;
}

static struct platform_waker stop_waker; /* A signal handler has no argument. */

static void on_stop_signal(int number)
{
    platform_waker_wake(&stop_waker);
}

int platform_watch_stop_signals(void)
{
    const struct sigaction action = {.sa_handler = on_stop_signal, .sa_flags = SA_RESTART};
    bool watched = platform_waker_open(&stop_waker) && sigaction(SIGTERM, &action, NULL) == 0 &&
                   sigaction(SIGINT, &action, NULL) == 0;
    return watched ? stop_waker.fd : -1;
}

int platform_shared_memory(size_t size_bytes)
{
    char name[32]; /* Darwin allows no longer one. */
    uint64_t random;
    if (!platform_random(&random, sizeof(random))) return -1;
    (void)snprintf(name, sizeof(name), "/dohle-%016" PRIx64, random);
    int fd = shm_open(name, O_RDWR | O_CREAT | O_EXCL, 0600);
    if (fd < 0 || (shm_unlink(name) == 0 && ftruncate(fd, (off_t)size_bytes) == 0)) return fd;
    int error = errno;
    close(fd);
    errno = error;
    return -1;
}

/* ---- the machine ----------------------------------------------------------------------------- */

bool platform_random(void *out, size_t size)
{
    return getentropy(out, size) == 0;
}

uint64_t platform_cpu_count(void)
{
    long count = sysconf(_SC_NPROCESSORS_ONLN);
    return (uint64_t)MAX(count, 1);
}

uint32_t platform_descriptors_max(void)
{
    return DESCRIPTORS_MAX;
}

void platform_limit_heaps(struct platform_heaps heaps)
{
}

void platform_trim_heaps(void)
{
}
