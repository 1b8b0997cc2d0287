/* share_visit.c - one phase of a ShareFetch or ShareAcknowledge, on the shard of its partitions. */
#include <stdatomic.h>

#include "broker/share/share_inside.h"

/* The next item of this shard, in the session's rotation; `*at` starts at 0. */
static struct share_item *next_item(const struct share_visit *visit, uint32_t *at)
{
    const struct share_work *work = visit->work;
    while (*at < work->item_count) {
        struct share_item *item =
            &work->items[((uint64_t)work->rotation + (*at)++) % work->item_count];
        if (item->owner == visit->request->shard->index) return item;
    }
    return NULL;
}

static void finish(struct share_visit *visit)
{
    if (visit->request->subrequest == NULL) {
        share_request_visited(visit);
        return;
    }
    void *response = broker_response(visit->request); /* Empty: the results are in the items. */
    if (response != NULL) request_reply(visit->request, response);
}

/* ---- acknowledging --------------------------------------------------------------------------- */

void share_visit_acknowledged(struct share_item *item, int16_t error)
{
    item->out.acknowledge_error_code = error;
    if (--item->visit->pending == 0) finish(item->visit);
}

static int16_t acknowledge(struct share_visit *visit, struct share_item *item)
{
    struct node *node = node_of(visit->request->shard);
    struct share_partition *p = NULL;
    int16_t error = share_partition_get(node, visit->work->in->group_id, item->key, false, &p);
    if (error != KAFKA_NONE) return error;
    if (p->state != SHARE_PARTITION_ACTIVE) return KAFKA_INVALID_RECORD_STATE;
    error = (int16_t)share_window_acknowledge(&p->window, visit->work->member, item->acks,
                                              io_now_ms(node->io));
    share_partition_schedule(p);
    if (error != KAFKA_NONE || !p->window.dirty) return error;
    item->visit = visit;
    visit->pending++;
    list_append(&p->acks_queued, &item->link);
    return KAFKA_NONE;
}

/* ---- fetching -------------------------------------------------------------------------------- */

static bool has_bytes(const struct share_visit *visit, int64_t wanted)
{
    struct share_item *item;
    for (uint32_t at = 0; wanted > 0 && (item = next_item(visit, &at)) != NULL;)
        if (item->partition != NULL) wanted -= share_read_available(item->partition, wanted);
    return wanted <= 0;
}

/* True: there is something to respond with. */
static bool acquire(struct share_visit *visit)
{
    struct share_work *work = visit->work;
    struct share_item *item;
    bool failed = false;
    if (work->contended ? atomic_exchange(&work->claimed, true) : work->claimed) return true;
    for (uint32_t at = 0; (item = next_item(visit, &at)) != NULL;) {
        if (work->records >= work->in->max_records || work->bytes >= work->max_bytes) break;
        if (item->partition == NULL || item->out.error_code != KAFKA_NONE) continue;
        share_read_acquire(item);
        failed |= item->out.error_code != KAFKA_NONE;
    }
    return failed || work->contended || work->records > 0;
}

void share_visit_try(struct share_visit *visit, bool last)
{
    const struct share_work *work = visit->work;
    struct share_item *item;
    bool polling = work->phase == SHARE_PHASE_POLL;
    bool any = last || (polling && work->records > 0);
    bool acquired = has_bytes(visit, any ? 1 : work->min_bytes) && acquire(visit);
    if (!acquired && !last && !polling) return;
    shard_timer_cancel(&visit->timeout);
    for (uint32_t at = 0; (item = next_item(visit, &at)) != NULL;) {
        if (item->partition == NULL) continue;
        list_remove(&item->link);
        item->partition->fetcher_count--;
        if (item->partition->unused) share_partition_schedule(item->partition);
        item->partition = NULL;
    }
    finish(visit);
}

static void timed_out(struct shard *shard, struct shard_timer *timer)
{
    share_visit_try(container_of(timer, struct share_visit, timeout), true);
}

static void start_fetch(struct share_visit *visit)
{
    struct node *node = node_of(visit->request->shard);
    struct share_item *item;
    bool waits = false;
    for (uint32_t at = 0; (item = next_item(visit, &at)) != NULL;) {
        struct share_partition *p = NULL;
        if (!item->fetch || item->out.error_code != KAFKA_NONE) continue;
        item->out.error_code =
            share_partition_get(node, visit->work->in->group_id, item->key, true, &p);
        if (item->out.error_code != KAFKA_NONE) continue;
        if (!item->checked) share_partition_check(p, visit->work->in);
        item->checked = true;
        item->visit = visit;
        item->partition = p;
        list_append(&p->fetchers, &item->link);
        p->fetcher_count++;
        waits = true;
    }
    shard_timer_init(&visit->timeout, timed_out);
    shard_timer_set(node->shard, &visit->timeout, visit->work->until_ms);
    share_visit_try(visit, !waits || io_now_ms(node->io) >= visit->work->until_ms);
}

void share_visit_start(struct share_visit *visit)
{
    struct share_item *item;
    slice_spend(visit->request->shard, visit->work->item_count);
    if (visit->work->phase != SHARE_PHASE_ACKNOWLEDGE) {
        start_fetch(visit);
        return;
    }
    for (uint32_t at = 0; (item = next_item(visit, &at)) != NULL;)
        if (item->acks.count > 0) item->out.acknowledge_error_code = acknowledge(visit, item);
    if (visit->pending == 0) finish(visit);
}
