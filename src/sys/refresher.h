/* refresher.h - keeps a credential from an outside service up to date: a token, signing keys or
 * AWS credentials.
 *
 * Only the refresher's thread contacts the service. Each credential has its own, so a service that
 * hangs delays nothing else. The owner keeps the last good value, and users read that. A user that
 * finds none takes a ticket for an attempt, and polls or waits for it.
 *
 * Thread: any, except for refresher_init() and refresher_stop(). */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "base/base.h"

#define REFRESH_NEVER_MS INT64_C(31536000000) /* As a delay: only on request. */

enum refresh_outcome {
    REFRESH_SUCCEEDED,
    REFRESH_UNAVAILABLE, /* Temporary: retried with exponential backoff. */
    REFRESH_REFUSED,     /* Somebody must act: retried after the longest backoff. */
};

struct refresh_result {
    enum refresh_outcome outcome;
    int64_t delay_ms; /* Until the renewal. After a failure, the least time until the retry. */
};

struct refresher_options {
    struct refresh_result (*refresh)(void *context); /* One attempt. Runs on the thread. */
    void *context;
    int64_t backoff_min_ms, backoff_max_ms;
};

struct refresher {
    atomic_bool stopping; /* An attempt should give up. */

    /* Private. */
    struct refresher_options options;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool started;
    int64_t due_ms, backoff_ms;
    uint64_t begun_count, ended_count;
};

/* Stands for one attempt. A zeroed ticket has ended. Valid until the refresher is stopped. */
struct refresh_ticket {
    struct refresher *refresher;
    uint64_t attempt; /* Counts from 1. */
};

void refresher_init(struct refresher *refresher, const struct refresher_options *options);

/* Begins an attempt within `delay_ms`, or when the one in progress has ended. The first call starts
 * the thread. False: it could not be created. */
MUST_USE bool refresher_schedule(struct refresher *refresher, int64_t delay_ms);

/* The first attempt that begins after this call. Zeroed if the thread has not started. */
struct refresh_ticket refresher_next(struct refresher *refresher);

/* The attempt in progress. Without one, begins one within `delay_ms`, which may start the thread.
 * Zeroed if that could not be created. */
struct refresh_ticket refresher_join(struct refresher *refresher, int64_t delay_ms);

/* Whether the attempt has ended. Waits up to `timeout_ms` for that, which may be 0. */
bool refresher_await(struct refresh_ticket ticket, int64_t timeout_ms);

/* Waits for the thread, if any, to end. No other call may run meanwhile or later. */
void refresher_stop(struct refresher *refresher);
