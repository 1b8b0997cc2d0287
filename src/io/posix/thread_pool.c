/* thread_pool.c - see thread_pool.h. */
#include "io/posix/thread_pool.h"

#include <stdlib.h>

#include "io/posix/posix_inside.h"
#include "sys/clock.h"

#define IDLE_US 100000

struct worker {
    struct list link; /* In `idle`, while it is. */
    pthread_cond_t assigned;
    struct thread_group *group; /* NULL: it is idle. */
    void (*run)(void *argument);
    void *argument;
};

/* Guards `idle`, the workers and the groups. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* Most recently used first, so that spare threads end. */
static struct list idle = {&idle, &idle};

static void await_call(struct worker *worker)
{
    int64_t until_us = clock_us(CLOCK_REALTIME) + IDLE_US;
    const struct timespec until = {until_us / 1000000, until_us % 1000000 * 1000};
    worker->group = NULL;
    list_prepend(&idle, &worker->link);
    for (int error = 0; worker->group == NULL && error == 0;)
        error = pthread_cond_timedwait(&worker->assigned, &lock, &until);
    list_remove(&worker->link);
}

static void *worker_main(void *argument)
{
    struct worker *worker = argument;
    pthread_mutex_lock(&lock);
    while (worker->group != NULL) {
        pthread_mutex_unlock(&lock);
        worker->run(worker->argument);
        pthread_mutex_lock(&lock);
        if (--worker->group->running == 0) pthread_cond_signal(&worker->group->ended);
        await_call(worker);
    }
    pthread_mutex_unlock(&lock);
    pthread_cond_destroy(&worker->assigned);
    free(worker);
    return NULL;
}

/* Its thread waits for the lock, which the caller holds. */
static struct worker *worker_new(void)
{
    struct worker *worker = malloc(sizeof(*worker));
    if (worker == NULL) return NULL;
    *worker = (struct worker){.assigned = PTHREAD_COND_INITIALIZER};
    list_init(&worker->link);
    pthread_t thread;
    if (!posix_thread(&thread, worker_main, worker)) {
        free(worker);
        return NULL;
    }
    pthread_detach(thread);
    return worker;
}

/* A child process has none of the threads. */
static void forget_workers(void)
{
    pthread_mutex_init(&lock, NULL);
    list_init(&idle);
}

static void watch_forks(void)
{
    (void)pthread_atfork(NULL, NULL, forget_workers);
}

bool thread_group_start(struct thread_group *group, void (*run)(void *argument), void *argument)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_forks);
    pthread_mutex_lock(&lock);
    struct list *link = list_pop(&idle);
    struct worker *worker = link != NULL ? container_of(link, struct worker, link) : worker_new();
    if (worker != NULL) {
        worker->group = group;
        worker->run = run;
        worker->argument = argument;
        group->running++;
        pthread_cond_signal(&worker->assigned);
    }
    pthread_mutex_unlock(&lock);
    return worker != NULL;
}

void thread_group_join(struct thread_group *group)
{
    pthread_mutex_lock(&lock);
    while (group->running > 0)
        pthread_cond_wait(&group->ended, &lock);
    pthread_mutex_unlock(&lock);
    pthread_cond_destroy(&group->ended);
}
