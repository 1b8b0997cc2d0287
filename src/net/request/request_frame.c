/* request_frame.c - releasing a request's frame before its response.
 *
 * Subrequests borrow a RELEASABLE frame. The parent frees it when the last one is done with it. */
#include "net/limits/receive_budget.h"
#include "net/request/requests.h"
#include "net/shard_message.h"
#include "net/subrequest.h"

void request_frame_returned(struct request *parent)
{
    assert(parent->frame_readers > 0);
    if (--parent->frame_readers == 0) request_free_frame(parent);
}

/* The subrequest's response comes after this message, so the parent is alive. */
static void on_frame_released(void *owner, struct letter *letter)
{
    request_frame_returned(container_of(letter, struct subrequest, frame_transfer)->parent);
}

void request_release_frame(struct request *request)
{
    struct subrequest *subrequest = request->subrequest;
    if (request->frame != REQUEST_FRAME_RELEASABLE) return;
    if (subrequest == NULL) {
        request_free_frame(request);
        return;
    }
    request->frame = REQUEST_FRAME_RELEASED;
    request->buf = NULL;
    subrequest->frame_transfer.open = on_frame_released;
    if (receive_budget_is_tight(request->shard))
        runtime_send(request->shard, subrequest->origin, &subrequest->frame_transfer);
    else
        shard_send_without_waking(subrequest->origin, &subrequest->frame_transfer);
}
