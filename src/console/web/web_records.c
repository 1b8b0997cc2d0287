/* web_records.c - record batches to JSON and back, so that the browser needs no codec. */
#include "client/aborted.h"
#include "console/web/web_call.h"
#include "console/web/web_schemas.h"
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "record/batch_build.h"
#include "record/legacy.h"
#include "record/murmur.h"
#include "sys/clock.h"
#include "text/json.h"

#define FETCH_VERSION  12
#define FIELD_BYTES    (256u * 1024u) /* More of a key or value is sent only on request. */
#define RESPONSE_BYTES (8u * 1024u * 1024u)
#define HEADERS_MAX    1000

struct listing {
    struct json_writer writer;
    struct compress_work work;
    struct web_schemas schemas;
    int64_t next; /* The first offset that has not been covered. */
    int32_t count, limit;
    bool whole; /* Neither fields nor the list of headers are truncated. */
    bool committed, with_aborted;
    const char *transaction; /* Of the current batch: "aborted", "undecided" or NULL. */
};

/* `decoded` is NULL for the parts of a header. */
static void put_field(struct listing *listing,
                      bool is_key,
                      struct view bytes,
                      const struct record *decoded)
{
    struct json_writer *writer = &listing->writer;
    struct serde_record field = {listing->schemas.topic, is_key, bytes, VIEW_EMPTY};
    struct record_header header;
    const char *name = is_key ? "key" : "value";
    if (bytes.null) {
        JSON_PUT(writer, JSON_NULL(name));
        return;
    }
    JSON_PUT(writer, JSON_OBJECT(name), JSON_UINT("size", bytes.size),
             JSON_BASE64("data", listing->whole
                                     ? bytes
                                     : view_of(bytes.data, MIN(bytes.size, FIELD_BYTES))));
    uint32_t at = 0;
    for (int32_t i = 0;
         decoded != NULL && i < decoded->header_count && record_header_next(decoded, &at, &header);
         i++)
        if (serde_is_schema_header(&field, header.key)) field.header = header.value;
    if (decoded != NULL) web_schemas_decode(&listing->schemas, decoded->key, &field, writer);
    JSON_PUT(writer, JSON_END);
}

static bool is_full(const struct listing *listing)
{
    return listing->count >= listing->limit || listing->writer.out->size_bytes >= RESPONSE_BYTES;
}

static int64_t after(int64_t offset)
{
    return offset == INT64_MAX ? offset : offset + 1;
}

static void put_record(struct listing *listing, const struct record *record)
{
    struct json_writer *writer = &listing->writer;
    struct record_header header;
    uint32_t at = 0;
    if (record->offset < listing->next) return;
    listing->next = after(record->offset);
    listing->count++;
    JSON_PUT(writer, JSON_OBJECT(NULL), JSON_INT("offset", record->offset),
             JSON_INT("time", record->timestamp_ms),
             JSON_IF(listing->transaction != NULL, JSON_TEXT("transaction", listing->transaction)));
    put_field(listing, true, record->key, record);
    put_field(listing, false, record->value, record);
    JSON_PUT(writer, JSON_INT("headerCount", record->header_count), JSON_ARRAY("headers"));
    int32_t sent = listing->whole ? record->header_count : MIN(record->header_count, HEADERS_MAX);
    for (int32_t i = 0; i < sent && record_header_next(record, &at, &header); i++) {
        JSON_PUT(writer, JSON_OBJECT(NULL));
        put_field(listing, true, header.key, NULL);
        put_field(listing, false, header.value, NULL);
        JSON_PUT(writer, JSON_END);
    }
    JSON_PUT(writer, JSON_END, JSON_END);
}

static enum record_fault put_batch(struct listing *listing,
                                   const struct batch_header *header,
                                   struct view batch)
{
    struct record record = {0};
    struct record_iter iter;
    if (header->magic < 2) {
        struct legacy_iter legacy;
        legacy_iter_begin(&legacy, &listing->work, batch);
        while (!is_full(listing) && legacy_next(&legacy, &record))
            put_record(listing, &record);
        return legacy_iter_end(&legacy);
    }
    record_iter_begin(&iter, &listing->work, header, batch);
    while (!is_full(listing) && record_next(&iter, &record))
        put_record(listing, &record);
    return record_iter_end(&iter);
}

/* Sets `transaction`. Only a read_committed response says which transactions were aborted. */
static bool is_hidden(struct listing *listing,
                      struct fetch_response_partition_data *partition,
                      const struct batch_header *header)
{
    uint16_t attributes = header->magic < 2 ? 0 : header->attributes;
    bool marker = (attributes & BATCH_CONTROL) != 0;
    bool transactional = (attributes & BATCH_TRANSACTIONAL) != 0;
    bool aborted =
        transactional && aborted_batch(partition, header->producer_id, header->base_offset, marker);
    listing->transaction = aborted                                ? "aborted"
                           : transactional && !listing->committed ? "undecided"
                                                                  : NULL;
    return marker || (aborted && !listing->with_aborted);
}

