/* console_consumer.c - kafka-console-consumer: waits for the topics, then runs `dohle consume
 * --follow` with Kafka's defaults. Unless a group is named, it joins none. */
#include <inttypes.h>

#include "cli/scripts/formatter.h"
#include "cli/timestamp.h"
#include "gen/metadata_request.h"
#include "sys/clock.h"

#define TOPIC_POLL_MS 200

static int64_t number_of(const struct script *script, const char *name)
{
    int64_t number;
    return script_has(script, name) &&
                   config_parse_int64(view_of_string(script_value(script, name)), &number)
               ? number
               : -1;
}

/* As with the Java consumer, a broker with auto.create.topics.enable creates the topic. False: it
 * is useless to wait, and an error was printed. */
static bool request_topic(struct script *script, const char *name)
{
    struct talk *talk = &script->talk;
    struct metadata_request_metadata_request_topic topic = {.name = view_of_string(name)};
    struct metadata_request request = {.topics.items = &topic,
                                       .topics.count = 1,
                                       .allow_auto_topic_creation = !client_config_is(
                                           &talk->config, "allow.auto.create.topics", "false")};
    const struct metadata_response *response = talk_ask(
        talk, TALK_ANY,
        &(struct talk_question){&wire_metadata_request, &request, TALK_METADATA_VERSION, NULL});
    if (response == NULL || response->topics.count != 1) return false;
    int16_t error = response->topics.items->error_code;
    if (error != KAFKA_INVALID_TOPIC_EXCEPTION && error != KAFKA_TOPIC_AUTHORIZATION_FAILED)
        return true;
    (void)talk_fail(talk, name, error);
    return false;
}

/* Passes the topics that exist, and returns their number. -1: an error was printed. */
static int32_t pass_topics(struct script *script)
{
    const char *name = script_value(script, "topic");
    struct script_topics topics;
    if (name != NULL) {
        if (talk_find_topic(&script->talk, view_of_string(name)) == NULL)
            return request_topic(script, name) ? 0 : -1;
        script_pass(script, "--topic=%s", name);
        return 1;
    }
    bool internal = client_config_is(&script->talk.config, "exclude.internal.topics", "false");
    if (!script_match(script, script_value(script, "include"), internal, &topics)) return -1;
    for (int32_t i = 0; i < topics.count; i++)
        script_pass(script, "--topic=%.*s", VIEW_ARG(topics.items[i]->name));
    return topics.count;
}

/* `reset` is the effective auto.offset.reset, or NULL. */
static int pass_start(struct script *script, const char *reset, bool has_group)
{
    struct view duration = view_of_string(reset);
    int64_t duration_ms;
    if (script_has(script, "offset")) return CLI_OK;
    if (reset == NULL ||
        (script_has(script, "partition") && !script_has(script, "from-beginning"))) {
        script_pass(script, "--from=latest");
    } else if (strcmp(reset, "earliest") == 0 || strcmp(reset, "latest") == 0) {
        script_pass(script, "--from=%s", reset);
    } else if (view_skip(&duration, "by_duration:") &&
               timestamp_parse_iso_duration(view_string(duration), &duration_ms)) {
        if (!has_group)
            script_pass(script, "--from=@%" PRId64, MAX(clock_wall_ms() - duration_ms, 0));
    } else if (strcmp(reset, "none") != 0 || !has_group) {
        return cli_fail(
            script->cli, CLI_USAGE,
            "auto.offset.reset takes earliest, latest, by_duration:PT1H, or with a group none; not \"%s\"",
            reset);
    }
    return CLI_OK;
}

/* Passes the group, the isolation level and the start, which properties can give too. */
static int pass_settings(struct script *script)
{
    const struct client_config *config = &script->talk.config;
    const char *group = script_value(script, "group"),
               *configured = client_config_get(config, "group.id");
    const char *reset = client_config_get(config, "auto.offset.reset");
    if (group != NULL && configured != NULL && strcmp(group, configured) != 0)
        return cli_fail(script->cli, CLI_USAGE,
                        "--group and the property group.id name different groups");
    const struct property *in_file = properties_find(&config->file, VIEW("group.id"));
    if (in_file != NULL && !view_is(in_file->value, configured))
        return cli_fail(
            script->cli, CLI_USAGE,
            "the file and --command-property name different groups; remove one group.id");
    if (script_has(script, "from-beginning") && reset != NULL && strcmp(reset, "earliest") != 0)
        return cli_fail(script->cli, CLI_USAGE,
                        "--from-beginning cannot be used with auto.offset.reset=%s", reset);
    if (group == NULL && configured != NULL) script_pass(script, "--group=%s", configured);
    if (client_config_get(config, "isolation.level") == NULL)
        script_pass(script, "--set=isolation.level=read_uncommitted");
    if (client_config_is(config, "group.protocol", "consumer"))
        cli_warn(script->cli,
                 "group.protocol has no effect; this consumer uses the classic protocol");
    if (script_has(script, "from-beginning")) reset = "earliest";
    if (group == NULL && configured == NULL) /* For an offset that is out of range. */
        script_pass(script, "--set=auto.offset.reset=%s", reset != NULL ? reset : "latest");
    return pass_start(script, reset, group != NULL || configured != NULL);
}

