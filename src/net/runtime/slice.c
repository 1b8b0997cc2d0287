/* slice.c - work budgets and the queue of sliced tasks. See slice.h.
 *
 * Input and tasks have separate budgets in each iteration, so neither starves the other. */
#include "net/runtime/slice_queue.h"
#include "net/shard.h"

void slice_init(struct shard *shard)
{
    list_init(&shard->slices->tasks);
    slice_reset(shard);
}

void slice_spend(struct shard *shard, uint64_t units)
{
    shard->slices->spent += units;
}

bool slice_exhausted(const struct shard *shard)
{
    return shard->slices->spent >= shard->slices->limit;
}

void slice_begin(struct shard *shard)
{
    struct slice_queue *slices = shard->slices;
    slices->limit = MAX((uint64_t)SLICE_UNITS, slices->spent + SLICE_UNITS_MIN);
}

void slice_reset(struct shard *shard)
{
    shard->slices->spent = 0;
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
    list_append(&shard->slices->tasks, &task->link);
    shard->slices->task_count++;
}

void slice_cancel(struct slice_task *task)
{
    if (task->shard == NULL) return;
    assert(task->shard->slices->task_count > 0);
    task->shard->slices->task_count--;
    task->shard = NULL;
    list_remove(&task->link);
}

uint32_t slice_run_tasks(struct shard *shard)
{
    struct slice_queue *slices = shard->slices;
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

struct slice_task *slice_find(struct shard *shard,
                              void (*run)(struct shard *shard, struct slice_task *task))
{
    list_foreach (node, &shard->slices->tasks) {
        struct slice_task *task = container_of(node, struct slice_task, link);
        if (task->run == run) return task;
    }
    return NULL;
}
