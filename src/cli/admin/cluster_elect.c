/* cluster_elect.c - `dohle cluster elect`: a preferred election, or an unclean one that chooses the
 * most complete replica. */
#include "cli/admin/cluster_elect.h"

#include "admin/tasks/replica_survey.h"
#include "core/config.h"
#include "gen/alter_partition_reassignments_request.h"
#include "gen/alter_partition_reassignments_response.h"
#include "gen/elect_leaders_request.h"
#include "gen/elect_leaders_response.h"
#include "gen/list_partition_reassignments_request.h"
#include "gen/list_partition_reassignments_response.h"
#include "gen/metadata_response.h"
#include "text/json_writer.h"
#include "text/table.h"

enum { PREFERRED = 0, UNCLEAN = 1 };

static const char broker_is_down[] = "its broker is down";

struct candidate {
    int32_t id;
    const char *problem;  /* Why it cannot be elected; NULL: it can. */
    bool known;           /* `position` is set. */
    bool in_doubt;        /* Its broker must accept the loss first. */
    bool is_unidentified; /* Its records may belong to a deleted topic of the same name. */
    struct log_position position;
};

struct election {
    struct talk *talk;
    struct view topic;
    int32_t partition;
    int32_t wanted; /* The broker of --broker, or -1. */
    const struct metadata_response_metadata_response_partition *state; /* NULL: unknown. */
    struct candidate *candidates;
    int32_t candidate_count;
    const struct candidate *best;
    struct survey survey;
    struct survey_partition surveyed; /* Its `copies` are NULL without a survey. */
    int16_t error;                    /* Of the last request. */
    struct view message;
};

static const void *ask(struct election *election,

                       const struct wire_message *type,
                       const void *body)
{
    return talk_ask(election->talk, TALK_ANY, &(struct talk_question){type, body, INT16_MAX, NULL});
}

static void find_state(struct election *election)
{
    const struct metadata_response *metadata = election->talk->metadata;
    for (int32_t t = 0; t < metadata->topics.count; t++) {
        const struct metadata_response_metadata_response_topic *topic = &metadata->topics.items[t];
        if (!view_equal(topic->name, election->topic)) continue;
        for (int32_t p = 0; p < topic->partitions.count; p++)
            if (topic->partitions.items[p].partition_index == election->partition)
                election->state = &topic->partitions.items[p];
    }
}

/* ---- positions ------------------------------------------------------------------------------- */

/* Without one, as for a user who may not describe the cluster, only intact replicas are elected. */
static void take_survey(struct election *election)
{
    if (election->surveyed.copies == NULL && election->state->replica_nodes.count > 0 &&
        survey_take(election->talk, &election->survey))
        (void)survey_partition(&election->survey, election->topic, election->state,
                               &election->surveyed);
}

/* Apache Kafka elects a replica whose log is damaged or gone, too. */
static void add_doubtful(struct election *election)
{
    const struct survey_partition *surveyed = &election->surveyed;
    if (surveyed->plan.best == NULL) return;
    for (int32_t i = 0; i < election->candidate_count; i++) {
        struct candidate *candidate = &election->candidates[i];
        const struct replica_copy *copy = &surveyed->copies[i];
        if ((copy->condition != COPY_INTACT || copy->is_unidentified) && repair_plan_can_lead(copy))
            *candidate = (struct candidate){
                .id = copy->broker,
                .known = true,
                .in_doubt = copy->condition != COPY_INTACT,
                .is_unidentified = copy->is_unidentified,
                .position = {copy->last_epoch, copy->end, -1}
            };
        bool chosen =
            election->wanted >= 0 ? election->wanted == copy->broker : copy == surveyed->plan.best;
        if (chosen && candidate->problem == NULL) election->best = candidate;
    }
}

static void examine(struct election *election, struct candidate *candidate)
{
    bool listed = talk_has_broker(election->talk, candidate->id);
    candidate->problem = broker_is_down;
    if (!listed) return;
    candidate->problem = "it did not report its log";
    struct survey_target replica = {.topic = election->topic, .partition = election->partition};
    candidate->known =
        survey_position(election->talk, TALK_BROKER(candidate->id), &replica, &candidate->position);
    if (candidate->known) candidate->problem = NULL;
    struct image_ids offline = {election->state->offline_replicas.items,
                                (uint32_t)MAX(election->state->offline_replicas.count, 0)};
    if (image_ids_have(offline, candidate->id)) candidate->problem = "its replica is offline";
}

static bool beats_best(const struct election *election, const struct log_position *position)
{
    if (election->best == NULL) return true;
    const struct log_position *best = &election->best->position;
    bool comparable = survey_epoch_had_leader(election->state, position->last_epoch) ==
                      survey_epoch_had_leader(election->state, best->last_epoch);
    return comparable ? log_position_is_later(position, best) : position->end > best->end;
}

