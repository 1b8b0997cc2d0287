/* clock.h - the clocks that commands look at. What the simulator links asks io.h instead. */
#pragma once

#include <stdint.h>
#include <time.h>

/* Microseconds of this clock. */
static inline int64_t clock_us(clockid_t clock)
{
    struct timespec t;
    clock_gettime(clock, &t);
    return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

/* Milliseconds since some moment in the past; never goes back. */
static inline int64_t clock_now_ms(void)
{
    return clock_us(CLOCK_MONOTONIC) / 1000;
}

/* Milliseconds until clock_now_ms() reaches `deadline_ms`; never negative. MAX(..., 0) would read
 * the clock twice, and can be. */
static inline int64_t clock_left_ms(int64_t deadline_ms)
{
    int64_t now_ms = clock_now_ms();
    return deadline_ms > now_ms ? deadline_ms - now_ms : 0;
}

/* Milliseconds since 1970. */
static inline int64_t clock_wall_ms(void)
{
    return clock_us(CLOCK_REALTIME) / 1000;
}
