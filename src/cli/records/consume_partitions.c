/* consume_partitions.c - `dohle consume` without a group: nothing is committed.
 *
 * Without --follow, each partition ends at the offset that it had when the command began. */
#include "admin/partition_io.h"
#include "cli/records/consume.h"
#include "gen/fetch_response.h"
#include "record/batch.h"
#include "sys/clock.h"

#define BATCH_RECORDS 1000
#define BATCH_WAIT_MS 20
#define FLUSH_BYTES   ((size_t)64 * 1024)

struct reading {
    struct consume *consume;
    uint32_t remaining; /* Partitions that are not done. */
    uint64_t total;     /* Offsets between the start and the stop of all partitions. */
    int64_t metadata_due_ms;
    enum cli_exit code;
};

static void warn_about_offset(struct consume *consume, const struct consume_from *from)
{
    int64_t end = -1;
    for (uint32_t i = 0; i < consume->rows.count; i++)
        end = MAX(end, consume->rows.items[i].end);
    if (from->where == CONSUME_OFFSET && end >= 0 && from->number > end)
        cli_warn(
            consume->client.cli,
            "offset %lld is beyond the end offset, %lld; write a time as YYYY-MM-DD or @MILLISECONDS",
            (long long)from->number, (long long)end);
}

static bool find_targets(struct consume *consume, const struct consume_from *where)
{
    if (!consume_where(&consume->client.talk, &consume->rows, where)) return false;
    if (where->where == CONSUME_LAST) consume_tail(consume, where->number);
    return true;
}

/* Sets each row's `target` and each partition's `stop`. The stable offset is listed last, so that
 * it is below the end offset only while a transaction is open. */
static bool plan(struct consume *consume,
                 const struct consume_from *from,
                 const struct consume_from *until)
{
    struct talk *talk = &consume->client.talk;
    struct offset_rows *rows = &consume->rows;
    if (!offsets_list(talk, rows, OFFSETS_START) || !offsets_list(talk, rows, OFFSETS_END) ||
        (consume_reads_committed(consume) && !offsets_list(talk, rows, OFFSETS_STABLE)) ||
        (until != NULL && !find_targets(consume, until)))
        return false;
    for (uint32_t i = 0; i < rows->count; i++)
        consume->parts[i].stop = until != NULL ? rows->items[i].target : INT64_MAX;
    if (!find_targets(consume, from)) return false;
    warn_about_offset(consume, from);
    /* Following would leave out the missing partitions for good. */
    if (!offsets_report(talk, rows)) consume->follow = false;
    for (uint32_t i = 0; i < rows->count && !consume->follow; i++) {
        const struct offset_row *row = &rows->items[i];
        struct consume_part *part = &consume->parts[i];
        part->stop = MIN(part->stop, row->end);
        if (row->stable < 0 || row->stable >= part->stop) continue;
        part->behind_transaction = row->target < part->stop;
        part->stop = row->stable;
    }
    return true;
}

static enum cli_exit start_partition(struct reading *reading, uint32_t index, int64_t offset)
{
    struct consume *consume = reading->consume;
    struct client *client = &consume->client;
    const struct offset_row *row = &consume->rows.items[index];
    struct consume_part *part = &consume->parts[index];
    char name[UINT8_MAX + 1];
    (void)snprintf(name, sizeof(name), "%.*s", (int)row->topic.size, (const char *)row->topic.data);
    part->topic = client->rd.topic_new(client->handle, name, NULL);
    if (part->topic == NULL ||
        client->rd.consume_start_queue(part->topic, row->partition, offset, consume->queue) != 0)
        return (enum cli_exit)client_fail(client, "could not start consuming",
                                          client->rd.last_error(), NULL);
    reading->remaining++;
    return CLI_OK;
}

static enum cli_exit start_fetching(struct reading *reading)
{
    struct consume *consume = reading->consume;
    struct client *client = &consume->client;
    consume->queue = client->rd.queue_new(client->handle);
    for (uint32_t i = 0; i < consume->rows.count; i++) {
        const struct offset_row *row = &consume->rows.items[i];
        struct consume_part *part = &consume->parts[i];
        part->done = row->error != KAFKA_NONE || row->target >= part->stop;
        if (part->done) continue;
        part->previous = row->target;
        if (!consume->follow) reading->total += (uint64_t)(part->stop - row->target);
        if (start_partition(reading, i, row->target) != CLI_OK) return CLI_FAILED;
    }
    return CLI_OK;
}

