/* console_producer.c - kafka-console-producer: `dohle produce` with Kafka's format of a line. */
#include <inttypes.h>
#include <unistd.h>

#include "cli/records/produce.h"
#include "cli/scripts/script.h"
#include "sys/platform/platform.h"

#define STICKY_BYTES          16384 /* The Java producer's batch.size. */
#define RECORD_OVERHEAD_BYTES 8
#define ROUND_ROBIN           "org.apache.kafka.clients.producer.RoundRobinPartitioner"

struct console_producer {
    struct produce produce; /* First, so that take_line() finds the rest. */
    struct script *script;
    bool parse_key, parse_headers, ignore_error, sync, prompts, round_robin, ignores_keys;
    struct view key_separator, headers_delimiter, headers_separator, header_key_separator,
        null_marker;
    uint32_t sticky_index;
    size_t sticky_bytes;
};

/* Removes and returns the text before `separator`. The null view: there is none. */
static struct view take_until(struct view *rest, struct view separator)
{
    const uint8_t *at = memmem(rest->data, rest->size, separator.data, separator.size);
    if (at == NULL) return VIEW_NULL;
    struct view before = view_of(rest->data, (uint32_t)(at - rest->data));
    *rest = view_of(at + separator.size, rest->size - before.size - separator.size);
    return before;
}

/* As take_until(), for a separator that the line must have. False: an error was printed. */
static bool take_field(struct console_producer *p,
                       struct view *rest,
                       struct view separator,
                       struct view *out)
{
    *out = take_until(rest, separator);
    if (!out->null || p->ignore_error) return true;
    (void)cli_fail(p->script->cli, CLI_FAILED, "line %" PRIu64 " lacks the separator \"%.*s\"",
                   p->produce.line_number, VIEW_ARG(separator));
    return false;
}

static struct view unless_marker(const struct console_producer *p, struct view text)
{
    return view_equal(text, p->null_marker) ? VIEW_NULL : text;
}

static bool add_headers(struct console_producer *p, struct view rest)
{
    while (rest.size > 0) {
        struct view pair = take_until(&rest, p->headers_separator), name;
        if (pair.null) pair = rest, rest = VIEW_EMPTY;
        if (!take_field(p, &pair, p->header_key_separator, &name)) return false;
        struct record_header header = {name.null ? pair : name,
                                       name.null ? VIEW_NULL : unless_marker(p, pair)};
        if (produce_add_header(&p->produce, header)) continue;
        (void)cli_fail(p->script->cli, CLI_FAILED, "out of memory");
        return false;
    }
    return true;
}

/* As in Java, records without a key stay with a partition for a batch's size, so that a short input
 * keeps its order and a long one is spread. librdkafka would switch by time. */
static int32_t sticky_partition(struct console_producer *p, size_t size_bytes)
{
    const struct talk *talk = &p->produce.client.talk;
    const topic_metadata *topic = talk_find_topic(talk, view_of_string(p->produce.topic));
    if (topic == NULL || client_config_get(&talk->config, "partitioner") != NULL)
        return RD_KAFKA_PARTITION_UA;
    if (p->round_robin || p->sticky_bytes >= STICKY_BYTES) p->sticky_index++, p->sticky_bytes = 0;
    p->sticky_bytes += size_bytes + RECORD_OVERHEAD_BYTES;
    for (int32_t i = 0; i < topic->partitions.count; i++, p->sticky_index++) {
        const partition_metadata *partition =
            &topic->partitions.items[p->sticky_index % (uint32_t)topic->partitions.count];
        if (partition->leader_id >= 0) return partition->partition_index;
    }
    return RD_KAFKA_PARTITION_UA;
}

static struct produce_bytes bytes_of(struct view text)
{
    return (struct produce_bytes){text.null ? NULL : (char *)(uintptr_t)text.data, text.size};
}

static bool send_record(struct console_producer *p, struct view line)
{
    struct view headers = VIEW_NULL, key = VIEW_NULL;
    p->produce.header_count = 0;
    if ((p->parse_headers && !take_field(p, &line, p->headers_delimiter, &headers)) ||
        (p->parse_key && !take_field(p, &line, p->key_separator, &key)) ||
        !add_headers(p, unless_marker(p, headers)))
        return false;
    struct produce_record record = {.key = bytes_of(unless_marker(p, key)),
                                    .value = bytes_of(unless_marker(p, line))};
    record.partition = record.key.ptr == NULL || p->round_robin || p->ignores_keys
                           ? sticky_partition(p, line.size)
                           : RD_KAFKA_PARTITION_UA;
    if (!produce_send(&p->produce, &record)) return false;
    if (p->sync) produce_drain(&p->produce);
    return p->produce.failed == 0;
}

