/* consume.c - `dohle consume`: its options, and what reading with and without a group share. */
#include "cli/records/consume.h"
#include "admin/tasks/config_input.h"
#include "base/map.h"
#include "cli/client/topic_pattern.h"
#include "cli/timestamp.h"
#include "sys/clock.h"

#include <inttypes.h>
#include <unistd.h>

#define WARNING_INTERVAL_MS     60000
#define NEW_PROBLEM_MS          10000
#define TOPIC_POLL_MS           200
#define WAIT_MAX_MS             (365 * 86400000LL)
#define IDLE_LIMIT_MIN_MS       1500 /* librdkafka pauses for a second when its queue is full. */
#define TRANSACTION_NOTICES_MAX 10
#define SETTINGS_MAX            13 /* Six names and values, and NULL. */

bool consume_reads_committed(const struct consume *consume)
{
    char level[CLIENT_SETTING_BYTES];
    return strcmp(client_setting(&consume->client, "isolation.level", level), "read_committed") ==
           0;
}

bool consume_is_overdue(const struct consume *consume)
{
    return consume->idled_out ||
           (consume->deadline_ms != 0 && clock_now_ms() >= consume->deadline_ms);
}

bool consume_wants_more(const struct consume *consume)
{
    return cli_stop_signal == 0 && !consume_is_overdue(consume) &&
           (consume->limit == 0 || consume->printed_count < consume->limit);
}

bool consume_take(struct consume *consume,
                  const struct consume_record *record,
                  enum record_filter_result result)
{
    if (result == FILTER_MISMATCH) return true;
    if (result == FILTER_UNDECIDED) {
        client_progress_end(&consume->progress);
        return consume_decode_undecided(&consume->printer, record);
    }
    if (!consume_print(&consume->printer, record)) return false;
    consume->printed_count++;
    return true;
}

enum cli_exit consume_flush(struct consume *consume)
{
    struct cli *cli = consume->client.cli;
    if (consume->filter != NULL && cli->out.size_bytes > 0) client_progress_end(&consume->progress);
    return cli_flush(cli);
}

void consume_report_stalled(struct consume *consume, const char *reason)
{
    char problem[1000];
    (void)snprintf(problem, sizeof(problem), "not read to the end; no response in %d s%s",
                   consume->client.talk.timeout_ms / 1000, reason);
    offsets_report_error(&consume->client.talk, &consume->rows, KAFKA_REQUEST_TIMED_OUT, problem);
}

/* With --follow and --count, the user may have meant --timeout as a deadline. */
static void hint_at_wait(struct consume *consume)
{
    struct cli *cli = consume->client.cli;
    if (!consume->follow || consume->limit == 0 || consume->deadline_ms != 0 ||
        consume->printer.print != NULL || consume->hinted_at_wait || !cli_has(cli, "timeout") ||
        clock_now_ms() - consume->active_ms < consume->client.talk.timeout_ms)
        return;
    consume->hinted_at_wait = true;
    cli_warn(cli, "still waiting for records; --timeout does not end --follow, but --wait does");
}

void consume_idle(struct consume *consume, const char *problem)
{
    cli_stop_check_output();
    hint_at_wait(consume);
    consume->idled_out =
        consume->idle_limit_ms > 0 &&
        clock_now_ms() - consume->active_ms >= MAX(consume->idle_limit_ms, IDLE_LIMIT_MIN_MS);
    if (!consume->follow || *problem == '\0') return;
    /* The first problem is often only a closed connection, and the next one has the cause. */
    uint64_t hash = map_hash(0, view_of_string(problem));
    int64_t interval_ms = hash == consume->warned_hash ? WARNING_INTERVAL_MS : NEW_PROBLEM_MS;
    if (consume->warned_ms != 0 && clock_now_ms() < consume->warned_ms + interval_ms) return;
    consume->warned_ms = clock_now_ms();
    consume->warned_hash = hash;
    cli_warn(consume->client.cli, "%s; retrying", problem);
}

static bool means_corruption(rd_kafka_resp_err_t error)
{
    return error == RD_KAFKA_RESP_ERR_INVALID_MSG || error == RD_KAFKA_RESP_ERR__BAD_MSG ||
           error == RD_KAFKA_RESP_ERR__BAD_COMPRESSION ||
           error == RD_KAFKA_RESP_ERR__NOT_IMPLEMENTED; /* An unknown magic byte or codec. */
}