/* A new partition is read from its beginning, because all its records are new. */
static enum cli_exit follow_metadata(struct reading *reading, const struct consume_from *until)
{
    struct consume *consume = reading->consume;
    int64_t start_ms = clock_now_ms();
    if (start_ms < reading->metadata_due_ms) return CLI_OK;
    if (!consume_metadata_check(consume)) return CLI_FAILED;
    /* While brokers do not respond, the attempts take at most a tenth of the time. */
    reading->metadata_due_ms = start_ms + MAX(10 * (clock_now_ms() - start_ms), CLIENT_METADATA_MS);
    for (uint32_t i = 0; i < consume->rows.count; i++) {
        struct consume_part *part = &consume->parts[i];
        if (!part->added || part->topic != NULL) continue;
        part->stop = until != NULL ? until->number : INT64_MAX;
        if (start_partition(reading, i, RD_KAFKA_OFFSET_BEGINNING) != CLI_OK) return CLI_FAILED;
    }
    return CLI_OK;
}

static bool is_finished(const struct reading *reading)
{
    const struct consume *consume = reading->consume;
    return cli_stop_signal != 0 || reading->code != CLI_OK || reading->remaining == 0 ||
           (consume->limit > 0 && consume->progress.records >= consume->limit);
}

/* Whether the partition has no such offset, not even among the records that were just appended. */
static bool is_beyond_end(struct consume *consume, const struct offset_row *row, int64_t offset)
{
    struct talk *talk = &consume->client.talk;
    struct offset_rows now = {0};
    return offset >= row->end && offsets_add(talk, &now, row->topic, row->partition) != NULL &&
           offsets_list(talk, &now, OFFSETS_END) && now.items->error == KAFKA_NONE &&
           offset >= now.items->end;
}

static bool has_wrong_deltas(struct mem *mem, const struct batch_header *header, struct view batch)
{
    struct compress_work work;
    struct record_iter iter;
    struct record_brief record;
    bool wrong = false;
    compress_work_init(&work, mem);
    record_iter_begin(&iter, &work, header, batch);
    for (int32_t previous = -1; !wrong && record_next_brief(&iter, &record);
         previous = record.offset_delta)
        wrong = !batch_delta_follows(header, previous, record.offset_delta);
    (void)record_iter_end(&iter);
    compress_work_free(&work);
    return wrong;
}

/* Whether an intact batch between `next` and the row's `target` has wrong offset deltas. */
static bool find_wrong_deltas(struct client *client, const struct offset_row *row, int64_t next)
{
    struct arena response;
    bool found = false;
    arena_init(&response, client->cli->mem, 0);
    for (int64_t asked = -1; !found && next > asked && next <= row->target;) {
        struct talk_call call = client_call(client, &response);
        struct partition_read read = {row->topic, row->partition, next,
                                      .max_bytes = CONSUME_FETCH_BYTES};
        const struct fetch_response_partition_data *data =
            partition_io_read(&client->talk, &call, &read);
        struct batch_scan scan = batch_scan_of(data == NULL ? VIEW_EMPTY : data->records);
        struct batch_header header;
        struct view batch;
        asked = next;
        while (!found && next <= row->target && batch_next(&scan, &header, &batch) &&
               batch_crc_valid(&header, batch) && batch_last_offset(&header) >= next &&
               batch_last_offset(&header) < row->end) {
            found = header.magic == 2 && has_wrong_deltas(client->cli->mem, &header, batch);
            next = batch_last_offset(&header) + 1;
        }
    }
    arena_free(&response);
    return found;
}

/* No CRC covers a batch's base offset, and a wrong one would end the partition early. False: that
 * was printed. A partition that is followed may be truncated, so its offsets prove nothing. */
