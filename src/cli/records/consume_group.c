/* consume_group.c - `dohle consume --group`: a member that prints its share and commits it.
 *
 * Records are written out before they are committed, so a crash repeats records and loses none.
 * Without --follow it ends when every assigned partition has been read to its end. */
#include "admin/tasks/group.h"
#include "cli/records/consume.h"
#include "sys/clock.h"

#define POLL_MS   100
#define COMMIT_MS 1000 /* How often what was printed is committed. */

/* The message's partition; NULL if it is not in `rows`. */
static struct offset_row *row_of(struct consume *consume, const rd_kafka_message_t *message)
{
    if (message->rkt == NULL) return NULL;
    struct view topic = view_of_string(consume->client.rd.topic_name(message->rkt));
    return offsets_row_of(&consume->rows, topic, message->partition);
}

/* Whether nothing has arrived for --timeout. */
static bool is_stalled(const struct consume *consume)
{
    int64_t idle_ms = clock_now_ms() - consume->active_ms - consume->client.talk.timeout_ms;
    /* A fetch that finds too little waits this long on a healthy broker. */
    return idle_ms > 0 && idle_ms > client_number(&consume->client, "fetch.wait.max.ms");
}

/* The number of assigned partitions that are not done; -1: none is assigned. Their rows get the
 * error `mark`, unless that is KAFKA_NONE. */
static int count_unfinished(struct consume *consume, int16_t mark)
{
    const struct client *client = &consume->client;
    rd_kafka_topic_partition_list_t *assigned = NULL;
    if (client->rd.assignment(client->handle, &assigned) != 0) return -1;
    int count = assigned->cnt > 0 ? 0 : -1;
    for (int i = 0; i < assigned->cnt; i++) {
        struct offset_row *row = offsets_row_of(
            &consume->rows, view_of_string(assigned->elems[i].topic), assigned->elems[i].partition);
        if (row == NULL || consume->parts[row - consume->rows.items].done) continue;
        if (mark != KAFKA_NONE) row->error = mark;
        count++;
    }
    client->rd.topic_partition_list_destroy(assigned);
    return count;
}

/* Flushes the output, then commits. With --follow a failover is waited for until a signal or the
 * end of --wait. */
static enum cli_exit commit(struct consume *consume)
{
    struct client *client = &consume->client;
    enum cli_exit code = consume_flush(consume);
    if (code != CLI_OK || consume->never_commits) return code;
    rd_kafka_resp_err_t error = consume_positions_store(consume);
    if (error != RD_KAFKA_RESP_ERR_NO_ERROR)
        cli_warn(client->cli, "could not fetch the group's offsets: %s", client->rd.err2str(error));
    error = client->rd.commit_queue(client->handle, NULL, consume->queue, NULL, NULL);
    if (error == RD_KAFKA_RESP_ERR_NO_ERROR) {
        rd_kafka_event_t *event;
        do {
            event = client->rd.queue_poll(consume->queue, client->talk.timeout_ms);
        } while (event == NULL && consume->follow && cli_stop_signal == 0 &&
                 !consume_is_overdue(consume));
        error = event == NULL ? RD_KAFKA_RESP_ERR__TIMED_OUT : client->rd.event_error(event);
        if (event != NULL) client->rd.event_destroy(event);
    }
    if (error == RD_KAFKA_RESP_ERR_NO_ERROR || error == RD_KAFKA_RESP_ERR__NO_OFFSET) return CLI_OK;
    return (enum cli_exit)client_fail(client, "could not commit offsets", error, NULL);
}

/* After a corrupt batch, the group resumes at that batch. */
static enum cli_exit take_error(struct consume *consume, const rd_kafka_message_t *message)
{
    struct client *client = &consume->client;
    const struct offset_row *row = row_of(consume, message);
    const char *detail = client->rd.message_errstr(message);
    if (row == NULL) return (enum cli_exit)client_fail(client, "reading", message->err, detail);
    consume_report_error(consume, (struct consume_failure){row->topic, row->partition,
                                                           message->offset, message->err, detail});
    if (row->error == KAFKA_CORRUPT_MESSAGE) (void)commit(consume);
    return CLI_FAILED;
}

