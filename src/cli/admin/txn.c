/* txn.c - `dohle txn list`, `describe` and `abort`. They work with Apache Kafka too. */
#include <stdlib.h>

#include "cli/client/talk_open.h"
#include "gen/describe_producers_request.h"
#include "gen/describe_producers_response.h"
#include "gen/describe_transactions_request.h"
#include "gen/describe_transactions_response.h"
#include "gen/init_producer_id_request.h"
#include "gen/init_producer_id_response.h"
#include "gen/list_transactions_request.h"
#include "gen/list_transactions_response.h"
#include "gen/metadata_response.h"
#include "gen/write_txn_markers_request.h"
#include "gen/write_txn_markers_response.h"
#include "sys/clock.h"
#include "text/json_writer.h"
#include "text/table.h"

typedef struct list_transactions_response_transaction_state listed_transaction;
typedef struct describe_transactions_response_transaction_state described_transaction;

/* In this file, NULL and false mean that an error was printed. */
static int run_connected(struct cli *cli,
                         bool (*run)(struct talk *talk, void *argument),
                         void *argument)
{
    struct talk talk;
    int code = (int)talk_open(cli, &talk);
    if (code == CLI_OK && !run(&talk, argument)) code = CLI_FAILED;
    talk_close(&talk);
    return code;
}

/* ---- list ------------------------------------------------------------------------------------ */

static int by_id(const void *a, const void *b)
{
    return view_compare(((const listed_transaction *)a)->transactional_id,
                        ((const listed_transaction *)b)->transactional_id);
}

/* Sorted. `state` may be null and `producer_id` -1. With `complete`, failed brokers are left out.
 */
static listed_transaction *list_all(struct talk *talk,
                                    struct view state,
                                    int64_t producer_id,
                                    size_t *count,
                                    bool *complete)
{
    struct list_transactions_request request = {
        .state_filters.items = &state,
        .state_filters.count = !state.null,
        .producer_id_filters.items = &producer_id,
        .producer_id_filters.count = producer_id >= 0,
    };
    const struct talk_call *calls = talk_try_all(
        talk, &(struct talk_question){&wire_list_transactions_request, &request, 0, NULL});
    listed_transaction *all = calls == NULL ? NULL : talk_get(talk, 0);
    *count = 0;
    for (int32_t i = 0; all != NULL && i < talk->metadata->brokers.count; i++) {
        const struct list_transactions_response *response = calls[i].response;
        if (calls[i].error != KAFKA_NONE) {
            talk_fail_call(talk, "ListTransactions", &calls[i]);
            if (complete == NULL) return NULL;
            *complete = false;
            continue;
        }
        listed_transaction *grown =
            talk_get(talk, (*count + (size_t)response->transaction_states.count) * sizeof(*all));
        if (grown == NULL) return NULL;
        all = memcpy(grown, all, *count * sizeof(*all));
        for (int32_t k = 0; k < response->transaction_states.count; k++)
            all[(*count)++] = response->transaction_states.items[k];
    }
    if (all != NULL) qsort(all, *count, sizeof(*all), by_id);
    return all;
}

static bool list(struct talk *talk, void *producer_id)
{
    static const struct table_column columns[] = {TABLE_LEFT("", 0), TABLE_LEFT("", 41),
                                                  TABLE_LEFT("", 57)};
    struct out *out = &talk->cli->out;
    bool json = cli_has(talk->cli, "json");
    bool complete = talk_coordinators_online(talk, "__transaction_state", "transactions");
    size_t count;
    const listed_transaction *all = list_all(talk, view_of_string(cli_value(talk->cli, "state")),
                                             *(long long *)producer_id, &count, &complete);
    if (all == NULL) return false;
    for (size_t i = 0; i < count; i++) {
        if (json)
            JSON_LINE(out, JSON_STRING("transactionalId", all[i].transactional_id),
                      JSON_STRING("state", all[i].transaction_state),
                      JSON_INT("producerId", all[i].producer_id));
        else
            TABLE_ROW(out, columns, all[i].transactional_id, all[i].transaction_state,
                      TABLE_CELL("producer %lld", (long long)all[i].producer_id));
    }
    if (complete && count == 0 && !json) (void)fputs("no transactional ids\n", talk->cli->errors);
    return complete;
}

