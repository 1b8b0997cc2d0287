/* fetch.c - a Fetch request on its home shard: rounds of reads, the wait between them, and merging
 * the parts. README.md describes the steps; fetch.h has the phases. */
#include "broker/fetch/fetch.h"

#include "broker/fetch/fetch_old.h"

#define ITEMS_PER_SLICE_UNIT 16u /* While merging. */

static void set_phase(struct fetch *fetch, enum fetch_phase phase)
{
    static const uint8_t next[] = {
        [FETCH_READING] = 1 << FETCH_WAITING | 1 << FETCH_MERGING,
        [FETCH_WAITING] = 1 << FETCH_READING,
        [FETCH_MERGING] = 1 << FETCH_RESPONDING,
        [FETCH_RESPONDING] = 0,
    };
    assert(next[fetch->phase] & 1 << phase);
    assert(fetch->reading_count == 0);
    fetch->phase = phase;
}

bool fetch_yield(struct request *request, void (*resume)(struct request *request))
{
    if (!request_yield_if_due(request, resume)) return false;
    request_rest(request);
    return true;
}

/* ---- ending ---------------------------------------------------------------------------------- */

void fetch_detach(struct fetch *fetch, bool responded)
{
    assert(fetch->reading_count == 0);
    fetch_old_end(fetch->old);
    shard_timer_cancel(&fetch->timeout);
    list_remove(&fetch->due);
    if (fetch->waker != NULL) fetch_waker_attach(fetch->waker, NULL);
    fetch_waker_release(fetch->waker);
    fetch->waker = NULL;
    /* The parts first: their messages must be ahead of those of the session's next request. */
    for (; fetch->part_shards != 0; fetch->part_shards &= fetch->part_shards - 1) {
        struct fetch_part **part = &fetch->parts[fetch_first_shard(fetch->part_shards)];
        fetch_part_end(*part, responded);
        *part = NULL;
    }
    if (fetch->session != NULL) fetch_cache_release(fetch->node, fetch->session);
    fetch->session = NULL;
}

void fetch_gone(struct request *request)
{
    struct fetch *fetch = request->parked;
    fetch->gone = true;
    if (fetch->reading_count > 0) return; /* The parts use the request. A read never waits. */
    /* Its partitions are not checked yet, and a client without a response starts a new session. */
    if (fetch->session != NULL) fetch->session->closed = true;
    fetch_detach(fetch, false);
    request_finish(request);
}

void fetch_fail(struct fetch *fetch)
{
    if (fetch->session != NULL) fetch->session->closed = true;
    fetch_detach(fetch, false);
    request_close(fetch->request, "not enough memory for a Fetch request");
}

/* ---- reading --------------------------------------------------------------------------------- */

static struct fetch_findings findings_of(const struct fetch *fetch, uint64_t shards)
{
    /* A request for no partitions has nothing to wait for. */
    struct fetch_findings sum = {.urgent = fetch->session != NULL ? fetch->session->index.count == 0
                                                                  : fetch->part_shards == 0};
    const struct fetch_part *first = NULL;
    for (; shards != 0; shards &= shards - 1) {
        const struct fetch_part *part = fetch->parts[fetch_first_shard(shards)];
        fetch_findings_add(&sum, &part->findings);
        if (part->findings.has_records && (first == NULL || part->first_rank < first->first_rank))
            first = part;
    }
    /* Each part may have a batch beyond its partition's limit, but the response has only one. */
    if (first != NULL) sum.available_bytes += first->oversize_bytes;
    return sum;
}

/* Have the parts of these shards read, all at the same time. */
static void read_shards(struct fetch *fetch, uint64_t shards)
{
    uint64_t home = shards & fetch_shard_bit(fetch->node->index);
    for (uint64_t rest = shards & ~fetch->part_shards; rest != 0; rest &= rest - 1) {
        if (fetch_part_get(fetch, fetch_first_shard(rest)) != NULL) continue;
        fetch_fail(fetch);
        return;
    }
    fetch->other_findings = findings_of(fetch, fetch->part_shards & ~shards);
    assert(fetch->reading_count == 0);
    fetch->reading_count = 1 + (uint32_t)__builtin_popcountll(shards);
    for (uint64_t rest = shards & ~home; rest != 0; rest &= rest - 1)
        fetch_part_read(fetch->parts[fetch_first_shard(rest)]);
    if (home != 0) fetch_part_read(fetch->parts[fetch->node->index]);
    if (fetch->reading_count > 1) request_rest(fetch->request);
    fetch_part_returned(fetch);
}

/* Read the parts that have changed since their last read, and those of `shards`. */
static void read_changes(struct fetch *fetch, uint64_t shards)
{
    if (fetch->changed) shards |= fetch_shard_bit(fetch->node->index);
    if (fetch->waker != NULL) shards |= fetch_waker_take(fetch->waker);
    fetch->changed = fetch->woken = false;
    read_shards(fetch, shards);
}

/* The shards that have items, or active partitions that would become items. */
static uint64_t active_shards(const struct fetch *fetch)
{
    return fetch->part_shards | (fetch->session != NULL ? fetch->session->active_shards : 0);
}

/* ---- merging --------------------------------------------------------------------------------- */

/* The part whose next item has the lowest rank, or NULL if all items are merged. */
static struct fetch_part *next_part(const struct fetch *fetch)
{
    struct fetch_part *best = NULL;
    for (uint64_t shards = fetch->part_shards; shards != 0; shards &= shards - 1) {
        struct fetch_part *part = fetch->parts[fetch_first_shard(shards)];
        if (part->merge_next == part->item_count) continue;
        if (best == NULL || part->items[part->merge_next].rank < best->items[best->merge_next].rank)
            best = part;
    }
    return best;
}

