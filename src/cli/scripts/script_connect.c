/* script_connect.c - a script's way to the `dohle` commands and the admin client. See script.h. */
#include <fnmatch.h>
#include <unistd.h>

#include "cli/client/client_security.h"
#include "cli/scripts/script.h"
#include "regex/regex.h"
#include "security/java_options.h"

#define TIMEOUT_MAX_S 3600
#define AWAIT_POLL_MS 10
#define AWAIT_MAX_MS  2000

void script_pass(struct script *script, const char *format, ...)
{
    va_list arguments;
    if (script->passed_count + 1 >= script->passed_capacity) {
        char **before = script->passed;
        script->passed_capacity = 2 * script->passed_capacity + 16;
        SCRIPT_LIST(script, script->passed, script->passed_capacity);
        for (int i = 0; i < script->passed_count; i++)
            script->passed[i] = before[i];
    }
    va_start(arguments, format);
    script->passed[script->passed_count++] = script_vformat(script, format, arguments);
    va_end(arguments);
}

void script_pass_timeout(struct script *script, int64_t timeout_ms)
{
    script_pass(script, "--timeout=%d",
                (int)MIN((MAX(timeout_ms, 1) - 1) / 1000 + 1, TIMEOUT_MAX_S));
}

int script_become(struct script *script, const struct cli_command *command)
{
    static const struct cli_option options[] = {TALK_OPTIONS, CLI_OPTIONS_END};
    struct cli *cli = script->cli;
    script->target = command != NULL ? *command : (struct cli_command){.options = options};
    script->target.name = script->command->name;
    script->target.words_min = 0;
    script->target.is_kafka_script = true;
    arena_free(&cli->lists);
    memset((void *)cli->values, 0, sizeof(cli->values));
    cli->given_count = cli->word_count = 0;
    return (int)cli_parse(cli, script->passed_count, script->passed);
}

/* The `dohle` commands accept these properties and JVM options silently, but they matter to Kafka's
 * scripts. */
static void warn_about_ignored(struct script *script)
{
    /* clang-format off */
    static const char *const patterns[] = {
        "buffer.memory", "interceptor.classes", "max.poll.records", "metadata.max.idle.ms",
        "metadata.recovery.*", "metric.reporters", "partitioner.adaptive.*", "partitioner.availability.*",
        "receive.buffer.bytes", "retry.backoff.max.ms", "sasl.kerberos.min.time.before.relogin",
        "sasl.kerberos.ticket.renew.*", "sasl.login.refresh.*", "send.buffer.bytes",
        "socket.connection.setup.timeout.max.ms", "ssl.secure.random.implementation", "partitioner.rack.aware",
    };
    /* clang-format on */
    const struct client_config *config = &script->talk.config;
    const struct properties *given = &config->given;
    struct say_levels levels;
    say_levels_init(&levels, SAY_WARN);
    if (client_security_uses_tls(config) || client_security_uses_sasl(config))
        java_options_check(&script->arena, &(struct say){.fd = STDERR_FILENO, .levels = &levels},
                           SAY_WARN);
    for (uint32_t i = 0; i < given->count; i++) {
        const char *name = (const char *)given->items[i].name.data;
        for (size_t p = 0; p < ARRAY_SIZE(patterns); p++)
            if (given->items[i].value.size > 0 && fnmatch(patterns[p], name, 0) == 0)
                cli_warn(script->cli, "the client property %s has no effect", name);
    }
}

int script_configure(struct script *script, const struct cli_command *command)
{
    struct talk *talk = &script->talk;
    int64_t timeout_ms = (int64_t)SCRIPT_TIMEOUT_S * 1000;
    talk_init(talk, script->cli->mem, NULL, 0);
    int code = script_become(script, command);
    if (code == CLI_OK) code = (int)talk_configure(script->cli, talk);
    if (code == CLI_OK) warn_about_ignored(script);
    if (code != CLI_OK || cli_has(script->cli, "timeout")) return code;
    const char *given = client_config_get(&talk->config, "default.api.timeout.ms");
    if (given != NULL && !config_parse_int64(view_of_string(given), &timeout_ms))
        return cli_fail(script->cli, CLI_USAGE, "default.api.timeout.ms must be a number");
    talk->budget_ms = talk->timeout_ms = (int)MIN(MAX(timeout_ms, 1000), INT32_MAX);
    return CLI_OK;
}

/* Callers search standard output for these errors. A terminal would show them twice. */
static void report_on_both(struct talk *talk, enum talk_message kind, const char *text)
{
    struct script *script = (struct script *)((char *)talk - offsetof(struct script, talk));
    if (kind == TALK_ERROR) out_format(script->out, "%s%s\n", script->command->error_prefix, text);
    script->report(talk, kind, text);
}