static struct view bytes_of(const void *data, size_t size)
{
    return data == NULL ? VIEW_NULL : view_of(data, (uint32_t)size);
}

static bool take_record(struct consume *consume, const rd_kafka_message_t *message)
{
    const struct client_library *rd = &consume->client.rd;
    rd_kafka_timestamp_type_t type;
    struct record data = {.offset = message->offset,
                          .timestamp_ms = rd->message_timestamp(message, &type),
                          .key = bytes_of(message->key, message->key_len),
                          .value = bytes_of(message->payload, message->len)};
    struct consume_record record = {view_of_string(rd->topic_name(message->rkt)),
                                    message->partition, type == RD_KAFKA_TIMESTAMP_LOG_APPEND_TIME,
                                    &data};
    if ((consume->filter != NULL || consume_print_needs_headers(&consume->printer)) &&
        !consume_headers_load(consume, message, &data))
        return false;
    consume->progress.records++;
    consume->progress.bytes += message->len + message->key_len;
    return consume_take(consume, &record,
                        consume->filter == NULL
                            ? FILTER_MATCH
                            : record_filter_test(consume->filter, record.topic, &data));
}

static enum cli_exit take(struct consume *consume, const rd_kafka_message_t *message)
{
    if (message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        const struct offset_row *row = row_of(consume, message);
        if (row != NULL)
            consume->parts[row - consume->rows.items] =
                (struct consume_part){.done = true, .stop = message->offset};
        consume_positions_take_end(consume, message);
        return CLI_OK;
    }
    /* The library reconnects by itself. */
    if (message->err == RD_KAFKA_RESP_ERR__TRANSPORT) return CLI_OK;
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) return take_error(consume, message);
    return take_record(consume, message) ? CLI_OK : CLI_FAILED;
}

/* A rebalance may take longer than --timeout on a healthy cluster, and the coordinator bounds it.
 * True: keep waiting. */
static bool is_rebalancing(struct consume *consume, bool *unreachable)
{
    struct talk *talk = &consume->client.talk;
    struct group_description group;
    talk->budget_ms = talk->timeout_ms / 4;
    *unreachable = !group_load(talk, cli_value(talk->cli, "group"), &group);
    return !*unreachable && (view_is(group.state, "PreparingRebalance") ||
                             view_is(group.state, "CompletingRebalance"));
}

/* Nothing has arrived for --timeout. False: give up. `*waited` is set while a rebalance may just
 * have ended. */
static bool keep_waiting(struct consume *consume, bool *waited)
{
    struct cli *cli = consume->client.cli;
    bool unreachable = false, unassigned = count_unfinished(consume, KAFKA_NONE) < 0;
    bool rebalancing = unassigned && is_rebalancing(consume, &unreachable);
    if (rebalancing && !*waited) cli_warn(cli, "waiting for the group's rebalance to finish");
    if (rebalancing || (!unreachable && *waited)) {
        *waited = rebalancing;
        return true;
    }
    if (unassigned && !unreachable)
        (void)cli_fail(
            cli, CLI_FAILED,
            "the group assigned no partitions to this member; see `dohle group describe`");
    (void)count_unfinished(consume, KAFKA_REQUEST_TIMED_OUT);
    consume_report_stalled(consume, client_reason(&consume->client));
    return false;
}

static void idle(struct consume *consume)
{
    char problem[sizeof(consume->client.tunnels.problem)];
    bool failed = tunnels_problem(&consume->client.tunnels, problem, sizeof(problem));
    consume_idle(consume, failed ? problem : "");
}

/* A partition that is new, or has not reached its end, may have had neither a record nor a commit.
 */
static bool may_lack_positions(struct consume *consume)
{
    return consume->commits_positions && (consume->starts.count > consume->rows.count ||
                                          count_unfinished(consume, KAFKA_NONE) > 0);
}

