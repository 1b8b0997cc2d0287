/* consume_headers.c - the headers of a group's record, with every byte of their names.
 *
 * librdkafka returns names as C strings and limits the number of headers. A record that it cannot
 * return in full is fetched again from the leader; the response serves the following ones too.
 */
#include <inttypes.h>

#include "cli/records/consume.h"

#define COMPARED_MAX 256 /* Checking names takes quadratic time. */
#define FETCH_BYTES  (256 * 1024)
#define SKIPPED_MAX  1000 /* Records that are passed rather than fetch again. */
#define WAIT_MS      1000

struct consume_headers {
    struct sink bytes;           /* As a batch has them. */
    struct topic_reader *reader; /* Of one partition, or NULL. */
};

static bool continues(const struct topic_reader *reader,
                      struct view topic,
                      const rd_kafka_message_t *message)
{
    const struct topic_reader_partition *partition =
        reader == NULL ? NULL : topic_reader_partition(reader, 0);
    return partition != NULL && !partition->done && view_equal(partition->topic, topic) &&
           partition->index == message->partition && partition->next <= message->offset &&
           message->offset - partition->next <= SKIPPED_MAX;
}

static bool fetch_again(struct consume *consume,
                        const rd_kafka_message_t *message,
                        struct record *out)
{
    struct client *client = &consume->client;
    struct topic_reader **reader = &consume->headers->reader;
    const char *name = client->rd.topic_name(message->rkt);
    struct topic_reader_event event = {.kind = READER_STEP};
    char what[400];
    if (!continues(*reader, view_of_string(name), message)) {
        struct topic_reader_options options = consume_reader_options(consume);
        options.uncommitted = true;
        options.patience_ms = client->talk.timeout_ms;
        options.fetch_bytes = FETCH_BYTES;
        topic_reader_free(*reader);
        *reader = topic_reader_new(&client->talk, &options);
        if (*reader == NULL || topic_reader_add(*reader, view_of_string(name), message->partition,
                                                message->offset, TOPIC_READER_NO_END) == NULL)
            return cli_fail(client->cli, CLI_FAILED, "out of memory") == CLI_OK;
    }
    while (event.kind != READER_FAILED && event.kind != READER_DELETED && cli_stop_signal == 0 &&
           (event.kind != READER_MATCH || event.offset < message->offset))
        event = topic_reader_next(*reader, WAIT_MS);
    if (event.kind == READER_MATCH && event.offset == message->offset) {
        out->header_count = event.record->header_count;
        out->header_bytes = event.record->header_bytes;
        return true;
    }
    (void)snprintf(what, sizeof(what), "could not read the headers of %s-%d@%" PRId64, name,
                   message->partition, message->offset);
    if (event.kind == READER_FAILED)
        (void)client_fail(client, what, (rd_kafka_resp_err_t)event.partition->error, event.problem);
    else
        (void)cli_fail(client->cli, CLI_FAILED, "%s: %s", what,
                       cli_stop_signal != 0 ? "interrupted" : "the record has just been removed");
    return false;
}

static void put_bytes(struct sink *sink, const void *data, size_t size)
{
    uint8_t length[SINK_VARLONG_BYTES];
    sink_put(sink, length,
             (uint32_t)(sink_varlong_store(length, data == NULL ? -1 : (int64_t)size) - length));
    if (data != NULL && size > 0) sink_put(sink, data, (uint32_t)size);
}

/* False: a name is truncated. A lookup by name compares whole names, so it then finds fewer headers
 * than the list shows under that name. */
static bool copy_list(const struct client_library *rd,
                      const rd_kafka_headers_t *list,
                      struct sink *out)
{
    const char *names[COMPARED_MAX];
    const void *value;
    size_t size;
    sink_reset(out);
    for (size_t i = 0; i < rd->header_cnt(list); i++) {
        size_t earlier = 0;
        if (rd->header_get_all(list, i, &names[i], &value, &size) != RD_KAFKA_RESP_ERR_NO_ERROR)
            return false;
        put_bytes(out, names[i], strlen(names[i]));
        put_bytes(out, value, size);
        for (size_t j = 0; j < i; j++)
            earlier += strcmp(names[j], names[i]) == 0;
        if (rd->header_get(list, earlier, names[i], &value, &size) != RD_KAFKA_RESP_ERR_NO_ERROR)
            return false;
    }
    return out->fault == SINK_OK;
}

bool consume_headers_load(struct consume *consume,
                          const rd_kafka_message_t *message,
                          struct record *out)
{
    struct client *client = &consume->client;
    rd_kafka_headers_t *list = NULL;
    rd_kafka_resp_err_t error = client->rd.message_headers(message, &list);
    if (error == RD_KAFKA_RESP_ERR__NOENT) return true;
    if (consume->headers == NULL) {
        consume->headers = talk_get(&client->talk, sizeof(*consume->headers));
        if (consume->headers == NULL) return false;
        sink_init(&consume->headers->bytes, client->cli->mem, RECORD_BYTES_MAX);
    }
    if (error != RD_KAFKA_RESP_ERR_NO_ERROR || client->rd.header_cnt(list) > COMPARED_MAX ||
        !copy_list(&client->rd, list, &consume->headers->bytes))
        return fetch_again(consume, message, out);
    out->header_count = (int32_t)client->rd.header_cnt(list);
    out->header_bytes = sink_view(&consume->headers->bytes);
    return true;
}

void consume_headers_close(struct consume *consume)
{
    if (consume->headers == NULL) return;
    topic_reader_free(consume->headers->reader);
    sink_free(&consume->headers->bytes);
}
