/* produce.c - `dohle produce`: lines, JSON or one whole file become records. */
#include "cli/records/produce.h"
#include "admin/tasks/configs.h"
#include "admin/tasks/topic_usage.h"
#include "cli/stop.h"
#include "sys/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/hex.h"
#include "base/search.h"
#include "sys/platform/platform.h"
#include "text/text_file.h"

#define ACK_TIMEOUT_DEFAULT_MS 30000 /* Outlasts the failover after a broker's crash. */
#define PURGE_WAIT_MS          500
#define GROUP_LOOKUP_MS        4000
#define POLL_MS                100
#define JSON_ESCAPE_BYTES      6 /* The longest form of one byte. */
#define JSON_LINE_BYTES        (256u * 1024u * 1024u)
#define PRODUCE_SETTINGS       4

/* ---- delivery -------------------------------------------------------------------------------- */

/* Gives up on all outstanding records. */
static void abandon(struct produce *produce)
{
    struct client *client = &produce->client;
    produce->stalled = true;
    (void)client->rd.purge(client->handle, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT |
                                               RD_KAFKA_PURGE_F_NON_BLOCKING);
    (void)client->rd.flush(client->handle, PURGE_WAIT_MS);
    for (uint64_t left = produce->progress.records - produce->delivered; produce->failed < left;)
        produce_count(produce, RD_KAFKA_RESP_ERR__PURGE_INFLIGHT, 0);
}

/* Serves delivery reports. False: none has come for too long, now or earlier. */
static bool serve_reports(struct produce *produce, int wait_ms)
{
    struct client *client = &produce->client;
    if (produce->stalled) return false;
    (void)client->rd.poll(client->handle, wait_ms);
    produce_retry(produce);
    int64_t now_ms = clock_now_ms();
    if (produce->reported || client->rd.outq_len(client->handle) == 0) produce->active_ms = now_ms;
    produce->reported = false;
    if (produce->ack_timeout_ms > 0 && now_ms - produce->active_ms > produce->ack_timeout_ms)
        abandon(produce);
    return !produce->stalled;
}

void produce_drain(struct produce *produce)
{
    struct client *client = &produce->client;
    produce_direct_flush(produce);
    while (serve_reports(produce, 0) && client->rd.outq_len(client->handle) > 0) {
        (void)client->rd.flush(client->handle, POLL_MS);
        client_progress_tell(&produce->progress);
    }
}

bool produce_add_header(struct produce *produce, struct record_header header)
{
    if (produce->header_count == produce->header_capacity) {
        int32_t capacity = 2 * produce->header_count + 8;
        struct record_header *grown =
            arena_get(&produce->client.arena, (size_t)capacity * sizeof(header));
        if (grown == NULL) return false;
        if (produce->header_count > 0)
            memcpy(grown, produce->headers, (size_t)produce->header_count * sizeof(header));
        produce->headers = grown;
        produce->header_capacity = capacity;
    }
    produce->headers[produce->header_count++] = header;
    return true;
}

rd_kafka_resp_err_t produce_try_enqueue(struct produce *produce,
                                        const struct produce_record *record)
{
    struct client *client = &produce->client;
    rd_kafka_headers_t *headers =
        produce->header_count == 0 ? NULL : client->rd.headers_new((size_t)produce->header_count);
    for (int32_t i = 0; i < produce->header_count; i++) {
        struct view name = produce->headers[i].key, value = produce->headers[i].value;
        (void)client->rd.header_add(headers, (const char *)name.data, name.size,
                                    value.null ? NULL : value.data, value.size);
    }
    rd_kafka_vu_t parts[] = {
        {.vtype = RD_KAFKA_VTYPE_TOPIC,     .u.cstr = produce->topic                        },
        {.vtype = RD_KAFKA_VTYPE_PARTITION, .u.i32 = record->partition                      },
        {.vtype = RD_KAFKA_VTYPE_MSGFLAGS,  .u.i = RD_KAFKA_MSG_F_COPY                      },
        {.vtype = RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = record->timestamp_ms                   },
        {.vtype = RD_KAFKA_VTYPE_KEY,       .u.mem = {record->key.ptr, record->key.size}    },
        {.vtype = RD_KAFKA_VTYPE_VALUE,     .u.mem = {record->value.ptr, record->value.size}},
        {.vtype = RD_KAFKA_VTYPE_HEADERS,   .u.headers = headers                            },
    };
    size_t count = ARRAY_SIZE(parts) - (headers == NULL ? 1 : 0);
    rd_kafka_error_t *error = client->rd.produceva(client->handle, parts, count);
    if (error == NULL) return RD_KAFKA_RESP_ERR_NO_ERROR;
    rd_kafka_resp_err_t code = client->rd.error_code(error);
    client->rd.error_destroy(error);
    if (headers != NULL) client->rd.headers_destroy(headers);
    return code;
}

