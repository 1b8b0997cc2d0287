/* probe.c - see probe.h. Only a request's first partition is sure to get a batch of any size, so
 * each probe has a request of its own. With a limit of one byte, it gets exactly that batch. */
#include "copy/mirror/probe.h"

#include "admin/partition_io.h"
#include "copy/cluster/pipeline.h"
#include "copy/rebuild.h"
#include "gen/fetch_response.h"
#include "record/crc.h"

#define SCAN_BYTES     (1 << 20)
#define FETCH_BY_NAME  12
#define READ_COMMITTED 1

struct request {
    struct fetch_request body;
    struct fetch_request_fetch_topic topic;
    struct fetch_request_fetch_partition partition;
};

struct probing {
    struct brokers *brokers;
    const probe_list *probes;
    int32_t throttle_ms;
};

/* Returns the leader, or -1. */
static int32_t make_request(struct brokers *brokers,
                            const struct probe *probe,
                            int32_t max_bytes,
                            struct request *out)
{
    const partition_metadata *metadata =
        talk_find_partition(&brokers->talk, probe->topic, probe->partition);
    if (metadata == NULL || metadata->leader_id < 0) {
        (void)brokers_later(brokers, "%.*s-%d has no leader", VIEW_ARG(probe->topic),
                            probe->partition);
        return -1;
    }
    partition_io_begin_fetch(&out->body, &out->topic, &out->partition);
    partition_io_add_fetch(
        &out->body, (struct partition_fetch){probe->topic, .partition = probe->partition,
                                             .leader_epoch = metadata->leader_epoch,
                                             .offset = probe->offset, .max_bytes = max_bytes});
    out->body.max_wait_ms = brokers->talk.timeout_ms / 4;
    out->body.max_bytes = max_bytes;
    return metadata->leader_id;
}

static void take_content(const struct brokers *brokers, struct probe *probe, struct view batch)
{
    struct batch_header header = probe->header;
    struct sink sink;
    sink_init(&sink, brokers->talk.mem, INT32_MAX);
    probe->was_wrapper = header.magic < 2 && batch_codec(&header) != CODEC_NONE;
    if (header.magic < 2)
        batch =
            brokers->role == BROKERS_SOURCE ? rebuild_message(batch, &sink, &header) : VIEW_NULL;
    if (!batch.null) {
        probe->header = header;
        probe->records_crc =
            crc_32c(batch.data + BATCH_HEADER_BYTES, batch.size - BATCH_HEADER_BYTES);
    }
    sink_free(&sink);
}

static void take_batch(const struct brokers *brokers, struct probe *probe, struct view records)
{
    struct batch_scan scan = batch_scan_of(records);
    struct view batch;
    while (probe->state == PROBE_WANTED && batch_next(&scan, &probe->header, &batch)) {
        if (batch_last_offset(&probe->header) < probe->offset) continue;
        if (!batch_crc_valid(&probe->header, batch)) return;
        probe->state = PROBE_FOUND;
        probe->rest = view_of(records.data + scan.at, records.size - scan.at);
        take_content(brokers, probe, batch);
    }
}

/* The probe is still wanted if a quota has emptied the response. */
static enum copy_result take_response(struct brokers *brokers,
                                      const struct fetch_response *response,
                                      struct probe *probe)
{
    int16_t error = response->error_code;
    probe->state = PROBE_WANTED;
    backup_foreach (topic, response->responses)
        backup_foreach (data, topic->partitions) {
            error = data->error_code;
            if (error == KAFKA_NONE && data->records.size > 0)
                take_batch(brokers, probe, data->records);
        }
    if (error == KAFKA_NONE && (probe->state == PROBE_FOUND || response->throttle_time_ms > 0))
        return COPY_OK;
    if (error == KAFKA_OFFSET_OUT_OF_RANGE && probe->may_be_deleted) {
        probe->state = PROBE_SKIPPED;
        return COPY_OK;
    }
    probe->state = PROBE_FAILED;
    if (error == KAFKA_NONE)
        return brokers_later(brokers, "the broker sends no valid batch at offset %lld of %.*s-%d",
                             (long long)probe->offset, VIEW_ARG(probe->topic), probe->partition);
    return brokers_check(brokers, error, VIEW_NULL, "fetch offset %lld of %.*s-%d",
                         (long long)probe->offset, VIEW_ARG(probe->topic), probe->partition);
}