/* Each part has read as if the response were its own. Here each item gets the bytes that it would
 * get if one shard read them all in order. */
static void merge_some(struct request *request)
{
    struct fetch *fetch = request->parked;
    for (struct fetch_part *part; (part = next_part(fetch)) != NULL;) {
        struct fetch_item *item = &part->items[part->merge_next];
        if (!fetch_item_fit(item, &fetch->budget)) {
            read_shards(fetch, fetch_shard_bit(part->node->index));
            return;
        }
        fetch->items[fetch->item_count++] = item;
        part->merge_next++;
        if (fetch->item_count % ITEMS_PER_SLICE_UNIT != 0) continue;
        slice_spend(request->shard, 1);
        if (fetch_yield(request, merge_some)) return;
    }
    set_phase(fetch, FETCH_RESPONDING);
    fetch_respond(fetch);
}

static void merge_begin(struct fetch *fetch)
{
    size_t count = 0;
    set_phase(fetch, FETCH_MERGING);
    shard_timer_cancel(&fetch->timeout);
    for (uint64_t shards = fetch->part_shards; shards != 0; shards &= shards - 1)
        count += fetch->parts[fetch_first_shard(shards)]->item_count;
    fetch->items = arena_take(&fetch->request->arena, count * sizeof(fetch->items[0]));
    if (fetch->request->arena.failed)
        fetch_fail(fetch);
    else
        merge_some(fetch->request);
}

/* ---- waiting --------------------------------------------------------------------------------- */

void fetch_wake(struct fetch *fetch)
{
    fetch->woken = true;
    if (fetch->phase == FETCH_WAITING && list_empty(&fetch->due))
        list_append(&fetch->node->fetches->due, &fetch->due);
}

static void timed_out(struct shard *shard, struct shard_timer *timer)
{
    struct fetch *fetch = container_of(timer, struct fetch, timeout);
    assert(fetch->phase == FETCH_WAITING);
    fetch->last_round = true;
    fetch_wake(fetch);
}

static void wait_until(struct fetch *fetch, int64_t at_ms)
{
    struct fetch_part *own = fetch->parts[fetch->node->index];
    if (own != NULL) fetch_part_release(own);
    set_phase(fetch, FETCH_WAITING);
    fetch->has_waited = true;
    fetch->last_round = false;
    shard_timer_set(fetch->node->shard, &fetch->timeout, at_ms);
    if (fetch->woken) fetch_wake(fetch);
    request_rest(fetch->request);
}

/* Some changes have no event, such as the end of a throttle. So the timeout reads every part. */
void fetch_resume(struct fetch *fetch)
{
    set_phase(fetch, FETCH_READING);
    shard_timer_cancel(&fetch->timeout);
    request_work(fetch->request);
    read_changes(fetch, fetch->last_round ? active_shards(fetch) : 0);
}

static uint64_t released_shards(const struct fetch *fetch)
{
    uint64_t released = 0;
    for (uint64_t shards = fetch->part_shards; shards != 0; shards &= shards - 1)
        if (fetch->parts[fetch_first_shard(shards)]->released)
            released |= fetch_shard_bit(fetch_first_shard(shards));
    return released;
}

/* A round has ended. */
static void respond_or_wait(struct fetch *fetch)
{
    struct fetch_findings findings = findings_of(fetch, fetch->part_shards);
    int64_t now_ms = io_now_ms(fetch->node->io);
    if (findings.downloading && fetch->wait.remote_until_ms == 0)
        fetch->wait.remote_until_ms =
            now_ms + broker_setting_number(fetch->node, "remote.fetch.max.wait.ms");
    int64_t at_ms = fetch_respond_at_ms(&fetch->wait, &findings, now_ms);
    if (at_ms > now_ms) {
        wait_until(fetch, at_ms);
        return;
    }
    uint64_t released = released_shards(fetch);
    if (released == 0) {
        merge_begin(fetch);
        return;
    }
    fetch->last_round = true;
    read_shards(fetch, released);
}

void fetch_part_returned(struct fetch *fetch)
{
    assert(fetch->reading_count > 0);
    if (--fetch->reading_count > 0) return;
    if (fetch->gone)
        fetch_gone(fetch->request);
    else if (fetch->out_of_memory)
        fetch_fail(fetch);
    else if (fetch->phase == FETCH_MERGING)
        merge_some(fetch->request);
    else
        respond_or_wait(fetch);
}

void fetch_init(struct fetch *fetch, struct request *request)
{
    *fetch = (struct fetch){.request = request, .node = node_of(request->shard)};
    list_init(&fetch->due);
    shard_timer_init(&fetch->timeout, timed_out);
}

void fetch_start(struct fetch *fetch, int32_t max_wait_ms)
{
    struct request *request = fetch->request;
    int64_t now_ms = io_now_ms(fetch->node->io);
    request->parked = fetch;
    request->gone = fetch_gone;
    request->patience_ms = MAX(max_wait_ms, 0);
    fetch->started_ms = now_ms;
    fetch->wait.until_ms = now_ms + request->patience_ms;
    fetch->wait.disk_until_ms = now_ms + REPLICA_WAIT_MS;
    fetch->last_round = max_wait_ms <= 0;
    /* The waker is attached, so a partition that becomes active after this still wakes the fetch.
     */
    read_shards(fetch, active_shards(fetch));
}
