/* spread_split.c - a message split into one for each shard, and their answers joined.
 *
 * The generated structs' arrays are all alike (`items`, `count`); which ones, and of what size, the
 * rule says. A shard's message has its items in the order of the request, and so has its answer:
 * walking over the request again and taking the next item of the owner's answer gives the order
 * back. A shard that leaves an item out (a group, or a partition in ListOffsets, that is named
 * twice) leaves it out of the whole.
 */
#include "broker/shard/log_dirs.h"
#include "broker/shard/shards.h"
#include "broker/shard/spread_inside.h"
#include "gen/alter_replica_log_dirs_response.h"
#include "gen/describe_log_dirs_response.h"
#include "gen/list_groups_response.h"
#include "gen/list_transactions_response.h"
#include "gen/produce_response.h"
#include "gen/write_txn_markers_response.h"
#include "net/connection/connection.h"

/* Any array of a generated struct. */
struct array {
    uint8_t *items;
    int32_t count;
};

static struct array array_get(const void *in, uint32_t at)
{
    struct array array;
    memcpy(&array, (const uint8_t *)in + at, sizeof(array));
    array.count = MAX(array.count, 0);
    return array;
}

/* The count of a null array (-1) is only set by who has items. */
static void array_set(void *in, uint32_t at, struct array array)
{
    memcpy((uint8_t *)in + at, &array.items, sizeof(array.items));
    memcpy((uint8_t *)in + at + offsetof(struct array, count), &array.count, sizeof(array.count));
}

static void *element(const struct array *array, const struct spread_array *what, int32_t i)
{
    return array->items + (size_t)i * what->size_bytes;
}

static struct view key_of(const void *item, const struct spread_array *what)
{
    struct view key;
    memcpy(&key, (const uint8_t *)item + what->key, sizeof(key));
    return key;
}

/* A copy of the message in the request's arena, with an empty array of the same room. */
static void *message_copy(struct request *request, const struct spread_array *what)
{
    uint32_t size_bytes = request->api->request->size_bytes;
    struct array all = array_get(request->message, what->at);
    uint8_t *copy = broker_array(request, 1, size_bytes);
    if (copy == NULL) return NULL;
    memcpy(copy, request->message, size_bytes);
    all.items = broker_array(request, (size_t)MAX(all.count, 1), what->size_bytes);
    all.count = 0;
    array_set(copy, what->at, all);
    return all.items == NULL ? NULL : copy;
}

/* One more element at the end of a message's array, which has room. */
static uint8_t *message_push(void *message, const struct spread_array *what, const void *item)
{
    struct array array = array_get(message, what->at);
    uint8_t *place = element(&array, what, array.count);
    memcpy(place, item, what->size_bytes);
    array.count++;
    array_set(message, what->at, array);
    return place;
}

/* Start to route `count` items. NULL: no memory, and the request has been closed. */
static struct spread *route_begin(struct request *request,
                                  const struct spread_rule *rule,
                                  size_t count)
{
    struct spread *spread = spread_new(request, rule);
    if (spread != NULL) {
        spread->owners = arena_take(&request->arena, count);
        spread->messages = broker_array(request, request->shard->count, sizeof(void *));
    }
    if (spread == NULL || request->arena.failed) {
        spread_refuse(spread, request);
        return NULL;
    }
    spread->item_count = count;
    request->parked = spread;
    request->gone = request_finish;
    return spread;
}

/* Record the owner of the next item, which was found by hashing `name`. */
static void route_item(struct spread *spread, uint32_t owner, struct view name)
{
    _Static_assert(NET_SHARDS_MAX <= 64, "owner_set has one bit per shard");
    spread->owners[spread->item_next++] = (uint8_t)owner;
    spread->owner_set |= (uint64_t)1 << owner;
    if (spread->item_next % 8 == 0 || name.size > 512)
        slice_spend(spread->request->shard, 1 + name.size / 512);
}

