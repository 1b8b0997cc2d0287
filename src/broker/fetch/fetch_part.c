/* fetch_part.c - the items of a Fetch request that one shard owns: reading them there, watching
 * their replicas, and storing in the session what the client was sent.
 *
 * A part on another shard reads in a subrequest. It has its own memory, because the response does
 * not wait for the part's end, and may send file ranges that the part holds. */
#include <stdlib.h>

#include "broker/fetch/fetch.h"
#include "net/shard_message.h"
#include "net/subrequest.h"

static bool is_home(const struct fetch_part *part)
{
    return part->waker == NULL;
}

struct fetch_part *fetch_part_get(struct fetch *fetch, uint32_t shard)
{
    struct node *node = fetch->node;
    bool home = shard == node->index;
    if (fetch->parts[shard] != NULL) return fetch->parts[shard];
    if (!home && fetch->waker == NULL) {
        fetch->waker = fetch_waker_new(node->mem);
        if (fetch->waker == NULL) return NULL;
        fetch_waker_attach(fetch->waker, fetch);
    }
    struct fetch_part *part =
        home ? arena_get(&fetch->request->arena, sizeof(*part)) : mem_get(node->mem, sizeof(*part));
    if (part == NULL) return NULL;
    part->node = node->process->peers[shard];
    part->reader = fetch->reader;
    part->fetch = fetch;
    part->changes_end = &part->changes;
    part->arena = &fetch->request->arena;
    if (!home) {
        part->waker = fetch_waker_hold(fetch->waker);
        part->arena = &part->own_arena;
        arena_init(part->arena, node->mem, 0);
    }
    if (fetch->session != NULL) {
        part->slice = &fetch->session->slices[shard];
        fetch->session->used_shards |= fetch_shard_bit(shard);
    }
    fetch->part_shards |= fetch_shard_bit(shard);
    return fetch->parts[shard] = part;
}

/* ---- items ----------------------------------------------------------------------------------- */

static void replica_changed(struct replica_wait *wait, struct replica *replica, int events)
{
    const struct fetch_item *item = container_of(wait, struct fetch_item, wait);
    const struct fetch_part *part = item->part;
    bool wake = fetch_item_wakes(item, replica, events);
    if (!is_home(part)) {
        fetch_waker_notify(part->waker, part->node, wake);
        return;
    }
    part->fetch->changed = true;
    if (wake) fetch_wake(part->fetch);
}

struct fetch_item *fetch_part_add(struct fetch_part *part, const struct fetch_wanted *wanted)
{
    assert(part->item_count < part->item_capacity);
    struct fetch_item *item = &part->items[part->item_count++];
    item->part = part;
    item->wanted = *wanted;
    item->sync_offset = -1;
    item->barrier = 0;
    item->empty_run = (struct fetch_empty_run){0};
    list_init(&item->wait.link);
    item->wait.wake = replica_changed;
    return item;
}

static int by_rank(const void *a, const void *b)
{
    uint64_t x = ((const struct fetch_item *)a)->rank, y = ((const struct fetch_item *)b)->rank;
    return (x > y) - (x < y);
}

/* Put partitions that were idle back in their place, which decides who gets the response's bytes.
 * No item may be waiting. */
static void restore_order(struct fetch_part *part)
{
    uint32_t sorted = 1;
    while (sorted < part->item_count && part->items[sorted - 1].rank < part->items[sorted].rank)
        sorted++;
    if (sorted >= part->item_count) return;
    qsort(part->items, part->item_count, sizeof(*part->items), by_rank);
    for (uint32_t i = 0; i < part->item_count; i++) {
        struct fetch_item *item = &part->items[i];
        list_init(&item->wait.link);
        list_remove(&item->cached->link);
        list_append(&part->slice->active, &item->cached->link);
    }
}

/* Make the slice's active partitions the items, unless they are already. The items must hold no
 * ranges. Without memory, the arena fails and there are no items. */
