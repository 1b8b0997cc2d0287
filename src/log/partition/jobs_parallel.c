/* jobs_parallel.c - log_works_run_parallel() of jobs.h. */
#include "log/partition/jobs.h"

#include "sys/descriptors.h"

#define WORKS_MAX (DESCRIPTORS_PER_JOB / 2)

struct parallel_job {
    struct io_op op;
    struct logs *logs;
    uint32_t count;
    struct log_work *works[WORKS_MAX];
};

static int run_one(const void *argument, uint32_t index)
{
    const struct parallel_job *job = argument;
    struct log_work *work = job->works[index];
    work->op.result = work->run(job->logs->io, work);
    return 0;
}

static int64_t run_all(struct io *io, void *argument)
{
    const struct parallel_job *job = argument;
    return io_disk_parallel(io, run_one, job, job->count);
}

static void all_done(struct io_op *op)
{
    struct parallel_job *job = container_of(op, struct parallel_job, op);
    for (uint32_t i = 0; i < job->count; i++) {
        struct io_op *own = &job->works[i]->op;
        if (op->result < 0) own->result = op->result;
        own->done(own);
    }
    mem_put(job->logs->mem, job, sizeof(*job));
}

static struct log_work *take(struct list *link)
{
    struct log_work *work = container_of(link, struct log_work, deferred);
    list_remove(link);
    work->parallel = NULL;
    return work;
}

void log_works_run_parallel(struct list *works)
{
    while (!list_empty(works)) {
        struct log_work *first = take(works->next);
        struct log_directory *directory = first->log->directory;
        struct parallel_job *job =
            list_empty(works) ? NULL : mem_get(directory->logs->mem, sizeof(*job));
        if (job == NULL) {
            log_job(first->log, &first->op, first->run, first);
            continue;
        }
        *job = (struct parallel_job){
            .op.done = all_done, .logs = directory->logs, .count = 1, .works = {first}};
        list_foreach (link, works) {
            if (container_of(link, struct log_work, deferred)->log->directory == directory)
                job->works[job->count++] = take(link);
            if (job->count == WORKS_MAX) break;
        }
        log_directory_job(directory, &job->op, run_all, job);
    }
}
