/* probe.c - see probe.h. Only a request's first partition is sure to get a batch of any size, so
 * the others may need another request. */
#include "copy/mirror/probe.h"

#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "record/crc.h"

#define PARTITIONS_MAX  32
#define PARTITION_BYTES (32 << 10)
#define FETCH_BY_NAME   12

struct request {
    struct brokers *brokers;
    struct probe *probes[PARTITIONS_MAX];
    struct fetch_request_fetch_topic topics[PARTITIONS_MAX];
    struct fetch_request_fetch_partition partitions[PARTITIONS_MAX];
    struct fetch_request body;
    int32_t count, leader, partition_bytes;
};

static void add_probe(struct request *request, struct probe *probe)
{
    const partition_metadata *metadata =
        talk_find_partition(&request->brokers->talk, probe->topic, probe->partition);
    int32_t leader = metadata == NULL ? -1 : metadata->leader_id;
    if (request->count > 0 && leader != request->leader) return;
    struct fetch_request_fetch_partition *out = &request->partitions[request->count];
    wire_struct_defaults(&wire_fetch_request_fetch_partition_shape, out);
    out->partition = probe->partition;
    out->current_leader_epoch = metadata == NULL ? -1 : metadata->leader_epoch;
    out->fetch_offset = probe->offset;
    out->partition_max_bytes = request->partition_bytes;
    if (request->count == 0 ||
        !view_equal(request->probes[request->count - 1]->topic, probe->topic))
        request->topics[request->body.topics.count++] =
            (struct fetch_request_fetch_topic){probe->topic, .partitions.items = out};
    request->topics[request->body.topics.count - 1].partitions.count++;
    request->probes[request->count++] = probe;
    request->leader = leader;
}

static void take_batch(struct probe *probe, struct view records)
{
    struct batch_scan scan = batch_scan_of(records);
    struct view batch;
    while (probe->state == PROBE_WANTED && batch_next(&scan, &probe->header, &batch)) {
        if (batch_last_offset(&probe->header) < probe->offset) continue;
        if (!batch_crc_valid(&probe->header, batch)) return;
        probe->state = PROBE_FOUND;
        probe->rest = view_of(records.data + scan.at, records.size - scan.at);
        if (probe->header.magic == 2)
            probe->records_crc =
                crc_32c(batch.data + BATCH_HEADER_BYTES, batch.size - BATCH_HEADER_BYTES);
    }
}

static enum copy_result take_result(const struct request *request,
                                    const struct fetch_response *response,
                                    struct probe *probe)
{
    int16_t error = response->error_code;
    backup_foreach (topic, response->responses)
        backup_foreach (data, topic->partitions) {
            if (data->partition_index != probe->partition ||
                !view_equal(topic->topic, probe->topic))
                continue;
            error = data->error_code;
            if (error == KAFKA_NONE && data->records.size > 0) take_batch(probe, data->records);
        }
    if (error == KAFKA_NONE && probe == request->probes[0] && probe->state == PROBE_WANTED &&
        response->throttle_time_ms <= 0)
        return brokers_later(request->brokers,
                             "the broker sends no valid batch at offset %lld of %.*s-%d",
                             (long long)probe->offset, BACKUP_TEXT(probe->topic), probe->partition);
    return brokers_check(request->brokers, error, VIEW_NULL, "fetch offset %lld of %.*s-%d",
                         (long long)probe->offset, BACKUP_TEXT(probe->topic), probe->partition);
}

static enum copy_result fetch_once(struct brokers *brokers,
                                   const probe_list *probes,
                                   struct probe *first,
                                   int32_t partition_bytes)
{
    struct request request = {.brokers = brokers, .partition_bytes = partition_bytes};
    const struct fetch_response *response = NULL;
    enum copy_result worst = COPY_OK;
    wire_defaults(&wire_fetch_request, &request.body);
    request.body.max_wait_ms = brokers->talk.timeout_ms / 4;
    request.body.min_bytes = 1;
    request.body.max_bytes = PARTITIONS_MAX * PARTITION_BYTES;
    request.body.topics.items = request.topics;
    for (struct probe *probe = first;
         probe < probes->items + probes->count && request.count < PARTITIONS_MAX; probe++)
        if (probe->state == PROBE_WANTED) add_probe(&request, probe);
    if (request.leader >= 0)
        response =
            brokers_ask(brokers, request.leader, &wire_fetch_request, &request.body, FETCH_BY_NAME);
    else
        (void)brokers_later(brokers, "%.*s-%d has no leader", BACKUP_TEXT(first->topic),
                            first->partition);
    for (int32_t i = 0; i < request.count; i++) {
        enum copy_result result =
            response == NULL ? COPY_RETRY : take_result(&request, response, request.probes[i]);
        if (result != COPY_OK) request.probes[i]->state = PROBE_FAILED;
        worst = copier_worse(worst, result);
    }
    return response == NULL || copy_sleep(brokers->job, response->throttle_time_ms) ? worst
                                                                                    : COPY_FAILED;
}

enum copy_result probe_all(struct brokers *brokers, const probe_list *probes)
{
    enum copy_result worst = COPY_OK;
    backup_foreach (probe, *probes)
        while (probe->state == PROBE_WANTED) {
            if (worst == COPY_FAILED)
                probe->state = PROBE_FAILED;
            else
                worst = copier_worse(worst, fetch_once(brokers, probes, probe, PARTITION_BYTES));
        }
    return worst;
}

enum copy_result probe_advance(struct brokers *brokers, struct probe *probe, int64_t offset)
{
    enum copy_result result = COPY_OK;
    probe->state = PROBE_WANTED;
    probe->offset = offset;
    if (probe->rest.size > 0) take_batch(probe, probe->rest);
    while (probe->state == PROBE_WANTED && result == COPY_OK)
        result = fetch_once(brokers, &(probe_list){probe, 1, 1}, probe,
                            PARTITIONS_MAX * PARTITION_BYTES);
    return result;
}
