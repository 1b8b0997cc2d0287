/* produce_direct.c - Produce requests without librdkafka, which replaces timestamp 0 with the
 * current time.
 *
 * Records are buffered up to one batch's limits, then sent with one request at a time, which keeps
 * their order. Nothing is sent after a failure. */
#include "admin/partition_io.h"
#include "cli/records/produce.h"
#include "gen/errors.h"
#include "gen/init_producer_id_request.h"
#include "gen/init_producer_id_response.h"
#include "gen/metadata_request.h"
#include "record/batch_build.h"
#include "sys/clock.h"

#define RECOUNT_MS 30000 /* Each lookup closes the connections. */

struct buffered_record {
    struct buffered_record *next;
    struct record_input input;
    struct record_header headers[];
};

struct partition_buffer {
    struct buffered_record *first, *last;
    int32_t sequence;
};

struct produce_direct {
    struct client *client;
    rd_kafka_topic_t *topic; /* For the partitioners. */
    struct arena response;
    int64_t retries, timeout_ms; /* For each batch. */
    struct batch_build_options options;
    struct compress_work work;
    struct partition_buffer *partitions; /* In the client's arena. */
    int32_t partition_count;
    int64_t counted_ms; /* When that was looked up. */
    uint32_t sticky;    /* Selects the partition for records without a key. */
    char partitioner[CLIENT_SETTING_BYTES];
    int64_t count_max, bytes_max, record_max, linger_ms;

    struct arena buffer;
    int64_t count, bytes, due_ms; /* Of the buffered records. */
};

static bool check(struct produce *produce, rd_kafka_resp_err_t error)
{
    if (error == RD_KAFKA_RESP_ERR_NO_ERROR) return true;
    if (produce->failed++ == 0) produce->first_error = error;
    return false;
}

/* A topic that is being created has no partitions yet, and asking again helps. */
static int16_t topic_error(const void *body)
{
    const struct metadata_response *response = body;
    if (response->topics.count != 1) return KAFKA_UNKNOWN_SERVER_ERROR;
    const topic_metadata *topic = response->topics.items;
    if (topic->error_code == KAFKA_NONE && topic->partitions.count <= 0)
        return KAFKA_LEADER_NOT_AVAILABLE;
    return topic->error_code;
}

static rd_kafka_resp_err_t describe_topic(struct produce *produce, int32_t *count)
{
    struct client *client = &produce->client;
    char text[CLIENT_SETTING_BYTES];
    struct metadata_request_metadata_request_topic topic = {.name = view_of_string(produce->topic)};
    struct metadata_request request = {.topics.items = &topic, .topics.count = 1};
    request.allow_auto_topic_creation =
        strcmp(client_setting(client, "allow.auto.create.topics", text), "true") == 0;
    struct talk_call call = client_call(client, &produce->direct->response);
    call.question = (struct talk_question){&wire_metadata_request, &request, TALK_METADATA_VERSION,
                                           topic_error};
    call.retries_errors = true;
    const struct metadata_response *response = talk_try_call(&client->talk, &call);
    if (call.error == KAFKA_NONE) *count = response->topics.items->partitions.count;
    return client_call_error(client, &call);
}

/* Makes room for partitions that the topic has gained. */
static bool count_partitions(struct produce *produce)
{
    struct produce_direct *direct = produce->direct;
    int32_t count = 0;
    if (!check(produce, describe_topic(produce, &count))) return false;
    direct->counted_ms = clock_now_ms();
    if (count <= direct->partition_count) return true;
    struct partition_buffer *grown =
        arena_get(&produce->client.arena, (size_t)count * sizeof(*grown));
    if (grown == NULL) return check(produce, RD_KAFKA_RESP_ERR__CRIT_SYS_RESOURCE);
    if (direct->partition_count > 0)
        memcpy(grown, direct->partitions, (size_t)direct->partition_count * sizeof(*grown));
    direct->partitions = grown;
    direct->partition_count = count;
    return true;
}

static void read_settings(struct produce_direct *direct, const struct client *client)
{
    struct batch_build_options *options = &direct->options;
    char codec[CLIENT_SETTING_BYTES];
    int32_t level = (int32_t)client_number(client, "compression.level");
    int64_t timeout_ms = client_number(client, "message.timeout.ms");
    (void)compress_by_name(view_of_string(client_setting(client, "compression.codec", codec)),
                           &options->codec);
    if (level >= 0 && compress_level_valid(options->codec, level)) options->level = level;
    (void)client_setting(client, "partitioner", direct->partitioner);
    direct->record_max = client_number(client, "message.max.bytes");
    direct->bytes_max =
        MIN(client_number(client, "batch.size"), direct->record_max) - BATCH_HEADER_BYTES;
    direct->count_max = client_number(client, "batch.num.messages");
    direct->linger_ms = client_number(client, "queue.buffering.max.ms");
    direct->retries = client_number(client, "message.send.max.retries");
    direct->timeout_ms = timeout_ms == 0 ? INT64_MAX / 2 : timeout_ms;
}

