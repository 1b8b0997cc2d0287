/* thread_pool.h - threads for calls that block side by side, such as the syncs of one commit.
 *
 * A call never queues, so a hung disk delays no other: without an idle thread, a new one starts. A
 * thread ends soon after its last call. Thread: any; a group belongs to one. */
#pragma once

#include <pthread.h>

#include "base/base.h"

struct thread_group {
    uint32_t running;
    pthread_cond_t ended;
};

#define THREAD_GROUP_INIT {.ended = PTHREAD_COND_INITIALIZER}

/* Call `run` on another thread. False: none could be started. */
MUST_USE bool thread_group_start(struct thread_group *group,
                                 void (*run)(void *argument),
                                 void *argument);

/* Wait until all its calls have returned. This ends the group. */
void thread_group_join(struct thread_group *group);
