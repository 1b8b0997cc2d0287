/* consume_filter.c - the filters of `dohle consume`: their options, and the summary of a search. */
#include "cli/records/consume.h"
#include "sys/clock.h"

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

bool consume_filter_report(struct consume *consume)
{
    struct cli *cli = consume->client.cli;
    const struct client_progress *progress = &consume->progress;
    const struct consume_printer *printer = &consume->printer;
    char records[CLIENT_NUMBER_BYTES], bytes[CLIENT_NUMBER_BYTES], matches[CLIENT_NUMBER_BYTES];
    if (consume->filter == NULL || cli_stop_signal == SIGPIPE) return true;
    (void)fprintf(cli->errors, "searched %s record%s (%s) in %.1f s; %s matched\n",
                  client_count_text(progress->records, records), progress->records == 1 ? "" : "s",
                  client_bytes_text(progress->bytes, bytes),
                  (double)(clock_now_ms() - progress->start_ms) / 1000,
                  client_count_text(consume->printed_count, matches));
    bool interrupted = cli_stop_signal != 0 && !consume->follow;
    if (interrupted) (void)cli_fail(cli, CLI_FAILED, "interrupted before the end of the search");
    if (printer->undecoded_count == 0) return !interrupted;
    (void)cli_fail(cli, CLI_FAILED, "not all records could be decoded, so matches may be missing");
    if (!printer->schemas_unavailable)
        cli_hint(
            cli,
            "give their schemas with --decode, --schema-registry URL or --value-schema FILE, or search their bytes with --schema-id-prefix no");
    return false;
}
