/* cluster_state.c - `dohle cluster brokers`: who is registered and who is fenced; `dohle cluster
 * quorum`: who leads the metadata log, who votes, who follows, and how far each is. */
#include "admin/tasks/cluster_state.h"
#include "admin/tasks/cluster_versions.h"
#include "cli/client/talk_open.h"
#include "gen/describe_cluster_response.h"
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

static void put_version(struct out *out, const struct cluster_version *runs)
{
    if (runs->software == SOFTWARE_UNKNOWN) {
        out_text(out, ", version unknown");
    } else if (runs->software == SOFTWARE_DOHLE) {
        out_text(out, ", dohle ");
        out_escaped(out, runs->version.null ? VIEW("0.7.0 or earlier") : runs->version);
    } else {
        out_text(out, ", Apache Kafka");
        if (runs->metadata_version != NULL)
            out_format(out, " with metadata.version up to %s", runs->metadata_version);
    }
}

static void put_broker(struct talk *talk,
                       const struct describe_cluster_response_describe_cluster_broker *broker,
                       const struct cluster_version *runs)
{
    struct out *out = &talk->cli->out;
    out_format(out, "broker %-5d  ", broker->broker_id);
    out_escaped(out, broker->host);
    out_format(out, ":%d  %s", broker->port, broker->is_fenced ? "fenced" : "alive");
    if (!broker->rack.null) {
        out_text(out, ", rack ");
        out_escaped(out, broker->rack);
    }
    put_version(out, runs);
    out_char(out, '\n');
}

static int brokers(struct talk *talk)
{
    struct cluster_versions versions;
    if (!cluster_versions_load(talk, &versions)) return CLI_FAILED;
    if (cli_has(talk->cli, "json")) {
        struct json_writer w = {.out = &talk->cli->out};
        cluster_versions_put_json(&w, &versions);
        json_writer_end_line(&w);
        return CLI_OK;
    }
    for (int32_t i = 0; i < versions.cluster->brokers.count; i++)
        put_broker(talk, &versions.cluster->brokers.items[i], &versions.items[i]);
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
    .summary = "list registered brokers, their versions and whether they are fenced",
    .arguments = "[-b HOST:PORT] [--json]",
    .about =
        "The version is unknown if a broker is fenced or does not respond at once. Apache Kafka tells only which metadata.version it supports. "
        "Run `dohle explain broker ID` to see why a broker is fenced.",
    .options = options,
    .run = run_brokers,
    .examples = "dohle cluster brokers -b prod:9092",
};

extern const struct cli_command command_cluster_quorum;
const struct cli_command command_cluster_quorum = {
    .name = "cluster quorum",
    .summary = "show the KRaft quorum: leader, voters, observers and lag",
    .arguments = "[-b HOST:PORT] [--json]",
    .options = options,
    .run = run_quorum,
    .examples = "dohle cluster quorum -b prod:9092",
};