bool produce_direct_open(struct produce *produce)
{
    struct client *client = &produce->client;
    struct produce_direct *direct = arena_get(&client->arena, sizeof(*direct));
    if (direct == NULL) return check(produce, RD_KAFKA_RESP_ERR__CRIT_SYS_RESOURCE);
    produce->direct = direct;
    direct->options = batch_build_plain;
    direct->sticky = (uint32_t)clock_now_ms();
    arena_init(&direct->buffer, client->cli->mem, 0);
    compress_work_init(&direct->work, client->cli->mem);
    arena_init(&direct->response, client->cli->mem, 0);
    direct->client = client;
    direct->topic = client->rd.topic_new(client->handle, produce->topic, NULL);
    if (direct->topic == NULL)
        (void)client_fail(client, produce->topic, client->rd.last_error(), NULL);
    if (direct->topic == NULL || !count_partitions(produce)) return false;
    read_settings(direct, client);
    if (produce->ack_timeout_ms > 0) direct->timeout_ms = produce->ack_timeout_ms;
    return true;
}

void produce_direct_close(struct produce_direct *direct)
{
    if (direct == NULL) return;
    if (direct->topic != NULL) direct->client->rd.topic_destroy(direct->topic);
    arena_free(&direct->response);
    compress_work_free(&direct->work);
    arena_free(&direct->buffer);
}

/* ---- sending --------------------------------------------------------------------------------- */

/* As in the library, `retries` decides about a second copy, and idempotence makes it harmless. */
static struct talk_call producer_call(struct produce_direct *direct)
{
    struct talk_call call = client_call(direct->client, &direct->response);
    int64_t socket_ms = client_number(direct->client, "socket.timeout.ms");
    call.timeout_ms = MIN(socket_ms, direct->timeout_ms);
    call.retry_ms = direct->timeout_ms;
    call.attempts_max = (uint32_t)direct->retries + 1;
    call.repeat = TALK_REPEAT_ALWAYS;
    return call;
}

static rd_kafka_resp_err_t acquire_producer_id(struct produce_direct *direct,
                                               struct talk_destination leader)
{
    struct init_producer_id_request body;
    char text[CLIENT_SETTING_BYTES];
    if (direct->options.producer_id != BATCH_NO_PRODUCER ||
        strcmp(client_setting(direct->client, "enable.idempotence", text), "true") != 0)
        return RD_KAFKA_RESP_ERR_NO_ERROR;
    wire_defaults(&wire_init_producer_id_request, &body);
    body.transactional_id = VIEW_NULL;
    struct talk_call call = producer_call(direct);
    call.to = leader;
    call.question = (struct talk_question){&wire_init_producer_id_request, &body, INT16_MAX, NULL};
    const struct init_producer_id_response *response = talk_try_call(&direct->client->talk, &call);
    rd_kafka_resp_err_t error = client_call_error(direct->client, &call);
    if (error != RD_KAFKA_RESP_ERR_NO_ERROR) return error;
    direct->options.producer_id = response->producer_id;
    direct->options.producer_epoch = response->producer_epoch;
    return error;
}

static rd_kafka_resp_err_t send_batch(struct produce *produce, int32_t index, struct view batch)
{
    struct client *client = &produce->client;
    struct talk_call call = producer_call(produce->direct);
    struct partition_write write = {view_of_string(produce->topic), index, batch,
                                    .acks = (int16_t)client_number(client, "request.required.acks"),
                                    .timeout_ms =
                                        (int32_t)client_number(client, "request.timeout.ms")};
    return partition_io_write(&client->talk, &call, &write) ? RD_KAFKA_RESP_ERR_NO_ERROR
                                                            : client_call_error(client, &call);
}

static rd_kafka_resp_err_t send_partition(struct produce *produce, int32_t index)
{
    struct produce_direct *direct = produce->direct;
    struct partition_buffer *partition = &direct->partitions[index];
    struct batch_build build;
    struct sink sink;
    struct view batch;
    rd_kafka_resp_err_t error =
        acquire_producer_id(direct, TALK_LEADER(view_of_string(produce->topic), index));
    if (error != RD_KAFKA_RESP_ERR_NO_ERROR) return error;
    if (direct->options.producer_id != BATCH_NO_PRODUCER)
        direct->options.base_sequence = partition->sequence;
    sink_init(&sink, produce->client.cli->mem, INT32_MAX);
    batch_build_begin(&build, &direct->work, &sink, &direct->options);
    for (const struct buffered_record *record = partition->first; record != NULL;
         record = record->next)
        batch_build_add(&build, &record->input);
    partition->sequence = batch_sequence_add(partition->sequence, build.count);
    error = batch_build_finish(&build, -1, &batch) == RECORD_OK
                ? send_batch(produce, index, batch)
                : RD_KAFKA_RESP_ERR__CRIT_SYS_RESOURCE;
    sink_free(&sink);
    return error;
}