/* A later Produce request of the connection must not overtake one that yields here. */
static bool route_yield(struct request *request, void (*resume)(struct request *request))
{
    if (!request_yield_if_due(request, resume)) return false;
    request->exclusive = true;
    return true;
}

static void route_send(struct request *request)
{
    struct spread *spread = request->parked;
    bool added = !request->arena.failed;
    for (uint32_t i = 0; added && i < spread->node->count; i++)
        if (spread->messages[i] != NULL) added = spread_add(spread, i, spread->messages[i]);
    if (added)
        spread_send(spread);
    else
        spread_refuse(spread, request);
}

/* All owners are known. `split` fills spread->messages, on any thread, or fails the arena. */
static void route_end(struct spread *spread, void (*split)(struct request *request))
{
    struct request *request = spread->request;
    if ((spread->owner_set & (spread->owner_set - 1)) != 0) {
        spread_note_owner(request, CONNECTION_SEVERAL_OWNERS);
        bool large = request->arena.used_bytes * spread->node->count > SPREAD_INLINE_BYTES;
        request_offload(request, large, split, route_send);
        return;
    }
    request->parked = NULL;
    request->gone = NULL;
    uint32_t owner = spread->item_count > 0 ? spread->owners[0] : spread->node->index;
    spread_note_owner(request, owner);
    spread_whole(request, owner);
}

/* A copy of the first response in hand, as the frame of the joined one. */
static uint8_t *response_frame(struct spread *spread)
{
    uint32_t size_bytes = spread->request->api->response->size_bytes;
    uint8_t *frame = broker_array(spread->request, 1, size_bytes);
    for (uint32_t i = 0; frame != NULL && i < spread->node->count; i++) {
        if (spread->subrequests[i] == NULL) continue;
        memcpy(frame, spread->subrequests[i]->response, size_bytes);
        break;
    }
    return frame;
}

/* ---- keys ------------------------------------------------------------------------------------ */

static void *join_keys(struct spread *spread)
{
    const struct spread_rule *rule = spread->rule;
    struct array asked = array_get(spread->request->message, rule->request.at);
    uint8_t *frame = response_frame(spread);
    int32_t *taken = broker_array(spread->request, spread->node->count, sizeof(*taken));
    struct array all = {
        broker_array(spread->request, (size_t)asked.count, rule->response.size_bytes), 0};
    if (frame == NULL || taken == NULL || all.items == NULL) return NULL;
    for (int32_t i = 0; i < asked.count; i++) {
        uint8_t owner = spread->owners[i];
        struct array from = array_get(spread->subrequests[owner]->response, rule->response.at);
        if (taken[owner] == from.count) continue;
        const void *next = element(&from, &rule->response, taken[owner]);
        if (!view_equal(key_of(next, &rule->response),
                        key_of(element(&asked, &rule->request, i), &rule->request)))
            continue;
        taken[owner]++;
        memcpy(element(&all, &rule->response, all.count++), next, rule->response.size_bytes);
    }
    array_set(frame, rule->response.at, all);
    return frame;
}

static void keys_split(struct request *request)
{
    struct spread *spread = request->parked;
    const struct spread_array *what = &spread->rule->request;
    struct array keys = array_get(request->message, what->at);
    for (int32_t i = 0; i < keys.count; i++) {
        void **message = &spread->messages[spread->owners[i]];
        if (*message == NULL) *message = message_copy(request, what);
        if (*message == NULL) return;
        (void)message_push(*message, what, element(&keys, what, i));
    }
}

static void keys_route(struct request *request)
{
    struct spread *spread = request->parked;
    const struct spread_array *what = &spread->rule->request;
    struct array keys = array_get(request->message, what->at);
    while (spread->item_next < spread->item_count) {
        if (route_yield(request, keys_route)) return;
        struct view group = key_of(element(&keys, what, (int32_t)spread->item_next), what);
        route_item(spread, shards_key_owner(spread->node, spread->rule->coordinator_topic, group),
                   group);
    }
    route_end(spread, keys_split);
}

