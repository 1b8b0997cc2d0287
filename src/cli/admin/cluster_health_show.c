/* cluster_health_show.c - `dohle cluster health`. */
#include <unistd.h>

#include "admin/tasks/cluster_health.h"
#include "cli/client/progress.h"
#include "cli/client/talk_open.h"
#include "sys/clock.h"

#define RETRY_MS 500

static void put_text(struct out *out, const struct health *health)
{
    for (int i = 0; i < MIN(health->problems, CLUSTER_HEALTH_KEPT_MAX); i++) {
        out_escaped(out, view_of_string(health->texts[i]));
        out_char(out, '\n');
    }
    if (health->problems > CLUSTER_HEALTH_KEPT_MAX)
        out_format(out, "and %d more\n", health->problems - CLUSTER_HEALTH_KEPT_MAX);
    for (int i = 0; i < health->note_count; i++) {
        out_text(out, "note: ");
        out_escaped(out, view_of_string(health->notes[i]));
        out_char(out, '\n');
    }
    coverage_put_text(&health->coverage, out);
    char size[CLIENT_NUMBER_BYTES];
    if (health->set_aside_count > 0)
        out_format(out, "note: %s of records are set aside; `dohle repair` lists them\n",
                   client_bytes_text(health->set_aside_bytes, size));
    out_format(out, "%s: brokers %d, partitions %d, under-replicated %d, offline %d\n",
               health->problems == 0 ? "healthy" : "not healthy",
               health->talk->metadata->brokers.count, health->partitions, health->under_replicated,
               health->offline);
    if (health->under_replicated + health->offline > 0)
        out_text(
            out,
            "`dohle explain partition TOPIC N` on the leader or a replica gives the reason.\n");
    if (health->offline + health->unavailable > 0)
        out_text(out, "`dohle repair` lists the ways out, and what each would lose.\n");
    for (const struct cluster_problem *at = health->named.first; at != NULL; at = at->next) {
        out_text(out, at == health->named.first ? "`dohle help NAME` has the repair for: " : ", ");
        out_escaped(out, at->report.name);
        if (at->next == NULL) out_char(out, '\n');
    }
}

static void put_obstacle(struct out *out, const struct stop_obstacle *obstacle)
{
    out_escaped(out, obstacle->text);
    out_text(out, "\n  ");
    out_escaped(out, obstacle->advice);
    for (size_t i = 0; i < ARRAY_SIZE(obstacle->commands) && obstacle->commands[i].size > 0; i++) {
        out_text(out, i == 0 ? ": `" : ", then `");
        out_escaped(out, obstacle->commands[i]);
        out_char(out, '`');
    }
    out_char(out, '\n');
}

static void put_stop_text(struct out *out, const struct health *health)
{
    const struct cluster_stop *stop = &health->stop;
    int shown = 0;
    for (int effect = 0; effect < STOP_EFFECTS; effect++)
        for (const struct stop_obstacle *at = stop->first[effect];
             at != NULL && shown < CLUSTER_HEALTH_KEPT_MAX; at = at->next, shown++)
            put_obstacle(out, at);
    if (stop->count > shown)
        out_format(out, "and %d more, which --json lists\n", stop->count - shown);
    coverage_put_text(&health->coverage, out);
    if (health->problems > 0)
        out_text(out, "note: the cluster is not healthy; `dohle cluster health` says why\n");
    out_format(out, "%s to stop node %d\n", stop->count == 0 ? "safe" : "not safe", stop->node);
}

struct query {
    struct cli *cli;
    int32_t without;  /* -1: the option is not given. */
    bool is_hopeless; /* After a check: waiting would not help. */
};

/* It ends within --timeout, and by `latest_ms`. */
static int check(struct query *query, int64_t latest_ms)
{
    struct cli *cli = query->cli;
    struct talk talk;
    out_reset(&cli->out);
    int code = talk_open_bounded(cli, &talk, latest_ms);
    if (code == CLI_OK) {
        struct health health;
        bool passes = query->without < 0
                          ? cluster_health_check(&talk, -1, &health)
                          : cluster_health_check_without(&talk, query->without, &health);
        if (!passes) code = CLI_FAILED;
        query->is_hopeless = health.stop.count > 0 && !health.stop.may_pass;
        if (cli_has(cli, "json"))
            cluster_health_put_json(&cli->out, &health);
        else
            (query->without < 0 ? put_text : put_stop_text)(&cli->out, &health);
    }
    talk_close(&talk);
    return code;
}

/* Checks until that succeeds, without printing the errors of failed attempts. */
static bool passes_in_time(struct query *query, int64_t deadline_ms)
{
    struct cli *cli = query->cli;
    FILE *errors = cli->errors;
    FILE *discard = fopen("/dev/null", "we");
    int code = CLI_FAILED;
    if (discard != NULL) cli->errors = discard;
    while (clock_now_ms() < deadline_ms && (code = check(query, deadline_ms)) == CLI_FAILED &&
           !query->is_hopeless)
        (void)usleep((useconds_t)MIN(RETRY_MS, clock_left_ms(deadline_ms)) * 1000);
    cli->errors = errors;
    if (discard != NULL) (void)fclose(discard);
    return code == CLI_OK;
}

static int run(struct cli *cli)
{
    long long seconds = 0, without = -1;
    if (cli_integer(cli, "wait", (struct cli_range){0, 86400}, &seconds) != CLI_OK ||
        cli_integer(cli, "without", (struct cli_range){0, INT32_MAX}, &without) != CLI_OK)
        return CLI_USAGE;
    int at = 0;
    (void)cli_next(cli, "without", &at);
    if (cli_next(cli, "without", &at) != NULL)
        return cli_fail(cli, CLI_USAGE,
                        "--without can be given only once; check and stop one node at a time");
    struct query query = {cli, .without = (int32_t)without};
    return passes_in_time(&query, clock_now_ms() + seconds * 1000) ? CLI_OK
                                                                   : check(&query, INT64_MAX);
}

static const struct cli_option options[] = {
    CLI_OPTION("wait", 'w', "SECONDS", "Wait this long for the check to succeed."),
    CLI_OPTION("without", 0, "ID", "Check instead whether this node may be stopped."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_cluster_health;
const struct cli_command command_cluster_health = {
    .name = "cluster health",
    .summary = "fail unless all brokers, controllers and replicas are in sync",
    .arguments = "[-b HOST:PORT] [--without ID] [--wait SECONDS] [--json]",
    .about =
        "The exit code is 0 if every registered broker is unfenced and reachable, no disk is offline, full, hung or slow, every voter follows the quorum leader, "
        "every partition has a full ISR and a leader that commits its records, and no broker reports a problem such as a damaged replica or a failing tiered store. One check ends within --timeout. It says what it could not check, such as the topics that the user may not describe.\n\n"
        "With --without, the exit code is 0 if the quorum would keep its majority without that node, and every partition with a replica there would accept acks=all writes. "
        "It is 1 if that cannot be told, or if the broker has an unusable keystore or truststore. Other problems do not count. --wait ends early if only a command can remove the obstacles.",
    .options = options,
    .run = run,
    .examples = "# Find out whether node 2 may be stopped.\n"
                "dohle cluster health -b prod:9092 --without 2\n"
                "# After restarting a node, wait up to five minutes for it to catch up.\n"
                "dohle cluster health -b prod:9092 --wait 300",
};
