/* slice.c - work budgets and the queue of sliced tasks. See slice.h.
 *
 * Input and tasks have separate budgets in each iteration, so neither starves the other. */
#include "net/inside.h"

void slice_spend(struct shard *shard, uint64_t units)
{
    shard->state->slices.spent += units;
}

bool slice_exhausted(const struct shard *shard)
{
    return shard->state->slices.spent >= shard->state->slices.limit;
}

void slice_begin(struct shard *shard)
{
    struct slice_state *slices = &shard->state->slices;
    slices->limit = MAX((uint64_t)SLICE_UNITS, slices->spent + SLICE_UNITS_MIN);
}

void slice_reset(struct shard *shard)
{
    shard->state->slices.spent = 0;
    slice_begin(shard);
}

void slice_schedule(struct shard *shard,
                    struct slice_task *task,
                    void (*run)(struct shard *shard, struct slice_task *task))
{
    assert(task->shard == NULL || task->shard == shard);
    task->run = run;
    if (task->shard != NULL) return;
    task->shard = shard;
    list_append(&shard->state->slices.tasks, &task->link);
    shard->state->slices.task_count++;
}

void slice_cancel(struct slice_task *task)
{
    if (task->shard == NULL) return;
    assert(task->shard->state->slices.task_count > 0);
    task->shard->state->slices.task_count--;
    task->shard = NULL;
    list_remove(&task->link);
}

uint32_t slice_run_tasks(struct shard *shard)
{
    struct slice_state *slices = &shard->state->slices;
    if (slices->task_count == 0) return 0;
    uint32_t share = MAX(SLICE_UNITS / slices->task_count, SLICE_UNITS_MIN), count = 0;
    struct list end; /* Tasks behind this marker wait for the next iteration. */
    list_append(&slices->tasks, &end);
    for (slices->spent = 0; slices->tasks.next != &end && slices->spent < SLICE_UNITS; count++) {
        struct slice_task *task = container_of(slices->tasks.next, struct slice_task, link);
        slice_cancel(task);
        slices->limit = ++slices->spent + share;
        task->run(shard, task);
    }
    list_remove(&end);
    slice_begin(shard);
    return count;
}

/* ---- requests -------------------------------------------------------------------------------- */

static void resume_request(struct shard *shard, struct slice_task *task)
{
    struct request *request = container_of(task, struct request, slice);
    assert(shard == request->shard);
    void (*resume)(struct request *) = request->resume;
    slice_forget_request(request);
    request->local_ms += io_now_ms(shard->io) - request->paused_ms;
    request_call(request, resume);
}

void slice_schedule_request(struct request *request)
{
    request->shard->state->slices.request_count++;
    request->paused_ms = io_now_ms(request->shard->io);
    slice_schedule(request->shard, &request->slice, resume_request);
}

void slice_forget_request(struct request *request)
{
    if (request->resume == NULL) return;
    request->resume = NULL;
    request->shard->state->slices.request_count--;
    slice_cancel(&request->slice);
}

void slice_finish_requests(struct shard *shard)
{
    struct slice_state *slices = &shard->state->slices;
    while (slices->request_count > 0) {
        struct list *node = slices->tasks.next;
        while (container_of(node, struct slice_task, link)->run != resume_request)
            node = node->next;
        slice_reset(shard);
        resume_request(shard, container_of(node, struct slice_task, link));
    }
}
