/* mirror_status.c - `dohle mirror status`. */
#include "cli/mirror/mirror_command.h"
#include "copy/cluster/capabilities.h"
#include "copy/mirror/standby/applications.h"
#include "copy/mirror/standby/remedies.h"
#include "copy/mirror/status.h"
#include "text/json_writer.h"
#include "text/table.h"

static const struct table_column columns[] = {TABLE_LEFT("topic", 0), TABLE_LEFT("state", 36),
                                              TABLE_RIGHT("lag records", 62),
                                              TABLE_RIGHT("lag seconds", 76)};

struct status {
    const struct mirror *mirror;
    struct readiness readiness;
    int64_t limit_ms; /* 0: the default. */
};

static void print_topic(struct cli *cli, const struct status *status, uint32_t index)
{
    const struct readiness *readiness = &status->readiness;
    const struct readiness_topic *topic = &readiness->topics[index];
    const char *state = status_state_name(status->mirror, readiness, index);
    int64_t records = status_lag_records(status->mirror, index);
    struct readiness_comparison found = readiness_compare(readiness, index, status->limit_ms);
    int64_t lag_ms[READINESS_PARTS];
    for (enum readiness_part part = 0; part < READINESS_PARTS; part++)
        lag_ms[part] = readiness_lag_ms(readiness, topic->copied_ms[part]);
    if (cli_has(cli, "json"))
        JSON_LINE(&cli->out, JSON_STRING("topic", topic->name), JSON_TEXT("state", state),
                  JSON_INT_OR_NULL("lagRecords", records),
                  JSON_INT_OR_NULL("lagMs", lag_ms[READINESS_RECORDS]),
                  JSON_INT_OR_NULL("groupsLagMs", lag_ms[READINESS_GROUPS]),
                  JSON_INT_OR_NULL("aclsLagMs", lag_ms[READINESS_ACLS]),
                  JSON_BOOL("ready", readiness_is_ready(readiness, index, status->limit_ms)),
                  JSON_OBJECT("comparison"),
                  JSON_TEXT("records", readiness_standing_name(found.parts[READINESS_RECORDS])),
                  JSON_TEXT("configs", readiness_standing_name(found.configs)),
                  JSON_TEXT("groups", readiness_standing_name(found.parts[READINESS_GROUPS])),
                  JSON_TEXT("acls", readiness_standing_name(found.parts[READINESS_ACLS])),
                  JSON_END);
    else
        TABLE_ROW(&cli->out, columns, topic->name, view_of_string(state),
                  records < 0 ? VIEW("-") : TABLE_CELL("%lld", (long long)records),
                  lag_ms[READINESS_RECORDS] < 0
                      ? VIEW("-")
                      : TABLE_CELL("%.1f", (double)lag_ms[READINESS_RECORDS] / 1000));
}

/* The worst of all topics. */
static void print_comparison(struct out *out,
                             const struct status *status,
                             const struct readiness_verdict *verdict)
{
    struct readiness_comparison worst = {0};
    for (uint32_t i = 0; i < status->readiness.count; i++) {
        struct readiness_comparison found =
            readiness_compare(&status->readiness, i, status->limit_ms);
        worst.configs = MAX(worst.configs, found.configs);
        for (enum readiness_part part = 0; part < READINESS_PARTS; part++)
            if (status->readiness.topics[i].copied_ms[part] != MIRROR_LEFT_OUT)
                worst.parts[part] = MAX(worst.parts[part], found.parts[part]);
    }
    out_text(out, "\ncomparison:");
    for (enum readiness_part part = 0; part < READINESS_PARTS; part++)
        if (verdict->copied_ms[part] != MIRROR_LEFT_OUT)
            out_format(out, " %s %s,", readiness_part_name(part),
                       readiness_standing_name(worst.parts[part]));
    out_format(out, " configs %s", readiness_standing_name(worst.configs));
}

static void print_verdict(struct out *out,
                          const struct status *status,
                          const struct readiness_verdict *verdict)
{
    const struct readiness *readiness = &status->readiness;
    out_text(out, "\nlag:");
    for (enum readiness_part part = 0; part < READINESS_PARTS; part++) {
        int64_t lag_ms = readiness_lag_ms(readiness, verdict->copied_ms[part]);
        out_format(out, "%s %s ", part == 0 ? "" : ",", readiness_part_name(part));
        if (lag_ms >= 0)
            out_format(out, "%.1f s", (double)lag_ms / 1000);
        else
            out_text(out, verdict->copied_ms[part] == MIRROR_LEFT_OUT ? "not included" : "unknown");
    }
    print_comparison(out, status, verdict);
    out_format(out, "\n%s%s\n",
               verdict->is_ready ? "ready for a failover" : "not ready: ", verdict->reason);
}

