/* web_records.c - see web_records.h. */
#include "console/web/web_records.h"

#include "record/batch_build.h"
#include "record/murmur.h"
#include "sys/clock.h"
#include "text/json.h"

#define FIELD_BYTES (256u * 1024u) /* More of a key or value is sent only for a copy. */
#define BATCH_BYTES (8u * 1024u * 1024u)
#define HEADERS_MAX 1000

/* As the Java producer's partitioner. */
static uint32_t hash_of(struct view key)
{
    return key.null ? 0 : murmur_2(key) & 0x7fffffffU;
}

/* `decoded` is NULL for the parts of a header. */
static void put_field(struct json_writer *writer,
                      struct web_schemas *schemas,
                      bool is_key,
                      struct view bytes,
                      const struct record *decoded)
{
    const char *name = is_key ? "key" : "value";
    if (bytes.null) {
        JSON_PUT(writer, JSON_NULL(name));
        return;
    }
    uint32_t sent_bytes = schemas == NULL ? bytes.size : MIN(bytes.size, FIELD_BYTES);
    JSON_PUT(writer, JSON_OBJECT(name), JSON_UINT("size", bytes.size),
             JSON_BASE64("data", view_of(bytes.data, sent_bytes)));
    if (schemas != NULL && decoded != NULL) {
        struct serde_record field = {schemas->topic, is_key, bytes, VIEW_EMPTY};
        struct record_header header;
        uint32_t at = 0;
        for (int32_t i = 0; i < decoded->header_count && record_header_next(decoded, &at, &header);
             i++)
            if (serde_is_schema_header(&field, header.key)) field.header = header.value;
        web_schemas_decode(schemas, decoded->key, &field, writer);
    }
    JSON_PUT(writer, JSON_END);
}

void web_record_put(struct json_writer *writer,
                    struct web_schemas *schemas,
                    int32_t partition,
                    const struct record *record,
                    const char *transaction)
{
    struct record_header header;
    uint32_t at = 0;
    JSON_PUT(writer, JSON_OBJECT(NULL), JSON_INT("partition", partition),
             JSON_INT("offset", record->offset), JSON_INT("time", record->timestamp_ms),
             JSON_IF(transaction != NULL, JSON_TEXT("transaction", transaction)),
             JSON_IF(schemas == NULL, JSON_UINT("hash", hash_of(record->key))));
    put_field(writer, schemas, true, record->key, record);
    put_field(writer, schemas, false, record->value, record);
    JSON_PUT(writer, JSON_INT("headerCount", record->header_count), JSON_ARRAY("headers"));
    int32_t sent = schemas == NULL ? record->header_count : MIN(record->header_count, HEADERS_MAX);
    for (int32_t i = 0; i < sent && record_header_next(record, &at, &header); i++) {
        JSON_PUT(writer, JSON_OBJECT(NULL));
        put_field(writer, schemas, true, header.key, NULL);
        put_field(writer, schemas, false, header.value, NULL);
        JSON_PUT(writer, JSON_END);
    }
    JSON_PUT(writer, JSON_END, JSON_END);
}

const char *web_record_field(struct web_call *call,
                             struct json_object *object,
                             const char *name,
                             struct view *out)
{
    struct json_object *field = json_object_object_get(object, name);
    *out = web_text(object, name);
    if (!json_object_is_type(field, json_type_object)) return NULL;
    struct view text = web_text(field, "data");
    uint8_t *bytes = arena_get(&call->arena, (size_t)text.size + 3);
    if (bytes == NULL) return "out of memory";
    int64_t size = text.null ? -1 : json_base64((const char *)text.data, text.size, bytes);
    if (size < 0 || size != web_number(field, "size")) return "it is truncated or is not base64";
    *out = view_of(bytes, (uint32_t)size);
    return NULL;
}