static int run_list(struct cli *cli)
{
    long long producer_id = -1;
    if (cli_integer(cli, "producer-id", (struct cli_range){0, INT64_MAX}, &producer_id) != CLI_OK)
        return CLI_USAGE;
    return run_connected(cli, list, &producer_id);
}

/* ---- describe -------------------------------------------------------------------------------- */

static const described_transaction *describe_one(struct talk *talk,
                                                 struct view id,
                                                 int32_t *coordinator)
{
    struct describe_transactions_request request = {.transactional_ids.items = &id,
                                                    .transactional_ids.count = 1};
    if (id.size == 0 || id.size > INT16_MAX) {
        (void)cli_fail(talk->cli, CLI_FAILED, "a transactional id has 1 to %d bytes", INT16_MAX);
        return NULL;
    }
    const struct describe_transactions_response *response = talk_require(
        talk, TALK_TRANSACTION(id), NULL,
        &(struct talk_question){&wire_describe_transactions_request, &request, 0, NULL});
    *coordinator = talk_route(talk, TALK_TRANSACTION(id));
    return response == NULL ? NULL : response->transaction_states.items;
}

static void describe_json(struct out *out, const described_transaction *in, int32_t coordinator)
{
    struct json_writer w = {.out = out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_STRING("transactionalId", in->transactional_id),
             JSON_STRING("state", in->transaction_state), JSON_INT("producerId", in->producer_id),
             JSON_INT("producerEpoch", in->producer_epoch), JSON_INT("coordinator", coordinator),
             JSON_INT("timeoutMs", in->transaction_timeout_ms),
             JSON_INT("startTimeMs", in->transaction_start_time_ms), JSON_ARRAY("partitions"));
    for (int32_t t = 0; t < in->topics.count; t++)
        for (int32_t p = 0; p < in->topics.items[t].partitions.count; p++)
            JSON_ELEMENT(&w, JSON_STRING("topic", in->topics.items[t].topic),
                         JSON_INT("partition", in->topics.items[t].partitions.items[p]));
    json_writer_end_line(&w);
}

static void describe_text(struct out *out, const described_transaction *in, int32_t coordinator)
{
    out_literal(out, in->transactional_id);
    out_text(out, ": ");
    out_escaped(out, in->transaction_state);
    if (in->transaction_start_time_ms >= 0)
        out_format(out, ", started %lld ms ago",
                   (long long)(clock_wall_ms() - in->transaction_start_time_ms));
    out_format(out, "\n  producer %lld, epoch %d, timeout %d ms, coordinator %d\n",
               (long long)in->producer_id, in->producer_epoch, in->transaction_timeout_ms,
               coordinator);
    for (int32_t t = 0; t < in->topics.count; t++) {
        out_text(out, "  ");
        out_escaped(out, in->topics.items[t].topic);
        for (int32_t p = 0; p < in->topics.items[t].partitions.count; p++)
            out_format(out, "%s %d", p == 0 ? ": partitions" : ",",
                       in->topics.items[t].partitions.items[p]);
        out_char(out, '\n');
    }
}

static bool describe(struct talk *talk, void *unused)
{
    int32_t coordinator;
    const described_transaction *found =
        describe_one(talk, view_of_string(talk->cli->words[0]), &coordinator);
    if (found == NULL) return false;
    (cli_has(talk->cli, "json") ? describe_json : describe_text)(&talk->cli->out, found,
                                                                 coordinator);
    return true;
}

static int run_describe(struct cli *cli)
{
    return run_connected(cli, describe, NULL);
}

/* ---- abort ----------------------------------------------------------------------------------- */

