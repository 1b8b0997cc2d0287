/* refresher.h - a thread that keeps something from an identity provider up to date, so that no
 * login waits for the provider. A zeroed struct is a refresher that has not started. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "base/base.h"

struct refresher {
    /* Runs on the thread, and may block. Returns the milliseconds until its next call. */
    int64_t (*refresh)(void *context);
    void *context;
    int64_t delay_ms;     /* Until the first call. */
    atomic_bool stopping; /* `refresh` should give up. */

    /* Private. */
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool started, woken;
};

/* Set the first three fields before. False: no thread could be created. */
MUST_USE bool refresher_start(struct refresher *refresher);

/* Calls `refresh` soon. Any thread, once refresher_start() has returned. */
void refresher_wake(struct refresher *refresher);

/* Waits for the thread to end. Does nothing if it never started. */
void refresher_stop(struct refresher *refresher);
