/* metadata.c - what the cluster looks like: Metadata, DescribeCluster, DescribeTopicPartitions.
 *
 * All of it is read from the committed image. Endpoints are those of the listener that
 * the client came through; a node that advertises no address of its own tells each client the one
 * by which it was reached.
 *
 * Large responses are built in slices (net/slice.h); each partition is described as it is in its
 * slice. */
#include "broker/metadata/metadata.h"
#include "base/utf8_repair.h"
#include "base/view_sort.h"
#include "broker/broker.h"
#include "broker/controller/controller.h"
#include "broker/declared.h"
#include "broker/metadata/failover_hints.h"
#include "broker/metadata_listing.h"
#include "broker/replica/isolation.h"
#include "broker/security/auth.h"
#include "broker/shard/rpc.h"
#include "core/names.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"
#include "gen/describe_topic_partitions_request.h"
#include "gen/describe_topic_partitions_response.h"
#include "gen/metadata_request.h"
#include "gen/metadata_response.h"
#include "net/connection/connection.h"
#include "net/listener.h"
#include "net/request_disconnect.h"

static const struct node_listener *own_listener(const struct node *node, const char *name)
{
    for (uint32_t i = 0; i < node->options.listener_count; i++)
        if (strcmp(node->options.listeners[i].name, name) == 0) return &node->options.listeners[i];
    return NULL;
}

bool metadata_place(struct request *request,
                    const struct image_node *broker,
                    struct metadata_place *out)
{
    struct node *node = node_of(request->shard);
    const struct image_endpoint *endpoint =
        image_endpoint(broker, view_of_string(request->listener->name));
    if (endpoint == NULL) return false;
    *out = (struct metadata_place){endpoint->host, endpoint->port};
    const struct node_listener *own = own_listener(node, request->listener->name);
    if (broker->id != node->options.node_id || own == NULL || own->advertised_host[0] != '\0')
        return true;
    if (request->connection == NULL) return true;
    struct io_address local;
    connection_local(request->connection, &local);
    if (local.port == 0)
        return true; /* A Unix socket: what is registered is better than nothing. */
    struct view host = arena_copy(&request->arena, view_of_string(local.host));
    if (host.null) return true;
    *out = (struct metadata_place){host, local.port};
    return true;
}

/* ---- brokers --------------------------------------------------------------------------------- */

/* Clients send admin requests to "the controller", and any broker forwards them. This one is known
 * to be alive. */
static int32_t choose_controller(const struct node *node,
                                 int32_t chosen,
                                 const struct image_node *broker)
{
    if (chosen < 0) return broker->id;
    if (broker->in_controlled_shutdown) return chosen;
    bool leaving = image_broker(node->image, chosen)->in_controlled_shutdown;
    return leaving || broker->id == node->options.node_id ? broker->id : chosen;
}

static int32_t metadata_brokers(struct request *request, struct metadata_response *out)
{
    struct node *node = node_of(request->shard);
    uint32_t count = 0;
    const struct image_object *const *objects =
        image_sorted(node->image, IMAGE_BROKER, &request->arena, &count);
    out->brokers.items = broker_array(request, count, sizeof(*out->brokers.items));
    if (out->brokers.items == NULL) return -1;
    int32_t any = -1;
    for (uint32_t i = 0; i < count; i++) {
        const struct image_node *broker = (const struct image_node *)objects[i];
        struct metadata_place place;
        if (broker->fenced || !metadata_place(request, broker, &place)) continue;
        struct metadata_response_metadata_response_broker *item =
            &out->brokers.items[out->brokers.count++];
        wire_struct_defaults(&wire_metadata_response_metadata_response_broker_shape, item);
        item->node_id = broker->id;
        item->host = arena_copy(&request->arena, place.host);
        item->port = place.port;
        item->rack =
            arena_copy(&request->arena, utf8_repair(&request->arena, broker->rack, INT16_MAX));
        any = choose_controller(node, any, broker);
    }
    return any;
}

static bool broker_alive(const struct node *node, int32_t id)
{
    const struct image_node *broker = image_broker(node->image, id);
    return broker != NULL && !broker->fenced;
}

