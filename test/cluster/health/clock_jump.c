/* clock_jump.c - an LD_PRELOAD library. The wall clock is off by as many seconds as the symbolic
 * link named by CLOCK_JUMP says. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
int clock_gettime(clockid_t clock, struct timespec *out)
{
    char seconds[32] = "";
    const char *link = getenv("CLOCK_JUMP");
    int result = (int)syscall(SYS_clock_gettime, clock, out);
    if ((clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) && link != NULL &&
        readlink(link, seconds, sizeof(seconds) - 1) > 0)
        out->tv_sec += strtol(seconds, NULL, 10);
    return result;
}