static void prompt(const struct console_producer *p)
{
    if (p->prompts) (void)!write(STDOUT_FILENO, ">", 1);
}

/* LF, CRLF and CR each end a record. */
static bool take_line(struct produce *produce, struct view line)
{
    struct console_producer *p = (struct console_producer *)produce;
    if (line.size > 0 && line.data[line.size - 1] == '\n') line.size--;
    if (line.size > 0 && line.data[line.size - 1] == '\r') line.size--;
    for (struct view part; !(part = take_until(&line, VIEW("\r"))).null;)
        if (!send_record(p, part)) return false;
    if (!send_record(p, line)) return false;
    prompt(p);
    return true;
}

/* With equal texts, a line could be read in two ways. */
static bool check_separators(const struct console_producer *p)
{
    const struct view texts[] = {p->headers_delimiter, p->headers_separator,
                                 p->header_key_separator, p->null_marker};
    const char *problem = NULL;
    bool equal = !p->null_marker.null && view_equal(p->key_separator, p->null_marker);
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        for (size_t j = 0; j < i; j++)
            equal |= !texts[i].null && view_equal(texts[i], texts[j]);
    if (equal)
        problem =
            "headers.delimiter, headers.separator, headers.key.separator and null.marker must differ, and so must key.separator and null.marker";
    if (p->key_separator.size == 0 || p->headers_delimiter.size == 0 ||
        p->headers_separator.size == 0 || p->header_key_separator.size == 0)
        problem = "a separator is empty; put it in quotes";
    if (problem != NULL) (void)cli_fail(p->script->cli, CLI_USAGE, "%s", problem);
    return problem == NULL;
}

static bool read_format(struct script *script, struct console_producer *p)
{
    struct properties all = {0};
    /* As in Kafka, --topic overrides the file, and a property overrides --topic. */
    if (!script_properties(script, "reader-config", NULL, &all) ||
        properties_set(&all, VIEW("topic"), view_of_string(script_value(script, "topic")),
                       &script->arena) != PROPERTIES_OK ||
        !script_properties(script, NULL, "reader-property", &all))
        return false;
    script_warn_about_unknown(
        script, &all,
        "parse.key,key.separator,parse.headers,headers.delimiter,headers.separator,headers.key.separator,ignore.error,null.marker,topic");
    script_pass(script, "--topic=%s", script_string(script, script_property(&all, "topic", "")));
    p->parse_key = script_property_is_true(&all, "parse.key", false);
    p->parse_headers = script_property_is_true(&all, "parse.headers", false);
    p->ignore_error = script_property_is_true(&all, "ignore.error", false);
    p->key_separator = script_property(&all, "key.separator", "\t");
    p->headers_delimiter = script_property(&all, "headers.delimiter", "\t");
    p->headers_separator = script_property(&all, "headers.separator", ",");
    p->header_key_separator = script_property(&all, "headers.key.separator", ":");
    p->null_marker = script_property(&all, "null.marker", NULL);
    /* Kafka takes this one as a regular expression, so its callers write | as \|. */
    if (p->headers_separator.size == 2) (void)view_skip(&p->headers_separator, "\\");
    return check_separators(p);
}

/* Applies the properties that librdkafka lacks. */
static int read_properties(struct script *script, struct console_producer *p, int64_t *timeout_ms)
{
    const struct client_config *config = &script->talk.config;
    int code = script_configure(script, &command_produce);
    const char *block = client_config_get(config, "max.block.ms");
    if (code == CLI_OK && block != NULL && !script_has(script, "max-block-ms") &&
        (!config_parse_int64(view_of_string(block), timeout_ms) || *timeout_ms < 0))
        code = cli_fail(script->cli, CLI_USAGE, "max.block.ms must be a number, at least 0");
    p->round_robin = client_config_is(config, "partitioner.class", ROUND_ROBIN);
    const char *partitioner = client_config_get(config, "partitioner.class");
    p->ignores_keys = client_config_is(config, "partitioner.ignore.keys", "true") &&
                      (partitioner == NULL || *partitioner == '\0');
    p->produce.client.own_partitioner = p->round_robin || p->ignores_keys;
    talk_close(&script->talk);
    return code;
}