/* The leader's state as a client sees it: an error where it cannot be reached. */
static int16_t leader_error(struct request *request, int32_t leader)
{
    const struct node *node = node_of(request->shard);
    struct view listener = view_of_string(request->listener->name);
    const struct image_node *broker = image_broker(node->image, leader);
    if (broker == NULL || broker->fenced) return KAFKA_LEADER_NOT_AVAILABLE;
    if (image_endpoint(broker, listener) != NULL) return KAFKA_NONE;
    return request->version >= 6 ? KAFKA_LISTENER_NOT_FOUND : KAFKA_LEADER_NOT_AVAILABLE;
}

/* Ids of a partition's list in the arena; `alive` filters: 1 alive ones, 0 dead ones, -1 all. */
static int32_t *ids_of(struct request *request, struct image_ids ids, int alive, int32_t *count)
{
    int32_t *out = broker_array(request, ids.count, sizeof(*out));
    *count = 0;
    for (uint32_t i = 0; out != NULL && i < ids.count; i++)
        if (alive < 0 || broker_alive(node_of(request->shard), ids.items[i]) == (alive == 1))
            out[(*count)++] = ids.items[i];
    return out;
}

/* Replicas that are fenced, lack the client's listener, or are in an offline log directory. */
static int32_t *offline_replicas(struct request *request,
                                 const struct image_partition *partition,
                                 int32_t *count)
{
    const struct image *image = node_of(request->shard)->image;
    struct image_ids ids = image_list(partition, IMAGE_REPLICAS);
    int32_t *out = NULL;
    *count = 0;
    for (uint32_t i = 0; i < ids.count; i++) {
        if (leader_error(request, ids.items[i]) == KAFKA_NONE &&
            (ids.items[i] == partition->leader ||
             image_replica_online(image, partition, ids.items[i])))
            continue;
        if (out == NULL) out = broker_array(request, ids.count, sizeof(*out));
        if (out != NULL) out[(*count)++] = ids.items[i];
    }
    return out;
}

/* ---- Metadata -------------------------------------------------------------------------------- */

struct metadata_cursor {
    struct metadata_response *out;
    bool all, by_id;
    bool outdated;                   /* See isolation_hides(). */
    struct metadata_listing listing; /* If `all`. */
    uint32_t *requested; /* Otherwise: indexes of the request's topics, without duplicates. */
    uint64_t seed;
    uint32_t next, count;               /* Topics. */
    int32_t partition, partition_count; /* Of the response's last topic. */
};

static void metadata_partition(struct request *request,
                               const struct image_partition *in,
                               int32_t index,
                               bool hides_leader,
                               struct metadata_response_metadata_response_partition *out)
{
    wire_struct_defaults(&wire_metadata_response_metadata_response_partition_shape, out);
    struct image_ids replicas = image_list(in, IMAGE_REPLICAS), isr = image_list(in, IMAGE_ISR);
    int alive = request->version == 0 ? 1 : -1;
    out->partition_index = index;
    out->error_code = hides_leader ? KAFKA_LEADER_NOT_AVAILABLE : leader_error(request, in->leader);
    out->leader_id = out->error_code != KAFKA_NONE ? IMAGE_NO_LEADER : in->leader;
    out->leader_epoch = in->leader_epoch;
    out->replica_nodes.items = ids_of(request, replicas, alive, &out->replica_nodes.count);
    out->isr_nodes.items = ids_of(request, isr, alive, &out->isr_nodes.count);
    out->offline_replicas.items = offline_replicas(request, in, &out->offline_replicas.count);
    if (request->version == 0 && out->error_code == KAFKA_NONE &&
        out->replica_nodes.count < (int32_t)replicas.count)
        out->error_code = KAFKA_REPLICA_NOT_AVAILABLE;
}

static void metadata_topic_found(struct request *request,
                                 const struct image_topic *topic,
                                 struct metadata_response_metadata_response_topic *out)
{
    const struct metadata_request *in = request->message;
    struct metadata_cursor *cursor = request->parked;
    out->name = arena_copy(&request->arena, topic->name);
    out->topic_id = topic->id;
    out->is_internal = topic_is_internal(topic->name);
    out->partitions.items = arena_take(&request->arena, (size_t)topic->partition_count *
                                                            sizeof(*out->partitions.items));
    cursor->partition = 0;
    cursor->partition_count = topic->partition_count;
    out->topic_authorized_operations = in->include_topic_authorized_operations
                                           ? auth_operations(request, AUTH_TOPIC, topic->name)
                                           : AUTH_NOT_ASKED;
}