static bool enqueue(struct produce *produce, const struct produce_record *record)
{
    for (;;) {
        rd_kafka_resp_err_t code = produce_try_enqueue(produce, record);
        if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return true;
        if (code == RD_KAFKA_RESP_ERR__QUEUE_FULL && cli_stop_signal == 0 &&
            serve_reports(produce, 50)) {
            client_progress_tell(&produce->progress);
            continue;
        }
        if (produce->failed++ == 0) produce->first_error = code;
        return false;
    }
}

bool produce_take_encoded(struct produce *produce,
                          struct schemas_field *field,
                          bool encoded,
                          const struct serde_error *error,
                          struct produce_bytes *out)
{
    char where[64];
    *out = (struct produce_bytes){field->buffer.text != NULL ? field->buffer.text : "",
                                  field->buffer.size_bytes};
    if (error->text[0] == '\0') return encoded;
    (void)snprintf(where, sizeof(where), "the %s of line %" PRIu64,
                   field == &produce->schemas.key ? "key" : "value", MAX(produce->line_number, 1));
    if (encoded)
        schemas_warn(&produce->schemas, produce->client.cli, where, error->text);
    else
        cli_fail(produce->client.cli, CLI_FAILED, "%s does not fit its schema: %s", where,
                 error->text);
    return encoded;
}

/* Null stays null, so that a tombstone remains one. */
static bool encode(struct produce *produce,
                   struct schemas_field *field,
                   struct produce_bytes *bytes)
{
    struct serde_error error;
    if (field->choice.schema == NULL || bytes->ptr == NULL) return true;
    bool encoded = serde_encode(&field->choice, produce_view(*bytes), &field->buffer, &error);
    return produce_take_encoded(produce, field, encoded, &error, bytes);
}

bool produce_send(struct produce *produce, struct produce_record *record)
{
    if (produce->null_empty && record->value.size == 0 && !record->value_encoded)
        record->value.ptr = NULL;
    if ((!record->key_encoded && !encode(produce, &produce->schemas.key, &record->key)) ||
        (!record->value_encoded && !encode(produce, &produce->schemas.value, &record->value)))
        return false;
    if (produce->direct == NULL && record->has_timestamp && record->timestamp_ms == 0) {
        produce_drain(produce);
        if (produce->failed > 0 || !produce_direct_open(produce)) return false;
    }
    bool queued =
        produce->direct != NULL ? produce_direct_add(produce, record) : enqueue(produce, record);
    if (!queued) return false;
    if (record->has_timestamp && record->timestamp_ms >= 0)
        produce->oldest_ms = MIN(produce->oldest_ms, record->timestamp_ms);
    produce->progress.records++;
    produce->progress.bytes += record->key.size + record->value.size;
    return true;
}

/* ---- records from lines ---------------------------------------------------------------------- */

/* The line's key and value by the separator; without one the whole line is the value. */
static void split_line(struct produce *produce,
                       struct produce_bytes line,
                       struct produce_record *out)
{
    const char *at = NULL;
    size_t size = produce->separator_size;
    if (size > 0 && line.size >= size) at = memmem(line.ptr, line.size, produce->separator, size);
    if (at == NULL) {
        if (size > 0 && line.size > 0 && !produce->warned_separator) {
            cli_warn(produce->client.cli,
                     "line %" PRIu64
                     " has no key separator; such lines are stored whole as the value",
                     produce->line_number);
            produce->warned_separator = true;
        }
        out->value = line;
    } else {
        out->key = (struct produce_bytes){line.ptr, (size_t)(at - line.ptr)};
        out->value = (struct produce_bytes){line.ptr + out->key.size + size,
                                            line.size - out->key.size - size};
    }
}

