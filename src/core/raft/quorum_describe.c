/* quorum_describe.c - who fetches the log and how far each has come: DescribeQuorum. */
#include "core/join.h"
#include "core/raft/quorum_answer.h"
#include "core/raft/quorum_internal.h"
#include "gen/describe_quorum_request.h"
#include "gen/describe_quorum_response.h"
#include "gen/errors.h"

static void put_state(struct describe_quorum_response_replica_state *out,
                      int32_t id,
                      struct uuid directory,
                      const struct quorum_replica *seen)
{
    wire_struct_defaults(&wire_describe_quorum_response_replica_state_shape, out);
    out->replica_id = id;
    out->replica_directory_id = directory;
    out->log_end_offset = seen->end;
    out->last_fetch_timestamp = seen->fetched_wall_ms;
    out->last_caught_up_timestamp = seen->caught_up_wall_ms;
}

static bool put_replicas(const struct quorum *q,
                         const struct quorum_event *event,
                         struct describe_quorum_response_partition_data *out)
{
    const struct voter_set *set = quorum_set(q);
    struct describe_quorum_response_replica_state *voters =
        arena_get(event->arena, (set->count + 1) * sizeof(*voters));
    struct describe_quorum_response_replica_state *observers =
        arena_get(event->arena, (q->replica_count + 2) * sizeof(*observers));
    if (voters == NULL || observers == NULL) return false;
    const struct quorum_voter *self = quorum_self(q);
    struct quorum_replica own = {.end = event->log->end,
                                 .fetched_wall_ms = event->wall_ms,
                                 .caught_up_wall_ms = event->wall_ms};
    struct quorum_replica unknown = {.end = -1, .fetched_wall_ms = -1, .caught_up_wall_ms = -1};
    for (uint32_t i = 0; i < set->count; i++) {
        const struct quorum_voter *voter = &set->voters[i];
        const struct quorum_replica *seen =
            voter->id == self->id ? &own : quorum_replica_of(q, voter);
        put_state(&voters[i], voter->id, voter->directory, seen != NULL ? seen : &unknown);
    }
    out->current_voters.items = voters;
    out->current_voters.count = (int32_t)set->count;
    if (!quorum_is_voter(q))
        put_state(&observers[out->observers.count++], self->id, self->directory, &own);
    list_foreach (link, &q->replicas) {
        const struct quorum_replica *seen = container_of(link, struct quorum_replica, link);
        if (!quorum_voter_matches(quorum_voters_find(set, seen->id), seen->id, seen->directory))
            put_state(&observers[out->observers.count++], seen->id, seen->directory, seen);
    }
    out->observers.items = observers;
    return true;
}

static bool put_nodes(const struct quorum *q,
                      const struct quorum_event *event,
                      struct describe_quorum_response *out)
{
    const struct voter_set *set = quorum_set(q);
    out->nodes.items = arena_get(event->arena, (set->count + 1) * sizeof(*out->nodes.items));
    if (out->nodes.items == NULL) return false;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct quorum_voter *voter = &set->voters[i];
        struct describe_quorum_response_node *node = &out->nodes.items[out->nodes.count++];
        wire_struct_defaults(&wire_describe_quorum_response_node_shape, node);
        node->node_id = voter->id;
        node->listeners.items =
            arena_get(event->arena, (voter->endpoint_count + 1) * sizeof(*node->listeners.items));
        if (node->listeners.items == NULL) return false;
        for (uint32_t k = 0; k < voter->endpoint_count; k++) {
            struct describe_quorum_response_listener *to = &node->listeners.items[k];
            wire_struct_defaults(&wire_describe_quorum_response_listener_shape, to);
            to->name = arena_copy(event->arena, voter->endpoints[k].name);
            to->host = arena_copy(event->arena, voter->endpoints[k].host);
            to->port = voter->endpoints[k].port;
        }
        node->listeners.count = (int32_t)voter->endpoint_count;
    }
    return !event->arena->failed;
}

