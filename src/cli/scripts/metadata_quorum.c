/* metadata_quorum.c - kafka-metadata-quorum describe. */
#include "admin/tasks/membership.h"
#include "cli/scripts/script.h"
#include "gen/describe_cluster_request.h"

#define COLUMNS              7
#define ENDPOINT_CONTROLLERS 2

static const char *uuid_text(struct script *script, struct uuid id)
{
    return script_string(script, view_base64url(&script->arena, view_of(&id, sizeof(id))));
}

static const char *address_text(struct script *script, struct view host, int32_t port)
{
    return script_format(script, view_contains(host, ":") ? "[%s]:%d" : "%s:%d",
                         script_shown(script, host), port);
}

/* ---- --status -------------------------------------------------------------------------------- */

static void put_endpoints(struct script *script, const struct describe_quorum_response_node *node)
{
    for (int32_t i = 0; i < node->listeners.count; i++) {
        const struct describe_quorum_response_listener *listener = &node->listeners.items[i];
        out_format(script->out, "%s\"%s://%s\"%s", i == 0 ? ", \"endpoints\": [" : ", ",
                   script_shown(script, listener->name),
                   address_text(script, listener->host, listener->port),
                   i + 1 == node->listeners.count ? "]" : "");
    }
}

static void put_replicas(struct script *script,
                         const struct describe_quorum_response *response,
                         const quorum_replica *replicas,
                         int32_t count)
{
    out_char(script->out, '[');
    for (int32_t i = 0; i < count; i++) {
        out_format(script->out, "%s{\"id\": %d", i > 0 ? ", " : "", replicas[i].replica_id);
        if (!uuid_is_zero(replicas[i].replica_directory_id))
            out_format(script->out, ", \"directoryId\": \"%s\"",
                       uuid_text(script, replicas[i].replica_directory_id));
        for (int32_t n = 0; n < response->nodes.count; n++)
            if (response->nodes.items[n].node_id == replicas[i].replica_id)
                put_endpoints(script, &response->nodes.items[n]);
        out_char(script->out, '}');
    }
    out_text(script->out, "]\n");
}

static void put_status(struct script *script,
                       const struct describe_quorum_response *response,
                       const quorum_replica *leader,
                       const char *cluster_id)
{
    const quorum_description *quorum = response->topics.items->partitions.items;
    const quorum_replica *slowest = quorum->current_voters.items;
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        if (quorum->current_voters.items[i].log_end_offset < slowest->log_end_offset)
            slowest = &quorum->current_voters.items[i];
    bool timed = leader->last_caught_up_timestamp >= 0 && slowest->last_caught_up_timestamp >= 0;
    int64_t lag_ms = slowest == leader ? 0
                     : timed ? leader->last_caught_up_timestamp - slowest->last_caught_up_timestamp
                             : -1;
    out_format(script->out,
               "ClusterId:              %s\n"
               "LeaderId:               %d\n"
               "LeaderEpoch:            %d\n"
               "HighWatermark:          %lld\n"
               "MaxFollowerLag:         %lld\n"
               "MaxFollowerLagTimeMs:   %lld\n"
               "CurrentVoters:          ",
               cluster_id, quorum->leader_id, quorum->leader_epoch,
               (long long)quorum->high_watermark,
               (long long)(leader->log_end_offset - slowest->log_end_offset), (long long)lag_ms);
    put_replicas(script, response, quorum->current_voters.items, quorum->current_voters.count);
    out_text(script->out, "CurrentObservers:       ");
    put_replicas(script, response, quorum->observers.items, quorum->observers.count);
}

/* ---- --replication --------------------------------------------------------------------------- */

struct row {
    const char *cells[COLUMNS];
};

static const char *time_text(struct script *script, int64_t time_ms)
{
    if (time_ms < 0 || !script_has(script, "human-readable"))
        return script_format(script, "%lld", (long long)time_ms);
    return script_format(script, "%lld ms ago", (long long)(talk_wall_ms(&script->talk) - time_ms));
}

static struct row row_of(struct script *script,
                         const quorum_replica *replica,
                         const quorum_replica *leader,
                         const char *status)
{
    return (struct row){
        {script_format(script, "%d", replica->replica_id),
         uuid_text(script, replica->replica_directory_id),
         script_format(script, "%lld", (long long)replica->log_end_offset),
         script_format(script, "%lld",
         (long long)(leader->log_end_offset - replica->log_end_offset)),
         time_text(script, replica->last_fetch_timestamp),
         time_text(script, replica->last_caught_up_timestamp), status}
    };
}