/* Remove the line ending and a byte order mark, and terminate the line. False: error printed. */
static bool trim_line(struct produce *produce, struct produce_bytes *line)
{
    bool newline = line->size > 0 && line->ptr[line->size - 1] == '\n';
    line->size -= newline;
    size_t size = line->size;
    if (!produce->raw && (produce->line_number == 1 || produce->format == PRODUCE_JSON)) {
        struct view start = view_of(line->ptr, (uint32_t)MIN(size, 3));
        if (text_file_is_utf16(start)) {
            cli_fail(produce->client.cli, CLI_FAILED,
                     "the input is UTF-16; convert it with `iconv -f UTF-16 -t UTF-8`");
            return false;
        }
        size_t skipped = start.size - text_file_without_mark(start).size;
        *line = (struct produce_bytes){line->ptr + skipped, size - skipped};
    }
    if (!produce->raw && newline && line->size > 0 && line->ptr[line->size - 1] == '\r')
        line->size--;
    line->ptr[line->size] = '\0';
    if (line->size < size && produce->format == PRODUCE_LINES && !produce->warned_windows) {
        cli_warn(
            produce->client.cli,
            "CRLF line endings and a byte order mark are not stored; --raw keeps the CR and the mark");
        produce->warned_windows = true;
    }
    return true;
}

static void warn_about_line(struct produce *produce, struct produce_bytes line)
{
    struct cli *cli = produce->client.cli;
    static const char envelope[] = "{\"topic\":\"";
    if (produce->line_number == 1 && !cli_has(cli, "format") &&
        strncmp(line.ptr, envelope, strlen(envelope)) == 0 &&
        strstr(line.ptr, ",\"offset\":") != NULL)
        cli_warn(
            cli,
            "line 1 looks like the output of `dohle consume --json` or `kcat -J` and is stored whole as the value; --format json copies the records");
    if (produce->line_number == 1 && !cli_has(cli, "format") && produce->schemas.serde == NULL &&
        (strcmp(line.ptr, "[") == 0 || strncmp(line.ptr, "[{\"", 3) == 0))
        cli_warn(
            cli,
            "line 1 begins a JSON array, but each line is stored as one value; --format json reads an array of records");
    if (produce->raw) return;
    if (line.size == 0 && !produce->null_empty && !produce->warned_blank) {
        cli_warn(cli, "line %" PRIu64 " is blank; such lines are stored as empty records",
                 produce->line_number);
        produce->warned_blank = true;
    }
    if (!produce->warned_cr && memchr(line.ptr, '\r', line.size) != NULL) {
        cli_warn(cli,
                 "line %" PRIu64
                 " has a CR without LF, which is stored and does not end the record",
                 produce->line_number);
        produce->warned_cr = true;
    }
}

static bool take_line(struct produce *produce, struct produce_bytes line)
{
    struct produce_record record = {.key = produce->key, .partition = produce->partition};
    produce->line_number++;
    if (line.size > INT32_MAX) {
        produce_count(produce, RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, 0);
        return false;
    }
    if (produce->take_line != NULL) return produce->take_line(produce, produce_view(line));
    if (!trim_line(produce, &line)) return false;
    if (produce->format == PRODUCE_JSON) return produce_split_line(produce, line);
    bool blank = strspn(line.ptr, " \t\r") == line.size;
    if (blank && produce->schemas.value.choice.schema != NULL && !produce->null_empty) return true;
    warn_about_line(produce, line);
    split_line(produce, line, &record);
    return produce_send(produce, &record);
}

static void tell_part(struct produce *produce, uint64_t read_bytes)
{
    if (produce->input_bytes > 0)
        produce->progress.part = (double)read_bytes / (double)produce->input_bytes;
    client_progress_tell(&produce->progress);
}

static void hint_at_size_limit(struct produce *produce)
{
    cli_hint(produce->client.cli,
             "a record can have at most %" PRId64 " bytes; -X message.max.bytes=N changes that",
             client_number(&produce->client, "message.max.bytes"));
}

static enum cli_exit read_lines(struct produce *produce, FILE *in)
{
    char *line = NULL;
    size_t room = 0;
    ssize_t size;
    uint64_t total = 0;
    bool fine = true;

