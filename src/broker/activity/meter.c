/* meter.c - see meter.h. */
#include "broker/activity/meter.h"

#include "gen/fetch_request.h"
#include "gen/produce_request.h"
#include "gen/produce_response.h"
#include "gen/share_fetch_response.h"
#include "record/batch_count.h"

#define AGING_INTERVAL_MS 5000
#define API_VERSIONS_KEY  18

/* ---- life ------------------------------------------------------------------------------------ */

static void expire_topics(struct node *node, int64_t now_ms)
{
    struct meter *meter = node->meter;
    for (uint32_t i = meter->topic_count; i-- > 0;) {
        if (meter->topics[i]->end_ms > now_ms) continue;
        mem_put(node->mem, meter->topics[i], sizeof(struct meter_topic));
        meter->topics[i] = meter->topics[--meter->topic_count];
    }
}

static void on_timer(struct shard *shard, struct shard_timer *timer)
{
    struct meter *meter = container_of(timer, struct meter, timer);
    int64_t now_ms = io_now_ms(shard->io);
    if (now_ms >= meter->end_ms) {
        meter_close(node_of(shard));
        return;
    }
    expire_topics(node_of(shard), now_ms);
    activity_clients_age(&meter->clients);
    shard_timer_set(shard, timer, now_ms + AGING_INTERVAL_MS);
}

bool meter_watch(struct node *node)
{
    int64_t now_ms = io_now_ms(node->io);
    if (node->meter == NULL) {
        struct meter *meter = mem_get(node->mem, sizeof(*meter));
        if (meter == NULL) return false;
        meter->id = io_random(node->io, IO_RANDOM_IDS);
        meter->clients.seed = io_random(node->io, IO_RANDOM_HASH);
        meter->start_ms = now_ms;
        meter->next_serial = 1;
        map_init(&meter->partitions, node->mem, meter->clients.seed);
        shard_timer_init(&meter->timer, on_timer);
        shard_timer_set(node->shard, &meter->timer, now_ms + AGING_INTERVAL_MS);
        shard_observe(node->shard, true);
        node->meter = meter;
    }
    node->meter->end_ms = now_ms + ACTIVITY_WATCH_MS;
    return true;
}

static struct meter_topic *find_topic(const struct meter *meter, struct uuid id)
{
    for (uint32_t i = 0; i < meter->topic_count; i++)
        if (uuid_equal(meter->topics[i]->id, id)) return meter->topics[i];
    return NULL;
}

const struct meter_topic *meter_watch_topic(struct node *node, struct uuid id)
{
    struct meter *meter = node->meter;
    struct meter_topic *topic = find_topic(meter, id);
    if (topic == NULL) {
        if (meter->topic_count == ACTIVITY_TOPICS_MAX) return NULL;
        topic = mem_get(node->mem, sizeof(*topic));
        if (topic == NULL) return NULL;
        topic->id = id;
        topic->serial = meter->next_serial++;
        meter->topics[meter->topic_count++] = topic;
    }
    topic->end_ms = meter->end_ms;
    return topic;
}

void meter_remove_partition(struct node *node, struct meter_partition *partition)
{
    node->meter->last = NULL;
    map_remove(&node->meter->partitions, &partition->node);
    mem_put(node->mem, partition, sizeof(*partition));
}

void meter_close(struct node *node)
{
    struct meter *meter = node->meter;
    if (meter == NULL) return;
    shard_observe(node->shard, false);
    shard_timer_cancel(&meter->timer);
    struct map_node *next = map_next(&meter->partitions, NULL);
    while (next != NULL) {
        struct meter_partition *partition = container_of(next, struct meter_partition, node);
        next = map_next(&meter->partitions, next);
        meter_remove_partition(node, partition);
    }
    expire_topics(node, INT64_MAX);
    map_free(&meter->partitions);
    node->meter = mem_put(node->mem, meter, sizeof(*meter));
}

/* ---- entries --------------------------------------------------------------------------------- */

struct activity_identity meter_identity(const struct request *request)
{
    const struct principal *principal = &request->principal;
    return (struct activity_identity){principal->type, principal->name, request->client_id,
                                      view_of_string(principal->host)};
}