static int16_t metadata_topic_missing(struct request *request,
                                      struct view name,
                                      int32_t *operations)
{
    const struct metadata_request *in = request->message;
    struct node *node = node_of(request->shard);
    bool wanted =
        (request->version < 4 || in->allow_auto_topic_creation) && node->options.auto_create_topics;
    if (wanted && !auth_probe(request, AUTH_CREATE, AUTH_CLUSTER, AUTH_CLUSTER_NAME) &&
        !auth_allows(request, AUTH_CREATE, AUTH_TOPIC, name))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (in->include_topic_authorized_operations)
        *operations = auth_operations(request, AUTH_TOPIC, name);
    if (!topic_name_valid(name)) return KAFKA_INVALID_TOPIC_EXCEPTION;
    if (!wanted) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    slice_spend(request->shard, 10);
    metadata_auto_create(node, name, request);
    return KAFKA_UNKNOWN_TOPIC_OR_PARTITION; /* The client asks again. */
}

static void metadata_topic_asked(struct request *request,
                                 const struct metadata_request_metadata_request_topic *in,
                                 bool by_id,
                                 struct metadata_response_metadata_response_topic *out)
{
    struct node *node = node_of(request->shard);
    const struct image_topic *topic =
        by_id ? image_topic_by_id(node->image, in->topic_id) : image_topic(node->image, in->name);
    if (by_id) {
        out->topic_id = in->topic_id;
        out->name = VIEW_NULL;
    } else {
        out->name = in->name;
    }
    struct view name = topic != NULL ? topic->name : in->name;
    if (topic == NULL && by_id)
        out->error_code = KAFKA_UNKNOWN_TOPIC_ID;
    else if (!auth_allows(request, AUTH_DESCRIBE, AUTH_TOPIC, name))
        out->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    else if (topic == NULL)
        out->error_code =
            metadata_topic_missing(request, in->name, &out->topic_authorized_operations);
    else
        metadata_topic_found(request, topic, out);
    if (out->error_code == KAFKA_NONE) return;
    out->name = utf8_repair(&request->arena, out->name, INT16_MAX);
    request_error(request, out->error_code);
}

static void metadata_continue(struct request *request);

/* More partitions of the response's last topic. If it was deleted since the previous slice, it is
 * looked up again from the start. False: the request is deferred. */
static bool metadata_partitions(struct request *request, struct metadata_cursor *cursor)
{
    struct metadata_response_metadata_response_topic *out =
        &cursor->out->topics.items[cursor->out->topics.count - 1];
    const struct image_topic *topic =
        image_topic_by_id(node_of(request->shard)->image, out->topic_id);
    if (topic == NULL) {
        cursor->out->topics.count--;
        cursor->next--;
        cursor->partition_count = 0;
        return true;
    }
    bool hides_leaders = declared_awaits_records(node_of(request->shard)->process, topic->name) &&
                         !rpc_is_local(request);
    while (cursor->partition < cursor->partition_count && !slice_exhausted(request->shard)) {
        const struct image_partition *partition = image_partition(topic, cursor->partition);
        if (partition != NULL && image_list(partition, IMAGE_ISR).count > 1 &&
            failover_hints_defer(request, partition->leader, metadata_continue)) {
            /* The leaders and ISRs of the earlier topics are about to change too. */
            cursor->out->topics.count = cursor->partition = cursor->partition_count = 0;
            cursor->next = 0;
            return false;
        }
        cursor->outdated |= isolation_hides(node_of(request->shard), partition);
        if (partition != NULL)
            metadata_partition(request, partition, cursor->partition, hides_leaders,
                               &out->partitions.items[out->partitions.count++]);
        cursor->partition++;
        slice_spend(request->shard, 1);
    }
    return true;
}