static void put_replication(struct script *script,
                            const quorum_description *quorum,
                            const quorum_replica *leader)
{
    static const struct row heading = {
        {"NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp",
         "LastCaughtUpTimestamp", "Status"}
    };
    struct row *rows;
    int count = 0, widths[COLUMNS] = {0};
    SCRIPT_LIST(script, rows, 1 + quorum->current_voters.count + MAX(quorum->observers.count, 0));
    rows[count++] = heading;
    rows[count++] = row_of(script, leader, leader, "Leader");
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        if (&quorum->current_voters.items[i] != leader)
            rows[count++] = row_of(script, &quorum->current_voters.items[i], leader, "Follower");
    for (int32_t i = 0; i < quorum->observers.count; i++)
        rows[count++] = row_of(script, &quorum->observers.items[i], leader, "Observer");
    for (int i = 0; i < count * COLUMNS; i++)
        widths[i % COLUMNS] =
            script_width(widths[i % COLUMNS], rows[i / COLUMNS].cells[i % COLUMNS]);
    for (int i = 0; i < count * COLUMNS; i++)
        out_format(script->out, "%-*s\t%s", widths[i % COLUMNS],
                   rows[i / COLUMNS].cells[i % COLUMNS], i % COLUMNS == COLUMNS - 1 ? "\n" : "");
}

/* ---- the script ------------------------------------------------------------------------------ */

static int describe(struct script *script, const char *cluster_id)
{
    const struct describe_quorum_response *response = cluster_state_quorum_response(&script->talk);
    if (response == NULL) return CLI_FAILED;
    const quorum_description *quorum = response->topics.items->partitions.items;
    const quorum_replica *leader = membership_find(quorum->current_voters.items,
                                                   quorum->current_voters.count, quorum->leader_id);
    if (leader == NULL)
        return cli_fail(script->cli, CLI_FAILED, "the leader of the quorum is not a voter");
    if (script_has(script, "status"))
        put_status(script, response, leader, cluster_id);
    else
        put_replication(script, quorum, leader);
    return CLI_OK;
}

static int describe_through_broker(struct script *script)
{
    return describe(script, script_shown(script, script->talk.metadata->cluster_id));
}

/* Passes the active controller's address, and returns the cluster's id. NULL: an error was printed.
 */
static const char *find_active_controller(struct script *script)
{
    struct talk *talk = &script->talk;
    struct describe_cluster_request request = {.endpoint_type = ENDPOINT_CONTROLLERS};
    struct talk_question question = {&wire_describe_cluster_request, &request, 1, NULL};
    for (uint32_t round = 0; round == 0 || talk_spend(talk, talk_backoff_ms(round), 0); round++) {
        struct talk_call call = {.question = question};
        const struct describe_cluster_response *cluster = talk_try_call(talk, &call);
        if (cluster == NULL || cluster->error_code != KAFKA_NONE) {
            talk_fail_call(talk, "DescribeCluster", &call);
            return NULL;
        }
        for (int32_t i = 0; i < cluster->brokers.count; i++) {
            if (cluster->brokers.items[i].broker_id != cluster->controller_id) continue;
            script_pass(script, "--bootstrap=%s",
                        address_text(script, cluster->brokers.items[i].host,
                                     cluster->brokers.items[i].port));
            return script_shown(script, cluster->cluster_id);
        }
    }
    (void)cli_fail(script->cli, CLI_FAILED, "the quorum has no leader");
    return NULL;
}

static int run(struct script *script)
{
    if (script_has(script, "status") == script_has(script, "replication"))
        return cli_fail(script->cli, CLI_USAGE, "give either --status or --replication");
    if (!script_excludes(script, "status", "human-readable") ||
        !script_excludes(script, "bootstrap-server", "bootstrap-controller"))
        return CLI_USAGE;
    if (!script_has(script, "bootstrap-controller"))
        return script_connect(script, NULL, describe_through_broker);
    const char *cluster_id =
        script_configure(script, NULL) == CLI_OK ? find_active_controller(script) : NULL;
    talk_close(&script->talk);
    if (cluster_id == NULL) return CLI_FAILED;
    int code = script_configure(script, NULL);
    if (code == CLI_OK) code = describe(script, cluster_id);
    talk_close(&script->talk);
    return code;
}

static const struct script_option options[] = {
    {"describe",             SCRIPT_ACTION,  NULL, NULL                                   },
    {"status",               SCRIPT_FLAG,    NULL, NULL                                   },
    {"replication",          SCRIPT_FLAG,    NULL, NULL                                   },
    {"human-readable",       SCRIPT_FLAG,    NULL, NULL                                   },
    {"bootstrap-controller", SCRIPT_VALUE,   NULL, "--bootstrap="                         },
    {"add-controller",       SCRIPT_REFUSED, NULL, "use `dohle cluster add-controller`"   },
    {"remove-controller",    SCRIPT_REFUSED, NULL, "use `dohle cluster remove-controller`"},
    {NULL,                   SCRIPT_FLAG,    NULL, NULL                                   },
};

const struct script_command script_metadata_quorum = {
    .name = "kafka-metadata-quorum",
    .class_name = "MetadataQuorumCommand",
    .instead = "cluster",
    .options = options,
    .subcommands = true,
    .run = run,
};
