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

/* It ends within --timeout, and by `latest_ms`. */
static int check(struct cli *cli, int64_t latest_ms)
{
    struct talk talk;
    out_reset(&cli->out);
    int code = talk_open_bounded(cli, &talk, latest_ms);
    if (code == CLI_OK) {
        struct health health;
        if (!cluster_health_check(&talk, -1, &health)) code = CLI_FAILED;
        (cli_has(cli, "json") ? cluster_health_put_json : put_text)(&cli->out, &health);
    }
    talk_close(&talk);
    return code;
}

/* Checks until the cluster is healthy, without printing the errors of failed attempts. */
static bool becomes_healthy(struct cli *cli, int64_t deadline_ms)
{
    FILE *errors = cli->errors;
    FILE *discard = fopen("/dev/null", "we");
    int code = CLI_FAILED;
    if (discard != NULL) cli->errors = discard;
    while (clock_now_ms() < deadline_ms && (code = check(cli, deadline_ms)) == CLI_FAILED)
        (void)usleep((useconds_t)MIN(RETRY_MS, clock_left_ms(deadline_ms)) * 1000);
    cli->errors = errors;
    if (discard != NULL) (void)fclose(discard);
    return code == CLI_OK;
}

static int run(struct cli *cli)
{
    long long seconds = 0;
    if (cli_integer(cli, "wait", (struct cli_range){0, 86400}, &seconds) != CLI_OK)
        return CLI_USAGE;
    return becomes_healthy(cli, clock_now_ms() + seconds * 1000) ? CLI_OK : check(cli, INT64_MAX);
}

static const struct cli_option options[] = {
    CLI_OPTION("wait", 'w', "SECONDS", "Wait this long for the cluster to become healthy."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_cluster_health;
const struct cli_command command_cluster_health = {
    .name = "cluster health",
    .summary = "fail unless all brokers, controllers and replicas are in sync",
    .arguments = "[-b HOST:PORT] [--wait SECONDS] [--json]",
    .about =
        "The exit code is 0 if every registered broker is unfenced and reachable, no disk is offline, full, hung or slow, every voter follows the quorum leader, "
        "every partition has a full ISR and a leader that commits its records, and no broker reports a problem such as a damaged replica or a failing tiered store. One check ends within --timeout. It says what it could not check, such as the topics that the user may not describe.",
    .options = options,
    .run = run,
    .examples = "# After restarting a node, wait up to five minutes for it to catch up.\n"
                "dohle cluster health -b prod:9092 --wait 300",
};