int script_connect(struct script *script,
                   const struct cli_command *command,
                   int (*run)(struct script *script))
{
    struct talk *talk = &script->talk;
    int code = script_configure(script, command);
    if (code == CLI_OK) code = (int)client_config_check(script->cli, &talk->config, false);
    if (code == CLI_OK) code = talk_connect(talk, true);
    script->report = talk->report;
    if (script->command->error_prefix != NULL && !script->terminal) talk->report = report_on_both;
    talk->budget_ms = talk->timeout_ms;
    if (code == CLI_OK) code = run(script);
    talk_close(talk);
    return code;
}

/* A broker that does not respond is not asked again. */
static bool is_behind(struct talk *talk, int32_t broker, const struct script_check *check)
{
    struct talk_call call = {.to = TALK_BROKER(broker),
                             .question = check->question,
                             .timeout_ms = AWAIT_MAX_MS / 2,
                             .attempts_max = 1,
                             .fail_fast = true};
    const void *response = talk_try_call(talk, &call);
    return response != NULL && !check->is_applied(response, check->change);
}

void script_await(struct script *script, struct script_check check)
{
    struct talk *talk = &script->talk;
    const struct metadata_response *metadata = talk->metadata;
    int64_t end_ms = talk_now_ms(talk) + AWAIT_MAX_MS, only = -1;
    if (check.broker != NULL && !config_parse_int64(view_of_string(check.broker), &only)) only = -1;
    for (int32_t i = 0; i < metadata->brokers.count; i++) {
        int32_t broker = metadata->brokers.items[i].node_id;
        if (only >= 0 && broker != only) continue;
        while (talk_now_ms(talk) < end_ms && is_behind(talk, broker, &check))
            talk_pause(talk, AWAIT_POLL_MS);
    }
}

int script_fail(struct script *script, int16_t error, struct view message)
{
    if (message.size == 0) message = view_of_string(talk_error_text(error));
    talk_report(&script->talk, TALK_ERROR, "%.*s", VIEW_ARG(message));
    return CLI_FAILED;
}

/* RE2 accepts some text that Java refuses or reads differently, and would select other topics. */
static bool is_as_in_java(struct script *script, const char *regex)
{
    int depth = 0;
    for (const char *at = regex; *at != '\0'; at++) {
        const char *advice = NULL;
        if (*at == '\\' && at[1] != '\0') {
            at += at[2] == '{' ? 2 : 1;
        } else if (depth > 0 && (*at == '[' || (*at == '&' && at[1] == '&'))) {
            advice = "list the characters in one pair of brackets, such as [a-z0-9]";
        } else if (*at == '[' || (*at == ']' && depth > 0)) {
            depth = *at == '[';
        } else if (strncmp(at, "(?P", 3) == 0) {
            advice = "write the group without a name";
        } else if (*at == '{' && depth == 0) {
            size_t digits = strspn(at + 1, "0123456789");
            if (digits == 0 || at[1 + strspn(at + 1, "0123456789,")] != '}')
                advice = "braces take only a count, such as {2}; separate names with |";
        }
        if (advice == NULL) continue;
        talk_report(&script->talk, TALK_ERROR, "invalid regular expression \"%s\": %s", regex,
                    advice);
        return false;
    }
    return true;
}

bool script_match(struct script *script,
                  const char *regex,
                  bool internal,
                  struct script_topics *out)
{
    const struct metadata_response *metadata = script->talk.metadata;
    struct view fault;
    if (regex != NULL && !is_as_in_java(script, regex)) return false;
    struct regex *compiled =
        regex == NULL ? NULL : regex_new(&script->arena, view_of_string(regex), &fault);
    if (regex != NULL && compiled == NULL) {
        talk_report(&script->talk, TALK_ERROR, "invalid regular expression \"%s\": %.*s", regex,
                    VIEW_ARG(fault));
        return false;
    }
    *out = (struct script_topics){
        talk_get(&script->talk, (size_t)MAX(metadata->topics.count, 0) * sizeof(void *)), 0};
    for (int32_t i = 0; out->items != NULL && i < metadata->topics.count; i++) {
        const topic_metadata *topic = &metadata->topics.items[i];
        if ((internal || !topic->is_internal) &&
            (compiled == NULL || regex_matches(compiled, topic->name)))
            out->items[out->count++] = topic;
    }
    (void)regex_free(compiled);
    return out->items != NULL;
}

bool script_select(struct script *script,
                   const char *filter,
                   bool internal,
                   struct script_topics *out)
{
    if (filter == NULL) return script_match(script, NULL, internal, out);
    char *regex = script_string(script, config_trim(view_of_string(filter))), *end = regex;
    for (const char *at = regex; *at != '\0'; at++)
        if (*at != ' ') *end++ = (char)(*at == ',' ? '|' : *at);
    while (end > regex && (end[-1] == '"' || end[-1] == '\''))
        end--;
    *end = '\0';
    return script_match(script, regex + strspn(regex, "\"'"), internal, out);
}
