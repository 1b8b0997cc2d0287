/* rounds.c - see log/log_rounds.h. */
#include "log/log_rounds.h"

#include "log/shard/shard.h"

struct rounds *logs_rounds(const struct logs *logs, enum background_task task)
{
    return &logs->limits->rounds[task];
}

const char *rounds_task_name(enum background_task task)
{
    static const char *const names[BACKGROUND_TASKS] = {
        [BACKGROUND_RETENTION] = "retention",   [BACKGROUND_COMPACTION] = "compaction",
        [BACKGROUND_CHECKPOINT] = "checkpoint", [BACKGROUND_TIERING] = "tiering",
        [BACKGROUND_HEALING] = "healing",
    };
    return names[task];
}

void rounds_init(struct rounds *rounds)
{
    *rounds = (struct rounds){.lock = PTHREAD_MUTEX_INITIALIZER};
}

uint64_t rounds_current(const struct rounds *rounds)
{
    return rounds->finished + 1;
}

static uint8_t current_slot(const struct rounds *rounds)
{
    return rounds_current(rounds) & 1U;
}

static bool is_waiting(const struct rounds *rounds)
{
    uint8_t slot = current_slot(rounds);
    return rounds->members[slot] > 0 || rounds->jobs[slot] > 0;
}

struct rounds_status rounds_status(struct rounds *rounds)
{
    (void)pthread_mutex_lock(&rounds->lock);
    struct rounds_status status = {rounds->finished, is_waiting(rounds)};
    (void)pthread_mutex_unlock(&rounds->lock);
    return status;
}

/* The lock must be held. */
static void count_down(struct rounds *rounds, uint32_t *count)
{
    assert(*count > 0);
    (*count)--;
    if (!is_waiting(rounds)) rounds->finished++;
}

void rounds_join(struct rounds *rounds, struct round_member *member)
{
    if (member->joined) return;
    (void)pthread_mutex_lock(&rounds->lock);
    *member = (struct round_member){.joined = true, .slot = current_slot(rounds)};
    rounds->members[member->slot]++;
    (void)pthread_mutex_unlock(&rounds->lock);
}

void rounds_leave(struct rounds *rounds, struct round_member *member)
{
    if (!member->joined) return;
    (void)pthread_mutex_lock(&rounds->lock);
    count_down(rounds, &rounds->members[member->slot]);
    (void)pthread_mutex_unlock(&rounds->lock);
    *member = (struct round_member){0};
}

/* This needs no lock, because a round that waits for the member cannot finish. */
void rounds_begin_pass(struct rounds *rounds, struct round_member *member)
{
    rounds_join(rounds, member);
    member->in_pass = member->slot == current_slot(rounds);
}

void rounds_end_pass(struct rounds *rounds, struct round_member *member)
{
    if (!member->in_pass) return;
    uint8_t slot = member->slot;
    member->in_pass = false;
    member->slot ^= 1U;
    (void)pthread_mutex_lock(&rounds->lock);
    rounds->members[member->slot]++;
    count_down(rounds, &rounds->members[slot]);
    (void)pthread_mutex_unlock(&rounds->lock);
}

/* A round that only waits for jobs takes no new ones, or it might never finish. */
void rounds_begin_job(struct rounds *rounds, struct round_job *job)
{
    if (job->running) return;
    (void)pthread_mutex_lock(&rounds->lock);
    *job = (struct round_job){.running = true, .slot = current_slot(rounds)};
    if (rounds->members[job->slot] == 0 && rounds->jobs[job->slot] > 0) job->slot ^= 1U;
    rounds->jobs[job->slot]++;
    (void)pthread_mutex_unlock(&rounds->lock);
}

void rounds_end_job(struct rounds *rounds, struct round_job *job)
{
    if (!job->running) return;
    job->running = false;
    (void)pthread_mutex_lock(&rounds->lock);
    count_down(rounds, &rounds->jobs[job->slot]);
    (void)pthread_mutex_unlock(&rounds->lock);
}
