/* share_request.c - ShareFetch and ShareAcknowledge on the connection's shard: validation, the
 * session, and the phases (enum share_phase) in which the partitions' shards are visited. Records
 * are acquired only after the request's acknowledgements are persisted, which makes room for them.
 */
#include <stdlib.h>

#include "base/utf8.h"
#include "broker/partition_filter.h"
#include "broker/quota/quotas.h"
#include "broker/response_memory.h"
#include "broker/security/auth.h"
#include "broker/shard/shards.h"
#include "broker/share/share_inside.h"
#include "gen/share_acknowledge_request.h"
#include "net/subrequest.h"

#define MEMBER_ID_MAX 36u
#define NO_OWNER      UINT32_MAX

_Static_assert(NET_SHARDS_MAX <= 64, "a set of shards is one word");
_Static_assert(sizeof(struct share_acknowledge_request_acknowledgement_batch) ==
                   sizeof(struct share_fetch_request_acknowledgement_batch),
               "one layout");

/* ---- phases ---------------------------------------------------------------------------------- */

static void subrequest_hurried(struct request *request)
{
    share_visit_try(request->subrequest->context, true);
}

static void subrequest_received(struct shard *shard, struct request *request)
{
    request->hurry = subrequest_hurried;
    share_visit_start(request->subrequest->context);
}

static void subrequest_returned(struct subrequest *subrequest)
{
    struct share_visit *visit = subrequest->context;
    visit->work->failed |= subrequest->response == NULL || subrequest->request.arena.failed;
    subrequest_keep(subrequest);
    share_request_visited(visit);
}

static void visit_shard(struct share_work *work, uint32_t index)
{
    struct request *request = work->request;
    struct share_visit *visit = broker_array(request, 1, sizeof(*visit));
    bool local = index == request->shard->index;
    struct subrequest *subrequest =
        local || visit == NULL ? NULL : subrequest_new(request, request->shard->peers[index]);
    if (visit == NULL || (!local && subrequest == NULL)) {
        work->failed = true;
        return;
    }
    *visit = (struct share_visit){
        .work = work, .next = work->visits, .request = local ? request : &subrequest->request};
    work->visits = visit;
    work->pending++;
    if (local) {
        share_visit_start(visit);
        return;
    }
    subrequest->handle = subrequest_received;
    subrequest->done = subrequest_returned;
    subrequest->context = visit;
    subrequest_send(subrequest);
}

/* The shards that have acknowledgements, or else partitions to fetch. */
static uint64_t owners(const struct share_work *work, bool acks)
{
    uint64_t all = 0;
    for (uint32_t i = 0; i < work->item_count; i++) {
        const struct share_item *item = &work->items[i];
        if (acks ? item->acks.count > 0 : item->fetch && item->out.error_code == KAFKA_NONE)
            all |= UINT64_C(1) << item->owner;
    }
    return all;
}

/* The shard of the first available item in the rotation, as a set. */
static uint64_t next_to_poll(const struct share_work *work)
{
    for (uint64_t i = 0; i < work->item_count; i++) {
        const struct share_item *item = &work->items[(work->rotation + i) % work->item_count];
        if (item->available) return UINT64_C(1) << item->owner;
    }
    return 0;
}

/* Enter the phase after the one that has ended. Returns the shards to visit; none: respond. */
static uint64_t next_phase(struct share_work *work)
{
    if (work->failed || work->gone || work->records >= work->in->max_records ||
        work->bytes >= work->max_bytes)
        return 0;
    bool too_early = work->phase == SHARE_PHASE_SURVEY &&
                     !share_work_is_ready(work, io_now_ms(work->request->shard->io));
    uint64_t shards = work->contended && !too_early ? next_to_poll(work) : 0;
    if (shards != 0) {
        work->phase = SHARE_PHASE_POLL;
        return shards;
    }
    if (work->has_result || work->waited) return 0;
    shards = owners(work, false);
    work->contended = (shards & (shards - 1)) != 0;
    work->waited = !work->contended || work->phase != SHARE_PHASE_ACKNOWLEDGE;
    work->phase = work->waited ? SHARE_PHASE_WAIT : SHARE_PHASE_SURVEY;
    work->available_bytes = 0;
    return shards;
}

/* The partition that had the first choice of the limits comes last in the next fetch. Requests that
 * acquire nothing leave the order alone, so no pattern of requests can skip a partition's turn. */