void consume_report_error(struct consume *consume, struct consume_failure failure)
{
    struct offset_row *row = offsets_row_of(&consume->rows, failure.topic, failure.partition);
    bool corrupt = means_corruption(failure.error);
    char what[360];
    int size = snprintf(what, sizeof(what), "reading partition %d of \"%.*s\"", failure.partition,
                        (int)failure.topic.size, (const char *)failure.topic.data);
    if (corrupt && size > 0 && (size_t)size < sizeof(what))
        (void)snprintf(what + size, sizeof(what) - (size_t)size, ": corrupt batch at offset %lld",
                       (long long)failure.offset);
    (void)client_fail(&consume->client, what, failure.error, failure.detail);
    if (row == NULL) return; /* Its topic has gained it while the command ran. */
    struct consume_part *part = &consume->parts[row - consume->rows.items];
    part->server_failed = failure.error == RD_KAFKA_RESP_ERR_UNKNOWN;
    part->behind_transaction = false;
    row->error = corrupt ? KAFKA_CORRUPT_MESSAGE : KAFKA_UNKNOWN_SERVER_ERROR;
    row->reported = true;
}

/* Kafka has no error codes of its own for remote storage. */
static void hint_at_storage(struct consume *consume)
{
    for (uint32_t i = 0; i < consume->rows.count; i++) {
        int16_t error = consume->rows.items[i].error;
        if (error != KAFKA_KAFKA_STORAGE_ERROR && error != KAFKA_CORRUPT_MESSAGE &&
            error != KAFKA_REQUEST_TIMED_OUT && !consume->parts[i].server_failed)
            continue;
        cli_hint(
            consume->client.cli,
            "`dohle repair` lists offline and damaged partitions, and `dohle log check DIR` on "
            "the leader's machine finds corrupt batches");
        cli_hint(consume->client.cli,
                 "if the topic is tiered, the cause may be its store; see the leader's log, "
                 "`dohle doctor --config FILE` and `dohle tier check`");
        return;
    }
}

static void report_open_transactions(struct consume *consume)
{
    struct cli *cli = consume->client.cli;
    uint32_t count = 0;
    for (uint32_t i = 0; i < consume->rows.count; i++) {
        const struct offset_row *row = &consume->rows.items[i];
        if (!consume->parts[i].done || !consume->parts[i].behind_transaction) continue;
        if (count++ < TRANSACTION_NOTICES_MAX)
            cli_warn(
                cli,
                "%.*s-%d: stopped at an open transaction at offset %lld; the end offset is %lld",
                (int)row->topic.size, (const char *)row->topic.data, row->partition,
                (long long)row->stable, (long long)row->end);
    }
    if (count > TRANSACTION_NOTICES_MAX)
        cli_warn(cli, "%u more partitions have open transactions", count - TRANSACTION_NOTICES_MAX);
    if (count > 0)
        cli_hint(
            cli,
            "--isolation-level read_uncommitted reads past it; `dohle txn list --state Ongoing` lists open transactions");
}

/* ---- options --------------------------------------------------------------------------------- */

static enum cli_exit check_partitions(struct cli *cli)
{
    const char *text;
    int at = 0;
    while ((text = cli_next(cli, "partition", &at)) != NULL)
        if (*text == '\0' || strspn(text, "0123456789") != strlen(text))
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--partition takes a number, not \"%s\"",
                                           text);
    return CLI_OK;
}

static enum cli_exit read_format(struct consume *consume, struct cli *cli)
{
    const char *format = cli_value(cli, "format"), *pattern = cli_value(cli, "print");
    consume->printer.client = &consume->client;
    consume->printer.pattern = pattern;
    consume->printer.format = cli_has(cli, "json") ? CONSUME_JSON
                              : format == NULL     ? CONSUME_VALUE
                              : format[0] == 'f'   ? CONSUME_FULL
                              : format[0] == 'j'   ? CONSUME_JSON
                              : format[0] == 'h'   ? CONSUME_HEX
                                                   : CONSUME_VALUE;
    if (pattern != NULL && (format != NULL || cli_has(cli, "json")))
        cli_warn(cli, "--print overrides --format and --json");
    else if (cli_has(cli, "json") && format != NULL && format[0] != 'j')
        cli_warn(cli, "--json overrides --format %s", format);
    if (pattern == NULL) return CLI_OK;
    consume->printer.format = CONSUME_TEMPLATE;
    return consume_template_check(cli, pattern) ? CLI_OK : CLI_USAGE;
}