static void put_partition(struct listing *listing, struct fetch_response_partition_data *partition)
{
    struct batch_scan scan = batch_scan_of(partition->records);
    struct batch_header header;
    struct view batch;
    enum record_fault fault = RECORD_OK;
    JSON_PUT(&listing->writer, JSON_OBJECT(NULL), JSON_INT("partition", partition->partition_index),
             JSON_INT("errorCode", partition->error_code), JSON_ARRAY("records"));
    while (fault == RECORD_OK && !is_full(listing) && batch_next(&scan, &header, &batch)) {
        if (!batch_crc_valid(&header, batch))
            fault = RECORD_CRC; /* Its attributes do not tell whether it is hidden. */
        else if (!is_hidden(listing, partition, &header))
            fault = put_batch(listing, &header, batch);
        if (fault == RECORD_OK && !is_full(listing))
            listing->next = MAX(listing->next, after(batch_last_offset(&header)));
    }
    if (fault == RECORD_OK && scan.fault != RECORD_NO_BATCH) fault = scan.fault;
    JSON_PUT(&listing->writer, JSON_END, JSON_INT("next", listing->next),
             JSON_TEXT("fault", fault == RECORD_OK ? "" : record_fault_text(fault)), JSON_END);
}

static int64_t requested_offset(const struct fetch_request *request, int32_t partition)
{
    const struct fetch_request_fetch_topic *topic = request->topics.items;
    for (int32_t i = 0; i < topic->partitions.count; i++)
        if (topic->partitions.items[i].partition == partition)
            return topic->partitions.items[i].fetch_offset;
    return 0;
}

bool web_fetch(struct web_call *call)
{
    const struct fetch_request *request =
        web_read_request(call, &wire_fetch_request, FETCH_VERSION);
    if (request == NULL) return false;
    if (request->topics.count != 1 || request->replica_id != -1)
        return console_fail(call->http, 400, "the console fetches one topic, as a consumer");
    struct fetch_response *response =
        web_exchange(call, &wire_fetch_request, FETCH_VERSION, request);
    if (response == NULL) return false;
    struct listing listing = {.writer.out = call->out,
                              .committed = request->isolation_level == 1,
                              .limit = web_number(call->input, "limit")};
    listing.whole = json_object_get_boolean(json_object_object_get(call->input, "whole"));
    listing.with_aborted = json_object_get_boolean(json_object_object_get(call->input, "aborted"));
    compress_work_init(&listing.work, &call->http->mem);
    web_schemas_begin(&listing.schemas, call, request->topics.items[0].topic);
    JSON_PUT(&listing.writer, JSON_OBJECT(NULL), JSON_INT("errorCode", response->error_code),
             JSON_ARRAY("partitions"));
    for (int32_t t = 0; t < response->responses.count; t++) {
        struct fetch_response_fetchable_topic_response *topic = &response->responses.items[t];
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            listing.next = requested_offset(request, topic->partitions.items[i].partition_index);
            listing.count = 0;
            put_partition(&listing, &topic->partitions.items[i]);
        }
    }
    JSON_PUT(&listing.writer, JSON_END);
    web_schemas_end(&listing.schemas, &listing.writer);
    json_writer_end(&listing.writer);
    compress_work_free(&listing.work);
    return true;
}

/* A member that is text, null, or bytes in the form in which `fetch` returns them. */
static bool read_field(struct web_call *call,
                       struct json_object *object,
                       const char *name,
                       struct view *out)
{
    struct json_object *field = json_object_object_get(object, name);
    *out = web_text(object, name);
    if (!json_object_is_type(field, json_type_object)) return true;
    struct view text = web_text(field, "data");
    uint8_t *bytes = arena_get(&call->arena, (size_t)text.size + 3);
    if (bytes == NULL) return console_fail(call->http, 500, "out of memory");
    int64_t size = text.null ? -1 : json_base64((const char *)text.data, text.size, bytes);
    if (size < 0 || size != web_number(field, "size"))
        return console_fail(call->http, 400, "a %s is truncated or is not base64", name);
    *out = view_of(bytes, (uint32_t)size);
    return true;
}

bool web_batch(struct web_call *call)
{
    struct json_object *list = json_object_object_get(call->input, "headers");
    size_t count = json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
    struct record_header headers[HEADERS_MAX];
    if (count > HEADERS_MAX)
        return console_fail(call->http, 400, "more than %d headers", HEADERS_MAX);
    for (size_t i = 0; i < count; i++) {
        struct json_object *item = json_object_array_get_idx(list, i);
        if (!read_field(call, item, "key", &headers[i].key) ||
            !read_field(call, item, "value", &headers[i].value))
            return false;
        if (headers[i].key.null) return console_fail(call->http, 400, "a header needs a key");
    }
    struct record_input record = {.timestamp_ms = clock_us(CLOCK_REALTIME) / 1000,
                                  .headers = headers,
                                  .header_count = (int32_t)count};
    struct serde_error warning = {0};
    if (!read_field(call, call->input, "key", &record.key) ||
        !read_field(call, call->input, "value", &record.value) ||
        !web_schemas_encode(call, true, &record.key, &warning) ||
        !web_schemas_encode(call, false, &record.value, &warning))
        return false;
    struct batch_build build;
    struct sink sink;
    struct view batch;
    sink_init(&sink, &call->http->mem, RESPONSE_BYTES);
    batch_build_begin(&build, NULL, &sink, &batch_build_plain);
    batch_build_add(&build, &record);
    enum record_fault fault = batch_build_finish(&build, -1, &batch);
    if (fault == RECORD_OK)
        JSON_LINE(call->out,
                  JSON_UINT("hash", record.key.null ? 0 : murmur_2(record.key) & 0x7fffffffu),
                  JSON_BASE64("records", batch),
                  JSON_IF(warning.text[0] != '\0', JSON_TEXT("warning", warning.text)));
    sink_free(&sink);
    return fault == RECORD_OK || console_fail(call->http, 500, "%s", record_fault_text(fault));
}