static struct activity_client *client_of(struct meter *meter, const struct request *request)
{
    struct meter_recent *recent = &meter->recent[request->connection_id % METER_RECENT_CONNECTIONS];
    struct activity_client *client = recent->client;
    struct view id = request->client_id;
    if (client != NULL && recent->connection_id == request->connection_id &&
        recent->serial == client->serial && recent->user == request->principal.name.data &&
        id.size == client->sizes[ACTIVITY_CLIENT_ID] &&
        (id.size == 0 || memcmp(id.data, client->texts[ACTIVITY_CLIENT_ID], id.size) == 0))
        return client;
    struct activity_identity identity = meter_identity(request);
    client = activity_clients_get(&meter->clients, &identity, &meter->next_serial);
    *recent = (struct meter_recent){request->connection_id, request->principal.name.data, client,
                                    client->serial};
    return client;
}

/* NULL: the partition does not exist, or there is no memory. */
static struct meter_partition *partition_of(struct node *node, const struct meter_key *key)
{
    struct meter *meter = node->meter;
    if (meter->last != NULL && memcmp(&meter->last->key, key, sizeof(*key)) == 0)
        return meter->last;
    struct map_node *found = map_find(&meter->partitions, view_of(key, sizeof(*key)));
    if (found != NULL) return meter->last = container_of(found, struct meter_partition, node);
    const struct image_topic *topic = image_topic_by_id(node->image, key->topic_id);
    if (topic == NULL || image_partition(topic, key->partition) == NULL) return NULL;
    struct meter_partition *partition = mem_get(node->mem, sizeof(*partition));
    if (partition == NULL) return NULL;
    partition->key = *key;
    partition->node.key = view_of(&partition->key, sizeof(*key));
    partition->serial = meter->next_serial++;
    if (!map_insert(&meter->partitions, &partition->node))
        return mem_put(node->mem, partition, sizeof(*partition));
    return meter->last = partition;
}

/* ---- counting -------------------------------------------------------------------------------- */

static uint64_t cpu_us_of(const struct request *request)
{
    return ((uint64_t)request->cpu_ns * request->cpu_weight + 500) / 1000;
}

static void add_records(struct activity_counts *counts, const struct meter_records *records)
{
    counts->values[records->produced ? ACTIVITY_BYTES_IN : ACTIVITY_BYTES_OUT] += records->bytes;
    counts->values[records->produced ? ACTIVITY_RECORDS_IN : ACTIVITY_RECORDS_OUT] +=
        records->records;
}

static inline uint64_t add_throttle(struct activity_counts *counts, const struct request *request)
{
    if (request->throttle_ms <= 0) return 0;
    return activity_counts_throttle(counts, io_now_ms(request->shard->io), request->throttle_ms);
}

/* Adds one partition's part of the request. */
static inline void add_share(struct activity_counts *counts,
                             const struct request *request,
                             const struct meter_records *records)
{
    uint64_t *values = counts->values;
    add_records(counts, records);
    values[ACTIVITY_REQUESTS]++;
    if (request->cpu_weight == 0 && request->throttle_ms <= 0) return;
    values[ACTIVITY_CPU_US] += (uint64_t)((double)cpu_us_of(request) * records->share + 0.5);
    (void)add_throttle(counts, request);
}

static void count_records(struct node *node,
                          const struct request *request,
                          struct activity_client *client,
                          const struct meter_records *records)
{
    add_records(&node->meter->total, records);
    add_records(&client->counts, records);
    client->score += records->bytes;
    struct meter_partition *partition = partition_of(node, &records->key);
    if (partition != NULL) add_share(&partition->counts, request, records);
    struct meter_topic *topic = find_topic(node->meter, records->key.topic_id);
    if (topic == NULL) return;
    struct meter_topic_client *entry = &topic->clients[client - node->meter->clients.entries];
    if (entry->serial < client->serial)
        *entry = (struct meter_topic_client){.serial = node->meter->next_serial++};
    add_share(&entry->counts, request, records);
}

void meter_count_records(struct node *node,
                         const struct request *request,
                         const struct meter_records *records)
{
    count_records(node, request, client_of(node->meter, request), records);
}

/* Without a response (acks=0), a failure would have closed the connection instead. */
static bool was_accepted(const struct produce_response *response, int32_t topic, int32_t at)
{
    if (response == NULL) return true;
    return topic < response->responses.count &&
           at < response->responses.items[topic].partition_responses.count &&
           response->responses.items[topic].partition_responses.items[at].error_code == KAFKA_NONE;
}