static enum cli_exit read_position(struct cli *cli, const char *option, struct consume_from *out)
{
    const char *text = cli_value(cli, option);
    if (text == NULL) return CLI_OK;
    if (consume_from_parse(text, clock_wall_ms(), out)) {
        if (out->where == CONSUME_TIME) (void)timestamp_warn_about_unit(cli, out->number);
        return CLI_OK;
    }
    cli_fail(cli, CLI_USAGE, "invalid --%s \"%s\"", option, text);
    cli_hint(cli, "earliest, latest, 12, -10, 2026-11-30, 2026-11-30T10:00+01:00, -10m, "
                  "@1796032800000");
    return CLI_USAGE;
}

static enum cli_exit check_group_options(struct cli *cli, const struct consume_from *from)
{
    if (cli_has(cli, "partition") || cli_has(cli, "tail"))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE,
                                       "--partition and --tail cannot be used with --group");
    if (cli_has(cli, "until"))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--until cannot be used with --group");
    if (from->where == CONSUME_END || from->where == CONSUME_BEGINNING) return CLI_OK;
    cli_fail(cli, CLI_USAGE, "with --group, --from must be earliest or latest");
    cli_hint(cli, "omit --group to read from an offset or a time");
    return CLI_USAGE;
}

static enum cli_exit read_wait(struct consume *consume, struct cli *cli)
{
    const char *text = cli_value(cli, "wait");
    int64_t seconds, wait_ms = 0;
    consume->follow = text != NULL || cli_has(cli, "follow");
    if (consume->follow && cli_has(cli, "exit"))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE,
                                       "--exit cannot be used with --follow or --wait");
    if (text == NULL) return CLI_OK;
    if (!cli_has(cli, "count"))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE,
                                       "--wait needs --count, the number of records to wait for");
    bool valid = config_parse_int64(view_of_string(text), &seconds)
                     ? !__builtin_mul_overflow(seconds, 1000, &wait_ms)
                     : config_input_duration(view_of_string(text), &wait_ms);
    if (!valid || wait_ms <= 0 || wait_ms > WAIT_MAX_MS)
        return (enum cli_exit)cli_fail(
            cli, CLI_USAGE, "--wait takes a duration from 1ms to 1y, such as 30s, not \"%s\"",
            text);
    consume->deadline_ms = clock_now_ms() + wait_ms;
    return CLI_OK;
}

static enum cli_exit read_options(struct consume *consume,
                                  struct cli *cli,
                                  struct consume_from *from,
                                  struct consume_from *until)
{
    long long count = 0, tail = 0;
    enum cli_exit code = cli_integer(cli, "count", (struct cli_range){1, INT64_MAX}, &count);
    if (code == CLI_OK) code = cli_integer(cli, "tail", (struct cli_range){0, INT32_MAX}, &tail);
    if (code == CLI_OK) code = check_partitions(cli);
    if (code == CLI_OK) code = read_format(consume, cli);
    if (code == CLI_OK) code = read_wait(consume, cli);
    if (code == CLI_OK) code = consume_filter_open(consume, cli);
    if (code != CLI_OK) return code;
    consume->limit = (uint64_t)count;
    for (int i = 0; i < cli->word_count; i++)
        if (strlen(cli->words[i]) > UINT8_MAX)
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "the topic name is too long (%zu bytes)",
                                           strlen(cli->words[i]));
    if (cli_has(cli, "from") && cli_has(cli, "tail"))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--from and --tail cannot be used together");
    *from = (struct consume_from){cli_has(cli, "tail") ? CONSUME_LAST : CONSUME_BEGINNING, tail};
    code = read_position(cli, "from", from);
    if (code == CLI_OK) code = read_position(cli, "until", until);
    if (code != CLI_OK) return code;
    if (consume->follow && cli_has(cli, "until") && until->where != CONSUME_OFFSET)
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "with --%s, --until must be an offset",
                                       cli_has(cli, "follow") ? "follow" : "wait");
    return cli_has(cli, "group") ? check_group_options(cli, from) : CLI_OK;
}

/* ---- the command ----------------------------------------------------------------------------- */

static void add_setting(const char ***at, const char *name, const char *value)
{
    if (value == NULL) return;
    *(*at)++ = name;
    *(*at)++ = value;
}