    while (fine && cli_stop_signal == 0 && (size = getline(&line, &room, in)) >= 0) {
        total += (uint64_t)size;
        if (ferror(in)) break; /* The line is incomplete. */
        fine = take_line(produce, (struct produce_bytes){line, (size_t)size});
        if (produce->line_number % 64 == 0) {
            fine = serve_reports(produce, 0) && fine && produce->failed == 0;
            tell_part(produce, total);
        }
    }
    int error = cli_stop_signal != 0 ? EINTR : errno;
    free(line);
    if (produce->stalled) return CLI_FAILED;
    if (fine && !feof(in) && error == EFBIG) {
        cli_fail(produce->client.cli, CLI_FAILED,
                 "could not read line %" PRIu64 ": it is longer than the limit of %" PRIu64
                 " bytes",
                 produce->line_number + 1, produce->size_max_bytes);
        hint_at_size_limit(produce);
        return CLI_FAILED;
    }
    /* getline does not set the stream's error flag when it runs out of memory. */
    if (fine && !feof(in))
        return (enum cli_exit)cli_fail(produce->client.cli, CLI_FAILED,
                                       "could not read line %" PRIu64 ": %s",
                                       produce->line_number + 1, strerror(error));
    if (fine && !produce_split_end(produce)) return CLI_FAILED;
    return fine || produce->failed > 0 ? CLI_OK : CLI_FAILED;
}

static enum cli_exit read_whole(struct produce *produce, const char *path)
{
    struct arena file;
    arena_init(&file, produce->client.cli->mem, 0);
    struct view bytes = cli_read_file(produce->client.cli, path, produce->size_max_bytes, &file);
    if (bytes.null && errno == EFBIG) hint_at_size_limit(produce);
    struct produce_record record = {
        .key = produce->key,
        .value = {(char *)(uintptr_t)bytes.data, bytes.size},
        .partition = produce->partition,
    };
    produce->active_ms = clock_now_ms();
    bool fine = !bytes.null && produce_send(produce, &record);
    arena_free(&file);
    if (bytes.null) return CLI_FAILED;
    return fine || produce->failed > 0 ? CLI_OK : CLI_FAILED; /* What failed is told at the end. */
}

/* ---- the command ----------------------------------------------------------------------------- */

static enum cli_exit read_headers(struct produce *produce)
{
    struct cli *cli = produce->client.cli;
    const char *text;
    int at = 0;

    while ((text = cli_next(cli, "header", &at)) != NULL) {
        const char *equals = strchr(text, '=');
        if (equals == NULL) equals = strchr(text, ':'); /* As in rpk. */
        if (equals == NULL || equals == text)
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--header takes NAME=VALUE, not \"%s\"",
                                           text);
        struct record_header header = {view_of(text, (uint32_t)(equals - text)),
                                       view_of_string(equals + 1)};
        if (!produce_add_header(produce, header))
            return (enum cli_exit)cli_fail(cli, CLI_FAILED, "out of memory");
    }
    return CLI_OK;
}

/* With kcat's escapes; any other backslash is literal. */
static enum cli_exit read_separator(struct produce *produce, struct cli *cli)
{
    static const char letters[] = "tr0\\", bytes[] = "\t\r\0\\";
    const char *at = cli_value(cli, "key-separator");
    if (at == NULL) return CLI_OK;
    if (*at == '\0') cli_warn(cli, "--key-separator is empty; lines are stored whole as the value");
    if (strlen(at) > sizeof(produce->separator))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--key-separator is too long");
    while (*at != '\0') {
        char c = *at++;
        const char *letter = memchr(letters, *at, sizeof(letters) - 1);
        if (c == '\\' && letter != NULL) {
            c = bytes[letter - letters];
            at++;
        } else if (c == '\\' && *at == 'x' && hex_number(at + 1, 2) >= 0) {
            c = (char)hex_number(at + 1, 2);
            at += 3;
        }
        produce->separator[produce->separator_size++] = c;
    }
    return CLI_OK;
}

static const char *input_path(const struct cli *cli)
{
    return cli->word_count > 1 ? cli->words[1] : "-";
}

static enum cli_exit read_options(struct produce *produce, struct cli *cli)
{
    const char *format = cli_value(cli, "format"), *key = cli_value(cli, "key");
    long long partition = RD_KAFKA_PARTITION_UA;