void spread_keys(struct request *request, const struct spread_rule *rule)
{
    struct array keys = array_get(request->message, rule->request.at);
    struct spread *spread = route_begin(request, rule, (size_t)keys.count);
    if (spread == NULL) return;
    spread->join = join_keys;
    keys_route(request);
}

/* ---- topics ---------------------------------------------------------------------------------- */

static size_t parts_count(const struct spread_rule *rule, const struct array *topics)
{
    size_t count = 0;
    for (int32_t t = 0; t < topics->count; t++)
        count += (size_t)array_get(element(topics, &rule->request, t), rule->parts.at).count;
    return count;
}

/* A topic's name, also if the request has its id. The null view: unknown. */
static struct view topic_name(const struct request *request,
                              const struct spread_rule *rule,
                              const void *topic)
{
    if (request->version < rule->by_id_since) return key_of(topic, &rule->request);
    struct uuid id;
    memcpy(&id, (const uint8_t *)topic + rule->topic_id, sizeof(id));
    const struct image_topic *known = image_topic_by_id(node_of(request->shard)->image, id);
    return known == NULL ? VIEW_NULL : known->name;
}

/* The message that a shard gets, its topic that is being filled, and which of the request's it is.
 */
struct topics_side {
    void *message;
    uint8_t *topic;
    int32_t topic_index;
};

static uint8_t *side_topic(struct spread *spread,
                           struct topics_side *side,
                           const void *topic,
                           int32_t topic_index)
{
    struct request *request = spread->request;
    const struct spread_rule *rule = spread->rule;
    if (side->topic != NULL && side->topic_index == topic_index) return side->topic;
    struct array parts = array_get(topic, rule->parts.at);
    side->topic = message_push(side->message, &rule->request, topic);
    side->topic_index = topic_index;
    parts.items = broker_array(request, (size_t)MAX(parts.count, 1), rule->parts.size_bytes);
    parts.count = 0;
    array_set(side->topic, rule->parts.at, parts);
    return parts.items == NULL ? NULL : side->topic;
}

static void topics_split(struct request *request)
{
    struct spread *spread = request->parked;
    const struct spread_rule *rule = spread->rule;
    struct array topics = array_get(request->message, rule->request.at);
    struct topics_side *sides = broker_array(request, spread->node->count, sizeof(*sides));
    const uint8_t *owner = spread->owners;
    if (sides == NULL) return;
    for (int32_t t = 0; t < topics.count; t++) {
        const void *topic = element(&topics, &rule->request, t);
        struct array parts = array_get(topic, rule->parts.at);
        for (int32_t p = 0; p < parts.count; p++, owner++) {
            struct topics_side *side = &sides[*owner];
            if (side->message == NULL)
                side->message = spread->messages[*owner] = message_copy(request, &rule->request);
            uint8_t *place = side->message != NULL ? side_topic(spread, side, topic, t) : NULL;
            if (place == NULL) return;
            (void)message_push(place, &rule->parts, element(&parts, &rule->parts, p));
        }
    }
}

/* How far a shard's answer has been taken over. */
struct topics_taken {
    int32_t topic, part;
    int32_t topic_index; /* Of the request, that `topic` answers. */
};

static int32_t part_of(const uint8_t *item, const struct spread_array *what)
{
    int32_t part;
    memcpy(&part, item + what->key, sizeof(part));
    return part;
}

/* This shard's next answer of the request's topic `t`, if it is of this partition; NULL: it left
 * the partition out. */
static const uint8_t *taken_next(struct spread *spread,
                                 struct topics_taken *taken,
                                 const struct subrequest *subrequest,
                                 int32_t t,
                                 int32_t part)
{
    const struct spread_rule *rule = spread->rule;
    struct array topics = array_get(subrequest->response, rule->response.at);
    if (taken->topic_index != t) {
        taken->topic += taken->topic_index >= 0;
        taken->topic_index = t;
        taken->part = 0;
    }
    if (taken->topic >= topics.count) return NULL;
    struct array parts =
        array_get(element(&topics, &rule->response, taken->topic), rule->answers.at);
    if (taken->part >= parts.count) return NULL;
    const uint8_t *next = element(&parts, &rule->answers, taken->part);
    if (part_of(next, &rule->answers) != part) return NULL;
    taken->part++;
    return next;
}