/* By the stored reports, because with --from a topic has the time of this command's own survey.
 * `wall_ms` is from before they were read. */
static void warn_about_silence(struct cli *cli, const struct status *status, int64_t wall_ms)
{
    for (uint32_t i = 0; i < status->readiness.count; i++) {
        const struct readiness_topic *topic = &status->readiness.topics[i];
        struct mirror_report report =
            mirror_checkpoints_report(&status->mirror->checkpoints, topic->mirror_id);
        struct readiness_topic stored = {.interval_ms = report.interval_ms,
                                         .reported_ms = report.surveyed_ms};
        const char *process = readiness_process(&(struct readiness){.wall_ms = wall_ms}, &stored);
        if (process == NULL || strcmp(process, "silent") != 0) continue;
        cli_warn(
            cli,
            "the mirror of \"%.*s\" has not reported for %lld s; check that `dohle mirror run` is running",
            VIEW_ARG(topic->name), (long long)(wall_ms - report.surveyed_ms) / 1000);
        return;
    }
}

static int run_on(struct cli *cli, struct mirror *mirror)
{
    long long seconds = 0;
    if (cli_integer(cli, "max-lag", (struct cli_range){1, INT64_MAX / 1000}, &seconds) != CLI_OK)
        return CLI_USAGE;
    struct status status = {mirror, .limit_ms = seconds * 1000};
    int64_t began_wall_ms = copy_wall_ms(mirror->job);
    if (!status_read(mirror, &status.readiness)) return CLI_FAILED;
    if (mirror->topics.count == 0)
        return cli_fail(cli, CLI_FAILED,
                        "there is no mirror topic; `dohle mirror run` creates them");
    struct readiness_verdict verdict = readiness_decide(&status.readiness, status.limit_ms);
    if (!cli_has(cli, "json")) TABLE_HEADINGS(&cli->out, columns);
    for (uint32_t i = 0; i < status.readiness.count; i++)
        print_topic(cli, &status, i);
    if (!cli_has(cli, "json")) print_verdict(&cli->out, &status, &verdict);
    if (cli_flush(cli) != CLI_OK) return CLI_FAILED;
    if (cli_has(cli, "from")) {
        capabilities_print_not_visible(&mirror->from, COPY_WARNING);
        applications_warn_about_access(mirror);
    } else {
        mirror_print_missing(mirror, &status.readiness);
    }
    mirror_print_problems(mirror);
    warn_about_silence(cli, &status, began_wall_ms);
    remedies_print_leftovers(mirror);
    if (verdict.late_count > 0 && verdict.failed_count == 0 && !cli_has(cli, "json"))
        cli_hint(cli, "the mirror's command is `%s`", remedies_run(mirror));
    if (verdict.late_count > 0)
        return cli_fail(
            cli, CLI_FAILED,
            "the lag of %u of the topics is unknown or above the limit; check that `dohle mirror run` is running, and read its output",
            verdict.late_count);
    return verdict.is_ready ? CLI_OK : CLI_FAILED;
}

static int run(struct cli *cli)
{
    return mirror_command_run(cli, run_on);
}

static const struct cli_option options[] = {
    MIRROR_OPTIONS,
    CLI_OPTION("max-lag",
               0,
               "SECONDS",
               "How far behind it may be (default: 300, or three intervals)."),
    CLI_FLAG("json", 'j', "Print a line of JSON for each topic."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_mirror_status;
const struct cli_command command_mirror_status = {
    .name = "mirror status",
    .summary = "show the lag of mirror topics",
    .arguments = "[--from HOST:PORT] [--max-lag SECONDS]",
    .about = "Says whether the cluster is ready for a failover, and fails if it is not. "
             "Without --from, the lag is the time since the topic was last recorded as up to date.",
    .options = options,
    .run = run,
    .examples = "# Fail if the standby cluster is more than five minutes behind.\n"
                "dohle mirror status --from prod:9092 -b standby:9092 --max-lag 300",
};