static void print_aborted(struct cli *cli, int64_t producer_id)
{
    if (cli_has(cli, "json"))
        JSON_LINE(&cli->out, JSON_INT("producerId", producer_id), JSON_TEXT("done", "aborted"));
    else
        out_format(&cli->out, "aborted the transaction of producer %lld\n", (long long)producer_id);
}

static bool abort_by_id(struct talk *talk, void *unused)
{
    int32_t coordinator;
    const described_transaction *found =
        describe_one(talk, view_of_string(talk->cli->words[0]), &coordinator);
    if (found == NULL) return false;
    if (!view_is(found->transaction_state, "Ongoing")) {
        (void)cli_fail(talk->cli, CLI_FAILED,
                       "this id has no ongoing transaction; see `dohle txn describe`");
        return false;
    }
    /* This instance begins no transaction, and every broker accepts the shortest timeout. */
    struct init_producer_id_request request = {.transactional_id = found->transactional_id,
                                               .transaction_timeout_ms = 1,
                                               .producer_id = -1,
                                               .producer_epoch = -1};
    if (talk_require(talk, TALK_TRANSACTION(found->transactional_id), NULL,
                     &(struct talk_question){&wire_init_producer_id_request, &request, 4, NULL}) ==
        NULL)
        return false;
    print_aborted(talk->cli, found->producer_id);
    return true;
}

struct hanging {
    struct view topic;
    int32_t partition;
    long long start_offset;
};

static const struct describe_producers_response_producer_state *producer_at(
    struct talk *talk,
    struct talk_destination leader,
    struct hanging *where)
{
    struct describe_producers_request_topic_request topic = {.name = where->topic,
                                                             .partition_indexes.items =
                                                                 &where->partition,
                                                             .partition_indexes.count = 1};
    struct describe_producers_request request = {.topics.items = &topic, .topics.count = 1};
    const struct describe_producers_response *response =
        talk_require(talk, leader, NULL,
                     &(struct talk_question){&wire_describe_producers_request, &request, 0, NULL});
    if (response == NULL) return NULL;
    const struct describe_producers_response_partition_response *in =
        response->topics.items->partitions.items;
    for (int32_t i = 0; i < in->active_producers.count; i++)
        if (in->active_producers.items[i].current_txn_start_offset == where->start_offset)
            return &in->active_producers.items[i];
    (void)cli_fail(talk->cli, CLI_FAILED,
                   "no open transaction starts at offset %lld; see `dohle explain partition`",
                   where->start_offset);
    return NULL;
}

/* A marker in one partition of a live transaction would break its atomicity. */
static bool is_hanging(struct talk *talk, const struct hanging *where, int64_t producer_id)
{
    size_t count;
    int32_t coordinator;
    const listed_transaction *owner = list_all(talk, VIEW_NULL, producer_id, &count, NULL);
    if (owner == NULL || count == 0) return owner != NULL;
    const described_transaction *found = describe_one(talk, owner->transactional_id, &coordinator);
    for (int32_t t = 0; found != NULL && t < found->topics.count; t++) {
        const struct describe_transactions_response_topic_data *topic = &found->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            if (topic->partitions.items[p] != where->partition ||
                !view_equal(topic->topic, where->topic))
                continue;
            (void)cli_fail(talk->cli, CLI_FAILED,
                           "the transaction is not hanging: its coordinator will end it");
            cli_hint(talk->cli,
                     "abort it by its id, which `dohle txn list --producer-id %lld` shows",
                     (long long)producer_id);
            return false;
        }
    }
    return found != NULL;
}

