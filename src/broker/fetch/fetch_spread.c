/* fetch_spread.c - a Fetch whose partitions belong to several shards.
 *
 * Each shard gets a Fetch of its own partitions, without a session, and waits as for any client.
 * The first that answers hurries the others. They are given so few `min_bytes` that one of them
 * answers whenever there is enough in all: what they have told so far, and their share of what is
 * still missing (if each lacked a byte of its share, all would lack one of the whole). So nobody
 * wakes for nothing more than a few times, and the answer comes with the append that completes it.
 *
 * The limits of the whole are kept here: items are taken in their order as long as they fit, the
 * first with data always. Copied records are cut to fit, as one shard would have read them. A file
 * range that does not fit is left out, and the client asks for it again. If that would leave most
 * of the response unused, the shards read once more, with limits that fit together. */
#include "broker/fetch/fetch.h"
#include "broker/fetch/fetch_old.h"
#include "broker/fetch/fetch_session.h"
#include "broker/shard/shards.h"
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "net/subrequest.h"
#include "record/batch.h"

#define FETCH_SESSIONS_SINCE 7
#define ITEMS_PER_SLICE_UNIT 8u

struct fetch_spread {
    struct fetch *fetch;
    uint8_t *owners;                 /* By item. */
    struct subrequest **subrequests; /* By shard; NULL: none of its partitions. */
    struct fetch_request **messages; /* By shard; reused in every round. */
    int64_t *found;                  /* By shard: bytes that it had, of its last answer. */
    uint32_t used;                   /* Shards with items. */
    uint64_t unsplit;                /* One bit for each of them that has no message yet. */
    uint32_t out;
    int64_t until_ms;
    struct subrequest *first_home; /* Of this round: the one that nobody has hurried. */
    bool gone;
    bool narrowed; /* The limits of the partitions have been lowered to fit together. */
};

static uint32_t item_owner(const struct fetch *fetch, const struct fetch_item *item)
{
    const struct node *node = fetch->node;
    struct view name = item->wanted.name;
    if (fetch->by_topic_id) {
        const struct image_topic *topic = image_topic_by_id(node->image, item->wanted.topic_id);
        if (topic == NULL) return node->index;
        name = topic->name;
    }
    return shards_owner(node, name, item->wanted.partition);
}

bool fetch_is_spread(const struct fetch *fetch)
{
    if (fetch->node->count == 1) return false;
    for (uint32_t i = 0; i < fetch->item_count; i++)
        if (item_owner(fetch, &fetch->items[i]) != fetch->node->index) return true;
    return false;
}

/* ---- out ------------------------------------------------------------------------------------- */

static void partition_of(const struct fetch_wanted *wanted,
                         struct fetch_request_fetch_topic *topic,
                         struct fetch_request_fetch_partition *part)
{
    wire_struct_defaults(&wire_fetch_request_fetch_topic_shape, topic);
    wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, part);
    topic->topic = wanted->name;
    topic->topic_id = wanted->topic_id;
    topic->partitions.items = part;
    topic->partitions.count = 1;
    part->partition = wanted->partition;
    part->partition_max_bytes = wanted->max_bytes;
    part->fetch_offset = wanted->fetch_offset;
    part->log_start_offset = wanted->log_start_offset;
    part->current_leader_epoch = wanted->leader_epoch;
    part->last_fetched_epoch = wanted->last_fetched_epoch;
}

/* The Fetch of one shard's items. NULL: no memory. */
static struct fetch_request *message_of(struct fetch_spread *spread, uint32_t shard)
{
    struct fetch *fetch = spread->fetch;
    struct request *request = fetch->request;
    uint32_t count = 0;
    for (uint32_t i = 0; i < fetch->item_count; i++)
        count += spread->owners[i] == shard;
    struct fetch_request *message = broker_array(request, 1, sizeof(*message));
    struct fetch_request_fetch_topic *topics = broker_array(request, count, sizeof(*topics));
    struct fetch_request_fetch_partition *parts = broker_array(request, count, sizeof(*parts));
    if (message == NULL || topics == NULL || parts == NULL) return NULL;
    *message = *(const struct fetch_request *)request->message;
    message->session_id = 0;
    message->session_epoch = -1;
    /* Records that are cut off later must not use up the room of the shard's next partitions. */
    message->max_bytes = (int32_t)MIN(fetch->max_bytes + FETCH_COPY_BYTES, (uint32_t)INT32_MAX);
    message->forgotten_topics_data.count = 0;
    message->topics.items = topics;
    message->topics.count = 0;
    for (uint32_t i = 0; i < fetch->item_count; i++)
        if (spread->owners[i] == shard) {
            int32_t at = message->topics.count++;
            partition_of(&fetch->items[i].wanted, &topics[at], &parts[at]);
            parts[at].partition_max_bytes =
                MIN(parts[at].partition_max_bytes, (int32_t)fetch->max_bytes);
        }
    return message;
}