void produce_direct_flush(struct produce *produce)
{
    struct produce_direct *direct = produce->direct;
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
    if (direct == NULL || direct->count == 0) return;
    for (int32_t i = 0; i < direct->partition_count; i++) {
        struct partition_buffer *partition = &direct->partitions[i];
        if (partition->first != NULL && error == RD_KAFKA_RESP_ERR_NO_ERROR) {
            error = send_partition(produce, i);
            if (error == RD_KAFKA_RESP_ERR__TRANSPORT ||
                error == RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE)
                produce_note_unavailable(produce, i);
        }
        for (const struct buffered_record *record = partition->first; record != NULL;
             record = record->next)
            produce_count(produce, error,
                          (size_t)record->input.key.size + record->input.value.size);
        partition->first = partition->last = NULL;
    }
    arena_reset(&direct->buffer);
    direct->count = direct->bytes = 0;
    direct->sticky++;
}

/* ---- buffering ------------------------------------------------------------------------------- */

int produce_direct_linger_ms(const struct produce_direct *direct)
{
    if (direct == NULL || direct->count == 0) return -1;
    int64_t left_ms = direct->due_ms - clock_now_ms();
    return (int)MAX(left_ms, 0);
}

/* librdkafka's random partitioners may only be called from its own callback. */
static int32_t choose_partition(const struct produce_direct *direct, struct produce_bytes key)
{
    const struct client_library *rd = &direct->client->rd;
    const char *name = direct->partitioner;
    bool consistent = strstr(name, "consistent") != NULL;
    bool keyless = consistent ? key.size == 0 : key.ptr == NULL;
    if (strcmp(name, "random") == 0 || (keyless && strstr(name, "_random") != NULL))
        return (int32_t)(direct->sticky % (uint32_t)direct->partition_count);
    __typeof__(&rd_kafka_msg_partitioner_murmur2) hash = rd->msg_partitioner_murmur2;
    if (consistent) hash = rd->msg_partitioner_consistent;
    if (strstr(name, "fnv1a") != NULL) hash = rd->msg_partitioner_fnv1a;
    return hash(direct->topic, key.ptr, key.size, direct->partition_count, NULL, NULL);
}

/* NULL: out of memory. */
static struct buffered_record *copy_record(struct arena *arena, const struct record_input *input)
{
    struct buffered_record *copy =
        arena_get(arena, sizeof(*copy) + (size_t)input->header_count * sizeof(*copy->headers));
    if (copy == NULL) return NULL;
    copy->input = *input;
    copy->input.key = arena_copy(arena, input->key);
    copy->input.value = arena_copy(arena, input->value);
    copy->input.headers = copy->headers;
    for (int32_t i = 0; i < input->header_count; i++)
        copy->headers[i] = (struct record_header){arena_copy(arena, input->headers[i].key),
                                                  arena_copy(arena, input->headers[i].value)};
    return arena->failed ? NULL : copy;
}

bool produce_direct_add(struct produce *produce, const struct produce_record *record)
{
    struct produce_direct *direct = produce->direct;
    struct record_input input = {.timestamp_ms =
                                     record->has_timestamp ? record->timestamp_ms : clock_wall_ms(),
                                 .key = produce_view(record->key),
                                 .value = produce_view(record->value),
                                 .headers = produce->headers,
                                 .header_count = produce->header_count};
    int64_t size = batch_build_record_size(&input, INT32_MAX, INT64_MAX); /* An upper bound. */
    if (size > direct->record_max) return check(produce, RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE);
    if (direct->count >= direct->count_max || direct->bytes + size > direct->bytes_max)
        produce_direct_flush(produce);
    if (produce->failed > 0) return check(produce, produce->first_error);
    if (record->partition >= direct->partition_count ||
        (direct->count == 0 && clock_now_ms() - direct->counted_ms >= RECOUNT_MS)) {
        if (!count_partitions(produce)) return false;
    }
    int32_t index = record->partition == RD_KAFKA_PARTITION_UA
                        ? choose_partition(direct, record->key)
                        : record->partition;
    if (index >= direct->partition_count)
        return check(produce, RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION);
    struct buffered_record *copy = copy_record(&direct->buffer, &input);
    if (copy == NULL) return check(produce, RD_KAFKA_RESP_ERR__CRIT_SYS_RESOURCE);
    struct partition_buffer *partition = &direct->partitions[index];
    if (partition->last == NULL)
        partition->first = copy;
    else
        partition->last->next = copy;
    partition->last = copy;
    if (direct->count++ == 0) direct->due_ms = clock_now_ms() + direct->linger_ms;
    direct->bytes += size;
    return true;
}
