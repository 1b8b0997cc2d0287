/* refresher.c - see refresher.h. */
#include "security/sasl/refresher.h"

#include <signal.h>
#include <time.h>

#define DELAY_MIN_MS 100 /* Whatever the settings say, the provider is not flooded. */
#define DELAY_MAX_MS INT64_C(31536000000)

/* False: stop. */
static bool wait_for_turn(struct refresher *refresher)
{
    struct timespec until;
    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    int64_t ms =
        until.tv_nsec / 1000000 + MIN(MAX(refresher->delay_ms, DELAY_MIN_MS), DELAY_MAX_MS);
    until = (struct timespec){until.tv_sec + ms / 1000, ms % 1000 * 1000000};
    (void)pthread_mutex_lock(&refresher->lock);
    for (int error = 0; error == 0 && !refresher->woken;)
        error = pthread_cond_timedwait(&refresher->changed, &refresher->lock, &until);
    refresher->woken = false;
    (void)pthread_mutex_unlock(&refresher->lock);
    return !atomic_load(&refresher->stopping);
}

static void *run(void *argument)
{
    struct refresher *refresher = argument;
    while (wait_for_turn(refresher))
        refresher->delay_ms = refresher->refresh(refresher->context);
    return NULL;
}

bool refresher_start(struct refresher *refresher)
{
    assert(!refresher->started);
    pthread_condattr_t attributes;
    (void)pthread_condattr_init(&attributes);
    (void)pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    (void)pthread_cond_init(&refresher->changed, &attributes);
    (void)pthread_condattr_destroy(&attributes);
    (void)pthread_mutex_init(&refresher->lock, NULL);
    sigset_t all, before; /* Signals belong to the main thread. */
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    refresher->started = pthread_create(&refresher->thread, NULL, run, refresher) == 0;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return refresher->started;
}

void refresher_wake(struct refresher *refresher)
{
    (void)pthread_mutex_lock(&refresher->lock);
    refresher->woken = true;
    (void)pthread_cond_signal(&refresher->changed);
    (void)pthread_mutex_unlock(&refresher->lock);
}

void refresher_stop(struct refresher *refresher)
{
    if (!refresher->started) return;
    atomic_store(&refresher->stopping, true);
    refresher_wake(refresher);
    (void)pthread_join(refresher->thread, NULL);
    refresher->started = false;
}