static void subrequests_end(struct fetch_spread *spread, struct subrequest **subrequests)
{
    for (uint32_t i = 0; i < spread->fetch->node->count; i++) {
        subrequest_end(subrequests[i]);
        subrequests[i] = NULL;
    }
}

static void spread_home(struct subrequest *subrequest);

/* Bytes of this shard that make an answer. */
static int64_t share_of(const struct fetch_spread *spread, uint32_t shard)
{
    int64_t missing = spread->fetch->min_bytes;
    for (uint32_t i = 0; i < spread->fetch->node->count; i++)
        missing -= spread->found[i];
    if (missing <= 0) return 0;
    return spread->found[shard] + (missing + spread->used - 1) / spread->used;
}

/* One round. False: no memory. */
static bool spread_round(struct fetch_spread *spread)
{
    struct fetch *fetch = spread->fetch;
    struct node *node = fetch->node;
    int64_t wait_ms = MAX(0, spread->until_ms - io_now_ms(node->io));
    struct subrequest **subrequests = spread->subrequests;
    for (uint32_t i = 0; i < node->count; i++) {
        struct fetch_request *message = spread->messages[i];
        if (message == NULL) continue;
        subrequests[i] = subrequest_new(fetch->request, node->process->peers[i]->shard);
        if (subrequests[i] == NULL) return false;
        message->min_bytes = (int32_t)share_of(spread, i);
        message->max_wait_ms = (int32_t)wait_ms;
        subrequests[i]->request.message = message;
        subrequests[i]->handle = handle_fetch;
        subrequests[i]->done = spread_home;
        subrequests[i]->context = spread;
    }
    for (uint32_t i = 0; i < node->count; i++)
        if (subrequests[i] != NULL) spread->out++;
    for (uint32_t i = 0; i < node->count; i++)
        if (subrequests[i] != NULL) subrequest_send(subrequests[i]);
    return true;
}

/* ---- home ------------------------------------------------------------------------------------ */

struct told_at {
    int32_t topic, part;
};

static const struct fetch_response_partition_data *told_next(const struct fetch_response *from,
                                                             struct told_at *at)
{
    while (at->topic < from->responses.count) {
        const struct fetch_response_fetchable_topic_response *topic =
            &from->responses.items[at->topic];
        if (at->part < topic->partitions.count) return &topic->partitions.items[at->part++];
        at->topic++;
        at->part = 0;
    }
    return NULL;
}

/* Give each item what its shard has told of it. False: the answers do not fit. */
static bool items_told(struct fetch_spread *spread)
{
    struct fetch *fetch = spread->fetch;
    struct told_at at[NET_SHARDS_MAX];
    memset(at, 0, sizeof(at));
    for (uint32_t i = 0; i < fetch->item_count; i++) {
        struct fetch_item *item = &fetch->items[i];
        item->subrequest = spread->subrequests[spread->owners[i]];
        item->told = told_next(item->subrequest->response, &at[spread->owners[i]]);
        if (item->told == NULL || item->told->partition_index != item->wanted.partition)
            return false;
        item->error = item->told->error_code;
        item->high_watermark = item->told->high_watermark;
        item->last_stable = item->told->last_stable_offset;
        item->log_start = item->told->log_start_offset;
        item->diverging = item->told->diverging_epoch.epoch >= 0;
        item->read_replica = item->told->preferred_read_replica;
        item->range.size_bytes = item->told->records.size;
        item->range.offset_next = INT64_MAX;
    }
    return true;
}

