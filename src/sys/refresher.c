/* refresher.c - see refresher.h. */
#include "sys/refresher.h"

#include "sys/clock.h"
#include "sys/platform/platform.h"

#define DELAY_MIN_MS 100 /* Whatever the settings say, the service is not flooded. */

void refresher_init(struct refresher *refresher, const struct refresher_options *options)
{
    *refresher =
        (struct refresher){.options = *options, .due_ms = clock_now_ms() + REFRESH_NEVER_MS};
    platform_condition_init(&refresher->changed);
    (void)pthread_mutex_init(&refresher->lock, NULL);
}

static int64_t delay_after(struct refresher *refresher, struct refresh_result result)
{
    const struct refresher_options *options = &refresher->options;
    int64_t doubled_ms = MAX(2 * refresher->backoff_ms, options->backoff_min_ms);
    switch (result.outcome) {
    case REFRESH_SUCCEEDED: refresher->backoff_ms = 0; break;
    case REFRESH_UNAVAILABLE:
        refresher->backoff_ms = MIN(doubled_ms, options->backoff_max_ms);
        break;
    case REFRESH_REFUSED: refresher->backoff_ms = options->backoff_max_ms; break;
    }
    int64_t delay_ms = MAX(result.delay_ms, refresher->backoff_ms);
    return MAX(delay_ms, DELAY_MIN_MS);
}

/* Under the lock. */
static void set_due(struct refresher *refresher, int64_t delay_ms)
{
    int64_t due_ms = clock_now_ms() + MIN(delay_ms, REFRESH_NEVER_MS);
    refresher->due_ms = MIN(refresher->due_ms, due_ms);
    (void)pthread_cond_broadcast(&refresher->changed);
}

static void *run(void *argument)
{
    struct refresher *refresher = argument;
    (void)pthread_mutex_lock(&refresher->lock);
    while (!atomic_load(&refresher->stopping)) {
        if (clock_now_ms() < refresher->due_ms) {
            (void)platform_condition_wait(&refresher->changed, &refresher->lock, refresher->due_ms);
            continue;
        }
        refresher->due_ms = INT64_MAX;
        refresher->begun_count++;
        (void)pthread_mutex_unlock(&refresher->lock);
        struct refresh_result result = refresher->options.refresh(refresher->options.context);
        (void)pthread_mutex_lock(&refresher->lock);
        refresher->ended_count++;
        set_due(refresher, delay_after(refresher, result));
    }
    (void)pthread_mutex_unlock(&refresher->lock);
    return NULL;
}

/* Under the lock. */
static bool schedule(struct refresher *refresher, int64_t delay_ms)
{
    set_due(refresher, delay_ms);
    if (!refresher->started)
        refresher->started =
            platform_thread_start(&refresher->thread, PLATFORM_STACK_BYTES, run, refresher) == 0;
    return refresher->started;
}

bool refresher_schedule(struct refresher *refresher, int64_t delay_ms)
{
    (void)pthread_mutex_lock(&refresher->lock);
    bool started = schedule(refresher, delay_ms);
    (void)pthread_mutex_unlock(&refresher->lock);
    return started;
}

struct refresh_ticket refresher_next(struct refresher *refresher)
{
    struct refresh_ticket ticket = {0};
    (void)pthread_mutex_lock(&refresher->lock);
    if (refresher->started) ticket = (struct refresh_ticket){refresher, refresher->begun_count + 1};
    (void)pthread_mutex_unlock(&refresher->lock);
    return ticket;
}

struct refresh_ticket refresher_join(struct refresher *refresher, int64_t delay_ms)
{
    struct refresh_ticket ticket = {0};
    (void)pthread_mutex_lock(&refresher->lock);
    if (refresher->begun_count > refresher->ended_count || schedule(refresher, delay_ms))
        ticket = (struct refresh_ticket){refresher, refresher->ended_count + 1};
    (void)pthread_mutex_unlock(&refresher->lock);
    return ticket;
}

bool refresher_await(struct refresh_ticket ticket, int64_t timeout_ms)
{
    struct refresher *refresher = ticket.refresher;
    if (refresher == NULL) return true;
    int64_t deadline_ms = clock_now_ms() + timeout_ms;
    (void)pthread_mutex_lock(&refresher->lock);
    while (refresher->ended_count < ticket.attempt && timeout_ms > 0 &&
           platform_condition_wait(&refresher->changed, &refresher->lock, deadline_ms))
        continue;
    bool ended = refresher->ended_count >= ticket.attempt;
    (void)pthread_mutex_unlock(&refresher->lock);
    return ended;
}

void refresher_stop(struct refresher *refresher)
{
    if (!refresher->started) return;
    (void)pthread_mutex_lock(&refresher->lock);
    atomic_store(&refresher->stopping, true);
    (void)pthread_cond_broadcast(&refresher->changed);
    (void)pthread_mutex_unlock(&refresher->lock);
    (void)pthread_join(refresher->thread, NULL);
    refresher->started = false;
}