    enum cli_exit code =
        cli_integer(cli, "partition", (struct cli_range){0, INT32_MAX}, &partition);
    if (code != CLI_OK) return code;
    produce->partition = (int32_t)partition;
    produce->topic = cli->words[0];
    produce->raw = cli_has(cli, "raw");
    produce->null_empty = cli_has(cli, "null-empty");
    if (key != NULL) {
        memcpy(&produce->key.ptr, &key, sizeof(key)); /* Only read. */
        produce->key.size = strlen(key);
    }
    produce->format = format == NULL || format[0] == 'l' ? PRODUCE_LINES
                      : format[0] == 'j'                 ? PRODUCE_JSON
                                                         : PRODUCE_WHOLE;
    if (cli_has(cli, "key-separator") && produce->format != PRODUCE_LINES)
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--key-separator requires --format lines");
    if (cli_has(cli, "client-config") && strcmp(cli_value(cli, "client-config"), "-") == 0 &&
        strcmp(input_path(cli), "-") == 0)
        return (enum cli_exit)cli_fail(cli, CLI_USAGE,
                                       "-F and the records cannot both come from standard input");
    return read_separator(produce, cli);
}

static enum cli_exit open_producer(struct produce *produce, struct cli *cli)
{
    /* Keys are partitioned as by the Java producer. The topic decides how large a record may be,
     * up to just below the default socket.request.max.bytes. */
    static const char *const defaults[] = {"linger.ms",
                                           "5",
                                           "partitioner",
                                           "murmur2_random",
                                           "message.max.bytes",
                                           "104850000",
                                           CLIENT_METADATA_DEFAULTS,
                                           NULL};
    const char *settings[PRODUCE_SETTINGS + 1];
    const char *acks = cli_value(cli, "acks"), *compression = cli_value(cli, "compression");
    size_t count = 0;
    if (acks != NULL) settings[count++] = "acks", settings[count++] = acks;
    if (compression != NULL)
        settings[count++] = "compression.codec", settings[count++] = compression;
    settings[count] = NULL;
    produce->client.defaults = defaults;
    produce->client.idempotence =
        produce->format == PRODUCE_JSON ? CLIENT_IDEMPOTENCE_ON : CLIENT_IDEMPOTENCE_IF_AVAILABLE;
    produce->client.on_delivery = produce_on_delivery;
    enum cli_exit code = client_open(cli, RD_KAFKA_PRODUCER, settings, &produce->client);
    char text[CLIENT_SETTING_BYTES];
    if (code != CLI_OK) return code;
    produce->idempotent =
        strcmp(client_setting(&produce->client, "enable.idempotence", text), "true") == 0;
    if (*client_setting(&produce->client, "transactional.id", text) == '\0') return code;
    return (enum cli_exit)cli_fail(
        cli, CLI_USAGE, "this command does not use transactions; remove transactional.id");
}

static void set_limits(struct produce *produce)
{
    const struct client *client = &produce->client;
    const struct client_config *config = &client->talk.config;
    uint64_t record_bytes = (uint64_t)client_number(client, "message.max.bytes");
    produce->size_max_bytes =
        produce->format != PRODUCE_JSON
            ? record_bytes
            : MIN(JSON_ESCAPE_BYTES * record_bytes, MAX(2 * record_bytes, JSON_LINE_BYTES));
    bool configured = client_config_get(config, "message.timeout.ms") != NULL ||
                      client_config_get(config, "delivery.timeout.ms") != NULL;
    if (cli_has(client->cli, "timeout") && produce->take_line == NULL)
        produce->ack_timeout_ms = client->talk.timeout_ms;
    else if (!configured)
        produce->ack_timeout_ms = ACK_TIMEOUT_DEFAULT_MS;
    if (produce->ack_timeout_ms > 0) produce->ack_timeout_ms += client_number(client, "linger.ms");
    produce->active_ms = clock_now_ms();
}

/* A mistyped name must not create a topic. */
static enum cli_exit open_topic(struct produce *produce)
{
    struct client *client = &produce->client;
    bool missing = talk_find_topic(&client->talk, view_of_string(produce->topic)) == NULL;
    if (!(missing && cli_has(client->cli, "create")) &&
        !offsets_add_topic(&client->talk, &produce->rows, produce->topic)) {
        if (missing) cli_hint(client->cli, "add --create to let the broker create the topic");
        return CLI_FAILED;
    }
    /* This starts the lookup of the leaders, which would otherwise wait for a timer. */
    produce->handle = client->rd.topic_new(client->handle, produce->topic, NULL);
    return produce->handle != NULL
               ? CLI_OK
               : (enum cli_exit)client_fail(client, produce->topic, client->rd.last_error(), NULL);
}