static void end_turn(const struct share_work *work)
{
    for (uint64_t i = 0; work->records > 0 && i < work->item_count; i++) {
        const struct share_item *item = &work->items[(work->rotation + i) % work->item_count];
        if (item->out.acquired_records.count <= 0) continue;
        share_session_served(work, item->key);
        return;
    }
}

static void run_phases(struct share_work *work, uint64_t shards)
{
    const struct shard *home = work->request->shard;
    for (; shards != 0; shards = next_phase(work)) {
        work->visits = NULL;
        work->pending = 1;
        for (uint32_t i = 1; i <= home->count; i++) { /* This shard last: it may end the wait. */
            uint32_t index = (home->index + i) % home->count;
            if (shards >> index & 1) visit_shard(work, index);
        }
        /* Nothing follows the acknowledgements, unless the session is closed then. */
        if (work->request->api->key == API_SHARE_ACKNOWLEDGE && work->in->share_session_epoch != -1)
            request_applied(work->request);
        if (--work->pending > 0) return;
    }
    end_turn(work);
    if (work->in->share_session_epoch == -1) share_session_close(work);
    share_respond(work);
}

static void end_waits(struct share_work *work)
{
    if (work->phase != SHARE_PHASE_WAIT) return;
    for (struct share_visit *visit = work->visits; visit != NULL; visit = visit->next) {
        if (visit->returned) continue;
        if (visit->request->subrequest != NULL)
            subrequest_hurry(visit->request->subrequest);
        else
            share_visit_try(visit, true);
    }
}

static void release(struct share_work *work)
{
    end_waits(work);
    if (--work->pending == 0) run_phases(work, next_phase(work));
}

void share_request_visited(struct share_visit *visit)
{
    visit->returned = true;
    release(visit->work);
}

/* Acknowledgements are still completed. */
static void client_gone(struct request *request)
{
    struct share_work *work = request->parked;
    work->gone = true;
    work->pending++;
    release(work);
}

/* ---- items ----------------------------------------------------------------------------------- */

static void list_fetch_items(struct share_work *work)
{
    for (int32_t t = 0; t < work->in->topics.count; t++) {
        const struct share_fetch_request_fetch_topic *topic = &work->in->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++, work->item_count++) {
            const struct share_fetch_request_fetch_partition *in = &topic->partitions.items[p];
            if (work->items == NULL) continue;
            work->items[work->item_count].key =
                (struct share_key){topic->topic_id, in->partition_index};
            work->items[work->item_count].acks = (struct share_acks){
                in->acknowledgement_batches.items, in->acknowledgement_batches.count};
        }
    }
}

static void list_acknowledge_items(struct share_work *work)
{
    const struct share_acknowledge_request *message = work->request->message;
    for (int32_t t = 0; t < message->topics.count; t++) {
        const struct share_acknowledge_request_acknowledge_topic *topic = &message->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++, work->item_count++) {
            const struct share_acknowledge_request_acknowledge_partition *in =
                &topic->partitions.items[p];
            if (work->items == NULL) continue;
            work->items[work->item_count].key =
                (struct share_key){topic->topic_id, in->partition_index};
            work->items[work->item_count].acks = (struct share_acks){
                (void *)in->acknowledgement_batches.items, in->acknowledgement_batches.count};
        }
    }
}

/* The request's partitions, sorted and distinct. `list` only counts while there is no array.
 * Returns what is wrong, or NULL. */
static const char *collect_items(struct share_work *work, void (*list)(struct share_work *work))
{
    list(work);
    uint32_t count = work->item_count;
    if (count > SHARE_SESSION_PARTITIONS_MAX) return "The request has more than 32768 partitions.";
    struct share_item *items = work->items = broker_array(work->request, count, sizeof(*items)),
                      *last = NULL;
    work->item_count = 0;
    if (items == NULL) return NULL;
    list(work);
    qsort(items, count, sizeof(*items), share_key_compare);
    work->item_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (items[i].acks.count > 0 && work->in->share_session_epoch == 0 &&
            list == list_fetch_items)
            return "The first request of a share session cannot have acknowledgements.";
        if (last == NULL || share_key_compare(last, &items[i]) != 0) {
            last = &items[work->item_count++];
            *last = items[i];
            last->named = true;
        } else if (items[i].acks.count > 0) {
            if (last->acks.count > 0) return "A partition has two lists of acknowledgements.";
            last->acks = items[i].acks;
        }
    }
    return NULL;
}