static bool read_pair(struct web_call *call,
                      struct json_object *object,
                      struct view *key,
                      struct view *value)
{
    const char *problem = web_record_field(call, object, "key", key);
    if (problem == NULL) problem = web_record_field(call, object, "value", value);
    return problem == NULL || console_fail(call->http, 400, "invalid key or value: %s", problem);
}

static size_t length_of(struct json_object *list)
{
    return json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
}

/* The record and its headers are in the call's arena. */
static bool read_record(struct web_call *call, struct json_object *object, struct record_input *out)
{
    struct json_object *list = json_object_object_get(object, "headers");
    size_t count = length_of(list);
    if (count > HEADERS_MAX)
        return console_fail(call->http, 400, "more than %d headers", HEADERS_MAX);
    struct record_header *headers = arena_get(&call->arena, (count + 1) * sizeof(*headers));
    if (headers == NULL) return console_fail(call->http, 500, "out of memory");
    for (size_t i = 0; i < count; i++) {
        if (!read_pair(call, json_object_array_get_idx(list, i), &headers[i].key,
                       &headers[i].value))
            return false;
        if (headers[i].key.null) return console_fail(call->http, 400, "a header needs a key");
    }
    *out = (struct record_input){
        .timestamp_ms = clock_wall_ms(), .headers = headers, .header_count = (int32_t)count};
    return read_pair(call, object, &out->key, &out->value);
}

/* Without a producer id, the batch is not idempotent. */
static bool read_producer(struct web_call *call, struct batch_build_options *out)
{
    int64_t id = web_integer(call->input, "producerId", BATCH_NO_PRODUCER);
    int32_t epoch = web_number(call->input, "producerEpoch");
    int32_t sequence = web_number(call->input, "sequence");
    if (id == BATCH_NO_PRODUCER) return true;
    if (id < 0 || epoch < 0 || epoch > INT16_MAX || sequence < 0)
        return console_fail(call->http, 400, "invalid producerId, producerEpoch or sequence");
    out->producer_id = id;
    out->producer_epoch = (int16_t)epoch;
    out->base_sequence = sequence;
    return true;
}

static bool put_batch(struct web_call *call,
                      const struct record_input *records,
                      size_t count,
                      const char *warning)
{
    struct batch_build build;
    struct sink sink;
    struct view batch;
    struct batch_build_options options = batch_build_plain;
    if (!read_producer(call, &options)) return false;
    sink_init(&sink, &call->http->mem, BATCH_BYTES);
    batch_build_begin(&build, NULL, &sink, &options);
    for (size_t i = 0; i < count; i++)
        batch_build_add(&build, &records[i]);
    enum record_fault fault = batch_build_finish(&build, -1, &batch);
    if (fault == RECORD_OK)
        JSON_LINE(call->out, JSON_UINT("hash", hash_of(records->key)),
                  JSON_BASE64("records", batch),
                  JSON_BOOL("idempotent", options.producer_id != BATCH_NO_PRODUCER),
                  JSON_IF(warning[0] != '\0', JSON_TEXT("warning", warning)));
    sink_free(&sink);
    return fault == RECORD_OK || console_fail(call->http, 500, "%s", record_fault_text(fault));
}

bool web_batch(struct web_call *call)
{
    struct record_input record = {0};
    struct serde_error warning = {0};
    return read_record(call, call->input, &record) &&
           web_schemas_encode(call, true, &record.key, &warning) &&
           web_schemas_encode(call, false, &record.value, &warning) &&
           put_batch(call, &record, 1, warning.text);
}

bool web_copies(struct web_call *call)
{
    struct json_object *list = json_object_object_get(call->input, "records");
    size_t count = length_of(list);
    if (count == 0) return console_fail(call->http, 400, "a batch needs a record");
    struct record_input *records = arena_get(&call->arena, count * sizeof(*records));
    if (records == NULL) return console_fail(call->http, 500, "out of memory");
    for (size_t i = 0; i < count; i++)
        if (!read_record(call, json_object_array_get_idx(list, i), &records[i])) return false;
    return put_batch(call, records, count, "");
}
