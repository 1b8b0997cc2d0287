/* share_visit.c - one phase of a ShareFetch or ShareAcknowledge, on the shard of its partitions. */
#include <stdatomic.h>

#include "broker/share/share_inside.h"

#define CLAIM_RETRY_MS 1
#define CHECKS_WAIT_MS 1000 /* An unavailable coordinator delays the other partitions by this. */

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

bool share_work_is_ready(const struct share_work *work, int64_t now_ms)
{
    int64_t bytes = work->available_bytes;
    struct fetch_findings findings = {.available_bytes = (uint64_t)bytes, .has_records = bytes > 0};
    return fetch_respond_at_ms(&work->wait, &findings, now_ms) <= now_ms;
}

static void count_available(struct share_visit *visit)
{
    struct share_work *work = visit->work;
    struct share_item *item;
    int64_t sum = 0;
    for (uint32_t at = 0; (item = next_item(visit, &at)) != NULL;) {
        int64_t wanted = MAX((int64_t)work->wait.min_bytes - sum, 1);
        int64_t bytes = item->partition != NULL ? share_read_available(item->partition, wanted) : 0;
        item->available = bytes > 0;
        sum += bytes;
    }
    work->available_bytes += sum - visit->available_bytes;
    visit->available_bytes = sum;
}

/* True: there is something to respond with. Records in remote storage are available, but cannot be
 * acquired until they have been downloaded. */
static bool acquire(struct share_visit *visit)
{
    struct share_work *work = visit->work;
    struct share_item *item;
    for (uint32_t at = 0; (item = next_item(visit, &at)) != NULL;) {
        bool has_room = work->records < work->in->max_records && work->bytes < work->max_bytes;
        item->available = false;
        if (!has_room || work->gone || item->partition == NULL ||
            item->out.error_code != KAFKA_NONE)
            continue;
        share_read_acquire(item);
        work->has_result |= work->records > 0 || item->out.error_code != KAFKA_NONE;
    }
    return work->has_result;
}

/* True: the wait has ended for the whole request. */
static bool acquire_if_ready(struct share_visit *visit, bool last)
{
    struct share_work *work = visit->work;
    struct shard *shard = visit->request->shard;
    int64_t now_ms = io_now_ms(shard->io);
    count_available(visit);
    if (last && work->contended) return true; /* The shards are polled next. */
    if (visit->available_bytes == 0 || !(last || share_work_is_ready(work, now_ms))) return false;
    if (atomic_exchange(&work->claimed, true)) {
        /* The other shard may acquire nothing, and then it wakes nobody. */
        shard_timer_set(shard, &visit->timeout, now_ms + CLAIM_RETRY_MS);
        return false;
    }
    if (acquire(visit)) return true;
    work->claimed = false;
    return false;
}

/* Otherwise the partition whose check ends first would be the only one in the response. */
static bool waits_for_checks(struct share_visit *visit)
{
    struct shard *shard = visit->request->shard;
    struct share_item *item;
    if (io_now_ms(shard->io) < visit->checks_until_ms) {
        for (uint32_t at = 0; (item = next_item(visit, &at)) != NULL;) {
            if (item->partition == NULL || item->partition->check != SHARE_CHECK_BLOCKING) continue;
            shard_timer_set(shard, &visit->timeout,
                            MIN(visit->checks_until_ms, visit->work->wait.until_ms));
            return true;
        }
    }
    visit->checks_until_ms = 0;
    return false;
}

void share_visit_try(struct share_visit *visit, bool last)
{
    struct share_item *item;
    if (!last && waits_for_checks(visit)) return;
    switch (visit->work->phase) {
    case SHARE_PHASE_SURVEY: count_available(visit); break;
    case SHARE_PHASE_POLL: (void)acquire(visit); break;
    case SHARE_PHASE_WAIT:
        if (!acquire_if_ready(visit, last) && !last) return;
        break;
    case SHARE_PHASE_ACKNOWLEDGE: assert(false); break;
    }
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

static void try_until_timeout(struct share_visit *visit, bool last)
{
    struct shard *shard = visit->request->shard;
    int64_t until_ms = visit->work->wait.until_ms;
    shard_timer_set(shard, &visit->timeout, until_ms);
    share_visit_try(visit, last || io_now_ms(shard->io) >= until_ms);
}

static void timer_expired(struct shard *shard, struct shard_timer *timer)
{
    try_until_timeout(container_of(timer, struct share_visit, timeout), false);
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
        if (!item->checked && share_partition_check(p, item->added, visit->work->in))
            visit->checks_until_ms = io_now_ms(node->io) + CHECKS_WAIT_MS;
        item->checked = true;
        item->visit = visit;
        item->partition = p;
        list_append(&p->fetchers, &item->link);
        p->fetcher_count++;
        waits = true;
    }
    shard_timer_init(&visit->timeout, timer_expired);
    try_until_timeout(visit, !waits);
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
    if (visit->pending == 0)
        finish(visit);
    else if (visit->request->subrequest != NULL)
        request_applied(visit->request);
}