/* While the input is idle, buffered records are sent after linger.ms and failures are noticed. */
static bool await_input(struct produce *produce)
{
    struct client *client = &produce->client;
    struct pollfd input = {produce->input_fd, POLLIN, 0};
    int linger_ms = produce_direct_linger_ms(produce->direct);
    if (linger_ms >= 0 && platform_poll(&input, 1, linger_ms) <= 0) produce_direct_flush(produce);
    while (cli_stop_signal == 0 && platform_poll(&input, 1, POLL_MS) == 0)
        if (client->rd.outq_len(client->handle) > 0 && !serve_reports(produce, 0)) return false;
    return cli_stop_signal == 0;
}

/* getline() calls this only while it has no complete line. */
static ssize_t read_or_flush(void *cookie, char *buffer, size_t size)
{
    struct produce *produce = cookie;
    if (produce->unended_bytes > produce->size_max_bytes) {
        errno = EFBIG;
        return -1;
    }
    if (!await_input(produce)) return -1;
    ssize_t got = read(produce->input_fd, buffer, size);
    if (got <= 0) return got;
    (void)serve_reports(produce, 0);
    const char *line_feed = search_last(buffer, (size_t)got, '\n');
    produce->unended_bytes = line_feed == NULL ? produce->unended_bytes + (uint64_t)got
                                               : (uint64_t)(buffer + got - line_feed - 1);
    return produce->stalled ? -1 : got;
}

static enum cli_exit read_input(struct produce *produce)
{
    struct cli *cli = produce->client.cli;
    const char *path = input_path(cli);
    struct stat s;

    if (produce->format == PRODUCE_WHOLE) return read_whole(produce, path);
    int fd = strcmp(path, "-") == 0 ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return (enum cli_exit)cli_fail(cli, CLI_FAILED, "could not open \"%s\": %s", path,
                                       strerror(errno));
    if (fstat(fd, &s) == 0 && S_ISREG(s.st_mode)) produce->input_bytes = (uint64_t)s.st_size;
    produce->input_fd = fd;
    struct platform_reader reader = {read_or_flush, produce};
    FILE *in = platform_open_reader(&reader);
    enum cli_exit code = in != NULL ? read_lines(produce, in)
                                    : (enum cli_exit)cli_fail(cli, CLI_FAILED, "out of memory");
    if (in != NULL) fclose(in);
    if (fd != STDIN_FILENO) close(fd);
    return code;
}

/* librdkafka does not pass on the broker's error message. NULL: no hint. */
static const char *hint_for(rd_kafka_resp_err_t error)
{
    switch (error) {
    case RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION:
        return "--partition or a record's \"partition\" names one that the topic lacks; `dohle topic describe` lists them";
    case RD_KAFKA_RESP_ERR_INVALID_RECORD:
        return "a compacted topic needs a key in every record, and a topic with schema validation needs --value-schema or --key-schema; one invalid record fails its whole batch";
    case RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP:
        return "see the topic's message.timestamp.before.max.ms and message.timestamp.after.max.ms; one invalid record fails its whole batch";
    case RD_KAFKA_RESP_ERR_UNSUPPORTED_FOR_MESSAGE_FORMAT:
        return "a topic with a message.format.version before 0.11 needs -X enable.idempotence=false";
    case RD_KAFKA_RESP_ERR__INCONSISTENT:
        return "see what is missing with `dohle consume`, and prevent this with -X max.in.flight=1";
    default: return NULL;
    }
}

static void hint_at_topic_limit(struct produce *produce)
{
    struct talk *talk = &produce->client.talk;
    int64_t limit_bytes = configs_try_topic_number(talk, produce->topic, "max.message.bytes");
    if (limit_bytes < 0 || limit_bytes > client_number(&produce->client, "message.max.bytes"))
        hint_at_size_limit(produce);
    if (limit_bytes >= 0)
        cli_hint(talk->cli, "the topic's max.message.bytes is %" PRId64 ", for a whole batch",
                 limit_bytes);
    else
        cli_hint(talk->cli, "the topic's max.message.bytes also applies");
}

static int report_failure(struct produce *produce)
{
    struct cli *cli = produce->client.cli;
    char what[320];
    (void)snprintf(what, sizeof(what), "%" PRIu64 " record%s not written to \"%s\"",
                   produce->failed, produce->failed == 1 ? " was" : "s were", produce->topic);
    if (produce->stalled)
        cli_fail(cli, CLI_FAILED, "%s: no acknowledgment in %" PRId64 " s%s", what,
                 produce->ack_timeout_ms / 1000, client_reason(&produce->client));
    else
        (void)client_fail(&produce->client, what, produce->first_error,
                          produce->first_error == RD_KAFKA_RESP_ERR__INCONSISTENT
                              ? "a partition's first batch failed, but a later one was stored"
                              : NULL);
    offsets_report_error(&produce->client.talk, &produce->rows, KAFKA_REQUEST_TIMED_OUT,
                         "records were not acknowledged, but may have been stored");
    if (produce->stalled) cli_hint(cli, "see `dohle cluster health`; --timeout sets the wait");
    if (produce->first_error == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE) hint_at_topic_limit(produce);
    const char *hint = hint_for(produce->first_error);
    if (hint != NULL) cli_hint(cli, "%s", hint);
    return CLI_FAILED;
}

