/* cluster_state.c - `dohle cluster brokers`: who is registered and who is fenced; `dohle cluster
 * quorum`: who leads the metadata log, who votes, who follows, and how far each is. */
#include "cli/admin/cluster_state.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"
#include "gen/describe_quorum_request.h"
#include "gen/describe_quorum_response.h"
#include "sys/clock.h"
#include "text/json_writer.h"

/* Milliseconds since 1970 as "1.2 s ago"; -1 is "never told". */
static void put_age(struct out *out, int64_t wall_ms)
{
    int64_t ago_ms = clock_wall_ms() - wall_ms;
    if (wall_ms < 0) {
        out_text(out, "never");
    } else {
        out_format(out, "%.1f s ago", (double)MAX(ago_ms, 0) / 1000);
    }
}

/* ---- brokers --------------------------------------------------------------------------------- */

static void put_broker(struct talk *talk,
                       const struct describe_cluster_response_describe_cluster_broker *broker)
{
    struct out *out = &talk->cli->out;
    out_format(out, "broker %-5d  ", broker->broker_id);
    out_escaped(out, broker->host);
    out_format(out, ":%d  %s", broker->port, broker->is_fenced ? "fenced" : "alive");
    if (!broker->rack.null) {
        out_text(out, ", rack ");
        out_escaped(out, broker->rack);
    }
    out_char(out, '\n');
}

static void put_brokers_json(struct talk *talk, const struct describe_cluster_response *answer)
{
    struct json_writer w = {.out = &talk->cli->out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_STRING("cluster", answer->cluster_id),
             JSON_ARRAY("brokers"));
    for (int32_t i = 0; i < answer->brokers.count; i++) {
        const struct describe_cluster_response_describe_cluster_broker *broker =
            &answer->brokers.items[i];
        JSON_ELEMENT(&w, JSON_INT("id", broker->broker_id), JSON_STRING("host", broker->host),
                     JSON_INT("port", broker->port), JSON_BOOL("fenced", broker->is_fenced),
                     JSON_NULLABLE("rack", broker->rack));
    }
    json_writer_end_line(&w);
}

const struct describe_cluster_response *cluster_state_brokers(struct talk *talk)
{
    struct describe_cluster_request *ask = talk_new(talk, &wire_describe_cluster_request);
    if (ask == NULL) return NULL;
    ask->include_fenced_brokers = true; /* Version 2; an older server tells of the others only. */
    const struct describe_cluster_response *answer = talk_ask(
        talk, &talk->boot, &(struct talk_question){&wire_describe_cluster_request, ask, 2, NULL});
    if (answer == NULL) return NULL;
    if (answer->error_code == KAFKA_NONE) return answer;
    (void)talk_fail(talk, "DescribeCluster", answer->error_code);
    return NULL;
}

static int brokers(struct talk *talk)
{
    const struct describe_cluster_response *answer = cluster_state_brokers(talk);
    if (answer == NULL) return CLI_FAILED;
    if (cli_has(talk->cli, "json")) {
        put_brokers_json(talk, answer);
        return CLI_OK;
    }
    for (int32_t i = 0; i < answer->brokers.count; i++)
        put_broker(talk, &answer->brokers.items[i]);
    return CLI_OK;
}

/* ---- quorum ---------------------------------------------------------------------------------- */

struct quorum_list {
    const char *role;
    const struct describe_quorum_response_replica_state *items;
    int32_t count;
};

static void put_replicas(struct talk *talk,
                         const struct describe_quorum_response_partition_data *quorum,
                         const struct quorum_list *list)
{
    struct out *out = &talk->cli->out;
    for (int32_t i = 0; i < list->count; i++) {
        const struct describe_quorum_response_replica_state *replica = &list->items[i];
        bool leader = replica->replica_id == quorum->leader_id;
        out_format(out, "  %-8s %-5d  log end offset %lld", list->role, replica->replica_id,
                   (long long)replica->log_end_offset);
        if (leader) {
            out_text(out, ", leads");
        } else {
            out_text(out, ", caught up ");
            put_age(out, replica->last_caught_up_timestamp);
            out_text(out, ", fetched ");
            put_age(out, replica->last_fetch_timestamp);
        }
        out_char(out, '\n');
    }
}

static void put_replicas_json(struct json_writer *w,
                              const char *key,
                              const struct quorum_list *list)
{
    JSON_PUT(w, JSON_ARRAY(key));
    for (int32_t i = 0; i < list->count; i++)
        JSON_ELEMENT(w, JSON_INT("id", list->items[i].replica_id),
                     JSON_INT("logEndOffset", list->items[i].log_end_offset),
                     JSON_INT("lastFetchMs", list->items[i].last_fetch_timestamp),
                     JSON_INT("lastCaughtUpMs", list->items[i].last_caught_up_timestamp));
    JSON_PUT(w, JSON_END);
}