static enum cli_exit open_consumer(struct consume *consume,
                                   struct cli *cli,
                                   enum consume_where from)
{
    static const char *const alone[] = {"auto.offset.reset",       "error",   "check.crcs", "true",
                                        "fetch.message.max.bytes", "4194304", NULL};
    static const char *const grouped[] = {"auto.offset.reset",
                                          "earliest",
                                          "check.crcs",
                                          "true",
                                          "fetch.message.max.bytes",
                                          "4194304",
                                          CLIENT_METADATA_DEFAULTS,
                                          NULL};
    const char *group = cli_value(cli, "group");
    const char *reset = from == CONSUME_END ? "latest" : "earliest";
    /* A group.id in an application's properties file must not make this commit its offsets. */
    const char *settings[SETTINGS_MAX] = {NULL}, **at = settings;
    add_setting(&at, "enable.partition.eof", "true");
    add_setting(&at, "enable.auto.commit", "false");
    add_setting(&at, "enable.auto.offset.store", group != NULL ? "true" : "false");
    add_setting(&at, "group.id", group);
    add_setting(&at, "isolation.level", cli_value(cli, "isolation-level"));
    add_setting(&at, "auto.offset.reset", group != NULL && cli_has(cli, "from") ? reset : NULL);
    consume->client.defaults = group != NULL ? grouped : alone;
    consume->client.only_settings = group == NULL;
    if (group != NULL) consume->client.on_assignment = consume_positions_assign;
    return client_open(cli, RD_KAFKA_CONSUMER, settings, &consume->client);
}

static enum cli_exit open_schemas(struct consume *consume)
{
    struct cli *cli = consume->client.cli;
    struct schemas *schemas = &consume->printer.schemas;
    const char *prefix = cli_value(cli, "schema-id-prefix");
    bool searches_bytes = prefix != NULL && *prefix == 'n' && consume->filter != NULL;
    if (prefix != NULL && !searches_bytes && !cli_has(cli, "key-schema") &&
        !cli_has(cli, "value-schema"))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE,
                                       "--schema-id-prefix needs --key-schema or --value-schema");
    enum cli_exit code = schemas_open(&consume->client.talk, NULL, schemas);
    if (prefix != NULL && *prefix != 'a')
        schemas->key.choice.prefix = schemas->value.choice.prefix =
            *prefix == 'y' ? SERDE_PREFIX_YES : SERDE_PREFIX_NO;
    /* A script gets the bytes: these formats keep them too, or are for people. */
    enum consume_format format = consume->printer.format;
    consume->printer.automatic =
        schemas->serde == NULL && format != CONSUME_HEX &&
        (format == CONSUME_JSON || format == CONSUME_FULL || isatty(STDOUT_FILENO) == 1);
    if (consume->printer.schemas.serde != NULL && consume->printer.format == CONSUME_HEX)
        cli_warn(consume->client.cli, "--format hex prints the bytes without decoding them");
    return code;
}

/* With --wait, the application that writes the records may not have created its topic yet. */
static enum cli_exit await_topics(struct consume *consume)
{
    struct talk *talk = &consume->client.talk;
    if (consume->deadline_ms == 0 || topic_pattern_all_exist(talk)) return CLI_OK;
    cli_warn(talk->cli, "waiting for a topic that does not exist yet");
    while (!topic_pattern_all_exist(talk) && !consume_is_overdue(consume))
        if (!talk_sleep(talk, TOPIC_POLL_MS) || !talk_renew(talk)) return CLI_FAILED;
    return CLI_OK;
}

/* In rpk, -f is the format. */
static void hint_at_json(struct cli *cli)
{
    for (int i = 0; i < cli->word_count && cli_has(cli, "follow"); i++)
        if (strcmp(cli->words[i], "json") == 0)
            cli_hint(cli, "-f means --follow; for JSON, give --json");
}

static enum cli_exit choose_partitions(struct consume *consume)
{
    struct talk *talk = &consume->client.talk;
    if (topic_pattern_expand(talk, TOPIC_PATTERN_REQUIRED) < 0) return CLI_FAILED;
    enum cli_exit code = consume_filter_check_topics(consume);
    for (int i = 0; code == CLI_OK && i < talk->cli->word_count; i++)
        code = offsets_add_chosen(talk, &consume->rows, talk->cli->words[i]);
    if (code != CLI_OK) hint_at_json(talk->cli);
    if (code != CLI_OK) return code;
    offsets_sort(&consume->rows);
    consume->parts = talk_get(talk, consume->rows.count * sizeof(*consume->parts));
    return consume->parts != NULL ? CLI_OK : CLI_FAILED;
}