static void load_items(struct fetch_part *part)
{
    uint32_t count = part->slice->active_count, old_count = part->item_count;
    const struct fetch_item *old = part->items;
    if (count == old_count) return;
    for (; part->item_count > 0; part->item_count--)
        replica_wait_end(&part->items[part->item_count - 1].wait);
    if (count > part->item_capacity) {
        uint32_t capacity = MAX(count, 2 * part->item_capacity);
        struct fetch_item *items = arena_get(part->arena, capacity * sizeof(*items));
        if (items == NULL) return;
        part->items = items;
        part->item_capacity = capacity;
    }
    list_foreach (link, &part->slice->active) {
        struct fetch_partition *cached = container_of(link, struct fetch_partition, link);
        /* Partitions are activated at the end of the list. One that was idle when the request
         * arrived had no unsynced records then. */
        int64_t sync_offset = part->fetch->has_waited ? 0 : -1;
        uint64_t barrier = 0;
        if (part->item_count < old_count) {
            assert(old[part->item_count].cached == cached);
            sync_offset = old[part->item_count].sync_offset;
            barrier = old[part->item_count].barrier;
        }
        struct fetch_item *item = fetch_part_add(part, &cached->wanted);
        item->sync_offset = sync_offset;
        item->barrier = barrier;
        item->cached = cached;
        item->rank = cached->rank;
    }
    restore_order(part);
}

void fetch_part_release(struct fetch_part *part)
{
    if (!part->findings.has_records) return;
    for (uint32_t i = 0; i < part->item_count; i++)
        fetch_item_release(&part->items[i]);
    part->released = true;
}

/* ---- the session ----------------------------------------------------------------------------- */

/* The client gets the response. */
static void commit_item(struct fetch_item *item)
{
    struct fetch_partition *cached = item->cached;
    tier_read_release(item->part->node, &item->remote, item->size_bytes);
    if (cached != NULL && item->in_response) {
        cached->sent_high_watermark = item->error == KAFKA_NONE ? item->high_watermark : -1;
        cached->sent_log_start = item->log_start;
    }
    if (cached != NULL && item->rank != cached->rank) {
        cached->rank = item->rank;
        list_remove(&cached->link);
        list_append(&cached->slice->active, &cached->link);
    }
    if (item->wait.replica == NULL || item->error != KAFKA_NONE || item->diverging || item->opening)
        return;
    if (item->size_bytes == 0)
        fetch_idle_if_complete(item);
    else if (item->part->reader.replica_id >= 0)
        fetch_follower_sent(item);
}

static void stop_watching(struct fetch_part *part)
{
    assert(part->state == FETCH_PART_WATCHING);
    for (uint32_t i = 0; i < part->item_count; i++) {
        struct fetch_item *item = &part->items[i];
        if (part->responded) commit_item(item);
        replica_wait_end(&item->wait);
        if (!item->lent) fetch_item_release(item);
    }
    if (part->slice != NULL) part->slice->part = NULL;
    part->state = FETCH_PART_ENDED;
}

static void start_watching(struct fetch_part *part)
{
    assert(part->state == FETCH_PART_NEW);
    part->state = FETCH_PART_WATCHING;
    if (part->slice == NULL) return;
    /* If the session's previous fetch ran on another shard, its end may still be in the mailbox. */
    if (part->slice->part != NULL) stop_watching(part->slice->part);
    part->slice->part = part;
    for (const struct fetch_change *change = part->changes; change != NULL; change = change->next) {
        if (change->forget)
            fetch_session_forget(change->partition);
        else
            fetch_session_update(change->partition, &change->wanted);
    }
}

/* ---- reading --------------------------------------------------------------------------------- */

/* A fetch that waits holds no files. The home shard releases its own part. */
static void release_if_fetch_waits(struct fetch_part *part)
{
    const struct fetch *fetch = part->fetch;
    struct fetch_findings findings = fetch->other_findings;
    int64_t now_ms = io_now_ms(part->node->io);
    if (fetch->phase != FETCH_READING || fetch->last_round) return;
    fetch_findings_add(&findings, &part->findings);
    if (fetch_respond_at_ms(&fetch->wait, &findings, now_ms) > now_ms) fetch_part_release(part);
}

static void read_some(struct request *request)
{
    struct fetch *fetch = request->parked;
    struct fetch_part *part = fetch->parts[request->shard->index];
    while (part->read_next < part->item_count) {
        if (fetch_yield(request, read_some)) return;
        struct fetch_item *item = &part->items[part->read_next++];
        if (fetch->phase == FETCH_MERGING && fetch_item_fit(item, &part->budget)) continue;
        fetch_item_read(item);
        slice_spend(request->shard, fetch_item_units(item));
    }
    part->read_count++;
    if (is_home(part)) {
        fetch->out_of_memory |= part->arena->failed;
        fetch_part_returned(fetch);
        return;
    }
    release_if_fetch_waits(part);
    request_finish(request);
}