/* Waits for the input to begin or end, and consumes none of it. A terminal is never empty. */
static bool is_input_empty(void)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    char byte;
    if (isatty(STDIN_FILENO) == 1) return false;
    off_t position = lseek(STDIN_FILENO, 0, SEEK_CUR);
    if (position >= 0) return pread(STDIN_FILENO, &byte, 1, position) == 0;
    return platform_poll(&input, 1, -1) == 1 && input.revents == POLLHUP;
}

static int run(struct script *script)
{
    struct console_producer p = {.produce.take_line = take_line,
                                 .produce.client.default_id = "console-producer",
                                 .produce.client.tolerant = true,
                                 .script = script,
                                 .sync = script_has(script, "sync"),
                                 .prompts = script->terminal && isatty(STDIN_FILENO) == 1,
                                 .sticky_index = (uint32_t)getpid()};
    const char *codec = script_value(script, "compression-codec");
    int64_t timeout_ms = (int64_t)SCRIPT_TIMEOUT_S * 1000;
    if (!script_requires(script, "topic") ||
        !script_excludes(script, "producer.config", "command-config") || !read_format(script, &p) ||
        !script_integer(script, "max-block-ms", (struct cli_range){0, INT64_MAX}, &timeout_ms))
        return CLI_USAGE;
    if (codec != NULL) script_pass(script, "--compression=%s", *codec != '\0' ? codec : "gzip");
    script_pass(script, "--create");
    if (read_properties(script, &p, &timeout_ms) != CLI_OK) return CLI_USAGE;
    /* Kafka's producer needs neither a broker nor the topic before the first record. */
    if (is_input_empty()) return CLI_OK;
    script_pass_timeout(script, timeout_ms);
    if (script_become(script, &command_produce) != CLI_OK) return CLI_USAGE;
    prompt(&p);
    return produce_run(script->cli, &p.produce);
}

static const struct script_option options[] = {
    {"topic",                              SCRIPT_VALUE,    NULL, NULL                                            },
    {"reader-property,property",           SCRIPT_VALUES,   NULL, NULL                                            },
    {"reader-config",                      SCRIPT_VALUE,    NULL, NULL                                            },
    {"command-property,producer-property", SCRIPT_VALUES,   NULL, "--set="                                        },
    {"producer.config",                    SCRIPT_VALUE,    NULL, "--client-config="                              },
    {"sync",                               SCRIPT_FLAG,     NULL, NULL                                            },
    {"compression-codec",                  SCRIPT_OPTIONAL, NULL, NULL                                            },
    {"request-required-acks",              SCRIPT_VALUE,    NULL, "--acks="                                       },
    {"batch-size",                         SCRIPT_VALUE,    NULL, "--set=batch.size="                             },
    {"max-partition-memory-bytes",         SCRIPT_VALUE,    NULL, "--set=batch.size="                             },
    {"timeout",                            SCRIPT_VALUE,    NULL, "--set=linger.ms="                              },
    {"message-send-max-retries",           SCRIPT_VALUE,    NULL, "--set=retries="                                },
    {"retry-backoff-ms",                   SCRIPT_VALUE,    NULL, "--set=retry.backoff.ms="                       },
    {"request-timeout-ms",                 SCRIPT_VALUE,    NULL, "--set=request.timeout.ms="                     },
    {"max-block-ms",                       SCRIPT_VALUE,    NULL, NULL                                            },
    {"max-memory-bytes",                   SCRIPT_VALUE,    NULL, "--set=buffer.memory="                          },
    {"metadata-expiry-ms",                 SCRIPT_VALUE,    NULL, "--set=metadata.max.age.ms="                    },
    {"socket-buffer-size",                 SCRIPT_VALUE,    NULL, "--set=send.buffer.bytes="                      },
    {"line-reader",                        SCRIPT_REFUSED,  NULL, "`dohle produce` reads JSON and applies schemas"},
    {NULL,                                 SCRIPT_FLAG,     NULL, NULL                                            },
};

const struct script_command script_console_producer = {
    .name = "kafka-console-producer",
    .class_name = "ConsoleProducer",
    .instead = "produce",
    .options = options,
    .run = run,
};
