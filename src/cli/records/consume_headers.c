/* consume_headers.c - a record's headers with every byte of their names.
 *
 * librdkafka returns names as C strings and limits the number of headers. A record that it cannot
 * return in full is fetched again from the leader; the response serves the following records too.
 */
#include <inttypes.h>

#include "admin/partition_io.h"
#include "cli/records/consume.h"
#include "gen/fetch_response.h"
#include "record/batch.h"

#define COMPARED_MAX 256 /* Checking names takes quadratic time. */

/* A position in the last Fetch response. */
struct consume_refetch {
    char topic[UINT8_MAX + 1];
    struct arena response;
    struct compress_work work;
    int32_t partition;
    struct batch_scan scan;
    struct batch_header header;
    struct record_iter iter;
    bool in_batch;
};

static void end_batch(struct consume_refetch *refetch)
{
    if (refetch->in_batch) (void)record_iter_end(&refetch->iter);
    refetch->in_batch = false;
}

/* False: the rest of the response has no record at this offset. */
static bool advance(struct consume_refetch *refetch, int64_t offset, struct record *out)
{
    for (;;) {
        struct view batch;
        while (refetch->in_batch && record_next(&refetch->iter, out))
            if (out->offset >= offset) return out->offset == offset;
        end_batch(refetch);
        if (!batch_next(&refetch->scan, &refetch->header, &batch)) return false;
        refetch->in_batch = refetch->header.magic == 2 &&
                            batch_last_offset(&refetch->header) >= offset &&
                            batch_crc_valid(&refetch->header, batch);
        if (refetch->in_batch)
            record_iter_begin(&refetch->iter, &refetch->work, &refetch->header, batch);
    }
}

static rd_kafka_resp_err_t fetch_from(struct consume_printer *printer,
                                      const rd_kafka_message_t *message)
{
    struct consume_refetch *refetch = printer->refetch;
    end_batch(refetch);
    refetch->partition = -1;
    struct talk_call call = client_call(printer->client, &refetch->response);
    struct partition_read read = {view_of_string(refetch->topic), message->partition,
                                  message->offset, .max_bytes = CONSUME_FETCH_BYTES};
    const struct fetch_response_partition_data *data =
        partition_io_read(&printer->client->talk, &call, &read);
    if (data == NULL) return client_call_error(printer->client, &call);
    refetch->partition = message->partition;
    refetch->scan = batch_scan_of(data->records);
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

static void *allocate(struct consume_printer *printer, struct arena *arena, size_t size_bytes)
{
    void *block = arena_get(arena, MAX(size_bytes, 1u));
    if (block == NULL) (void)cli_fail(printer->client->cli, CLI_FAILED, "out of memory");
    return block;
}

static bool find_record(struct consume_printer *printer,
                        const rd_kafka_message_t *message,
                        struct record *out)
{
    struct client *client = printer->client;
    char what[400];
    if (printer->refetch == NULL || strcmp(printer->refetch->topic, printer->topic) != 0) {
        consume_headers_close(printer);
        if (printer->refetch == NULL)
            printer->refetch = allocate(printer, &client->arena, sizeof(*printer->refetch));
        if (printer->refetch == NULL) return false;
        *printer->refetch = (struct consume_refetch){.partition = -1};
        compress_work_init(&printer->refetch->work, client->cli->mem);
        arena_init(&printer->refetch->response, client->cli->mem, 0);
        (void)snprintf(printer->refetch->topic, sizeof(printer->refetch->topic), "%s",
                       printer->topic);
    }
    if (printer->refetch->partition == message->partition &&
        advance(printer->refetch, message->offset, out))
        return true;
    rd_kafka_resp_err_t error = fetch_from(printer, message);
    bool fetched = error == RD_KAFKA_RESP_ERR_NO_ERROR;
    if (fetched && advance(printer->refetch, message->offset, out)) return true;
    (void)snprintf(what, sizeof(what), "could not read the headers of %s-%d@%" PRId64,
                   printer->topic, message->partition, message->offset);
    (void)client_fail(client, what, error,
                      fetched ? "the record is damaged or has just been removed" : NULL);
    return false;
}

/* False: a name is truncated. A lookup by name compares whole names, so it then finds fewer headers
 * than the list shows under that name. */
static bool copy_list(const struct client_library *rd,
                      const rd_kafka_headers_t *list,
                      struct record_header *out)
{
    const char *name;
    const void *value;
    size_t size;
    for (size_t i = 0;
         rd->header_get_all(list, i, &name, &value, &size) == RD_KAFKA_RESP_ERR_NO_ERROR; i++) {
        size_t earlier = 0;
        out[i] = (struct record_header){view_of_string(name),
                                        value == NULL ? VIEW_NULL : view_of(value, (uint32_t)size)};
        for (size_t j = 0; j < i; j++)
            earlier += view_equal(out[j].key, out[i].key);
        if (rd->header_get(list, earlier, name, &value, &size) != RD_KAFKA_RESP_ERR_NO_ERROR)
            return false;
    }
    return true;
}

static bool reserve(struct consume_printer *printer, size_t count)
{
    printer->header_count = count;
    if (count <= printer->header_capacity) return true;
    printer->header_capacity = 2 * count;
    printer->headers =
        allocate(printer, &printer->client->arena, 2 * count * sizeof(*printer->headers));
    return printer->headers != NULL;
}

bool consume_headers_load(struct consume_printer *printer, const rd_kafka_message_t *message)
{
    const struct client_library *rd = &printer->client->rd;
    rd_kafka_headers_t *list = NULL;
    rd_kafka_resp_err_t error = rd->message_headers(message, &list);
    struct record record;
    if (error == RD_KAFKA_RESP_ERR__NOENT) return reserve(printer, 0);
    if (error == RD_KAFKA_RESP_ERR_NO_ERROR && rd->header_cnt(list) <= COMPARED_MAX) {
        if (!reserve(printer, rd->header_cnt(list))) return false;
        if (copy_list(rd, list, printer->headers)) return true;
    }
    if (!find_record(printer, message, &record) || !reserve(printer, (size_t)record.header_count))
        return false;
    uint32_t at = 0;
    for (size_t i = 0; i < printer->header_count; i++) {
        bool present = record_header_next(&record, &at, &printer->headers[i]);
        assert(present);
    }
    return true;
}

void consume_headers_close(struct consume_printer *printer)
{
    if (printer->refetch == NULL) return;
    end_batch(printer->refetch);
    compress_work_free(&printer->refetch->work);
    arena_free(&printer->refetch->response);
}
