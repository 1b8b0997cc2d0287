/* produce_delivery.c - counts the records that were stored, and those that failed. */
#include "cli/records/produce.h"

/* The library sends a partition's next batch early only while at most so many records are in
 * flight. */
#define OVERTAKEN_MAX 4

struct produce_partition {
    bool acknowledged; /* Its leader has returned an offset. */
    uint8_t retried;   /* Records. */
};

struct retry {
    struct list entry;
    struct produce_record record;
    char bytes[]; /* Its key and value. */
};

void produce_count(struct produce *produce, rd_kafka_resp_err_t error, size_t size_bytes)
{
    if (error == RD_KAFKA_RESP_ERR_NO_ERROR) {
        produce->delivered++;
        return;
    }
    produce->progress.bytes -= size_bytes;
    if (produce->failed++ == 0) produce->first_error = error;
}

void produce_note_unavailable(struct produce *produce, int32_t partition)
{
    struct offset_row *row =
        offsets_row_of(&produce->rows, view_of_string(produce->topic), partition);
    if (row != NULL) row->error = KAFKA_REQUEST_TIMED_OUT;
}

/* If a batch fails and the next one succeeds, the idempotent library concludes that both are
 * stored, and reports the first without an offset. That does not hold for a partition's first
 * batch, because a broker accepts any sequence number from a producer that is new to it. */
static rd_kafka_resp_err_t check_delivery(struct produce *produce,
                                          const rd_kafka_message_t *message)
{
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR || !produce->idempotent) return message->err;
    size_t index = (size_t)message->partition;
    if (index >= produce->partition_count) {
        size_t count = 2 * index + 1;
        struct produce_partition *grown = arena_get(&produce->client.arena, count * sizeof(*grown));
        if (grown == NULL) return RD_KAFKA_RESP_ERR__CRIT_SYS_RESOURCE;
        if (produce->partition_count > 0)
            memcpy(grown, produce->partitions, produce->partition_count * sizeof(*grown));
        produce->partitions = grown;
        produce->partition_count = count;
    }
    if (message->offset >= 0) produce->partitions[index].acknowledged = true;
    return produce->partitions[index].acknowledged ? RD_KAFKA_RESP_ERR_NO_ERROR
                                                   : RD_KAFKA_RESP_ERR__INCONSISTENT;
}

/* Where idempotence is optional, a record is retried as it would be without it. Such input has the
 * same headers in all records. False: the record counts as failed. */
static bool keep_for_retry(struct produce *produce, const rd_kafka_message_t *message)
{
    struct client *client = &produce->client;
    struct produce_partition *partition = &produce->partitions[message->partition];
    if (produce->format == PRODUCE_JSON ||
        client_config_get(&client->talk.config, "enable.idempotence") != NULL || produce->stalled ||
        partition->retried == OVERTAKEN_MAX)
        return false;
    struct retry *retry =
        arena_get(&client->arena, sizeof(*retry) + message->key_len + message->len);
    if (retry == NULL) return false;
    retry->record = (struct produce_record){
        .key.size = message->key_len, .value.size = message->len, .partition = message->partition};
    if (message->key != NULL)
        retry->record.key.ptr = memcpy(retry->bytes, message->key, message->key_len);
    if (message->payload != NULL)
        retry->record.value.ptr =
            memcpy(retry->bytes + message->key_len, message->payload, message->len);
    list_append(&produce->retries, &retry->entry);
    if (partition->retried++ == 0)
        cli_warn(
            client->cli,
            "the first batch for partition %d failed, but a later one was stored; its records are sent again, so they are out of order and may be stored twice",
            message->partition);
    return true;
}

void produce_retry(struct produce *produce)
{
    while (!list_empty(&produce->retries)) {
        struct retry *retry = container_of(produce->retries.next, struct retry, entry);
        rd_kafka_resp_err_t error = produce_try_enqueue(produce, &retry->record);
        if (error == RD_KAFKA_RESP_ERR__QUEUE_FULL) return;
        list_remove(&retry->entry);
        if (error != RD_KAFKA_RESP_ERR_NO_ERROR)
            produce_count(produce, error, retry->record.key.size + retry->record.value.size);
    }
}

void produce_on_delivery(rd_kafka_t *handle, const rd_kafka_message_t *message, void *opaque)
{
    (void)handle;
    struct client *client = opaque;
    struct produce *produce = container_of(client, struct produce, client);
    produce->reported = true;
    if (message->err == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT || (produce->stalled && message->err != 0))
        produce_note_unavailable(produce, message->partition);
    rd_kafka_resp_err_t error = check_delivery(produce, message);
    if (error == RD_KAFKA_RESP_ERR__INCONSISTENT && message->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        if (keep_for_retry(produce, message)) return;
        produce_note_unavailable(produce, message->partition);
    }
    produce_count(produce, error, message->key_len + message->len);
}