/* The answered topic that `taken` stands in. */
static const void *taken_topic(const struct spread *spread,
                               const struct topics_taken *taken,
                               const struct subrequest *subrequest)
{
    struct array topics = array_get(subrequest->response, spread->rule->response.at);
    return element(&topics, &spread->rule->response, taken->topic);
}

static bool join_topic(struct spread *spread,
                       struct topics_taken *taken,
                       int32_t t,
                       const uint8_t **owner,
                       struct array *all)
{
    const struct spread_rule *rule = spread->rule;
    struct array asked = array_get(spread->request->message, rule->request.at);
    struct array parts = array_get(element(&asked, &rule->request, t), rule->parts.at);
    uint8_t *out = element(all, &rule->response, all->count);
    struct array answers = {
        broker_array(spread->request, (size_t)MAX(parts.count, 1), rule->answers.size_bytes), 0};
    if (answers.items == NULL) return false;
    for (int32_t p = 0; p < parts.count; p++, ++*owner) {
        const struct subrequest *subrequest = spread->subrequests[**owner];
        int32_t part = part_of(element(&parts, &rule->parts, p), &rule->parts);
        const uint8_t *next = taken_next(spread, &taken[**owner], subrequest, t, part);
        if (next == NULL) continue; /* Named twice, and told once. */
        if (answers.count == 0) {
            memcpy(out, taken_topic(spread, &taken[**owner], subrequest),
                   rule->response.size_bytes);
            all->count++;
        }
        memcpy(element(&answers, &rule->answers, answers.count++), next, rule->answers.size_bytes);
    }
    if (parts.count == 0) { /* Asked of nobody: its name is all there is to say. */
        struct view name = key_of(element(&asked, &rule->request, t), &rule->request);
        memcpy(out + rule->response.key, &name, sizeof(name));
        if (spread->request->api->key == API_PRODUCE)
            memcpy(out + offsetof(struct produce_response_topic_produce_response, topic_id),
                   (const uint8_t *)element(&asked, &rule->request, t) + rule->topic_id,
                   sizeof(struct uuid));
        all->count++;
    }
    array_set(out, rule->answers.at, answers);
    return true;
}

static bool add_leader_endpoint(struct request *request,
                                struct produce_response *all,
                                const struct produce_response_node_endpoint *endpoint)
{
    size_t count = (size_t)all->node_endpoints.count;
    for (size_t i = 0; i < count; i++)
        if (all->node_endpoints.items[i].node_id == endpoint->node_id) return true;
    struct produce_response_node_endpoint *items = broker_array(request, count + 1, sizeof(*items));
    if (items == NULL) return false;
    if (count > 0) memcpy(items, all->node_endpoints.items, count * sizeof(*items));
    items[all->node_endpoints.count++] = *endpoint;
    all->node_endpoints.items = items;
    return true;
}

/* Each shard names the leaders of its own partitions (KIP-951). False: no memory. */
static bool join_leader_endpoints(struct spread *spread, struct produce_response *all)
{
    for (uint32_t i = 0; i < spread->node->count; i++) {
        const struct produce_response *part =
            spread->subrequests[i] == NULL ? NULL : spread->subrequests[i]->response;
        for (int32_t e = 0; part != NULL && e < part->node_endpoints.count; e++)
            if (!add_leader_endpoint(spread->request, all, &part->node_endpoints.items[e]))
                return false;
    }
    return true;
}