static bool examine_all(struct election *election)
{
    int32_t count = election->state->replica_nodes.count;
    election->candidates = talk_get(election->talk, (size_t)count * sizeof(struct candidate));
    if (election->candidates == NULL) return false;
    election->candidate_count = count;
    for (int32_t i = 0; i < count; i++) {
        struct candidate *candidate = &election->candidates[i];
        candidate->id = election->state->replica_nodes.items[i];
        examine(election, candidate);
        if (candidate->problem != NULL) continue;
        if (election->wanted >= 0 && candidate->id != election->wanted) continue;
        if (beats_best(election, &candidate->position)) election->best = candidate;
    }
    for (int32_t i = 0; i < count; i++) {
        const char *problem = election->candidates[i].problem;
        if (problem != NULL && problem != broker_is_down) take_survey(election);
    }
    add_doubtful(election);
    return true;
}

static void print_table(const struct election *election)
{
    static const struct table_column columns[] = {TABLE_LEFT("BROKER", 0),
                                                  TABLE_LEFT("LAST EPOCH", 8),
                                                  TABLE_LEFT("END OFFSET", 20), TABLE_LEFT("", 32)};
    struct out *out = &election->talk->cli->out;
    const char *chosen =
        election->wanted >= 0 ? "chosen with --broker" : "the most complete available replica";
    TABLE_HEADINGS(out, columns);
    for (int32_t i = 0; i < election->candidate_count; i++) {
        const struct candidate *one = &election->candidates[i];
        bool has_epoch = one->known && one->position.last_epoch >= 0;
        TABLE_ROW(out, columns, TABLE_CELL("%d", one->id),
                  has_epoch ? TABLE_CELL("%d", one->position.last_epoch) : VIEW("-"),
                  one->known ? TABLE_CELL("%lld", (long long)one->position.end) : VIEW("-"),
                  view_of_string(one->is_unidentified    ? "its log may belong to a deleted topic"
                                 : one == election->best ? chosen
                                 : one->in_doubt         ? "its log is damaged or incomplete"
                                                         : one->problem));
    }
}

static void print_json(const struct election *election)
{
    struct json_writer w = {.out = &election->talk->cli->out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_BOOL("ok", true),
             JSON_IF(election->best != NULL, JSON_INT("leader", election->best->id)),
             JSON_IF(election->candidate_count > 0, JSON_ARRAY("replicas")));
    for (int32_t i = 0; i < election->candidate_count; i++) {
        const struct candidate *one = &election->candidates[i];
        JSON_ELEMENT(&w, JSON_INT("broker", one->id), JSON_BOOL("available", one->problem == NULL),
                     JSON_IF(one->is_unidentified, JSON_BOOL("topicIdAssumed", true)),
                     JSON_IF(one->known, JSON_INT("lastEpoch", one->position.last_epoch)),
                     JSON_IF(one->known, JSON_INT("endOffset", one->position.end)));
    }
    json_writer_end_line(&w);
}

/* ---- elections ------------------------------------------------------------------------------- */

/* False: no response, which was reported. Otherwise see election->error. */
static bool elect(struct election *election, int8_t type, struct view tags)
{
    struct talk *talk = election->talk;
    struct elect_leaders_request_topic_partitions topic = {
        .topic = election->topic, .partitions = {&election->partition, 1}
    };
    struct elect_leaders_request in = {
        .election_type = type,
        .topic_partitions = {&topic, 1},
        .timeout_ms = talk->timeout_ms,
        .tags = tags
    };
    const struct elect_leaders_response *out = ask(election, &wire_elect_leaders_request, &in);
    if (out == NULL) return false;
    election->error = out->error_code;
    election->message = VIEW_NULL;
    if (out->error_code != KAFKA_NONE) return true;
    if (out->replica_election_results.count != 1 ||
        out->replica_election_results.items->partition_result.count != 1) {
        (void)cli_fail(talk->cli, CLI_FAILED, "the response has no result for the partition");
        return false;
    }
    election->error = out->replica_election_results.items->partition_result.items->error_code;
    election->message = out->replica_election_results.items->partition_result.items->error_message;
    return true;
}

