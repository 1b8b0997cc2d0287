/* mirror_run.c - `dohle mirror run`: keeps read-only copies of another cluster's topics.
 *
 * A full round reads the topics, configs and groups. Between those, it only watches for new
 * records. */
#include "cli/client/metrics_file.h"
#include "cli/mirror/mirror.h"
#include "cli/mirror/watch.h"
#include "cli/stop.h"
#include "sys/clock.h"

#define INTERVAL_SECONDS 10
#define POLL_MS          250
#define IDLE_FACTOR      20 /* The pause after an idle round, as a multiple of its CPU time. */

struct run {
    struct mirror *mirror;
    int64_t interval_ms;
    int64_t full_ms; /* When the next full round is due; monotonic. */
    struct watch watch;
    uint32_t problem_count; /* That were last printed. */
    uint64_t round_count;   /* Full ones that have succeeded. */
};

static bool has_own_retention(const struct cli *cli)
{
    const char *text = NULL;
    for (int at = 0; (text = cli_next(cli, "topic-config", &at)) != NULL;)
        if (strncmp(text, "retention.", strlen("retention.")) == 0) return true;
    return false;
}

static void print_first_round(struct mirror *mirror)
{
    struct cli *cli = mirror->cli;
    const char *topic = selection_unmatched_topic(cli, &mirror->source);
    const char *group = selection_unmatched_group(cli, &mirror->copy);
    const char *rename = rename_unmatched(cli, &mirror->source);
    char records[CLIENT_NUMBER_BYTES];
    char bytes[CLIENT_NUMBER_BYTES];
    client_progress_end(&mirror->copier.progress);
    mirror->copier.progress.on = false;
    if (topic != NULL) cli_warn(cli, "--topic %s matches no topic that can be copied", topic);
    if (rename != NULL) cli_warn(cli, "--rename %s applies to no topic", rename);
    if (group != NULL)
        cli_warn(cli, "--group %s matches no group with offsets in these topics", group);
    out_format(
        &cli->out,
        "mirrored: new records %s (%s), topics %u, groups %u\nnot copied: %s%s" SELECTION_NEVER_COPIED
        "\n",
        client_count_text(mirror->copier.progress.records, records),
        client_bytes_text(mirror->copier.progress.bytes, bytes), mirror->copy.topics.count,
        mirror->copy.groups.count, mirror_copies_access(cli, "acls") ? "" : "ACLs, ",
        mirror_copies_access(cli, "quotas") ? "" : "quotas, ");
}

static enum copy_result full_round(void *context)
{
    struct run *run = context;
    struct mirror *mirror = run->mirror;
    int64_t began_ms = clock_wall_ms();
    run->full_ms = 0;
    enum copy_result result = cli_stop_signal != 0 ? COPY_FAILED : mirror_survey(mirror);
    if (result != COPY_OK) return result;
    result = mirror_update_configs(mirror);
    result = copier_worse(result, mirror_sync(mirror));
    if (!has_own_retention(mirror->cli))
        result = copier_worse(result, mirror_follow_log_starts(mirror));
    uint32_t problem_count = mirror_count_problems(mirror);
    if (problem_count != run->problem_count) mirror_print_problems(mirror);
    run->problem_count = problem_count;
    if (result != COPY_OK) return result;
    run->full_ms = clock_now_ms() + run->interval_ms;
    watch_reset(&run->watch, &mirror->copy);
    if (run->round_count++ == 0) print_first_round(mirror);
    struct metrics_file metrics = {"mirror", cli_value(mirror->cli, "from"), began_ms,
                                   mirror->copier.total_bytes, problem_count};
    return metrics_file_write(mirror->cli, &metrics) ? COPY_OK : COPY_FAILED;
}

/* False: a full round is needed. */
static bool copy_new_records(struct run *run)
{
    int64_t began_ms = clock_wall_ms();
    return clock_now_ms() < run->full_ms && watch_poll(&run->watch) &&
           (run->watch.changed.count == 0 ||
            mirror_copy_records(run->mirror, &run->watch.changed, began_ms) == COPY_OK);
}

static int follow(struct run *run)
{
    struct mirror *mirror = run->mirror;
    cli_stop_catch();
    cli_stop_accept_sigterm();
    for (;;) {
        uint64_t bytes = mirror->copier.total_bytes;
        int64_t next_ms = clock_now_ms() + POLL_MS;
        int64_t cpu_us = clock_us(CLOCK_PROCESS_CPUTIME_ID);
        if (!copy_new_records(run) && !brokers_retry(&mirror->to, full_round, run))
            next_ms = clock_now_ms() + run->interval_ms;
        else if (mirror->copier.total_bytes == bytes)
            next_ms += MIN((clock_us(CLOCK_PROCESS_CPUTIME_ID) - cpu_us) * IDLE_FACTOR / 1000,
                           run->interval_ms);
        if (cli_flush(mirror->cli) != CLI_OK) return CLI_FAILED;
        if (!copier_sleep(clock_left_ms(next_ms))) return CLI_OK;
    }
}

static int run_on(struct mirror *mirror)
{
    struct cli *cli = mirror->cli;
    long long seconds = INTERVAL_SECONDS;
    int code = cli_integer(cli, "interval", (struct cli_range){1, 3600}, &seconds);
    struct run run = {mirror, .interval_ms = seconds * 1000};
    if (code == CLI_OK) code = mirror_prepare_copy(mirror);
    if (code != CLI_OK) return code;
    watch_init(&mirror->from, &run.watch);
    if (!cli_has(cli, "once"))
        code = follow(&run);
    else if (!brokers_retry(&mirror->to, full_round, &run) || run.problem_count > 0 ||
             selection_unmatched_topic(cli, &mirror->source) != NULL)
        code = cli_fail(cli, CLI_FAILED, "the mirror is not complete");
    watch_free(&run.watch);
    return code;
}

static int run(struct cli *cli)
{
    const char *given = NULL;
    if (cli_only_one(cli, (const char *const[]){"once", "interval", NULL}, &given) != CLI_OK)
        return CLI_USAGE;
    if (!cli_has(cli, "from")) return cli_fail(cli, CLI_USAGE, "--from HOST:PORT is required");
    return mirror_session(cli, run_on);
}

static const struct cli_option options[] = {
    MIRROR_OPTIONS,
    MIRROR_COPY_OPTIONS,
    CLI_FLAG("once", 0, "Copy what the source has now, and exit."),
    CLI_OPTION("interval",
               0,
               "SECONDS",
               "How often to copy new topics, configs and group offsets (default: 10)."),
    METRICS_FILE_OPTION,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_mirror_run;
const struct cli_command command_mirror_run = {
    .name = "mirror run",
    .summary = "keep read-only copies of another cluster's topics",
    .arguments = "--from HOST:PORT [--topic NAME] [--once]",
    .about =
        "Copies records with their offsets, and follows new topics, partitions, configs and group "
        "offsets until it is stopped. Without --topic and --rename, it also copies ACLs and quotas. "
        "It only reads from the source. See docs/mirror.md.",
    .options = options,
    .run = run,
    .examples = "dohle mirror run --from prod:9092 -b standby:9092",
};