/* Anything but the one partition of the metadata log is unknown, as in Kafka all of it then. */
static int16_t describe_check(const struct quorum *q, const struct describe_quorum_request *in)
{
    bool one = in->topics.count == 1 && in->topics.items[0].partitions.count == 1;
    if (!one || !view_is(in->topics.items[0].topic_name, QUORUM_TOPIC) ||
        in->topics.items[0].partitions.items[0].partition_index != 0)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    return quorum_leads(q) ? KAFKA_NONE : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

/* The lines that `dohle cluster health` reads. Other clients ignore them without an error. */
static struct view problem_lines(const struct quorum *q, const struct quorum_event *event)
{
    if (quorum_is_split(q, event->now_ms)) return VIEW("quorum: " QUORUM_SPLIT_TEXT);
    struct arena *arena = event->arena;
    struct view lines = quorum_disk_reports(q, event);
    struct quorum_unreached voters[QUORUM_VOTERS_MAX + 1];
    uint32_t count = quorum_unreached_voters(q, voters);
    for (uint32_t i = 0; i < count && !lines.null; i++)
        lines = JOIN(arena, lines, lines.size > 0 ? VIEW("\nvoter ") : VIEW("voter "),
                     join_number(arena, voters[i].id), VIEW(" advertises "), voters[i].address.host,
                     VIEW(":"), join_number(arena, voters[i].address.port),
                     VIEW(", where the quorum leader has not reached it"));
    return lines;
}

static bool put_topic(const struct quorum *q,
                      const struct quorum_event *event,
                      const struct describe_quorum_request_topic_data *in,
                      int16_t error,
                      struct describe_quorum_response_topic_data *out)
{
    wire_struct_defaults(&wire_describe_quorum_response_topic_data_shape, out);
    out->topic_name = in->topic_name;
    size_t count = (size_t)MAX(in->partitions.count, 0);
    out->partitions.items = arena_get(event->arena, (count + 1) * sizeof(*out->partitions.items));
    if (out->partitions.items == NULL) return false;
    for (size_t i = 0; i < count; i++) {
        struct describe_quorum_response_partition_data *to =
            &out->partitions.items[out->partitions.count++];
        wire_struct_defaults(&wire_describe_quorum_response_partition_data_shape, to);
        to->partition_index = in->partitions.items[i].partition_index;
        to->error_code = error;
        if (to->error_code != KAFKA_NONE) {
            to->error_message = error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                    ? VIEW("only partition 0 of __cluster_metadata has a quorum")
                                    : VIEW("this node is not the quorum leader");
            continue;
        }
        to->leader_id = q->leader_id;
        to->leader_epoch = q->epoch;
        to->high_watermark = q->high_watermark;
        struct view problems = problem_lines(q, event);
        if (problems.size > 0) to->error_message = problems;
        if (!put_replicas(q, event, to)) return false;
    }
    return true;
}

enum quorum_answer quorum_describe(struct quorum *quorum,
                                   const struct quorum_event *event,
                                   const struct describe_quorum_request *in,
                                   struct describe_quorum_response *out)
{
    quorum_replicas_expire(quorum, event->now_ms);
    int16_t error = describe_check(quorum, in);
    size_t count = (size_t)MAX(in->topics.count, 0);
    out->topics.items = arena_get(event->arena, (count + 1) * sizeof(*out->topics.items));
    if (out->topics.items == NULL) return QUORUM_E_MEMORY;
    for (size_t i = 0; i < count; i++)
        if (!put_topic(quorum, event, &in->topics.items[i], error,
                       &out->topics.items[out->topics.count++]))
            return QUORUM_E_MEMORY;
    if (error == KAFKA_NONE && event->version >= 2 && !put_nodes(quorum, event, out))
        return QUORUM_E_MEMORY;
    return QUORUM_ANSWERED;
}