static const char *collect_forgotten(const struct share_work *work, struct share_keys *out)
{
    const struct share_fetch_request_forgotten_topic *topics =
        work->in->forgotten_topics_data.items;
    size_t count = 0;
    for (int32_t t = 0; t < work->in->forgotten_topics_data.count; t++)
        count += (size_t)MAX(topics[t].partitions.count, 0);
    if (count > SHARE_SESSION_PARTITIONS_MAX)
        return "The request forgets more than 32768 partitions.";
    out->items = broker_array(work->request, count, sizeof(*out->items));
    if (out->items == NULL) return NULL;
    for (int32_t t = 0; t < work->in->forgotten_topics_data.count; t++)
        for (int32_t p = 0; p < topics[t].partitions.count; p++)
            out->items[out->count++] =
                (struct share_key){topics[t].topic_id, topics[t].partitions.items[p]};
    qsort(out->items, count, sizeof(*out->items), share_key_compare);
    return NULL;
}

static void add_session_items(struct share_work *work, struct share_keys keys)
{
    const struct share_item *named = work->items;
    uint32_t left = work->item_count, count = 0;
    struct share_item *items = broker_array(work->request, left + keys.count, sizeof(*items));
    if (items == NULL) return;
    for (uint32_t k = 0; k < keys.count || left > 0; count++) {
        int order = left > 0 ? -1 : 1;
        if (left > 0 && k < keys.count) order = share_key_compare(named, &keys.items[k]);
        if (order <= 0) items[count] = *named++;
        if (order >= 0) items[count].key = keys.items[k++];
        items[count].fetch = order >= 0;
        left -= order <= 0;
    }
    work->items = items;
    work->item_count = count;
}

static uint32_t position_after(const struct share_work *work, struct share_key key)
{
    uint32_t at = 0;
    while (at < work->item_count && share_key_compare(&work->items[at].key, &key) <= 0)
        at++;
    return at;
}

static void validate_item(const struct share_work *work, struct share_item *item)
{
    const struct node *node = node_of(work->request->shard);
    const struct image_topic *topic = image_topic_by_id(node->image, item->key.topic_id);
    int16_t error = KAFKA_NONE;
    item->owner = NO_OWNER;
    if (topic == NULL)
        error = KAFKA_UNKNOWN_TOPIC_ID;
    else if (!auth_allows(work->request, AUTH_READ, AUTH_TOPIC, topic->name))
        error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    else if (image_partition(topic, item->key.partition) == NULL)
        error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    else
        error = partition_filter_error(work->request, topic->name, item->key.partition);
    if (error == KAFKA_NONE) item->owner = shards_owner(node, topic->name, item->key.partition);
    if (item->fetch) item->out.error_code = error;
    if (item->acks.count <= 0 && work->request->api->key == API_SHARE_FETCH) return;
    if (topic != NULL &&
        !share_acks_valid(item->acks, work->in->is_renew_ack ? SHARE_ACK_RENEW : SHARE_ACK_REJECT))
        error = KAFKA_INVALID_REQUEST;
    item->out.acknowledge_error_code = error;
    if (error != KAFKA_NONE) item->acks.count = 0;
}

/* ---- the request ----------------------------------------------------------------------------- */

static const char *invalid_reason(const struct share_fetch_request *in)
{
    uint32_t at = 0;
    for (uint32_t i = 0; i < MEMBER_ID_MAX && at < in->member_id.size; i++)
        (void)utf8_next(in->member_id, &at);
    if (in->group_id.null) return "The group id is null.";
    if (at == 0 || at < in->member_id.size) return "The member id must have 1 to 36 characters.";
    if (in->max_records < 0) return "MaxRecords must not be negative.";
    if (in->is_renew_ack &&
        (in->max_bytes | in->min_bytes | in->max_records | in->max_wait_ms) != 0)
        return "With IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0.";
    return (uint8_t)in->share_acquire_mode > 1 ? "ShareAcquireMode must be 0 or 1." : NULL;
}

static void refuse_session(struct request *request)
{
    struct share_work *work = request->parked;
    shard_timer_cancel(&work->delay);
    share_refuse(
        request, KAFKA_SHARE_SESSION_LIMIT_REACHED,
        "The broker has no room for this share session; see group.share.max.share.sessions and dohle.memory.max.");
}