static void *join_topics(struct spread *spread)
{
    const struct spread_rule *rule = spread->rule;
    struct request *request = spread->request;
    struct array asked = array_get(request->message, rule->request.at);
    uint8_t *frame = response_frame(spread);
    struct topics_taken *taken = broker_array(request, spread->node->count, sizeof(*taken));
    struct array all = {broker_array(request, (size_t)asked.count, rule->response.size_bytes), 0};
    const uint8_t *owner = spread->owners;
    if (frame == NULL || taken == NULL || all.items == NULL) return NULL;
    for (uint32_t i = 0; i < spread->node->count; i++)
        taken[i].topic_index = -1;
    for (int32_t t = 0; t < asked.count; t++)
        if (!join_topic(spread, taken, t, &owner, &all)) return NULL;
    if (request->api->key == API_PRODUCE && !join_leader_endpoints(spread, (void *)frame))
        return NULL;
    array_set(frame, rule->response.at, all);
    return frame;
}

static void topics_route(struct request *request)
{
    struct spread *spread = request->parked;
    const struct spread_rule *rule = spread->rule;
    const struct node *node = spread->node;
    struct array topics = array_get(request->message, rule->request.at);
    for (; spread->item_next < spread->item_count; spread->topic_next++) {
        const void *topic = element(&topics, &rule->request, spread->topic_next);
        struct array parts = array_get(topic, rule->parts.at);
        if (parts.count == 0) continue;
        struct view name = topic_name(request, rule, topic);
        for (; spread->partition_next < parts.count; spread->partition_next++) {
            if (route_yield(request, topics_route)) return;
            int32_t index =
                part_of(element(&parts, &rule->parts, spread->partition_next), &rule->parts);
            route_item(spread, name.null ? node->index : shards_owner(node, name, index), name);
        }
        spread->partition_next = 0;
    }
    route_end(spread, topics_split);
}

/* Most Produce requests have one partition, which needs no state for routing. */
static void route_single(struct request *request, const struct spread_rule *rule, const void *topic)
{
    const struct node *node = node_of(request->shard);
    struct view name = topic_name(request, rule, topic);
    int32_t index = part_of(array_get(topic, rule->parts.at).items, &rule->parts);
    uint32_t owner = name.null ? node->index : shards_owner(node, name, index);
    spread_note_owner(request, owner);
    spread_whole(request, owner);
}

void spread_topics(struct request *request, const struct spread_rule *rule)
{
    struct array topics = array_get(request->message, rule->request.at);
    size_t count = parts_count(rule, &topics);
    if (topics.count == 1 && count == 1) {
        route_single(request, rule, topics.items);
        return;
    }
    struct spread *spread = route_begin(request, rule, count);
    if (spread == NULL) return;
    spread->join = join_topics;
    topics_route(request);
}

/* ---- every shard's part ---------------------------------------------------------------------- */

/* All shards' elements one after the other; the array is at the same place in each response. */
static bool concatenate(struct spread *spread, const struct spread_array *what, void *frame)
{
    struct array all = {NULL, 0};
    size_t count = 0;
    for (uint32_t i = 0; i < spread->node->count; i++)
        count += (size_t)array_get(spread->subrequests[i]->response, what->at).count;
    all.items = broker_array(spread->request, MAX(count, 1), what->size_bytes);
    if (all.items == NULL) return false;
    for (uint32_t i = 0; i < spread->node->count; i++) {
        struct array from = array_get(spread->subrequests[i]->response, what->at);
        if (from.count == 0) continue;
        memcpy(element(&all, what, all.count), from.items, (size_t)from.count * what->size_bytes);
        all.count += from.count;
    }
    array_set(frame, what->at, all);
    return true;
}

/* One shard's error fails the whole: a list that lacks some would pass for a complete one. */
static void *join_listing(struct spread *spread, size_t error_at)
{
    for (uint32_t i = 0; i < spread->node->count; i++) {
        uint8_t *one = spread->subrequests[i]->response;
        int16_t error;
        memcpy(&error, one + error_at, sizeof(error));
        if (error == KAFKA_NONE) continue;
        array_set(one, spread->rule->response.at, (struct array){NULL, 0});
        return one;
    }
    uint8_t *frame = response_frame(spread);
    return frame != NULL && concatenate(spread, &spread->rule->response, frame) ? frame : NULL;
}

