/* cluster.c - `dohle cluster describe`: the brokers, the controller, how the partitions are. */
#include "admin/tasks/cluster_state.h"
#include "admin/tasks/replication.h"
#include "cli/client/talk_open.h"
#include "gen/describe_quorum_response.h"
#include "text/json_writer.h"

struct summary {
    const struct metadata_response *metadata;
    struct replication_counts counts;
    int32_t controller; /* -1: unknown. */
};

static int count_led(const struct metadata_response *metadata, int32_t broker)
{
    int count = 0;
    for (int32_t i = 0; i < metadata->topics.count; i++)
        for (int32_t j = 0; j < metadata->topics.items[i].partitions.count; j++)
            count += metadata->topics.items[i].partitions.items[j].leader_id == broker;
    return count;
}

static void as_text(struct talk *talk, const struct summary *summary)
{
    const struct metadata_response *metadata = summary->metadata;
    struct out *out = &talk->cli->out;
    struct replication_counts counts = summary->counts;
    bool controller_shown = summary->controller < 0;
    out_text(out, "cluster ");
    out_escaped(out, metadata->cluster_id.null ? VIEW("(no id)") : metadata->cluster_id);
    out_char(out, '\n');
    for (int32_t i = 0; i < metadata->brokers.count; i++) {
        const struct metadata_response_metadata_response_broker *broker =
            &metadata->brokers.items[i];
        bool six =
            broker->host.size > 0 && memchr(broker->host.data, ':', broker->host.size) != NULL;
        bool asked =
            view_is(broker->host, talk->boot_host.name) && broker->port == talk->boot_host.port;
        int led = count_led(metadata, broker->node_id);
        out_format(out, "  broker %-5d  %s", broker->node_id, six ? "[" : "");
        out_escaped(out, broker->host);
        out_format(out, "%s:%d  leads %d partition%s%s%s\n", six ? "]" : "", broker->port, led,
                   led == 1 ? "" : "s",
                   broker->node_id == summary->controller ? ", controller" : "",
                   asked ? ", sent this metadata" : "");
        controller_shown = controller_shown || broker->node_id == summary->controller;
    }
    if (!controller_shown) out_format(out, "  controller %d\n", summary->controller);
    out_format(out, "%d topic%s, %d partition%s", metadata->topics.count,
               metadata->topics.count == 1 ? "" : "s", counts.partitions,
               counts.partitions == 1 ? "" : "s");
    if (counts.under_replicated + counts.offline == 0)
        out_text(out, ", all in sync\n");
    else
        out_format(out, ", %d under-replicated, %d offline\n", counts.under_replicated,
                   counts.offline);
}

static void as_json(struct talk *talk, const struct summary *summary)
{
    const struct metadata_response *metadata = summary->metadata;
    struct json_writer w = {.out = &talk->cli->out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_STRING("cluster", metadata->cluster_id),
             JSON_INT("controller", summary->controller), JSON_ARRAY("brokers"));
    for (int32_t i = 0; i < metadata->brokers.count; i++) {
        const struct metadata_response_metadata_response_broker *broker =
            &metadata->brokers.items[i];
        JSON_ELEMENT(&w, JSON_INT("id", broker->node_id), JSON_STRING("host", broker->host),
                     JSON_INT("port", broker->port),
                     JSON_INT("leads", count_led(metadata, broker->node_id)));
    }
    JSON_PUT(&w, JSON_END, JSON_INT("topics", metadata->topics.count),
             JSON_INT("partitions", summary->counts.partitions),
             JSON_INT("notInSync", summary->counts.under_replicated),
             JSON_INT("withoutLeader", summary->counts.offline));
    json_writer_end_line(&w);
}

/* With KRaft, Metadata names any broker as the controller; the quorum's leader is the real one.
 * False: the quorum did not tell. */
static bool find_controller(struct talk *talk, int32_t *out)
{
    int16_t error;
    const struct describe_quorum_response_partition_data *quorum =
        cluster_state_try_quorum(talk, &error);
    *out = quorum != NULL                       ? quorum->leader_id
           : error == KAFKA_UNSUPPORTED_VERSION ? talk->metadata->controller_id
                                                : -1;
    if (*out >= 0) return true;
    if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        cli_warn(talk->cli, "the controller is not shown; that needs Describe on the cluster");
        return true;
    }
    (void)cli_fail(talk->cli, CLI_FAILED,
                   "the controller is unknown, and the metadata may be stale: %s",
                   error == KAFKA_NETWORK_EXCEPTION ? talk->problem : kafka_error_name(error));
    cli_hint(talk->cli,
             "the quorum may have no leader; run `dohle explain quorum` on a controller");
    return false;
}

static int show(struct talk *talk, void *unused)
{
    struct summary summary = {.metadata = talk->metadata};
    struct replication replication = {.talk = talk};
    bool complete = find_controller(talk, &summary.controller);
    replication.listed = !complete; /* Reassignments come from the controller too. */
    for (int32_t i = 0; i < summary.metadata->topics.count; i++)
        replication_count(&replication, &summary.metadata->topics.items[i], &summary.counts);
    (cli_has(talk->cli, "json") ? as_json : as_text)(talk, &summary);
    return complete ? CLI_OK : CLI_FAILED;
}

static int run(struct cli *cli)
{
    return talk_run(cli, show, NULL);
}

static const struct cli_option options[] = {TALK_OPTIONS, CLI_OPTIONS_END};

extern const struct cli_command command_cluster_describe;
const struct cli_command command_cluster_describe = {
    .name = "cluster describe",
    .summary = "show brokers, controller and partition health",
    .arguments = "[-b HOST:PORT] [--json]",
    .about = "This is one broker's metadata, in which a failed broker stays until it is fenced. "
             "`dohle cluster health` contacts every broker. The controller is the quorum's leader.",
    .options = options,
    .run = run,
    .examples = "dohle cluster describe -b prod:9092",
};