static void ignore_message(struct talk *talk, enum talk_message kind, const char *text)
{
    (void)talk;
    (void)kind;
    (void)text;
}

/* As far as this cluster tells within a moment. */
static bool has_consumer_groups(struct talk *talk, struct view topic)
{
    struct topic_usage usage = {.topic = talk_find_topic(talk, topic)};
    talk_reporter report = talk->report;
    talk->report = ignore_message;
    talk->deadline_ms = clock_now_ms() + GROUP_LOOKUP_MS;
    if (usage.topic != NULL) (void)topic_usage_consumers(talk, &usage, 1);
    talk->deadline_ms = 0;
    talk->report = report;
    return usage.consumers != NULL;
}

/* A script gets the note only if it is known to matter. */
static void note_copy(struct produce *produce)
{
    if (isatty(STDERR_FILENO) == 1 || has_consumer_groups(&produce->client.talk, produce->source))
        (void)fputs(
            "note: the copies have offsets of their own, so the offsets of consumer groups do not carry over; `dohle mirror` keeps them, and MirrorMaker 2 can translate them (see docs/commands.md)\n",
            produce->client.cli->errors);
}

static int finish(struct produce *produce)
{
    struct cli *cli = produce->client.cli;
    char count[CLIENT_NUMBER_BYTES], bytes[CLIENT_NUMBER_BYTES];
    int64_t ms = clock_now_ms() - produce->progress.start_ms;

    client_progress_end(&produce->progress);
    schemas_report(&produce->schemas, cli);
    produce_warn_about_retention(produce);
    if (produce->source.size > 0 && produce->delivered > 0) note_copy(produce);
    if (cli_has(cli, "json")) {
        JSON_LINE(&cli->out, JSON_TEXT("topic", produce->topic),
                  JSON_UINT("records", produce->delivered), JSON_UINT("failed", produce->failed),
                  JSON_UINT("bytes", produce->progress.bytes), JSON_INT("ms", ms));
    } else if (produce->take_line == NULL) {
        out_format(&cli->out, "%s record%s, %s, in %.1f s\n",
                   client_count_text(produce->delivered, count), produce->delivered == 1 ? "" : "s",
                   client_bytes_text(produce->progress.bytes, bytes), (double)ms / 1000);
    }
    return produce->failed == 0 ? CLI_OK : report_failure(produce);
}

static enum cli_exit read_encoding_options(struct schemas *schemas, struct cli *cli)
{
    const char *rule = cli_value(cli, "union-branch");
    schemas->key.choice.ignores_rules = schemas->value.choice.ignores_rules =
        cli_has(cli, "ignore-schema-rules");
    if (rule == NULL) return CLI_OK;
    if (schemas->serde == NULL)
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--union-branch needs a schema");
    schemas->key.choice.union_rule = schemas->value.choice.union_rule =
        strcmp(rule, "first") == 0 ? SERDE_UNION_FIRST : SERDE_UNION_EXACT;
    return CLI_OK;
}

int produce_run(struct cli *cli, struct produce *produce)
{
    produce->oldest_ms = INT64_MAX;
    produce->splitter.record.mem = cli->mem;
    list_init(&produce->retries);

    enum cli_exit code = read_options(produce, cli);
    if (code != CLI_OK) return (int)code;
    code = open_producer(produce, cli);
    if (code == CLI_OK) code = read_headers(produce);
    if (code == CLI_OK) code = open_topic(produce);
    if (code == CLI_OK)
        code = schemas_open(&produce->client.talk, produce->topic, &produce->schemas);
    if (code == CLI_OK) code = read_encoding_options(&produce->schemas, cli);
    int result = (int)code;
    if (code == CLI_OK) {
        cli_stop_catch();
        client_progress_begin(&produce->progress);
        if (produce->take_line != NULL) produce->progress.on = false;
        set_limits(produce);
        code = read_input(produce);
        produce_drain(produce);
        result = finish(produce);
        if (result == CLI_OK) result = (int)code;
    }
    result = client_limit_shutdown(&produce->client, result);
    produce_direct_close(produce->direct);
    schemas_close(&produce->schemas);
    out_free(&produce->splitter.record);
    if (produce->handle != NULL) produce->client.rd.topic_destroy(produce->handle);
    client_close(&produce->client);
    return result;
}

