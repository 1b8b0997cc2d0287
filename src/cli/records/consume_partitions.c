/* consume_partitions.c - `dohle consume` without a group: nothing is committed.
 *
 * Without --follow, each partition ends at the offset that it had when the command began. */
#include "cli/records/consume.h"
#include "core/config.h"
#include "sys/clock.h"

#define WAIT_MS     100
#define FLUSH_BYTES ((size_t)64 * 1024)

struct reading {
    struct consume *consume;
    struct topic_reader *reader;
    char stall[TALK_PROBLEM_BYTES + 2]; /* Why partitions have timed out. */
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

/* Two times may give the same offsets, so they are compared themselves. */
static bool is_reversed(const struct consume *consume,
                        const struct consume_from *from,
                        const struct consume_from *until)
{
    if (from->where == CONSUME_TIME && until->where == CONSUME_TIME)
        return from->number > until->number;
    bool reversed = false;
    for (uint32_t i = 0; i < consume->rows.count; i++) {
        const struct offset_row *row = &consume->rows.items[i];
        if (row->error != KAFKA_NONE) continue;
        if (row->target < consume->parts[i].stop) return false;
        reversed = reversed || row->target > consume->parts[i].stop;
    }
    return reversed;
}

static void check_range(struct consume *consume,
                        const struct consume_from *from,
                        const struct consume_from *until)
{
    struct cli *cli = consume->client.cli;
    const char *start = cli_has(cli, "tail") ? "tail" : "from";
    if (cli_has(cli, start) && is_reversed(consume, from, until))
        cli_warn(cli, "the start (--%s %s) is after the end (--until %s)", start,
                 cli_value(cli, start), cli_value(cli, "until"));
}

/* An earlier record may follow a later one, and no request finds it. So the partitions are read to
 * their end, and the reader compares the timestamps. */
static void select_period(struct consume *consume,
                          const struct consume_from *from,
                          const struct consume_from *until)
{
    int64_t from_ms = from->where == CONSUME_TIME ? from->number : 0;
    if (until->where != CONSUME_TIME || until->number <= from_ms) return;
    consume->from_ms = from_ms;
    consume->until_ms = until->number;
    for (uint32_t i = 0; i < consume->rows.count; i++)
        consume->parts[i].stop = INT64_MAX;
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
    if (until != NULL) {
        check_range(consume, from, until);
        select_period(consume, from, until);
    }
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

struct topic_reader_options consume_reader_options(struct consume *consume)
{
    struct client *client = &consume->client;
    char text[CLIENT_SETTING_BYTES];
    client->talk.frame_max = (uint32_t)client_number(client, "receive.message.max.bytes");
    return (struct topic_reader_options){
        .uncommitted = !consume_reads_committed(consume),
        .ignores_crcs = strcmp(client_setting(client, "check.crcs", text), "false") == 0,
        .fetch_bytes = (int32_t)MIN(client_number(client, "fetch.max.bytes"),
                                    client_number(client, "fetch.message.max.bytes")),
        .fetch_min_bytes = (int32_t)client_number(client, "fetch.min.bytes"),
        .fetch_wait_ms = (int32_t)MAX(client_number(client, "fetch.wait.max.ms"), 1),
        .rack = view_of_string(client_config_get(&client->talk.config, "client.rack"))};
}

/* The reader's first partitions are those of the rows, in their order. NULL: out of memory. */
static struct topic_reader *open_reader(struct consume *consume, const struct consume_from *until)
{
    struct talk *talk = &consume->client.talk;
    struct topic_reader_options options = consume_reader_options(consume);
    options.filter = consume->filter;
    options.from_ms = consume->from_ms;
    options.until_ms = consume->until_ms;
    if (!consume->follow)
        options.patience_ms = talk->timeout_ms;
    else if (!cli_has(talk->cli, "partition"))
        options.new_partitions_end = until != NULL ? until->number : TOPIC_READER_NO_END;
    struct topic_reader *reader = topic_reader_new(talk, &options);
    for (uint32_t i = 0; reader != NULL && i < consume->rows.count; i++) {
        const struct offset_row *row = &consume->rows.items[i];
        int64_t stop = row->error == KAFKA_NONE ? consume->parts[i].stop : -1;
        if (topic_reader_add(reader, row->topic, row->partition, row->target, stop) != NULL)
            continue;
        topic_reader_free(reader);
        return NULL;
    }
    return reader;
}

/* ---- events: each function returns false if the command must end ---------------------------- */

static bool resets_to(struct consume *consume, struct view names)
{
    char text[CLIENT_SETTING_BYTES];
    return config_list_has(
        names, view_of_string(client_setting(&consume->client, "auto.offset.reset", text)));
}

/* A position beyond the end is an error, unless auto.offset.reset is given. */
static bool reset_position(struct reading *reading, struct topic_reader_partition *partition)
{
    bool to_start = resets_to(reading->consume, VIEW("smallest,earliest,beginning"));
    if (resets_to(reading->consume, VIEW("error"))) return false;
    topic_reader_seek(reading->reader, partition,
                      to_start ? partition->log_start : partition->log_end, partition->end);
    return true;
}

static bool take_failure(struct reading *reading, const struct topic_reader_event *event)
{
    struct consume *consume = reading->consume;
    struct topic_reader_partition *partition = event->partition;
    struct offset_row *row = offsets_row_of(&consume->rows, partition->topic, partition->index);
    int16_t error = partition->error;
    if (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION || error == KAFKA_INCONSISTENT_TOPIC_ID) {
        (void)cli_fail(consume->client.cli, CLI_FAILED, "topic \"%s\" has been deleted%s",
                       (const char *)partition->topic.data,
                       error == KAFKA_INCONSISTENT_TOPIC_ID ? " and created again" : "");
        return false;
    }
    if (error == KAFKA_REQUEST_TIMED_OUT && row != NULL) {
        row->error = error;
        if (*event->problem != '\0')
            (void)snprintf(reading->stall, sizeof(reading->stall), ": %s", event->problem);
        return true;
    }
    if (error == KAFKA_OFFSET_OUT_OF_RANGE && consume->follow && reset_position(reading, partition))
        return true;
    consume_report_error(consume,
                         (struct consume_failure){partition->topic, partition->index, event->offset,
                                                  (rd_kafka_resp_err_t)error, event->problem});
    return !consume->follow;
}

/* A read from the earliest offset asks for whatever the partition still has. */
static bool take_deletion(struct consume *consume, const struct topic_reader_event *event)
{
    struct topic_reader_partition *partition = event->partition;
    const struct offset_row *row =
        offsets_row_of(&consume->rows, partition->topic, partition->index);
    char text[160];
    (void)snprintf(text, sizeof(text), "offsets %lld to %lld were deleted before they were read",
                   (long long)event->offset, (long long)partition->next - 1);
    if (row == NULL || row->target <= row->start || !resets_to(consume, VIEW("error"))) {
        cli_warn(consume->client.cli, "%s-%d: %s", (const char *)partition->topic.data,
                 partition->index, text);
        return true;
    }
    partition->done = true;
    consume_report_error(consume,
                         (struct consume_failure){partition->topic, partition->index, event->offset,
                                                  RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE, text});
    cli_hint(consume->client.cli,
             "with -X auto.offset.reset=earliest, it goes on after such records");
    return !consume->follow;
}

static bool take_record(struct consume *consume, const struct topic_reader_event *event)
{
    struct consume_record record = {event->partition->topic, event->partition->index,
                                    (event->batch->attributes & BATCH_APPEND_TIME) != 0,
                                    event->record};
    return consume_take(consume, &record,
                        event->kind == READER_MATCH ? FILTER_MATCH : FILTER_UNDECIDED) &&
           (consume->client.cli->out.size_bytes < FLUSH_BYTES || consume_flush(consume) == CLI_OK);
}

static void update_progress(const struct reading *reading)
{
    struct client_progress *shown = &reading->consume->progress;
    struct topic_reader_progress progress = topic_reader_progress(reading->reader);
    shown->records = progress.records;
    shown->bytes = progress.bytes;
    if (!reading->consume->follow && progress.offsets_total > 0)
        shown->part = (double)progress.offsets_done / (double)progress.offsets_total;
}

/* A search shows each match at once, and may have nothing to write for a long time. */
static bool take_step(struct reading *reading, bool is_idle)
{
    struct consume *consume = reading->consume;
    const struct client_security *security = &consume->client.talk.security;
    bool secured = security->tls != NULL || security->login != NULL;
    bool searches = consume->filter != NULL || consume->until_ms != 0;
    if ((consume->follow || searches) && consume_flush(consume) != CLI_OK) return false;
    if (!is_idle) consume->active_ms = clock_now_ms();
    if (is_idle || searches)
        consume_idle(consume, secured ? topic_reader_problem(reading->reader) : "");
    if (consume->progress.on) update_progress(reading);
    client_progress_tell(&consume->progress);
    return true;
}

static bool take_event(struct reading *reading, const struct topic_reader_event *event)
{
    struct consume *consume = reading->consume;
    if (event->kind == READER_MATCH || event->kind == READER_UNDECIDED)
        return take_record(consume, event);
    if (event->partition == NULL) return take_step(reading, event->kind == READER_IDLE);
    client_progress_end(&consume->progress);
    if (event->kind == READER_FAILED) return take_failure(reading, event);
    if (event->kind == READER_DELETED) return take_deletion(consume, event);
    cli_warn(
        consume->client.cli,
        "a producer has given records of %s-%d wrong offsets near offset %lld, so consumers may skip some of them",
        (const char *)event->partition->topic.data, event->partition->index,
        (long long)event->offset);
    return true;
}

enum cli_exit consume_partitions(struct consume *consume,
                                 const struct consume_from *from,
                                 const struct consume_from *until)
{
    struct topic_reader_event event = {.kind = READER_STEP};
    bool good = true;
    if (!plan(consume, from, until)) return CLI_FAILED;
    struct reading reading = {consume, .reader = open_reader(consume, until)};
    if (reading.reader == NULL)
        return (enum cli_exit)cli_fail(consume->client.cli, CLI_FAILED, "out of memory");
    consume->active_ms = clock_now_ms();
    while (good && event.kind != READER_END && consume_wants_more(consume)) {
        event = topic_reader_next(reading.reader, WAIT_MS);
        good = take_event(&reading, &event);
    }
    update_progress(&reading);
    for (uint32_t i = 0; i < consume->rows.count; i++) {
        const struct topic_reader_partition *partition = topic_reader_partition(reading.reader, i);
        consume->parts[i].done = partition->next >= partition->end;
    }
    client_progress_end(&consume->progress);
    consume_report_stalled(consume, reading.stall);
    topic_reader_free(reading.reader);
    return good ? CLI_OK : CLI_FAILED;
}