/* Is there a reason to answer now? Also: how many bytes each shard has. */
static bool spread_enough(struct fetch_spread *spread)
{
    struct fetch *fetch = spread->fetch;
    int64_t total = 0;
    bool answer = fetch->item_count == 0;
    memset(spread->found, 0, fetch->node->count * sizeof(spread->found[0]));
    for (uint32_t i = 0; i < fetch->item_count; i++) {
        const struct fetch_item *item = &fetch->items[i];
        if (item->error != KAFKA_NONE || item->diverging || item->read_replica >= 0) answer = true;
        spread->found[spread->owners[i]] += item->range.size_bytes;
        total += item->range.size_bytes;
    }
    /* A shard with remote records answers at once, and would do so in every further round. */
    for (uint32_t i = 0; fetch->node->tier != NULL && i < fetch->node->count; i++)
        if (spread->subrequests[i] == spread->first_home &&
            spread->found[i] < spread->messages[i]->min_bytes)
            answer = true;
    return answer || total >= (int64_t)fetch->min_bytes ||
           spread->until_ms <= io_now_ms(fetch->node->io);
}

/* Keep the whole batches that fit in `max_bytes`, which is less than the item has. */
static void item_cut(struct fetch_item *item, uint32_t max_bytes)
{
    item->range.size_bytes = 0;
    if (item->told->records.external) return;
    struct batch_scan scan = batch_scan_of(item->told->records);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        item->range.offset_next = header.base_offset;
        if (scan.at > max_bytes) return;
        item->range.size_bytes = scan.at;
    }
}

/* Each shard has let its first batch exceed the limits; only the first of all may. */
static void items_limit(struct fetch *fetch)
{
    uint32_t left = fetch->max_bytes;
    bool first = true;
    for (uint32_t i = 0; i < fetch->item_count; i++) {
        struct fetch_item *item = &fetch->items[i];
        if (item->range.size_bytes == 0) continue;
        uint32_t max_bytes = left;
        if (!fetch_is_old(fetch->request)) /* Conversion may have enlarged the records. */
            max_bytes = MIN(left, (uint32_t)MAX(item->wanted.max_bytes, 0));
        if (!first && item->range.size_bytes > max_bytes) item_cut(item, max_bytes);
        first = false;
        left -= MIN(left, item->range.size_bytes);
    }
}

/* Whether items_limit() has left a file range out of a response that is less than half full. A busy
 * partition behind one with a trickle of records would otherwise never be served. */
static bool items_starved(const struct fetch *fetch)
{
    uint64_t kept = 0;
    bool left_out = false;
    for (uint32_t i = 0; i < fetch->item_count; i++) {
        const struct fetch_item *item = &fetch->items[i];
        kept += item->range.size_bytes;
        left_out |= item->told->records.external && item->range.size_bytes == 0;
    }
    return left_out && kept < fetch->max_bytes / 2;
}

/* Limit each partition to what the ones before it leave, for a last round that does not wait. */
static void spread_narrow(struct fetch_spread *spread)
{
    const struct fetch *fetch = spread->fetch;
    int32_t next[NET_SHARDS_MAX] = {0};
    uint32_t left = fetch->max_bytes;
    for (uint32_t i = 0; i < fetch->item_count; i++) {
        uint32_t owner = spread->owners[i];
        struct fetch_request_fetch_partition *part =
            spread->messages[owner]->topics.items[next[owner]++].partitions.items;
        uint32_t bytes = MIN(fetch->items[i].told->records.size, left);
        part->partition_max_bytes = MIN(part->partition_max_bytes, (int32_t)bytes);
        left -= bytes;
    }
    spread->narrowed = true;
    spread->until_ms = 0;
}

static void spread_fail(struct fetch_spread *spread, const char *why)
{
    struct fetch *fetch = spread->fetch;
    struct request *request = fetch->request;
    struct subrequest *subrequests[NET_SHARDS_MAX];
    uint32_t count = fetch->node->count;
    memcpy(subrequests, spread->subrequests, count * sizeof(subrequests[0]));
    fetch_session_release(&fetch->node->fetches->sessions, fetch->session);
    if (spread->gone)
        request_finish(request);
    else
        request_close(request, why);
    for (uint32_t i = 0; i < count; i++)
        subrequest_end(subrequests[i]);
}

static void spread_answer(struct fetch_spread *spread)
{
    struct subrequest *subrequests[NET_SHARDS_MAX];
    uint32_t count = spread->fetch->node->count;
    memcpy(subrequests, spread->subrequests, count * sizeof(subrequests[0]));
    fetch_answer(spread->fetch); /* The spread is gone with it. */
    for (uint32_t i = 0; i < count; i++)
        subrequest_end(subrequests[i]);
}

