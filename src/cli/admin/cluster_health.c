/* cluster_health.c - `dohle cluster health`: fails unless every broker, voter and replica is in
 * sync. */
#include <stdarg.h>
#include <unistd.h>

#include "cli/admin/cluster_state.h"
#include "cli/clock.h"
#include "core/metadata/image.h"
#include "gen/metadata_response.h"

#define PROBLEMS_SHOWN   50
#define VOTER_LAG_MAX_MS 3000 /* An idle voter fetches twice a second. */
#define RETRY_MS         500

struct health {
    struct talk talk;
    bool json;
    int problems, partitions, offline, under_replicated;
};

PRINTF(2, 3) static void problem(struct health *health, const char *format, ...)
{
    struct out *out = &health->talk.cli->out;
    char text[700];
    if (++health->problems > PROBLEMS_SHOWN) return;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (health->json) {
        if (health->problems > 1) out_char(out, ',');
        out_quoted(out, view_of_string(text));
    } else {
        out_escaped(out, view_of_string(text));
        out_char(out, '\n');
    }
}

static void check_brokers(struct health *health)
{
    const struct describe_cluster_response *cluster = cluster_state_brokers(&health->talk);
    if (cluster == NULL) problem(health, "the brokers could not be listed");
    for (int32_t i = 0; cluster != NULL && i < cluster->brokers.count; i++) {
        int32_t id = cluster->brokers.items[i].broker_id;
        if (cluster->brokers.items[i].is_fenced)
            problem(health, "broker %d is fenced", id);
        else if (talk_broker(&health->talk, id) == NULL)
            problem(health, "broker %d is not reachable", id);
    }
}

static void check_quorum(struct health *health)
{
    const struct describe_quorum_response_partition_data *quorum =
        cluster_state_quorum(&health->talk);
    if (quorum == NULL) {
        problem(
            health,
            "could not check the quorum: it has no leader, or the user may not describe the cluster");
        return;
    }
    const struct describe_quorum_response_replica_state *voters = quorum->current_voters.items;
    int64_t leader_ms = 0; /* The leader reports its own clock. */
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        leader_ms = MAX(leader_ms, voters[i].last_caught_up_timestamp);
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        if (voters[i].last_caught_up_timestamp < leader_ms - VOTER_LAG_MAX_MS)
            problem(health, "controller %d is not in sync with the quorum leader",
                    voters[i].replica_id);
}

/* An offline replica can stay in the ISR of an idle partition, because it does not lag. */
static int32_t count_in_sync(const struct metadata_response_metadata_response_partition *p)
{
    struct image_ids offline = {p->offline_replicas.items,
                                (uint32_t)MAX(p->offline_replicas.count, 0)};
    int32_t count = 0;
    for (int32_t i = 0; i < p->isr_nodes.count; i++)
        count += !image_ids_have(offline, p->isr_nodes.items[i]);
    return count;
}

static void check_topic(struct health *health,
                        const struct metadata_response_metadata_response_topic *topic)
{
    int size = (int)topic->name.size;
    const char *name = (const char *)topic->name.data;
    health->partitions += topic->partitions.count;
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct metadata_response_metadata_response_partition *p = &topic->partitions.items[i];
        int32_t in_sync = count_in_sync(p);
        if (p->leader_id < 0) {
            health->offline++;
            problem(health, "%.*s-%d is offline: it has no leader", size, name, p->partition_index);
        } else if (in_sync < p->replica_nodes.count) {
            health->under_replicated++;
            problem(health, "%.*s-%d is under-replicated: %d of %d replicas in sync, leader %d%s",
                    size, name, p->partition_index, in_sync, p->replica_nodes.count, p->leader_id,
                    in_sync < p->isr_nodes.count
                        ? "; an ISR member has an offline log directory or lacks this listener"
                        : "");
        }
    }
}

static void put_summary(const struct health *health, struct out *out)
{
    int32_t brokers = health->talk.metadata->brokers.count;
    if (health->json) {
        out_format(
            out,
            "],\"healthy\":%s,\"brokers\":%d,\"partitions\":%d,\"underReplicated\":%d,\"offline\":%d}\n",
            health->problems == 0 ? "true" : "false", brokers, health->partitions,
            health->under_replicated, health->offline);
        return;
    }
    if (health->problems > PROBLEMS_SHOWN)
        out_format(out, "and %d more\n", health->problems - PROBLEMS_SHOWN);
    out_format(out, "%s: brokers %d, partitions %d, under-replicated %d, offline %d\n",
               health->problems == 0 ? "healthy" : "not healthy", brokers, health->partitions,
               health->under_replicated, health->offline);
    if (health->under_replicated + health->offline > 0)
        out_text(
            out,
            "`dohle explain partition TOPIC N` on the leader or a replica gives the reason.\n");
}

static int check(struct cli *cli)
{
    struct health health = {.json = cli_has(cli, "json")};
    out_reset(&cli->out);
    int code = talk_open(cli, &health.talk);
    if (code == CLI_OK) {
        if (health.json) out_text(&cli->out, "{\"problems\":[");
        check_brokers(&health);
        check_quorum(&health);
        for (int32_t i = 0; i < health.talk.metadata->topics.count; i++)
            check_topic(&health, &health.talk.metadata->topics.items[i]);
        put_summary(&health, &cli->out);
    }
    talk_close(&health.talk);
    return health.problems > 0 ? CLI_FAILED : code;
}

/* Checks until the cluster is healthy, without printing the errors of failed attempts. */
static bool becomes_healthy(struct cli *cli, int64_t deadline_ms)
{
    FILE *errors = cli->errors;
    FILE *discard = fopen("/dev/null", "we");
    int code = CLI_FAILED;
    if (discard != NULL) cli->errors = discard;
    while (clock_now_ms() < deadline_ms && (code = check(cli)) == CLI_FAILED)
        usleep(RETRY_MS * 1000);
    cli->errors = errors;
    if (discard != NULL) (void)fclose(discard);
    return code == CLI_OK;
}

static int run(struct cli *cli)
{
    long long seconds = 0;
    if (cli_integer(cli, "wait", (struct cli_range){0, 86400}, &seconds) != CLI_OK)
        return CLI_USAGE;
    return becomes_healthy(cli, clock_now_ms() + seconds * 1000) ? CLI_OK : check(cli);
}

static const struct cli_option options[] = {
    CLI_OPTION("wait", 'w', "SECONDS", "Wait this long for the cluster to become healthy."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_cluster_health;
const struct cli_command command_cluster_health = {
    .name = "cluster health",
    .group = CLI_TALK,
    .summary = "fail unless all brokers, controllers and replicas are in sync",
    .arguments = "[-b HOST:PORT] [--wait SECONDS] [--json]",
    .about =
        "The exit code is 0 if every registered broker is unfenced and reachable, every voter follows the quorum leader, "
        "and every partition has a leader and a full ISR without offline replicas. With ACLs, it checks the topics that the user may describe.",
    .options = options,
    .run = run,
};