/* False: it failed, which was reported. */
static bool reorder(struct election *election, int32_t first)
{
    struct talk *talk = election->talk;
    int32_t *ids = talk_get(talk, (size_t)election->candidate_count * sizeof(*ids));
    if (ids == NULL) return false;
    int32_t count = 0;
    ids[count++] = first;
    for (int32_t i = 0; i < election->candidate_count; i++)
        if (election->candidates[i].id != first) ids[count++] = election->candidates[i].id;
    struct alter_partition_reassignments_request_reassignable_partition part = {
        .partition_index = election->partition, .replicas = {ids, count}
    };
    struct alter_partition_reassignments_request_reassignable_topic topic = {
        .name = election->topic, .partitions = {&part, 1}
    };
    struct alter_partition_reassignments_request in = {
        .timeout_ms = talk->timeout_ms,
        .allow_replication_factor_change = true,
        .topics = {&topic, 1}
    };
    const struct alter_partition_reassignments_response *out =
        ask(election, &wire_alter_partition_reassignments_request, &in);
    if (out == NULL) return false;
    int16_t error = out->error_code;
    if (error == KAFKA_NONE && out->responses.count == 1 &&
        out->responses.items->partitions.count == 1)
        error = out->responses.items->partitions.items->error_code;
    if (error != KAFKA_NONE) (void)talk_fail(talk, "changing the order of the replicas", error);
    return error == KAFKA_NONE;
}

static bool may_reorder(struct election *election)
{
    struct talk *talk = election->talk;
    struct list_partition_reassignments_request_list_partition_reassignments_topics topic = {
        .name = election->topic, .partition_indexes = {&election->partition, 1}
    };
    struct list_partition_reassignments_request in = {
        .timeout_ms = talk->timeout_ms, .topics = {&topic, 1}
    };
    const struct list_partition_reassignments_response *out =
        ask(election, &wire_list_partition_reassignments_request, &in);
    if (out == NULL) return false;
    if (out->error_code != KAFKA_NONE)
        (void)talk_fail(talk, "ListPartitionReassignments", out->error_code);
    else if (out->topics.count > 0)
        (void)cli_fail(talk->cli, CLI_FAILED,
                       "the partition is being reassigned, so this controller cannot be told which "
                       "replica to elect; stop the brokers before %d in the table, and try again",
                       election->best->id);
    return out->error_code == KAFKA_NONE && out->topics.count <= 0;
}

/* An Apache Kafka controller ignores the designated broker and finds the preferred replica out of
 * sync. Its unclean election takes the first available replica, so the order changes meanwhile. */
static bool elect_best(struct election *election)
{
    uint8_t tags[DESIGNATED_LEADER_TAGS_BYTES];
    if (!elect(election, PREFERRED, designated_leader_write(election->best->id, tags)))
        return false;
    if (election->error != KAFKA_PREFERRED_LEADER_NOT_AVAILABLE) return true;
    const struct candidate *first = election->candidates;
    while (first != election->best && first->problem == broker_is_down)
        first++;
    if (first == election->best) return elect(election, UNCLEAN, VIEW_EMPTY);
    if (!may_reorder(election) || !reorder(election, election->best->id)) return false;
    bool elected = elect(election, UNCLEAN, VIEW_EMPTY);
    return reorder(election, election->candidates->id) && elected;
}

bool cluster_elect_broker(struct talk *talk, struct view topic, int32_t partition, int32_t broker)
{
    struct election election = {
        .talk = talk, .topic = topic, .partition = partition, .wanted = broker};
    find_state(&election);
    int32_t count = election.state == NULL ? 0 : election.state->replica_nodes.count;
    election.candidates = talk_get(talk, (size_t)count * sizeof(struct candidate));
    for (int32_t i = 0; election.candidates != NULL && i < count; i++) {
        struct candidate *candidate = &election.candidates[election.candidate_count++];
        candidate->id = election.state->replica_nodes.items[i];
        if (!talk_has_broker(talk, candidate->id)) candidate->problem = broker_is_down;
        if (candidate->id == broker) election.best = candidate;
    }
    election.error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (election.best != NULL && !elect_best(&election)) return false;
    if (election.error == KAFKA_NONE || election.error == KAFKA_ELECTION_NOT_NEEDED) return true;
    (void)talk_fail(talk, "the unclean election", election.error);
    return false;
}

/* The controller may elect the replica by itself, as soon as its loss is accepted. */
static bool elect_doubtful(struct election *election)
{
    int32_t id = election->best->id;
    struct survey_target target = {id, VIEW_EMPTY, election->topic, election->partition};
    if (!survey_act(&election->survey, REPAIR_ACTION_ACCEPT_LOSS, &target)) return false;
    const partition_metadata *now =
        survey_await_electable(&election->survey, &election->surveyed, id);
    if (now == NULL || (now->leader_id < 0 && !elect_best(election))) return false;
    if (now->leader_id >= 0 || election->error == KAFKA_ELECTION_NOT_NEEDED)
        election->error =
            now->leader_id < 0 || now->leader_id == id ? KAFKA_NONE : KAFKA_ELECTION_NOT_NEEDED;
    return true;
}