static void read_begin(struct shard *shard, struct request *request)
{
    const struct fetch *fetch = request->parked;
    struct fetch_part *part = fetch->parts[shard->index];
    if (part->state == FETCH_PART_NEW) start_watching(part);
    part->request = request;
    part->read_next = part->merge_next;
    part->budget = fetch->budget;
    memset(part->awaited_bytes, 0, sizeof(part->awaited_bytes));
    if (fetch->phase == FETCH_READING) {
        fetch_part_release(part);
        part->released = part->acls_changed = false;
        part->findings = (struct fetch_findings){0};
        if (part->slice != NULL) load_items(part);
    }
    read_some(request);
}

static void subrequest_returned(struct subrequest *subrequest)
{
    struct fetch_part *part = subrequest->context;
    part->fetch->out_of_memory |= part->arena->failed;
    subrequest_end(subrequest);
    fetch_part_returned(part->fetch);
}

void fetch_part_read(struct fetch_part *part)
{
    struct fetch *fetch = part->fetch;
    if (is_home(part)) {
        read_begin(fetch->node->shard, fetch->request);
        return;
    }
    struct subrequest *subrequest = subrequest_new(fetch->request, part->node->shard);
    if (subrequest == NULL) {
        fetch->out_of_memory = true;
        fetch_part_returned(fetch);
        return;
    }
    subrequest->request.parked = fetch;
    subrequest->handle = read_begin;
    subrequest->done = subrequest_returned;
    subrequest->context = part;
    subrequest_send(subrequest);
}

/* ---- the end --------------------------------------------------------------------------------- */

static void part_free(struct fetch_part *part)
{
    assert(part->state == FETCH_PART_ENDED);
    fetch_waker_release(part->waker);
    arena_free(&part->own_arena);
    mem_put(part->node->mem, part, sizeof(*part));
}

static void on_sent(void *owner, struct letter *letter)
{
    struct fetch_part *part = container_of(letter, struct fetch_part, sent_message);
    for (uint32_t i = 0; i < part->item_count; i++)
        fetch_item_release(&part->items[i]);
    part_free(part);
}

static void lent_range_done(struct net_range *range)
{
    struct fetch_item *item = range->context;
    struct fetch_part *part = item->part;
    item->range.suspect = range->suspect;
    assert(part->lends && part->lent_count > 0);
    if (--part->lent_count > 0) return;
    part->sent_message.open = on_sent;
    shard_post(part->node->shard, &part->sent_message);
}

struct view fetch_part_records(struct fetch_item *item)
{
    struct fetch_part *part = item->part;
    struct request *request = part->fetch->request;
    assert(item->size_bytes == item->range.size_bytes);
    if (is_home(part)) return fetch_records_checked(request, &item->range);
    struct view copy = fetch_records_copy(request, &item->range);
    if (!copy.null) return copy;
    struct fetch_range *range = broker_array(request, 1, sizeof(*range));
    if (range == NULL) return VIEW_EMPTY; /* The arena has failed, so no response is sent. */
    range->net = (struct net_range){.file = item->range.file,
                                    .offset = item->range.at_bytes,
                                    .size_bytes = item->size_bytes,
                                    .release = lent_range_done,
                                    .context = item};
    fetch_range_check(range, &item->range);
    item->lent = true;
    part->lent_count++;
    return request_ranges(request, &range->net);
}

/* The session's index already has the changes of a part that has never read, so apply them. */
static void end_here(struct fetch_part *part)
{
    if (part->state == FETCH_PART_NEW) start_watching(part);
    if (part->state == FETCH_PART_WATCHING) stop_watching(part);
}

static void on_end(void *owner, struct letter *letter)
{
    struct fetch_part *part = container_of(letter, struct fetch_part, end_message);
    end_here(part);
    if (!part->lends) part_free(part);
}

/* Whether the end of a part on another shard is worth waking that shard. It is if all its
 * partitions may become idle, because the session's next fetch then leaves the shard out. It also
 * is if it has read remote records, whose quota it may have to return. */
static bool end_is_urgent(const struct fetch_part *part)
{
    if (process_closing(part->node->process) || !part->responded) return true;
    if (part->budget.remote_bytes > 0) return true;
    return part->slice != NULL && part->item_count > 0 && !part->findings.has_records;
}

void fetch_part_end(struct fetch_part *part, bool responded)
{
    part->responded = responded;
    if (is_home(part)) {
        end_here(part);
        return;
    }
    part->lends = part->lent_count > 0;
    part->end_message.open = on_end;
    if (end_is_urgent(part))
        shard_send(part->fetch->node->shard, part->node->shard, &part->end_message);
    else
        shard_send_without_waking(part->node->shard, &part->end_message);
}