/* 42 for requests that name and identify at once where their version may not. */
static int16_t metadata_check(const struct request *request, bool *by_id)
{
    const struct metadata_request *in = request->message;
    *by_id = false;
    for (int32_t i = 0; i < in->topics.count; i++) {
        bool has_id = !uuid_is_zero(in->topics.items[i].topic_id);
        if (request->version < 12 && (has_id || in->topics.items[i].name.null))
            return KAFKA_INVALID_REQUEST;
        *by_id = *by_id || has_id;
    }
    return KAFKA_NONE;
}

/* Validate the requested topics and drop duplicates. Any thread. */
static void metadata_select(struct request *request)
{
    const struct metadata_request *in = request->message;
    struct metadata_cursor *cursor = request->parked;
    uint32_t count = (uint32_t)in->topics.count;
    struct names seen;
    cursor->out->error_code = metadata_check(request, &cursor->by_id);
    cursor->requested = broker_array(request, count, sizeof(*cursor->requested));
    if (cursor->requested == NULL || !names_init(&seen, &request->arena, count, cursor->seed))
        return;
    for (uint32_t i = 0; i < count; i++) {
        const struct metadata_request_metadata_request_topic *topic = &in->topics.items[i];
        struct view key = cursor->by_id ? view_of(topic->topic_id.bytes, 16) : topic->name;
        bool skip = (!key.null && names_see(&seen, key) > 1) ||
                    (cursor->by_id && uuid_is_zero(topic->topic_id));
        if (!skip || cursor->out->error_code != KAFKA_NONE) cursor->requested[cursor->count++] = i;
    }
}

static void metadata_next_topic(struct request *request, struct metadata_cursor *cursor)
{
    const struct metadata_request *in = request->message;
    struct metadata_response *out = cursor->out;
    struct metadata_response_metadata_response_topic *item = &out->topics.items[out->topics.count];
    uint32_t index = cursor->next++;
    slice_spend(request->shard, 1);
    wire_struct_defaults(&wire_metadata_response_metadata_response_topic_shape, item);
    if (cursor->all) {
        struct view name = cursor->listing.keys[index];
        const struct image_topic *topic = image_topic(node_of(request->shard)->image, name);
        if (topic == NULL || !auth_probe(request, AUTH_DESCRIBE, AUTH_TOPIC, name)) return;
        metadata_topic_found(request, topic, item);
    } else if (out->error_code != KAFKA_NONE) {
        item->error_code = out->error_code;
        item->name = in->topics.items[index].name.null ? VIEW_EMPTY : in->topics.items[index].name;
        item->topic_id = in->topics.items[index].topic_id;
    } else {
        metadata_topic_asked(request, &in->topics.items[cursor->requested[index]], cursor->by_id,
                             item);
    }
    out->topics.count++;
}

static void metadata_continue(struct request *request)
{
    const struct metadata_request *in = request->message;
    struct metadata_cursor *cursor = request->parked;
    struct metadata_response *out = cursor->out;
    while (!request->arena.failed &&
           (cursor->next < cursor->count || cursor->partition < cursor->partition_count)) {
        if (request_yield_if_due(request, metadata_continue)) return;
        if (cursor->partition >= cursor->partition_count)
            metadata_next_topic(request, cursor);
        else if (!metadata_partitions(request, cursor))
            return;
    }
    if (cursor->outdated) {
        request_disconnect(request, ISOLATION_REASON);
        return;
    }
    if (out->error_code != KAFKA_NONE) { /* As Kafka: the topics with the error, and no more. */
        request_error(request, out->error_code);
    } else {
        out->controller_id = metadata_brokers(request, out);
        out->cluster_id = node_cluster_id(node_of(request->shard));
        out->cluster_authorized_operations =
            in->include_cluster_authorized_operations
                ? auth_operations(request, AUTH_CLUSTER, AUTH_CLUSTER_NAME)
                : AUTH_NOT_ASKED;
    }
    request_reply_owned(request, out);
}

static void metadata_begin(struct request *request)
{
    struct metadata_cursor *cursor = request->parked;
    if (cursor->all) cursor->count = cursor->listing.count;
    cursor->out->topics.items =
        arena_take(&request->arena, cursor->count * sizeof(*cursor->out->topics.items));
    metadata_continue(request);
}

