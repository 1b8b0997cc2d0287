/* uptime_jump.c - an LD_PRELOAD library. The monotonic clock is ahead by as many seconds as the
 * symbolic link named by UPTIME_JUMP says. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
int clock_gettime(clockid_t clock, struct timespec *out)
{
    char seconds[32] = "";
    const char *link = getenv("UPTIME_JUMP");
    int result = (int)syscall(SYS_clock_gettime, clock, out);
    if ((clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_RAW) && link != NULL &&
        readlink(link, seconds, sizeof(seconds) - 1) > 0)
        out->tv_sec += strtol(seconds, NULL, 10);
    return result;
}
