/* mirror_status.c - `dohle mirror status`. */
#include "cli/mirror/mirror_command.h"
#include "copy/mirror/status.h"
#include "text/json_writer.h"
#include "text/table.h"

static const struct table_column columns[] = {TABLE_LEFT("topic", 0), TABLE_LEFT("state", 36),
                                              TABLE_RIGHT("lag records", 62),
                                              TABLE_RIGHT("lag seconds", 76)};

static void print_topic(struct cli *cli,
                        const struct mirror *mirror,
                        const struct mirror_topic *topic,
                        struct status_lag lag)
{
    if (cli_has(cli, "json"))
        JSON_LINE(&cli->out, JSON_STRING("topic", topic->name),
                  JSON_TEXT("state", status_state_name(mirror, topic)),
                  JSON_INT_OR_NULL("lagRecords", lag.records), JSON_INT_OR_NULL("lagMs", lag.ms));
    else
        TABLE_ROW(&cli->out, columns, topic->name, view_of_string(status_state_name(mirror, topic)),
                  lag.records < 0 ? VIEW("-") : TABLE_CELL("%lld", (long long)lag.records),
                  lag.ms < 0 ? VIEW("-") : TABLE_CELL("%.1f", (double)lag.ms / 1000));
}

static int run_on(struct cli *cli, struct mirror *mirror)
{
    long long seconds = 0;
    uint32_t behind = 0;
    if (cli_integer(cli, "max-lag", (struct cli_range){1, INT64_MAX / 1000}, &seconds) != CLI_OK)
        return CLI_USAGE;
    if (!status_read(mirror)) return CLI_FAILED;
    if (mirror->topics.count == 0)
        return cli_fail(cli, CLI_FAILED,
                        "there is no mirror topic; `dohle mirror run` creates them");
    if (!cli_has(cli, "json")) TABLE_HEADINGS(&cli->out, columns);
    backup_foreach (topic, mirror->topics) {
        struct status_lag lag = status_lag_of(mirror, topic);
        print_topic(cli, mirror, topic, lag);
        if (!status_is_deleted_in_source(mirror, topic))
            behind += lag.ms < 0 || lag.ms > seconds * 1000;
    }
    if (cli_flush(cli) != CLI_OK) return CLI_FAILED;
    mirror_print_problems(mirror);
    if (seconds > 0 && behind > 0)
        return cli_fail(
            cli, CLI_FAILED,
            "the lag of %u of the topics is unknown or above %lld s; check that `dohle mirror run` is running",
            behind, seconds);
    return mirror_count_problems(mirror) == 0 ? CLI_OK : CLI_FAILED;
}

static int run(struct cli *cli)
{
    return mirror_command_run(cli, run_on);
}

static const struct cli_option options[] = {
    MIRROR_OPTIONS,
    CLI_OPTION("max-lag", 0, "SECONDS", "Fail if a topic is further behind."),
    CLI_FLAG("json", 'j', "Print a line of JSON for each topic."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_mirror_status;
const struct cli_command command_mirror_status = {
    .name = "mirror status",
    .summary = "show the lag of mirror topics",
    .arguments = "[--from HOST:PORT] [--max-lag SECONDS]",
    .about =
        "Fails if a topic or partition is not being mirrored. Without --from, the lag is the time "
        "since the topic was last recorded as up to date.",
    .options = options,
    .run = run,
    .examples = "# Fail if the standby cluster is more than five minutes behind.\n"
                "dohle mirror status --from prod:9092 -b standby:9092 --max-lag 300",
};
