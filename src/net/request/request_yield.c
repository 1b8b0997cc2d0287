/* request_yield.c - requests that do their work in slices. See slice.h. */
#include "net/request/requests.h"
#include "net/runtime/slice_queue.h"

void request_cancel_yield(struct request *request)
{
    if (request->resume == NULL) return;
    request->resume = NULL;
    request->shard->requests->yielded_count--;
    slice_cancel(&request->slice);
}

static void resume_request(struct shard *shard, struct slice_task *task)
{
    struct request *request = container_of(task, struct request, slice);
    assert(shard == request->shard);
    void (*resume)(struct request *) = request->resume;
    request_cancel_yield(request);
    request->local_ms += io_now_ms(shard->io) - request->paused_ms;
    request_call(request, resume);
}

void request_wake(struct request *request, void (*resume)(struct request *request))
{
    struct shard *shard = request->shard;
    assert(request->state == REQUEST_RUNNING);
    assert(request->resume == NULL);
    request->resume = resume;
    request->paused_ms = io_now_ms(shard->io);
    shard->requests->yielded_count++;
    slice_schedule(shard, &request->slice, resume_request);
}

void request_yield(struct request *request, void (*resume)(struct request *request))
{
    request->yielded = true;
    request_wake(request, resume);
}

bool request_yield_if_due(struct request *request, void (*resume)(struct request *request))
{
    if (!slice_exhausted(request->shard)) return false;
    request_yield(request, resume);
    return true;
}

void requests_finish_yielded(struct shard *shard)
{
    while (shard->requests->yielded_count > 0) {
        struct slice_task *task = slice_find(shard, resume_request);
        assert(task != NULL);
        slice_reset(shard);
        resume_request(shard, task);
    }
}