static enum cli_exit read_topics(struct consume *consume,
                                 const struct consume_from *from,
                                 const struct consume_from *until)
{
    struct cli *cli = consume->client.cli;
    cli_stop_catch();
    if (cli_has(cli, "group")) cli_stop_accept_sigterm();
    client_progress_begin(&consume->progress);
    /* The line would be in the way of records on a terminal, unless a filter makes them rare. A
     * template need not end its lines. */
    bool has_room = consume->filter != NULL && consume_print_ends_lines(&consume->printer);
    if ((isatty(STDOUT_FILENO) == 1 && !has_room) || consume->printer.print != NULL)
        consume->progress.on = false;
    enum cli_exit code =
        cli_has(cli, "group")
            ? consume_grouped(consume)
            : consume_partitions(consume, from, cli_has(cli, "until") ? until : NULL);
    client_progress_end(&consume->progress);
    if (code == CLI_OK) code = cli_flush(cli);
    report_open_transactions(consume);
    if (!consume_decode_report(&consume->printer)) code = CLI_FAILED;
    if (!offsets_report(&consume->client.talk, &consume->rows)) {
        hint_at_storage(consume);
        code = CLI_FAILED;
    }
    return consume_filter_report(consume, code) ? code : CLI_FAILED;
}

/* Fewer records than --count are an error only with --wait. */
static enum cli_exit check_count(struct consume *consume)
{
    struct cli *cli = consume->client.cli;
    uint64_t records = consume->printed_count;
    if (records >= consume->limit || consume->idled_out || cli_stop_signal == SIGPIPE)
        return CLI_OK;
    if (consume->deadline_ms != 0)
        return (enum cli_exit)cli_fail(
            cli, CLI_FAILED, "read only %" PRIu64 " of %" PRIu64 " records with --wait %s%s",
            records, consume->limit, cli_value(cli, "wait"), client_reason(&consume->client));
    if (cli_stop_signal == 0 && !cli_has(cli, "exit") && !cli_has(cli, "until") &&
        consume->filter == NULL)
        cli_warn(cli,
                 "reached the end after %" PRIu64 " of %" PRIu64
                 " records; add --wait 30s to wait for the rest",
                 records, consume->limit);
    return CLI_OK;
}

static void stop_reading(struct consume *consume)
{
    struct client *client = &consume->client;
    consume_headers_close(consume);
    if (consume->queue != NULL) client->rd.queue_destroy(consume->queue);
    if (client->handle != NULL && cli_has(client->cli, "group")) client_leave_group(client);
}

int consume_run(struct cli *cli, struct consume *consume)
{
    struct consume_from from, until;
    enum cli_exit code = read_options(consume, cli, &from, &until);
    if (code != CLI_OK) {
        record_filter_free(consume->filter);
        return (int)code;
    }
    code = open_consumer(consume, cli, from.where);
    if (code == CLI_OK) code = await_topics(consume);
    if (code == CLI_OK) code = open_schemas(consume);
    if (code == CLI_OK) code = choose_partitions(consume);
    if (code == CLI_OK) code = read_topics(consume, &from, &until);
    if (code == CLI_OK) code = check_count(consume);
    int result = client_limit_shutdown(&consume->client, (int)code);
    stop_reading(consume);
    record_filter_free(consume->filter);
    schemas_close(&consume->printer.schemas);
    client_close(&consume->client);
    return result;
}

static int run(struct cli *cli)
{
    return consume_run(cli, &(struct consume){0});
}