static enum cli_exit read_assigned(struct consume *consume)
{
    struct client *client = &consume->client;
    enum cli_exit code = CLI_OK;
    bool uncommitted = false, waited = false, assigned = false;
    int64_t commit_ms = clock_now_ms() + COMMIT_MS;
    consume->active_ms = clock_now_ms();
    while (code == CLI_OK && consume_wants_more(consume)) {
        rd_kafka_message_t *message = client->rd.consumer_poll(client->handle, POLL_MS);
        bool is_record = message != NULL && message->err == RD_KAFKA_RESP_ERR_NO_ERROR;
        bool active =
            is_record || (message != NULL && message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF);
        if (message != NULL) {
            code = take(consume, message);
            client->rd.message_destroy(message);
        }
        uncommitted = uncommitted || active;
        if (code == CLI_OK && uncommitted && (message == NULL || clock_now_ms() >= commit_ms)) {
            code = commit(consume);
            commit_ms = clock_now_ms() + COMMIT_MS;
            uncommitted = false;
            active = true;
        }
        if (message == NULL && !active) idle(consume);
        client_progress_tell(&consume->progress);
        if (active) consume->active_ms = clock_now_ms();
        if (is_record || consume->follow || code != CLI_OK) continue;
        int unfinished = count_unfinished(consume, KAFKA_NONE);
        if (unfinished == 0) break;
        if (assigned != (unfinished > 0)) consume->active_ms = clock_now_ms();
        assigned = unfinished > 0;
        if (!is_stalled(consume)) continue;
        if (!keep_waiting(consume, &waited)) code = CLI_FAILED;
        consume->active_ms = clock_now_ms();
    }
    uncommitted = uncommitted || may_lack_positions(consume);
    return code == CLI_OK && uncommitted ? commit(consume) : code;
}

/* Marks the partitions whose end was the beginning of an open transaction. */
static bool find_open_transactions(struct consume *consume)
{
    struct talk *talk = &consume->client.talk;
    struct offset_rows ended = {0};
    if (consume->follow || cli_stop_signal != 0 || !consume_reads_committed(consume)) return true;
    for (uint32_t i = 0; i < consume->rows.count; i++) {
        const struct offset_row *row = &consume->rows.items[i];
        if (consume->parts[i].done && offsets_add(talk, &ended, row->topic, row->partition) == NULL)
            return false;
    }
    if (!offsets_list(talk, &ended, OFFSETS_END) || !offsets_list(talk, &ended, OFFSETS_STABLE))
        return false;
    for (const struct offset_row *now = ended.items; now < ended.items + ended.count; now++) {
        struct offset_row *row = offsets_row_of(&consume->rows, now->topic, now->partition);
        struct consume_part *part = &consume->parts[row - consume->rows.items];
        row->end = now->end;
        row->stable = now->stable;
        part->behind_transaction = now->stable == part->stop && now->stable < now->end;
    }
    return true;
}

enum cli_exit consume_grouped(struct consume *consume)
{
    struct client *client = &consume->client;
    struct cli *cli = client->cli;
    rd_kafka_topic_partition_list_t *topics = client->rd.topic_partition_list_new(cli->word_count);
    for (int i = 0; i < cli->word_count; i++) {
        int first = 0;
        while (strcmp(cli->words[first], cli->words[i]) != 0)
            first++;
        if (first == i)
            client->rd.topic_partition_list_add(topics, cli->words[i], RD_KAFKA_PARTITION_UA);
    }
    consume_positions_begin(consume);
    consume->queue = client->rd.queue_new(client->handle);
    (void)client->rd.poll_set_consumer(client->handle);
    rd_kafka_resp_err_t error = client->rd.subscribe(client->handle, topics);
    client->rd.topic_partition_list_destroy(topics);
    if (error != RD_KAFKA_RESP_ERR_NO_ERROR)
        return (enum cli_exit)client_fail(client, "could not subscribe", error, NULL);
    enum cli_exit code = read_assigned(consume);
    if (code == CLI_OK && consume_is_overdue(consume) && !consume->idled_out &&
        consume->printed_count < consume->limit && count_unfinished(consume, KAFKA_NONE) < 0)
        cli_warn(
            client->cli,
            "this consumer had not joined the group yet, or got no partitions; a new group waits for group.initial.rebalance.delay.ms (3 s by default), so raise --wait");
    return code == CLI_OK && !find_open_transactions(consume) ? CLI_FAILED : code;
}
