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

/* The monotonic clock that stops while the machine sleeps. sys/platform defines it. */
extern const clockid_t platform_awake_clock;

/* Microseconds since some moment in the past. It never goes back, and it does not count the
 * machine's sleep, which would end every timeout at once. */
static inline int64_t clock_now_us(void)
{
    return clock_us(platform_awake_clock);
}

/* The same in milliseconds. */
static inline int64_t clock_now_ms(void)
{
    return clock_now_us() / 1000;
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