static bool check_offset(struct consume *consume, struct consume_part *part, int64_t offset)
{
    struct offset_row *row = &consume->rows.items[part - consume->parts];
    char detail[80];
    if (part->wrong_deltas) return true;
    if (consume->follow || (offset >= row->target && !is_beyond_end(consume, row, offset))) {
        part->previous = row->target;
        row->target = offset + 1;
        return true;
    }
    part->wrong_deltas =
        find_wrong_deltas(&consume->client, row, MAX(part->previous - 1, row->start));
    if (part->wrong_deltas) {
        cli_warn(
            consume->client.cli,
            "a producer has given records of %.*s-%d wrong offsets near offset %lld, so consumers may skip some of them",
            (int)row->topic.size, (const char *)row->topic.data, row->partition,
            (long long)part->previous);
        return true;
    }
    (void)snprintf(detail, sizeof(detail), "the next record has the offset %lld",
                   (long long)offset);
    consume_report_corrupt(consume, row, row->target, detail);
    return false;
}

/* True: the partition is done. */
static bool take(struct reading *reading,
                 struct consume_part *part,
                 const rd_kafka_message_t *message)
{
    struct consume *consume = reading->consume;
    struct cli *cli = consume->client.cli;
    if (message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) return message->offset >= part->stop;
    /* librdkafka may learn of a new partition later than this command. */
    if (message->err == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION && part->added) return false;
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        consume_report_error(consume, part, message);
        if (consume->follow) reading->code = CLI_FAILED;
        return true;
    }
    if (!check_offset(consume, part, message->offset)) return true;
    const struct offset_row *row = &consume->rows.items[part - consume->parts];
    if (message->offset >= part->stop &&
        !(part->wrong_deltas && is_beyond_end(consume, row, message->offset)))
        return true;
    if (!consume_print(&consume->printer, message)) {
        reading->code = CLI_FAILED;
        return false;
    }
    consume->progress.records++;
    consume->progress.bytes += message->len + message->key_len;
    if (cli->out.size_bytes >= FLUSH_BYTES) reading->code = cli_flush(cli);
    return !part->wrong_deltas && message->offset + 1 >= part->stop;
}

/* True: an unfinished partition has made progress. */
static bool take_batch(struct reading *reading)
{
    struct consume *consume = reading->consume;
    struct client *client = &consume->client;
    rd_kafka_message_t *batch[BATCH_RECORDS];
    const rd_kafka_topic_t *topic = NULL;
    struct consume_part *part = NULL;
    int32_t partition = -1;
    bool active = false;
    ssize_t count =
        client->rd.consume_batch_queue(consume->queue, BATCH_WAIT_MS, batch, BATCH_RECORDS);
    for (ssize_t i = 0; i < count; i++) {
        if (batch[i]->rkt != topic || batch[i]->partition != partition) {
            part = consume_part_of(consume, batch[i]);
            topic = batch[i]->rkt;
            partition = batch[i]->partition;
        }
        if (part != NULL && !part->done && !is_finished(reading)) {
            part->done = take(reading, part, batch[i]);
            reading->remaining -= part->done;
            active = true;
        }
        client->rd.message_destroy(batch[i]);
    }
    return active;
}

enum cli_exit consume_partitions(struct consume *consume,
                                 const struct consume_from *from,
                                 const struct consume_from *until)
{
    struct client *client = &consume->client;
    struct reading reading = {.consume = consume,
                              .metadata_due_ms = clock_now_ms() + CLIENT_METADATA_MS};
    reading.code = plan(consume, from, until) ? start_fetching(&reading) : CLI_FAILED;
    consume->active_ms = clock_now_ms();
    while (!is_finished(&reading)) {
        bool active = take_batch(&reading);
        (void)client->rd.poll(client->handle, 0);
        if (consume->follow && reading.code == CLI_OK) reading.code = cli_flush(client->cli);
        if (consume->follow && !is_finished(&reading))
            reading.code = follow_metadata(&reading, until);
        if (consume_is_overdue(consume)) break;
        if (!active) consume_idle(consume);
        if (reading.total > 0)
            consume->progress.part = (double)consume->progress.records / (double)reading.total;
        client_progress_tell(&consume->progress);
        if (active) consume->active_ms = clock_now_ms();
        if (active || !consume_is_stalled(consume)) continue;
        for (uint32_t i = 0; i < consume->rows.count; i++)
            if (!consume->parts[i].done) consume->rows.items[i].error = KAFKA_REQUEST_TIMED_OUT;
        consume_report_stalled(consume);
        break;
    }
    return reading.code;
}