static void count_produce(struct node *node,
                          const struct request *request,
                          struct activity_client *client,
                          const struct produce_response *response)
{
    const struct produce_request *in = request->message;
    uint64_t total_bytes = 0;
    for (int32_t t = 0; t < in->topic_data.count; t++)
        for (int32_t p = 0; p < in->topic_data.items[t].partition_data.count; p++)
            total_bytes += in->topic_data.items[t].partition_data.items[p].records.size;
    int32_t next = 0; /* In request->record_counts. */
    for (int32_t t = 0; t < in->topic_data.count; t++) {
        const struct produce_request_topic_produce_data *data = &in->topic_data.items[t];
        struct meter_records records = {.key.topic_id = data->topic_id, .produced = true};
        int32_t first = next;
        next += MAX(data->partition_data.count, 0);
        if (uuid_is_zero(data->topic_id)) {
            const struct image_topic *topic = image_topic(node->image, data->name);
            if (topic == NULL) continue;
            records.key.topic_id = topic->id;
        }
        for (int32_t p = 0; p < data->partition_data.count; p++) {
            struct view batches = data->partition_data.items[p].records;
            if (!was_accepted(response, t, p)) continue;
            records.key.partition = data->partition_data.items[p].index;
            records.bytes = batches.size;
            records.records = request->frame == REQUEST_FRAME_RELEASED
                                  ? request->record_counts[first + p]
                                  : batch_count_records(batches);
            records.share = (double)batches.size / (double)MAX(total_bytes, 1U);
            count_records(node, request, client, &records);
        }
    }
}

static void count_share_fetch(struct node *node,
                              const struct request *request,
                              struct activity_client *client,
                              const struct share_fetch_response *response)
{
    uint64_t total_bytes = 0;
    for (int32_t t = 0; t < response->responses.count; t++)
        for (int32_t p = 0; p < response->responses.items[t].partitions.count; p++)
            total_bytes += response->responses.items[t].partitions.items[p].records.size;
    for (int32_t t = 0; t < response->responses.count; t++) {
        for (int32_t p = 0; p < response->responses.items[t].partitions.count; p++) {
            const struct share_fetch_response_partition_data *data =
                &response->responses.items[t].partitions.items[p];
            if (data->records.size == 0) continue;
            struct meter_records records = {
                .key = {response->responses.items[t].topic_id, data->partition_index},
                .bytes = data->records.size,
                .share = (double)data->records.size / (double)total_bytes,
            };
            for (int32_t i = 0; i < data->acquired_records.count; i++)
                records.records += (uint64_t)(data->acquired_records.items[i].last_offset -
                                              data->acquired_records.items[i].first_offset + 1);
            count_records(node, request, client, &records);
        }
    }
}

static bool is_from_client(const struct request *request)
{
    const struct fetch_request *fetch = request->message;
    switch (request->api->key) {
    case API_FETCH:
        if (fetch->replica_id >= 0 || fetch->replica_state.replica_id >= 0) return false;
        break;
    case API_VERSIONS_KEY:
    case API_SASL_HANDSHAKE:
    case API_SASL_AUTHENTICATE: /* Its user is not known yet. */
        if (request->listener->protocol >= LISTENER_SASL_PLAINTEXT) return false;
        break;
    default: break;
    }
    return request->listener->kind == WIRE_BROKER;
}

void meter_observe(struct shard *shard, struct request *request, const void *response)
{
    struct node *node = node_of(shard);
    struct meter *meter = node->meter;
    if (!is_from_client(request)) return;
    struct activity_client *client = client_of(meter, request);
    client->counts.values[ACTIVITY_REQUESTS]++;
    client->score += ACTIVITY_REQUEST_SCORE;
    meter->total.values[ACTIVITY_REQUESTS]++;
    if (request->cpu_weight > 0 || request->throttle_ms > 0) {
        uint64_t cpu_us = cpu_us_of(request);
        client->counts.values[ACTIVITY_CPU_US] += cpu_us;
        client->score += cpu_us * ACTIVITY_CPU_US_SCORE;
        meter->total.values[ACTIVITY_THROTTLE_MS] += add_throttle(&client->counts, request);
    }
    if (request->api->key == API_PRODUCE) count_produce(node, request, client, response);
    if (request->api->key == API_SHARE_FETCH && response != NULL)
        count_share_fetch(node, request, client, response);
}
