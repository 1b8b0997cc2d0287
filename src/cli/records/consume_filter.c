/* consume_filter.c - the filters of `dohle consume`: their options, and the summary of a search. */
#include "cli/records/consume.h"
#include "sys/clock.h"
#include "text/shell.h"

#define HINT_BYTES 1000

static const char *const option_names[] = {[FILTER_HEADER] = "header",
                                           [FILTER_KEY] = "key",
                                           [FILTER_FIELD] = "field",
                                           [FILTER_TEXT] = "grep"};

static enum cli_exit add_conditions(struct record_filter *filter,
                                    struct cli *cli,
                                    enum record_filter_kind kind)
{
    const char *text;
    int at = 0;
    for (int count = 0; (text = cli_next(cli, option_names[kind], &at)) != NULL; count++) {
        if (kind == FILTER_KEY && count > 0) {
            (void)cli_fail(cli, CLI_USAGE, "--key is given twice, but a record has one key");
            cli_hint(cli, "for any of several keys, give --regex --key 'first|second'");
            return CLI_USAGE;
        }
        struct record_filter_condition condition = {
            kind, view_of_string(text), cli_has(cli, "ignore-case"), cli_has(cli, "regex")};
        const char *problem = record_filter_add(filter, &condition);
        if (problem != NULL)
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "invalid --%s \"%s\": %s",
                                           option_names[kind], text, problem);
    }
    return CLI_OK;
}

static enum cli_exit check_without_filter(struct cli *cli)
{
    bool regex = cli_has(cli, "regex");
    if (!regex && !cli_has(cli, "ignore-case")) return CLI_OK;
    (void)cli_fail(cli, CLI_USAGE, "--%s needs --grep, --key, --header or --field",
                   regex ? "regex" : "ignore-case");
    if (regex) cli_hint(cli, "to read many topics, give a pattern such as 'orders-*' as the topic");
    return CLI_USAGE;
}

enum cli_exit consume_filter_open(struct consume *consume, struct cli *cli)
{
    enum cli_exit code = CLI_OK;
    bool has_filter = false;
    for (size_t kind = 0; kind < ARRAY_SIZE(option_names); kind++)
        has_filter = has_filter || cli_has(cli, option_names[kind]);
    if (!has_filter) return check_without_filter(cli);
    struct record_filter_decoder decoder = {consume_decode_for_filter, &consume->printer,
                                            .all_keys = cli_has(cli, "key-schema"),
                                            .all_values = cli_has(cli, "value-schema")};
    consume->filter = record_filter_new(cli->mem, &decoder);
    if (consume->filter == NULL) return (enum cli_exit)cli_fail(cli, CLI_FAILED, "out of memory");
    for (size_t kind = 0; code == CLI_OK && kind < ARRAY_SIZE(option_names); kind++)
        code = add_conditions(consume->filter, cli, (enum record_filter_kind)kind);
    return code;
}

/* The first --field or --header that has no "=", but has `part`. NULL: there is none. */
static const char *find_without_value(const struct cli *cli, const char *part, const char **option)
{
    static const enum record_filter_kind kinds[] = {FILTER_FIELD, FILTER_HEADER};
    const char *text;
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        *option = option_names[kinds[i]];
        for (int at = 0; (text = cli_next(cli, *option, &at)) != NULL;)
            if (strchr(text, '=') == NULL && strstr(text, part) != NULL) return text;
    }
    return NULL;
}

static void hint_at_sign(struct cli *cli, const char *option, struct view name, const char *value)
{
    char text[HINT_BYTES], word[SHELL_QUOTE_BYTES(HINT_BYTES)];
    (void)snprintf(text, sizeof(text), "%.*s=%s", (int)name.size, (const char *)name.data, value);
    cli_hint(cli, "to compare with a value, give --%s %s", option,
             shell_quote(word, view_of_string(text)));
}

enum cli_exit consume_filter_check_topics(struct consume *consume)
{
    struct cli *cli = consume->client.cli;
    const char *option, *missing = NULL;
    const char *name = consume->filter == NULL ? NULL : find_without_value(cli, "", &option);
    int missing_count = 0;
    for (int i = 0; name != NULL && i < cli->word_count; i++) {
        if (talk_find_topic(&consume->client.talk, view_of_string(cli->words[i])) != NULL) continue;
        if (missing_count++ == 0) missing = cli->words[i];
    }
    if (missing == NULL || missing_count == cli->word_count) return CLI_OK;
    (void)cli_fail(cli, CLI_FAILED, "\"%s\" was taken as a topic, which was not found", missing);
    hint_at_sign(cli, option, view_of_string(name), missing);
    return CLI_FAILED;
}

/* A name may have a colon, so it is not refused. */
static void hint_at_colon(struct cli *cli)
{
    const char *option, *text = find_without_value(cli, ":", &option);
    if (text == NULL) return;
    const char *colon = strchr(text, ':');
    hint_at_sign(cli, option, view_of(text, (uint32_t)(colon - text)),
                 colon + 1 + strspn(colon + 1, " "));
}

static void report_undecoded(const struct consume *consume, enum cli_exit code)
{
    struct cli *cli = consume->client.cli;
    const struct consume_printer *printer = &consume->printer;
    const char *group = cli_value(cli, "group");
    /* A group stops before the first record whose registry is unavailable. */
    bool passed =
        group != NULL && printer->undecoded_count > (printer->schemas_unavailable ? 1 : 0);
    (void)cli_fail(cli, CLI_FAILED, "not all records could be decoded, so matches may be missing%s",
                   !passed          ? ""
                   : code == CLI_OK ? "; the group has moved past them"
                                    : "; the group may have moved past them");
    if (!printer->schemas_unavailable)
        cli_hint(
            cli,
            "give their schemas with %s--value-schema FILE, or search their bytes with --schema-id-prefix no",
            cli_has(cli, "schema-registry") ? ""
            : cli_has(cli, "decode")        ? "--schema-registry URL or "
                                            : "--decode, --schema-registry URL or ");
    if (!passed) return;
    char word[SHELL_QUOTE_BYTES(HINT_BYTES)];
    cli_hint(
        cli,
        "to read them again, run `dohle consume` without --group, or rewind the group with `dohle group reset-offsets %s --topic %s --to-earliest`",
        shell_quote(word, view_of(group, (uint32_t)strnlen(group, HINT_BYTES))),
        cli->word_count == 1 ? cli->words[0] : "TOPIC");
}

bool consume_filter_report(struct consume *consume, enum cli_exit code)
{
    struct cli *cli = consume->client.cli;
    const struct client_progress *progress = &consume->progress;
    char records[CLIENT_NUMBER_BYTES], bytes[CLIENT_NUMBER_BYTES], matches[CLIENT_NUMBER_BYTES];
    if (consume->filter == NULL || cli_stop_signal == SIGPIPE) return true;
    (void)fprintf(cli->errors, "searched %s record%s (%s) in %.1f s; %s matched\n",
                  client_count_text(progress->records, records), progress->records == 1 ? "" : "s",
                  client_bytes_text(progress->bytes, bytes),
                  (double)(clock_now_ms() - progress->start_ms) / 1000,
                  client_count_text(consume->printed_count, matches));
    bool interrupted = cli_stop_signal != 0 && !consume->follow;
    if (interrupted) (void)cli_fail(cli, CLI_FAILED, "interrupted before the end of the search");
    if (consume->printed_count == 0) hint_at_colon(cli);
    if (consume->printer.undecoded_count == 0) return !interrupted;
    report_undecoded(consume, code);
    return false;
}