static void spread_done(struct fetch_spread *spread)
{
    const char *why = NULL;
    for (uint32_t i = 0; i < spread->fetch->node->count; i++)
        if (spread->subrequests[i] != NULL && spread->subrequests[i]->response == NULL)
            why = "a cross-shard Fetch failed";
    if (spread->gone || why != NULL) {
        spread_fail(spread, why);
        return;
    }
    if (!items_told(spread)) {
        spread_fail(spread, "a cross-shard Fetch response does not match its request");
        return;
    }
    if (spread_enough(spread)) {
        items_limit(spread->fetch);
        if (spread->narrowed || !items_starved(spread->fetch)) {
            spread_answer(spread);
            return;
        }
        spread_narrow(spread);
    }
    subrequests_end(spread, spread->subrequests);
    if (!spread_round(spread)) spread_fail(spread, "not enough memory for a Fetch request");
}

static void spread_home(struct subrequest *subrequest)
{
    struct fetch_spread *spread = subrequest->context;
    assert(spread->out > 0);
    if (spread->out == spread->used) spread->first_home = subrequest;
    if (--spread->out == 0) {
        spread_done(spread);
        return;
    }
    for (uint32_t i = 0; i < spread->fetch->node->count; i++)
        if (spread->subrequests[i] != NULL) subrequest_hurry(spread->subrequests[i]);
}

static void spread_gone(struct request *request)
{
    struct fetch *fetch = request->parked;
    struct fetch_spread *spread = fetch->spread;
    spread->gone = true;
    for (uint32_t i = 0; i < fetch->node->count; i++)
        if (spread->subrequests[i] != NULL) subrequest_cancel(spread->subrequests[i]);
}

/* Build one shard's message after another, then start the first round. */
static void spread_split(struct request *request)
{
    struct fetch *fetch = request->parked;
    struct fetch_spread *spread = fetch->spread;
    for (; spread->unsplit != 0; spread->unsplit &= spread->unsplit - 1) {
        if (request_yield_if_due(request, spread_split)) return;
        uint32_t shard = (uint32_t)__builtin_ctzll(spread->unsplit);
        spread->messages[shard] = message_of(spread, shard);
        slice_spend(request->shard, fetch->item_count / ITEMS_PER_SLICE_UNIT);
    }
    request->gone = spread_gone;
    if (request->arena.failed || !spread_round(spread))
        spread_fail(spread, "not enough memory for a Fetch request");
}

void fetch_spread_start(struct fetch *fetch, int32_t max_wait_ms)
{
    struct request *request = fetch->request;
    uint32_t count = fetch->node->count;
    struct fetch_spread *spread = broker_array(request, 1, sizeof(*spread));
    if (spread != NULL) {
        spread->owners = broker_array(request, fetch->item_count, 1);
        spread->subrequests = broker_array(request, count, sizeof(spread->subrequests[0]));
        spread->messages = broker_array(request, count, sizeof(spread->messages[0]));
        spread->found = broker_array(request, count, sizeof(spread->found[0]));
    }
    if (spread == NULL || spread->owners == NULL || spread->subrequests == NULL ||
        spread->messages == NULL || spread->found == NULL) {
        fetch_session_release(&fetch->node->fetches->sessions, fetch->session);
        request_close(request, "not enough memory for a Fetch request");
        return;
    }
    uint64_t seen = 0;
    for (uint32_t i = 0; i < fetch->item_count; i++) {
        spread->owners[i] = (uint8_t)item_owner(fetch, &fetch->items[i]);
        seen |= (uint64_t)1 << spread->owners[i];
    }
    spread->used = (uint32_t)__builtin_popcountll(seen);
    spread->unsplit = seen;
    spread->fetch = fetch;
    spread->until_ms = io_now_ms(fetch->node->io) + MAX(max_wait_ms, 0);
    fetch->spread = spread;
    request->parked = fetch;
    request->gone = fetch_gone;
    request->patience_ms = MAX(max_wait_ms, 0);
    slice_spend(request->shard, fetch->item_count / ITEMS_PER_SLICE_UNIT);
    spread_split(request);
}