/* Sets `*found` unless --timeout-ms passes first. */
static int await_topics(struct script *script, bool *found)
{
    struct talk *talk = &script->talk;
    int64_t timeout_ms = number_of(script, "timeout-ms"), start_ms = talk_now_ms(talk);
    for (uint32_t round = 0;; round++) {
        int32_t count = pass_topics(script);
        *found = count > 0;
        /* All records of a new topic are new. */
        if (*found && round > 0 && !script_has(script, "offset"))
            script_pass(script, "--from=earliest");
        if (count != 0) return *found ? CLI_OK : CLI_FAILED;
        if (timeout_ms >= 0 && talk_now_ms(talk) - start_ms > timeout_ms) return CLI_OK;
        if (round == 2) cli_warn(script->cli, "waiting for a topic that does not exist yet");
        talk_pause(talk, TOPIC_POLL_MS);
        if (!talk_renew(talk)) return CLI_FAILED;
    }
}

static int prepare(struct script *script, struct consume *consume, bool *found)
{
    struct talk *talk = &script->talk;
    int code = script_configure(script, &command_consume);
    if (code == CLI_OK) code = pass_settings(script);
    if (code == CLI_OK) code = talk_connect(talk, true);
    if (code == CLI_OK) code = await_topics(script, found);
    consume->never_commits = client_config_is(&talk->config, "enable.auto.commit", "false");
    /* A partition without an offset is then an error, and must not get one. */
    consume->commits_positions = !client_config_is(&talk->config, "auto.offset.reset", "none");
    talk_close(talk);
    return code;
}

static bool check_options(struct script *script)
{
    const char *offset = script_value(script, "offset");
    struct cli_range any = {-1, INT32_MAX};
    int64_t number;
    bool named =
        offset != NULL && (strcmp(offset, "earliest") == 0 || strcmp(offset, "latest") == 0);
    return (script_has(script, "include") || script_requires(script, "topic")) &&
           script_excludes(script, "include", "topic") &&
           script_excludes(script, "consumer.config", "command-config") &&
           script_excludes(script, "include", "partition") &&
           script_excludes(script, "offset", "from-beginning") &&
           script_excludes(script, "group", "partition") &&
           (offset == NULL || script_requires(script, "partition")) &&
           (named || script_integer(script, "offset", (struct cli_range){0, INT64_MAX}, &number)) &&
           script_integer(script, "max-messages", any, &number) &&
           script_integer(script, "timeout-ms", any, &number);
}

static bool print_record(void *formatter, const struct consume_record *record)
{
    return formatter_print(formatter, record);
}

static int run(struct script *script)
{
    struct formatter formatter;
    struct consume consume = {.printer.print = print_record,
                              .printer.context = &formatter,
                              .client.default_id = "console-consumer",
                              .client.tolerant = true};
    if (!check_options(script) || !formatter_open(script, &formatter)) return CLI_USAGE;
    consume.printer.prints_headers = formatter.prints[FORMATTER_HEADERS];
    int64_t limit = number_of(script, "max-messages"), timeout_ms = number_of(script, "timeout-ms");
    bool found = false;
    script_pass_timeout(script, timeout_ms >= 0 ? timeout_ms : INT32_MAX);
    int code = limit == 0 ? CLI_OK : prepare(script, &consume, &found);
    if (code != CLI_OK) return code;
    if (found) {
        consume.idle_limit_ms = timeout_ms >= 0 ? MAX(timeout_ms, 1) : 0;
        script_pass(script, "--follow");
        script_pass(script, "--timeout=%d", SCRIPT_TIMEOUT_S);
        script_pass(script, "--set=enable.auto.commit=false"); /* The command commits by itself. */
        if (limit > 0) script_pass(script, "--count=%" PRId64, limit);
        code = script_become(script, &command_consume);
        if (code == CLI_OK) code = consume_run(script->cli, &consume);
        if (cli_stop_signal == SIGPIPE) code = CLI_OK;
    }
    /* Callers search standard error for Kafka's words. */
    if (consume.idled_out || (!found && limit != 0))
        (void)fprintf(script->cli->errors,
                      "no record arrived in %" PRId64 " ms (TimeoutException)\n", timeout_ms);
    (void)fprintf(script->cli->errors, "Processed a total of %" PRIu64 " messages\n",
                  consume.printed_count);
    return code;
}

static const struct script_option options[] = {
    {"topic",                              SCRIPT_VALUE,  NULL, NULL                    },
    {"include,whitelist",                  SCRIPT_VALUE,  NULL, NULL                    },
    {"group",                              SCRIPT_VALUE,  NULL, "--group="              },
    {"partition",                          SCRIPT_VALUE,  NULL, "--partition="          },
    {"offset",                             SCRIPT_VALUE,  NULL, "--from="               },
    {"from-beginning",                     SCRIPT_FLAG,   NULL, NULL                    },
    {"max-messages",                       SCRIPT_VALUE,  NULL, NULL                    },
    {"timeout-ms",                         SCRIPT_VALUE,  NULL, NULL                    },
    {"isolation-level",                    SCRIPT_VALUE,  NULL, "--set=isolation.level="},
    {"command-property,consumer-property", SCRIPT_VALUES, NULL, "--set="                },
    {"consumer.config",                    SCRIPT_VALUE,  NULL, "--client-config="      },
    {"formatter",                          SCRIPT_VALUE,  NULL, NULL                    },
    {"formatter-property,property",        SCRIPT_VALUES, NULL, NULL                    },
    {"formatter-config",                   SCRIPT_VALUE,  NULL, NULL                    },
    {"key-deserializer",                   SCRIPT_VALUE,  NULL, NULL                    },
    {"value-deserializer",                 SCRIPT_VALUE,  NULL, NULL                    },
    {"skip-message-on-error",              SCRIPT_FLAG,   NULL, NULL                    },
    {NULL,                                 SCRIPT_FLAG,   NULL, NULL                    },
};

const struct script_command script_console_consumer = {
    .name = "kafka-console-consumer",
    .class_name = "ConsoleConsumer",
    .instead = "consume",
    .options = options,
    .run = run,
};