static void delay_ended(struct shard *shard, struct shard_timer *timer)
{
    refuse_session(container_of(timer, struct share_work, delay)->request);
}

static void execute(struct share_work *work, struct share_keys keys)
{
    struct request *request = work->request;
    struct node *node = node_of(request->shard);
    const struct share_fetch_request *in = work->in;
    if (keys.count > 0 && !in->is_renew_ack) {
        int64_t most = broker_setting_kept(node, &share_shard(node)->fetch_max_bytes);
        int64_t memory_bytes = response_memory_for_consumer(node);
        most = MIN(MIN(most, memory_bytes), in->max_bytes);
        work->max_bytes = quotas_fetch_max(node, request, (uint32_t)MAX(most, 0));
        most = MIN(in->min_bytes, work->max_bytes);
        work->wait.min_bytes = (uint64_t)MAX(most, 1);
        add_session_items(work, keys);
        work->rotation = position_after(work, work->served);
    }
    for (uint32_t i = 0; i < work->item_count; i++)
        validate_item(work, &work->items[i]);
    request->gone = client_gone;
    uint64_t shards = owners(work, true);
    run_phases(work, shards != 0 ? shards : next_phase(work));
}

static void start(struct request *request,
                  const struct share_fetch_request *in,
                  void (*list)(struct share_work *work))
{
    struct share_keys keys = {0};
    struct share_work *work = request_cursor(request, sizeof(*work));
    if (work == NULL) return;
    work->request = request;
    work->in = in;
    request->patience_ms = MAX(in->max_wait_ms, 0);
    work->wait.until_ms = io_now_ms(request->shard->io) + request->patience_ms;
    const char *invalid = invalid_reason(in);
    if (invalid == NULL) invalid = collect_items(work, list);
    if (invalid == NULL) invalid = collect_forgotten(work, &keys);
    enum kafka_error error =
        invalid != NULL ? KAFKA_INVALID_REQUEST : share_session_use(work, &keys);
    if (error == KAFKA_NONE) {
        execute(work, keys);
    } else if (error == KAFKA_SHARE_SESSION_LIMIT_REACHED) { /* Delayed: clients retry at once. */
        request->gone = refuse_session;
        shard_timer_init(&work->delay, delay_ended);
        shard_timer_set(request->shard, &work->delay, work->wait.until_ms);
    } else {
        share_refuse(request, error, invalid);
    }
}

const struct share_fetch_request *share_fetch_with_session(struct request *request)
{
    const struct share_fetch_request *in = request->message;
    struct share_work work = {.request = request, .in = in};
    struct share_keys keys = {0};
    if (in->share_session_epoch <= 0 || in->is_renew_ack || invalid_reason(in) != NULL ||
        collect_items(&work, list_fetch_items) != NULL || collect_forgotten(&work, &keys) != NULL ||
        !share_session_preview(&work, &keys))
        return in;
    add_session_items(&work, keys);
    struct share_fetch_request *out = broker_array(request, 1, sizeof(*out));
    struct share_fetch_request_fetch_topic *topics =
        broker_array(request, work.item_count, sizeof(*topics));
    struct share_fetch_request_fetch_partition *partitions =
        broker_array(request, work.item_count, sizeof(*partitions));
    if (request->arena.failed) return in;
    int32_t count = 0;
    for (uint32_t i = 0; i < work.item_count; i++) {
        struct share_key key = work.items[i].key;
        if (count == 0 || !uuid_equal(topics[count - 1].topic_id, key.topic_id))
            topics[count++] = (struct share_fetch_request_fetch_topic){
                .topic_id = key.topic_id, .partitions.items = &partitions[i]};
        partitions[i].partition_index = key.partition;
        topics[count - 1].partitions.count++;
    }
    *out = *in;
    out->topics.items = topics;
    out->topics.count = count;
    return out;
}

void handle_share_fetch(struct shard *shard, struct request *request)
{
    start(request, request->message, list_fetch_items);
}

void handle_share_acknowledge(struct shard *shard, struct request *request)
{
    const struct share_acknowledge_request *message = request->message;
    struct share_fetch_request *in = request_cursor(request, sizeof(*in));
    if (in == NULL) return;
    in->group_id = message->group_id;
    in->member_id = message->member_id;
    in->share_session_epoch = message->share_session_epoch;
    in->is_renew_ack = message->is_renew_ack;
    start(request, in, list_acknowledge_items);
}