static int run(struct cli *cli)
{
    return produce_run(cli, &(struct produce){0});
}

static const struct cli_option options[] = {
    CLI_CHOICE("format",
               'f',
               "FORMAT",
               "lines|json|whole",
               "One record per line (the default), per JSON object, or for the whole input."),
    CLI_OPTION("key-separator",
               'K',
               "TEXT",
               "Split each line into key and value at the first TEXT; \\t and "
               "\\xNN are escapes."),
    CLI_OPTION("key",
               'k',
               "KEY",
               "Key for records that have none. In JSON, \"key\": null stays null."),
    CLI_OPTION("header",
               'H',
               "NAME=VALUE",
               "Add a header to every record; may be repeated. NAME:VALUE also works."),
    CLI_OPTION("partition",
               'p',
               "N",
               "Write to this partition (default: by key hash, or random without a key)."),
    CLI_FLAG("raw", 0, "Keep a byte order mark and the CR of CRLF in the records."),
    CLI_FLAG("null-empty", 'Z', "Send empty values as null (tombstones)."),
    CLI_CHOICE("compression",
               'z',
               "CODEC",
               "none|gzip|snappy|lz4|zstd",
               "Compression type (default: none)."),
    CLI_CHOICE("acks", 0, "ACKS", "all|-1|1|0", "Required acknowledgments (default: all)."),
    CLI_FLAG("create", 0, "Let the broker auto-create the topic."),
    SCHEMAS_OPTIONS(
        "Encode values from JSON with this id or SUBJECT[:VERSION] of the registry, or with this .avsc, .proto or .json file. With only --schema-registry: TOPIC-value. Without a URL, the registry is the cluster's built-in one."),
    CLI_CHOICE(
        "union-branch",
        0,
        "RULE",
        "exact|first",
        "The Avro union branch of a plain value: one that keeps its digits or its text (exact, the default), or the first that fits. Without this option, there is a warning where the two differ."),
    CLI_FLAG("ignore-schema-rules",
             0,
             "Store clear text, although the schema has a rule that encrypts or transforms data."),
    CLIENT_CONFIG_OPTIONS,
    CLI_OPTION(
        "timeout",
        0,
        "SECONDS",
        "How long to wait for a connection (default: 10) or the next acknowledgment (default: 30)."),
    CLI_FLAG("json", 'j', "Print JSON."),
    CLI_OPTIONS_END,
};

const struct cli_command command_produce = {
    .name = "produce",
    .summary = "write records: lines, JSON or a whole file",
    .arguments = "TOPIC [FILE] [--format lines|json|whole] [--key-separator TEXT] [-b HOST:PORT]",
    .about =
        "Reads FILE or standard input and prints the number of acknowledged records. The exit code is 1 if a record failed or the input was not read completely.\n\n"
        "--format json reads what `dohle consume --json` prints: {\"key\", \"value\", \"headers\": [{\"name\", \"value\"}], \"partition\", \"timestamp\"}. It also reads an array of such objects, and the output of `kcat -J`. Each field is optional; \"topic\" and \"offset\" are ignored, and any other field is an error. The offsets of consumer groups do not carry over to a copy. A value that is not a string is stored as its JSON text without white space. Use \"keyBase64\", \"valueBase64\" and a header's \"nameBase64\" for binary data. With a schema, \"keyDecoded\" and \"valueDecoded\" take precedence, and a record whose bytes still mean that JSON keeps them. Without one, the bytes are stored, and it is an error if those fields were edited.",
    .options = options,
    .words_min = 1,
    .words_max = 2,
    .run = run,
    .examples = "# Write each line of a file as a record.\n"
                "dohle produce orders orders.txt\n"
                "# Write a record with the key \"alice\".\n"
                "echo 'alice:2 apples' | dohle produce orders --key-separator :\n"
                "# Copy records with their keys, headers and timestamps.\n"
                "dohle consume orders --json | dohle produce orders-copy --format json",
};
