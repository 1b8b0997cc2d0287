/* cluster.c - kafka-cluster and kafka-broker-api-versions, which is one of its actions. */
#include "admin/tasks/cluster_state.h"
#include "cli/scripts/script.h"

#define RACK_WIDTH      10 /* If no broker has one. */
#define BROKERS_WAIT_MS 10000

typedef struct describe_cluster_response_describe_cluster_broker listed_broker;

static void put_api(struct out *out, int16_t key, struct dial_range range)
{
    const struct wire_api *api = wire_api(key);
    out_format(out, "%s(%d): ", api != NULL ? api->name : "UNKNOWN", key);
    if (range.max < range.min) {
        out_text(out, "UNSUPPORTED");
        return;
    }
    if (range.min < range.max) out_format(out, "%d to ", range.min);
    out_format(out, "%d", range.max);
    if (api == NULL) return;
    if (range.min > api->served_max || range.max < api->served_min)
        out_format(out, " [unusable: node too %s]", range.min > api->served_max ? "new" : "old");
    else
        out_format(out, " [usable: %d]", MIN(range.max, api->served_max));
}

static void put_apis(struct out *out, const struct dial *dial)
{
    const char *gap = "(\n\t";
    for (int16_t key = 0; key < DIAL_APIS_MAX; key++) {
        const struct wire_api *api = wire_api(key);
        if (dial->apis[key].max < dial->apis[key].min &&
            (api == NULL || !(api->listeners & WIRE_BROKER)))
            continue;
        out_text(out, gap);
        put_api(out, key, dial->apis[key]);
        gap = ",\n\t";
    }
    out_text(out, "\n)\n");
}

/* As in Kafka, a broker that cannot be reached does not change the exit code. */
static int print_api_versions(struct script *script)
{
    struct talk *talk = &script->talk;
    while (talk->metadata->brokers.count <= 0)
        if (!talk_backoff(talk, 0))
            return cli_fail(script->cli, CLI_FAILED, "the cluster has no active broker");
    const struct metadata_response *metadata = talk->metadata;
    talk->budget_ms = MIN(talk->budget_ms, BROKERS_WAIT_MS);
    talk_reach_all(talk);
    for (int32_t i = 0; i < metadata->brokers.count; i++) {
        const struct metadata_response_metadata_response_broker *broker =
            &metadata->brokers.items[i];
        const struct dial *dial = talk_try_reach(talk, TALK_BROKER(broker->node_id));
        out_format(script->out, "%s:%d (id: %d rack: %s isFenced: false) -> ",
                   script_shown(script, broker->host), broker->port, broker->node_id,
                   script_shown(script, broker->rack));
        if (dial != NULL)
            put_apis(script->out, dial);
        else
            out_format(script->out, "ERROR: %s\n", talk->problem);
    }
    return CLI_OK;
}

static int print_endpoints(struct script *script)
{
    const struct describe_cluster_response *cluster = cluster_state_brokers(&script->talk);
    int host_width = 0, rack_width = 0;
    if (cluster == NULL) return CLI_FAILED;
    const listed_broker *first = cluster->brokers.items;
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        host_width = MAX(host_width, (int)first[i].host.size);
        rack_width = MAX(rack_width, (int)first[i].rack.size);
    }
    if (rack_width == 0) rack_width = RACK_WIDTH;
    out_format(script->out, "%-10s %-*s %-10s %-*s %-10s %-15s\n", "ID", host_width, "HOST", "PORT",
               rack_width, "RACK", "STATE", "ENDPOINT_TYPE");
    for (int32_t i = 0; i < cluster->brokers.count; i++)
        if (!first[i].is_fenced || script_has(script, "include-fenced-brokers"))
            out_format(script->out, "%-10d %-*s %-10d %-*s %-10s %-15s\n", first[i].broker_id,
                       host_width, script_shown(script, first[i].host), first[i].port, rack_width,
                       script_shown(script, first[i].rack),
                       first[i].is_fenced ? "fenced" : "unfenced", "broker");
    return CLI_OK;
}

static int act(struct script *script)
{
    if (script_does(script, "list-endpoints")) return print_endpoints(script);
    if (!script_does(script, "cluster-id")) return print_api_versions(script);
    out_format(script->out, "Cluster ID: %s\n",
               script_shown(script, script->talk.metadata->cluster_id));
    return CLI_OK;
}

static int run(struct script *script)
{
    if (!script_excludes(script, "config", "command-config")) return CLI_USAGE;
    return script_connect(script, NULL, act);
}

static const struct script_option options[] = {
    {"cluster-id",                       SCRIPT_ACTION,  NULL,             NULL                            },
    {"list-endpoints",                   SCRIPT_ACTION,  NULL,             NULL                            },
    {"api-versions",                     SCRIPT_ACTION,  NULL,             NULL                            },
    {"b",                                SCRIPT_VALUE,   NULL,             "--bootstrap="                  },
    {"config,c",                         SCRIPT_VALUE,   NULL,             "--client-config="              },
    {"include-fenced-brokers",           SCRIPT_FLAG,    "list-endpoints", NULL                            },
    {"unregister,unregister-controller", SCRIPT_REFUSED, NULL,             "use `dohle cluster unregister`"},
    {NULL,                               SCRIPT_FLAG,    NULL,             NULL                            },
};

const struct script_command script_cluster = {
    .name = "kafka-cluster",
    .class_name = "ClusterTool",
    .instead = "cluster",
    .options = options,
    .subcommands = true,
    .run = run,
};

const struct script_command script_broker_api_versions = {
    .name = "kafka-broker-api-versions",
    .class_name = "BrokerApiVersionsCommand",
    .instead = "cluster",
    .options = &options[ARRAY_SIZE(options) - 1],
    .run = run,
};