void *spread_join_list(struct spread *spread)
{
    return join_listing(spread, offsetof(struct list_groups_response, error_code));
}

void *spread_join_transactions(struct spread *spread)
{
    return join_listing(spread, offsetof(struct list_transactions_response, error_code));
}

static void marker_errors_copy(
    const struct write_txn_markers_response_writable_txn_marker_result *from,
    struct write_txn_markers_response_writable_txn_marker_result *to)
{
    for (int32_t t = 0; t < from->topics.count; t++)
        for (int32_t p = 0; p < from->topics.items[t].partitions.count; p++)
            if (from->topics.items[t].partitions.items[p].error_code != KAFKA_NONE)
                to->topics.items[t].partitions.items[p] = from->topics.items[t].partitions.items[p];
}

/* Every shard reports all partitions in the same order, and errors only for its own. */
void *spread_join_markers(struct spread *spread)
{
    struct write_txn_markers_response *all = spread->subrequests[0]->response;
    for (uint32_t i = 1; i < spread->node->count; i++) {
        const struct write_txn_markers_response *one = spread->subrequests[i]->response;
        assert(one->markers.count == all->markers.count);
        for (int32_t m = 0; m < one->markers.count; m++)
            marker_errors_copy(&one->markers.items[m], &all->markers.items[m]);
    }
    return all;
}

/* Every shard reports all partitions in the same order, and errors only for its own. */
void *spread_join_moves(struct spread *spread)
{
    struct alter_replica_log_dirs_response *all = spread->subrequests[0]->response;
    for (uint32_t i = 1; i < spread->node->count; i++) {
        const struct alter_replica_log_dirs_response *one = spread->subrequests[i]->response;
        assert(one->results.count == all->results.count);
        for (int32_t t = 0; t < one->results.count; t++)
            for (int32_t p = 0; p < one->results.items[t].partitions.count; p++)
                if (one->results.items[t].partitions.items[p].error_code != KAFKA_NONE)
                    all->results.items[t].partitions.items[p] =
                        one->results.items[t].partitions.items[p];
    }
    return all;
}

/* Each shard tells of every directory, with its own partitions in it. */
static bool join_dir(struct spread *spread,
                     int32_t dir,
                     struct describe_log_dirs_response_describe_log_dirs_result *out)
{
    int32_t count = 0;
    for (uint32_t i = 0; i < spread->node->count; i++) {
        const struct describe_log_dirs_response *one = spread->subrequests[i]->response;
        if (dir < one->results.count) count += MAX(one->results.items[dir].topics.count, 0);
    }
    struct describe_log_dirs_response_describe_log_dirs_topic *topics =
        broker_array(spread->request, (size_t)MAX(count, 1), sizeof(*topics));
    if (topics == NULL) return false;
    count = 0;
    for (uint32_t i = 0; i < spread->node->count; i++) {
        const struct describe_log_dirs_response *one = spread->subrequests[i]->response;
        if (dir >= one->results.count) continue;
        const struct describe_log_dirs_response_describe_log_dirs_result *from =
            &one->results.items[dir];
        if (from->error_code != KAFKA_NONE) out->error_code = from->error_code;
        for (int32_t t = 0; t < from->topics.count; t++)
            topics[count++] = from->topics.items[t];
    }
    out->topics.items = topics;
    out->topics.count = count;
    return log_dirs_group(&spread->request->arena, out);
}

void *spread_join_dirs(struct spread *spread)
{
    struct describe_log_dirs_response *frame = (void *)response_frame(spread);
    if (frame == NULL) return NULL;
    for (int32_t i = 0; i < frame->results.count; i++)
        if (!join_dir(spread, i, &frame->results.items[i])) return NULL;
    return frame;
}