void handle_metadata(struct shard *shard, struct request *request)
{
    const struct metadata_request *in = request->message;
    struct metadata_response *out = broker_response(request);
    struct metadata_cursor *cursor = out != NULL ? request_cursor(request, sizeof(*cursor)) : NULL;
    if (cursor == NULL) return;
    cursor->out = out;
    cursor->all = in->topics.count < 0 || (request->version == 0 && in->topics.count == 0);
    if (cursor->all) {
        metadata_list(request, &cursor->listing, IMAGE_TOPIC, metadata_begin);
        return;
    }
    cursor->seed = io_random(shard->io, IO_RANDOM_HASH);
    request_offload(request, in->topics.count > METADATA_INLINE_ITEMS, metadata_select,
                    metadata_begin);
}

/* ---- DescribeCluster ------------------------------------------------------------------------- */

#define ENDPOINT_BROKERS     1
#define ENDPOINT_CONTROLLERS 2

#define LEVEL_CONTROLLERS 15 /* metadata.version from which controllers are registered. */

/* The nodes of a kind that can be reached on the listener that was asked. */
static void cluster_nodes(struct request *request,
                          struct describe_cluster_response *out,
                          enum image_kind kind,
                          bool fenced_too)
{
    struct node *node = node_of(request->shard);
    uint32_t count = 0;
    const struct image_object *const *objects =
        image_sorted(node->image, kind, &request->arena, &count);
    out->brokers.items = broker_array(request, count, sizeof(*out->brokers.items));
    for (uint32_t i = 0; out->brokers.items != NULL && i < count; i++) {
        const struct image_node *broker = (const struct image_node *)objects[i];
        struct metadata_place place;
        if ((broker->fenced && !fenced_too) || !metadata_place(request, broker, &place)) continue;
        struct describe_cluster_response_describe_cluster_broker *item =
            &out->brokers.items[out->brokers.count++];
        wire_struct_defaults(&wire_describe_cluster_response_describe_cluster_broker_shape, item);
        item->broker_id = broker->id;
        item->host = place.host;
        item->port = place.port;
        item->rack = utf8_repair(&request->arena, broker->rack, INT16_MAX);
        item->is_fenced = broker->fenced;
        if (!broker->fenced && kind == IMAGE_BROKER)
            out->controller_id = choose_controller(node, out->controller_id, broker);
    }
}

/* NONE, or what is wrong with the kind of nodes that were asked for on this listener. */
static int16_t cluster_check(struct request *request, int8_t wanted, struct view *message)
{
    bool controller = request->listener->kind == WIRE_CONTROLLER;
    if (controller && !auth_allows(request, AUTH_ALTER, AUTH_CLUSTER, VIEW("kafka-cluster")))
        return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    if (wanted != ENDPOINT_BROKERS && wanted != ENDPOINT_CONTROLLERS) {
        *message = broker_text(request, "unknown endpoint type %d", wanted);
        return KAFKA_UNSUPPORTED_ENDPOINT_TYPE;
    }
    if (wanted != (controller ? ENDPOINT_CONTROLLERS : ENDPOINT_BROKERS)) {
        *message = controller ? VIEW("this is a controller listener; brokers are described on a "
                                     "broker listener")
                              : VIEW("this is a broker listener; controllers are described on a "
                                     "controller listener");
        return request->version == 0 ? KAFKA_INVALID_REQUEST : KAFKA_MISMATCHED_ENDPOINT_TYPE;
    }
    if (controller && image_metadata_version(node_of(request->shard)->image) < LEVEL_CONTROLLERS) {
        *message = VIEW("controller registration requires metadata.version 3.7-IV0 or later");
        return KAFKA_UNSUPPORTED_VERSION;
    }
    return KAFKA_NONE;
}