static const struct cli_option options[] = {
    CLI_OPTION(
        "from",
        'o',
        "WHERE",
        "earliest (the default; also --from-beginning), latest, an offset (12), a count from "
        "the end of each partition (-10), or a time (2026-11-30T10:00Z, -10m, @MILLISECONDS). "
        "A time without a zone is local."),
    CLI_OPTION(
        "until",
        0,
        "WHERE",
        "Only records before this offset or time; written as for --from. With a time, each partition is read to its end, because timestamps may be out of order."),
    CLI_OPTION("tail", 0, "N", "Read the last N records of each partition, like --from -N."),
    CLI_FLAG("follow", 'f', "Wait for new records until Ctrl-C or --count."),
    CLI_OPTION("count", 'n', "N", "Exit after printing at most N records."),
    CLI_OPTION(
        "wait",
        0,
        "DURATION",
        "Wait this long for the topics and for --count records, such as 30s or 2m. Exit with 1 if fewer arrive."),
    CLI_FLAG("exit", 'e', "Stop at the end of the partitions (the default)."),
    CLI_OPTION("group",
               'g',
               "GROUP",
               "Join this consumer group, resume from its committed offsets and commit what was "
               "printed or searched. --from then acts as auto.offset.reset."),
    CLI_OPTION("grep",
               0,
               "TEXT",
               "Only records with this text in their key, their value or a header."),
    CLI_OPTION("key", 0, "KEY", "Only records with this whole key."),
    CLI_OPTION("header",
               0,
               "NAME=VALUE",
               "Only records with this header. NAME alone matches any value."),
    CLI_OPTION(
        "field",
        0,
        "PATH=VALUE",
        "Only records whose value has this JSON field, such as customer.id=42 or items[0].sku=tea. PATH alone matches any value."),
    CLI_FLAG("ignore-case", 'i', "Ignore case in TEXT, KEY and VALUE."),
    CLI_FLAG("regex", 'E', "TEXT, KEY and VALUE are RE2 expressions. Only TEXT may match a part."),
    CLI_OPTION("partition", 'p', "N", "Only this partition; may be repeated."),
    CLI_CHOICE(
        "isolation-level",
        0,
        "LEVEL",
        "read_committed|read_uncommitted",
        "Whether to stop at open transactions and skip aborted ones (default: read_committed)."),
    CLI_CHOICE("format", 0, "FORMAT", "value|full|json|hex", "Output format (default: value)."),
    CLI_OPTION(
        "print",
        0,
        "TEMPLATE",
        "Output template: %k key, %v value, %h headers, %t topic, %p partition, %o offset, %T "
        "timestamp, %K %V sizes; \\n, \\r, \\t, \\0."),
    CLI_FLAG(
        "decode",
        0,
        "Decode internal topics, and others with the registry that schema.registry.url of -F or -X names, or else with the cluster's built-in one."),
    SCHEMAS_OPTIONS(
        "Decode values with this .avsc, .proto or .json file, or this id or SUBJECT[:VERSION] of the registry. An Avro record that names another schema of the registry is read with that one."),
    CLI_CHOICE(
        "schema-id-prefix",
        0,
        "WHETHER",
        "auto|yes|no",
        "With --key-schema or --value-schema: whether records begin with a schema id (default: auto). Without them, no makes the filters search such records as bytes."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

const struct cli_command command_consume = {
    .name = "consume",
    .summary = "read records from an offset or a time, or follow a topic",
    .arguments =
        "TOPIC... [--from WHERE | --tail N] [--until WHERE] [--grep TEXT] [--key KEY] [--field PATH=VALUE] [--follow] [--count N] [--wait DURATION] [--group GROUP] [--json] [-b HOST:PORT]",
    .about =
        "In a TOPIC, * stands for any text. "
        "Reads all partitions and commits nothing, or with --group reads the assigned "
        "partitions. Stops at the end offsets seen at startup, unless --follow or --wait is given. "
        "If partitions are unavailable, it prints the others, names them and exits with 1. "
        "A corrupt batch ends its partition in the same way. "
        "`dohle produce --format json` reads the --json output. Progress is shown on the "
        "terminal during a search, and when the output is redirected.\n\n"
        "--grep, --key, --header and --field are filters, and a record must match all that are given. They search decoded Avro and Protobuf, and JSON also with its escapes undone. The command then says how much it has searched, and exits with 1 if it could not decode a record that may match.\n\n"
        "With a registry or a schema file, Avro, Protobuf and JSON Schema records are printed as JSON, and those that cannot be decoded as hex with the reason. Internal topics are decoded with --decode, --json or --format full. So are records of the cluster's built-in registry, and those also on a terminal.",
    .options = options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run,
    .examples = "# Print all values, and exit.\n"
                "dohle consume orders\n"
                "# Show the last ten records of each partition in detail.\n"
                "dohle consume orders --tail 10 --format full\n"
                "# Find the records that mention apples, in upper or lower case.\n"
                "dohle consume orders --grep Apples --ignore-case --format full\n"
                "# Find a JSON field in the records of the last day.\n"
                "dohle consume orders --from -1d --field customer.id=42\n"
                "# Start an hour ago, and wait for new records.\n"
                "dohle consume orders --from -1h --follow\n"
                "# Print each record's partition, offset, key and value.\n"
                "dohle consume orders --print '%p:%o %k=%v\\n'\n"
                "# Fail unless two records arrive within two minutes.\n"
                "dohle consume orders --count 2 --wait 2m",
};