static void put_quorum(struct talk *talk,
                       const struct describe_quorum_response_partition_data *quorum)
{
    struct out *out = &talk->cli->out;
    const struct quorum_list lists[] = {
        {"voter",    quorum->current_voters.items, quorum->current_voters.count},
        {"observer", quorum->observers.items,      quorum->observers.count     },
    };
    if (cli_has(talk->cli, "json")) {
        struct json_writer w = {.out = out};
        JSON_PUT(&w, JSON_OBJECT(NULL), JSON_INT("leader", quorum->leader_id),
                 JSON_INT("epoch", quorum->leader_epoch),
                 JSON_INT("highWatermark", quorum->high_watermark));
        put_replicas_json(&w, "voters", &lists[0]);
        put_replicas_json(&w, "observers", &lists[1]);
        json_writer_end_line(&w);
        return;
    }
    out_format(out, "leader %d in epoch %d, high watermark %lld\n", quorum->leader_id,
               quorum->leader_epoch, (long long)quorum->high_watermark);
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        put_replicas(talk, quorum, &lists[i]);
}

static const struct describe_quorum_response_partition_data *ask_quorum(struct talk *talk,
                                                                        __typeof__(&talk_ask) send,
                                                                        int16_t *error)
{
    struct describe_quorum_request_partition_data partition = {.partition_index = 0};
    struct describe_quorum_request_topic_data topic = {
        .topic_name = VIEW("__cluster_metadata"), .partitions = {&partition, 1}
    };
    struct describe_quorum_request request = {.topics.items = &topic, .topics.count = 1};
    const struct describe_quorum_response *answer =
        send(talk, &talk->boot,
             &(struct talk_question){&wire_describe_quorum_request, &request, 2, NULL});
    *error = KAFKA_NETWORK_EXCEPTION;
    if (answer == NULL) return NULL;
    *error = answer->error_code;
    if (*error != KAFKA_NONE) return NULL;
    *error = KAFKA_UNKNOWN_SERVER_ERROR;
    if (answer->topics.count != 1 || answer->topics.items[0].partitions.count != 1) return NULL;
    *error = answer->topics.items[0].partitions.items[0].error_code;
    return *error == KAFKA_NONE ? &answer->topics.items[0].partitions.items[0] : NULL;
}

const struct describe_quorum_response_partition_data *cluster_state_try_quorum(struct talk *talk,
                                                                               int16_t *error)
{
    *error = KAFKA_UNSUPPORTED_VERSION;
    return talk_offers(&talk->boot, &wire_describe_quorum_request)
               ? ask_quorum(talk, talk_try, error)
               : NULL;
}

const struct describe_quorum_response_partition_data *cluster_state_quorum(struct talk *talk)
{
    int16_t error;
    const struct describe_quorum_response_partition_data *quorum =
        ask_quorum(talk, talk_ask, &error);
    if (quorum == NULL && error != KAFKA_NETWORK_EXCEPTION)
        (void)talk_fail(talk, "DescribeQuorum", error);
    return quorum;
}

static int quorum(struct talk *talk)
{
    const struct describe_quorum_response_partition_data *state = cluster_state_quorum(talk);
    if (state == NULL) return CLI_FAILED;
    put_quorum(talk, state);
    return CLI_OK;
}

/* ---- commands -------------------------------------------------------------------------------- */

static int talk_of(struct cli *cli, int (*what)(struct talk *talk))
{
    struct talk talk;
    int code = (int)talk_open(cli, &talk);
    if (code == CLI_OK) code = what(&talk);
    talk_close(&talk);
    return code;
}

static int run_brokers(struct cli *cli)
{
    return talk_of(cli, brokers);
}

static int run_quorum(struct cli *cli)
{
    return talk_of(cli, quorum);
}

static const struct cli_option options[] = {TALK_OPTIONS, CLI_OPTIONS_END};

extern const struct cli_command command_cluster_brokers;
const struct cli_command command_cluster_brokers = {
    .name = "cluster brokers",
    .group = CLI_TALK,
    .summary = "list registered brokers and whether they are fenced",
    .arguments = "[-b HOST:PORT] [--json]",
    .about = "Run `dohle explain broker ID` to see why a broker is fenced.",
    .options = options,
    .run = run_brokers,
};

extern const struct cli_command command_cluster_quorum;
const struct cli_command command_cluster_quorum = {
    .name = "cluster quorum",
    .group = CLI_TALK,
    .summary = "show the KRaft quorum: leader, voters, observers and lag",
    .arguments = "[-b HOST:PORT] [--json]",
    .options = options,
    .run = run_quorum,
};