void handle_describe_cluster(struct shard *shard, struct request *request)
{
    const struct describe_cluster_request *in = request->message;
    struct describe_cluster_response *out = broker_response(request);
    if (out == NULL) return;
    out->controller_id = -1;
    out->error_code = cluster_check(request, in->endpoint_type, &out->error_message);
    if (out->error_code != KAFKA_NONE) {
        request_error(request, out->error_code);
        request_reply(request, out);
        return;
    }
    out->cluster_id = node_cluster_id(node_of(shard));
    out->endpoint_type = in->endpoint_type;
    if (in->endpoint_type == ENDPOINT_BROKERS) {
        cluster_nodes(request, out, IMAGE_BROKER,
                      request->version >= 2 && in->include_fenced_brokers);
    } else {
        cluster_nodes(request, out, IMAGE_CONTROLLER, true);
        out->controller_id = controller_leader(node_of(shard));
    }
    out->cluster_authorized_operations =
        in->include_cluster_authorized_operations
            ? auth_operations(request, AUTH_CLUSTER, AUTH_CLUSTER_NAME)
            : AUTH_NOT_ASKED;
    request_reply(request, out);
}

/* ---- DescribeTopicPartitions (KIP-966) ------------------------------------------------------- */

static void described_partition(
    struct request *request,
    const struct image_partition *in,
    int32_t index,
    struct describe_topic_partitions_response_describe_topic_partitions_response_partition *out)
{
    wire_struct_defaults(
        &wire_describe_topic_partitions_response_describe_topic_partitions_response_partition_shape,
        out);
    struct image_ids replicas = image_list(in, IMAGE_REPLICAS);
    out->partition_index = index;
    out->error_code = leader_error(request, in->leader);
    out->leader_id = out->error_code == KAFKA_NONE ? in->leader : IMAGE_NO_LEADER;
    out->leader_epoch = in->leader_epoch;
    out->replica_nodes.items = ids_of(request, replicas, -1, &out->replica_nodes.count);
    out->isr_nodes.items = ids_of(request, image_list(in, IMAGE_ISR), -1, &out->isr_nodes.count);
    out->offline_replicas.items = offline_replicas(request, in, &out->offline_replicas.count);
    out->eligible_leader_replicas.items =
        ids_of(request, image_list(in, IMAGE_ELR), -1, &out->eligible_leader_replicas.count);
    out->last_known_elr.items =
        ids_of(request, image_list(in, IMAGE_LAST_KNOWN_ELR), -1, &out->last_known_elr.count);
}

struct described {
    struct describe_topic_partitions_response *out;
    int32_t limit;                 /* Partitions that may still be described. */
    struct metadata_listing names; /* Sorted: the requested topics, or all. */
    uint32_t next;
    bool refused; /* The request's cursor is invalid. */
};

/* The next request goes on here. */
static void described_cursor(struct request *request,
                             struct described *d,
                             struct view name,
                             int32_t partition)
{
    d->out->next_cursor = broker_array(request, 1, sizeof(*d->out->next_cursor));
    if (d->out->next_cursor == NULL) return;
    wire_struct_defaults(&wire_describe_topic_partitions_response_cursor_shape,
                         d->out->next_cursor);
    d->out->next_cursor->topic_name = name;
    d->out->next_cursor->partition_index = partition;
}

/* The answer has no error of its own: each topic carries it. */
static void described_refused(struct request *request, struct described *d, struct view name)
{
    struct describe_topic_partitions_response_describe_topic_partitions_response_topic *out =
        &d->out->topics.items[d->out->topics.count++];
    wire_struct_defaults(
        &wire_describe_topic_partitions_response_describe_topic_partitions_response_topic_shape,
        out);
    out->name = name;
    out->error_code = KAFKA_INVALID_REQUEST;
    request_error(request, out->error_code);
}