static bool abort_hanging(struct talk *talk, void *argument)
{
    struct hanging *where = argument;
    struct talk_destination leader = TALK_LEADER(where->topic, where->partition);
    if (talk_route(talk, leader) < 0) {
        (void)cli_fail(talk->cli, CLI_FAILED,
                       "the partition does not exist or has no leader; see `dohle topic describe`");
        return false;
    }
    const struct describe_producers_response_producer_state *producer =
        producer_at(talk, leader, where);
    /* The second lookup excludes a transaction that completed during the check. */
    if (producer == NULL || !is_hanging(talk, where, producer->producer_id) ||
        producer_at(talk, leader, where) == NULL)
        return false;
    struct write_txn_markers_request_writable_txn_marker_topic topic = {
        .name = where->topic,
        .partition_indexes.items = &where->partition,
        .partition_indexes.count = 1};
    struct write_txn_markers_request_writable_txn_marker marker = {
        .producer_id = producer->producer_id,
        .producer_epoch = (int16_t)producer->producer_epoch,
        .coordinator_epoch = MAX(producer->coordinator_epoch, 0),
        .topics.items = &topic,
        .topics.count = 1,
    };
    struct write_txn_markers_request request = {.markers.items = &marker, .markers.count = 1};
    if (talk_require(talk, leader, NULL,
                     &(struct talk_question){&wire_write_txn_markers_request, &request, 1, NULL}) ==
        NULL)
        return false;
    print_aborted(talk->cli, producer->producer_id);
    return true;
}

static int run_abort(struct cli *cli)
{
    int given = cli_has(cli, "topic") + cli_has(cli, "partition") + cli_has(cli, "start-offset");
    if (given != (cli->word_count == 1 ? 0 : 3))
        return cli_fail(
            cli, CLI_USAGE,
            "give either a transactional id, or --topic, --partition and --start-offset");
    if (given == 0) return run_connected(cli, abort_by_id, NULL);
    struct hanging where = {.topic = view_of_string(cli_value(cli, "topic"))};
    long long partition = 0;
    if (cli_integer(cli, "partition", (struct cli_range){0, INT32_MAX}, &partition) != CLI_OK ||
        cli_integer(cli, "start-offset", (struct cli_range){0, INT64_MAX}, &where.start_offset) !=
            CLI_OK)
        return CLI_USAGE;
    where.partition = (int32_t)partition;
    return run_connected(cli, abort_hanging, &where);
}

/* ---- commands -------------------------------------------------------------------------------- */

static const struct cli_option list_options[] = {
    CLI_CHOICE("state",
               0,
               "STATE",
               "Empty|Ongoing|PrepareCommit|PrepareAbort|CompleteCommit|CompleteAbort",
               "Only ids in this state."),
    CLI_OPTION("producer-id", 0, "N", "Only the id that has this producer id."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_txn_list;
const struct cli_command command_txn_list = {
    .name = "txn list",
    .summary = "list transactional ids with their state",
    .arguments = "[--state STATE] [--producer-id N] [-b HOST:PORT] [--json]",
    .options = list_options,
    .run = run_list,
    .examples = "# List the open transactions.\n"
                "dohle txn list --state Ongoing",
};

static const struct cli_option describe_options[] = {TALK_OPTIONS, CLI_OPTIONS_END};

extern const struct cli_command command_txn_describe;
const struct cli_command command_txn_describe = {
    .name = "txn describe",
    .summary = "show a transaction's state, age and partitions",
    .arguments = "ID [-b HOST:PORT] [--json]",
    .options = describe_options,
    .words_min = 1,
    .words_max = 1,
    .run = run_describe,
    .examples = "dohle txn describe payments-1",
};

static const struct cli_option abort_options[] = {
    CLI_OPTION("topic", 0, "TOPIC", "The topic of a hanging transaction."),
    CLI_OPTION("partition", 0, "N", "Its partition."),
    CLI_OPTION("start-offset", 0, "N", "Its first offset, as `dohle explain partition` shows it."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_txn_abort;
const struct cli_command command_txn_abort = {
    .name = "txn abort",
    .destructive = true,
    .summary = "abort an ongoing or hanging transaction",
    .arguments = "ID [-b HOST:PORT] [--json]\n--topic TOPIC --partition N --start-offset N",
    .about =
        "With a transactional id, fences its producer and aborts its ongoing transaction in all partitions.\n\n"
        "The second form writes an abort marker to one partition. It is for a hanging transaction, which no coordinator knows, and refuses any other.",
    .options = abort_options,
    .words_max = 1,
    .run = run_abort,
    .examples = "dohle txn abort payments-1",
};
