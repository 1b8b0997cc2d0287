/* producer_window.c - see producer_window.h. */
#include "core/replication/producer_window.h"

/* The default of max.in.flight.requests.per.connection. A lower peak is often steady by chance. */
#define WINDOW_MIN 5U

/* A timer is late by up to a millisecond, which is more than a faster commit could gain. */
#define LATENCY_MIN_US 1000
#define DELAY_MAX_US   10000

/* A vain delay costs about as much as a good one gains, so two in three must succeed. */
#define CREDIT_FIRST 6U
#define CREDIT_MAX   32U
#define MISS_COST    2U

/* Steady rounds before fetches are delayed. Each failure doubles them. */
#define STEADY_ROUNDS 8U
#define FAILURES_MAX  6U

static bool delays_fetches(const struct producer_window *window)
{
    return window->credit > 0 && window->size >= WINDOW_MIN;
}

static void lose_credit(struct producer_window *window, uint32_t cost)
{
    window->credit -= (uint8_t)MIN(window->credit, cost);
    if (window->credit == 0 && window->failures < FAILURES_MAX) window->failures++;
}

void producer_window_add(struct producer_window *window, int64_t now_us)
{
    window->missed |= window->until_us != 0 && now_us > window->until_us;
    window->in_flight++;
    window->peak = MAX(window->peak, window->in_flight);
    /* This producer has not waited for a response. */
    if (delays_fetches(window) && window->in_flight > window->size) lose_credit(window, CREDIT_MAX);
}

static void judge_round(struct producer_window *window)
{
    bool is_steady = window->peak == window->size && window->size >= WINDOW_MIN && !window->missed;
    if (window->credit > 0 && is_steady) {
        window->credit = (uint8_t)MIN(window->credit + 1U, CREDIT_MAX);
        if (window->credit == CREDIT_MAX) window->failures = 0;
    } else if (window->credit > 0) {
        lose_credit(window, MISS_COST);
    } else if (!is_steady) {
        window->steady -= (uint16_t)MIN(window->steady, MISS_COST);
    } else if (++window->steady >= STEADY_ROUNDS << window->failures) {
        window->steady = 0;
        window->credit = CREDIT_FIRST;
    }
}

void producer_window_release(struct producer_window *window, int64_t offset_end, int64_t latency_us)
{
    assert(window->in_flight > 0);
    /* While the window fills again, further releases do not extend a delay. */
    if (window->in_flight >= window->size || window->missed) window->until_us = 0;
    window->in_flight--;
    window->released_end = offset_end;
    window->latency_us = latency_us;
    if (++window->released < window->size && !window->missed) return;
    judge_round(window);
    window->size = window->peak;
    window->peak = window->in_flight;
    window->released = 0;
    window->missed = false;
}

/* A second group would wait about as long as a commit takes, so a longer delay would gain nothing.
 */
int64_t producer_window_delay(struct producer_window *window,
                              int64_t fetch_offset,
                              bool writing,
                              int64_t now_us)
{
    if (!delays_fetches(window) || window->latency_us < LATENCY_MIN_US) return 0;
    /* The follower has stored appends that only wait for another replica. */
    bool releases_soon = fetch_offset > window->released_end;
    if (window->in_flight >= window->size && !releases_soon && !writing) return 0;
    if (window->until_us == 0)
        window->until_us = now_us + MIN(window->latency_us * 3 / 4, DELAY_MAX_US);
    return window->until_us;
}

void producer_window_miss(struct producer_window *window)
{
    window->missed = true;
}