static int report(struct election *election, const char *done)
{
    struct cli *cli = election->talk->cli;
    struct view message = election->message;
    if (election->error == KAFKA_ELECTION_NOT_NEEDED) {
        election->best = NULL;
        done = "no election is needed";
    } else if (election->error != KAFKA_NONE) {
        return cli_fail(cli, CLI_FAILED, "%s: could not elect a leader for %s-%d%s%.*s",
                        kafka_error_name(election->error), cli->words[0], election->partition,
                        message.size > 0 ? ": " : "", (int)message.size,
                        message.size > 0 ? (const char *)message.data : "");
    }
    if (cli_has(cli, "json"))
        print_json(election);
    else if (election->best != NULL)
        out_format(&cli->out, "%s broker %d for %s-%d\n", done, election->best->id, cli->words[0],
                   election->partition);
    else
        out_format(&cli->out, "%s for %s-%d\n", done, cli->words[0], election->partition);
    return CLI_OK;
}

static int run_election(struct election *election)
{
    struct cli *cli = election->talk->cli;
    find_state(election);
    bool unclean = cli_has(cli, "unclean") && election->state != NULL;
    /* The only replica of a partition stays its leader, even without a log. */
    if (unclean && election->state->leader_id >= 0) take_survey(election);
    if (unclean && election->state->leader_id >= 0 && election->surveyed.plan.best == NULL) {
        election->error = KAFKA_ELECTION_NOT_NEEDED;
        return report(election, NULL);
    }
    if (!unclean && cli_has(cli, "dry-run"))
        return talk_fail(election->talk, "finding the partition", KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    if (!unclean)
        return elect(election, PREFERRED, VIEW_EMPTY) ? report(election, "elected a leader")
                                                      : CLI_FAILED;
    if (!examine_all(election)) return CLI_FAILED;
    if (!cli_has(cli, "json")) print_table(election);
    if (election->best == NULL && election->wanted >= 0)
        return cli_fail(cli, CLI_FAILED,
                        "ELIGIBLE_LEADERS_NOT_AVAILABLE: broker %d has no available replica of "
                        "%s-%d; start it, or choose another broker",
                        election->wanted, cli->words[0], election->partition);
    if (election->best == NULL)
        return cli_fail(
            cli, CLI_FAILED,
            "ELIGIBLE_LEADERS_NOT_AVAILABLE: no replica of %s-%d is available to become the "
            "leader; start a broker that has one, or see `dohle repair`",
            cli->words[0], election->partition);
    if (cli_has(cli, "dry-run")) return report(election, "would elect");
    return (election->best->in_doubt ? elect_doubtful : elect_best)(election)
               ? report(election, "elected a leader:")
               : CLI_FAILED;
}

static int run_elect(struct cli *cli)
{
    int64_t index = 0;
    if (!config_parse_int64(view_of_string(cli->words[1]), &index) || index < 0 ||
        index > INT32_MAX)
        return cli_fail(cli, CLI_USAGE, "\"%s\" is not a partition number", cli->words[1]);
    if (cli_has(cli, "dry-run") && !cli_has(cli, "unclean"))
        return cli_fail(cli, CLI_USAGE, "--dry-run needs --unclean");
    long long wanted = -1;
    if (cli_integer(cli, "broker", (struct cli_range){0, INT32_MAX}, &wanted) != CLI_OK)
        return CLI_USAGE;
    if (wanted >= 0 && !cli_has(cli, "unclean"))
        return cli_fail(cli, CLI_USAGE, "--broker needs --unclean");
    struct talk talk;
    struct election election = {.talk = &talk,
                                .topic = view_of_string(cli->words[0]),
                                .partition = (int32_t)index,
                                .wanted = (int32_t)wanted};
    int code = (int)talk_open(cli, &talk);
    if (code == CLI_OK) code = run_election(&election);
    talk_close(&talk);
    return code;
}

static const struct cli_option elect_options[] = {
    CLI_FLAG("unclean", 0, "If there is no leader, elect a replica that may lack records."),
    CLI_OPTION("broker",
               0,
               "ID",
               "With --unclean: elect this broker instead of the most complete replica."),
    CLI_FLAG("dry-run", 0, "With --unclean: only show the replicas and the choice."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_cluster_elect;
const struct cli_command command_cluster_elect = {
    .name = "cluster elect",
    .summary = "elect a partition's leader",
    .arguments = "TOPIC PARTITION [--unclean [--broker ID] [--dry-run]] [-b HOST:PORT]",
    .about =
        "Elects the preferred replica. With --unclean, it shows the last leader epoch and the end offset of each replica of an offline partition, and elects the most complete one that is available. That may be a damaged or an empty one. Records that this replica lacks are lost; `dohle repair` names their offsets.",
    .options = elect_options,
    .words_min = 2,
    .words_max = 2,
    .run = run_elect,
    .destructive = true,
    .examples = "# Give partition 0 back to its preferred leader.\n"
                "dohle cluster elect orders 0\n"
                "# Compare the replicas of an offline partition, and change nothing.\n"
                "dohle cluster elect orders 0 --unclean --dry-run",
};