/* One topic from partition `first` on. False: the limit is reached, the cursor is set. */
static bool described_topic(struct request *request,
                            struct described *d,
                            struct view name,
                            int32_t first)
{
    if (d->limit == 0) {
        described_cursor(request, d, name, first);
        return false;
    }
    const struct image_topic *topic = image_topic(node_of(request->shard)->image, name);
    struct describe_topic_partitions_response_describe_topic_partitions_response_topic *out =
        &d->out->topics.items[d->out->topics.count++];
    wire_struct_defaults(
        &wire_describe_topic_partitions_response_describe_topic_partitions_response_topic_shape,
        out);
    out->name = name;
    if (auth_allows(request, AUTH_DESCRIBE, AUTH_TOPIC, name))
        out->topic_authorized_operations = auth_operations(request, AUTH_TOPIC, name);
    else
        out->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (topic == NULL && out->error_code == KAFKA_NONE)
        out->error_code = topic_name_valid(name) ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                                 : KAFKA_INVALID_TOPIC_EXCEPTION;
    if (out->error_code != KAFKA_NONE) {
        request_error(request, out->error_code);
        return true;
    }
    out->topic_id = topic->id;
    out->is_internal = topic_is_internal(name);
    int32_t end = (int32_t)MIN((int64_t)topic->partition_count, (int64_t)first + d->limit);
    out->partitions.items =
        broker_array(request, (size_t)MAX(end - first, 0), sizeof(*out->partitions.items));
    for (int32_t i = first; out->partitions.items != NULL && i < end; i++)
        if (topic->partitions[i] != NULL)
            described_partition(request, topic->partitions[i], i,
                                &out->partitions.items[out->partitions.count++]);
    slice_spend(request->shard, (uint64_t)out->partitions.count);
    d->limit -= MAX(end - first, 0);
    if (end >= topic->partition_count) return true;
    described_cursor(request, d, name, end);
    return false;
}

/* Sort the requested names; a cursor must name one of them. Any thread. */
static void described_sort(struct request *request)
{
    const struct describe_topic_partitions_request *in = request->message;
    struct described *d = request->parked;
    bool found = in->cursor == NULL;
    d->names.keys = broker_array(request, (size_t)in->topics.count, sizeof(*d->names.keys));
    if (d->names.keys == NULL) return;
    d->names.count = (uint32_t)in->topics.count;
    for (uint32_t i = 0; i < d->names.count; i++) {
        d->names.keys[i] = in->topics.items[i].name;
        found = found || view_equal(d->names.keys[i], in->cursor->topic_name);
    }
    d->refused = d->refused || !found;
    view_sort(d->names.keys, d->names.count);
}

/* Not deleted since it was listed, nor hidden from this client. */
static bool is_visible(const struct request *request, struct view name)
{
    return image_topic(node_of(request->shard)->image, name) != NULL &&
           auth_probe(request, AUTH_DESCRIBE, AUTH_TOPIC, name);
}

static void described_continue(struct request *request)
{
    const struct describe_topic_partitions_request *in = request->message;
    struct described *d = request->parked;
    if (d->out->topics.items == NULL)
        d->out->topics.items =
            arena_take(&request->arena, d->names.count * sizeof(*d->out->topics.items));
    for (; !request->arena.failed && d->next < d->names.count; d->next++) {
        if (request_yield_if_due(request, described_continue)) return;
        slice_spend(request->shard, 1);
        struct view name = d->names.keys[d->next];
        if (d->next > 0 && view_equal(name, d->names.keys[d->next - 1])) continue;
        int32_t first = 0;
        if (in->cursor != NULL && !d->refused) {
            int order = view_compare(name, in->cursor->topic_name);
            if (order < 0) continue;
            if (order == 0) first = in->cursor->partition_index;
        }
        if (in->topics.count <= 0 && !is_visible(request, name)) continue;
        if (d->refused)
            described_refused(request, d, name);
        else if (!described_topic(request, d, name, first))
            break;
    }
    request_reply_owned(request, d->out);
}

void handle_describe_topic_partitions(struct shard *shard, struct request *request)
{
    const struct describe_topic_partitions_request *in = request->message;
    struct describe_topic_partitions_response *out = broker_response(request);
    struct described *d = out != NULL ? request_cursor(request, sizeof(*d)) : NULL;
    if (d == NULL) return;
    int32_t most =
        (int32_t)broker_setting_number(node_of(shard), "max.request.partition.size.limit");
    d->out = out;
    d->limit = MAX(1, MIN(in->response_partition_limit, most));
    d->refused = in->cursor != NULL && in->cursor->partition_index < 0;
    if (in->topics.count <= 0)
        metadata_list(request, &d->names, IMAGE_TOPIC, described_continue);
    else
        request_offload(request, in->topics.count > METADATA_INLINE_ITEMS, described_sort,
                        described_continue);
}