static bool prepare(void *context, uint32_t index, struct talk_call *call)
{
    const struct probing *probing = context;
    struct probe *probe = &probing->probes->items[index];
    if (probe->state != PROBE_WANTED || probing->throttle_ms > 0) return false;
    struct request *request = backup_get(call->arena, sizeof(*request));
    probe->state = PROBE_FAILED; /* Until it has a response. */
    call->to = TALK_BROKER(make_request(probing->brokers, probe, 1, request));
    call->question =
        (struct talk_question){&wire_fetch_request, &request->body, FETCH_BY_NAME, NULL};
    return call->to.number >= 0;
}

static enum copy_result take(void *context, uint32_t index, const struct talk_call *call)
{
    struct probing *probing = context;
    struct probe *probe = &probing->probes->items[index];
    const struct fetch_response *response = call->response;
    enum copy_result result = take_response(probing->brokers, response, probe);
    probe->rest = VIEW_EMPTY;
    probing->throttle_ms = MAX(probing->throttle_ms, response->throttle_time_ms);
    return result;
}

enum copy_result probe_all(struct brokers *brokers, const probe_list *probes)
{
    struct probing probing = {brokers, .probes = probes};
    enum copy_result worst = COPY_OK;
    do {
        probing.throttle_ms = 0;
        worst = copier_worse(worst, pipeline_run(brokers, (struct pipeline){probes->count, prepare,
                                                                            take, &probing}));
    } while (probing.throttle_ms > 0 && talk_sleep(&brokers->talk, probing.throttle_ms));
    backup_foreach (probe, *probes) {
        if (probe->state == PROBE_WANTED) probe->state = PROBE_FAILED;
        if (probe->state == PROBE_FAILED) worst = copier_worse(worst, COPY_RETRY);
    }
    return worst;
}

enum copy_result probe_advance(struct brokers *brokers, struct probe *probe, int64_t offset)
{
    enum copy_result result = COPY_OK;
    probe->state = PROBE_WANTED;
    probe->offset = offset;
    if (probe->rest.size > 0) take_batch(brokers, probe, probe->rest);
    while (probe->state == PROBE_WANTED) {
        struct request request;
        int32_t leader = make_request(brokers, probe, SCAN_BYTES, &request);
        const struct fetch_response *response =
            leader < 0
                ? NULL
                : brokers_ask(brokers, leader, &wire_fetch_request, &request.body, FETCH_BY_NAME);
        if (response == NULL) return COPY_RETRY;
        result = take_response(brokers, response, probe);
        if (!talk_sleep(&brokers->talk, response->throttle_time_ms)) return COPY_FAILED;
    }
    return result;
}

enum copy_result probe_aborted(struct brokers *brokers, const struct probe *probe, int64_t *first)
{
    struct probe found = *probe;
    struct request request;
    int32_t leader = make_request(brokers, probe, 1, &request);
    if (leader < 0) return COPY_RETRY;
    request.body.isolation_level = READ_COMMITTED;
    request.body.min_bytes = 0; /* An open transaction may begin at the offset. */
    for (;;) {
        const struct fetch_response *response =
            brokers_ask(brokers, leader, &wire_fetch_request, &request.body, FETCH_BY_NAME);
        if (response == NULL) return COPY_RETRY;
        backup_foreach (topic, response->responses)
            backup_foreach (data, topic->partitions) {
                if (data->error_code == KAFKA_NONE && data->last_stable_offset == probe->offset)
                    return COPY_OK;
                backup_foreach (aborted, data->aborted_transactions)
                    *first = MIN(*first, aborted->first_offset);
            }
        enum copy_result result = take_response(brokers, response, &found);
        if (found.state != PROBE_WANTED) return result;
        if (!talk_sleep(&brokers->talk, response->throttle_time_ms)) return COPY_FAILED;
    }
}
